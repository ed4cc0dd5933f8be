"""Drafts an invoice from the billing period's fee, the price changes in earlier billing periods, and the open
credits. The total is never below zero.

Amounts are in hundredths, and the total is the sum of the lines and their VAT. This module reads no clock and
no database.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from datetime import date
from fractions import Fraction
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from garant.money import Amount, has_minor_unit, round_half_up
from services.billing.credits.balances import CreditBalance
from services.billing.customers.vat import VatAmount, VatRate, rate_on, split_by_rate, sum_vat, total_with_vat
from services.billing.subscriptions.state import Term
from shared.terms.credit_periods import credit_day, period_dates

LineKind = Literal["fee", "price-settlement", "deduction", "taken-back", "rounding"]
UNUSED = "unused"
"""The `cause` of a price settlement that includes the prepaid days after a change of the billing period."""


class InvoiceLine(Struct, frozen=True):
    """A line of an invoice. `amount` is without VAT, and is negative on a line that deducts a credit.

    On a price settlement, `period` is the first date of the billing period in which the price changed. A fee
    is split into several lines if the VAT rate changes within its billing period. Only then does a fee's line
    have a `period`, which is the first date that the line covers.
    """

    kind: LineKind
    amount: Amount
    credit: str | None = None
    cause: str | None = None
    period: str | None = None
    vat_percent: str | None = None
    predecessor: str | None = None
    """The earlier subscription whose billing period a price settlement is for, if not the invoice's own."""


class PriceChange(Struct, frozen=True):
    """The amount that is still to be settled because the price changed within an invoiced billing period. The
    customer owes a positive `amount`, and is refunded a negative `amount`.

    The changed price applies from `first_day` to `end` (exclusive). `is_void` means that the billing period's
    invoice was voided; `amount` then reverses what was charged or refunded for earlier price changes in that
    period. The period's days may have been charged at different VAT rates. `by_rate` has pairs of (rate,
    weight) for dividing `amount` among those rates. It is empty if the invoices do not show the rates.
    """

    term_start: date
    amount: Amount
    first_day: date
    end: date
    is_void: bool = False
    by_rate: tuple[tuple[str | None, int], ...] = ()
    unused_from: date | None = None
    """The date from which the period's days are given back, because a successor charges them."""
    predecessor: str | None = None
    """The subscription that the period belongs to, if a successor's invoice is to settle the change."""

    @property
    def is_rise(self) -> bool:
        """Whether the customer owes more for a billing period whose invoice is still valid. If no regular
        invoice follows, a final invoice charges such a rise."""
        return self.amount > 0 and not self.is_void

    def lines(self, amount: int, vat_rates: Sequence[VatRate]) -> Iterator[InvoiceLine]:
        """Yields the invoice lines that settle `amount` of this price change, one line for each VAT rate. The
        rates come from `by_rate` if possible, and otherwise from `vat_rates`."""
        weights = [(percent, part) for percent, part in self.by_rate if part * amount > 0] or [
            (percent, part)
            for _, _, part, percent in split_by_rate(vat_rates, amount, self.first_day, self.end)
        ]
        whole, so_far, settled = sum(weight for _, weight in weights), 0, 0
        for percent, weight in weights:
            so_far += weight
            if part := round_half_up(Fraction(amount * so_far, whole or 1)) - settled:
                cause, period = UNUSED if self.unused_from else None, self.term_start.isoformat()
                yield InvoiceLine(
                    "price-settlement", Amount(part), None, cause, period, percent, self.predecessor
                )
            settled += part


class InvoiceDraft(Struct, frozen=True):
    """The invoice for the billing period from `term_start` to `term_end` (exclusive), as it would be issued
    now."""

    subscription: str
    term_start: date
    term_end: date
    currency: str
    lines: tuple[InvoiceLine, ...]
    total: Amount
    carried_over: Amount
    """The credit, and the refunds for price reductions, that exceed this invoice and are left for the next
    invoice."""
    held: Amount = Amount(0)
    """The credit that is on hold, which this invoice therefore cannot deduct."""
    forfeited: Amount = Amount(0)
    """The credit that is left after the last invoice and will be written off. It is not included in
    `carried_over`."""
    held_forfeited: Amount = Amount(0)
    """The part of the credit on hold (`held`) that is forfeited even if staff lift the hold."""
    is_last: bool = False
    """Whether the subscription ends before another billing period begins."""
    may_lapse: bool = False
    """Whether credit remains after this invoice that would be forfeited when the subscription ends."""
    price_changes: Sequence[PriceChange] = ()
    """The price changes that the draft settles, from which a document takes the dates of its lines."""

    @property
    def vat(self) -> tuple[VatAmount, ...]:
        """The VAT for each rate. The lines and the VAT add up to the total."""
        return sum_vat(self.lines)

    @property
    def is_final(self) -> bool:
        """Whether this is a final invoice. A final invoice has an empty billing period, which begins and ends
        on the subscription's end date."""
        return self.term_start == self.term_end


def draft_invoice(
    subscription: str,
    term: Term,
    fee: Amount,
    currency: str,
    credits: Sequence[CreditBalance],
    price_changes: Sequence[PriceChange],
    *,
    round_to_5_cents: bool,
    vat_rates: Sequence[VatRate] = (),
    zone: str = "UTC",
    charged_rates: Sequence[VatRate] = (),
) -> InvoiceDraft:
    """Drafts the invoice for the billing period `term`, which costs `fee`. `credits` are the deductible
    credits in the order in which to deduct them, and `price_changes` are the open price changes of earlier
    billing periods.

    If a credit was lowered after it had been deducted, the difference is taken back only as far as other open
    credits cover it. The customer therefore never pays more than the fee and the price changes. Credits are
    then deducted until nothing is left to pay, and any remaining credit is carried over. If `round_payable`
    changes the total, a last line shows the rounding. A final invoice has no fee.

    Each line has the VAT rate of the dates (in `zone`) that it refers to. The fee's rate comes from
    `vat_rates`. The other lines' rates come from `charged_rates`, or from `vat_rates` if `charged_rates` is
    empty.
    """
    lines = [
        InvoiceLine("fee", part, period=None if part == fee else first.isoformat(), vat_percent=percent)
        for first, _, part, percent in split_by_rate(vat_rates, fee, *term)
        if (part or not fee) and term[0] < term[1]
    ]
    vat_rates = charged_rates or vat_rates
    price_changes_left = _settle_price_changes(lines, price_changes, vat_rates)
    credit_lines = [_credit_line(balance, term[0], vat_rates, zone) for balance in credits]
    above_zero = [line for line in credit_lines if line.amount < 0]
    before_credits, available = total_with_vat(lines), -sum(line.amount for line in above_zero)
    for line in credit_lines:
        if line.amount > 0:
            _add_part(lines, line, lambda total: total <= before_credits, above_zero)
    deducted = sum(-_add_part(lines, line, lambda total: total >= 0) for line in above_zero)
    total = total_with_vat(lines)
    if rounding := round_payable(total, currency, to_5_cents=round_to_5_cents) - total:
        lines.append(InvoiceLine("rounding", Amount(rounding)))
        total += rounding
    carried_over = Amount(available - deducted - price_changes_left)
    draft = InvoiceDraft(subscription, term[0], term[1], currency, tuple(lines), Amount(total), carried_over)
    forfeiting = {one.credit: one.open for one in credits if one.forfeits and one.open > 0}
    left = sum(forfeiting.values()) + sum(line.amount for line in lines if line.credit in forfeiting)
    return replace(draft, may_lapse=left > 0, price_changes=tuple(price_changes))


def round_payable(total: int, currency: str, *, to_5_cents: bool = False) -> Amount:
    """Rounds `total` (in hundredths) to the nearest amount that can be paid in `currency`, such as whole
    yen."""
    step = 100 if not has_minor_unit(currency) else 5 if to_5_cents else 1
    return Amount(round_half_up(Fraction(total, step)) * step)


def _settle_price_changes(
    lines: list[InvoiceLine], price_changes: Sequence[PriceChange], vat_rates: Sequence[VatRate]
) -> int:
    """Appends the lines for `price_changes` to `lines`: first the charges, then the refunds. Refunds are
    added only until the invoice's total reaches zero. Returns the refunds that did not fit, as a negative
    amount."""
    left = 0
    for change in sorted(price_changes, key=lambda change: (change.amount < 0, change.term_start)):
        for line in change.lines(change.amount, vat_rates):
            left += line.amount - _add_part(lines, line, lambda total: total >= 0)
    return left


def _credit_line(
    balance: CreditBalance, term_start: date, vat_rates: Sequence[VatRate], zone: str
) -> InvoiceLine:
    """Returns the invoice line that deducts a credit's whole open amount. If more was deducted earlier than
    the credit is now worth, the line takes the difference back."""
    return InvoiceLine(
        "deduction" if balance.open > 0 else "taken-back",
        Amount(-balance.open),
        balance.credit,
        balance.cause,
        balance.period,
        credit_rate(vat_rates, balance.period, zone, term_start),
    )


def credit_rate(vat_rates: Sequence[VatRate], period: str, zone: str, otherwise: date) -> str | None:
    """Returns the VAT rate for a credit's line on an invoice.

    An outage credit gets the rate of the day on which the outage began, and a credit for a late response gets
    the rate of the deadline's day. A credit for a month, quarter or year gets the rate that applied on most
    of the period's days. If `period` has none of these forms, the rate on the date `otherwise` applies.
    """
    if (dates := period_dates(period)) is None:
        return rate_on(vat_rates, credit_day(period, zone) or otherwise)
    days = Counter[str | None]()
    for first, end, _, percent in split_by_rate(vat_rates, 0, *dates):
        days[percent] += (end - first).days
    return days.most_common(1)[0][0]


def _add_part(
    lines: list[InvoiceLine],
    line: InvoiceLine,
    is_allowed: Callable[[int], bool],
    later: Sequence[InvoiceLine] = (),
) -> int:
    """Appends `line` to `lines`, with its amount reduced as far as needed to keep the invoice's total
    acceptable. Returns the amount that was appended.

    `is_allowed` decides whether a total is acceptable. It is called with the total, including VAT, of
    `lines`, the reduced `line` and the `later` lines.
    """
    sign = -1 if line.amount < 0 else 1

    def is_too_much(part: int) -> bool:
        return not is_allowed(total_with_vat([*lines, replace(line, amount=Amount(sign * part)), *later]))

    whole = abs(line.amount)
    if is_too_much(whole):
        whole = max(0, bisect_left(range(whole), True, key=is_too_much) - 1)
    if whole:
        lines.append(replace(line, amount=Amount(sign * whole)))
    return sign * whole
