"""Records tickets as of a past instant `at` (ms), for the demonstration's history.

The API has no such routes, so that no caller can forge when something was recorded.
"""

from __future__ import annotations

from pathlib import Path
from typing import Literal

from sqlalchemy import Engine, update

from garant import events
from garant.time import Instant
from services.support.email.imap.mailbox import FetchedEmail
from services.support.inbox.ingest_email import NO_UID, ingest_email
from services.support.notifications.ticket_news import HISTORY_MAILBOX
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE, outgoing_emails
from services.support.tickets.replies import answer_ticket
from services.support.tickets.ticket_commands import log_work
from services.support.tickets.ticket_events import lock_ticket, record_event
from shared.clock import fixed_clock
from shared.database import open_engine, write_transaction


def open_database(settings: SupportSettings, home: Path) -> Engine:
    """The database of the running service, for the functions below."""
    return open_engine(settings.engine_url(home), SUPPORT_DATABASE)


def receive_email(engine: Engine, settings: SupportSettings, raw: bytes, at: int) -> str | None:
    """Ingests an email as if the mail server had received it. Returns its ticket, if it has one."""
    fetched = FetchedEmail(0, NO_UID, Instant(at), len(raw), raw)
    handled = ingest_email(engine, settings, HISTORY_MAILBOX, fetched, fixed_clock(at))
    return handled.ticket if handled else None


def reply(engine: Engine, settings: SupportSettings, ticket: str, text: str, at: int) -> None:
    """Answers a ticket in the name of the current author. The email counts as sent then: in the outbox, it
    would seem to have been stuck ever since."""
    queued = update(outgoing_emails).filter_by(ticket=ticket, state="waiting")
    with write_transaction(engine) as connection:
        answer_ticket(connection, settings, ticket, text, fixed_clock(at))
        connection.execute(queued.values(state="accepted", sent_at=at, attempts=1, next_attempt_at=None))


def finish_ticket(
    engine: Engine,
    ticket: str,
    kind: events.TicketKind,
    work_minutes: int,
    state: Literal["open", "closed", "withdrawn"],
    at: Instant,
) -> None:
    """Records the kind, the work and the end of a ticket."""
    clock = fixed_clock(at)
    with write_transaction(engine) as connection:
        account = lock_ticket(connection, ticket).account
        if kind != "unclassified":
            record_event(connection, events.TicketClassified(account, ticket, kind, at), clock)
        if work_minutes:
            log_work(connection, ticket, None, work_minutes, at, clock)
        if state == "closed":
            record_event(connection, events.TicketClosed(account, ticket, at), clock)
        elif state == "withdrawn":
            record_event(connection, events.TicketWithdrawn(account, ticket, at), clock)
