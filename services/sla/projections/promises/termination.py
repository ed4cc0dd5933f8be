"""Decides whether repeatedly missed uptime gives the customer the right to terminate.

Garant only reports this right. It never cancels the subscription.
"""

from __future__ import annotations

from datetime import date

from garant.terms import Termination
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.subscriptions import MonthFigures
from shared import calendar
from shared.terms.rules import excluded_is_up, measured_time, reaches_uptime


def right_to_terminate(
    view: SubscriptionView, month: date, figures: MonthFigures
) -> tuple[Termination, list[date]] | None:
    """Checks whether the period that ends with `month` gives the customer the right to terminate.

    Returns the first termination rule that is fulfilled, such as "two of three periods missed", and the last
    month of each failing period. Returns None if no rule is fulfilled. This period is checked with `figures`,
    and earlier periods with the stored figures of their closed months.
    """
    uptime, closed = view.terms_of(month).terms.uptime, view.subscription.months
    for rule in uptime.termination if uptime else ():
        if not _fails(view, month, figures, rule):
            continue
        failing, period = [month], view.period(month)
        for _ in range(rule.of - 1):
            period = view.period(calendar.add_months(period.first, -1))
            failing += [
                one for one in period.months if one in closed and _fails(view, one, closed[one].figures, rule)
            ]
        if len(failing) >= rule.missed:
            return rule, failing[::-1]
    return None


def _fails(view: SubscriptionView, month: date, figures: MonthFigures, rule: Termination) -> bool:
    judged = figures.longer or figures
    if judged.met is None or not view.terms.is_promised(figures.terms):
        return False
    if rule.below_percent is None:
        return not judged.met
    measured_ms = measured_time(judged, excluded_is_up(view.terms_of(month).terms.uptime))
    return not reaches_uptime(measured_ms, judged.down_ms, rule.below_percent)
