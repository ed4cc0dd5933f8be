"""`garant what-if`: what other terms of service would have changed.

The same history is replayed twice: as it was, and with other terms in force. Nothing is published or stored.
"""

from __future__ import annotations

import csv
import sys
from collections.abc import Sequence
from datetime import date
from itertools import groupby
from pathlib import Path

import click
from rich.console import Console
from rich.table import Table

from cli.audit.open_journal import open_journal
from cli.audit.replay import FileJournal, InvalidLine
from cli.audit.replay_progress import ReplayProgress
from cli.commands.terms import read_terms
from cli.format1.locations import archive_option
from cli.terminal.options import processes_option, read_option
from cli.terminal.output import print_json
from garant.errors import OperatorError
from garant.events import TermsPublishedV3
from garant.money import format_amount
from services.audit.what_if.terms_comparison import compare_terms, overrule_terms
from shared.locales.plurals import plural
from shared.previews.comparison import OPTIONAL_FIGURES, Comparison, DateRange, Figures, sum_optional_figures
from shared.terms.versions import TermsVersion
from shared.user_input.dates import read_range_end
from shared.user_input.sheets.spreadsheet_output import as_text_cell


@click.command("what-if")
@click.argument("terms", type=click.Path(path_type=Path, dir_okay=False))
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, exists=True), required=False)
@archive_option(help="Use the history in this archive.")
@click.option("--plan", metavar="NAME", help="As if every subscription had this plan of the terms.")
@click.option("--from", "first", metavar="DATE", help="The first day to compare, or a month such as 2027-01.")
@click.option("--to", "last", metavar="DATE", help="The last day or month to compare.")
@click.option("--json", "as_json", is_flag=True, help="Print JSON with every month and customer.")
@click.option("--csv", "as_csv", is_flag=True, help="Print the same as CSV, for a spreadsheet.")
@processes_option
def what_if(
    terms: Path,
    file: Path | None,
    archive: str | None,
    as_json: bool,
    as_csv: bool,
    processes: int | None,
    plan: str | None = None,
    first: str | None = None,
    last: str | None = None,
) -> None:
    """Show what other terms would have changed.

    Credits and missed deadlines are compared by month and customer. TERMS is a file like that of `garant
    terms template`. The history is this installation's, or that of a replay FILE. It is replayed with these
    terms in place of all others: from `effective_on` on, or from the beginning if that is left out or still
    to come. Every credit counts as claimed. Nothing is published.
    """
    if file is not None and archive is not None:
        raise click.UsageError("Give either a FILE or --archive.")
    if file is not None and not file.is_file():
        raise click.UsageError(f"{file} is read several times, which a pipe does not allow: use a file.")
    days = _read_range(first, last)
    published = read_terms(terms, version="new", effective_on=date.min, major=False)
    overruling = overrule_terms(published, plan)
    journal = FileJournal(file) if file is not None else open_journal(archive)
    try:
        with ReplayProgress() as progress:
            comparisons, cut = compare_terms(journal, overruling, days, progress, processes)
    except InvalidLine as error:
        raise OperatorError(f"{file}: {error}") from None
    has_more = isinstance(published, TermsPublishedV3) or any(sum_optional_figures(comparisons))
    ends = {name: str(day) for name, day in (("from", days.first), ("to", days.last)) if day}
    rows = [_row(each) | (_optional_cells(each) if has_more else {}) | ends for each in comparisons]
    if as_json:
        print_json(rows)
    elif as_csv:
        writer = csv.DictWriter(sys.stdout, (*_COLUMNS, *(_OPTIONAL_COLUMNS if has_more else ()), *ends))
        writer.writeheader()
        writer.writerows({**row, "account": as_text_cell(str(row["account"]))} for row in rows)
    else:
        _print_comparison(comparisons, overruling, plan, " ".join(map(" ".join, ends.items())))
    if cut:
        click.echo(_CUT.format(periods=", ".join(cut)), err=as_json or as_csv)


def _read_range(first: str | None, last: str | None) -> DateRange:
    start = None if first is None else read_option("--from", read_range_end, first)
    if last is None:
        return DateRange(start)
    return read_option("--to", lambda text: DateRange(start, read_range_end(text, is_last=True)), last)


_CUT = (
    "\nThe range has only a part of {periods}. A period's credit and right to terminate count in full"
    "\nif its last day is in the range, and otherwise not at all."
)
_COLUMNS = (
    *("month", "account", "currency", "credits", "credits_with_terms", "difference"),
    *("missed_deadlines", "missed_deadlines_with_terms"),
)
_OPTIONAL_COLUMNS = tuple(name + side for name in OPTIONAL_FIGURES for side in ("", "_with_terms"))
_LABELS = {
    "late_credits": "Of the credits, for late responses",
    "missed_resolutions": "Missed resolution deadlines",
    "termination_rights": "Periods with a right to terminate",
}


def _row(each: Comparison) -> dict[str, str | int]:
    before, after = each.before, each.after
    amounts = (before.credits, after.credits, after.credits - before.credits)
    values = (each.month, each.account, each.currency, *map(format_amount, amounts))
    return dict(zip(_COLUMNS, (*values, before.missed, after.missed), strict=True))


def _optional_cells(each: Comparison) -> dict[str, str | int]:
    sides = each.before, each.after
    values = (_format(name, getattr(side, name)) for name in OPTIONAL_FIGURES for side in sides)
    return dict(zip(_OPTIONAL_COLUMNS, values, strict=True))


def _format(name: str, value: int) -> str | int:
    return format_amount(value) if name == "late_credits" else value


def _print_comparison(
    comparisons: list[Comparison], terms: TermsVersion, plan: str | None, days: str
) -> None:
    """Prints the changes for each currency: in total, by month and by customer. `days` names the range."""
    since = "from the beginning" if terms.effective_on == date.min else f"from {terms.effective_on} on"
    everybody = "" if plan is None else f", and every subscription on the plan {plan}"
    click.echo(f"The same history with terms {terms.version} in force {since}{everybody}:")
    if days:
        click.echo(f"Only the days {days if days.startswith('from') else f'up {days}'} are compared.")
    if not comparisons:
        where = "In this range, there" if days else "There"
        click.echo(f"\n{where} are neither credits nor missed deadlines, and there would have been none.")
        return
    for _, group in groupby(sorted(comparisons, key=_by_currency), _by_currency):
        of_currency = list(group)
        click.echo(f"\n{_summary(_sum_up('total', of_currency))}")
        for name, before, after in sum_optional_figures(of_currency):
            click.echo(f"{_LABELS[name]}: {_format(name, after)} instead of {_format(name, before)}.")
        click.echo()
        table = _table(of_currency)
        needed = Console(width=10_000).measure(table).maximum
        Console(highlight=False, width=max(Console().width, needed)).print(table)
    click.echo(
        "\nCustomers for whom nothing changes are only in the sums. An outage counts in the month in which it"
        "\nbegan, a quarter or year in its last month, and a missed deadline in the month in which the"
        "\nticket was received."
    )
    every = terms.terms.of_all_plans()
    for period in sorted({one.uptime.period for one in every if one.uptime} - {"month"}):
        click.echo(f"A {period} that is still open has no credit yet, even where its closed months had one.")
    if any(one.credits.caps or one.credits.minimum for one in every):
        click.echo("The amounts are those after the minimum and the caps.")
    if any(one.uptime is not None and one.uptime.measure == "requests" for one in every):
        click.echo("Where no requests were counted at the time, the probes decide.")
    if any(one.credits.claim is not None or one.credits.at_end == "forfeited" for one in every):
        click.echo("Every credit counts in full: as claimed, and not forfeited.")


def _by_currency(each: Comparison) -> str:
    return each.currency


def _summary(total: Comparison) -> str:
    """Says what would have changed, like "Credits: CHF 3.29 less. Missed deadlines: 2 more."."""
    credits = total.after.credits - total.before.credits
    missed = total.after.missed - total.before.missed
    amount = f"{total.currency} {format_amount(abs(credits))} {'less' if credits < 0 else 'more'}"
    deadlines = f"{abs(missed)} {'fewer' if missed < 0 else 'more'}"
    return (
        f"Credits: {amount if credits else 'the same'}. "
        f"Missed deadlines: {deadlines if missed else 'as many'}."
    )


def _table(every: Sequence[Comparison]) -> Table:
    """Builds a table with each month's sums, followed by the customers for whom something changes."""
    table = Table(box=None, header_style="bold", pad_edge=False)
    for name in ("month", "customer"):
        table.add_column(f"\n{name}", no_wrap=True)
    for name in (f"credits\n{every[0].currency}", "with these\nterms", "\ndifference"):
        table.add_column(name, justify="right", no_wrap=True)
    for name in ("missed\ndeadlines", "with these\nterms"):
        table.add_column(name, justify="right", no_wrap=True)
    for month, group in groupby(every, lambda each: each.month):
        of_month = list(group)
        table.add_row(month, *_cells(_sum_up(month, of_month)), style="bold")
        for each in of_month:
            if each.before != each.after:
                table.add_row("", *_cells(each))
    table.add_row("total", *_cells(_sum_up("total", every)), style="bold")
    return table


def _cells(each: Comparison) -> tuple[str, ...]:
    credits, missed = (each.before.credits, each.after.credits), (each.before.missed, each.after.missed)
    difference = credits[1] - credits[0]
    return (
        each.account,
        *map(format_amount, credits),
        f"{'+' if difference > 0 else ''}{format_amount(difference)}" if difference else "",
        *map(str, missed),
    )


def _sum_up(month: str, comparisons: Sequence[Comparison]) -> Comparison:
    """Returns the sum of `comparisons`. Its `account` holds the number of customers, like "3 customers"."""
    count = len({each.account for each in comparisons})
    before = [each.before for each in comparisons]
    after = [each.after for each in comparisons]
    return Comparison(
        month,
        f"{count} {plural(count, 'customer')}",
        comparisons[0].currency,
        *(
            Figures(sum(each.credits for each in of), sum(each.missed for each in of))
            for of in (before, after)
        ),
    )
