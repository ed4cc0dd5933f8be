"""The routes of the work list: the tickets, emails and quotas that need the attention of support staff."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query
from sqlalchemy import Engine

from garant.client.author import current_author
from garant.client.support.outbox import ListedEmail
from garant.client.support.tickets import Ticket, TicketCounts
from garant.client.support.worklist import OpenTickets, TicketGroup, Worklist
from garant.errors import NotFound
from services.support.tickets.find_tickets import count_tickets
from services.support.tickets.worklist import (
    find_next_ticket,
    read_open_tickets,
    read_ticket_groups,
    read_undelivered,
    read_worklist,
)
from shared.database import Clock, read_transaction


def worklist_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["work list"])

    @routes.get("/ticket-counts")
    def counts() -> TicketCounts:
        """How many tickets are open, and how many of them are yours, overdue, or waiting for the customer."""
        with read_transaction(engine) as connection:
            return count_tickets(connection, current_author(), clock())

    @routes.get("/worklist/tickets")
    def open_tickets() -> OpenTickets:
        """The work list's open tickets, in two lists: those that await a first response, and the rest."""
        with read_transaction(engine) as connection:
            return read_open_tickets(connection, clock())

    @routes.get("/worklist/ticket-groups")
    def ticket_groups(limit: Annotated[int, Query(ge=0, le=1_000)] = 30) -> dict[str, TicketGroup]:
        """The work list's tickets in the groups `late`, `urgent`, `mine` and `others`, with up to `limit`
        tickets listed for each group."""
        with read_transaction(engine) as connection:
            return read_ticket_groups(connection, clock(), current_author(), limit)

    @routes.get("/worklist/next-ticket")
    def next_ticket(after: str = "") -> Ticket:
        """The most pressing ticket other than `after` that needs a reply, and that no colleague is assigned
        to or is looking at. The answer is 404 if there is none."""
        with read_transaction(engine) as connection:
            if ticket := find_next_ticket(connection, clock(), current_author(), after):
                return ticket
        raise NotFound("no ticket needs a reply from you")

    @routes.get("/worklist/emails")
    def undelivered_emails() -> list[ListedEmail]:
        """The work list's emails: those that we could not deliver, and replies unsent for five minutes."""
        with read_transaction(engine) as connection:
            return read_undelivered(connection, clock())

    @routes.get("/worklist")
    def worklist() -> Worklist:
        """The work list: tickets by urgency, the remaining quotas, and whatever else needs a person."""
        with read_transaction(engine) as connection:
            return read_worklist(connection, clock())

    return routes
