"""Finds the days that are not charged exactly once, and that no invoice from Garant will put right.

This module reads no clock and no database.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import date
from fractions import Fraction
from itertools import takewhile

from msgspec import Struct
from msgspec.structs import replace

from garant.client.billing.open_items import OpenItemKind
from garant.events import SubscriptionChanged
from garant.money import Amount, round_half_up
from services.billing.invoices.invoiced_terms import InvoicedTerm
from services.billing.invoices.price_settlement import price_difference
from services.billing.subscriptions.state import Subscription, Term
from shared.calendar import day_start, local_date


class Difference(Struct, frozen=True):
    """What the days from `first_day` to `end` (exclusive) were charged too much, in hundredths without VAT.
    The amount is negative if they were charged too little."""

    kind: OpenItemKind
    amount: int
    first_day: date
    end: date


class Handover(Struct, frozen=True):
    """Says that another system invoices the billing periods that begin before `invoice_from`. That system is
    taken to know the changes that were recorded before `at` (ms). If `at` is None, a restore has lost that
    time, and the system is taken to have charged the price of each period's first day."""

    invoice_from: date
    at: int | None


class Invoicing(Struct, frozen=True):
    """Who has invoiced which billing periods of a subscription.

    `invoiced` has Garant's invoices, and `to_come` the periods among them that Garant will invoice again.
    `changed_at` has the time (ms) at which each of the subscription's changes was recorded, and `ended_at`
    that of its end. `other_since` is since when another system has issued all invoices, if one does.
    """

    invoiced: Mapping[date, InvoicedTerm]
    to_come: Collection[date]
    handovers: Sequence[Handover]
    changed_at: Sequence[int]
    ended_at: int
    other_since: int | None
    zone: str

    def find_handover(self, start: date) -> Handover | None:
        """Returns the handover that left the billing period from `start` to another system, if any did."""
        if start in self.invoiced or not self.handovers or start >= self.handovers[-1].invoice_from:
            return None
        return next(one for one in self.handovers if start < one.invoice_from)

    def is_elsewhere(self, start: date) -> bool:
        """Whether another system invoices the billing period that begins on `start`."""
        is_left = self.other_since is not None and start not in self.invoiced
        return is_left or self.find_handover(start) is not None


def find_differences(
    subscription: Subscription, invoicing: Invoicing, moved_on: date | None, is_moved_here: bool
) -> Iterator[Difference]:
    """Yields the differences of each billing period. `moved_on` is the first date of the subscription's
    successor, if it has one. `is_moved_here` is False if the move took place in another billing system."""
    ended_on = local_date(invoicing.ended_at, invoicing.zone)
    handed_over = (one.invoice_from for one in invoicing.handovers)
    last = max(ended_on, moved_on or ended_on, *invoicing.invoiced, *handed_over)
    for term in takewhile(lambda term: term[0] <= last, replace(subscription, ends_on=None).terms()):
        start, invoiced = term[0], invoicing.invoiced.get(term[0])
        runs, twice = subscription.runs_on(start), 0
        if invoiced is None:
            # After the end, the other system has invoiced what had begun when the end was entered.
            if not ((runs or start <= ended_on) and invoicing.is_elsewhere(start)):
                continue
            known, real = _split_changes(subscription, invoicing, term)
            if runs and known != real:
                yield from _compare_prices(real, known, term)
            if moved_on and is_moved_here:
                twice = _cost_from(replace(known, ends_on=None), term, Amount(0), moved_on)
        elif runs and invoiced.is_void and start not in invoicing.to_come:
            cost = _cost_from(subscription, term, invoiced.fee, start)
            cost -= _cost_from(subscription, term, invoiced.fee, moved_on) if moved_on else 0
            yield Difference("not-invoiced", -cost, start, min(term[1], moved_on or date.max))
        elif runs and not invoiced.is_void and moved_on and not subscription.successor:
            twice = _cost_from(subscription, term, invoiced.fee, moved_on)
        if moved_on and twice:
            yield Difference("charged-twice", twice, max(start, moved_on), term[1])


def _split_changes(
    subscription: Subscription, invoicing: Invoicing, term: Term
) -> tuple[Subscription, Subscription]:
    """Returns the subscription as the other system has charged it in `term`, and as it should have. Both lack
    the changes from the time since that system has issued all invoices, because those are its own task."""
    if (handover := invoicing.find_handover(term[0])) is None:
        return subscription, subscription
    known, real = list[SubscriptionChanged](), list[SubscriptionChanged]()
    for change, at in zip(subscription.changes, invoicing.changed_at, strict=True):
        if change.effective_on < term[1] and (invoicing.other_since is None or at <= invoicing.other_since):
            real.append(change)
            was_in_time = handover.at is None or at < day_start(term[0], invoicing.zone)
            if at < (handover.at or 0) or (was_in_time and change.effective_on <= term[0]):
                known.append(change)
    return replace(subscription, changes=tuple(known)), replace(subscription, changes=tuple(real))


def _compare_prices(subscription: Subscription, known: Subscription, term: Term) -> Iterator[Difference]:
    """Yields the difference between the `known` prices and the real ones, over the days in service."""
    end = min(term[1], subscription.ends_on or date.max)
    charged, cost = (price_difference(one, term, Amount(0), end) for one in (known, subscription))
    if charged != cost:
        days = sorted(
            {term[0], *(one.effective_on for one in subscription.changes if one.effective_on > term[0])}
        )
        first = next(day for day in days if known.price_on(day) != subscription.price_on(day))
        yield Difference("invoiced-elsewhere", charged - cost, first, end)


def _cost_from(subscription: Subscription, term: Term, fee: Amount, since: date) -> int:
    """Returns what the billing period's days from `since` on cost a customer who was invoiced `fee`, once
    price changes are settled. The days after the subscription's end cost their share of the fee."""
    leaving, since = replace(subscription, successor=None), max(since, term[0])
    share = Fraction(fee * max((term[1] - since).days, 0), (term[1] - term[0]).days)
    changed = price_difference(leaving, term, fee) - price_difference(leaving, term, fee, since)
    return round_half_up(share) + changed
