"""Reminders: staff put a ticket aside, and it returns by itself.

A ticket returns at its `remind_at`, or earlier when one of its deadlines is at risk. That is decided whenever
tickets are read, so it follows a changed deadline and needs no job that could fail. The work list leaves out
tickets that wait for the customer, so `waiting_for_customer` stays false as long as there is a reminder.
"""

from __future__ import annotations

from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, func

from garant.client.author import current_author
from garant.errors import InvalidRequest
from services.support.tables import tickets
from services.support.tickets.ticket_commands import assign_ticket
from services.support.tickets.ticket_events import lock_ticket, update_ticket
from shared.clock import Clock


def set_reminder(connection: Connection, ticket: str, at: int | None, clock: Clock) -> None:
    """Put an open ticket aside until `at` (ms); None brings it back. An unassigned ticket is assigned to the
    current author. Raises InvalidRequest if the ticket is not open or `at` is not in the future."""
    row = lock_ticket(connection, ticket)
    if at is None:
        update_ticket(connection, ticket, remind_at=None)
        return
    if row.status != "open" or at <= clock():
        raise InvalidRequest("a reminder needs an open ticket, and a time in the future")
    update_ticket(connection, ticket, remind_at=at, waiting_for_customer=False)
    if row.assignee is None:
        assign_ticket(connection, ticket, current_author(), clock)


def find_return_time(ticket: Row[Any]) -> int | None:
    """When a ticket that was put aside is due back on the work list (ms). None without a reminder."""
    if ticket.remind_at is None:
        return None
    response_at_risk = ticket.at_risk_at if ticket.responded_at is None else None
    return int(min(filter(None, (ticket.remind_at, response_at_risk, ticket.resolution_at_risk_at))))


def is_set_aside(now: int) -> ColumnElement[bool]:
    """The SQL criterion for tickets that are still put aside at `now` (ms). It is never NULL."""
    c = tickets.c
    return (
        c.remind_at.is_not(None)
        & (c.remind_at > now)
        & (c.responded_at.is_not(None) | (func.coalesce(c.at_risk_at, c.remind_at) > now))
        & (func.coalesce(c.resolution_at_risk_at, c.remind_at) > now)
    )
