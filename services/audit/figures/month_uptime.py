"""A subscription's uptime in a closed or open month, and the deadline for claiming the period's credit."""

from __future__ import annotations

from datetime import date
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.account_month import ClaimDeadline, Uptime
from garant.events import QuarterFigures
from garant.terms import UptimeTerms
from services.audit.figures.present_timelines import PresentTimelines
from services.sla.projections.engine.findings import Findings, count_outages, findings_since
from services.sla.projections.engine.history import History
from services.sla.projections.engine.verdicts import judge_month, last_outage_date
from services.sla.projections.measures.availability import (
    EXCUSED_STATES,
    Availability,
    Span,
    SubscriptionView,
    availability_between,
    month_bounds,
    target_periods,
)
from services.sla.projections.measures.credit_amounts import clip, total_ms
from services.sla.projections.measures.periods import idle_time, last_month_served, month_name, period_bounds
from services.sla.projections.measures.subscriptions import MonthFigures
from services.sla.projections.promises.outages import find_outages
from services.sla.projections.promises.uptime import figures_between, last_date_of_period
from services.sla.projections.promises.worst_target import rank, target_views
from shared.terms.rules import excluded_is_up, measured_time, pays_even_if_met


class Measurement(NamedTuple):
    """The availability of a subscription or one of its targets up to now, and the downtime that counts."""

    view: SubscriptionView
    spans: list[Span]
    findings: Findings


class MonthUptimes(Struct):
    """The fields of `SubscriptionMonth` that state an uptime."""

    uptime: Uptime | None = None
    quarter: Uptime | None = None
    year: Uptime | None = None
    by_target: dict[str, Uptime] = {}
    deciding_target: str | None = None


def measure_targets(
    view: SubscriptionView, month: date, now: int, *, is_closed: bool
) -> dict[str, Measurement]:
    """Measures availability from the start of the period that contains `month` to `now` (ms). If the terms
    judge each target alone, the result has an entry per target. Otherwise its only key is ""."""
    measured = {}
    for name, own in (target_views(view, month) or {"": view}).items():
        _, since, findings = findings_since(own, month_bounds(view, month)[0], now)
        spans = availability_between(own, since, now)
        if not is_closed:  # the projection counts an outage only once it has ended or its month has closed
            findings = count_outages(own, spans, [each.down_spans for each in find_outages(spans, True)])
        measured[name] = Measurement(own, spans, findings)
    return measured


def month_uptimes(
    view: SubscriptionView, measured: dict[str, Measurement], month: date, promise: UptimeTerms, now: int
) -> MonthUptimes:
    """Returns the uptime of `month`, and that of its period up to the month's end, as of `now` (ms)."""
    subscription, period, (start, end) = view.subscription, view.period(month), month_bounds(view, month)
    closed = subscription.months[month].figures if month in subscription.months else None
    final = closed if closed is None or period.length == "month" else closed.longer
    # The days after the service ends count as up only once the figures reach that end.
    is_over = (closed and closed.longer) or min(now, end) >= view.window_end
    so_far = view if is_over else replace(view, subscription=replace(subscription, ends_on=None))
    month_idle_ms, period_idle_ms = idle_time(so_far, month, promise)
    in_month = _Range(month_name(month), start, end, month_idle_ms, promise)
    in_period = _Range(period.name, period_bounds(view, month)[0], end, period_idle_ms, promise)
    spans = {name: one.findings.spans for name, one in measured.items()}
    deciding, result = in_period.lowest(spans), MonthUptimes()
    if len(spans) > 1:
        result.deciding_target = deciding = (final and judge_month(view, month, now).target) or deciding
        result.by_target = {
            name: in_period.uptime(its, final and in_period.figures(its)) for name, its in spans.items()
        }
    if period.length != "month":
        setattr(result, period.length, in_period.uptime(spans[deciding], final))
        deciding = in_month.lowest(spans)
    result.uptime = in_month.uptime(spans[deciding], closed)
    return result


class _Range(NamedTuple):
    """The time [start, end) (ms) for which an uptime is stated."""

    name: str
    start: int
    end: int
    idle_ms: int
    promise: UptimeTerms

    def figures(self, spans: list[Span]) -> QuarterFigures:
        return QuarterFigures(*figures_between(spans, self.start, self.end, self.promise, self.idle_ms))

    def lowest(self, by_target: dict[str, list[Span]]) -> str:
        return min(by_target, key=lambda name: rank(0, self.figures(by_target[name]), self.promise))

    def uptime(self, spans: list[Span], closed: MonthFigures | QuarterFigures | None) -> Uptime:
        """Returns the uptime from the `closed` figures or, for an open period, from `spans`."""
        figures, bounds = closed or self.figures(spans), (self.start, self.end)
        failing = [(begins, ends) for begins, ends, state in spans if state is Availability.FAILING]
        return Uptime(
            period=self.name,
            window_ms=figures.window_ms,
            excluded_ms=figures.excluded_ms,
            unmeasured_ms=figures.unmeasured_ms,
            measured_ms=measured_time(figures, excluded_is_up(self.promise)),
            down_ms=figures.down_ms,
            uptime_percent=figures.uptime_percent,
            target_percent=str(self.promise.target_percent),
            met=figures.met if closed else None,
            failed_requests_ms=total_ms(clip(failing, *bounds)),
            out_of_service_ms=self.idle_ms if figures.window_ms else 0,
            exclusions_ms=total_ms(clip((span[:2] for span in spans if span[2] in EXCUSED_STATES), *bounds)),
        )


def claim_deadline(history: History, view: SubscriptionView, month: date, now: int) -> ClaimDeadline | None:
    """Returns the deadline, as of `now` (ms), for claiming the credit of the period that contains `month`, or
    None if there is nothing to claim. The subscription must have a target in `month`."""
    terms, period = view.terms_of(month).terms, view.period(month)
    claim, promise = terms.credits.claim, terms.uptime
    if claim is None or promise is None:
        return None
    last = last_month_served(view, month)
    day: date | None = last_date_of_period(view, month, promise)
    if last in view.subscription.months:
        shortfall = judge_month(view, last, now).shortfall
        day = (shortfall.claim_from or day) if shortfall else None
    else:
        present = replace(view, targets=PresentTimelines(history.targets, now), cache={})
        start, end = period_bounds(view, month)
        whole = _Range(period.name, start, end, idle_time(view, month, promise)[1], promise)
        with_downtime, with_shortfall = [], []
        for own, _, findings in measure_targets(present, month, now, is_closed=False).values():
            rest = target_periods(own, max(now, start), min(end, view.window_end))
            best = whole.figures(
                findings.spans + [(a, b, Availability.UP) for a, b, names in rest if names and a < b]
            )
            with_downtime.append((own, findings, best.down_ms > 0))
            with_shortfall.append((own, findings, best.met is False or pays_even_if_met(promise)))
        if not any(one[2] for one in with_downtime):
            return None
        if claim.runs_from == "outage":
            # Once a target has missed, another's blip must not promise more time than the credit will give.
            day = last_outage_date(
                with_shortfall if any(one[2] for one in with_shortfall) else with_downtime, month, now
            )
    return None if day is None else ClaimDeadline(period=period.name, until=claim.deadline(day))
