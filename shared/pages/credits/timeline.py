"""The timeline chart of an outage or a month: a row for each target, and for each location that probed it.

Positions and widths are percentages of the time that is shown, so that the chart fits every window.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from fractions import Fraction

from msgspec import Struct

from garant.client.status.explanations import Explanation
from garant.money import format_amount, round_half_up
from garant.time import DAY, HOUR, SECOND
from shared.calendar import day_start, local_date, zone
from shared.pages.context import PageContext

_MARKS_MOST = 6
_STEPS = (*(hours * HOUR for hours in (1, 2, 3, 6, 12)), *(days * DAY for days in (1, 2, 5, 10, 20, 40, 70)))
"""The possible intervals between the marks on the time axis, in ms."""


class Bar(Struct, frozen=True):
    """Part of a row. `state` is up, down, unmeasured, unknown, corrected, imported, excluded or credited."""

    x: float
    width: float
    state: str
    title: str
    label: str = ""


class Row(Struct, frozen=True):
    """A row of the timeline. `kind` is "target", "location", "credited" or "stated". A "stated" row shows
    time that was corrected, imported or excluded."""

    name: str
    kind: str
    bars: list[Bar]


class Mark(Struct, frozen=True):
    """A labelled tick on the time axis."""

    x: float
    label: str


class Timeline(Struct, frozen=True):
    rows: list[Row]
    marks: list[Mark]


class _Scale(Struct, frozen=True):
    """Maps the times from `start` to `end` (ms) to positions from 0 to 100."""

    start: int
    end: int
    request: PageContext

    def x(self, at: int) -> float:
        clipped = min(max(at, self.start), self.end)
        return round((clipped - self.start) * 100 / max(self.end - self.start, 1), 3)

    def bar(self, start: int, end: int, state: str, label: str = "") -> Bar:
        locale, zone_name = self.request.locale, self.request.zone
        name = locale.text(f"bar_{state}")
        title = f"{name}: {locale.instant(start, zone_name)} – {locale.instant(end, zone_name)}"
        x = self.x(start)
        return Bar(x, round(self.x(end) - x, 3), state, title, label)


def draw_timeline(request: PageContext, found: Explanation) -> Timeline:
    """Builds a credit's timeline. A shared link can be forwarded, so its page hides the targets' names."""
    periods = found.target_periods
    start = min([found.starts_at, *(one.starts_at for one in periods)])
    end = max([found.ends_at, *(one.ends_at for one in periods)])
    scale = _Scale(start, end, request)
    targets = list(dict.fromkeys(period.target for period in periods))
    rows = []
    for number, target in enumerate(targets, 1):
        name = (
            request.name_target(target)
            if request.is_signed_in
            else request.locale.text("your_server", n=number)
        )
        own = [period for period in periods if period.target == target]
        is_month = found.figures is not None  # a month lists only the periods that were not up
        up = [scale.bar(start, end, "up")] if is_month else []
        bars = [scale.bar(one.starts_at, one.ends_at, one.state) for one in own]
        rows.append(Row(name, "target", up + bars))
        rows += _stated_rows(scale, found, target)
        rows += _location_rows(scale, found, target)
    if credited := list(_credited_days(scale, found)):
        rows.append(Row(request.locale.text("credited"), "credited", credited))
    return Timeline(rows, list(_marks(scale)))


def _stated_rows(scale: _Scale, found: Explanation, target: str) -> Iterator[Row]:
    """Yields a row each for the target's corrected, imported and excluded time, if it has any."""
    for source in ("corrected", "imported"):
        own = [one for one in found.stated_times if one.target == target and one.source == source]
        if own:
            bars = [scale.bar(one.starts_at, one.ends_at, source) for one in own]
            yield Row(scale.request.locale.text(f"row_{source}"), "stated", bars)
    if excluded := [one for one in found.exclusions if one.target == target]:
        bars = [scale.bar(one.starts_at, one.ends_at, "excluded") for one in excluded]
        yield Row(scale.request.locale.text("row_excluded"), "stated", bars)


def _location_rows(scale: _Scale, found: Explanation, target: str) -> Iterator[Row]:
    """Yields a row for each location that probed the target. The rows are empty until the results are loaded,
    so that the layout does not jump. A month's timeline has no such rows."""
    if found.locations is None and found.figures is None:
        own = [period for period in found.target_periods if period.target == target]
        for location in sorted({vote.location for period in own for vote in period.because}):
            yield Row(location, "location", [])
    if found.locations is None:
        return
    for one in found.locations:
        if one.target == target:
            bars = [scale.bar(span.starts_at, span.ends_at, span.outcome) for span in one.spans]
            yield Row(one.location, "location", bars)


def _credited_days(scale: _Scale, found: Explanation) -> Iterator[Bar]:
    """If an unbroken outage is credited per day, yields a bar with each full or partial day's amount."""
    credit, days = found.credit, found.credit.calculation.get("days", [])
    is_whole = found.ends_at - found.starts_at == found.down_ms
    if credit.cause != "outage" or credit.calculation["rule"] != "started-day" or not is_whole:
        return
    for number, step in enumerate(found.steps[: len(days)]):
        start = found.starts_at + number * DAY
        label = scale.request.locale.decimal(format_amount(round_half_up(Fraction(step.exact) * 100)))
        yield scale.bar(start, min(start + DAY, found.ends_at), "credited", label)


def _marks(scale: _Scale) -> Iterable[Mark]:
    """Yields at most six axis marks at round local times: full hours or midnights."""
    length, zone_name = scale.end - scale.start, scale.request.zone
    step = next((one for one in _STEPS if length / one <= _MARKS_MOST), _STEPS[-1])
    locale = scale.request.locale
    day = local_date(scale.start + (DAY - 1 if step >= DAY else 0), zone_name)
    while (midnight := day_start(day, zone_name)) < scale.end:
        name = locale.day_of_year(day, is_short=True)
        for at in range(midnight, midnight + DAY, min(step, DAY)):
            if scale.start <= at < scale.end:
                hour = datetime.fromtimestamp(at // SECOND, zone(zone_name))
                yield Mark(scale.x(at), name if at == midnight else locale.clock(f"{hour:%H:%M}"))
        day += timedelta(days=max(step // DAY, 1))
