"""Prevents duplicates of the invoices and credit notes that a restored database has lost.

Kafka has only the numbers of documents, and only of those that used a credit. Numbering therefore continues
after the highest number found. Charges that may have been on a lost invoice wait for staff's decision.
"""

from __future__ import annotations

import re
from datetime import date

from sqlalchemy import Connection, delete, func, insert, select

from garant.errors import InvalidRequest
from garant.events import CreditSettled
from garant.events.billing import SettledBy
from garant.time import Instant
from services.billing.credits.events import record_use
from services.billing.credits.ledger import read_entries
from services.billing.credits.restored_events import STANDING_DEDUCTIONS, find_voided_deduction
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.store import current_seller, with_chosen_issuer
from services.billing.invoices.schedule import next_term
from services.billing.runtime.clock_jumps import accept_clock
from services.billing.subscriptions.state import Subscription, fold_events
from services.billing.subscriptions.store import (
    find_held_subscriptions,
    find_subscription,
    read_events,
    read_successors,
)
from services.billing.tables import (
    IS_NOT_USAGE,
    counters,
    invoice_starts,
    invoices,
    ledger_entries,
    subscription_events,
    unbooked_events,
    unconfirmed_restores,
    voids,
)
from shared.calendar import local_date
from shared.database import insert_missing
from shared.database.outbox_restore import advance_counter

UNCONFIRMED = (
    "the database was restored, and customers may have invoices that it lacks: confirm the last number on "
    "Today, or with `garant invoice resume`; docs/operations/recover.md says more"
)
"""The message that explains why no document is issued while `is_restore_unconfirmed` is true."""
DUMPED_AT = "restore.dumped_at"
"""The name of the counter that holds the dump's time while invoicing is paused after `garant restore`."""
NUMBER = re.compile(r"(?P<prefix>.*?)(?P<year>\d{4})-(?P<number>\d{6,18})")


def find_settled_by(
    connection: Connection, event: CreditSettled, at: Instant, rules: InvoicingRules
) -> SettledBy | None:
    """Returns what settled the credit, such as "invoice". This is normally `event.by`. Events of release
    0.1.0 lack that field, so the answer is inferred from the document's number. For those events, None means
    that staff or another system settled the credit."""
    if event.by is not None:
        return event.by
    if find_voided_deduction(connection, event) is not None:
        return "void"
    number = NUMBER.fullmatch(event.document)
    if number is None or rules.credits_only or int(number["year"]) > local_date(at, rules.zone).year:
        return None
    seller = current_seller(connection, rules)
    if number["prefix"] != (seller.invoice_prefix if seller else ""):
        return None
    subscription = find_subscription(connection, event.subscription)
    is_invoiced = subscription is not None and next_term(connection, subscription) is None
    return "credit-note" if is_invoiced and event.amount > 0 else "invoice"


def note_lost_document(
    connection: Connection, event: CreditSettled, by: SettledBy | None, at: Instant
) -> None:
    """Prevents duplicates if `event` names a document that Garant issued and the database has lost: neither
    its number nor its billing period is used again. If `event` voids a stored invoice, that is recorded."""
    if by not in ("invoice", "void", "credit-note") or not NUMBER.fullmatch(event.document):
        return
    skip_invoice_numbers(connection, event.document)
    if connection.scalar(select(invoices.c.number).where(invoices.c.number == event.document)):
        if by == "void":
            note_void(connection, event.document, at)
        return
    subscription = find_subscription(connection, event.subscription)
    if subscription is not None and (by != "credit-note" or next_term(connection, subscription) is not None):
        for one in (subscription, *read_successors(connection, subscription)):  # any may have issued it
            hold_subscription(connection, one.id, at)


def note_void(connection: Connection, number: str, at: Instant) -> None:
    """Records that an invoice was voided at the time `at`, unless it is already void."""
    invoice = connection.execute(select(invoices).where(invoices.c.number == number)).one()
    c = subscription_events.c
    known = select(func.count()).where(
        c.subscription == invoice.subscription, c.recorded_at <= at, IS_NOT_USAGE
    )
    then = fold_events(read_events(connection, invoice.subscription)[: connection.scalar(known) or 1])
    is_after_end = invoice.term_start < invoice.term_end and not then.runs_on(invoice.term_start)
    void = {"voided_at": at, "reason": "voided before the database was restored", "after_end": is_after_end}
    insert_missing(connection, voids, [{"number": number, **void}])


def hold_subscription(connection: Connection, subscription: str, at: Instant) -> None:
    """Stops a subscription's invoices until staff set the date from which to invoice it (`invoice_from`)."""
    if not find_held_subscriptions(connection, subscription):
        connection.execute(
            insert(invoice_starts).values(subscription=subscription, invoice_from=None, set_at=at)
        )


def end_needless_hold(connection: Connection, subscription: Subscription, today: date, now: Instant) -> None:
    """Lifts a restore's hold on a subscription if every billing period that has begun is invoiced."""
    term, c = next_term(connection, subscription), invoice_starts.c
    if find_held_subscriptions(connection, subscription.id) and term is not None and term[0] > today:
        dated = select(c.invoice_from).where(c.subscription == subscription.id, c.invoice_from.is_not(None))
        since = (
            connection.scalar(dated.order_by(c.sequence.desc()).limit(1)) or subscription.started.starts_on
        )
        connection.execute(
            insert(invoice_starts).values(subscription=subscription.id, invoice_from=since, set_at=now)
        )


def finish_voids(connection: Connection, subscription: str, now: Instant) -> None:
    """Reverses the remaining deductions of voided invoices, in case Kafka got only some of the reversals."""
    c = ledger_entries.c
    waiting = select(unbooked_events.c.credit).where(unbooked_events.c.subscription == subscription)
    is_void = c.invoice.in_(select(voids.c.number))
    left = STANDING_DEDUCTIONS.where(c.subscription == subscription, is_void, c.credit.not_in(waiting))
    sequences = set(connection.scalars(left.with_only_columns(c.sequence)))
    for entry in read_entries(connection, subscription):
        if entry.sequence in sequences and entry.invoice is not None:
            undone = {
                "invoice": entry.invoice,
                "invoice_line": entry.invoice_line,
                "reverses": entry.sequence,
            }
            record_use(connection, now, entry.invoice, entry, -entry.amount, kind="reversal", **undone)


def skip_invoice_numbers(connection: Connection, last_invoice: str) -> None:
    """Advances the document numbering past `last_invoice`, an invoice or credit note that the database has
    lost. Raises InvalidRequest if `last_invoice` is not a valid document number."""
    number = NUMBER.fullmatch(last_invoice)
    if number is None:
        raise InvalidRequest(f"{last_invoice} is no number of an invoice; write it like 2026-000123")
    advance_counter(connection, counters, f"invoices/{number['year']}", [int(number["number"])])


def read_last_number(connection: Connection) -> str:
    """Returns the highest document number known to be used, without the seller's prefix, or "" if none is."""
    years = connection.execute(select(counters).where(counters.c.name.startswith("invoices/")))
    year, last = max(map(tuple, years), default=("", 0))
    return year and f"{year.removeprefix('invoices/')}-{last:06d}"


def ask_for_confirmation(
    connection: Connection, rules: InvoicingRules, now: Instant, dumped_at: int | None = None
) -> bool:
    """Pauses all invoices and credit notes until staff resume them, because the database may have lost
    invoices, addresses and bank details. Returns False and does nothing if another system has issued all
    invoices. If Garant ever issued an invoice, the pause is needed: voiding it can issue a credit note."""
    if with_chosen_issuer(connection, rules).credits_only and not read_last_number(connection):
        return False
    insert_missing(connection, unconfirmed_restores, [{"restored_at": now}])
    if dumped_at:
        insert_missing(connection, counters, [{"name": DUMPED_AT, "last": dumped_at}])
    return True


def is_restore_unconfirmed(connection: Connection) -> bool:
    """Whether invoicing is paused after a restore, because a lost invoice may have the next number."""
    return connection.execute(select(unconfirmed_restores).limit(1)).first() is not None


def confirm_restore(connection: Connection, last_invoice: str | None) -> None:
    """Resumes invoicing after a restore. If `last_invoice` is given, numbering continues after it."""
    accept_clock(connection)  # the time since the dump is not a clock jump
    if last_invoice is not None:
        skip_invoice_numbers(connection, last_invoice)
    connection.execute(delete(counters).where(counters.c.name == DUMPED_AT))
    connection.execute(delete(unconfirmed_restores))
