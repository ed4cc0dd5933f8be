"""Let a ticket wait for staff again while its last reply has not reached the customer.

The response keeps its time. `reply_problem` follows the outbox in a transaction of its own, so that storing
the relay's answer never waits for a ticket's lock.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any

from sqlalchemy import ColumnElement, Engine, Row, case, select, union

from garant.events import TicketReopened
from garant.time import MINUTE
from services.support.mail.sending.outbox import UNDELIVERED
from services.support.tables import outgoing_emails, tickets
from services.support.tickets.ticket_events import lock_ticket, record_event, update_ticket
from shared.database import Clock, read_transaction, write_transaction
from shared.database.queues import is_not_set_aside, rest_until_work, run_queue, setting_aside

WAITS_FOR_CUSTOMER = tickets.c.waiting_for_customer & tickets.c.reply_problem.is_(None)
"""The SQL criterion that staff wrote last, and that the customer has their reply."""

_QUEUE = "support.undelivered-replies"
_LOOK_EVERY_S = 1.0
_STUCK_MS = 5 * MINUTE
_t, _c = tickets.c, outgoing_emails.c


def waits_for_customer(ticket: Row[Any]) -> bool:
    """Whether a row of `tickets` meets `WAITS_FOR_CUSTOMER`."""
    return ticket.waiting_for_customer and ticket.reply_problem is None


def is_stuck(now: int) -> ColumnElement[bool]:
    """The SQL criterion for the replies that have waited in the outbox for too long at `now` (ms)."""
    return (_c.state == "waiting") & (_c.purpose == "reply") & (_c.created_at <= now - _STUCK_MS)


async def watch_replies(engine: Engine, clock: Clock, progress: Callable[[], None]) -> None:
    """Run `follow_replies` until the task is cancelled. Database errors are raised."""
    follow = partial(asyncio.to_thread, follow_replies, engine, clock)
    await run_queue(_QUEUE, follow, progress, rest_until_work(engine, _LOOK_EVERY_S))


def follow_replies(engine: Engine, clock: Clock) -> None:
    """Bring the tickets' `reply_problem` up to date. A reply that has failed reopens its ticket, and ends its
    reminder. If staff then close the ticket or set it aside again, it stays so."""
    has_failed, stuck = _c.state.in_(UNDELIVERED) & (_c.purpose == "reply"), is_stuck(clock())
    # Dismissing a failed reply, or sending it again, does not give the customer an answer.
    problem = case(
        (_c.state == "accepted", None),
        (has_failed, "failed"),
        ((_c.state == "waiting") & (stuck | _t.reply_problem.is_not(None)), "waiting"),
        (_t.reply_problem.is_not(None), "failed"),  # it was cancelled, so it will never leave
    )
    changed = select(_t.ticket, problem.label("problem")).where(problem.is_distinct_from(_t.reply_problem))
    changed = changed.join(outgoing_emails, (_c.id == _t.last_reply) & (_c.ticket == _t.ticket))
    changed = changed.where(is_not_set_aside(_QUEUE, _t.ticket))
    # Each of these criteria has an index.
    candidates = union(*(changed.where(one) for one in (has_failed, stuck, _t.reply_problem.is_not(None))))
    with read_transaction(engine) as connection:
        found = connection.scalars(candidates).all()
    for ticket in found:
        with setting_aside(_QUEUE, ticket), write_transaction(engine) as connection:
            row = lock_ticket(connection, ticket)
            if (change := connection.execute(changed.where(_t.ticket == ticket)).first()) is None:
                continue
            update_ticket(connection, ticket, reply_problem=change.problem)
            if change.problem == "failed" and row.status != "withdrawn":
                update_ticket(connection, ticket, remind_at=None)
                record_event(connection, TicketReopened(row.account, ticket, clock()), clock)
