"""The errors and notes of an import of outages. The console has these messages in its languages."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import asdict

from garant.errors import OperatorError
from shared.user_input.errors import UnreadableValue

SHOWN_MOST = 50
MESSAGES = {
    "file": "the file {text}",
    "row": "{text}",
    "value": "{column}: {error}",
    "no_start_column": "the file has no column start; add it, or rename the one that has the beginning",
    "no_target_column": "the file has no column target; add it, or name its one target with --target",
    "no_targets": "the file has no rows; name the targets that had no outage with --target",
    "no_target": "the target is missing; add it",
    "unknown_target": "there is no target {typed!r}; add it first, or use --target '{typed}=ID'",
    "near_target": "there is no target {typed!r}; if it is {other}, use --target '{typed}={other}'",
    "unknown_name": "there is no target {typed!r}; add it first with `garant target add`",
    "near_name": "there is no target {typed!r}; did you mean {other}?",
    "several_targets": "{typed!r} can be any of {other}; write the ID",
    "no_start": "the start is missing; add it",
    "no_end": "neither end nor duration is given; add one, or the status 'ongoing' if it is still open",
    "no_time_of_day": "{typed!r} has no time of day; write it like 2027-02-01 14:30",
    "no_zone": "{typed!r} names no time zone; give that of the file, like --zone UTC or --zone Europe/Zurich",
    "ends_before_start": "it ends before it starts; correct the times, or add the date of its end",
    "outside_period": "the outage is not within the observed period; extend the period, or change the row",
    "overlap": "line {other} has another state at the same time; correct the time, or delete one of the two",
    "no_up": "an 'up' is missing between this 'down' and line {other}; add a row for the end of the outage",
    "no_last_up": "no 'up' follows this 'down'; add one, at the end of the period if the outage went on",
    "still_open": "Incidents that are still open count as down until the observed period ends, except where "
    "Garant measured. Import a new export when they are resolved. See line {other}.",
    "no_outage": "Incidents marked {typed!r} do not count as downtime. To count one, give it the status "
    "'down'. See line {other}.",
    "not_statuspage": "the file is not the JSON of Statuspage's incidents ({text}); save it again",
    "year_out_of_range": "the incident {other!r} has the impossible date {typed}; correct the year",
    "json_too_large": "the JSON is larger than {other} MB; import fewer pages at a time",
    "several_status_pages": "the incidents are from several status pages; import each status page by itself",
    "no_incidents": "the file has no incidents; save the first page of Statuspage's list",
    "no_component_matches": "no component matches a target; use --target 'NAME=ID'. Components: {other}",
    "history_cut_off": "Statuspage has left out the incidents before {other}; begin the observed period "
    "then or later, or add the older pages from its management API",
    "incidents_covered": "The file has incidents from {typed} to {other}. Observed time before and after "
    "them counts as up, so check that no page is missing. Skipped incidents count as up too.",
    "partial_outages": "The targets were down for {typed} in major outages, or {other} with partial outages.",
    "components_matched": "Matched by an earlier name, or without the group's name: {other}",
    "outage_open": "Still open, and counted as down until the observed period ends",
    "end_unrecorded": "No update records the recovery, so the outage may be shorter than counted",
    "skipped_component": "Skipped, because {typed!r} (component {other}) matches no target or shares its "
    "name; use --target '{typed}=ID'",
    "skipped_no_component": "Skipped, because no component is named",
    "skipped_no_state": "Skipped, because no update gives a component an outage",
    "skipped_no_length": "Skipped, because the outage was only recorded when it was over",
    "skipped_partial": "Partial outages that are skipped",
    "skipped_degraded": "Skipped, because performance was only degraded",
    "skipped_maintenance": "Skipped as maintenance",
    "skipped_outside": "Skipped where outside the observed period",
}


class Problem(Struct, frozen=True):
    """An error or a note of an import. `kind` is a key of MESSAGES, and the other fields fill in the message.
    `line` is 0 if no single row is meant. A note on Statuspage's JSON lists its `incidents`, serious
    first."""

    kind: str
    line: int = 0
    error: UnreadableValue | None = None
    column: str = ""
    typed: str = ""
    other: str = ""
    text: str = ""
    incidents: tuple[str, ...] = ()

    @property
    def message(self) -> str:
        """What is wrong and what to do, in English."""
        message = MESSAGES[self.kind].format(**asdict(self))
        return f"line {self.line}: {message}" if self.line else message


class ImportRefused(OperatorError):
    """Nothing is imported, because of these `problems`."""

    def __init__(self, problems: Sequence[Problem]) -> None:
        lines = [problem.message for problem in problems[:SHOWN_MOST]]
        lines += [f"and {len(problems) - SHOWN_MOST} more"] if len(problems) > SHOWN_MOST else []
        super().__init__("\n  ".join(["Nothing was imported.", *lines]))
        self.problems = problems
