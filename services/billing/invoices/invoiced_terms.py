"""Reads the fee and the VAT rates that were charged for each billing period of a subscription.

A credit or a price change refers to days that were invoiced earlier. It gets the VAT rate that was charged
for those days, even if the customer has moved or the seller's details have changed since.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from datetime import date
from itertools import groupby
from typing import Any

from msgspec import Struct
from sqlalchemy import Connection, Row, bindparam, select

from garant.client.billing.seller import Seller
from garant.money import Amount
from services.billing.customers.vat import VatRate, rate_on
from services.billing.invoices.documents.document import decode_document
from services.billing.invoices.draft import InvoiceDraft
from services.billing.subscriptions.state import Subscription, Term
from services.billing.tables import invoice_lines, invoices, subscriptions, voids

# Every draft runs this, and building a statement takes longer than running it.
_FEES = (
    select(invoices.c.term_start, invoices.c.term_end, invoices.c.due_on, voids.c.voided_at, invoice_lines)
    .join_from(invoices, invoice_lines)
    .outerjoin(voids, voids.c.number == invoices.c.number)
    .where(invoice_lines.c.kind == "fee")
    .order_by(invoices.c.subscription, invoices.c.term_start, invoices.c.edition, invoice_lines.c.line)
)
_FEES_OF_ONE = _FEES.where(invoices.c.subscription == bindparam("id"))


class InvoicedTerm(Struct, frozen=True):
    """The fee and the VAT rates of a billing period, as its latest invoice charged them. `rates` is empty if
    the invoice shows none. For example, an invoice that an earlier release issued without a seller left the
    VAT to another system."""

    term: Term
    fee: Amount
    rates: tuple[VatRate, ...]
    is_void: bool
    number: str


def read_invoiced_terms(connection: Connection, subscription: str) -> dict[date, InvoicedTerm]:
    """Returns the subscription's billing periods that have an invoice, valid or void. The result is keyed by
    each period's first date, oldest first."""
    return _to_terms(connection.execute(_FEES_OF_ONE, {"id": subscription}))


def read_terms_of_all(connection: Connection, ids: Collection[str]) -> dict[str, dict[date, InvoicedTerm]]:
    """Returns the result of `read_invoiced_terms` for each of a batch of subscriptions, by subscription id.
    Subscriptions without an invoice are left out."""
    fees = _FEES.add_columns(invoices.c.subscription).where(invoices.c.subscription.in_(ids))
    return {
        id: _to_terms(rows) for id, rows in groupby(connection.execute(fees), lambda row: row.subscription)
    }


def _to_terms(fees: Iterable[Row[Any]]) -> dict[date, InvoicedTerm]:
    terms = {}
    for _, rows in groupby(fees, lambda row: row.number):
        first, *later = rows
        rates: tuple[VatRate, ...] = ()
        # If a free billing period spans a change of the VAT rate, its fee lines have no dates.
        if first.due_on is not None and all(one.period for one in later):
            rates = (
                VatRate(first.term_start, first.vat_percent),
                *(VatRate(date.fromisoformat(one.period), one.vat_percent) for one in later),
            )
        fee = Amount(first.amount + sum(one.amount for one in later))
        term = (first.term_start, first.term_end)
        terms[first.term_start] = InvoicedTerm(term, fee, rates, first.voided_at is not None, first.number)
    return terms


def read_charged_rates(
    connection: Connection, subscription: Subscription, current: Sequence[VatRate], new: Term | None = None
) -> tuple[VatRate, ...]:
    """Returns the VAT rates that the subscription's invoices charged, each with the date from which it
    applies. The `current` rates are used for dates that Garant has not invoiced, and for the billing period
    `new`, which is being invoiced now."""
    percents = {date.min: rate_on(current, date.min)} | {one.since: one.percent for one in current}
    for invoiced in read_invoiced_terms(connection, subscription.id).values():
        if not invoiced.rates or invoiced.term == new:
            continue
        start, end = invoiced.term
        percents = {day: percent for day, percent in percents.items() if not start <= day < end}
        percents |= {one.since: one.percent for one in invoiced.rates} | {end: rate_on(current, end)}
    # The credits for the first and the last month are only about the days in service.
    starts_on, ends_on = subscription.started.starts_on, subscription.ends_on or date.max
    rates = [VatRate(day, percent) for day, percent in sorted(percents.items())]
    later = (one for one in rates if starts_on < one.since < ends_on)
    return VatRate(starts_on, rate_on(rates, starts_on)), *later


def with_vat_number(connection: Connection, seller: Seller, draft: InvoiceDraft) -> Seller:
    """Returns the seller to print on the document for `draft`. A document that refunds VAT must show a VAT
    number. If the seller no longer has one, the number is taken from the customer's earlier invoices."""
    if seller.vat_number or not draft.vat:
        return seller
    c = invoices.c
    account = select(subscriptions.c.account).filter_by(subscription=draft.subscription).scalar_subquery()
    documents = select(c.document).where(c.account == account, c.document.is_not(None))
    texts = connection.execute(documents.order_by(c.issued_at.desc())).scalars().all()
    numbers = (decode_document(text).seller.vat_number for text in texts)
    return seller.model_copy(update={"vat_number": next(filter(None, numbers), "")})
