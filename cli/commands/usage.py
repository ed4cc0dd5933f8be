"""`garant usage`: the usage fees of subscriptions."""

from __future__ import annotations

from typing import BinaryIO, Literal

import click

from cli.terminal.options import account_option, column_option, hidden_rows_option, json_option
from cli.terminal.output import note_encoding, one_line, print_rows
from cli.terminal.typed_values import AMOUNT, MONTH
from garant.client import BILLING
from garant.client.billing.usage import (
    ENTER_USAGE,
    LIST_MISSING_USAGE,
    LIST_USAGE,
    USAGE_NOTE,
    USAGE_PROBLEMS,
)
from shared.user_input.sheets.hidden_rows import HiddenRows

app = click.Group(help=f"Enter and list usage fees.\n\n{USAGE_NOTE}.")

_ENTERED = ("subscription", "month", "amount", "currency", "outcome", "previous")


@app.command("set", epilog=f"{USAGE_NOTE}.")
@click.argument("subscription")
@click.argument("month", type=MONTH, metavar="YYYY-MM")
@click.argument("amount", type=AMOUNT)
def set_usage(**row: str) -> None:
    """Set a subscription's whole usage fee for a month.

    It replaces an earlier amount, and revises the month's credits.
    """
    if row["amount"].startswith("-"):
        raise click.ClickException("A usage fee cannot be negative. Give the month's whole usage fee, or 0.")
    click.echo(f"{USAGE_NOTE}.", err=True)
    print_rows(map(dict, BILLING.call(ENTER_USAGE, body={"rows": [row]}).rows), _ENTERED)


@app.command("import", epilog=f"{USAGE_NOTE}.")
@click.argument("file", type=click.File("rb"))
@click.option("--dry-run", is_flag=True, help="Change nothing; show what would change.")
@click.option("--amount-separator", type=click.Choice(["thousands", "decimal"]), help="How 8,000 is read.")
@column_option
@hidden_rows_option
@json_option
def import_usage(
    file: BinaryIO,
    dry_run: bool,
    amount_separator: Literal["thousands", "decimal"] | None,
    columns: dict[str, str],
    hidden_rows: HiddenRows | None,
    as_json: bool,
) -> None:
    """Import usage fees from CSV or xlsx.

    The header names the columns: month, amount, and subscription or customer. A customer with several
    subscriptions also needs a product. If any row is refused, nothing is imported. FILE may be - for standard
    input.
    """
    from shared.imports.customers.usage_sheet import (  # only this command needs these
        preview_usage,
        send_usage,
    )
    from shared.user_input.errors import TableUnreadable
    from shared.user_input.sheets.tables import MAX_TABLE_BYTES

    note_encoding(data := file.read(MAX_TABLE_BYTES + 1))
    try:
        rows = preview_usage(data, BILLING, amount_separator, columns, hidden_rows)
    except TableUnreadable as error:
        raise click.ClickException(f"{getattr(file, 'name', 'the file')} {error}") from None
    if names := one_line(list(rows.ignored_columns)):
        click.echo(f"Columns that are not read: {names}", err=True)
    if refused := [row for row in rows if row.problem]:
        for row in refused:
            problem = USAGE_PROBLEMS.get(str(row.problem), row.problem)
            click.echo(one_line(f"line {row.line} ({row.label}): {problem}"), err=True)
        raise click.ClickException(f"Nothing was imported. Rows to correct: {len(refused)}.")
    for row in rows:
        if row.rounded_from:
            click.echo(f"line {row.line}: {row.rounded_from} is rounded to {row.body['amount']}", err=True)
    click.echo(f"{USAGE_NOTE}.", err=True)
    if dry_run:
        click.echo("Nothing was changed.", err=True)
    else:
        send_usage(rows, BILLING)
    print_rows((dict(row.fee) for row in rows if row.fee), _ENTERED, as_json)


@app.command("list")
@account_option
@json_option
def list_usage(account: str | None, as_json: bool) -> None:
    """List usage fees, each in its subscription's currency."""
    fees = BILLING.read_all(LIST_USAGE, account=account)
    print_rows(map(dict, fees), ("subscription", "account", "month", "amount"), as_json)


@app.command("missing")
@json_option
def list_missing(as_json: bool) -> None:
    """List the months whose credits still lack a usage fee."""
    print_rows(map(dict, BILLING.call(LIST_MISSING_USAGE)), ("subscription", "account", "month"), as_json)
