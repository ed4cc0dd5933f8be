"""Draws a component's last 90 days as bars, each with its exact uptime in words.

A bar's shape repeats the meaning of its colour: uptime is solid, downtime is a wide head at the top, a gap in
monitoring is hollow, and agreed maintenance is a thin line. A day before the first report is faint, and a dot
below a bar marks a correction.
"""

from __future__ import annotations

from datetime import date
from functools import lru_cache

from markupsafe import Markup, escape
from msgspec.structs import replace

from services.status.page.content.model import DAYS, Component, Day, Figure
from services.status.page.rendering.locale import Locale

_STEP, _HEIGHT = 5, 32
"""A bar's width, including the gap to the next bar, and its height, in SVG units."""
_LEAST_HEIGHTS = {"down": 10, "unmeasured": 9, "excluded": 9}


def day_bars(component: Component, locale: Locale) -> Markup:
    """Returns an SVG bar for each of the component's days, the oldest first, with its uptime as tooltip."""
    first, formats = DAYS - len(component.days[-DAYS:]), locale.formats
    bars = [
        _usual_bar(locale, formats, day.day, index, day.over) if _is_usual(day) else _bar(day, index, locale)
        for index, day in enumerate(component.days[-DAYS:], first)
    ]
    return Markup("".join(bars))  # noqa: S704 - texts are escaped in each


def missing_days(component: Component) -> str:
    """Returns an SVG path with a placeholder bar for each day before the component's history begins."""
    return "".join(_whole_bar(index * _STEP + 1) for index in range(DAYS - len(component.days)))


def summary(component: Component, locale: Locale) -> str:
    """Summarises the bars in a sentence, such as "Last 90 days: 2 with downtime, 0 with missing data"."""
    figures = [day.figure for day in component.days[-DAYS:] if day.figure.window_ms > 0]
    return locale.text(
        "bars_label",
        days=locale.count("days", len(figures)),
        down=sum(figure.down_ms > 0 for figure in figures),
        unmeasured=sum(figure.gap_ms > 0 for figure in figures),
    )


def shown_values(component: Component) -> tuple[object, ...]:
    """Returns the values that pages show of a component, to detect when its pages must be rendered again.
    Today's and this month's figures change every minute, so they are reduced to what is displayed, which
    rarely changes. The time of the last report, which changes hourly, is not shown and so is left out."""
    days, months = component.days, component.months
    current: list[tuple[object, ...]] = [
        (one.day, one.over, one.corrected, _shown_figure(one.figure)) for one in days[-1:]
    ]
    current += [
        (
            replace(one, figure=Figure(0), period_figure=None, uncounted_ms=bool(one.uncounted_ms)),
            _shown_figure(one.figure),
            one.period_figure and _shown_figure(one.period_figure),
        )
        for one in months[:1]
    ]
    return replace(component, as_of=None, days=days[:-1], months=months[1:]), current


def _shown_figure(figure: Figure) -> tuple[object, ...]:
    texts = (figure.uptime_percent, figure.gap_ms, figure.has_large_gap, figure.down_ms, figure.excluded_ms)
    return (*texts, *_shapes(Day(date.min, figure), 0))


def _is_usual(day: Day) -> bool:
    """Whether the day was measured and up throughout, with no excluded time or correction."""
    figure = day.figure
    unusual = figure.down_ms or figure.unmeasured_ms or figure.excluded_ms or day.corrected
    return figure.window_ms > 0 and not unusual


@lru_cache(maxsize=4_096)
def _usual_bar(locale: Locale, _formats: str, day: date, index: int, over: bool) -> str:
    """Renders the bar of a fully up day. `_formats` is only a cache key for the country's formats."""
    return _bar(Day(day, Figure(window_ms=1), over), index, locale)


def _bar(day: Day, index: int, locale: Locale) -> str:
    shapes = _shapes(day, index * _STEP + 1)
    paths = "".join(f'<path class="{kind}" d="{shape}"/>' for kind, shape in shapes)
    return f"<g><title>{escape(_describe_day(day, locale))}</title>{paths}</g>"


def _describe_day(day: Day, locale: Locale) -> str:
    """A bar's tooltip: "28 Nov 2026: 99.652 % up, down for 5 minutes, no data for 2 hours, so far"."""
    figure = day.figure
    uptime, coverage = figure.uptime_percent, figure.coverage_percent
    parts = []
    if figure.window_ms > 0 and coverage is None:
        parts.append(locale.text("figure_excluded"))
    elif uptime is None:
        parts.append(locale.text("state_silent"))
    else:
        parts.append(locale.text("figure_up", percent=locale.percent(uptime)))
        if figure.down_ms > 0:
            parts.append(locale.text("figure_down_for", length=locale.length(figure.down_ms)))
        if figure.gap_ms > 0:
            parts.append(locale.text("figure_gap", length=locale.length(figure.gap_ms)))
    if coverage is not None and figure.excluded_ms > 0:
        parts.append(f"{locale.text('figure_excluded')} {locale.length(figure.excluded_ms)}")
    if figure.window_ms > 0 and not day.over:
        parts.append(locale.text("so_far"))
    if figure.window_ms > 0 and day.corrected:
        parts.append(locale.text("corrected"))
    return f"{locale.short_day(day.day)}{locale.text('colon')}{', '.join(parts)}"


def _shapes(day: Day, x: int) -> list[tuple[str, str]]:
    """Returns the CSS class and SVG path of each part of a day's bar, from top to bottom. A part's height
    shows its share of the day, with a minimum that keeps it visible."""
    figure = day.figure
    parts = {"down": figure.down_ms, "unmeasured": figure.gap_ms, "excluded": figure.excluded_ms}
    is_partly_up = figure.window_ms > figure.down_ms + figure.unmeasured_ms + figure.excluded_ms
    if not is_partly_up and not any(parts.values()):
        return [("o", _whole_bar(x))]
    heights = {
        kind: max(_LEAST_HEIGHTS[kind], _HEIGHT * ms // figure.window_ms)
        for kind, ms in parts.items()
        if ms > 0
    }
    too_high = sum(heights.values()) - (_HEIGHT - 4 if is_partly_up else _HEIGHT)
    if heights and (too_high > 0 or not is_partly_up):
        heights[max(heights, key=heights.__getitem__)] -= too_high
    shapes, y = [], 0
    for kind, height in heights.items():
        if kind == "down":
            shapes.append(("d", f"M{x - 1} {y}h5v{height}h-5z"))
        elif kind == "unmeasured":
            shapes.append(("n", f"M{x}.5 {y}.5h2v{height - 1}h-2z"))
        else:
            shapes.append(("m", f"M{x + 1} {y}h1v{height}h-1z"))
        y += height
    if is_partly_up:
        top = y + 1 if y else 0
        shapes.append(("u", f"M{x} {top}h3v{_HEIGHT - top}h-3z"))
    if day.corrected:
        shapes.append(("c", f"M{x} {_HEIGHT + 2}h3v3h-3z"))
    return shapes


def _whole_bar(x: int) -> str:
    return f"M{x} 0h3v{_HEIGHT}h-3z"
