"""Reads a former monitor's outages from a table, and checks all of it.

A table either lists outages, each with its end or duration, or it is a log: it also has rows that say "up",
and each state lasts until the monitor's next row.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from textwrap import shorten

from msgspec import Struct
from msgspec.structs import replace

from garant.events import State
from garant.text import blank_unprintable
from shared.imports.outages.entries import Entry, end_log_entries, join_entries
from shared.imports.outages.incidents import convert_incident, find_misleading_headers, lists_incidents
from shared.imports.outages.problems import ImportRefused, Problem
from shared.imports.outages.spans import ObservedSpan
from shared.imports.outages.statuspage import read_statuspage
from shared.imports.outages.statuspage_json import is_json
from shared.imports.outages.targets import KnownTargets
from shared.user_input.dates import find_date_order, read_date, read_moment
from shared.user_input.durations import read_duration
from shared.user_input.errors import AmbiguousValue, TableUnreadable, UnreadableValue
from shared.user_input.sheets.hidden_rows import HiddenRows
from shared.user_input.sheets.tables import Row, Table, read_table
from shared.user_input.words import fold_text, read_choice

COLUMNS = {
    "target": (
        *("monitor", "monitor name", "friendly name", "check", "check name", "server", "service", "system"),
        *("name", "host", "hostname", "component", "monitor id", "check id"),
        *("Ziel", "Dienst", "cible", "serveur", "obiettivo", "servizio", "service name", "components"),
    ),
    "start": (
        *("starts at", "started", "started at", "start time", "start date time", "from", "timefrom"),
        *("down since", "begin", "date time", "timestamp", "time", "Beginn", "Anfang", "von", "Zeitpunkt"),
        *("Uhrzeit", "Zeit", "début", "de", "heure", "inizio", "dalle", "ora", "created at", "created on"),
    ),
    "date": ("start date", "day", "Datum", "Tag", "jour", "data", "giorno"),
    "end": (
        *("ends at", "ended", "ended at", "end time", "end date time", "to", "until", "timeto", "resolved"),
        *("resolved at", "Ende", "bis", "fin", "fine", "alle", "resolved on"),
    ),
    "end date": ("Enddatum", "date de fin", "data di fine"),
    "duration": ("downtime", "length", "Dauer", "Ausfallzeit", "durée", "durata"),
    "minutes": ("duration in mins", "duration in minutes", "Minuten", "minuti"),
    "seconds": ("duration in seconds", "Sekunden", "secondes", "secondi"),
    "state": ("status", "event", "Zustand", "état", "statut", "stato"),
    "reason": (
        *("root cause", "cause", "message", "error", "description", "comment", "comments", "note", "notes"),
        *("Grund", "Ursache", "Bemerkung", "raison", "motif", "motivo", "causa"),
    ),
    "impact": ("urgency",),
    "msg": (),  # Uptime Kuma's reason. Its states are numbers, which mean something else in UptimeRobot
    "important": (),  # Uptime Kuma's mark on a change of state
}
_STATES: dict[State, tuple[str, ...]] = {
    "up": ("ok", "online", "started", "resumed", "verfügbar", "disponible", "disponibile"),
    "down": ("offline", "outage", "resolved", "ongoing", "Ausfall", "panne", "interruzione"),
    "unmeasured": ("paused", "unknown", "pending", "unconfirmed", "unconfirmed down", "maintenance"),
}
_KUMA_STATES: dict[str, State] = {"0": "down", "1": "up", "2": "unmeasured", "3": "unmeasured"}
_LENGTHS = {"seconds": 1_000, "duration": None, "minutes": 60_000}
"""The duration columns, most exact first, each with the unit (in ms) of a bare number in that column."""
_TIME_ALONE = re.compile(r"\d\d?[:h]\d\d(:\d\d)?( ?[ap]m)?( ?(utc|z))?", re.IGNORECASE)
_MAX_REASON = 1_000


class Observations(Struct, frozen=True):
    """The contents of an imported file. `spans` cover each target's observed period without gaps. `notes`
    tell the user which incidents are still open, or are not outages.

    For Statuspage's JSON, `downtime_ms` is a pair: (full outages only, partial outages included).
    `needs_answer` means that the user must still choose which of the two counts; `spans` is then empty.
    """

    spans: list[ObservedSpan]
    ignored_columns: tuple[str, ...]
    notes: Sequence[Problem] = ()
    downtime_ms: tuple[int, int] | None = None
    needs_answer: bool = False


def read_outages(
    data: bytes,
    period: tuple[int, int],
    zone: str | None,
    named: Sequence[str],
    known: KnownTargets,
    count_partial: bool | None = None,
    hidden_rows: HiddenRows | None = None,
) -> Observations:
    """Reads the outages in `period` (ms) from a table or Statuspage's JSON. The remaining time counts as up.

    `zone` applies to times without an offset. `named` lists additional targets, or the only target of a table
    without a target column. An item "OLD=ID" maps the table's name OLD to the target ID. Statuspage's partial
    outages are downtime if `count_partial` is true. Raises ImportRefused with all problems found, or
    HiddenRowsUndecided.
    """
    if is_json(data):
        spans, notes, downtime = read_statuspage(data, period, named, known, count_partial)
        needs_answer = count_partial is None and downtime[0] != downtime[1]
        return Observations([] if needs_answer else spans, (), notes, downtime, needs_answer)
    try:
        table = read_table(data, COLUMNS, hidden_rows=hidden_rows)
        if misleading := find_misleading_headers(table):
            table = read_table(data, COLUMNS, skip=misleading, hidden_rows=hidden_rows)
    except TableUnreadable as error:
        raise ImportRefused([Problem("file", text=str(error))]) from None
    if lists_incidents(table):
        table = replace(table, rows=[convert_incident(row) for row in table.rows])
    reader = _Reader(table, zone, known)
    targets = reader.read_named(named)
    if table.rows and not {"start", "date"} & set(table.columns):
        raise ImportRefused([Problem("no_start_column")])
    if "target" not in table.columns and table.rows and len(named) != 1:
        raise ImportRefused([Problem("no_target_column")])
    entries: dict[str, list[Entry]] = defaultdict(list, {target: [] for target in targets})
    for row in table.rows:
        if row.problem is not None:
            reader.problems.append(Problem("row", row.line, text=row.problem))
            continue
        affected = reader.read_targets(row) if "target" in table.columns else targets
        entry = reader.read_entry(row, period[1])
        for target in affected:
            entries[target] += [entry] if entry else []
    spans = [span for target, own in entries.items() for span in reader.observe(target, own, period)]
    if not entries and not reader.problems:
        reader.problems.append(Problem("no_targets"))
    if reader.problems:
        raise ImportRefused(sorted(reader.problems, key=lambda problem: problem.line))
    notes = [
        Problem(kind, typed=typed, other=shorten(", ".join(map(str, lines)), 200, placeholder=" …"))
        for (kind, typed), lines in sorted(reader.noted_lines.items(), reverse=True)
    ]
    return Observations(spans, table.ignored_columns, notes)


class _Reader:
    """Reads a table's rows. Collects errors in `problems`, and rows worth a remark in `noted_lines`."""

    def __init__(self, table: Table, zone: str | None, known: KnownTargets) -> None:
        self.problems: list[Problem] = []
        self.noted_lines: dict[tuple[str, str], list[int]] = defaultdict(list)
        self._zone, self._known = zone, known
        self._has_components = fold_text(table.headers.get("target", ("",))[0]) == "components"
        self._find_known = cache(known.find)  # an unknown name costs a request to the status service
        self._is_kuma = "msg" in table.columns
        self._targets: dict[str, str | None] = {}
        times = (text for name in ("start", "date", "end", "end date") for text in table.column(name))
        self._order = find_date_order(times)
        self._is_log = "end" not in table.columns and any(map(self._says_up, set(table.column("state"))))

    def read_named(self, named: Sequence[str]) -> list[str]:
        targets = []
        for text in named:
            old, _, typed = text.rpartition("=")
            target = self._find_target(typed.strip(), 0)
            self._targets[(old or typed).strip()] = target
            targets += [target] if target else []
        return targets

    def read_targets(self, row: Row) -> list[str]:
        """Returns the ids of a row's targets. An unknown name is an error only if the row is an outage. Other
        incidents may be about anything."""
        names = [str(row.cells["target"])]
        if self._has_components and not (self._targets.get(names[0]) or self._find_known(names[0])):
            names = re.split(r"\s*[,;\n]\s*", names[0])
        if row.cells.get("no outage"):
            return list(filter(None, (self._targets.get(one) or self._find_known(one) for one in names)))
        if not any(names):
            self.problems.append(Problem("no_target", row.line))
        return list(filter(None, (self._find_target(one, row.line) for one in names if one)))

    def read_entry(self, row: Row, until: int) -> Entry | None:
        """Parses a row, or returns None if it only names a target, is not an outage, or has a problem. An
        incident that is still open ends at `until`, the end of the period."""
        cells, count = defaultdict(str, row.cells), len(self.problems)
        if cells["no outage"]:
            self.noted_lines["no_outage", cells["no outage"]].append(row.line)
            return None
        if not any(cells[name] for name in ("start", "date", "end", "end date", *_LENGTHS)):
            if cells["state"] and not self._says_up(cells["state"]):
                self.problems.append(Problem("no_start", row.line))
            return None
        needs_state = self._is_log and not any(cells[name] for name in _LENGTHS)
        state = self._read(row, "state", self._state_of, cells["state"] or ("" if needs_state else "down"))
        start = self._read_time(row, "start", cells["date"], cells["start"])
        end = None
        if cells["end"] or cells["end date"]:
            end = self._read_time(row, "end", cells["end date"] or cells["date"], cells["end"])
        elif (length := self._read_length(row)) is not None and start is not None:
            end = start + length
        elif cells["open"] and state == "down" and start is not None:
            end = max(start, until)
            if start < until:
                self.noted_lines["still_open", ""].append(row.line)
        if start is None or state is None or len(self.problems) > count:
            return None
        if (end is None and not self._is_log) or (end is not None and end < start):
            self.problems.append(Problem("no_end" if end is None else "ends_before_start", row.line))
            return None
        reason = blank_unprintable(cells["reason"] or cells["msg"])
        reason = " ".join(reason.split())[:_MAX_REASON]
        is_change = {"1": True, "0": False}.get(cells["important"]) if self._is_kuma else None
        return Entry(row.line, state, start, end, reason, fold_text(cells["target"]), is_change)

    def observe(self, target: str, entries: Sequence[Entry], period: tuple[int, int]) -> list[ObservedSpan]:
        first, last = period
        if self._is_log:
            entries, problems = end_log_entries(entries, last)
            self.problems += problems
        for entry in entries:
            end = entry.end or entry.start
            if entry.state == "down" and entry.start < end and (entry.start < first or end > last):
                self.problems.append(Problem("outside_period", entry.line))
        return join_entries(target, entries, period)

    def _find_target(self, typed: str, line: int) -> str | None:
        if typed not in self._targets:
            self._targets[typed] = self._find_known(typed)
            if self._targets[typed] is None:
                self.problems.append(self._known.describe_unknown(typed, line))
        return self._targets[typed]

    def _state_of(self, text: str) -> State:
        if self._is_kuma and (state := _KUMA_STATES.get(text.removesuffix(".0"))):
            return state
        return read_choice(text, _STATES)

    def _says_up(self, text: str) -> bool:
        with suppress(UnreadableValue):
            return self._state_of(text) == "up"
        return False

    def _read_time(self, row: Row, column: str, day: str, time: str) -> int | None:
        text = f"{day} {time}" if day and _TIME_ALONE.fullmatch(time) else time or day
        if not text:
            self.problems.append(Problem("no_start", row.line))
            return None
        if ":" not in text and _is_date(text):
            self.problems.append(Problem("no_time_of_day", row.line, typed=str(text)))
            return None
        instant = self._read(row, column, lambda one: self._instant_of(one, self._zone or "UTC"), text)
        if instant is not None and self._zone is None and instant != self._instant_of(text, "Etc/GMT-1"):
            if not any(problem.kind == "no_zone" for problem in self.problems):
                self.problems.append(Problem("no_zone", row.line, typed=str(text)))
            return None
        return instant

    def _instant_of(self, text: str, zone: str) -> int:
        return read_moment(text, zone, order=self._order)

    def _read_length(self, row: Row) -> int | None:
        failure = None
        for column, unit_ms in _LENGTHS.items():
            try:
                if row.cells.get(column):
                    return read_duration(row.cells[column], unit_ms)
            except UnreadableValue as error:
                failure = failure or Problem("value", row.line, error, column=column)
        if failure is not None and not self._is_log:
            self.problems.append(failure)
        return None

    def _read[Value](self, row: Row, column: str, read: Callable[[str], Value], text: str) -> Value | None:
        try:
            return read(text)
        except UnreadableValue as error:
            self.problems.append(Problem("value", row.line, error, column=column))
            return None


def _is_date(text: str) -> bool:
    try:
        read_date(text)
    except UnreadableValue as error:
        return isinstance(error, AmbiguousValue)
    return True
