"""The right to terminate after repeated misses of the uptime."""

from datetime import date
from fractions import Fraction

from tests.system.oracle.clock import later
from tests.system.oracle.credits import SubscriptionView
from tests.system.oracle.periods import Period, month_terms, period_of
from tests.system.oracle.terms import Body


def may_terminate(view: SubscriptionView, first: date) -> bool:
    """True for a month that carries the verdict of a failing period that completes a count."""
    history, subscription = view.history, view.subscription
    for rule in (month_terms(history, subscription, first).body["uptime"] or {}).get("termination", []):
        periods = [period_of(history, subscription, first)]
        if view.is_judged_with(periods[0], first) and _has_failed(view, periods[0], rule):
            while len(periods) < rule["of"]:
                periods.append(period_of(history, subscription, later(periods[-1].first, -1)))
            if sum(_has_failed(view, period, rule) for period in periods) >= rule["missed"]:
                history.reached.add("termination" if rule["missed"] == 1 else "termination after repeats")
                return True
    return False


def _has_failed(view: SubscriptionView, period: Period, rule: Body) -> bool:
    for first in view.closed:
        if period.first <= first < period.after and view.is_judged_with(period, first):
            terms = month_terms(view.history, view.subscription, first)
            uptime = view.deciding_view(period, terms).uptime(period, terms)
            if view.history.has_applied(terms) and uptime is not None:
                return uptime < Fraction(rule.get("below_percent") or terms.body["uptime"]["target_percent"])
    return False
