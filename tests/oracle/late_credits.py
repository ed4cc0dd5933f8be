"""Credits for missed first responses."""

from datetime import date

from tests.oracle.clock import HOUR, month_first, next_month
from tests.oracle.credits import Credit
from tests.oracle.fees import daily_rate, fee_of, rounded, share
from tests.oracle.history import History, Ticket, starts_on, window
from tests.oracle.periods import Period, month_terms
from tests.oracle.resolution import closed_at
from tests.oracle.support import NO_DEADLINE, ResponsePlan
from tests.oracle.support_hours import MINUTE


def creditable_tickets(history: History, subscription: str) -> dict[str, Ticket]:
    return {
        name: ticket
        for name, ticket in history.tickets.items()
        if ticket.subscription == subscription and ticket.support().get("late_credit")
    }


def month_closes(history: History, subscription: str, until: int) -> list[tuple[int, int]]:
    """(close, end) of each calendar month that closes by `until`, be there a promise of uptime or not."""
    closes, first = [], month_first(starts_on(history, subscription))
    while (end := history.day_start(next_month(first))) <= until:
        uptime = month_terms(history, subscription, first).body["uptime"] or {}
        closes.append((end + uptime.get("close_after_hours", 0) * HOUR, end))
        first = next_month(first)
    return [(close, end) for close, end in closes if close <= until]


def late_credits(history: History, subscription: str, now: int, missed: set[str]) -> dict[str, Credit]:
    """By id. `missed`: the tickets for which ResponseMissed was emitted."""
    credits: dict[str, Credit] = {}
    counted: list[date] = []
    tickets = creditable_tickets(history, subscription)
    plans = {name: ResponsePlan(ticket) for name, ticket in tickets.items()}
    for name, plan in sorted(plans.items(), key=lambda item: (item[1].due, item[0])):
        if (until := _late_until(history, plan, now, name in missed)) is None:
            continue
        rule, terms, day = (
            plan.ticket.support()["late_credit"],
            plan.ticket.terms,
            history.local_date(plan.due),
        )
        kind, times = "once", 1
        if every := rule.get("every_minutes"):
            kind, times = "every", plan.support_hours.between(plan.due, until) // (every * MINUTE)
        elif after := rule.get("after"):
            counted.append(day)
            kind, times = "after", 0
            if sum((day - one).days < after["days"] for one in counted) >= after["missed"]:
                times, counted = 1, []
        days = Period(month_first(day), 1).days()
        fee = fee_of(history, subscription, days, terms.fee_basis)
        if total := rounded(times * share(rule, fee, daily_rate(history, subscription, day))):
            history.reached.add(f"late credit {kind}")
            credits[f"{subscription}/response/{name}"] = Credit(total, terms, days[-1], plan.due)
    return credits


def _late_until(history: History, plan: ResponsePlan, now: int, was_missed: bool) -> int | None:
    """The end of a ticket's lateness; None unless its miss is concluded."""
    ticket = plan.ticket
    responses = ticket.instants("FirstResponseSent")
    ends = responses + ticket.instants("TicketWithdrawn")
    if not (min(ends) > plan.due if ends else was_missed):
        return None
    if not responses:
        horizon = window(history, ticket.subscription)[1]
        if horizon is None or horizon > now:
            horizon = max((end for _, end in month_closes(history, ticket.subscription, now)), default=0)
        if plan.due >= horizon:
            return None
        history.reached.add("unanswered at a close")
        ends.append(horizon)
    return min(*ends, closed_at([event for _, event in ticket.events]) or NO_DEADLINE)
