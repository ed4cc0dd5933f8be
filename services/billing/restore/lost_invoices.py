"""Invoices and voids that a restored database has lost, as a person enters them from the customer's copy.

Billing then knows what each term was charged, and settles price changes against that. What such an invoice
deducted has come back from Kafka. Nothing is issued, emailed or published here, and there is no PDF.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date
from itertools import takewhile

from msgspec import Struct, structs
from sqlalchemy import Connection, Engine, func, insert, select

from services.billing.credits.ledger import read_entries
from services.billing.invoices.draft import InvoiceLine
from services.billing.invoices.store import lock_invoices, read_invoice
from services.billing.restore.invoices import note_void, skip_invoice_numbers
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import read_subscription
from services.billing.tables import credit_notes, invoice_lines, invoices, voids
from shared.calendar import day_start
from shared.database import lock_name, write_transaction
from shared.errors import Conflict, InvalidRequest
from shared.money import Amount, format_amount
from shared.time import Instant


class LostInvoice(Struct, frozen=True):
    """`fee` and `price_settlements` (by the first date of the term that each is about) are hundredths without
    VAT; `total` is what the customer had to pay. A final invoice has no fee, and its `term_start` is the date
    on which the subscription ended."""

    number: str
    subscription: str
    issued_on: date
    term_start: date
    fee: Amount | None
    price_settlements: Mapping[date, Amount]
    total: Amount


def record_lost_invoice(engine: Engine, lost: LostInvoice, zone: str) -> bool:
    """Stores an invoice under its number. Returns False where it is there already. Raises NotFound, Conflict
    where another document has the number or the term, and InvalidRequest."""
    with write_transaction(engine) as connection:
        lock_name(connection, lost.subscription)
        lock_invoices(connection)
        subscription = read_subscription(connection, lost.subscription)
        if _is_recorded(connection, lost):
            return False
        term = _check_term(connection, subscription, lost)
        skip_invoice_numbers(connection, lost.number)
        c, started = invoices.c, subscription.started
        editions = select(func.max(c.edition)).where(
            c.subscription == subscription.id, c.term_start == term[0]
        )
        connection.execute(
            insert(invoices).values(
                number=lost.number,
                subscription=subscription.id,
                account=started.account,
                term_start=term[0],
                term_end=term[1],
                edition=(connection.scalar(editions) or 0) + 1,
                issued_on=lost.issued_on,
                issued_at=day_start(lost.issued_on, zone),
                language=started.language,
                currency=started.currency,
                total=lost.total,
                carried_over=0,
                held=0,
            )
        )
        for place, line in enumerate([*_charged_lines(lost), *_credit_lines(connection, lost)], start=1):
            connection.execute(
                insert(invoice_lines).values(number=lost.number, line=place, **structs.asdict(line))
            )
        return True


def record_lost_void(engine: Engine, number: str, at: Instant) -> None:
    """Notes that an invoice was voided at `at`, unless it is void. Raises NotFound, and InvalidRequest where
    Kafka shows that it was not."""
    with write_transaction(engine) as connection:
        lock_name(connection, read_invoice(connection, number).subscription)
        invoice = read_invoice(connection, number)
        entries = read_entries(connection, invoice.subscription)
        used = [one for one in entries if number in (one.invoice, one.document)]
        for credit in dict.fromkeys(one.credit for one in used):
            if sum(one.amount for one in used if one.credit == credit):
                raise InvalidRequest(
                    f"{number} still uses {credit}, so Kafka has no void for it; use `garant invoice void`"
                )
        note_void(connection, number, at)


def _is_recorded(connection: Connection, lost: LostInvoice) -> bool:
    for table in (credit_notes, invoices):
        if connection.scalar(select(table.c.number).where(table.c.number == lost.number)) is None:
            continue
        if table is invoices:
            known = read_invoice(connection, lost.number)
            charged = [one for one in known.lines if one.credit is None]
            found = known.subscription, known.term_start, known.total, charged
            if found == (lost.subscription, lost.term_start, lost.total, _charged_lines(lost)):
                return True
        raise Conflict(f"document {lost.number} already exists with different values; check the number")
    return False


def _check_term(connection: Connection, subscription: Subscription, lost: LostInvoice) -> Term:
    """The invoice's term. Raises InvalidRequest for dates and fees that the subscription never had."""
    last = max(lost.term_start, *lost.price_settlements, date.min)
    terms = dict(takewhile(lambda term: term[0] <= last, structs.replace(subscription, ends_on=None).terms()))
    for day in (*lost.price_settlements, *([] if lost.fee is None else [lost.term_start])):
        if day not in terms:
            raise InvalidRequest(
                f"no term of {subscription.id} begins on {day}; give the first date of the term"
            )
    if lost.fee is None:
        if not any(amount > 0 for amount in lost.price_settlements.values()):
            raise InvalidRequest(
                "give the fee; only a final invoice has none, and that charges a price increase"
            )
        return lost.term_start, lost.term_start
    if lost.fee not in (subscription.started.price, *(change.price for change in subscription.changes)):
        raise InvalidRequest(
            f"{subscription.id} never cost {format_amount(lost.fee)}; give the fee without VAT"
        )
    term, c = (lost.term_start, terms[lost.term_start]), invoices.c
    of_term = c.subscription == subscription.id, c.term_start == term[0], c.term_end == term[1]
    if valid := connection.scalar(select(c.number).where(*of_term, c.number.not_in(select(voids.c.number)))):
        raise Conflict(
            f"the term from {term[0]} has the invoice {valid}; if that was voided, enter its void first"
        )
    return term


def _charged_lines(lost: LostInvoice) -> list[InvoiceLine]:
    return [
        *([] if lost.fee is None else [InvoiceLine("fee", lost.fee)]),
        *(
            InvoiceLine("price-settlement", amount, period=start.isoformat())
            for start, amount in sorted(lost.price_settlements.items())
            if amount
        ),
    ]


def _credit_lines(connection: Connection, lost: LostInvoice) -> list[InvoiceLine]:
    """What the restore has booked under the invoice's number. A credit's second entry is the void."""
    lines: dict[str, InvoiceLine] = {}
    for one in read_entries(connection, lost.subscription):
        if one.document == lost.number and one.credit not in lines:
            lines[one.credit] = InvoiceLine(
                "deduction" if one.amount < 0 else "taken-back", one.amount, one.credit, one.cause, one.period
            )
    return list(lines.values())
