"""Emails with invoices and credit notes, which billing asks for by `POST /invoice-emails`.

Billing retries until it gets an answer. Each document is sent once, and once more for each resend by staff.
"""

from __future__ import annotations

from sqlalchemy import ColumnElement, Connection, or_, select, update

from garant.client.support.contacts import Recipient
from garant.client.support.notifications import InvoiceEmailDelivery, InvoiceEmailState
from services.support.installation.profile.store import apply_profile
from services.support.mail.sending.outbox import UNDELIVERED, erase_statements, get_email, queue_email
from services.support.mail.writing.compose_email import AttachedFile
from services.support.mail.writing.render_email import render_email
from services.support.mail.writing.write_email import vendor_values, write_email
from services.support.settings import SupportSettings
from services.support.tables import ERASURES, outgoing_emails
from services.support.tickets.erasure.erase_contact import erase_emails
from shared.clock import Clock
from shared.requests.support.invoice_email import InvoiceEmail

DOCUMENT_KINDS = ("invoice", "credit-note")


def queue_invoice_email(
    connection: Connection, settings: SupportSettings, invoice: InvoiceEmail, clock: Clock
) -> InvoiceEmailState:
    """Queue an invoice's or credit note's email in the caller's transaction, and return its state. An email
    that is already in the outbox is not changed."""
    key = invoice.number if invoice.resent_at is None else f"{invoice.number}/{invoice.resent_at}"
    id = f"{invoice.kind}/{key}"
    settings = apply_profile(connection, settings)
    values = invoice.model_dump(include={"number", "total", "due_on", "credited"})
    values |= {"voided": invoice.voided, "has_pdf": bool(invoice.pdf)}
    values["instructions"] = (invoice.payment_instructions or "").splitlines()
    rendered = render_email(
        invoice.kind, invoice.language, vendor_values(settings) | values, longest_value=500
    )
    contact = invoice_recipient(invoice.account)
    email = write_email(
        settings,
        invoice.kind,
        key,
        Recipient(invoice.to, "", invoice.language, contact),
        rendered,
        clock(),
        sender_name=settings.vendor,
        attachments=(AttachedFile(f"{invoice.number}.pdf", invoice.pdf),) if invoice.pdf else (),
    )
    is_new = queue_email(connection, id, invoice.kind, email, account=invoice.account, contact=contact)
    if is_new and invoice.resent_at is not None:
        _cancel_earlier(connection, invoice.number, id)
    for number in invoice.voided:
        _cancel_earlier(connection, number, id)
    return InvoiceEmailState(id=id, state=get_email(connection, id).state)


def _cancel_earlier(connection: Connection, number: str, latest: str) -> None:
    """Cancels the document's earlier undelivered emails, so they leave the work list and are not retried."""
    c = outgoing_emails.c
    connection.execute(
        update(outgoing_emails)
        .where(_has_document(number), c.id != latest, c.state.in_(("waiting", *UNDELIVERED)))
        .values(state="cancelled", next_attempt_at=None)
    )


def list_deliveries(
    connection: Connection, number: str | None, after: str, limit: int, with_waiting: bool = False
) -> list[InvoiceEmailDelivery]:
    """Lists up to `limit` emails after the id `after`: all emails of the document `number` or, if it is None,
    all invoice and credit note emails that did not arrive, and `with_waiting` those that wait."""
    c = outgoing_emails.c
    states = (*UNDELIVERED, "cancelled", "waiting") if with_waiting else (*UNDELIVERED, "cancelled")
    failed = c.purpose.in_(DOCUMENT_KINDS) & c.state.in_(states)
    query = select(c.id, c.state).where(failed if number is None else _has_document(number), c.id > after)
    deliveries = []
    for id, state in connection.execute(query.order_by(c.id).limit(limit)):
        _, document, *again = id.split("/")
        resent_at = int(again[0]) if again else None
        deliveries.append(InvoiceEmailDelivery(id=id, state=state, number=document, resent_at=resent_at))
    return deliveries


def _has_document(number: str) -> ColumnElement[bool]:
    id = outgoing_emails.c.id
    firsts = [f"{kind}/{number}" for kind in DOCUMENT_KINDS]
    return or_(id.in_(firsts), *(id.startswith(f"{first}/") for first in firsts))


def invoice_recipient(account: str) -> str:
    """The outbox `contact` id for an account's invoice emails. It is used to find and erase those emails."""
    return f"invoices-{account}"[:200]  # the width of the column `contact`


def erase_customer_emails(connection: Connection, account: str, now: int) -> int:
    """Erase a customer's invoice emails, and the text of its statements; returns how many emails."""
    ERASURES.add(connection, [f"account {account}"], now)
    erase_statements(connection, [account])
    return erase_emails(connection, invoice_recipient(account))
