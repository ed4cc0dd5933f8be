"""Calculates with the hours in which support is open.

The terms define these hours and the holidays. The built-in hours are Monday to Friday from 08:00 to 17:00.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, date, datetime
from functools import lru_cache
from itertools import pairwise

from garant.terms import WEEKDAYS, HolidayHours, Interval, SupportTerms, Week, minute_of_day
from garant.time import DAY, MINUTE, SECOND
from services.sla.projections.measures.spans import merge_overlaps
from shared import calendar

_EPOCH = date(1970, 1, 1).toordinal()

Span = tuple[int, int]


class WeeklyHours:
    """Opening hours that repeat every week, except on holidays.

    An instant is open if its local time lies in an opening interval of its local date. When clocks are turned
    back, the repeated time counts twice. When they are turned forward, the skipped time does not count.

    The open spans are cached by UTC day rather than by local date, because a local date consists of two
    separate stretches if clocks are turned back over midnight.
    """

    def __init__(self, zone_name: str, week: Week, holidays: tuple[date | HolidayHours, ...] = ()) -> None:
        self._zone_name = zone_name
        self._zone = calendar.zone(zone_name)
        self._week = [_merge(getattr(week, name)) for name in WEEKDAYS]
        # If two holidays have the same date, the one listed later wins.
        self._holidays = {day.toordinal(): hours for day, hours in map(_holiday, holidays)}
        self._days: dict[int, tuple[list[Span], int]] = {}

    def after(self, start: int, open_ms: int) -> int:
        """The earliest instant (ms) at which `open_ms` of open time have passed since `start`.

        The search always ends, because `publish_terms` rejects terms that promise a time in business hours
        but have no business hours.
        """
        if open_ms <= 0:
            return start
        number, left = start // DAY, open_ms
        while True:
            spans, total = self._day(number)
            if start <= number * DAY and left > total:
                left -= total
            else:
                for begin, end in spans:
                    begin = max(begin, start)
                    if end - begin >= left:
                        return begin + left
                    left -= max(end - begin, 0)
            number += 1

    def between(self, start: int, end: int) -> int:
        """The open time (ms) in [start, end)."""
        return sum(
            max(min(span[1], end) - max(span[0], start), 0)
            for number in range(start // DAY, -(-end // DAY))
            for span in self._day(number)[0]
        )

    def spans(self, start: int, end: int) -> list[Span]:
        """The open time in [start, end), ascending. Spans may touch."""
        days = (self._day(number)[0] for number in range(start // DAY, -(-end // DAY)))
        return [(max(a, start), min(b, end)) for spans in days for a, b in spans if a < end and b > start]

    def next_closing(self, start: int) -> int:
        """The closing time (ms) of the next business day after the local date of `start`."""
        zone = self._zone_name
        opened = self.after(calendar.next_day_start(calendar.local_date(start, zone), zone), 1) - 1
        day_end = calendar.next_day_start(calendar.last_date_begun(opened, zone), zone)
        return self.spans(opened, day_end)[-1][1]

    def _day(self, number: int) -> tuple[list[Span], int]:
        """The open spans of UTC day `number` (days since 1970), and their total length (ms)."""
        day = self._days.get(number)
        if day is None:
            spans: list[Span] = []
            for span in self._open_spans(number * DAY, (number + 1) * DAY):
                if spans and spans[-1][1] == span[0]:
                    spans[-1] = (spans[-1][0], span[1])
                else:
                    spans.append(span)
            day = self._days[number] = (spans, sum(end - start for start, end in spans))
        return day

    def _open_spans(self, start: int, end: int) -> Iterator[Span]:
        for begin, until in pairwise([start, *self._clock_changes(start, end), end]):
            offset = self._offset(begin)
            first, last = begin + offset, until + offset
            for day in range(first // DAY, -(-last // DAY)):
                for opens, closes in self._hours_on(day + _EPOCH):
                    span = max(opens + day * DAY, first), min(closes + day * DAY, last)
                    if span[0] < span[1]:
                        yield span[0] - offset, span[1] - offset

    def _hours_on(self, ordinal: int) -> list[Span]:
        holiday = self._holidays.get(ordinal)
        return self._week[(ordinal - 1) % 7] if holiday is None else holiday

    def _clock_changes(self, start: int, end: int) -> Iterator[int]:
        """Yields the instant in (start, end], exact to the second, at which the UTC offset changes, if any.

        The range must be at most a day long. It then has at most one change: since 1970, no zone has changed
        its offset twice within six days.
        """
        if self._offset(start) != self._offset(end):
            low, high = start // SECOND, end // SECOND
            while high - low > 1:
                middle = (low + high) // 2
                if self._offset(middle * SECOND) == self._offset(start):
                    low = middle
                else:
                    high = middle
            yield high * SECOND

    def _offset(self, ms: int) -> int:
        offset = datetime.fromtimestamp(ms // SECOND, tz=UTC).astimezone(self._zone).utcoffset()
        return int(offset.total_seconds()) * SECOND if offset is not None else 0


class SupportHours(WeeklyHours):
    """The support hours of one version of the terms."""

    def __init__(self, zone_name: str, terms: SupportTerms) -> None:
        super().__init__(zone_name, terms.week, terms.holidays)


support_hours = lru_cache(maxsize=128)(SupportHours)
"""Returns one shared `SupportHours` for equal arguments, so that its cache of computed days is reused."""


def _holiday(holiday: date | HolidayHours) -> tuple[date, list[Span]]:
    if isinstance(holiday, HolidayHours):
        return holiday.date, _merge(holiday.hours)
    return holiday, []


def _merge(intervals: tuple[Interval, ...]) -> list[Span]:
    """The opening intervals of a day as spans in ms after midnight, without overlaps."""
    return merge_overlaps(
        (minute_of_day(first) * MINUTE, minute_of_day(last) * MINUTE) for first, last in intervals
    )
