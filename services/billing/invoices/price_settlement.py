"""Settles price changes within billing periods that are invoiced already.

A billing period is invoiced at the price of its first day. If the price changes later in the period, the next
invoice has a line for the difference, prorated by the day. If no regular invoice follows, a price rise is
charged on a final invoice.

After a change of the billing period, the days from the change on cost nothing, because the successor charges
them. They are settled like any price reduction.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import date
from fractions import Fraction
from itertools import pairwise
from typing import Any

from sqlalchemy import (
    ColumnElement,
    CompoundSelect,
    Connection,
    Row,
    bindparam,
    func,
    null,
    select,
    union_all,
)

from garant.money import Amount, round_half_up
from services.billing.credits.balances import PRICE, CreditBalance, LedgerEntry
from services.billing.credits.sums import read_ledgers
from services.billing.invoices.draft import PriceChange
from services.billing.invoices.invoiced_terms import InvoicedTerm, read_invoiced_terms, read_terms_of_all
from services.billing.subscriptions.state import Subscription, Term
from services.billing.tables import invoice_lines, invoices, item_settlements, ledger_entries, voids


def _select_settlements(
    is_wanted: Callable[[ColumnElement[str]], ColumnElement[bool]],
) -> CompoundSelect[Any]:
    """Builds the query for what has settled the price changes of the wanted subscriptions: lines of their own
    invoices, lines of their successors' invoices, and the records of staff, which have an `outcome`."""
    c, line, item = invoices.c, invoice_lines.c, item_settlements.c
    owner = func.coalesce(line.predecessor, c.subscription).label("subscription")
    lines = (
        select(owner, line.period, line.amount, c.due_on, line.vat_percent, null().label("outcome"))
        .join_from(invoices, invoice_lines)
        .outerjoin(voids, voids.c.number == c.number)
        .where(voids.c.number.is_(None), line.kind == "price-settlement")
    )
    by_hand = select(item.subscription, item.item, -item.amount, null(), null(), item.outcome)
    return union_all(
        lines.where(is_wanted(c.subscription), line.predecessor.is_(None)),
        lines.where(is_wanted(line.predecessor), line.predecessor.is_not(None)),
        by_hand.where(is_wanted(item.subscription), item.kind == "price-changed", item.undone_at.is_(None)),
    )


# Every draft runs this, and building a statement takes longer than running it.
_SETTLEMENTS_OF_ONE = _select_settlements(lambda subscription: subscription == bindparam("id"))
_SETTLEMENTS_AMONG = _select_settlements(
    lambda subscription: subscription.in_(bindparam("ids", expanding=True))
)


class _Settled:
    """The totals that were settled so far for the price changes in one billing period. `amount` is positive
    if the customer was charged, and negative if the customer was refunded."""

    def __init__(self) -> None:
        self.amount, self.waived, self.by_rate = 0, 0, Counter[str | None]()
        self.not_owed = 0


def is_waiver(entry: LedgerEntry) -> bool:
    """Whether a ledger entry records that a charge for a price change was waived.

    A waiver has the cause PRICE and a positive amount. So do real charges, but their entries name a document:
    another billing system's invoice, or a credit note that took back an earlier refund.
    """
    is_charged = entry.document is not None or entry.credit_note is not None
    return entry.cause == PRICE and entry.amount > 0 and not is_charged


def read_price_changes(
    connection: Connection, subscription: Subscription, entries: Iterable[LedgerEntry]
) -> list[PriceChange]:
    """Returns the price changes in invoiced billing periods that are not fully settled, oldest period first.
    `entries` are the subscription's ledger entries.

    For a period whose invoice was voided, the result has a reversal instead: it undoes all that was charged
    or refunded for price changes in that period.
    """
    terms = read_invoiced_terms(connection, subscription.id)
    return _open_changes(subscription, terms, _read_settled(connection, subscription.id, entries))


def read_changes_of_all(
    connection: Connection, page: Mapping[str, Subscription]
) -> dict[str, list[PriceChange]]:
    """Returns the result of `read_price_changes` for each of a batch of subscriptions, by subscription id."""
    if not page:
        return {}
    terms, lines = read_terms_of_all(connection, page), defaultdict[str, list[Row[Any]]](list)
    for row in connection.execute(_SETTLEMENTS_AMONG, {"ids": list(page)}):
        lines[row.subscription].append(row)
    c = ledger_entries.c
    with_entries = select(c.subscription).where(c.subscription.in_(page), c.cause == PRICE).distinct()
    ledgers = read_ledgers(connection, connection.scalars(with_entries).all())
    return {
        id: _open_changes(one, terms.get(id, {}), _sum_settled(lines[id], ledgers[id]))
        for id, one in page.items()
    }


def _open_changes(
    subscription: Subscription, terms: Mapping[date, InvoicedTerm], settlements: defaultdict[date, _Settled]
) -> list[PriceChange]:
    changes = (
        _open_change(subscription, start, terms.get(start), settlements[start])
        for start in sorted({*terms, *settlements})
        if start in settlements or not _has_one_price(subscription, terms[start])
    )
    return [change for change in changes if change.amount]


def _has_one_price(subscription: Subscription, invoiced: InvoicedTerm) -> bool:
    """Whether the price equalled the invoiced fee throughout the billing period, with no change in between.
    This quick check is true for nearly all periods, and saves the slower calculation of
    `price_difference`."""
    start, end = invoiced.term
    is_changed = any(start < one.effective_on < end for one in subscription.changes)
    return (
        not is_changed
        and not _find_unused(subscription, invoiced.term)
        and subscription.price_on(start) == invoiced.fee
    )


def read_fee(
    connection: Connection, subscription: Subscription, term: Term, entries: Iterable[LedgerEntry]
) -> Amount:
    """Returns the fee for the billing period `term`, which is normally the price on its first date.

    A replacement for a voided invoice keeps the old fee if a price change in the period was already settled
    or waived. Invoicing the new price would count that change twice.
    """
    settled = _read_settled(connection, subscription.id, entries)[term[0]]
    if (settled.amount or settled.waived or settled.not_owed) and (
        voided := read_invoiced_terms(connection, subscription.id).get(term[0])
    ):
        return voided.fee
    return subscription.price_on(term[0])


def _read_settled(
    connection: Connection, subscription: str, entries: Iterable[LedgerEntry]
) -> defaultdict[date, _Settled]:
    return _sum_settled(connection.execute(_SETTLEMENTS_OF_ONE, {"id": subscription}), entries)


def _sum_settled(lines: Iterable[Row[Any]], entries: Iterable[LedgerEntry]) -> defaultdict[date, _Settled]:
    terms = defaultdict[date, _Settled](_Settled)
    for row in lines:
        settled = terms[date.fromisoformat(row.period.rpartition("/")[2])]  # an item's id ends in its period
        if row.outcome == "waived":
            settled.waived += max(row.amount, 0)
            settled.not_owed -= min(row.amount, 0)
            continue
        settled.amount += row.amount
        if row.due_on is not None:  # else another system added the VAT
            settled.by_rate[row.vat_percent] += row.amount
    for entry in entries:
        if is_waiver(entry):
            terms[date.fromisoformat(entry.period)].waived += entry.amount
        elif entry.cause == PRICE and entry.purpose == "not-owed":
            terms[date.fromisoformat(entry.period)].not_owed -= entry.amount
        elif entry.cause == PRICE:
            terms[date.fromisoformat(entry.period)].amount += entry.amount
    return terms


def _open_change(
    subscription: Subscription, start: date, invoiced: InvoicedTerm | None, settled: _Settled
) -> PriceChange:
    by_rate = Counter[str | None]() if invoiced is None else _difference_by_rate(subscription, invoiced)
    waived = settled.waived
    if invoiced is None or invoiced.is_void:
        amount, days, is_void, unused_from = -settled.amount, (start, start), True, None
        amount += min(settled.not_owed, max(0, -amount))
        # A refund on a credit note has no lines here, but it had the rates of the difference.
        by_rate = Counter({percent: -part for percent, part in (settled.by_rate or by_rate).items()})
    else:
        amount = price_difference(subscription, invoiced.term, invoiced.fee)
        amount += min(settled.not_owed, max(0, -amount)) - settled.amount
        days, is_void = _changed_days(subscription, invoiced.term, invoiced.fee), False
        unused_from = _find_unused(subscription, invoiced.term)
        by_rate.subtract(settled.by_rate)
        if waived and min(settled.amount, amount + settled.amount) <= 0:
            # No price rise remains charged, so the days at a lower price are refunded despite any waiver.
            of_rise = min(waived, _rise(subscription, invoiced))
            # The rest of the waiver may cover a refund that turned out too high.
            amount, waived = amount - of_rise, waived - of_rise
    # The customer never paid what was waived, so it must not become a refund when the rise shrinks.
    if amount > 0:
        amount = max(0, amount - waived)
    return PriceChange(start, Amount(amount), *days, is_void, tuple(by_rate.items()), unused_from)


def _difference_by_rate(subscription: Subscription, invoiced: InvoicedTerm) -> Counter[str | None]:
    """Returns the billing period's `price_difference`, divided among the VAT rates at which its days were
    charged."""
    parts, before = Counter[str | None](), 0
    ends = [*(rate.since for rate in invoiced.rates[1:]), invoiced.term[1]]
    for rate, end in zip(invoiced.rates, ends, strict=False):
        until_end = price_difference(subscription, invoiced.term, invoiced.fee, end)
        parts[rate.percent] += until_end - before
        before = until_end
    return parts


def _changed_days(subscription: Subscription, term: Term, fee: int) -> tuple[date, date]:
    """Returns the first date in the billing period on which the price differs from the invoiced `fee`, and
    the date on which the period or the subscription ends, whichever comes first."""
    start, end = term[0], _last_charged(subscription, term)
    days = sorted(
        {start, *(one.effective_on for one in subscription.changes if start <= one.effective_on < end)}
    )
    unused_from = _find_unused(subscription, term)
    first = next((day for day in days if subscription.price_on(day) != fee), unused_from or start)
    return first, term[1] if unused_from else end


def _find_unused(subscription: Subscription, term: Term) -> date | None:
    """Returns the date within the billing period from which a successor charges its days, or None. A period
    that begins on or after that date has none, because its invoice is to be voided."""
    end = subscription.ends_on
    return end if subscription.successor and end and term[0] < end < term[1] else None


def _last_charged(subscription: Subscription, term: Term) -> date:
    """Returns the date (exclusive) up to which price changes count in a billing period: the period's end, or
    the subscription's end if that is earlier. The days after a subscription's end are not refunded."""
    return term[1] if subscription.ends_on is None else min(term[1], subscription.ends_on)


def price_difference(subscription: Subscription, term: Term, fee: Amount, until: date = date.max) -> Amount:
    """Returns how much more the billing period `term` costs than its invoiced `fee`. The result is negative
    if the price fell.

    Each day before `until` adds (price on that day - fee) / number of days in the period. Days after the
    subscription's end add nothing, because a billing period that has begun is not refunded. After a change of
    the billing period, their price is 0.
    """
    return round_half_up(sum(_differences(subscription, term, fee, until), Fraction()))


def _rise(subscription: Subscription, invoiced: InvoicedTerm) -> Amount:
    """Returns the billing period's `price_difference`, counting only the days on which the price was above
    the invoiced fee."""
    differences = _differences(subscription, invoiced.term, invoiced.fee, date.max)
    return round_half_up(sum((one for one in differences if one > 0), Fraction()))


def _differences(subscription: Subscription, term: Term, fee: Amount, until: date) -> Iterator[Fraction]:
    """Yields the unrounded, prorated difference from `fee` for each run of days that have the same price."""
    start, term_end = term
    end = min(until, _last_charged(subscription, term))
    changes = sorted({start, *(change.effective_on for change in subscription.changes)} | {end})
    for day, next_day in pairwise(day for day in changes if start <= day <= end):
        yield Fraction((subscription.price_on(day) - fee) * (next_day - day).days, (term_end - start).days)
    if unused_from := _find_unused(subscription, term):
        yield Fraction(-fee * max((min(until, term_end) - unused_from).days, 0), (term_end - start).days)


def price_credit(subscription: Subscription, change: PriceChange) -> CreditBalance:
    """Represents an open price change as a credit, so that it can be settled like a credit when no invoice
    follows. A refund becomes a positive credit, and a price rise a negative credit."""
    started = subscription.started
    return CreditBalance(
        account=started.account,
        subscription=subscription.id,
        credit=f"{subscription.id}/{PRICE}/{change.term_start}",
        cause=PRICE,
        period=change.term_start.isoformat(),
        currency=started.currency,
        granted=Amount(-change.amount),
        revisions=(1,),
        last_total=Amount(-change.amount),
    )
