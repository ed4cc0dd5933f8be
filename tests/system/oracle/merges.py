"""What a withdrawn ticket passes on to the ticket into which it is merged."""

from tests.system.oracle.history import Event, History, Ticket, window
from tests.system.oracle.resolution import ResolutionPlan, closed_at
from tests.system.oracle.successors import successors


def merged_into(history: History, event: Event) -> str | None:
    """The ticket into which the event that was just recorded merges its own; None if it merges nothing."""
    if event["type"] != "TicketWithdrawn":
        return None
    ticket = history.tickets[event["ticket"]]
    name: str = ticket.events[-1][1].get("merged_into", "")
    other, is_first = history.tickets.get(name), len(ticket.instants("TicketWithdrawn")) == 1
    return name if is_first and other and other is not ticket and other.account == ticket.account else None


def pass_on_deadline(ticket: Ticket, other: Ticket, now: int) -> None:
    """Offers the resolution deadline to the other ticket, whose plan decides whether it is earlier."""
    if ticket.support().get("resolution") and other.support().get("resolution"):
        plan = ResolutionPlan(ticket)
        if closed_at(plan.seen) is None and (plan.void or not plan.missed):
            offer = {"wait": plan.fair, "spans": plan.spans, "instants": (plan.due, plan.at_risk)}
            other.events.append((now, {"type": "Merged", **offer}))


def pass_on_work(history: History, ticket: Ticket, other: Ticket, now: int) -> None:
    earlier, own = (one.works_for or one.subscription for one in (ticket, other))
    if earlier is None or not ticket.entries():
        return
    if (
        (ends := window(history, earlier)[1]) is not None
        and ends <= now
        and own in successors(history, earlier)
    ):
        history.reached.add("work of a merged ticket")
        other.works_for = earlier
