"""Apply the SLA service's deadline events to tickets. A repeated event changes nothing."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, select

from garant import events
from services.support.mail.sending.outbox import cancel_waiting
from services.support.metrics import AcknowledgementResult
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails, tickets
from services.support.tickets.acknowledgements import acknowledge_ticket
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from services.support.tickets.ticket_events import get_ticket, update_ticket
from shared.database import Clock

ResolutionEvent = (
    events.ResolutionDue | events.ResolutionAtRisk | events.ResolutionMet | events.ResolutionMissed
)
DeadlineEvent = (
    events.ResponseDue
    | events.ResponseAtRisk
    | events.ResponseMet
    | events.ResponseMissed
    | events.ResponseLate
    | events.TicketUncovered
    | ResolutionEvent
    | events.DeadlineLifted
)

_WITHOUT_SUPPORT = {
    "covered": False,
    "without_support": True,
    "deadline_revision": 0,
    "due_at": None,
    "at_risk_at": None,
    "response": "waiting",
    "late_by_ms": None,
}
"""The column values to set on a ticket that has no promised response time."""


def is_about_resolution(event: object) -> bool:
    """Whether an event is about a ticket's resolution, rather than its first response."""
    is_lifted = isinstance(event, events.DeadlineLifted) and event.deadline == "resolution"
    return is_lifted or isinstance(event, ResolutionEvent)


def apply_deadline_event(
    connection: Connection, settings: SupportSettings, event: DeadlineEvent, clock: Clock
) -> AcknowledgementResult | None:
    """Store a deadline, or whether it was met, on the event's ticket. The acknowledgement email is sent once
    the ticket has a response deadline for its current severity, or is known to get no deadline. Returns the
    acknowledgement's result, or None if the event triggered none or support does not know the ticket."""
    ticket = connection.execute(select(tickets).where(tickets.c.ticket == event.ticket)).one_or_none()
    if ticket is None or ticket.account != event.account:
        return None  # other programs may publish ticket events, too
    if (
        ticket.covered is False
        and not ticket.without_support
        and not isinstance(event, events.TicketUncovered)
    ):
        ticket = _cover_late(connection, event.ticket, event.subscription)
    if isinstance(event, events.ResponseDue) and not accepted_terms(connection).is_promised(event.terms):
        return drop_deadline(connection, settings, event.ticket, clock)
    if isinstance(event, events.DeadlineLifted) and event.deadline == "response":
        return drop_deadline(connection, settings, event.ticket, clock)
    is_dropped = ticket.without_support and not is_about_resolution(event)
    if is_dropped and not isinstance(event, events.ResponseDue | events.TicketUncovered):
        return None  # it is about a deadline that was dropped
    update_ticket(connection, event.ticket, **_ticket_values(event, ticket))
    match event:
        case events.ResponseDue(severity=ticket.severity) if not ticket.acknowledged:
            return acknowledge_ticket(connection, settings, ticket, event.due_at, clock)
        case events.TicketUncovered():
            return acknowledge_ticket(connection, settings, ticket, None, clock)
        case events.ResolutionDue(severity=ticket.severity) if ticket.covered is None:
            return drop_deadline(connection, settings, event.ticket, clock)  # a ResponseDue would come first
    return None


def _cover_late(connection: Connection, ticket: str, subscription: str) -> Row[Any]:
    """Give an uncovered ticket the subscription that has turned out to cover it, and return its row. If the
    email that calls it uncovered has not left yet, the usual acknowledgement replaces it."""
    c = outgoing_emails.c
    is_untrue = (c.ticket == ticket) & (c.purpose == "uncovered")
    if set(connection.scalars(select(c.state).where(is_untrue))) == {"waiting"}:
        update_ticket(connection, ticket, acknowledged=False)
    cancel_waiting(connection, is_untrue, reason="the ticket is covered after all")
    update_ticket(connection, ticket, subscription=subscription)
    return get_ticket(connection, ticket)


def drop_deadline(
    connection: Connection, settings: SupportSettings, ticket: str, clock: Clock
) -> AcknowledgementResult | None:
    """Record that the ticket has no promised response time, and acknowledge it without a deadline. Returns
    the acknowledgement's result, or None if the ticket was acknowledged before."""
    update_ticket(connection, ticket, **_WITHOUT_SUPPORT)
    row = connection.execute(select(tickets).filter_by(ticket=ticket)).one()
    return None if row.acknowledged else acknowledge_ticket(connection, settings, row, None, clock)


def _ticket_values(event: DeadlineEvent, ticket: Row[Any]) -> dict[str, Any]:
    match event:
        case events.ResponseDue():
            unanswered = ticket.response in ("waiting", "at-risk")
            return {
                "covered": True,
                "without_support": False,
                "deadline_revision": event.revision,
                "due_at": event.due_at,
                "at_risk_at": event.at_risk_at,
                # With another deadline the response is no longer at risk, until the SLA service says so
                # again.
                "response": "waiting" if unanswered else ticket.response,
            }
        case events.ResponseAtRisk():
            return {"response": "at-risk"}
        case events.ResponseMet():
            return {"response": "met", "late_by_ms": None}
        case events.ResponseMissed():
            return {"response": "missed"}
        case events.ResponseLate():
            return {"response": "late", "late_by_ms": event.late_by_ms}
        case events.TicketUncovered():
            return {"covered": False, "without_support": False}
        case events.ResolutionDue(due_at=due_at, at_risk_at=at_risk_at):
            return {"resolution": "waiting", "resolution_due_at": due_at, "resolution_at_risk_at": at_risk_at}
        case events.ResolutionAtRisk():
            return {"resolution": "at-risk"}
        case events.ResolutionMet():
            return {"resolution": "met"}
        case events.ResolutionMissed():
            return {"resolution": "missed"}
        case events.DeadlineLifted():
            return {"resolution": None, "resolution_due_at": None, "resolution_at_risk_at": None}
