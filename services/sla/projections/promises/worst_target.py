"""The rule `uptime.targets: worst`: uptime is computed per target, and the period's worst target counts."""

from __future__ import annotations

from datetime import date
from fractions import Fraction
from typing import NamedTuple

from msgspec.structs import replace

from garant.events import QuarterFigures
from garant.terms import UptimeTerms
from services.sla.projections.measures.availability import SubscriptionView, target_periods
from services.sla.projections.measures.periods import period_bounds
from services.sla.projections.measures.subscriptions import MonthFigures, all_targets
from services.sla.projections.promises.uptime import Shortfall, shortfall_credit
from shared.terms.plans import ByDate
from shared.terms.rules import excluded_is_up, measured_time


class Verdict(NamedTuple):
    """A month's figures and shortfall, if the month is judged by `target` alone. `target` is None if the
    subscription's targets are judged together."""

    target: str | None
    figures: MonthFigures
    shortfall: Shortfall | None


def target_views(view: SubscriptionView, month: date) -> dict[str, SubscriptionView]:
    """Splits the subscription into single-target views, so that each target can be judged alone. There is one
    view for each target of the uptime period that contains `month`, sorted by the target's name.

    The result is empty if the terms judge the targets together, or if the subscription never had two targets.
    """
    uptime = view.terms_of(month).terms.uptime if view.uses.worst_target else None
    if uptime is None or uptime.targets != "worst" or len(all_targets(view.subscription)) < 2:
        return {}
    start, end = period_bounds(view, month)
    periods = target_periods(view, max(start, view.window_start), min(end, view.window_end))
    return {name: with_only(view, name) for name in sorted({name for *_, names in periods for name in names})}


def with_only(view: SubscriptionView, target: str) -> SubscriptionView:
    """Returns the subscription with no target but `target`, on the days on which it has that target."""
    targets = view.subscription.targets
    values: list[tuple[str, ...]] = [(target,) if target in names else () for names in targets.values]
    return replace(view, subscription=replace(view.subscription, targets=ByDate(targets.days, values)))


def rank(
    total: int, figures: MonthFigures | QuarterFigures, uptime: UptimeTerms | None
) -> tuple[Fraction | int, ...]:
    """Returns a key that sorts the worst target first: the highest credit `total`, then the lowest uptime.

    A target without measurements comes last, so that it cannot hide the others' figures. Ties are broken by
    the remaining figures and not by name, because evidence files rename the targets.
    """
    measured_ms = measured_time(figures, excluded_is_up(uptime))
    share_down = Fraction(figures.down_ms, measured_ms) if measured_ms else -1
    return (
        -total,
        -share_down,
        -figures.down_ms,
        -figures.window_ms,
        figures.unmeasured_ms,
        figures.excluded_ms,
    )


def choose_worst(view: SubscriptionView, month: date, verdicts: list[Verdict]) -> Verdict:
    """Returns the verdict that earns the highest credit. `rank` breaks ties, and then the list's order."""
    uptime = view.terms_of(month).terms.uptime

    def rank_verdict(one: Verdict) -> tuple[Fraction | int, ...]:
        total = shortfall_credit(view, month, one.shortfall).total if one.shortfall else 0
        return rank(total, one.figures.longer or one.figures, uptime)

    return min(verdicts, key=rank_verdict) if len(verdicts) > 1 else verdicts[0]
