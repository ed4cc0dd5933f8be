"""Uncovered tickets that a subscription serves later."""

from datetime import date

from tests.system.oracle.clock import parse
from tests.system.oracle.history import History, Ticket, active, in_force, terms_of


def _day(history: History, ticket: Ticket) -> date:
    return history.local_date(parse(ticket.events[0][1]["received_at"]))


def in_service(history: History) -> set[tuple[str, str]]:
    """Each uncovered ticket with each subscription of its account that is in service on the ticket's day."""
    return {
        (name, subscription)
        for name, ticket in history.tickets.items()
        if ticket.subscription is None
        for subscription, start in history.starts.items()
        if start["account"] == ticket.account and active(history, subscription, _day(history, ticket))
    }


def serve_tickets(history: History, before: set[tuple[str, str]]) -> None:
    """Notes who serves which ticket after a start or a new end. `before`: `in_service` before that event."""
    for name, subscription in in_service(history) - before:
        history.tickets[name].offers.append(subscription)


def _served_by(history: History, ticket: Ticket) -> str | None:
    return next((one for one in ticket.offers if active(history, one, _day(history, ticket))), None)


def coverable_tickets(history: History) -> list[str]:
    """The tickets that are served, open and not withdrawn, by account and id; none before the marker."""
    found = [
        (ticket.account, name)
        for name, subscription in in_service(history)
        if _served_by(history, ticket := history.tickets[name]) == subscription
        if ticket.is_open() and not ticket.instants("TicketWithdrawn")
    ]
    return [name for _, name in sorted(found)] if history.marked_at is not None else []


def cover(history: History, ticket: Ticket, now: int) -> None:
    """Gives a ticket the terms, plan and deployment of its day under the subscription that serves it."""
    subscription, day = str(_served_by(history, ticket)), _day(history, ticket)
    ticket.subscription, ticket.terms = subscription, terms_of(history, subscription, day)
    ticket.deployment = in_force(history, subscription, "deployment", day)
    ticket.events.append((now, {"type": "Covered"}))
