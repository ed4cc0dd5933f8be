"""Tracks the invoices and credit notes whose email did not arrive, and resends them.

The support service may receive a bounce or a permanent rejection days after it accepted an email. Billing
fetches the full list of failed emails on every poll, so it misses no failure after downtime or a restore.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

import structlog
from sqlalchemy import Connection, Engine, Row, literal, literal_column, select, union_all, update

from garant.client.author import current_author
from garant.client.support.notifications import LIST_INVOICE_EMAILS, InvoiceEmailDelivery
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.time import Instant
from services.billing.customers.store import read_customer
from services.billing.invoices.store import read_document
from services.billing.tables import credit_notes, invoice_emails, invoices, voids
from shared.database import Clock, read_transaction, write_transaction
from shared.web.support_client import Refusal, SupportAway, SupportClient

log = structlog.get_logger()

_PROBLEMS = {"bounced": "bounced", "refused": "undeliverable", "cancelled": "cancelled"}
"""Maps an email's state in the support service's outbox to the `problem` that billing stores for the
email."""
_PAGE = 1_000

_email = invoice_emails.c
_HAS_FAILED = _email.problem != literal_column("'no-address'")
"""The SQL condition of the partial index on failed emails. A query includes this condition so that the
database can use the index and skip all other emails."""
_is_reported = _HAS_FAILED & _email.problem.in_(_PROBLEMS.values())
_is_with_support = _email.sent_at.is_not(None) | _is_reported


async def follow_deliveries(engine: Engine, support: SupportClient, clock: Clock) -> None:
    """Asks the support service which invoice emails did not arrive, and stores the problem of each. The
    problem is cleared if support has since sent the email again. Raises SupportAway if support is
    unreachable."""
    reported = await asyncio.to_thread(_list_reported, engine)
    if reported is None:
        return
    deliveries = await _ask(support)
    listed = {(one.number, one.resent_at) for one in deliveries}
    for number, resent_at in reported:
        # An email that is missing from the list may still have failed: support may have been restored.
        if (number, resent_at) not in listed:
            deliveries += await _ask(support, number=number)
    changed = [
        one for one in deliveries if reported.get((one.number, one.resent_at)) != _PROBLEMS.get(one.state)
    ]
    if changed:
        await asyncio.to_thread(_store_deliveries, engine, changed, clock())


def _list_reported(engine: Engine) -> dict[tuple[str, int | None], str] | None:
    """Returns the stored delivery problems that came from support, keyed by (document number, `resent_at`).

    Returns None if billing has never passed an email to the support service. The caller then does not contact
    support, because some installations do not run that service.
    """
    with read_transaction(engine) as connection:
        if connection.execute(select(_email.number).where(_is_with_support).limit(1)).first() is None:
            return None
        rows = connection.execute(select(invoice_emails).where(_is_reported))
        return {(row.number, row.resent_at): row.problem for row in rows}


async def _ask(support: SupportClient, **query: str) -> list[InvoiceEmailDelivery]:
    found: list[InvoiceEmailDelivery] = []
    while True:
        answer = await support.call(
            LIST_INVOICE_EMAILS, **query, after=found[-1].id if found else "", limit=_PAGE
        )
        if isinstance(answer, Refusal):
            raise SupportAway(
                f"support answered {answer.status} when asked which emails bounced; see its log"
            )
        found += answer
        if len(answer) < _PAGE:
            return found


def _store_deliveries(engine: Engine, deliveries: Sequence[InvoiceEmailDelivery], now: Instant) -> None:
    with write_transaction(engine) as connection:
        for one in deliveries:
            problem = _PROBLEMS.get(one.state)
            # The result of an earlier email says nothing about the resent email that replaced it.
            is_latest = _email.number == one.number, _email.resent_at.is_not_distinct_from(one.resent_at)
            change = update(invoice_emails).where(*is_latest, _is_with_support)
            is_changed = connection.execute(change.values(problem=problem, sent_at=None if problem else now))
            if problem and is_changed.rowcount:
                log.warning("billing.invoice-email.undelivered", number=one.number, reason=problem)


def list_undelivered(connection: Connection, after: str = "", limit: int | None = None) -> Sequence[Row[Any]]:
    """Returns up to `limit` valid invoices and credit notes whose email bounced or was refused, starting
    after the number `after`. A document stays in the list until its email is sent again or staff cancel the
    email."""
    documents = union_all(
        *(
            select(
                literal(kind).label("kind"), *table.c["number", "account", "issued_on", "total", "currency"]
            )
            for kind, table in (("invoice", invoices), ("credit-note", credit_notes))
        )
    ).subquery()
    has_failed = _email.problem.in_(("bounced", "undeliverable")) | _email.problem.startswith("refused")
    query = (
        select(documents, _email.problem)
        .join(invoice_emails, _email.number == documents.c.number)
        .where(_HAS_FAILED, has_failed, _email.number > after, _email.number.not_in(select(voids.c.number)))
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
        account = read_document(connection, number).account
        is_this = _email.number == number
        email = connection.execute(select(invoice_emails).where(is_this).with_for_update()).one_or_none()
        if email is None:
            raise NotFound(f"{number} has no email; get it with `garant invoice show {number} --pdf FILE`")
        if connection.execute(select(voids.c.number).where(voids.c.number == number)).first():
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
