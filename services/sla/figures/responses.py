"""What became of a ticket's first response, in one word."""

from __future__ import annotations

from services.sla.projections.deadlines import TicketHistory
from shared.figures.account_month import ResponseOutcome


def response_outcome(ticket: TicketHistory) -> ResponseOutcome:
    """The verdict of the last event that the projection emitted about the ticket's deadline."""
    if not ticket.revision:
        return "no-deadline"
    if ticket.response_at is not None:
        return "met" if ticket.response_at <= ticket.due_at else "late"
    if ticket.missed:
        return "missed"
    return "withdrawn" if ticket.withdrawn else "waiting"
