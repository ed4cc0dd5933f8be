"""Apply Zammad's webhook deliveries. Each event is recorded once, even if deliveries repeat or are reordered.

Zammad sends a whole ticket and one article (https://admin-docs.zammad.org, "Webhook Payload"), retries if it
gets no answer, and keeps no order. Articles are identified by their ids. The ticket's fields count only if
its `updated_at` is the latest so far. Zammad gives up after five attempts, so the ticket's first response,
closing and accounted time are also used to recover what lost deliveries would have reported.
"""

from __future__ import annotations

import hmac
from hashlib import sha256

from msgspec.structs import replace
from sqlalchemy import Connection

from garant.client.support.zammad import DeliveryResult
from services.support.settings import SupportSettings
from services.support.tickets.help_desks.apply_ticket import apply_ticket
from services.support.tickets.help_desks.desk_ticket import DeskOrganization, DeskTicket, DeskWork
from services.support.tickets.help_desks.outcomes import note_outcomes
from services.support.tickets.help_desks.zammad.classification import Classification, classify
from services.support.tickets.help_desks.zammad.delivery_record import ADVICE, DeliveryProblem
from services.support.tickets.help_desks.zammad.payload import ZammadArticle, ZammadDelivery, ZammadTicket
from shared.database import Clock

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
"""The article types that reach the customer, by their first word. Notes do not, not even public ones, because
nobody is notified of them. Zammad uses the same rule for its first response."""
_SAME_CHANGE_MS = 1_000
"""Two of a ticket's timestamps count as set by the same change if they are at most this far apart."""


def signature_matches(body: bytes, signature: str | None, secret: str) -> bool:
    """Whether `X-Hub-Signature: sha1=...` is the HMAC-SHA1 of the body with the secret."""
    wanted = "sha1=" + hmac.new(secret.encode(), body, "sha1").hexdigest()
    return signature is not None and hmac.compare_digest(wanted.encode(), signature.strip().encode())


def apply_delivery(
    connection: Connection, settings: SupportSettings, delivery: ZammadDelivery, clock: Clock
) -> DeliveryResult:
    """Record the events that follow from the delivery. Raises InvalidRequest, Conflict.

    An agent's public article that reaches the customer counts as a response at the time it was written.
    Zammad sends its own emails, so Garant sends none. A merged ticket is closed, but that does not count as a
    response, so merging cannot get around a deadline.
    """
    classification = classify(settings, delivery.ticket)
    ticket, recorded = apply_ticket(
        connection, settings, _translate(settings, delivery, classification), clock
    )
    problems: list[DeliveryProblem] = list(classification.problems)
    if _is_closed_unnoticed(settings, delivery.ticket):
        problems.append("state")
    if delivery.ticket.has_unreadable_field:
        problems.append("field")
    note_outcomes(connection, ["accepted", *problems], clock())
    reason = "nothing new" if ticket else "no customer has asked anything in this ticket yet"
    warnings = [ADVICE[one] for one in problems]
    return DeliveryResult(
        ticket=ticket, events=recorded, reason="" if recorded else reason, warnings=warnings
    )


def translate_work(delivery: ZammadDelivery, minutes_per_unit: float) -> DeskTicket:
    """Convert a delivery to a DeskTicket that has only the ticket's ids and its logged time."""
    ticket, article = delivery.ticket, delivery.article

    def to_minutes(units: float) -> int:
        return int(units * minutes_per_unit + 0.5)

    return DeskTicket(
        desk="zammad",
        id=str(ticket.id),
        number=ticket.number,
        updated_at=ticket.updated_at,
        work=[DeskWork(article.id, to_minutes(article.accounted_time), article.created_at)]
        if article
        else [],
        total_minutes=None if ticket.time_unit is None else to_minutes(ticket.time_unit),
    )


def _translate(settings: SupportSettings, delivery: ZammadDelivery, found: Classification) -> DeskTicket:
    ticket, article, at = delivery.ticket, delivery.article, delivery.ticket.updated_at
    organization = None
    if name := ticket.organization:  # a custom payload has no id for it
        id = f"zammad-{sha256(name.encode()).hexdigest()[:16]}"
        organization = DeskOrganization(id, name, preset=settings.zammad_accounts.get(name))
    closings = [(at, _is_closed(settings, ticket))]
    if ticket.last_close_at and not _is_closed_unnoticed(settings, ticket):
        closings.insert(0, (min(ticket.last_close_at, at), True))
        if (wrote_at := ticket.last_contact_customer_at) and wrote_at < closings[0][0]:
            # The customer's message may have reopened the ticket in a lost or late delivery.
            closings.insert(0, (wrote_at, False))
    return replace(
        translate_work(delivery, settings.zammad_minutes_per_unit),
        received_at=_received_at(ticket, article),
        subject=ticket.title,
        email=ticket.customer.email,
        organization=organization,
        responses=_list_responses(ticket, article),
        unanswered_at=_unanswered_at(ticket, article),
        severities=[(at, found.severity)] if found.severity else [],
        kinds=[(at, found.kind)] if found.kind else [],
        closings=closings,
    )


def _received_at(ticket: ZammadTicket, article: ZammadArticle | None) -> int | None:
    """When the customer first asked: the ticket's creation if a customer created it, and otherwise the
    earliest message from the customer that the delivery mentions. None if there is no such message."""
    if ticket.create_article_sender == "Customer":
        return ticket.created_at
    known = [ticket.last_contact_customer_at]
    if article is not None and article.sender == "Customer" and not article.internal:
        known.append(article.created_at)
    return min((at for at in known if at is not None), default=None)


def _list_responses(ticket: ZammadTicket, article: ZammadArticle | None) -> list[int]:
    """The times of the agents' responses that the delivery mentions, oldest first.

    The agent's last contact is included because Zammad's own first response can be too early: if an agent
    opened the ticket, Zammad reports that opening, although the customer had not asked yet.
    """
    known = [at for at in (ticket.first_response_at, ticket.last_contact_agent_at) if at is not None]
    if article is not None and article.sender == "Agent" and not article.internal:
        known += [article.created_at] if (article.type or "").partition(" ")[0] in _REACHES_CUSTOMER else []
    return sorted(known)


def _unanswered_at(ticket: ZammadTicket, article: ZammadArticle | None) -> int | None:
    written = [ticket.last_contact_customer_at or 0]
    if article is not None and article.sender == "Customer":
        written.append(article.created_at)
    answered = ticket.last_contact_agent_at or 0
    if article is not None and article.sender == "Agent" and not answered:
        answered = article.created_at
    return max(written) if max(written) > answered else None


def _is_closed(settings: SupportSettings, ticket: ZammadTicket) -> bool:
    return ticket.state in [name.strip() for name in settings.zammad_closed_states.split(",")]


def _is_closed_unnoticed(settings: SupportSettings, ticket: ZammadTicket) -> bool:
    """Whether Zammad has just closed the ticket with a custom state that the settings do not list as closed.
    The payload does not say which states are closed, so this is inferred from `last_close_at`."""
    if ticket.last_close_at is None or ticket.state == "open" or _is_closed(settings, ticket):
        return False
    return abs(ticket.updated_at - ticket.last_close_at) <= _SAME_CHANGE_MS
