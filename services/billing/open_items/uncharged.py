"""Finds the days that are not charged exactly once, and that no invoice from Garant will put right.

This module reads no clock and no database.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import date
from fractions import Fraction
from itertools import takewhile
from sys import maxsize

from msgspec import Struct
from msgspec.structs import replace

from garant.client.billing.open_items import OpenItemKind
from garant.money import Amount, round_half_up
from services.billing.invoices.invoiced_terms import InvoicedTerm
from services.billing.invoices.price_settlement import price_difference
from services.billing.subscriptions.state import Subscription, Term
from shared.calendar import day_start, local_date


class Difference(Struct, frozen=True):
    """The amount by which the days from `first_day` to `end` (exclusive) of the billing period `term` were
    overcharged, in hundredths without VAT. It is negative if they were undercharged."""

    kind: OpenItemKind
    term: Term
    amount: int
    first_day: date
    end: date


class Cutover(Struct, frozen=True):
    """Says that another system invoices the billing periods that begin before `invoice_from`. `at` is when
    staff said so (ms). It is None if a restore has lost that time, and Garant then assumes that the other
    system charged the price of each period's first day."""

    invoice_from: date
    at: int | None


class Invoicing(Struct, frozen=True):
    """Who has invoiced which billing periods of a subscription. Times are in ms."""

    invoiced: Mapping[date, InvoicedTerm]
    """The periods that have an invoice from Garant, by their first date."""
    to_come: Collection[date]
    """The first dates of the periods whose void invoice Garant will replace automatically."""
    cutovers: Sequence[Cutover]
    imported_through: date
    """The day of the subscription's import, unless staff have left the periods up to that day to Garant."""
    first_invoice_at: int | None
    """When Garant issued its first invoice to any customer."""
    started_at: int
    """When the subscription's start was recorded."""
    changed_at: Sequence[int]
    """When each of the subscription's `changes` was recorded."""
    ended_at: int
    """When the subscription's present end date was recorded."""
    other_times: Sequence[tuple[int, int]]
    """When another system issued all invoices."""
    credits_only: bool
    zone: str

    def find_cutover(self, start: date) -> Cutover | None:
        """Returns the cutover that left the billing period from `start` to another system, if any did."""
        if start in self.invoiced or not self.cutovers or start >= self.cutovers[-1].invoice_from:
            return None
        return next(one for one in self.cutovers if start < one.invoice_from)

    def was_other(self, at: int) -> bool:
        return any(since < at < until for since, until in self.other_times)

    def is_left_behind(self, start: date) -> bool:
        """Whether the billing period from `start` was Garant's to invoice, and had no invoice yet when
        another system took over."""
        due_at, cutover = max(day_start(start, self.zone), self.started_at), self.find_cutover(start)
        switched_at = next((since for since, _ in self.other_times if since >= due_at), None)
        if switched_at is None or self.was_other(due_at) or start in self.invoiced:
            return False
        if start <= self.imported_through or (self.first_invoice_at or maxsize) > switched_at:
            return False  # the other system has invoiced this customer, or all of them, all along
        return self.credits_only if cutover is None else (cutover.at or 0) > switched_at

    def is_elsewhere(self, start: date) -> bool:
        """Whether another system invoices the billing period in service that begins on `start`."""
        is_other = (self.credits_only and start not in self.invoiced) or self.find_cutover(start) is not None
        return is_other and not self.is_left_behind(start)

    def is_elsewhere_after_end(self, start: date) -> bool:
        """Whether another system had invoiced the billing period from `start` when the end was recorded."""
        has_begun = start <= local_date(self.ended_at, self.zone) and not self.is_left_behind(start)
        return has_begun and (self.was_other(self.ended_at) or self.find_cutover(start) is not None)


def find_differences(
    subscription: Subscription, invoicing: Invoicing, moved_on: date | None, is_moved_here: bool
) -> Iterator[Difference]:
    """Yields the differences of each billing period. `moved_on` is the first date of the subscription's
    successor, if it has one. `is_moved_here` is False if the move took place in another billing system."""
    unended = replace(subscription, ends_on=None)
    times = (invoicing.ended_at, *(since for since, _ in invoicing.other_times))
    days = (
        *(local_date(at, invoicing.zone) for at in times),
        *(one.invoice_from for one in invoicing.cutovers),
    )
    last = max(moved_on or date.min, *invoicing.invoiced, *days)
    for term in takewhile(lambda term: term[0] <= last, unended.terms()):
        (start, end), invoiced = term, invoicing.invoiced.get(term[0])
        runs, twice = subscription.runs_on(start), 0
        is_void = invoiced is not None and invoiced.is_void and start not in invoicing.to_come
        if runs and (is_void or invoicing.is_left_behind(start)):
            fee = invoiced.fee if invoiced else subscription.price_on(start)
            cost = _cost_from(subscription, term, fee, start)
            cost -= _cost_from(subscription, term, fee, moved_on) if moved_on else 0
            yield Difference("not-invoiced", term, -cost, start, min(end, moved_on or end))
        elif invoiced is None:
            if not (invoicing.is_elsewhere(start) if runs else invoicing.is_elsewhere_after_end(start)):
                continue
            missed = _list_missed_changes(subscription, invoicing, term)
            if runs and (rise := _sum_effects(subscription, missed, term, start)):
                first = max(start, min(subscription.changes[index].effective_on for index in missed))
                yield Difference(
                    "invoiced-elsewhere", term, -rise, first, min(end, subscription.ends_on or end)
                )
            if moved_on and is_moved_here:
                twice = _cost_from(unended, term, Amount(0), moved_on) - _sum_effects(
                    unended, missed, term, moved_on
                )
        elif runs and not invoiced.is_void and moved_on and not subscription.successor:
            twice = _cost_from(subscription, term, invoiced.fee, moved_on)
        if moved_on and twice:
            yield Difference("charged-twice", term, twice, max(start, moved_on), end)


def _list_missed_changes(subscription: Subscription, invoicing: Invoicing, term: Term) -> list[int]:
    """Returns the indexes of the price changes that came too late for the other system's invoice of `term`.
    A change from a time in which that system issued all invoices is its own task, and is left out."""
    if (cutover := invoicing.find_cutover(term[0])) is None:
        return []
    # Staff may decide long after an import, and the other system knows nothing from meanwhile.
    known_until, missed = 0 if term[0] <= invoicing.imported_through else cutover.at or 0, []
    for index, (change, at) in enumerate(zip(subscription.changes, invoicing.changed_at, strict=True)):
        if isinstance(change.price, Amount) and change.effective_on < term[1]:
            was_in_time = cutover.at is None or at < day_start(term[0], invoicing.zone)
            is_known = at < known_until or (was_in_time and change.effective_on <= term[0])
            if not (is_known or invoicing.was_other(at)):
                missed.append(index)
    return missed


def _sum_effects(subscription: Subscription, indexes: Sequence[int], term: Term, since: date) -> int:
    """Returns by how much the changes at `indexes`, each when it was recorded, raised the cost of the billing
    period's days in service from `since` on."""

    def cost(changes: int) -> int:
        return _cost_from(
            replace(subscription, changes=subscription.changes[:changes]), term, Amount(0), since
        )

    return sum(cost(index + 1) - cost(index) for index in indexes)


def _cost_from(subscription: Subscription, term: Term, fee: Amount, since: date) -> int:
    """Returns what the billing period's days from `since` on cost a customer who was invoiced `fee`, once
    price changes are settled. The days after the subscription's end cost their share of the fee."""
    leaving, since = replace(subscription, successor=None), max(since, term[0])
    share = Fraction(fee * max((term[1] - since).days, 0), (term[1] - term[0]).days)
    changed = price_difference(leaving, term, fee) - price_difference(leaving, term, fee, since)
    return round_half_up(share) + changed
