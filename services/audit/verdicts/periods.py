"""Says why a month, quarter or year has earned a credit for its uptime, or why not."""

from datetime import date
from decimal import Decimal

from garant.client.status.account_month import Uptime
from garant.client.status.verdicts import (
    Discounting,
    OutageVerdict,
    PeriodReason,
    PeriodVerdict,
    UnmeasuredTime,
)
from garant.events import DowntimeCorrected
from services.audit.explanations.recalculation import recalculate
from services.audit.figures.account_month import subscription_month
from services.audit.figures.month_uptime import measure_targets
from services.audit.figures.present_timelines import PresentTimelines
from services.audit.replay.replica import JournalReplica
from services.audit.verdicts.earned_credit import describe_earned
from services.audit.verdicts.outages import PeriodOutages
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import UNMEASURED_STATES, SubscriptionView
from services.sla.projections.measures.credit_amounts import clip
from services.sla.projections.measures.fees import fee_between
from services.sla.projections.measures.periods import (
    has_window,
    last_month_served,
    period_bounds,
    period_days,
)
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.promises.uptime import closes_at
from shared.calendar import local_date, month_of
from shared.terms.rules import block_allowance


def judge_period(
    replica: JournalReplica, history: History, name: str, month: date, now: int
) -> PeriodVerdict:
    """Explains the uptime period of the subscription `name` that contains `month`, as of `now` (ms). Call it
    within `replica.reading`."""
    subscription, terms = history.subscriptions[name], history.terms.as_promised()
    recorded = SubscriptionView(subscription, history.targets, history.terms)
    period, last = recorded.period(month), last_month_served(recorded, month)
    last = month if last == date.min else last
    is_closed, shown = last in subscription.months, min(last, month_of(local_date(now, terms.zone)))
    figures = subscription_month(history, subscription, shown, now)
    uptime = figures.year or figures.quarter or figures.uptime
    recalculated = recalculate(recorded, f"{name}/uptime/{period.name}") if is_closed else None
    credit = describe_earned(recorded, recalculated)

    def read_corrections(target: str) -> list[DowntimeCorrected]:
        facts = replica.facts_of_target(history, target)
        return [one.event for one in facts if isinstance(one.event, DowntimeCorrected)]

    view = SubscriptionView(
        subscription, history.targets if is_closed else PresentTimelines(history.targets, now), terms
    )
    bounds, outages, unmeasured = period_bounds(view, month), list[OutageVerdict](), []
    for target, measured in measure_targets(view, shown, now, is_closed=is_closed).items():
        is_deciding = figures.deciding_target in (None, target)
        ignored: Discounting | None = (
            "no_promise" if uptime is None else None if is_deciding else "other_target"
        )
        outages += PeriodOutages(recorded, measured, bounds, now, read_corrections).judge(ignored)
        unmeasured += clip((span[:2] for span in measured.spans if span[2] in UNMEASURED_STATES), *bounds)
    calculation = recalculated.calculation if recalculated else {}
    return PeriodVerdict(
        period=period.name,
        reason="earned"
        if credit
        else _find_reason(view, last, uptime, calculation.get("in_longer_cuts_ms", 0)),
        figures=figures,
        closes_at=closes_at(view, last),
        allowed_ms=block_allowance(uptime.measured_ms, Decimal(uptime.target_percent)) if uptime else 0,
        credit=credit,
        outages=sorted(outages, key=lambda one: one.starts_at),
        unmeasured=[
            UnmeasuredTime(starts_at=start, ends_at=end) for start, end in merge_overlaps(unmeasured)
        ],
    )


def _find_reason(
    view: SubscriptionView, last: date, uptime: Uptime | None, elsewhere_ms: int
) -> PeriodReason:
    """Says why the period that ends with the month `last` has earned nothing. `elsewhere_ms` is its downtime
    in outages that have credits of their own."""
    if not has_window(view, last):
        return "no_target"
    if view.terms_of(last).terms.uptime is None:
        return "no_promise"
    if uptime is None or last not in view.subscription.months:
        return "open"
    if uptime.met is not False:
        return "kept" if uptime.met else "unmeasured"
    if not fee_between(view.subscription, *period_days(view, last), "days"):
        return "no_fee"
    return "outage_credits" if elsewhere_ms else "too_little"
