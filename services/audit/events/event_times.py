"""The times that an event is about, which may lie long before the journal recorded it."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from datetime import date, timedelta
from typing import Any

from msgspec import json

from garant.time import parse_instant
from services.sla.checkpoints.event_index import IndexedEvent, decode_indexed
from services.sla.projections.measures.timeline import NEVER
from shared.calendar import day_start
from shared.terms.credit_periods import period_dates

type Fields = dict[str, Any]
type Spans = list[tuple[int, int]]

_TIME_FIELDS = "month", "period", "effective_on", "starts_on", "ends_on", "at", "received_at", "due_at"


class EventTimes:
    """Finds the times (ms) that events are about. For a target's events, give all of them as `items`, and
    the times at which its state has changed.

    A state other than "up" is about all the time that it lasted. Each event of a maintenance or an exclusion
    is about the times of all its versions, so that no list has one of them without its change or withdrawal.
    """

    def __init__(self, zone: str, items: Iterable[bytes] = (), changed_at: Iterable[int] = ()) -> None:
        self._zone, self._changed_at = zone, [*changed_at, NEVER]
        self._by_id = defaultdict[object, Spans](list)
        for item in items:
            if b'"exclusion"' in item or b'"maintenance"' in item:
                texts = _select_texts(json.decode(decode_indexed(item).data))
                self._by_id[texts.get("exclusion"), texts.get("maintenance")] += self._read_own(texts)
        self._by_id.pop((None, None), None)

    def is_within(self, spans: Spans, event: IndexedEvent, fields: Fields) -> bool:
        """Whether the event was recorded in one of `spans`, or is about a time in one of them."""
        if any(start <= event.recorded_at < end for start, end in spans):
            return True
        texts = _select_texts(fields)
        times = self._by_id.get((texts.get("exclusion"), texts.get("maintenance"))) or self._read_own(texts)
        if times and "confirmed_at" in texts and texts.get("state") != "up" and event.rejection is None:
            times = [(times[0][0], self._changed_at[bisect_right(self._changed_at, times[0][0])])]
        return any(begins < end and start < ends for begins, ends in times for start, end in spans)

    def _read_own(self, texts: dict[str, str]) -> Spans:
        with suppress(ValueError):  # a rejected event may have any values
            for start, end in ("starts_at", "ends_at"), ("from", "until"):
                if start in texts:
                    return [(parse_instant(texts[start]), parse_instant(texts.get(end, "")))]
            return [read_span(next(filter(None, map(texts.get, _TIME_FIELDS)), ""), self._zone)]
        return []


def _select_texts(fields: Fields) -> dict[str, str]:
    return {name: value for name, value in fields.items() if isinstance(value, str)}


def read_span(text: str, zone: str) -> tuple[int, int]:
    """Returns the start and the end (ms) of an instant, a local date or a period. Raises ValueError."""
    if "T" in text:
        return (at := parse_instant(text)), at + 1
    try:
        first, end = period_dates(text) or ((day := date.fromisoformat(text)), day + timedelta(days=1))
        return day_start(first, zone), day_start(end, zone)
    except OverflowError:
        raise ValueError(f"{text} is too far away") from None
