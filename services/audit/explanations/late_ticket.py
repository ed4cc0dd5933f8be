"""The ticket behind a credit for a late first response."""

from __future__ import annotations

from garant.client.status.explanations import TicketLateness
from garant.events import Credit
from garant.time import Instant
from services.audit.figures.responses import counted_severity, promised_time
from services.sla.projections.engine.history import History
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import TicketEnding
from shared.terms.versions import TermsVersion
from shared.terms.wording.locale import terms_locale


def find_lateness(history: History, credit: Credit) -> tuple[TicketLateness, TermsVersion]:
    """Returns the ticket behind a credit for a late response, and the terms under which it was recorded."""
    name = credit.credit.removeprefix(f"{credit.subscription}/response/")
    ticket, late = (
        history.tickets[name],
        (history.subscriptions[credit.subscription].late_tickets or {})[name],
    )
    ending = ticket.ending or TicketEnding()
    instants = {"answered": ending.answered_at, "closed": ending.closed_at, "withdrawn": ending.withdrawn_at}
    endings = {how: Instant(at) for how, at in instants.items() if at < NEVER}
    version = history.terms.numbered(late.terms).for_plan(late.plan)
    severity = counted_severity(ticket)
    lateness = TicketLateness(
        name,
        Instant(ticket.received_at),
        Instant(late.due_at),
        late.around_the_clock,
        endings,
        late.is_missed,
        credit.calculation.get("late_by_ms", 0),
        credit.calculation.get("late_until"),
        credit.calculation.get("after", {}).get("tickets", []),
        severity,
        terms_locale("en").with_severities(version.terms.severities, "en").severity_names[severity],
        promised_time(ticket, history.terms),
        Instant(ticket.basis.since),
    )
    return lateness, version
