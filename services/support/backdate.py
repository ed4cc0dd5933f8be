"""Records tickets with a time in the past (`at`, in ms), to create the history of the demo.

The API has no routes for this, so that no caller can forge the time at which something was recorded.
"""

from __future__ import annotations

from pathlib import Path
from typing import Literal

from sqlalchemy import Engine, update

from garant import events
from garant.time import Instant
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.notifications.ticket_news import HISTORY_MAILBOX
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE, outgoing_emails
from services.support.tickets.inbox.ingest_email import NO_UID, ingest_email
from services.support.tickets.replies import answer_ticket
from services.support.tickets.ticket_commands import log_work
from services.support.tickets.ticket_events import lock_ticket, record_event
from shared.clock import fixed_clock
from shared.database import open_engine, write_transaction


def open_database(settings: SupportSettings, home: Path) -> Engine:
    return open_engine(settings.engine_url(home), SUPPORT_DATABASE)


def receive_email(engine: Engine, settings: SupportSettings, raw: bytes, at: int) -> str | None:
    """Ingests an email as if it had been received at `at` (ms). Returns the id of its ticket, or None."""
    fetched = FetchedEmail(0, NO_UID, Instant(at), len(raw), raw)
    handled = ingest_email(engine, settings, HISTORY_MAILBOX, fetched, fixed_clock(at))
    return handled.ticket if handled else None


def reply(engine: Engine, settings: SupportSettings, ticket: str, text: str, at: int) -> None:
    """Answers a ticket at `at` (ms) as the current author. The email is marked as sent at that time, because
    it would otherwise appear to have been stuck in the outbox ever since."""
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
    """Classifies a ticket, logs work on it, and closes or withdraws it unless `state` is "open"."""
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
