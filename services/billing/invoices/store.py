"""Reads issued invoices, and assigns the numbers of new invoices and credit notes."""

from __future__ import annotations

from collections import defaultdict
from datetime import date
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Select, bindparam, func, or_, select

from garant.errors import NotFound
from garant.money import Amount
from garant.time import Instant
from services.billing.customers.store import has_name
from services.billing.invoices.documents.document import InvoiceDocument, decode_document, encode_document
from services.billing.invoices.draft import InvoiceDraft, InvoiceLine
from services.billing.subscriptions.state import Subscription
from services.billing.tables import BRANDS, credit_notes, invoice_emails, invoice_lines, invoices, voids
from shared.database import lock_name, next_number
from shared.database.long_lists import MAX_IN_QUERY


class Invoice(InvoiceDraft, frozen=True, kw_only=True):
    """An invoice as it was issued. `voided_at` and `void_reason` are None unless the invoice was voided."""

    number: str
    account: str
    issued_on: date
    issued_at: Instant
    due_on: date | None
    """The date on which payment is due. None if an earlier release issued the invoice without a seller, in
    which case it has no PDF and cannot be paid as it is."""
    language: str
    author: str | None
    """The staff id of the person who had the invoice issued. None if billing issued it automatically."""
    voided_at: Instant | None
    void_reason: str | None
    voided_by: str | None
    replaced_by: str | None
    """The number of the invoice that replaces this one."""
    credit_note: str | None
    """The number of the credit note that cancels this invoice, if the invoice was voided."""
    emailed_at: Instant | None
    email_problem: str | None
    """Why the invoice's email did not reach the customer, such as "bounced". None if no problem is known."""

    @property
    def has_pdf(self) -> bool:
        return self.due_on is not None

    def is_after_end(self, subscription: Subscription) -> bool:
        """Whether the invoice is for a billing period that begins once `subscription` has ended."""
        return not self.is_final and not subscription.runs_on(self.term_start)


_later = invoices.alias("later")
REPLACED_BY = (
    select(_later.c.number)
    .where(
        _later.c.subscription == invoices.c.subscription,
        _later.c.term_start == invoices.c.term_start,
        _later.c.term_end == invoices.c.term_end,
        _later.c.edition > invoices.c.edition,
        voids.c.number.is_not(None),
    )
    .order_by(_later.c.edition)
    .limit(1)
    .correlate(invoices, voids)
    .scalar_subquery()
)
"""A subquery for the number of the invoice that replaces a voided invoice. The outer query must join
`invoices` with `voids`.

The replacement is the next invoice with the same start and end dates. It need not have the next `edition`:
editions are numbered per start date, and a final invoice can share that date with a regular invoice.
"""
_LINES = (
    select(invoice_lines.c.number, *(invoice_lines.c[name] for name in InvoiceLine.__struct_fields__))
    .where(invoice_lines.c.number.in_(bindparam("numbers", expanding=True)))
    .order_by(invoice_lines.c.line)
)
_invoices = (
    select(
        *(invoices.c[name] for name in Invoice.__struct_fields__ if name in invoices.c),
        voids.c.voided_at,
        voids.c.reason.label("void_reason"),
        voids.c.author.label("voided_by"),
        REPLACED_BY.label("replaced_by"),
        credit_notes.c.number.label("credit_note"),
        invoice_emails.c.sent_at.label("emailed_at"),
        func.nullif(invoice_emails.c.problem, "waiting").label("email_problem"),
    )
    .select_from(invoices)
    .outerjoin(voids)
    .outerjoin(credit_notes, credit_notes.c.invoice == invoices.c.number)
    .outerjoin(invoice_emails, invoice_emails.c.number == invoices.c.number)
)


def lock_invoices(connection: Connection) -> None:
    """Makes every other transaction that issues or voids an invoice wait until this transaction ends. Take
    this lock after the subscription's lock.

    Issuing and voiding both lock the counter for document numbers and the counter for events, but in
    different orders. Without this lock they could deadlock.
    """
    lock_name(connection, "\0invoices")  # no subscription id contains a NUL character


def next_invoice_number(connection: Connection, today: date, prefix: str = "") -> str:
    """Allocates the next document number, like "2026-000123". Invoices and credit notes share one series of
    numbers for each year."""
    return f"{prefix}{today.year}-{next_number(connection, f'invoices/{today.year}'):06d}"


def encode_with_brand(connection: Connection, document: InvoiceDocument) -> str:
    """Encodes a new document as JSON for storage, with the current version of the logo and colour. The
    document keeps that version even if the brand changes later."""
    return encode_document(replace(document, brand_version=BRANDS.current_version(connection)))


def read_document(connection: Connection, number: str) -> InvoiceDocument:
    """Returns the stored content of the invoice or credit note `number`, with its logo and colour. Raises
    NotFound if the number is unknown, or if the invoice was issued without the seller's details."""
    for table in (invoices, credit_notes):
        row = connection.execute(select(table.c.document).where(table.c.number == number)).one_or_none()
        if row is not None and row.document is not None:
            document = decode_document(row.document)
            return replace(document, brand=BRANDS.read(connection, document.brand_version))
        if row is not None:
            raise NotFound(f"{number} was issued without seller details, so it has no PDF")
    raise NotFound(f"no invoice {number}; see `garant invoice list`")


def read_invoice(connection: Connection, number: str) -> Invoice:
    """Returns the invoice `number` with its lines. Raises NotFound if the number is unknown."""
    matching = _read(connection, _invoices.where(invoices.c.number == number))
    if not matching:
        raise NotFound(f"no invoice {number}; see `garant invoice list`")
    return matching[0]


def list_invoices(
    connection: Connection,
    subscription: str | None = None,
    *,
    account: str | None = None,
    issued_from: date | None = None,
    issued_through: date | None = None,
    voided: bool | None = None,
    total: Amount | None = None,
    search: str | None = None,
    newest_first: bool = False,
    after: str = "",
    limit: int | None = None,
) -> list[Invoice]:
    """Returns up to `limit` invoices that match all given filters, in the order of their numbers, starting
    after the number `after`. New invoices come last, unless `newest_first` reverses the order.

    `search` matches a part of the invoice's number, account, subscription or customer's name.
    """
    c = invoices.c
    query = _invoices.order_by(c.number.desc() if newest_first else c.number).limit(limit)
    if after:
        query = query.where(c.number < after if newest_first else c.number > after)
    if search:
        ids = (one.icontains(search, autoescape=True) for one in (c.number, c.account, c.subscription))
        query = query.where(or_(has_name(c.account, search), *ids))
    wanted = {c.subscription: subscription, c.account: account, c.total: total}
    query = query.where(*(column == value for column, value in wanted.items() if value is not None))
    if issued_from is not None:
        query = query.where(c.issued_on >= issued_from)
    if issued_through is not None:
        query = query.where(c.issued_on <= issued_through)
    if voided is not None:
        query = query.where(voids.c.number.is_not(None) if voided else voids.c.number.is_(None))
    return _read(connection, query)


def list_invoices_after_end(
    connection: Connection, subscriptions: dict[str, Subscription]
) -> dict[str, list[Invoice]]:
    """Returns, by subscription id, the valid invoices for billing periods that begin on or after the
    subscription's end date. Such invoices were issued before the subscription was cancelled."""
    ends = {id: one.ends_on for id, one in subscriptions.items() if one.ends_on is not None}
    late: dict[str, list[Invoice]] = defaultdict(list)
    if ends:
        c = invoices.c
        terms = select(c.number, c.subscription, c.term_start).where(
            c.subscription.in_(ends), c.term_start >= min(ends.values()), c.term_start != c.term_end
        )
        numbers = sorted(number for number, id, start in connection.execute(terms) if start >= ends[id])
        for start in range(0, len(numbers), MAX_IN_QUERY):
            valid = c.number.in_(numbers[start : start + MAX_IN_QUERY]), voids.c.number.is_(None)
            for invoice in _read(connection, _invoices.where(*valid).order_by(c.number)):
                late[invoice.subscription].append(invoice)
    return late


def _read(connection: Connection, query: Select[Any]) -> list[Invoice]:
    lines: dict[str, list[InvoiceLine]] = defaultdict(list)
    rows = connection.execute(query).all()
    for start in range(0, len(rows), MAX_IN_QUERY):
        numbers = [row.number for row in rows[start : start + MAX_IN_QUERY]]
        for number, *values in connection.execute(_LINES, {"numbers": numbers}):
            lines[number].append(InvoiceLine(*values))
    return [Invoice(lines=tuple(lines[row.number]), **row._mapping) for row in rows]
