"""Find the tickets whose terms promise no response time, and confirm their receipt to the customer.

The SLA service publishes nothing for such a ticket, so this service checks its own copy of the terms and
plans. That is not always enough: a change of terms or plan may have reached only one of the two services, and
the response time may depend on the deployment or on support hours, which are unknown here. In such cases it
waits for a deadline from the SLA service, and after `_SILENCE_MS` assumes that there is none.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from datetime import date
from typing import Any

import structlog
from sqlalchemy import Engine, Row, func, select

from garant.terms import BUILT_IN_VERSION, Terms
from garant.time import MINUTE
from services.support import metrics
from services.support.mail.reading.severity import SEVERITIES
from services.support.settings import SupportSettings
from services.support.tables import outbox, plan_changes, subscriptions, terms_records, ticket_events, tickets
from services.support.tickets.apply_events import drop_deadline
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from services.support.tickets.subscriptions.plans import list_all_terms, plan_on, read_plans
from services.support.tickets.ticket_events import lock_ticket
from shared.calendar import day_start, local_date
from shared.database import Clock, WriteWatch, read_transaction, write_transaction
from shared.terms.versions import TermsVersions

log = structlog.get_logger()

_LOOK_EVERY_S = 1.0
_MOST_AT_ONCE = 200
_SILENCE_MS = 5 * MINUTE
"""How long to wait for a deadline before assuming that none will come. The SLA service needs only seconds."""


async def watch_new_tickets(
    engine: Engine, settings: SupportSettings, clock: Clock, progress: Callable[[], None]
) -> None:
    """Mark each new ticket that has no promised response time, until the task is cancelled. Database errors
    are passed on to the caller."""
    writes = WriteWatch(engine)
    while True:
        progress()
        for ticket in await asyncio.to_thread(find_tickets_without_support, engine, clock()):
            await asyncio.to_thread(mark_without_support, engine, settings, ticket, clock)
            progress()
        await asyncio.to_thread(drop_built_in_deadlines, engine, settings, clock)
        await writes.wait(_LOOK_EVERY_S)


def find_tickets_without_support(engine: Engine, now: int) -> list[str]:
    """The tickets that still wait at `now` (ms) for a deadline that will never come, oldest first."""
    with read_transaction(engine) as connection:
        versions = accepted_terms(connection)
        if all(all(_allowances(terms, *SEVERITIES)) for terms in list_all_terms(versions)):
            return []
        t, s, c, e = tickets.c, subscriptions.c, plan_changes.c, ticket_events.c
        is_pending = (t.deadline_revision == 0) & t.covered.is_(None)
        recorded_at = select(func.min(e.recorded_at)).where(e.ticket == t.ticket).scalar_subquery()
        changed_on = select(func.min(c.effective_on)).where(c.subscription == s.subscription)
        opened = select(e.event).where(e.ticket == t.ticket).order_by(e.sequence).limit(1)
        rows = connection.execute(
            select(t.ticket, t.received_at, t.severity, s.subscription, s.starts_on, s.ends_on)
            .add_columns(opened.scalar_subquery().label("opened"))
            .add_columns(func.coalesce(recorded_at, t.received_at).label("recorded_at"))
            .add_columns(changed_on.scalar_subquery().label("plan_changed_on"))
            .join(subscriptions, (s.subscription == t.subscription) & (s.account == t.account))
            .where(is_pending)
            .order_by(t.number)
        ).all()
        plans = read_plans(connection, s.subscription.in_(select(t.subscription).where(is_pending)))
    found = []
    for row in rows:
        day = local_date(row.received_at, versions.zone)
        plan = plan_on(plans[row.subscription], day)
        is_active = row.starts_on <= day and (row.ends_on is None or day < row.ends_on)
        first_severity = json.loads(row.opened or "{}").get("severity", row.severity)
        terms = versions.on(day).terms.for_plan(plan)
        may_be_due = any(_allowances(terms, first_severity, row.severity, with_out_of_hours=True))
        if (is_active and not may_be_due) or (
            now - row.recorded_at >= _SILENCE_MS
            and any(
                None in _allowances(one, first_severity) for one in _possible_terms(row, day, plan, versions)
            )
        ):
            found.append(row.ticket)
    return found


def _allowances(terms: Terms, *severities: str, with_out_of_hours: bool = False) -> list[str | None]:
    """The cloud and on-premises first-response times for these severities. None means no deadline."""
    if terms.support is None:
        return [None]
    tables = terms.support.first_response, terms.support.out_of_hours if with_out_of_hours else None
    rows = (row for table in tables if table for row in (table.cloud, table.on_premises))
    return [getattr(row, severity) for row in rows for severity in severities]


def _possible_terms(row: Row[Any], day: date, plan: str | None, versions: TermsVersions) -> list[Terms]:
    """All terms that the SLA service may have applied to a ticket received on `day`. There can be several, as
    the plan, the subscription's end or the terms may have been changed retroactively since then."""
    known = [versions.on(day)]
    if known[0].effective_on == day:
        known += [one for one in versions.accepted if one.effective_on <= day]
    if row.plan_changed_on is not None and row.plan_changed_on <= day:
        return [terms for one in known for terms in one.terms.of_all_plans()]
    return [one.terms.for_plan(plan) for one in known]


def mark_without_support(engine: Engine, settings: SupportSettings, ticket: str, clock: Clock) -> None:
    """Stop waiting for the ticket's deadline, and acknowledge the ticket without one. Does nothing if the SLA
    service has reported on the ticket meanwhile."""
    with write_transaction(engine) as connection:
        row = lock_ticket(connection, ticket)
        if row.covered is not None:
            return
        if (result := drop_deadline(connection, settings, ticket, clock)) is None:
            return
    metrics.ACKNOWLEDGEMENTS.labels(result).inc()
    log.info("support.acknowledgement", ticket=ticket, result=result)


def drop_built_in_deadlines(engine: Engine, settings: SupportSettings, clock: Clock) -> None:
    """Drop deadlines that came from the built-in terms, once support knows that those terms never applied.
    This affects tickets that were received before the vendor's first terms take effect, and tickets that
    reached Kafka before those first terms did."""
    with read_transaction(engine) as connection:
        versions = accepted_terms(connection)
        if versions.is_promised(BUILT_IN_VERSION):
            return
        t, e, o = tickets.c, ticket_events.c, outbox.c
        begin_at = day_start(max(versions.versions[0].effective_on, date(1970, 1, 1)), versions.zone)
        published_at = connection.execute(select(func.min(terms_records.c.appended_at))).scalar_one()
        sent = select(e.sequence).where(
            e.ticket == t.ticket, e.sequence == o.sequence, o.sent_at < published_at
        )
        found = connection.scalars(
            select(t.ticket)
            .where(t.received_at < max(begin_at, published_at), t.due_at.is_not(None))
            .where((t.received_at < begin_at) | sent.exists())
            .limit(_MOST_AT_ONCE)
        ).all()
    for ticket in found:
        with write_transaction(engine) as connection:
            lock_ticket(connection, ticket)
            drop_deadline(connection, settings, ticket, clock)
