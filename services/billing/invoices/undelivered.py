"""Follows the delivery of invoices and credit notes, and resends those whose email did not arrive.

An email may wait for the mail relay, or bounce, days after the support service took it. Billing fetches the
full list of waiting and failed emails on every poll, so it misses none after downtime or a restore.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

import structlog
from sqlalchemy import Connection, Engine, Row, literal, literal_column, select, union_all, update

from garant.client.author import current_author
from garant.client.support.deliveries import MOST_KEYS
from garant.client.support.notifications import LIST_INVOICE_EMAILS, InvoiceEmailDelivery
from garant.client.support.outbox import GIVE_UP_EMAIL
from garant.errors import Conflict, InvalidRequest, NotFound
from services.billing.customers.store import read_customer
from services.billing.invoices.store import read_document
from services.billing.tables import credit_notes, invoice_emails, invoices, voids
from shared.database import Clock, read_transaction, write_transaction
from shared.database.long_lists import select_in
from shared.web.peer_client import PeerAway, PeerClient, Refusal, fetch_deliveries

log = structlog.get_logger()

_PROBLEMS = {"waiting": "waiting", "bounced": "bounced", "refused": "undeliverable", "cancelled": "cancelled"}
"""Maps an email's state in the support service's outbox to the `problem` that billing stores for the
email."""
_PAGE = MOST_KEYS
_Key = tuple[str, int | None]
"""Identifies an email by its document's number and its `resent_at`."""

_email = invoice_emails.c
_VOID_WITH_PDF = select(invoices.c.number).join(voids).where(invoices.c.due_on.is_not(None))
_VOID_WITHOUT_PDF = select(invoices.c.account).join(voids).where(invoices.c.due_on.is_(None))
"""The email of such an invoice announces the void, so it must arrive like any other."""
_HAS_FAILED = _email.problem != literal_column("'no-address'")
"""The SQL criterion of the partial index on failed emails. A query includes this criterion so that the
database can use the index and skip all other emails."""
_is_reported = _HAS_FAILED & _email.problem.in_((*_PROBLEMS.values(), "lost"))
_is_with_support = _email.sent_at.is_not(None) | _is_reported


async def follow_deliveries(engine: Engine, support: PeerClient) -> None:
    """Asks the support service which invoice emails wait or have failed, and stores that as their problem.
    Once the mail relay has accepted an email, its time replaces the problem. Raises PeerAway if support is
    unreachable."""
    reported = await asyncio.to_thread(_list_reported, engine)
    if reported is None:
        return
    unsent = await _list_unsent(support)
    found: dict[_Key, tuple[str | None, int | None]] = {
        (one.number, one.resent_at): (_PROBLEMS[one.state], None) for one in unsent
    }
    # An email that has left the list need not have been sent: support may have been restored.
    gone = {(one[0] if one[1] is None else f"{one[0]}/{one[1]}"): one for one in reported.keys() - found}
    for key, delivery in (await fetch_deliveries(support, "document", list(gone))).items():
        for state in delivery.states:
            found[gone[key]] = _PROBLEMS.get(state), delivery.sent_at
        if not delivery.states and reported[gone[key]] == "waiting":
            found[gone[key]] = "lost", None
    if changed := {email: news for email, news in found.items() if news[0] != reported.get(email)}:
        await asyncio.to_thread(_store_deliveries, engine, changed)
    # Support would offer to resend the failed email of a void invoice, which still asks for payment.
    for email in await asyncio.to_thread(_find_failed_voids, engine, unsent):
        await support.call(GIVE_UP_EMAIL, email)


def _find_failed_voids(engine: Engine, unsent: Sequence[InvoiceEmailDelivery]) -> list[str]:
    failed = {one.number: one.id for one in unsent if one.state in ("refused", "bounced")}
    with read_transaction(engine) as connection:
        return [
            failed[row.number] for row in select_in(connection, _VOID_WITH_PDF, invoices.c.number, failed)
        ]


def _list_reported(engine: Engine) -> dict[_Key, str] | None:
    """Returns the stored delivery problems that came from support, keyed by (document number, `resent_at`).

    Returns None if billing has never passed an email to the support service. The caller then does not contact
    support, because some installations do not run that service.
    """
    with read_transaction(engine) as connection:
        if connection.execute(select(_email.number).where(_is_with_support).limit(1)).first() is None:
            return None
        rows = connection.execute(select(invoice_emails).where(_is_reported))
        return {(row.number, row.resent_at): row.problem for row in rows}


async def _list_unsent(support: PeerClient) -> list[InvoiceEmailDelivery]:
    found: list[InvoiceEmailDelivery] = []
    while True:
        answer = await support.call(
            LIST_INVOICE_EMAILS, waiting=True, after=found[-1].id if found else "", limit=_PAGE
        )
        if isinstance(answer, Refusal):
            raise PeerAway(f"support answered {answer.status} when asked which emails bounced; see its log")
        found += answer
        if len(answer) < _PAGE:
            return found


def _store_deliveries(engine: Engine, deliveries: Mapping[_Key, tuple[str | None, int | None]]) -> None:
    with write_transaction(engine) as connection:
        for (number, resent_at), (problem, sent_at) in deliveries.items():
            # The result of an earlier email says nothing about the resent email that replaced it.
            is_latest = _email.number == number, _email.resent_at.is_not_distinct_from(resent_at)
            change = update(invoice_emails).where(*is_latest, _is_with_support)
            is_changed = connection.execute(change.values(problem=problem, sent_at=sent_at))
            if problem not in (None, "waiting") and is_changed.rowcount:
                log.warning("billing.invoice-email.undelivered", number=number, reason=problem)


def list_undelivered(connection: Connection, after: str = "", limit: int | None = None) -> Sequence[Row[Any]]:
    """Returns up to `limit` valid invoices and credit notes whose email bounced, was refused or was lost,
    starting after the number `after`. A document stays in the list until its email is queued again or staff
    cancel the email."""
    documents = union_all(
        *(
            select(
                literal(kind).label("kind"), *table.c["number", "account", "issued_on", "total", "currency"]
            )
            for kind, table in (("invoice", invoices), ("credit-note", credit_notes))
        )
    ).subquery()
    has_failed = _email.problem.in_(("bounced", "undeliverable", "lost")) | _email.problem.like("refused%")
    query = (
        select(documents, _email.problem)
        .join(invoice_emails, _email.number == documents.c.number)
        .where(_HAS_FAILED, has_failed, _email.number > after, _email.number.not_in(_VOID_WITH_PDF))
    )
    return connection.execute(query.order_by(_email.number).limit(limit)).all()


def resend_document(engine: Engine, number: str, clock: Clock) -> str:
    """Queues the email for an invoice or credit note again, and returns the recipient, which is the
    customer's current address. If an email to that address is still queued, no second email is added.

    Raises NotFound if the document or its email does not exist, and Conflict if an email to a different
    address is still queued. Raises InvalidRequest if the invoice is void or the customer has no email
    address.
    """
    with write_transaction(engine) as connection:
        account = connection.scalar(_VOID_WITHOUT_PDF.where(invoices.c.number == number))
        account = account or read_document(connection, number).account
        is_this = _email.number == number
        email = connection.execute(select(invoice_emails).where(is_this).with_for_update()).one_or_none()
        if email is None:
            raise NotFound(f"{number} has no email; get it with `garant invoice show {number} --pdf FILE`")
        if connection.scalar(_VOID_WITH_PDF.where(invoices.c.number == number)):
            raise InvalidRequest(f"{number} is void; send the invoice or credit note that followed it")
        recipient = read_customer(connection, account).email
        if not recipient:
            raise InvalidRequest(
                f"{account} has no email address; add it with `garant customer put {account} --email ...`"
            )
        if email.sent_at is None and email.problem is None:
            if email.recipient == recipient:
                return recipient
            raise Conflict(f"support does not have the last email with {number} yet; try again once it has")
        resent_at = max(clock(), (email.resent_at or 0) + 1)  # support tells emails apart by this time
        again = {"resent_at": resent_at, "resent_by": current_author(), "sent_at": None, "problem": None}
        connection.execute(update(invoice_emails).where(is_this).values(recipient=recipient, **again))
    log.info("billing.invoice-email.resent", number=number)
    return recipient
