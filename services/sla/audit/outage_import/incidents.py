"""Reads the incidents that Better Stack, PagerDuty and Statuspage export as rows of outages.

An incident's status says how far the work on it is, and is not the target's state: "Started" means down here,
and up in UptimeRobot's log.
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
    """Whether the header of the end, or a status, is that of a table of incidents."""
    states, end = set(map(fold_text, table.column("state"))), table.headers.get("end", ("",))[0]
    return "up" not in states and (fold_text(end).startswith("resolved") or bool(states & (_OPEN | _CLOSED)))


def find_misleading_headers(table: Table) -> list[str]:
    """The headers to skip: `name` where it is an incident's title, as in Statuspage, `created_at` beside
    a `date`, which is the real start, and the exports' columns where a table of another kind has them."""
    names, starts = table.headers.get("target", ("",)), table.headers.get("start", ())
    created = [one for one in starts if fold_text(one).startswith("created")]
    skipped = created.copy() if "date" in table.columns else []
    if not lists_incidents(table):
        return skipped + [one for one in names if re.fullmatch("components|service.?name", fold_text(one))]
    if not created and "state" not in table.columns:  # every export has one of the two
        return [*skipped, *table.headers.get("impact", ())]
    is_statuspage = "components" in map(fold_text, names) or (created and "impact" in table.columns)
    return skipped + ([names[0]] if is_statuspage and fold_text(names[0]) == "name" else [])


def convert_incident(row: Row) -> Row:
    """The incident as a row of an outage, with two more cells: `open` is filled unless its status says that
    it has ended, and `no outage` has the impact or status because of which it is not downtime."""
    cells = {name: "" if text.lower() == "null" else text for name, text in row.cells.items()}
    cells["start"] = cells.get("start") or next(iter(row.alternatives.get("start", ())), "")
    status, impact = (fold_text(cells.get(name, "")) for name in ("state", "impact"))
    if status in {"started", *_OPEN, *_CLOSED}:
        cells["state"] = "down"
    if status != "down":  # which lets people count an incident whatever its impact
        cells["no outage"] = impact if impact in _HARMLESS else status if status in _PLANNED else ""
    return replace(row, cells=cells | {"open": "" if status in _CLOSED else "yes"})
