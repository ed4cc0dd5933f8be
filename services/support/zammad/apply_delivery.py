"""Apply what Zammad's webhook says of a ticket: however often and in whatever order, each event is recorded
once.

Zammad sends a whole ticket and one article (https://admin-docs.zammad.org, "Webhook Payload"), tries again
when it gets no answer, and keeps no order. Articles are known by their ids; what a ticket says counts where
its `updated_at` is the latest that came. It gives up after five attempts, so each delivery also makes good
what the ticket tells of earlier ones: first response, closing and accounted time.
"""

from __future__ import annotations

import hmac
from typing import Any, get_args

from sqlalchemy import Connection, Row, select

from services.support.contacts.tagged_addresses import find_by_sender
from services.support.settings import SupportSettings
from services.support.tables import tickets, zammad_tickets
from services.support.tickets.full_text import index_ticket
from services.support.tickets.requester import UNKNOWN_ACCOUNT, find_requester
from services.support.tickets.ticket_events import (
    NewTicket,
    follow_move,
    lock_ticket,
    note_customer_message,
    open_ticket,
    record_event,
)
from services.support.zammad.accounted_time import work_events
from services.support.zammad.classification import Classification, classify
from services.support.zammad.delivery_record import ADVICE, DeliveryProblem, note_outcomes
from services.support.zammad.payload import ZammadArticle, ZammadDelivery, ZammadTicket
from services.support.zammad.staff_changes import delivery_key
from shared import events
from shared.contracts.support.zammad import DeliveryResult
from shared.database import Clock, lock_name, upsert
from shared.errors import InvalidRequest
from shared.time import Instant

KINDS: tuple[events.TicketKind, ...] = get_args(events.TicketKind)

_REACHES_CUSTOMER = {
    "email",
    "phone",
    "web",
    "sms",
    "chat",
    "fax",
    "whatsapp",
    "telegram",
    "facebook",
    "twitter",
}
"""The first words of the types of articles that reach the customer. A note does not, not even a public one:
nobody is told of it. Zammad counts the same as a first response."""
_SAME_CHANGE_MS = 1_000
"""How far apart two times may be that Zammad has set in one change of a ticket."""


def signature_matches(body: bytes, signature: str | None, secret: str) -> bool:
    """Whether `X-Hub-Signature: sha1=...` is the HMAC-SHA1 of the body with the secret."""
    wanted = "sha1=" + hmac.new(secret.encode(), body, "sha1").hexdigest()
    return signature is not None and hmac.compare_digest(wanted.encode(), signature.strip().encode())


def apply_delivery(
    connection: Connection, settings: SupportSettings, delivery: ZammadDelivery, clock: Clock
) -> DeliveryResult:
    """Record the events that follow from the delivery. Raises InvalidRequest, Conflict.

    An agent's public article that reaches the customer is a response, at the instant it was written; Zammad
    sends its own emails, so none goes out from here. A merged ticket is closed, which is no response:
    merging does not get around a deadline.
    """
    classification = classify(settings, delivery.ticket)
    result = _record_events(connection, settings, delivery, classification, clock)
    problems: list[DeliveryProblem] = list(classification.problems)
    if _is_closed_unnoticed(settings, delivery.ticket):
        problems.append("state")
    if delivery.ticket.has_unreadable_field:
        problems.append("field")
    note_outcomes(connection, ["accepted", *problems], clock())
    return result.model_copy(update={"warnings": [ADVICE[one] for one in problems]})


def _record_events(
    connection: Connection,
    settings: SupportSettings,
    delivery: ZammadDelivery,
    classification: Classification,
    clock: Clock,
) -> DeliveryResult:
    ticket, article = delivery.ticket, delivery.article
    own_id = f"zammad-{ticket.number}"
    lock_name(connection, own_id)
    recorded: list[str] = []
    if (current := _current_ticket(connection, own_id)) is None:
        received_at = _received_at(ticket, article)
        if received_at is None:
            reason = "no customer has asked anything in this ticket yet"
            return DeliveryResult(ticket=None, events=[], reason=reason)
        new = _new_ticket(connection, settings, own_id, ticket, classification, received_at)
        current, _ = open_ticket(connection, new, clock)
        index_ticket(connection, current)
        recorded.append("TicketOpened")
    is_latest = upsert(
        connection,
        zammad_tickets,
        {"ticket": own_id, "updated_at": ticket.updated_at},
        only_if=zammad_tickets.c.updated_at <= ticket.updated_at,
    )
    row = lock_ticket(connection, current)
    changes = _response_events(row, ticket, article)
    changes += work_events(connection, row, delivery, settings.zammad_minutes_per_unit, is_latest)
    if is_latest and row.origin == f"zammad/{ticket.id}":
        changes += _classification_events(row, ticket, classification) + _state_events(settings, row, ticket)
    elif is_latest and article is not None and _reopens(row, article):  # it was merged into another one here
        changes.append(events.TicketReopened(row.account, current, Instant(article.created_at)))
    for event in changes:
        if record_event(connection, event, clock, delivery_key(event)):
            recorded.append(type(event).__name__)
    if is_latest and _customer_wrote_last(ticket, article):
        note_customer_message(connection, current)
    return DeliveryResult(ticket=current, events=recorded, reason="" if recorded else "nothing new")


def _current_ticket(connection: Connection, own_id: str) -> str | None:
    """The ticket here: the one of that id, or the one that it was moved to; None if there is none yet."""
    its_origin = select(tickets.c.origin).where(tickets.c.ticket == own_id)
    origin = connection.execute(its_origin).scalar_one_or_none()
    if origin is None:
        return None
    if not origin.startswith("zammad/"):
        raise InvalidRequest(
            f"ticket {own_id} was opened by somebody else; ids that begin with zammad- are Zammad's"
        )
    return follow_move(connection, own_id)


def _received_at(ticket: ZammadTicket, article: ZammadArticle | None) -> int | None:
    """When the customer first asked: when the ticket was created if a customer did so, else the earliest of
    the customer's articles that the delivery tells of."""
    if ticket.create_article_sender == "Customer":
        return ticket.created_at
    known = [ticket.last_contact_customer_at]
    if article is not None and article.sender == "Customer" and not article.internal:
        known.append(article.created_at)
    return min((at for at in known if at is not None), default=None)


def _new_ticket(
    connection: Connection,
    settings: SupportSettings,
    own_id: str,
    ticket: ZammadTicket,
    classification: Classification,
    received_at: int,
) -> NewTicket:
    contact = find_by_sender(connection, ticket.customer.email) if ticket.customer.email else None
    if contact is not None:
        account = contact.account
    else:
        account = settings.zammad_accounts.get(ticket.organization or "", UNKNOWN_ACCOUNT)
    return NewTicket(
        find_requester(connection, settings, account, contact, received_at),
        classification.severity or settings.default_severity,
        received_at,
        f"zammad/{ticket.id}",
        classification.kind or "unclassified",
        ticket.title[:300],
        own_id,
    )


def _response_events(
    row: Row[Any], ticket: ZammadTicket, article: ZammadArticle | None
) -> list[events.TicketEvent]:
    """The earliest response that the delivery tells of.

    In a ticket that an agent began, Zammad's first response is that beginning, before the customer asked. The
    agent's last contact is the nearest that it knows then.
    """
    known = [
        at
        for at in (ticket.first_response_at, ticket.last_contact_agent_at)
        if at is not None and (row.responded_at is None or at < row.responded_at)
    ]
    if article is not None and article.sender == "Agent" and not article.internal:
        known += [article.created_at] if (article.type or "").partition(" ")[0] in _REACHES_CUSTOMER else []
    earliest = min((at for at in known if at >= row.received_at), default=None)
    return [] if earliest is None else [events.FirstResponseSent(row.account, row.ticket, Instant(earliest))]


def _customer_wrote_last(ticket: ZammadTicket, article: ZammadArticle | None) -> bool:
    written = [ticket.last_contact_customer_at or 0]
    if article is not None and article.sender == "Customer":
        written.append(article.created_at)
    answered = ticket.last_contact_agent_at or 0
    if article is not None and article.sender == "Agent" and not answered:
        answered = article.created_at
    return max(written) > answered


def _reopens(row: Row[Any], article: ZammadArticle) -> bool:
    """Whether the customer wrote it after the ticket was closed."""
    return article.sender == "Customer" and row.status == "closed" and article.created_at > row.closed_at


def _classification_events(
    row: Row[Any], ticket: ZammadTicket, classification: Classification
) -> list[events.TicketEvent]:
    changes: list[events.TicketEvent] = []
    at = Instant(max(ticket.updated_at, row.received_at))
    if classification.severity is not None:
        changes.append(events.SeverityChanged(row.account, row.ticket, classification.severity, at))
    if classification.kind is not None:
        changes.append(events.TicketClassified(row.account, row.ticket, classification.kind, at))
    return changes


def _state_events(settings: SupportSettings, row: Row[Any], ticket: ZammadTicket) -> list[events.TicketEvent]:
    """Closing and reopening; a closing whose delivery was lost has its own time."""
    at = Instant(max(ticket.updated_at, row.received_at))
    closed_at = Instant(ticket.last_close_at or 0)
    is_news = closed_at > (row.received_at if row.closed_at is None else row.closed_at + _SAME_CHANGE_MS)
    closed = events.TicketClosed(row.account, row.ticket, closed_at if is_news else at)
    reopened = events.TicketReopened(row.account, row.ticket, at)
    if _is_closed(settings, ticket):
        return [closed]
    if row.status == "closed":
        return [reopened]
    was_closed = is_news and row.status == "open" and not _is_closed_unnoticed(settings, ticket)
    return [closed, reopened] if was_closed else []


def _is_closed(settings: SupportSettings, ticket: ZammadTicket) -> bool:
    return ticket.state in [name.strip() for name in settings.zammad_closed_states.split(",")]


def _is_closed_unnoticed(settings: SupportSettings, ticket: ZammadTicket) -> bool:
    """Whether Zammad has just closed the ticket with a state of the installation's own. The payload does not
    have the type of a state."""
    if ticket.last_close_at is None or ticket.state == "open" or _is_closed(settings, ticket):
        return False
    return abs(ticket.updated_at - ticket.last_close_at) <= _SAME_CHANGE_MS
