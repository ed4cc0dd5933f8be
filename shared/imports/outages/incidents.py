"""Converts the incidents that Better Stack, PagerDuty and Statuspage export into outage rows.

An incident's status describes the progress of the work on it, not the target's state. For example, "Started"
means down here, but up in UptimeRobot's log.
"""

from __future__ import annotations

import re

from msgspec.structs import replace

from shared.user_input.sheets.tables import Row, Table
from shared.user_input.words import fold_text

_CLOSED = {"resolved", "postmortem"}
_OPEN = {"ongoing", "open", "triggered", "acknowledged", "validating"}
_OPEN |= {"investigating", "identified", "monitoring"}
_PLANNED = {"scheduled", "in_progress", "verifying", "completed"}
_HARMLESS = {"none", "minor", "low", "maintenance"}


def lists_incidents(table: Table) -> bool:
    """Whether the table lists incidents, judging by its statuses and by the header of its end column."""
    states, end = set(map(fold_text, table.column("state"))), table.headers.get("end", ("",))[0]
    return "up" not in states and (fold_text(end).startswith("resolved") or bool(states & (_OPEN | _CLOSED)))


def find_misleading_headers(table: Table) -> list[str]:
    """Returns the headers of the columns that would be misread, and must be skipped:

    - `name`, if it holds the titles of incidents, as in Statuspage.
    - `created_at`, if a `date` column has the real start.
    - Columns such as `components` and `impact`, if the table is not an export of incidents.
    """
    names, starts = table.headers.get("target", ("",)), table.headers.get("start", ())
    created = [one for one in starts if fold_text(one).startswith("created")]
    skipped = created.copy() if "date" in table.columns else []
    if not lists_incidents(table):
        return skipped + [one for one in names if re.fullmatch("components|service.?name", fold_text(one))]
    if not created and "state" not in table.columns:  # every incident export has one of these columns
        return [*skipped, *table.headers.get("impact", ())]
    is_statuspage = "components" in map(fold_text, names) or (created and "impact" in table.columns)
    return skipped + ([names[0]] if is_statuspage and fold_text(names[0]) == "name" else [])


def convert_incident(row: Row) -> Row:
    """Converts an incident to an outage row with two extra cells. The cell "open" is "yes" unless the
    incident has ended. The cell "no outage" has any reason not to count it, such as the impact "minor"."""
    cells = {name: "" if text.lower() == "null" else text for name, text in row.cells.items()}
    cells["start"] = cells.get("start") or next(iter(row.alternatives.get("start", ())), "")
    status, impact = (fold_text(cells.get(name, "")) for name in ("state", "impact"))
    if status in {"started", *_OPEN, *_CLOSED}:
        cells["state"] = "down"
    if status != "down":  # the status "down" lets people count an incident whatever its impact
        cells["no outage"] = impact if impact in _HARMLESS else status if status in _PLANNED else ""
    return replace(row, cells=cells | {"open": "" if status in _CLOSED else "yes"})
