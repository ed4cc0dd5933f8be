"""What a month leads to besides credits: the right to terminate, and credits that came to nothing."""

from __future__ import annotations

from datetime import date

from services.sla.projections.availability import SubscriptionView, month_bounds
from services.sla.projections.caps import apply_caps
from services.sla.projections.credit_keys import CreditKey, month_key, outage_key, quarter_key
from services.sla.projections.findings import findings_since
from services.sla.projections.late_credits import late_credits
from services.sla.projections.outages import outage_credit
from services.sla.projections.termination import right_to_terminate
from services.sla.projections.uptime import shortfall_credit
from shared import calendar
from shared.contracts.status.account_month import TerminationRight, ZeroCredit


def period_key(view: SubscriptionView, month: date) -> CreditKey:
    """The key of the credit for the period in which `month` is judged."""
    if view.quarter_terms(month) is None:
        return month_key(view, month)
    return quarter_key(view, calendar.quarter_of(month))


def termination_right(view: SubscriptionView, month: date) -> TerminationRight | None:
    """The right that the period which ends with `month` has given the customer, once it is closed."""
    closed = view.subscription.months.get(month)
    if closed is None or not (found := right_to_terminate(view, month, closed.figures)):
        return None
    rule, months = found
    return TerminationRight(
        missed=rule.missed,
        of=rule.of,
        below_percent=None if rule.below_percent is None else str(rule.below_percent),
        periods=[period_key(view, each).name for each in months],
    )


def zero_credits(view: SubscriptionView, month: date) -> list[ZeroCredit]:
    """The month's credits of which a cap or the minimum has left nothing. No event tells of those."""
    (start, end), now = month_bounds(view, month), view.subscription.evaluated_at
    *_, findings = findings_since(view, start, now)
    earned = {outage_key(each[0][0]): outage_credit(view, each) for each in findings.long_outages}
    earned |= late_credits(view, start, now) if view.subscription.late_tickets else {}
    earned = {key: amount for key, amount in earned.items() if start <= key.at < end}
    if month in view.subscription.months and (shortfall := findings.of_month(view, month)[1]):
        earned[period_key(view, month)] = shortfall_credit(view, month, shortfall)
    return [
        ZeroCredit(cause=key.cause, name=key.name, reason="cap" if "cap" in amount.calculation else "minimum")
        for key, amount in apply_caps(view, earned).items()
        if not amount.total and amount.calculation.keys() & {"cap", "minimum"}
    ]
