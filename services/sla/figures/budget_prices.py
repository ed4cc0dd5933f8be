"""The money in a budget. A credit is proportional to the price until it is rounded, so the projection's
functions compute it once for all subscriptions whose daily rates differ by a factor. Only caps and a minimum
are applied to each subscription by itself."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from datetime import date
from fractions import Fraction

from msgspec import Struct
from msgspec.structs import replace

from garant.money import Amount, round_half_up
from services.sla.figures.consequences import has_credit_limits, period_credit, recent_months
from services.sla.figures.present_timelines import forecast_timeline
from services.sla.late_facts.outcomes import NO_FIGURES
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_amounts import CreditAmount
from services.sla.projections.measures.credit_keys import CreditKey
from services.sla.projections.measures.periods import has_window
from services.sla.projections.measures.sorted_dict import set_by_key
from services.sla.projections.measures.subscriptions import ClosedMonth, SubscriptionHistory, all_targets
from services.sla.projections.promises.caps import CapCache, apply_caps
from services.sla.projections.promises.late_credits import growing_since, late_credits
from shared import calendar
from shared.terms.plans import ByDate
from shared.terms.versions import TermsVersions

UnitCredits = tuple[Fraction, ...]
"""Credits at the prices of a `Payer.unit`: hundredths, exact."""


class Payer(Struct, frozen=True, gc=False):
    """A subscription whose daily rates are `factor` times those of its `unit`."""

    account: str
    subscription: str
    currency: str
    factor: int
    rates: tuple[Hashable, ...]
    """Equal for payers whose units have the same daily rates. It begins with the prices if they change or
    have usage fees added."""
    source: SubscriptionHistory
    is_limited: bool = False
    """Whether a cap or a minimum can lower its credits. It then shares its `rates` with nobody."""
    unlimited: Payer | None = None
    """For a limited payer: the same subscription without limits, whose `rates` other payers can share."""
    cap_cache: CapCache = {}
    """The amounts of its caps. They stay valid: a payer is replaced when its subscription or terms change."""

    @property
    def unit(self) -> SubscriptionHistory:
        """The subscription at a price of one hundredth, unless `rates` has its prices. Read it within
        `reading`."""
        return self.source if self.rates[0] else replace(self.source, prices=ByDate([date.min], [Amount(1)]))

    def total(self, credits: UnitCredits) -> int:
        """What these credits are at its own price (hundredths). Each is rounded by itself."""
        return sum(round_half_up(each if self.factor == 1 else each * self.factor) for each in credits)


def payer_under(terms: TermsVersions, subscription: SubscriptionHistory, first: date, end: date) -> Payer:
    """The subscription as a payer of the dates in [first, end), under these terms."""
    payer = payer_between(subscription, first, end)
    if not has_credit_limits(terms, subscription):
        return payer
    return replace(payer, factor=1, rates=(object(),), is_limited=True, unlimited=payer)


def payer_between(subscription: SubscriptionHistory, first: date, end: date) -> Payer:
    """The subscription as a payer of the dates in [first, end), without a cap or a minimum."""
    day = first = max(first, subscription.starts_on)
    lengths: list[tuple[date, int]] = []
    while day < end:
        begins, following = calendar.term_of(day, subscription.starts_on, subscription.term_months)
        if not lengths or lengths[-1][1] != (following - begins).days:
            lengths.append((day, (following - begins).days))
        day = following
    prices = subscription.prices
    changes = [each for each in zip(prices.days, prices.values, strict=True) if first < each[0] < end]
    usage = subscription.usage and frozenset(
        (month, each.amount)
        for month, each in subscription.usage.items()
        if calendar.month_of(first) <= month < end
    )
    own = (prices.on(first), *changes, usage or None) if changes or usage else None
    ids = subscription.account, subscription.subscription, subscription.currency
    factor = 1 if own else prices.on(first)
    return Payer(*ids, factor, (own, subscription.term_months, *lengths), subscription)


def before_rounding(credits: Iterable[CreditAmount]) -> UnitCredits:
    return tuple(Fraction(each.calculation["exact"]) * 100 for each in credits)


def within_caps(
    view: SubscriptionView,
    earned: dict[CreditKey, CreditAmount],
    pending: dict[CreditKey, CreditAmount],
    granted: dict[CreditKey, Amount] | None = None,
    cache: CapCache | None = None,
) -> UnitCredits:
    """What the caps leave of the `earned` credits, beside those that are granted or `pending`."""
    capped = apply_caps(view, pending | earned, granted, cache) if earned else {}
    return tuple(Fraction(capped[key].total) for key in earned)


def pending_credits(view: SubscriptionView, now: int) -> dict[CreditKey, CreditAmount]:
    """Credits that will use the caps although they may not be granted yet: those of months that have ended
    and are still open, and of overdue tickets, as if they were answered at `now` (ms)."""
    pending: dict[CreditKey, CreditAmount] = {}
    # No cap reaches back further. Months close out of order where their terms wait for different times.
    for month in recent_months(now, view.zone)[:-1]:
        is_open = month not in view.subscription.months and has_window(view, month)
        if is_open and view.terms_of(month).terms.uptime:
            pending |= period_credit(_as_at_close(view, month, now), month, now)
    if view.subscription.late_tickets and (since := growing_since(view)) < now:
        answered = {
            name: replace(one, is_answered=True, late_until=min(one.late_until, now))
            for name, one in view.subscription.late_tickets.items()
        }
        subscription = replace(view.subscription, late_tickets=answered)
        pending |= late_credits(replace(view, subscription=subscription), since, now)
    return pending


def _as_at_close(view: SubscriptionView, month: date, now: int) -> SubscriptionView:
    """Returns the view with which `month` will close if nothing happens after `now` (ms). The present view
    would leave out an outage that is still ongoing."""
    months = dict(view.subscription.months)
    set_by_key(months, month, ClosedMonth(0, NO_FIGURES))
    timelines = {name: forecast_timeline(view.timeline(name), now) for name in all_targets(view.subscription)}
    cache = view.cache.setdefault(("forecast", now), {})
    return SubscriptionView(replace(view.subscription, months=months), timelines, view.terms, cache)
