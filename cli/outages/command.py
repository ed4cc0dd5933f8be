"""`garant outage`: history from a former monitor."""

from __future__ import annotations

from typing import Any, BinaryIO

import click

from cli.outages.options import check_zone, import_options, read_period
from cli.outages.prometheus import import_prometheus
from cli.terminal.options import hidden_rows_option
from cli.terminal.output import note_encoding
from garant.client import STATUS
from garant.errors import OperatorError
from shared.user_input.sheets.hidden_rows import HiddenRows

app = click.Group(help="Import history from a former monitor.")
app.add_command(import_prometheus)


@app.command("import")
@click.argument("file", type=click.File("rb"))
@click.argument("pages", type=click.File("rb"), nargs=-1)
@click.option(
    "--target",
    "named",
    multiple=True,
    help="A target without outages, the one that FILE is about, or NAME=ID for a name in FILE. Repeatable.",
)
@click.option(
    "--count-partial/--no-count-partial",
    default=None,
    help="Whether Statuspage's partial outages count as downtime. Required if it has any.",
)
@hidden_rows_option
@import_options
def import_outages(
    file: BinaryIO,
    named: tuple[str, ...],
    observed_from: str,
    observed_until: str,
    zone: str,
    pages: tuple[BinaryIO, ...] = (),
    count_partial: bool | None = None,
    hidden_rows: HiddenRows | None = None,
    **how: Any,
) -> None:
    """Import a table of outages, and show the credits first.

    FILE is one of these: CSV or xlsx with the columns target, start, end or duration, and reason; a monitor's
    log of up and down; the incidents of Better Stack or PagerDuty; or the JSON of Statuspage's incidents,
    with any further PAGES. Within the observed period, the file's targets count as up except for these
    outages. Garant's own measurements and manual corrections are kept. If interrupted, run it again.
    """
    from cli.outages.review import print_notes, review_and_import
    from shared.imports.outages.problems import Problem
    from shared.imports.outages.statuspage_json import is_json
    from shared.imports.outages.table import read_outages
    from shared.imports.outages.targets import read_known_targets
    from shared.locales.durations import format_downtime
    from shared.user_input.sheets.tables import MAX_TABLE_BYTES

    period = read_period(observed_from, observed_until, zone)
    contents = [one.read(MAX_TABLE_BYTES + 1) for one in (file, *pages)]
    if pages and not all(map(is_json, contents)):
        raise click.UsageError("Several files must all be Statuspage's JSON. Import tables one at a time.")
    note_encoding(data := b"".join(contents))
    known = read_known_targets(STATUS)
    found = read_outages(data, period, check_zone(zone), named, known, count_partial, hidden_rows)
    notes = list(found.notes)
    if found.downtime_ms:
        major, both = map(format_downtime, found.downtime_ms)
        notes.append(Problem("partial_outages", typed=major, other=both))
    if found.needs_answer:
        print_notes(notes, err=how["as_json"])
        raise OperatorError(
            "Nothing was imported. Do partial outages count as downtime? Add --count-partial or "
            "--no-count-partial."
        )
    review_and_import(found.spans, ignored_columns=found.ignored_columns, notes=notes, known=known, **how)
