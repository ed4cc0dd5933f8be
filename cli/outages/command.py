"""`garant outage`: history from a former monitor."""

from __future__ import annotations

from typing import Any, BinaryIO

import click

from cli.outages.options import check_zone, import_options, read_period
from cli.outages.prometheus import import_prometheus
from garant.client import STATUS

app = click.Group(help="Import history from a former monitor.")
app.add_command(import_prometheus)


@app.command("import")
@click.argument("file", type=click.File("rb"))
@click.option(
    "--target",
    "named",
    multiple=True,
    help="A target without outages, the one that FILE is about, or NAME=ID for a name in FILE. Repeatable.",
)
@import_options
def import_outages(
    file: BinaryIO, named: tuple[str, ...], observed_from: str, observed_until: str, zone: str, **how: Any
) -> None:
    """Import a table of outages, and show the credits first.

    FILE is CSV or xlsx with the columns target, start, end or duration, and reason; a monitor's log of up
    and down; or the incidents of Better Stack, PagerDuty or Statuspage. Within the observed period its
    targets were up except for these outages. What Garant measured and what people corrected is kept. Run it
    again to go on after an interruption.
    """
    from cli.outages.review import review_and_import
    from services.sla.audit.outage_import.table import read_outages
    from services.sla.audit.outage_import.targets import read_known_targets
    from shared.user_input.sheets.tables import MAX_TABLE_BYTES

    period = read_period(observed_from, observed_until, zone)
    data = file.read(MAX_TABLE_BYTES + 1)
    known = read_known_targets(STATUS)
    found = read_outages(data, period, check_zone(zone), named, known)
    review_and_import(
        found.spans, ignored_columns=found.ignored_columns, notes=found.notes, known=known, **how
    )
