"""Says why the first response to a ticket has earned a credit, or why not."""

from garant.client.status.verdicts import TicketReason, TicketVerdict
from garant.terms import LateCredit
from garant.time import MINUTE
from services.audit.explanations.recalculation import recalculate
from services.audit.figures.account_month import first_response
from services.audit.figures.responses import promised_time, response_terms
from services.audit.figures.ticket_journal import TicketJournal
from services.audit.verdicts.earned_credit import describe_earned
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import TicketHistory
from services.sla.projections.promises.uptime import closes_at
from shared.calendar import local_date, month_of

_NOT_LATE: dict[str, TicketReason] = {
    "met": "in_time",
    "waiting": "waiting",
    "withdrawn": "withdrawn",
    "no-deadline": "no_deadline",
}


def judge_ticket(history: History, journal: TicketJournal, name: str, now: int) -> TicketVerdict:
    """Explains the ticket `name` as of `now` (ms). Call it within `replica.reading`."""
    ticket, response = history.tickets[name], first_response(history, journal, name)
    terms = None if response.due_at is None else response_terms(ticket, history.terms)
    rule, credit, late_by_ms = terms.terms.late_credit if terms else None, None, 0
    reason = _NOT_LATE.get(response.outcome, "not_paid") if ticket.covered else "uncovered"
    if terms and ticket.response_at is not None and response.outcome == "late":
        span = ticket.due_at, ticket.response_at
        late_by_ms = span[1] - span[0] if ticket.around_the_clock else terms.hours.between(*span)
    # A ticket that was withdrawn just after its deadline has earned its credit without being declared missed.
    if rule and reason in ("not_paid", "withdrawn"):
        view = SubscriptionView(history.subscriptions[ticket.subscription], history.targets, history.terms)
        recalculated = recalculate(view, f"{ticket.subscription}/response/{name}")
        credit = describe_earned(view, recalculated)
        calculation = recalculated.calculation if recalculated else {}
        reason = (
            "earned" if credit else _find_reason(view, name, ticket, rule, calculation.get("late_by_ms"), now)
        )
    if not credit and not journal.is_request(name, ticket):
        reason = "void" if ticket.void else "moved"
    withdrawn_at = ticket.ending.withdrawn_at if ticket.ending else NEVER
    return TicketVerdict(
        response=response,
        reason=reason,
        promised=promised_time(ticket, history.terms) if terms else None,
        counted_from=ticket.basis.since if terms else ticket.received_at,
        withdrawn_at=None if withdrawn_at == NEVER else withdrawn_at,
        around_the_clock=ticket.around_the_clock,
        late_by_ms=late_by_ms,
        every_ms=(rule.every_minutes or 0) * MINUTE if rule else 0,
        repeated=[rule.after.missed, rule.after.days] if rule and rule.after else [],
        credit=credit,
    )


def _find_reason(
    view: SubscriptionView, name: str, ticket: TicketHistory, rule: LateCredit, paid_ms: int | None, now: int
) -> TicketReason:
    """Says why a missed deadline has earned nothing under terms that pay for delays. `paid_ms` is the delay
    for which a credit was calculated, if one was."""
    late = (view.subscription.late_tickets or {}).get(name)
    if late is None or not late.is_missed:
        return "in_time" if ticket.ending and ticket.ending.answered_at <= ticket.due_at else "withdrawn"
    if not late.is_answered and now < closes_at(view, month_of(local_date(late.due_at, view.zone))):
        return "unanswered"
    if paid_ms is None:
        return "not_repeated" if rule.after else "no_fee"
    return "too_little" if paid_ms < (rule.every_minutes or 0) * MINUTE else "no_fee"
