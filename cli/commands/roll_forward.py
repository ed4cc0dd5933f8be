"""`garant credit roll-forward`: how the balance of all credits changed within a range of days."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Any

import click

from cli.terminal.options import json_option
from cli.terminal.output import print_json, print_rows
from cli.terminal.typed_values import DATE, MONTH
from garant.client import BILLING
from garant.client.billing.roll_forward import ALL_FIGURES, GET_ROLL_FORWARD
from shared.figures.report_csv import CSV_FORMATS
from shared.figures.roll_forward_csv import write_roll_forward_csv

_WORDS = {
    "opening": "opening balance",
    "closing": "closing balance",
    "held": "on hold",
    "unclaimed": "not claimed yet",
    "expected": "still expected",
    "owed": "closing balance: owed",
    "overpaid": "closing balance: overpaid",
    "dated_outside": "deducted, but dated outside",
    "booked_outside": "dated inside, booked outside",
    "open_batches": "in open batches",
    "documents": "on documents of the range",
    "closing_by_documents": "closing balance by documents",
    "paid_before": "paid before Garant",
}


def _name(key: str | None) -> str | None:
    return key and _WORDS.get(key, key.replace("_", " "))


@click.command("roll-forward")
@click.option("--month", type=MONTH, help="A month, such as 2027-01. Default: the last one that has ended.")
@click.option("--from", "first", type=DATE, help="The first day of any other range.")
@click.option("--to", "last", type=DATE, help="Its last day.")
@click.option(
    "--rows",
    "figure",
    type=click.Choice(["all", *ALL_FIGURES]),
    metavar="FIGURE",
    help="List the rows of a figure, such as paid_out, or of all.",
)
@click.option("--extended", is_flag=True, help="With --rows all, add owed, overpaid and the reconciliation.")
@json_option
@click.option("--csv", "as_csv", is_flag=True, help="Print CSV for a spreadsheet instead of a table.")
@click.option(
    "--csv-format",
    type=click.Choice(list(CSV_FORMATS)),
    help="Print CSV with commas (the default), semicolons, or semicolons and decimal commas.",
)
def show_roll_forward(
    month: str | None,
    first: str | None,
    last: str | None,
    figure: str | None,
    as_json: bool,
    as_csv: bool,
    csv_format: str | None,
    extended: bool = False,
) -> None:
    """Show opening balance, movements and closing balance.

    A positive amount raises what you owe. Amounts exclude tax and price changes. The closing balance is
    `open` + `held` + `unclaimed`, and is also split into `owed` and `overpaid`. To accrue credits that were
    earned but not booked in the range, use `booked_later` and `expected`. `documents` is the credit on the
    invoices and credit notes dated in the range: `deducted` + `dated_outside` + `booked_outside` +
    `open_batches`.
    """
    if as_json and (as_csv or csv_format):
        raise click.UsageError("Choose either --json or --csv.")
    if month and (first or last):
        raise click.UsageError("Choose either --month, or --from and --to.")
    if month:
        first = f"{month}-01"
        last = str((date.fromisoformat(first) + timedelta(days=31)).replace(day=1) - timedelta(days=1))
    query: dict[str, Any] = {"from": first, "to": last, "figure": figure, "extended": extended}
    report = BILLING.call(GET_ROLL_FORWARD, **query)
    if as_json:
        print_json(dict(report))
    elif as_csv or csv_format:
        click.echo(write_roll_forward_csv(report, csv_format or "comma", figure), nl=False)
    else:
        click.echo(f"Credits from {report.first_day} to {report.last_day} ({report.zone})\n")
        if figure:
            columns = ("figure", "day", "account", "credit", "document", "amount", "currency", "kind")
            rows = (
                dict(row, figure=_name(row.figure), kind=_name(row.kind), dated=row.document_date)
                for row in report.rows
            )
            print_rows(rows, (*columns, "dated"))
        elif sums := report.currencies:
            lines = (
                {"figure": _name(name), **{code: sums[code].get(name) or "unknown" for code in sums}}
                for name in ALL_FIGURES
            )
            print_rows(lines, ["figure", *sums])
        else:
            click.echo("No credit was open or booked.")
    if report.missing_usage:
        click.echo("warning: credits may be too low without usage fees; see `garant usage missing`", err=True)
    if report.undated:
        where = "booked in this range or the month after it"
        click.echo(f"note: deductions without a date, {where}: {report.undated}", err=True)
    if report.is_provisional:
        click.echo("warning: the range is not over, so its figures are provisional", err=True)
    for day, until in ((restore.day, restore.intact_until) for restore in report.restores):
        click.echo(f"warning: a restore on {day} may have changed what was booked since {until}", err=True)
    if report.expected_problem:
        click.echo(f"warning: what is still expected is unknown: {report.expected_problem}", err=True)
