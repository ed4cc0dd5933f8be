"""Polls help desks for the tickets that have changed. Only one instance of the service polls at a time.

A page's cursor is stored after its tickets. After a crash the page is read again, which changes nothing.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from datetime import date
from typing import Any, Protocol

import structlog
from sqlalchemy import Connection, Engine, Row, select, update

from garant.client.support.help_desks import PollStatus
from garant.errors import Conflict, InvalidRequest, OperatorError
from garant.time import DAY, MINUTE
from services.support.settings import SupportSettings
from services.support.tables import desk_polls
from services.support.tickets.help_desks.apply_ticket import apply_ticket
from services.support.tickets.help_desks.desk_ticket import DeskOrganization, DeskTicket
from services.support.tickets.help_desks.organizations import store_organization
from services.support.tickets.help_desks.outcomes import RECENT_MS, note_outcomes, read_outcomes
from services.support.tickets.help_desks.registry import desks_in_use
from services.support.tickets.subscriptions.accepted_terms import local_zone
from services.support.tickets.ticket_events import get_ticket
from shared.calendar import day_start
from shared.database import Clock, upsert, write_transaction
from shared.database.leader_election import leadership
from shared.database.locks import POLLING_HELP_DESKS
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

_POLL_EVERY_S = 60.0
_STANDBY_S = 5.0
_FAILING_AFTER_MS = 10 * MINUTE
_UNCERTAIN = "uncertain."
"""`note_outcomes` records this prefix plus a ticket's number when staff should check that ticket."""


class DeskError(OperatorError):
    """A help desk refused a request, or its answer cannot be read. The message quotes no ticket."""


class DeskUnavailable(DeskError):
    """No request to the help desk can succeed at the moment."""


class TicketSource(Protocol):
    """The API of a help desk that is polled. Its constructor takes the settings and a function that sleeps
    for a number of seconds. Its methods raise DeskError."""

    url: str
    first_day: date | None
    """Import tickets from this day or from the first poll, whichever is earlier. None: the first poll."""

    def list_changes(self, cursor: str | None, since: int) -> tuple[list[str], str | None, bool]:
        """A page of the changed tickets that were created from `since` (ms) on: their numbers, the next
        cursor, and whether more pages follow."""

    def read_ticket(self, number: str) -> DeskTicket | None:
        """Reads the ticket's current state. Returns None if the help desk has no trace of the ticket."""

    def list_organizations(self) -> Iterator[DeskOrganization]:
        """All of the help desk's organizations, so that staff can match them to accounts in advance."""


async def poll_help_desks(
    engine: Engine, settings: SupportSettings, clock: Clock, may_ingest: asyncio.Event
) -> None:
    """Waits for `may_ingest`, then polls the help desks until cancelled. Database errors are raised."""
    stopped = threading.Event()

    def wait(seconds: float) -> None:
        if stopped.wait(seconds):
            raise asyncio.CancelledError

    polled = [desk for desk in desks_in_use(settings) if desk.is_polled]
    sources = {desk.name: desk.load("source").Source(settings, wait) for desk in polled}
    for desk, source in sources.items():  # tickets count from now, even if Kafka stays unreachable
        await asyncio.to_thread(_read_position, engine, settings, desk, source, clock())
    await may_ingest.wait()
    async with leadership(engine, POLLING_HELP_DESKS, _STANDBY_S, lambda: None):
        try:
            while True:
                for desk, source in sources.items():
                    await asyncio.to_thread(poll_desk, engine, settings, desk, source, clock)
                await asyncio.sleep(_POLL_EVERY_S)
        finally:
            stopped.set()


def poll_desk(
    engine: Engine, settings: SupportSettings, desk: str, source: TicketSource, clock: Clock
) -> None:
    """Applies a help desk's changed tickets. A failed ticket blocks no other; the next poll retries it."""

    def store(**values: object) -> None:
        with write_transaction(engine) as connection:
            connection.execute(
                update(desk_polls).filter_by(desk=desk, url=source.url, since=position.since).values(values)
            )

    position = _read_position(engine, settings, desk, source, clock())
    cursor, retries, has_more = position.cursor, position.retries, True
    failed: dict[str, str] = {}
    try:
        while has_more:
            numbers, cursor, has_more = source.list_changes(cursor, position.since)
            for number in dict.fromkeys([*numbers, *retries]):
                try:
                    if ticket := source.read_ticket(number):
                        with write_transaction(engine) as connection:
                            id, _ = apply_ticket(connection, settings, ticket, clock)
                            doubts = [_UNCERTAIN + number] if _is_uncertain(connection, id, ticket) else []
                            note_outcomes(connection, ticket.problems + doubts, clock(), desk)
                            failpoint("help_desk.applying")
                except DeskUnavailable:
                    raise
                except (DeskError, InvalidRequest, Conflict) as error:
                    failed[number] = f"ticket {number}: {error}"
            retries = []
            store(cursor=cursor, retries=list(failed))
        if clock() - position.listed_at >= DAY:
            for organization in source.list_organizations():
                with write_transaction(engine) as connection:
                    store_organization(connection, organization)
            store(listed_at=clock())
        problem = next(iter(failed.values()), "")
    except DeskError as error:
        problem = str(error)
    if problem:
        log.warning("support.help_desk.failed", desk=desk, problem=problem)
        store(problem=problem)
    else:
        store(problem="", complete_at=clock())


def _is_uncertain(connection: Connection, id: str | None, ticket: DeskTicket) -> bool:
    """Whether staff should check the ticket, whose id in Garant is `id`. Either its times depend on a guess
    at an author's role, or the desk now gives another time of receipt, which Garant cannot change."""
    if id is None or ticket.is_deleted:
        return ticket.is_uncertain
    row = get_ticket(connection, id)
    is_contradicted = row.origin == ticket.origin and row.received_at != ticket.received_at
    return row.status != "withdrawn" and (ticket.is_uncertain or is_contradicted)


def _read_position(
    engine: Engine, settings: SupportSettings, desk: str, source: TicketSource, now: int
) -> Row[Any]:
    """Returns the desk's row of `desk_polls`. Polling starts over if the source's URL has changed, or its
    `first_day` was moved back to before the imported period."""
    query = select(desk_polls).filter_by(desk=desk)
    with write_transaction(engine) as connection:
        row, day = connection.execute(query).one_or_none(), source.first_day
        since = row.since if row else now
        if day:
            since = min(since, day_start(day, local_zone(connection, settings)))
        if row is None or (row.url, row.since) != (source.url, since):
            start = {"cursor": None, "listed_at": 0, "complete_at": now, "problem": ""}
            upsert(
                connection,
                desk_polls,
                start | {"desk": desk, "url": source.url, "since": since, "retries": []},
            )
        return connection.execute(query).one()


def list_polls(connection: Connection, settings: SupportSettings, now: int) -> list[PollStatus]:
    """The polling status of each help desk in use. A desk is failing if no poll has succeeded for ten
    minutes. A desk that has never been polled successfully is failing as soon as it has a problem."""
    return [
        PollStatus(
            desk=desk.name,
            title=desk.title,
            since=row.since,
            complete_at=row.complete_at,
            problem=row.problem,
            is_failing=now - row.complete_at > _FAILING_AFTER_MS or bool(row.problem and not row.listed_at),
            uncertain_tickets=sorted(
                name.removeprefix(_UNCERTAIN)
                for name, at in read_outcomes(connection, desk.name).items()
                if name.startswith(_UNCERTAIN) and at > now - RECENT_MS
            ),
        )
        for desk in desks_in_use(settings)
        for row in connection.execute(select(desk_polls).filter_by(desk=desk.name))
    ]
