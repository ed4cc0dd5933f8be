"""Reads a former monitor's outages from a table, and checks all of it.

A table either lists outages, each with its end or duration, or it is a log: it also has rows that say "up",
and each state lasts until the monitor's next row.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TypeVar

from msgspec import Struct

from garant.events import State
from garant.text import blank_unprintable
from services.sla.audit.outage_import.entries import Entry, end_log_entries, join_entries
from services.sla.audit.outage_import.plan import ObservedSpan
from services.sla.audit.outage_import.problems import ImportRefused, Problem
from services.sla.audit.outage_import.targets import KnownTargets
from shared.user_input.dates import find_date_order, read_date, read_moment
from shared.user_input.durations import read_duration
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.sheets.tables import Row, Table, TableUnreadable, read_table
from shared.user_input.words import fold_text, read_choice

COLUMNS = {
    "target": (
        *("monitor", "monitor name", "friendly name", "check", "check name", "server", "service", "system"),
        *("name", "host", "hostname", "component", "monitor id", "check id"),
        *("Ziel", "Dienst", "cible", "serveur", "obiettivo", "servizio"),
    ),
    "start": (
        *("starts at", "started", "started at", "start time", "start date time", "from", "timefrom"),
        *("down since", "begin", "date time", "timestamp", "time", "Beginn", "Anfang", "von", "Zeitpunkt"),
        *("Uhrzeit", "Zeit", "début", "de", "heure", "inizio", "dalle", "ora"),
    ),
    "date": ("start date", "day", "Datum", "Tag", "jour", "data", "giorno"),
    "end": (
        *("ends at", "ended", "ended at", "end time", "end date time", "to", "until", "timeto", "resolved"),
        *("resolved at", "Ende", "bis", "fin", "fine", "alle"),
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
"""The columns that say how long, the most exact first, with the unit of a bare number (ms)."""
_TIME_ALONE = re.compile(r"\d\d?[:h]\d\d(:\d\d)?( ?[ap]m)?( ?(utc|z))?", re.IGNORECASE)
_MAX_REASON = 1_000

Value = TypeVar("Value")


class Observations(Struct, frozen=True):
    """The observed period of each target, without gaps, and the table's columns that were not read."""

    spans: list[ObservedSpan]
    ignored_columns: tuple[str, ...]


def read_outages(
    data: bytes, period: tuple[int, int], zone: str | None, named: Sequence[str], known: KnownTargets
) -> Observations:
    """Reads the outages within the observed `period` (ms); for the rest of it their targets were up.

    `zone` is that of times without an offset. `named` are further targets, or the one that a table without
    that column is about; "OLD=ID" says which target a name in the table is. Raises ImportRefused with
    everything that is wrong.
    """
    try:
        table = read_table(data, COLUMNS)
    except TableUnreadable as error:
        raise ImportRefused([Problem("file", text=str(error))]) from None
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
        target = reader.read_target(row) if "target" in table.columns else next(iter(targets), None)
        entry = reader.read_entry(row)
        if target is not None:
            entries[target] += [entry] if entry else []
    spans = [span for target, own in entries.items() for span in reader.observe(target, own, period)]
    if not entries and not reader.problems:
        reader.problems.append(Problem("no_targets"))
    if reader.problems:
        raise ImportRefused(sorted(reader.problems, key=lambda problem: problem.line))
    return Observations(spans, table.ignored_columns)


class _Reader:
    """Reads the rows of one table, and collects their `problems`."""

    def __init__(self, table: Table, zone: str | None, known: KnownTargets) -> None:
        self.problems: list[Problem] = []
        self._zone, self._known = zone, known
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

    def read_target(self, row: Row) -> str | None:
        if not row.cells["target"]:
            self.problems.append(Problem("no_target", row.line))
            return None
        return self._find_target(str(row.cells["target"]), row.line)

    def read_entry(self, row: Row) -> Entry | None:
        """None for a row that only names a target, and for one with a problem."""
        cells, count = defaultdict(str, row.cells), len(self.problems)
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
        """The target's states through the whole period."""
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
            self._targets[typed] = self._known.find(typed)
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

    def _read(self, row: Row, column: str, read: Callable[[str], Value], text: str) -> Value | None:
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
