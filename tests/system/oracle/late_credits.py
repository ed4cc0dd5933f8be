"""Credits for missed first responses."""

from datetime import date

from tests.system.oracle.clock import HOUR, month_first, next_month
from tests.system.oracle.credits import Credit
from tests.system.oracle.fees import daily_rate, fee_of, repeated, rounded, share
from tests.system.oracle.history import History, Ticket, starts_on, window
from tests.system.oracle.periods import Period, month_terms
from tests.system.oracle.resolution import closed_at
from tests.system.oracle.support import NO_DEADLINE, ResponsePlan
from tests.system.oracle.support_hours import MINUTE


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
        ends = plan.ticket.instants("FirstResponseSent") + plan.ticket.instants("TicketWithdrawn")
        if plan.void or not (min(ends) > plan.due if ends else name in missed):
            continue
        horizon = _judged_until(history, plan.ticket, now)
        until = min(*ends, horizon, closed_at(plan.ticket.turns()) or NO_DEADLINE)
        rule, terms = plan.ticket.support()["late_credit"], plan.ticket.terms
        day = history.local_date(plan.due)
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
        each = share(rule, fee, daily_rate(history, subscription, day))
        total = rounded(repeated(each, times))
        if total and plan.due < horizon:
            history.reached |= {f"late credit {kind}", "answered" if horizon == NO_DEADLINE else "unanswered"}
            if kind == "every" and plan.is_out_of_hours:
                history.reached.add("late credit out of hours")
            credits[f"{subscription}/response/{name}"] = Credit(total, terms, days[-1], plan.due)
    return credits


def _judged_until(history: History, ticket: Ticket, now: int) -> int:
    """An unanswered ticket is judged up to the end of the service, or of the last month that has closed."""
    if ticket.instants("FirstResponseSent"):
        return NO_DEADLINE
    if (ends := window(history, ticket.subscription)[1]) is not None and ends <= now:
        return ends
    return max((end for _, end in month_closes(history, ticket.subscription, now)), default=0)
