"""Computes one component's part of the page: its status, days, months, outages and changes.

The figures come from the same functions as credits, with the component treated as a subscription to its
targets. Days and months are recomputed only from the first one that an event or the clock has changed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date, timedelta
from itertools import groupby

from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.targets import UptimeStatus
from garant.time import MINUTE
from services.audit.figures.measured_outages import MeasuredOutage, list_outages
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    Span,
    SubscriptionView,
    availability_between,
    month_bounds,
)
from services.sla.projections.measures.periods import period_bounds
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from services.sla.projections.measures.timeline import NEVER, Timeline
from services.status.page.content.config import ComponentConfig
from services.status.page.content.model import (
    DAYS,
    MONTHS,
    SHORT_GAP_MS,
    Component,
    Correction,
    Day,
    Figure,
    Month,
    StatusChange,
)
from services.status.page.history.component_states import (
    StatusSpan,
    component_outages,
    status_changes,
    statuses_between,
    without_short_gaps,
)
from services.status.page.history.figures import (
    changes_earlier_months,
    clip_spans,
    counted_spans,
    excluded_downtime,
    figure_between,
    first_month_changed,
    first_month_needed,
    has_exclusions,
    judge_month,
    shown_spans,
    without_old_counts,
    without_windows,
)
from services.status.page.history.maintenance import is_running
from services.status.page.history.target_history import (
    CorrectionIndex,
    TargetHistory,
    index_staff_corrections,
)
from services.status.page.history.target_outages import is_planned_downtime
from shared import calendar
from shared.terms.plans import ByDate
from shared.terms.versions import TermsVersions


class PageTime(Struct, frozen=True):
    """The time `at` for which the page is built, and times derived from it. `shown_from` is the start of
    `first_month`. Figures end at `counted_until`, rounded to the minute so that they change once a minute."""

    at: int
    zone: str
    today: date
    first_month: date
    shown_from: int
    counted_until: int
    silent_after_ms: int
    ahead_since: Mapping[str, int] = {}
    """The targets whose last result is dated in the future, each with when that was noticed (ms). The
    status of their components is unknown."""


def page_time(at: int, zone: str, silent_after_ms: int, consumed_until: int | None = None) -> PageTime:
    """Builds the `PageTime` for `at`. Events were read up to `consumed_until`, or completely if it is
    None."""
    today = calendar.local_date(at, zone)
    first_month = calendar.add_months(calendar.month_of(today), 1 - MONTHS)
    known_until = at if consumed_until is None else min(at, consumed_until)
    counted_until = known_until // MINUTE * MINUTE
    shown_from = calendar.day_start(first_month, zone)
    return PageTime(at, zone, today, first_month, shown_from, counted_until, silent_after_ms)


class ComponentHistory(Struct):
    """A component's cached figures. Those from `changed_since` on are outdated, because new events affect
    them. Figures also change with the clock, so `refresh_at` is the next full minute. Every target had
    reported up to `settled_until`."""

    config: ComponentConfig
    targets: tuple[TargetHistory, ...]
    changed_since: int = -NEVER
    refresh_at: int = -NEVER
    settled_until: int = -NEVER
    days: dict[date, Day] = {}
    months: dict[date, Month] = {}
    changes: dict[date, tuple[StatusChange, ...]] = {}
    """The component's changes of status by month, each month's newest first."""
    component: Component | None = None

    @property
    def last_report_at(self) -> int:
        """The latest report of any of the component's targets (ms), or -NEVER if there is none."""
        return max(each.timeline.observed_until for each in self.targets)


def refresh(history: ComponentHistory, terms: TermsVersions, now: PageTime) -> set[date]:
    """Brings `history` up to date. Returns the months whose list of status changes is now different."""
    last_report = history.last_report_at
    fresh_since = last_report - now.silent_after_ms
    silent = last_report < now.at - now.silent_after_ms
    first_known = min(each.first_known for each in history.targets)
    spans: list[StatusSpan] = []
    measured: list[MeasuredOutage] = []
    outages, changes = [], dict[date, tuple[StatusChange, ...]]()
    if first_known < NEVER:
        timelines = [each.timeline for each in history.targets]
        lasting_until = -NEVER if silent else now.counted_until
        counted = [_lasting(each, lasting_until, fresh_since) for each in timelines]
        starts_on = calendar.local_date(first_known, now.zone)
        view = _view(history.config, counted, starts_on, terms)
        start = _first_instant(view, timelines, now)
        known_until = max(each.known_until for each in timelines)
        end = max(known_until + 1, start + 1, calendar.next_day_start(now.today, now.zone))
        # Statuses and outages are what the probes found: failed requests are in the figures only.
        probed = view
        if any(each.counts for each in timelines):
            probed = _view(history.config, [replace(each, counts=[]) for each in counted], starts_on, terms)
        availabilities = shown_spans(probed, start, end)
        shown = [
            replace(_lasting(each, last_report + 1, fresh_since), maintenance={}, counts=[], exclusions={})
            for each in timelines
        ]
        spans = statuses_between(
            without_windows(_view(history.config, shown, starts_on, terms)), start, last_report + 1
        )
        until = max(known_until + 1, now.counted_until)
        measured = [
            outage
            for target, line in zip(history.targets, counted, strict=True)
            for outage in list_outages(line, start, until, view.bridge_ms, target.is_gone, target.grace_ms)
        ]
        spans = without_short_gaps(spans, history.targets)
        # A gap that has just begun may still turn out to be short.
        is_new_gap = (
            spans
            and spans[-1][2] is UptimeStatus.UNMEASURED
            and now.counted_until - spans[-1][0] <= SHORT_GAP_MS
        )
        # The last status goes on, so planned downtime can become an outage without a new report.
        listed = spans[:-1] + [(at, NEVER, last) for at, _, last in spans[-1:] if not is_new_gap]
        found = status_changes(history.config.id, listed, now.shown_from, history.targets, measured)
        changes = _by_month(found, now.zone)
        outages = component_outages(history.config.id, availabilities, history.targets, measured)
        if has_exclusions(probed):
            judged = availability_between(probed, start, end)
            for index, one in enumerate(outages):
                own = clip_spans(availabilities, one.starts_at, one.ends_at or end)
                parts = [
                    part for span in own if span[2] in DOWN_STATES for part in clip_spans(judged, *span[:2])
                ]
                outages[index] = replace(one, excluded=excluded_downtime(probed, parts))
        counted_until = _counted_until(counted, fresh_since, now)
        settled_until = _counted_until(timelines, fresh_since, now)
        _count(history, view, start, end, counted_until, settled_until, now)
    months = {
        month for month in changes | history.changes if changes.get(month) != history.changes.get(month)
    }
    history.changes = changes
    status, since = UptimeStatus.SILENT, last_report if last_report > -NEVER else None
    if noticed := [now.ahead_since[one] for one in history.config.targets if one in now.ahead_since]:
        since = last_report = min(noticed)
    elif spans and not silent:
        since, _, status = spans[-1]
    if status is UptimeStatus.DOWN:
        since = min([spans[-1][0], *(one.starts_at for one in measured if one.ends_at is None)])
    planned = status is UptimeStatus.DOWN and is_planned_downtime(history.targets, now.at)
    component = Component(
        history.config.id,
        history.config.name,
        history.config.description,
        status,
        since,
        last_report if last_report > -NEVER else None,
        tuple(history.days.values()),
        tuple(reversed(history.months.values())),
        tuple(one for one in reversed(outages) if (one.ends_at or NEVER) > now.shown_from),
        planned or is_running(history.targets, now.at),
        first_known if first_known < NEVER else None,
        _corrections(history, now),
        planned=planned,
    )
    if component != history.component:
        history.component = component
    history.changed_since = NEVER
    history.refresh_at = now.at // MINUTE * MINUTE + MINUTE
    return months


def refresh_month(history: ComponentHistory, terms: TermsVersions, now: PageTime) -> Month | None:
    """Computes only the current month, which is much faster than `refresh`. None if there is no data."""
    first_known, last_report = min(each.first_known for each in history.targets), history.last_report_at
    if first_known == NEVER:
        return None
    fresh_since = last_report - now.silent_after_ms
    until = -NEVER if last_report < now.at - now.silent_after_ms else now.counted_until
    timelines = [_lasting(each.timeline, until, fresh_since) for each in history.targets]
    view = _view(history.config, timelines, calendar.local_date(first_known, now.zone), terms)
    month = calendar.month_of(now.today)
    end = calendar.next_day_start(now.today, now.zone)
    start = (
        _first_instant(view, timelines, now)
        if changes_earlier_months(terms)
        else month_bounds(view, month)[0]
    )
    spans = availability_between(view, start, end)
    until = _counted_until(timelines, fresh_since, now)
    counted = counted_spans(view, spans, until)
    judged = judge_month(view, spans, counted, month, now.today, until, until)
    judged = _add_period_figure(history, view, counted, judged, until)
    return _mark_corrected(index_staff_corrections(history.targets), view, judged)


def _corrections(history: ComponentHistory, now: PageTime) -> tuple[Correction, ...]:
    """Staff's corrections in the page's months. A correction of several targets is listed only once."""
    shown = index_staff_corrections(history.targets).between(now.shown_from, now.at)
    return tuple(sorted({Correction(one.at, history.config.id, one.starts_at, one.ends_at) for one in shown}))


def _lasting(timeline: Timeline, until: int, fresh_since: int) -> Timeline:
    """Extends the timeline's last state to `until`, unless the target has not reported since `fresh_since`. A
    target reports only when its state changes, and once an hour."""
    last_report = timeline.observed_until
    return timeline if last_report < fresh_since or last_report >= until else replace(timeline, through=until)


def _view(
    config: ComponentConfig, timelines: Sequence[Timeline], starts_on: date, terms: TermsVersions
) -> SubscriptionView:
    """Presents the component as a subscription without a price, for the SLA service's functions. Exclusions
    for particular customers are dropped, since the component's id could equal a real subscription's id."""
    timelines = [
        replace(line, exclusions={id: one for id, one in line.exclusions.items() if one.applies_to("")})
        for line in timelines
    ]
    subscription = SubscriptionHistory(
        account="",
        subscription=config.id,
        currency="",
        term_months=12,
        starts_on=starts_on,
        prices=ByDate([], []),
        targets=ByDate([starts_on], [config.targets]),
        deployments=ByDate([], []),
    )
    return SubscriptionView(
        subscription, dict(zip(config.targets, timelines, strict=True)), terms.as_promised(), {}
    )


def _first_instant(view: SubscriptionView, timelines: Iterable[Timeline], now: PageTime) -> int:
    """The instant from which history is evaluated. It can lie before the months shown, because an outage may
    have begun earlier."""
    oldest = min((each.changed_at[0] for each in timelines if each.changed_at), default=NEVER)
    needed = calendar.day_start(first_month_needed(view.terms, now.first_month), now.zone)
    return max(view.window_start, min(needed, oldest))


def _counted_until(timelines: Iterable[Timeline], fresh_since: int, now: PageTime) -> int:
    """Returns the instant up to which the daily and monthly uptime is computed, at most the end of today.

    Normally this is the oldest of the targets' latest reports. Targets with no report since `fresh_since` are
    ignored. A day that ended at least `now.silent_after_ms` ago always counts in full.
    """
    zone = now.zone
    midnight = calendar.day_start(calendar.local_date(now.at - now.silent_after_ms, zone), zone)
    reported = [
        each.observed_until for each in timelines if each.changed_at and each.observed_until >= fresh_since
    ]
    if not reported:
        return midnight
    return min(max(midnight, min(reported)), calendar.next_day_start(now.today, zone))


def _count(
    history: ComponentHistory,
    view: SubscriptionView,
    start: int,
    end: int,
    until: int,
    settled: int,
    now: PageTime,
) -> None:
    """Recomputes the uptime in `history.days` and `history.months` up to `until`. It starts at the earliest
    day or month that may have changed. Days and months that ended by `settled` are marked as over."""
    changed = max(min(history.changed_since, history.settled_until, settled), now.shown_from)
    changed_on = max(calendar.local_date(changed, view.zone), view.subscription.starts_on)
    changed_month = first_month_changed(view, changed_on)
    if view.uses.requests:  # a year of request counts is too much to process each minute
        view = without_old_counts(view, changed_month)
        start = max(start, month_bounds(view, changed_month)[0])
    spans = availability_between(view, start, end)
    shown = shown_spans(view, start, end) if view.uses.windows or has_exclusions(view) else spans
    oldest = max(now.today - timedelta(days=DAYS - 1), view.subscription.starts_on)
    tomorrow = now.today + timedelta(days=1)
    days = {day: one for day, one in history.days.items() if oldest <= day < min(changed_on, tomorrow)}
    corrections = index_staff_corrections(history.targets)
    for day in calendar.dates(max(changed_on, oldest), tomorrow):
        begins, ends = calendar.day_start(day, view.zone), calendar.next_day_start(day, view.zone)
        figure = figure_between(view, shown, calendar.month_of(day), begins, min(ends, until))
        figure = _mark_start(history, view, shown, begins, figure)
        days[day] = Day(day, figure, settled >= ends, any(corrections.between(begins, ends)))
    months = {m: one for m, one in history.months.items() if now.first_month <= m < changed_month}
    month, counted = max(changed_month, now.first_month), counted_spans(view, spans, until)
    while month <= now.today:
        judged = judge_month(view, spans, counted, month, now.today, until, settled)
        figure = _mark_start(history, view, counted, month_bounds(view, month)[0], judged.figure)
        judged = _add_period_figure(history, view, counted, judged, until)
        months[month] = _mark_corrected(corrections, view, replace(judged, figure=figure))
        month = calendar.next_month(month)
    history.days, history.months, history.settled_until = days, months, settled


def _mark_start(
    history: ComponentHistory, view: SubscriptionView, spans: list[Span], start: int, figure: Figure
) -> Figure:
    """Sets the figure's `before_start_ms`: the unmeasured time from `start` to the component's first data."""
    start = max(start, view.window_start)
    end = min(start + figure.window_ms, *(each.first_known for each in history.targets))
    if end <= start:
        return figure
    before = figure_between(view, spans, calendar.month_of(view.subscription.starts_on), start, end)
    return replace(figure, before_start_ms=before.unmeasured_ms)


def _add_period_figure(
    history: ComponentHistory, view: SubscriptionView, spans: list[Span], month: Month, until: int
) -> Month:
    if month.quarter is None:
        return month
    start, end = period_bounds(view, month.month)
    figure = figure_between(view, spans, month.month, start, min(end, until))
    return replace(month, period_figure=_mark_start(history, view, spans, start, figure))


def _mark_corrected(corrections: CorrectionIndex, view: SubscriptionView, month: Month) -> Month:
    start, end = month_bounds(view, month.month)
    return replace(month, corrected=any(corrections.between(start, end)))


def _by_month(changes: Sequence[StatusChange], zone: str) -> dict[date, tuple[StatusChange, ...]]:
    """Groups `changes` (oldest first) by local month. Within each month, the newest comes first."""
    months = groupby(changes, key=lambda change: calendar.month_of(calendar.local_date(change.at, zone)))
    return {month: tuple(reversed(list(found))) for month, found in months}
