"""What became of a ticket's first response and of its resolution."""

from __future__ import annotations

from garant.choices import Severity
from garant.client.status.account_month import Resolution, ResponseOutcome
from services.sla.projections.engine.history import History
from services.sla.projections.engine.tickets import Tickets
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import ResponseTerms, TicketHistory
from shared.terms.versions import TermsVersions


def promised_due_at(ticket: TicketHistory, terms: TermsVersions) -> int | None:
    """When the first response is due (ms); None where none was promised."""
    is_promised = ticket.has_deadline and terms.is_promised(terms.numbered(ticket.terms).version)
    return ticket.due_at if is_promised else None


def counted_severity(ticket: TicketHistory) -> Severity:
    """The severity under which the first response counts: the one that set its deadline, if it has one."""
    return ticket.basis.severity if ticket.has_deadline else ticket.severity


def response_terms(ticket: TicketHistory, terms: TermsVersions) -> ResponseTerms | None:
    """The support terms of a covered ticket; None if they promise no support."""
    return Tickets(History(terms=terms)).terms_of(ticket)


def promised_time(ticket: TicketHistory, terms: TermsVersions) -> str | None:
    """The time for the ticket's first response as its terms write it, such as "4h". None if that time does
    not lead to the deadline, as under rules that have since been corrected."""
    own, since, severity = response_terms(ticket, terms), ticket.basis.since, ticket.basis.severity
    return (
        own.promised_time(since, severity) if own and own.due(since, severity)[0] == ticket.due_at else None
    )


def response_outcome(ticket: TicketHistory, terms: TermsVersions | None = None) -> ResponseOutcome:
    """Returns the outcome of the ticket's first response, as the projection last judged it. With `terms`, the
    outcome is "no-deadline" if the deadline came from built-in terms that the vendor has disowned."""
    if not ticket.has_deadline or (terms is not None and promised_due_at(ticket, terms) is None):
        return "no-deadline"
    return _outcome(ticket.due_at, ticket.response_at, ticket.missed, ticket.withdrawn)


def resolution_of(ticket: TicketHistory) -> Resolution | None:
    """The ticket's resolution deadline with its verdict; None without one."""
    if (state := ticket.resolution) is None or state.due_at == NEVER:
        return None
    at = None if state.resolved_at == NEVER else state.resolved_at
    outcome = _outcome(state.due_at, at, state.missed, ticket.withdrawn)
    return Resolution(due_at=state.due_at, resolved_at=at, outcome=outcome)


def _outcome(due_at: int, done_at: int | None, is_missed: bool, is_withdrawn: bool) -> ResponseOutcome:
    if done_at is not None:
        return "met" if done_at <= due_at else "late"
    if is_missed:
        return "missed"
    return "withdrawn" if is_withdrawn else "waiting"
