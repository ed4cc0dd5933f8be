"""Drafts an invoice: the term's fee, price changes of earlier terms, and open credits. The total is never
below zero.

Amounts are hundredths, and the total is the sum of the lines and their VAT. This module reads no clock and no
database.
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


class InvoiceLine(Struct, frozen=True):
    """A line of an invoice, for example a credit that is deducted (`amount` below zero). Amounts are without
    VAT.

    The `period` of a price settlement is the first date of the term in which the price changed. A fee has one
    only where the rate of VAT changes within the term: the first date of its part.
    """

    kind: LineKind
    amount: Amount
    credit: str | None = None
    cause: str | None = None
    period: str | None = None
    vat_percent: str | None = None


class PriceChange(Struct, frozen=True):
    """What an invoiced term still costs (`amount` above zero) or gives back, since its price changed. The
    other price holds from `first_day` to `end` (exclusive). Where the term's invoice `is_void`, the amount
    undoes what was settled for it. `by_rate` says in which proportions the amount is about days that were
    charged at each rate of VAT, as far as invoices tell."""

    term_start: date
    amount: Amount
    first_day: date
    end: date
    is_void: bool = False
    by_rate: tuple[tuple[str | None, int], ...] = ()

    @property
    def is_rise(self) -> bool:
        """Whether a final invoice charges it, if no other one follows."""
        return self.amount > 0 and not self.is_void

    def lines(self, amount: int, vat_rates: Sequence[VatRate]) -> Iterator[InvoiceLine]:
        """A line for each rate of VAT, which together settle `amount` of it. `vat_rates` decide where
        invoices do not tell."""
        weights = [(percent, part) for percent, part in self.by_rate if part * amount > 0] or [
            (percent, part)
            for _, _, part, percent in split_by_rate(vat_rates, amount, self.first_day, self.end)
        ]
        whole, so_far, settled = sum(weight for _, weight in weights), 0, 0
        for percent, weight in weights:
            so_far += weight
            if part := round_half_up(Fraction(amount * so_far, whole or 1)) - settled:
                period = self.term_start.isoformat()
                yield InvoiceLine("price-settlement", Amount(part), period=period, vat_percent=percent)
            settled += part


class InvoiceDraft(Struct, frozen=True):
    """The invoice for the term from `term_start` to `term_end` (exclusive) as it would be issued now."""

    subscription: str
    term_start: date
    term_end: date
    currency: str
    lines: tuple[InvoiceLine, ...]
    total: Amount
    carried_over: Amount
    """Credit, and refunds after a lower price, that are left for the next invoice."""
    held: Amount = Amount(0)
    """Credit that is held, so that it cannot be deducted yet."""
    forfeited: Amount = Amount(0)
    """Credit that a final invoice leaves over, and that is written off. It is not `carried_over`."""

    @property
    def vat(self) -> tuple[VatAmount, ...]:
        """The tax of each rate. Lines and tax add up to the total."""
        return sum_vat(self.lines)

    @property
    def is_final(self) -> bool:
        """Whether it is a final invoice: its term is empty, and lies where the subscription ends."""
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
    """Drafts the invoice of a term that costs `fee`. `credits` are those that may be deducted, in the order
    in which they were booked, and `price_changes` those of earlier terms.

    Where a credit was lowered after it had been deducted, the difference is taken back from other open
    credits, so the customer never pays more than the fee and the price changes. Then credits are deducted
    until nothing is left to pay; the rest is carried over. A last line rounds the total, if
    `round_payable` does. Each line has the VAT rate of the dates (in `zone`) that it is about: the fee one of
    `vat_rates`, and all others one of `charged_rates`, where those are given. A final invoice has no fee.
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
    if not draft.is_final:
        return draft
    forfeiting = {one.credit: one.open for one in credits if one.forfeits and one.open > 0}
    forfeited = Amount(
        sum(forfeiting.values()) + sum(one.amount for one in lines if one.credit in forfeiting)
    )
    return replace(draft, carried_over=Amount(carried_over - forfeited), forfeited=forfeited)


def round_payable(total: int, currency: str, *, to_5_cents: bool = False) -> Amount:
    """The nearest amount that can be paid in `currency`, such as whole yen."""
    step = 100 if not has_minor_unit(currency) else 5 if to_5_cents else 1
    return Amount(round_half_up(Fraction(total, step)) * step)


def _settle_price_changes(
    lines: list[InvoiceLine], price_changes: Sequence[PriceChange], vat_rates: Sequence[VatRate]
) -> int:
    """Adds a line for each term in which the price changed: first those that cost more, then those that give
    something back, as far as there is something to pay. Returns what is left."""
    left = 0
    for change in sorted(price_changes, key=lambda change: (change.amount < 0, change.term_start)):
        for line in change.lines(change.amount, vat_rates):
            left += line.amount - _add_part(lines, line, lambda total: total >= 0)
    return left


def _credit_line(
    balance: CreditBalance, term_start: date, vat_rates: Sequence[VatRate], zone: str
) -> InvoiceLine:
    """The line that deducts the whole credit or, where less was granted than deducted, takes it back."""
    return InvoiceLine(
        "deduction" if balance.open > 0 else "taken-back",
        Amount(-balance.open),
        balance.credit,
        balance.cause,
        balance.period,
        credit_rate(vat_rates, balance.period, zone, term_start),
    )


def credit_rate(vat_rates: Sequence[VatRate], period: str, zone: str, otherwise: date) -> str | None:
    """The rate of VAT of a credit: that of the day on which its outage began, or of most days of its month,
    quarter or year. For any other `period` it is the rate on the date `otherwise`."""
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
    """Adds the greatest part of `line` with which the total is allowed, if `later` lines are added too.
    Returns its amount."""
    sign = -1 if line.amount < 0 else 1

    def is_too_much(part: int) -> bool:
        return not is_allowed(total_with_vat([*lines, replace(line, amount=Amount(sign * part)), *later]))

    whole = abs(line.amount)
    if is_too_much(whole):
        whole = max(0, bisect_left(range(whole), True, key=is_too_much) - 1)
    if whole:
        lines.append(replace(line, amount=Amount(sign * whole)))
    return sign * whole
