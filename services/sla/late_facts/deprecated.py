"""Definitions that are kept only because earlier releases had them. Late facts are found without them."""

from __future__ import annotations

from collections.abc import Iterable

from garant import events
from services.sla.late_facts.facts import Fact
from services.sla.late_facts.outcomes import ticket_outcome
from services.sla.late_facts.rebuild import Withheld
from services.sla.late_facts.tickets import rebuild_ticket
from services.sla.projections.promises.deadlines import ResponseTerms

TicketChange = (
    events.SeverityChanged
    | events.FirstResponseSent
    | events.TicketClosed
    | events.TicketReopened
    | events.TicketWithdrawn
)


def is_deadline_missed(facts: Iterable[Fact], withheld: Withheld, terms: ResponseTerms, now: int) -> bool:
    """Whether a ticket's first response was late, or is overdue at `now`. `facts` begin with its opening."""
    return ticket_outcome(rebuild_ticket(facts, withheld, terms, now), ()).is_missed
