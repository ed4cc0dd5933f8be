"""Find the tickets whose terms promise no response time, and acknowledge them.

The SLA service says nothing about such a ticket, so support applies the same rule to what it knows of terms
and plans. Where a change of either has reached only one of them yet, a deadline from the SLA service counts.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import structlog
from sqlalchemy import Engine, select, update

from services.support import metrics
from services.support.accepted_terms import accepted_terms
from services.support.plans import is_always_promised, plan_on, read_plans
from services.support.settings import SupportSettings
from services.support.tables import subscriptions, tickets
from services.support.tickets.acknowledgements import acknowledge_ticket
from services.support.tickets.ticket_events import get_ticket, lock_ticket
from shared.calendar import local_date
from shared.database import Clock, WriteWatch, read_transaction, write_transaction

log = structlog.get_logger()

_LOOK_EVERY_S = 1.0


async def watch_new_tickets(
    engine: Engine, settings: SupportSettings, clock: Clock, progress: Callable[[], None]
) -> None:
    """Mark each ticket without support as soon as it is opened, until cancelled. Raises what the database
    raises."""
    writes = WriteWatch(engine)
    while True:
        progress()
        for ticket in await asyncio.to_thread(find_tickets_without_support, engine):
            await asyncio.to_thread(mark_without_support, engine, settings, ticket, clock)
            progress()
        await writes.wait(_LOOK_EVERY_S)


def find_tickets_without_support(engine: Engine) -> list[str]:
    """The tickets that wait for a deadline which will never come, the oldest first."""
    with read_transaction(engine) as connection:
        versions = accepted_terms(connection)
        if is_always_promised(versions, "support"):
            return []
        t, s = tickets.c, subscriptions.c
        is_pending = (t.deadline_revision == 0) & t.covered.is_(None)
        rows = connection.execute(
            select(t.ticket, t.received_at, s.subscription, s.starts_on, s.ends_on)
            .join(subscriptions, (s.subscription == t.subscription) & (s.account == t.account))
            .where(is_pending)
            .order_by(t.number)
        ).all()
        plans = read_plans(connection, s.subscription.in_(select(t.subscription).where(is_pending)))
    found = []
    for row in rows:
        day = local_date(row.received_at, versions.zone)
        is_active = row.starts_on <= day and (row.ends_on is None or day < row.ends_on)
        terms = versions.on(day).terms.for_plan(plan_on(plans[row.subscription], day))
        if is_active and terms.support is None:
            found.append(row.ticket)
    return found


def mark_without_support(engine: Engine, settings: SupportSettings, ticket: str, clock: Clock) -> None:
    """End the ticket's wait for a deadline, and acknowledge it without one. A ticket of which the SLA service
    has said something meanwhile stays as it is."""
    with write_transaction(engine) as connection:
        row = lock_ticket(connection, ticket)
        if row.covered is not None:
            return
        connection.execute(
            update(tickets).where(tickets.c.ticket == ticket).values(covered=False, without_support=True)
        )
        if row.acknowledged:
            return
        result = acknowledge_ticket(connection, settings, get_ticket(connection, ticket), None, clock)
    metrics.ACKNOWLEDGEMENTS.labels(result).inc()
    log.info("support.acknowledgement", ticket=ticket, result=result)
