"""What became of a ticket's first response, in one word."""

from __future__ import annotations

from services.sla.projections.deadlines import TicketHistory
from shared.contracts.status.account_month import ResponseOutcome
from shared.terms.versions import TermsVersions


def promised_due_at(ticket: TicketHistory, terms: TermsVersions) -> int | None:
    """When the first response is due (ms); None where none was promised."""
    is_promised = ticket.revision and terms.is_promised(terms.numbered(ticket.terms).version)
    return ticket.due_at if is_promised else None


def response_outcome(ticket: TicketHistory, terms: TermsVersions | None = None) -> ResponseOutcome:
    """The verdict of the last event that the projection emitted about the ticket's deadline. With
    `terms`, a deadline that was never promised is none."""
    if not ticket.revision or (terms is not None and promised_due_at(ticket, terms) is None):
        return "no-deadline"
    if ticket.response_at is not None:
        return "met" if ticket.response_at <= ticket.due_at else "late"
    if ticket.missed:
        return "missed"
    return "withdrawn" if ticket.withdrawn else "waiting"
