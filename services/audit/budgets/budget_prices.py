"""Prices the credits at stake in an error budget. A credit is proportional to the price until it is rounded,
so it is computed once for all subscriptions whose daily rates differ only by a factor. Only caps and the
minimum are applied to each subscription separately."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from datetime import date
from fractions import Fraction

from msgspec import Struct
from msgspec.structs import replace

from garant.money import Amount, round_half_up
from services.audit.figures.consequences import has_credit_limits, period_credit, recent_months
from services.audit.figures.present_timelines import forecast_timeline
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
"""Unrounded credits (hundredths) of the subscription `Payer.unit`. `Payer.total` scales them to a payer."""


class Payer(Struct, frozen=True, gc=False):
    """A subscription whose credits are forecast: those of a shared stand-in (`unit`), times `factor`."""

    account: str
    subscription: str
    currency: str
    factor: int
    rates: tuple[Hashable, ...]
    """A cache key: payers with equal keys share one computation of credits. The first item holds the real
    prices if the price changes within the dates or there are usage fees. Otherwise that item is None."""
    source: SubscriptionHistory
    is_limited: bool = False
    """Whether a cap or a minimum can lower the credits. Such a payer shares its `rates` with no other."""
    unlimited: Payer | None = None
    """If `is_limited`: this payer without caps and minimum, so that its uncapped credits can be cached."""
    cap_cache: CapCache = {}
    """The amounts of the caps. They never go stale: a new payer is built if subscription or terms change."""

    @property
    def unit(self) -> SubscriptionHistory:
        """The subscription with its price set to 0.01, so that its credits can be scaled to any price. The
        real prices stay if `rates` includes them. Read this property within `JournalReplica.reading`."""
        return self.source if self.rates[0] else replace(self.source, prices=ByDate([date.min], [Amount(1)]))

    def total(self, credits: UnitCredits) -> int:
        """Returns the sum of `credits` at this payer's price (hundredths), rounding each separately."""
        return sum(round_half_up(each if self.factor == 1 else each * self.factor) for each in credits)


def payer_under(terms: TermsVersions, subscription: SubscriptionHistory, first: date, end: date) -> Payer:
    """Builds the `Payer` for the dates in [first, end). It `is_limited` if any version of the terms has a cap
    or a minimum for any of the subscription's plans."""
    payer = payer_between(subscription, first, end)
    if not has_credit_limits(terms, subscription):
        return payer
    return replace(payer, factor=1, rates=(object(),), is_limited=True, unlimited=payer)


def payer_between(subscription: SubscriptionHistory, first: date, end: date) -> Payer:
    """Collects the prices in [first, end) for a forecast of credits, which ignores caps and the minimum."""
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
    """Reduces the `earned` credits to fit the caps. Granted and `pending` credits use up the caps too."""
    capped = apply_caps(view, pending | earned, granted, cache) if earned else {}
    return tuple(Fraction(capped[key].total) for key in earned)


def pending_credits(view: SubscriptionView, now: int) -> dict[CreditKey, CreditAmount]:
    """Returns the upcoming credits that will count against the caps. They are for months that have ended but
    are not closed yet, and for overdue tickets. Those tickets are treated as answered at `now` (ms)."""
    pending: dict[CreditKey, CreditAmount] = {}
    # No cap spans more months. Months can close out of order if their terms have different delays.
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
    """Returns a copy of `view` in which `month` is closed, assuming that nothing happens after `now` (ms).
    Closing the month makes an ongoing outage count, which `view` would leave out."""
    months = dict(view.subscription.months)
    set_by_key(months, month, ClosedMonth(0, NO_FIGURES))
    timelines = {name: forecast_timeline(view.timeline(name), now) for name in all_targets(view.subscription)}
    cache = view.cache.setdefault(("forecast", now), {})
    return SubscriptionView(replace(view.subscription, months=months), timelines, view.terms, cache)
