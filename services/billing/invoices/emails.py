"""Emails invoices and credit notes to customers.

An email is queued in the transaction that issues the document. Billing then passes the email to the support
service, which sends all of Garant's emails, and retries until support accepts it. Support recognises a retry
by the document's number, so no customer gets an email twice. `undelivered.py` handles the emails that did not
arrive.

The email of a replacement or a credit note says which invoices are void. A void invoice's own email is
cancelled if it still waits here or in support.
"""

from __future__ import annotations

import asyncio
import time
from base64 import b64encode
from collections.abc import Awaitable, Callable, Sequence

import structlog
from sqlalchemy import ColumnElement, Connection, Engine, and_, func, insert, select, union, update

from garant.choices import LANGUAGES, Language
from garant.client.support.notifications import ERASE_INVOICE_EMAILS, QUEUE_INVOICE_EMAIL
from garant.errors import InvalidRequest
from garant.time import Instant
from services.billing.invoices.documents.document import InvoiceDocument, money
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.store import Invoice, read_document, read_invoice
from services.billing.invoices.undelivered import follow_deliveries
from services.billing.tables import credit_notes, invoice_emails, invoices, voids
from shared.database import SENDING, read_transaction, write_transaction
from shared.database.leader_election import leadership
from shared.database.peer_queue import run_peer_queue
from shared.database.queues import is_not_set_aside, report_failure, setting_aside
from shared.requests.support.invoice_email import InvoiceEmail
from shared.web.peer_client import PeerClient, Refusal

log = structlog.get_logger()

_QUEUE = "billing.invoice-emails"
_ADDRESS_LOST = "refused: the customer no longer has an email address"

_CHECK_EVERY_S = 2.0
_RETRY_S = 15.0
_FOLLOW_EVERY_S = 30.0

type _Document = InvoiceDocument | Invoice
"""What an email is about: a document to attach, or an invoice that is void."""


async def send_invoice_emails(
    engine: Engine,
    support: PeerClient,
    beat: Callable[[], None],
    wait_for_emails: Callable[[], Awaitable[None]] = lambda: asyncio.sleep(_CHECK_EVERY_S),
) -> None:
    """Passes queued invoice emails to the support service, and polls support for their delivery. Runs until
    it is cancelled or the database fails.

    While support is unreachable, the emails stay in the queue. On PostgreSQL, only one billing instance at a
    time runs this loop.
    """
    follow_at = 0.0

    async def send() -> bool:
        nonlocal follow_at
        has_sent = await send_next(engine, support)
        if not has_sent and time.monotonic() >= follow_at:
            await follow_deliveries(engine, support)
            follow_at = time.monotonic() + _FOLLOW_EVERY_S
        return has_sent

    async with leadership(engine, SENDING, _CHECK_EVERY_S, beat):
        await run_peer_queue(_QUEUE, send, beat, wait_for_emails, _RETRY_S)


async def send_next(engine: Engine, support: PeerClient) -> bool:
    """Passes the oldest queued email to the support service. If the customer's personal data was erased
    meanwhile, asks support to erase the customer's invoice emails instead.

    Returns False if the queue is empty. Raises PeerAway if support is unreachable.
    """
    email = await asyncio.to_thread(_write_next, engine)
    if email is None:
        return False
    with setting_aside(_QUEUE, email.number):
        await _submit(engine, support, email)
    return True


async def _submit(engine: Engine, support: PeerClient, email: InvoiceEmail | _Document) -> None:
    if not isinstance(email, InvoiceEmail):
        await support.call(ERASE_INVOICE_EMAILS, email.account)
        await asyncio.to_thread(_store_result, engine, email.number, {"problem": "forgotten"}, is_erased=True)
        return
    answer = await support.call(QUEUE_INVOICE_EMAIL, body=email.model_dump(mode="json"))
    changes: dict[str, object] = {"problem": "waiting", "recipient": None}
    if isinstance(answer, Refusal):
        fields = ", ".join(one[-1] for one in answer.fields) if answer.status == 422 else "too large"
        changes = {"problem": f"refused: {fields}"}
        log.error("billing.invoice-email.refused", number=email.number, reason=changes["problem"])
    await asyncio.to_thread(_store_result, engine, email.number, changes)


def _write_next(engine: Engine) -> InvoiceEmail | _Document | None:
    """Builds the oldest queued email, or returns None if the queue is empty.

    If the customer's personal data was erased, returns the document instead. The caller must then ask support
    to erase any copy of the email. An email that cannot be built is marked as failed and not retried.
    """
    c = invoice_emails.c
    waiting = select(invoice_emails).where(c.sent_at.is_(None), c.problem.is_(None)).order_by(c.number)
    while True:
        with read_transaction(engine) as connection:
            row = connection.execute(waiting.where(is_not_set_aside(_QUEUE, c.number)).limit(1)).one_or_none()
        if row is None:
            return None
        with setting_aside(_QUEUE, row.number):
            with read_transaction(engine) as connection:
                voided = _list_voided(connection, row.number)
                void = read_invoice(connection, row.number) if row.number in voided else None
                document = void or read_document(connection, row.number)
            if row.recipient is None:
                return document
            if void and void.has_pdf:
                _store_result(engine, row.number, {"problem": "cancelled"})
                continue
            try:
                if isinstance(document, Invoice):
                    return _write_void_notice(document, row.recipient, row.resent_at, voided)
                return write_email(document, row.recipient, row.resent_at, voided)
            except InvalidRequest as error:
                log.error("billing.invoice-email.impossible", number=row.number, reason=str(error))
                problem = "no-pdf"
            except Exception as error:
                problem = f"refused: {report_failure(_QUEUE, row.number, error)}"
            _store_result(engine, row.number, {"problem": problem})


def _list_voided(connection: Connection, number: str) -> list[str]:
    """Returns the void invoices that the document `number` replaces or cancels, oldest first, and `number`
    itself if it is void. Earlier replacements count too, because their emails may never have been sent."""
    c, own = invoices.c, invoices.alias()
    cancelled = select(credit_notes.c.invoice).where(credit_notes.c.number == number).scalar_subquery()
    of_term = (own.c[name] == c[name] for name in ("subscription", "term_start", "term_end"))
    query = select(c.number).join_from(invoices, voids).join(own, and_(*of_term, c.edition <= own.c.edition))
    query = query.where(own.c.number == func.coalesce(cancelled, number))
    return list(connection.scalars(query.order_by(c.edition)))


def _store_result(engine: Engine, number: str, changes: dict[str, object], is_erased: bool = False) -> None:
    """Stores the result of passing an email to the support service.

    An email whose recipient was erased meanwhile must stay queued until support has erased its copy too. For
    such an email, nothing is stored unless `is_erased` confirms that support has done so.
    """
    c = invoice_emails.c
    change = update(invoice_emails).where(c.number == number).values(changes)
    with write_transaction(engine) as connection:
        connection.execute(change if is_erased else change.where(c.recipient.is_not(None)))


def write_email(
    document: InvoiceDocument, recipient: str, resent_at: Instant | None = None, voided: Sequence[str] = ()
) -> InvoiceEmail:
    """Builds the request with which the support service emails a document, including the PDF. The email names
    the `voided` invoices. Raises InvalidRequest if the PDF cannot be rendered."""
    locale, currency = document.locale, document.currency
    is_payable = document.kind == "invoice" and document.total > 0
    credited = -sum(line.amount for line in document.lines if line.is_credit)
    return InvoiceEmail(
        kind=document.kind,
        number=document.number,
        account=document.account,
        to=recipient,
        language=document.language,
        total=money(locale, document.total, currency),
        due_on=locale.day(document.due_on) if is_payable else "",
        credited=money(locale, credited, currency) if document.kind == "invoice" and credited > 0 else "",
        pdf=b64encode(render_pdf(document)),
        resent_at=resent_at,
        payment_instructions=(is_payable and document.payment_instructions) or None,
        voided=list(voided),
    )


def _write_void_notice(
    invoice: Invoice, recipient: str, resent_at: Instant | None, voided: list[str]
) -> InvoiceEmail:
    """Builds the email for the void of an invoice that has no PDF, and therefore gets no credit note."""
    language: Language = next((one for one in LANGUAGES if one == invoice.language), "en")
    return InvoiceEmail(
        kind="credit-note",
        number=invoice.number,
        account=invoice.account,
        to=recipient,
        language=language,
        total="",
        pdf=b"",
        resent_at=resent_at,
        voided=voided,
    )


def cancel_emails(connection: Connection, account: str) -> None:
    """Removes the recipient's address from the account's unsent invoice emails. The support service may be
    receiving one of these emails at this moment, so `send_next` later asks support to erase them."""
    unsent = invoice_emails.c.sent_at.is_(None), _is_of(account)
    connection.execute(update(invoice_emails).where(*unsent).values(recipient=None))


def queue_email(connection: Connection, number: str, recipient: str, now: Instant, account: str = "") -> None:
    """Queues the email for the invoice or credit note `number`. Without a `recipient`, records the problem
    "no-address" instead. If the `account` had an address for its last document, the problem is a lost
    address. Only a lost address makes the document count as undelivered, so that staff notice it."""
    c, to = invoice_emails.c, {"recipient": recipient}
    if not recipient:
        latest = select(c.problem).where(_is_of(account)).order_by(c.queued_at.desc(), c.number.desc())
        is_lost = (row := connection.execute(latest.limit(1)).first()) and row.problem != "no-address"
        to = {"problem": _ADDRESS_LOST if is_lost else "no-address"}
    connection.execute(insert(invoice_emails).values(number=number, queued_at=now, **to))


def accept_no_address(connection: Connection, account: str) -> None:
    """Records that staff saved the customer without an email address on purpose. The account's documents that
    had no address then no longer count as undelivered."""
    lost = update(invoice_emails).where(_is_of(account), invoice_emails.c.problem == _ADDRESS_LOST)
    connection.execute(lost.values(problem="no-address"))


def _is_of(account: str) -> ColumnElement[bool]:
    documents = (select(one.c.number).where(one.c.account == account) for one in (invoices, credit_notes))
    return invoice_emails.c.number.in_(union(*documents))
