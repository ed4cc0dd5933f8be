"""`garant statement`: a customer's month as a PDF."""

from __future__ import annotations

import re
from pathlib import Path

import click

from cli.terminal.options import LANGUAGES, json_option
from cli.terminal.output import print_json
from cli.terminal.typed_values import MONTH
from garant.client import BILLING
from garant.client.billing.statements import GET_STATEMENT, LIST_STATEMENTS


@click.command()
@click.argument("account")
@click.option("--month", type=MONTH, help="Default: the last closed month.")
@click.option(
    "--output",
    type=click.Path(dir_okay=False, path_type=Path),
    help="The PDF to write. Default: statement-ACCOUNT-MONTH.pdf, and none with --json.",
)
@click.option("--language", type=LANGUAGES, help="Default: the customer's.")
@json_option
def statement(
    account: str, month: str | None, output: Path | None, language: str | None, as_json: bool
) -> None:
    """Write a customer's monthly statement.

    It has uptime, outages, response times, the work that used the quota, and credits. If the month is not
    closed yet, the statement is marked as provisional. Use `garant customer emails` to email statements every
    month.
    """
    provisional = {one.month: one.provisional for one in BILLING.call(LIST_STATEMENTS, account)}
    month = month or next((one for one, is_open in provisional.items() if not is_open), None)
    if month is None:
        advice = (
            f"--month {max(provisional)} gives a provisional statement" if provisional else "none has begun"
        )
        raise click.ClickException(f"no month of {account} is closed yet; {advice}")
    if as_json:
        print_json(BILLING.call(GET_STATEMENT, account, month))
    if output is not None or not as_json:
        output = output or Path(re.sub(r"[^\w.-]", "_", f"statement-{account}-{month}.pdf"))
        path = f"{GET_STATEMENT.path_to(account, month)}/pdf"
        output.write_bytes(BILLING.request("GET", path, query={"language": language}).body)
        click.echo(f"written: {output}{' (provisional)' if provisional.get(month) else ''}", err=as_json)
