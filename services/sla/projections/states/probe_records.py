"""Applies many records of probe.results at once: their bytes in, what is to be published and reported out.

The outcome is that of `decode_probe_event` and `apply_probe_event` for one record after another, at a
fraction of the cost.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta, Struct

from garant import events
from garant.events import MAX_RESULTS, ProbeEvent, TargetDeclared
from garant.events.codec import Undecodable, decode_probe_event
from garant.time import Instant, parse_instant
from services.sla.projections.states.uptime_projection import (
    TargetState,
    UptimeEvent,
    apply_probe_event,
    apply_results,
    events_of,
)

_BACKSLASH: Final = ord("\\")


# The events without any field but their own. Such a record cannot be nested too deep, and to count its
# brackets takes nearly as long as to decode it. The names are the tags, and appear in traces.
class _CheckOutcome(events.CheckOutcome, frozen=True, forbid_unknown_fields=True):
    pass


class ProbeResults(events.ProbeResults, frozen=True, forbid_unknown_fields=True):
    """A `ProbeResults` whose record has no other fields."""

    results: Annotated[tuple[_CheckOutcome, ...], Meta(max_length=MAX_RESULTS)]


class ProbeResult(events.ProbeResult, frozen=True, forbid_unknown_fields=True):
    """A `ProbeResult` whose record has no other fields."""


@lru_cache(maxsize=1_024)
def _decode_slot(_: type, text: Any) -> Instant:
    if not isinstance(text, str):
        raise TypeError("not a text")
    return parse_instant(text)


_decode_usual = msgspec.json.Decoder(ProbeResults | ProbeResult, dec_hook=_decode_slot).decode


class AppliedRecords(Struct):
    """What records have led to. Each list is in the order of the records, and names them by their index."""

    results: int = 0
    """How many results the valid records held; a declaration counts as one."""
    caused: list[tuple[int, ProbeEvent, Sequence[UptimeEvent]]] = []
    """The records that have caused events, and these."""
    refused: list[tuple[int, str]] = []
    """The records that are invalid, and why."""
    undeclared: list[tuple[int, ProbeEvent, set[str]]] = []
    """The records with results of targets that were not declared, and these targets."""


def apply_probe_records(
    states: dict[str, TargetState], values: Sequence[bytes], timestamps: Iterable[int]
) -> AppliedRecords:
    """Decodes records of one partition and applies them to `states`. `timestamps` are when each one was
    appended (ms).

    The broker gives all records of a producer's batch the same time. Single results in a row that also have
    the same location and slot are applied together, like those of one record.
    """
    applied = AppliedRecords()
    row: list[events.ProbeResult] = []
    location, slot, now = "", 0, 0
    event: ProbeEvent | Undecodable
    for index, (value, timestamp) in enumerate(zip(values, timestamps, strict=True)):
        try:
            # One byte is found much faster than six.
            may_have_nul = _BACKSLASH in value and b"\\u0000" in value
            event = _decode_any(value) if may_have_nul else _decode_usual(value)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            event = _decode_any(value)
        if isinstance(event, events.ProbeResult):
            if (
                timestamp == now
                and event.slot == slot
                and event.location == location
                and len(row) < MAX_RESULTS
            ):
                row.append(event)
                continue
            if row:
                _apply_row(states, row, index - len(row), now, applied)
            row, location, slot, now = [event], event.location, event.slot, timestamp
            continue
        if row:
            _apply_row(states, row, index - len(row), now, applied)
            row = []
        if isinstance(event, Undecodable):
            applied.refused.append((index, str(event)))
        else:
            _apply_record(states, event, index, timestamp, applied)
    if row:
        _apply_row(states, row, len(values) - len(row), now, applied)
    return applied


def _decode_any(value: bytes) -> ProbeEvent | Undecodable:
    """Decodes what is not usual. It alone refuses a record, and says why."""
    try:
        return decode_probe_event(value)
    except Undecodable as error:
        return error


def _apply_row(
    states: dict[str, TargetState],
    row: Sequence[events.ProbeResult],
    first: int,
    now: int,
    applied: AppliedRecords,
) -> None:
    """Applies the records from the index `first` on, each with one result."""
    applied.results += len(row)
    causes, undeclared = apply_results(states, row[0].location, row[0].slot + 0, row, now + 0)
    place = 0
    for cause in causes:
        while row[place] is not cause.first:
            place += 1
        applied.caused.append((first + place + cause.offset, row[place + cause.offset], events_of([cause])))
    if undeclared:
        for index, event in enumerate(row, first):
            if event.target not in states:
                applied.undeclared.append((index, event, {event.target}))


def _apply_record(
    states: dict[str, TargetState],
    event: events.ProbeResults | TargetDeclared,
    index: int,
    now: int,
    applied: AppliedRecords,
) -> None:
    if isinstance(event, TargetDeclared):
        applied.results += 1
        if caused := apply_probe_event(states, event, now):
            applied.caused.append((index, event, caused))
        return
    applied.results += len(event.results)
    causes, undeclared = apply_results(states, event.location, event.slot + 0, event.results, now + 0)
    if causes:
        applied.caused.append((index, event, events_of(causes)))
    if undeclared:
        applied.undeclared.append((index, event, set(undeclared)))
