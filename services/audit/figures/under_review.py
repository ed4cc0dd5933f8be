"""Marks a customer's outages, verdicts and rights to terminate as under review (ADR 0012).

A result is under review if counting doubtful time as uptime would change it. Unconfirmed downtime is doubtful
until staff release its credit. Unmeasured time is doubtful while billing holds the credit for its period.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import date

from msgspec.structs import replace

from garant.client.billing.credits import CreditReviews
from garant.client.status.account_month import (
    Consequences,
    Outage,
    SubscriptionMonth,
    TerminationRight,
    Uptime,
)
from services.audit.figures.account_month import subscription_month
from services.audit.figures.consequences import period_key, recent_months
from services.audit.figures.reported_spans import ReportedSpan, leave_out_corrected
from services.audit.figures.unconfirmed_credits import assume_up
from services.sla.projections.engine.credits import update_credits
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_amounts import clip
from services.sla.projections.measures.credit_copies import copy_credits
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.periods import has_window
from services.sla.projections.measures.spans import merge_overlaps, overlay
from services.sla.projections.measures.subscriptions import all_targets
from shared.calendar import day_start
from shared.terms.credit_periods import period_dates
from shared.terms.rules import excluded_is_up, measured_time, reaches_uptime


def without_doubts(
    history: History, name: str, spans: Sequence[ReportedSpan], reviews: CreditReviews
) -> SubscriptionView | None:
    """The subscription `name` with its doubtful time counted as uptime, or None if nothing is in doubt."""
    view = SubscriptionView(history.subscriptions[name], history.targets, history.terms)
    # Only the corrections in `history` count, so a false alarm stays in doubt until the figures drop it.
    targets = all_targets(view.subscription)
    unconfirmed = leave_out_corrected((span for span in spans if span.target in targets), view.timeline, name)
    accepted = merge_overlaps(_released_times(view, reviews))
    doubtful = [
        ReportedSpan(target, begins, ends, monitors)
        for target, start, end, monitors in unconfirmed
        for begins, ends, is_doubtful in overlay([(start, end, True)], clip(accepted, start, end), False)
        if is_doubtful
    ]
    if not doubtful and not any(credit.startswith(f"{name}/") for credit in reviews.held):
        return None
    certain = SubscriptionView(copy_credits(view.subscription), assume_up(history, doubtful), history.terms)
    if doubtful:
        update_credits(certain, min(span.starts_at for span in doubtful), view.subscription.evaluated_at)
    for month, closed in certain.subscription.months.items():
        judged, promise = closed.figures.longer or closed.figures, view.terms_of(month).terms.uptime
        if (
            promise
            and judged.met is False
            and f"{name}/uptime/{period_key(view, month).name}" in reviews.held
        ):
            whole_ms = measured_time(judged, excluded_is_up(promise)) + judged.unmeasured_ms
            met = reaches_uptime(whole_ms, judged.down_ms, promise.target_percent)
            changes: dict[str, object] = {"unmeasured_ms": 0, "met": met}
            if closed.figures.longer:
                changes = {closed.figures.length: replace(judged, **changes)}
            closed.figures = replace(closed.figures, **changes)
    return certain


def _released_times(view: SubscriptionView, reviews: CreditReviews) -> Iterator[tuple[int, int]]:
    """The start and end (ms) of each period or outage whose credit staff have released."""
    for key, _ in granted_credits(view):
        if f"{view.subscription.subscription}/{key.cause}/{key.name}" not in reviews.released:
            continue
        if dates := period_dates(key.period):
            yield day_start(dates[0], view.zone), day_start(dates[1], view.zone)
        else:
            findings = findings_since(view, key.at, view.subscription.evaluated_at)[2]
            for down in findings.long_outages:
                if down[0][0] == key.at:
                    yield key.at, findings.ends.get(key.at, down[-1][1])


def review_month(
    history: History, shown: SubscriptionMonth, view: SubscriptionView | None, month: date, now: int
) -> SubscriptionMonth:
    """Marks results in `shown` as under review if they differ in `view`, the result of `without_doubts`."""
    if view is None:
        return shown
    certain = subscription_month(replace(history, targets=view.targets), view.subscription, month, now)

    def identify(outage: Outage) -> tuple[object, ...]:
        return outage.starts_at, outage.down_ms, *(outage.targets if shown.by_target else ())

    outages = set(map(identify, certain.outages))
    # A gap in monitoring for which a credit is held changes only the verdict of the whole period.
    judged = certain.year or certain.quarter or certain.uptime
    by_target = certain.by_target | {certain.deciding_target: judged}
    marked = {
        "uptime": _review_uptime(shown.uptime, certain.uptime),
        "quarter": _review_uptime(shown.quarter, certain.quarter),
        "year": _review_uptime(shown.year, certain.year),
        "outages": [mark_review(outage, identify(outage) not in outages) for outage in shown.outages],
        "by_target": {name: _review_uptime(one, by_target[name]) for name, one in shown.by_target.items()},
        "termination": shown.termination and mark_review(shown.termination, certain.termination is None),
    }
    return shown.model_copy(update=marked)


def review_consequences(
    history: History, shown: Consequences, view: SubscriptionView, now: int
) -> Consequences:
    """Returns `shown` with its recent periods and its right to terminate marked as under review if they
    differ in `view`, which comes from `without_doubts`."""
    periods, right = {}, None
    for month in (month for month in recent_months(now, view.zone) if has_window(view, month)):
        figures = subscription_month(history, history.subscriptions[shown.subscription], month, now)
        figures = review_month(history, figures, view, month, now)
        right = figures.termination or right
        if judged := figures.year or figures.quarter or figures.uptime:
            periods[judged.period] = judged.is_under_review
    doubted = [period for period, is_under_review in periods.items() if is_under_review]
    return shown.model_copy(
        update={"termination": right or shown.termination, "periods_under_review": doubted}
    )


def _review_uptime(shown: Uptime | None, certain: Uptime | None) -> Uptime | None:
    if shown is None or certain is None:
        return shown
    # Until a period has a verdict, its forecast and its expected credit depend on all of its downtime.
    is_different = shown.down_ms > certain.down_ms if shown.met is None else shown.met != certain.met
    return mark_review(shown, is_different)


def mark_review[Result: (Outage, Uptime, TerminationRight)](result: Result, is_under_review: bool) -> Result:
    return result.model_copy(update={"is_under_review": is_under_review})
