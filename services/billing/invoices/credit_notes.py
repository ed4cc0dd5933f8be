"""Issues credit notes: for a voided invoice that is not replaced, and for the credit that is left when a
subscription has ended. Garant does not pay credit notes out, but lists each as an open item.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import date
from typing import Any

import structlog
from pydantic import ValidationError
from sqlalchemy import Connection, Engine, Row, insert, select

from garant.errors import NotFound
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.balances import PRICE, UnsettledCredit
from services.billing.credits.events import record_use
from services.billing.credits.ledger import read_entries
from services.billing.credits.purposes import CREDIT_NOTE
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.credits.quoted_figures import read_quoted_credits
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules, rates_for
from services.billing.customers.seller.store import with_chosen_issuer
from services.billing.customers.store import Parties, find_parties, read_customer
from services.billing.customers.vat import VatRate, total_with_vat
from services.billing.invoices.documents.document import (
    InvoiceDocument,
    cancel_invoice,
    choose_language,
    credit_what_is_left,
    decode_document,
    take_off_refund,
    write_invoice,
)
from services.billing.invoices.draft import InvoiceDraft, InvoiceLine, PriceChange, credit_rate, round_payable
from services.billing.invoices.emails import queue_email
from services.billing.invoices.invoiced_terms import read_charged_rates, with_vat_number
from services.billing.invoices.price_settlement import read_price_changes
from services.billing.invoices.schedule import is_last_month_closed, list_fully_closed
from services.billing.invoices.store import encode_with_brand, lock_invoices, next_invoice_number
from services.billing.invoices.unsettled import Unsettled, list_unsettled, read_unsettled
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import read_subscription, read_subscription_pages
from services.billing.tables import credit_notes, values_of
from shared.calendar import local_date
from shared.database import Clock, lock_name, read_transaction, write_transaction

log = structlog.get_logger()


def issue_credit_notes(
    engine: Engine,
    rules: InvoicingRules,
    clock: Clock,
    beat: Callable[[], None] = lambda: None,
    among: Sequence[str] | None = None,
) -> list[str]:
    """Issues a credit note for each subscription that has ended with credit left, and returns the credit
    notes' numbers.

    A subscription is skipped until its last month is closed and its quiet period is over. `beat` is called
    before each credit note, for the liveness check. A caller that has already found the subscriptions with
    `is_to_refund` can pass their ids as `among`, which saves the search.
    """
    if rules.credits_only:
        return []
    with read_transaction(engine) as connection:
        if among is None:
            among = [one.subscription for one in list_unsettled(connection) if is_to_refund(one)]
        ready = list(_list_ready(connection, rules, among, local_date(clock(), rules.zone)))
    numbers = []
    for subscription in ready:
        beat()
        if number := _issue_for_ended(engine, subscription, rules, clock):
            log.info("billing.invoice.issued", invoice=number)
            numbers.append(number)
    return numbers


def is_to_refund(unsettled: Unsettled) -> bool:
    """Whether the subscription has ended with credit left."""
    return bool(_left_at_end(unsettled.credits))


def _list_ready(
    connection: Connection, rules: InvoicingRules, ids: Sequence[str], today: date
) -> Iterator[str]:
    """Yields the ids of the subscriptions that are ready for their credit note.

    A subscription is not ready while billing details are missing or its last month is not closed. That can
    last for weeks, and filtering here avoids locking the subscription in every round.
    """
    for page in read_subscription_pages(connection, ids):
        parties = find_parties(connection, rules, {one.payer for one in page.values()})
        for one in page.values():
            if isinstance(problem := parties[one.payer], InvoiceBlocked):
                log.warning("billing.credit-note.blocked", subscription=one.id, reason=str(problem))
        complete = [one for one in page.values() if isinstance(parties[one.payer], Parties)]
        yield from (one.id for one in list_fully_closed(connection, complete, today))


def _left_at_end(credits: Iterable[UnsettledCredit]) -> list[UnsettledCredit]:
    return [credit for credit in credits if credit.reason == "subscription-ended"]


def _issue_for_ended(engine: Engine, id: str, rules: InvoicingRules, clock: Clock) -> str | None:
    with write_transaction(engine) as connection:
        lock_name(connection, id)
        lock_invoices(connection)
        if with_chosen_issuer(connection, rules).credits_only:  # somebody has just switched
            return None
        subscription = read_subscription(connection, id)
        account, currency = subscription.payer
        parties = find_parties(connection, rules, [subscription.payer])[subscription.payer]
        if isinstance(parties, InvoiceBlocked):
            log.warning("billing.credit-note.blocked", subscription=id, reason=str(parties))
            return None
        credits = _left_at_end(read_unsettled(connection, subscription))
        now = clock()
        today = local_date(now, rules.zone)
        if not credits or not is_last_month_closed(connection, subscription, today):
            return None
        if find_quiet_periods(connection, [id], rules.quiet_minutes, now):
            return None
        number = next_invoice_number(connection, today, parties.seller.invoice_prefix)
        lines = tuple(_credit_lines(connection, subscription, credits, parties, rules.zone))
        end = subscription.ends_on or today
        changes = list(_read_changes(connection, subscription).values())
        draft = InvoiceDraft(id, end, end, currency, lines, Amount(0), Amount(0), price_changes=changes)
        invoice = write_invoice(
            draft,
            number,
            today,
            account,
            with_vat_number(connection, parties.seller, draft),
            parties.customer,
            choose_language(parties.customer, subscription.started.language),
            read_quoted_credits(connection, [one.credit for one in credits], rules.zone),
            rules.zone,
        )
        _store(connection, credit_what_is_left(invoice), id, now, parties.customer.email)
        for index, credit in enumerate(credits, 1):
            _settle(connection, now, number, f"{number}/{index}", credit)
        return number


def _settle(connection: Connection, now: Instant, number: str, key: str, credit: UnsettledCredit) -> None:
    entry = {"kind": "settlement", "purpose": "credit-note", "credit_note": number, "settlement_key": key}
    record_use(connection, now, number, credit, -credit.amount, note=CREDIT_NOTE + number, **entry)


def preview_credit_note(
    connection: Connection, subscription: Subscription, parties: Parties, zone: str
) -> Amount | None:
    """Returns the total, with VAT, of the credit note that the ended subscription would get now. Returns None
    if no credit is left."""
    credits = _left_at_end(read_unsettled(connection, subscription))
    lines = list(_credit_lines(connection, subscription, credits, parties, zone))
    return round_payable(-total_with_vat(lines), subscription.started.currency) if lines else None


def _credit_lines(
    connection: Connection,
    subscription: Subscription,
    credits: Iterable[UnsettledCredit],
    parties: Parties,
    zone: str,
) -> Iterator[InvoiceLine]:
    """Yields the lines for `credits` as an invoice would deduct them, which means with negative amounts."""
    rates = read_charged_rates(connection, subscription, rates_for(parties.seller, parties.customer))
    changes = _read_changes(connection, subscription)
    for credit in credits:
        amount, period = Amount(-credit.amount), credit.period
        if credit.cause == PRICE:
            yield from changes[period].lines(amount, rates)
        else:
            percent = credit_rate(rates, period, zone, date.max)
            yield InvoiceLine("deduction", amount, credit.credit, credit.cause, period, percent)


def _read_changes(connection: Connection, subscription: Subscription) -> dict[str, PriceChange]:
    """Returns the subscription's price changes that are not fully settled. Each key is the first date of a
    billing period, like "2026-11-01". `price_credit` uses the same date as a credit's `period`, so a credit's
    price change can be looked up here."""
    changes = read_price_changes(connection, subscription, read_entries(connection, subscription.id))
    return {one.term_start.isoformat(): one for one in changes}


def credit_voided_invoice(
    connection: Connection, subscription: Subscription, document: str, today: date, now: Instant
) -> None:
    """Issues the credit note that cancels a voided invoice. `document` is the invoice's stored JSON.

    If the subscription has ended, an earlier credit note may already have refunded a price reduction. The new
    credit note is reduced by that refund.
    """
    invoice = decode_document(document)
    prefix = invoice.number[: -len("2026-000001")]
    number = next_invoice_number(connection, today, prefix)
    credit_note = cancel_invoice(invoice, number, today)
    changes, rates = (
        _read_changes(connection, subscription),
        [VatRate(date.min, invoice.lines[0].vat_percent)],
    )
    for credit in read_unsettled(connection, subscription):
        if credit.cause == PRICE and credit.amount < 0:
            change, less = changes[credit.period], credit_note
            for line in change.lines(-credit.amount, rates):
                less = take_off_refund(less, change.term_start, line.amount, line)
            if less.total >= 0:
                credit_note = less
                _settle(connection, now, number, f"{number}/{credit.period}", credit)
    _store(connection, credit_note, subscription.id, now, _find_email(connection, invoice.account))


def _find_email(connection: Connection, account: str) -> str:
    try:
        return read_customer(connection, account).email
    except NotFound, ValidationError:
        return ""


def _store(
    connection: Connection, document: InvoiceDocument, subscription: str, now: Instant, email: str
) -> None:
    row = values_of(document, credit_notes) | {
        "subscription": subscription,
        "invoice": document.of_invoice,
        "issued_at": now,
        "document": encode_with_brand(connection, document),
    }
    connection.execute(insert(credit_notes).values(row))
    queue_email(connection, document.number, email, now, document.account)


def list_credit_notes(
    connection: Connection,
    account: str | None = None,
    after: str = "",
    limit: int | None = None,
    *,
    newest_first: bool = False,
) -> Sequence[Row[Any]]:
    """Returns up to `limit` credit notes in the order of their numbers, starting after the number `after`.
    `account` restricts the list to one account, and `newest_first` reverses the order."""
    c = credit_notes.c
    query = select(*(one for one in c if one.name != "document")).limit(limit)
    query = query.order_by(c.number.desc() if newest_first else c.number)
    if after:
        query = query.where(c.number < after if newest_first else c.number > after)
    if account is not None:
        query = query.where(c.account == account)
    return connection.execute(query).all()
