"""Watch the support mailbox and ingest every email that arrives. Only one instance watches at a time."""

from __future__ import annotations

import asyncio
from functools import partial

import structlog
from msgspec.structs import replace
from sqlalchemy import Engine

from services.support.mail.imap.mailbox import FetchedEmail, MailboxState, receive_emails
from services.support.mail.servers.refresh_tokens import keep_refresh_token
from services.support.settings import SupportSettings
from services.support.tickets.inbox.backlog.choose_emails import choose_emails, mailbox_name
from services.support.tickets.inbox.ingest_email import ingest_email
from services.support.tickets.inbox.store import read_position
from shared.database import WATCHING, Clock, read_transaction
from shared.database.leader_election import leadership

log = structlog.get_logger()

_STANDBY_S = 2.0


async def watch_mailbox(
    engine: Engine,
    settings: SupportSettings,
    clock: Clock,
    state: MailboxState,
    may_ingest: asyncio.Event,
) -> None:
    """Ingest the mailbox's emails until cancelled, once `may_ingest` is set and this instance is the leader.
    An unreachable mail server is retried. Database errors are raised."""
    mailbox = settings.mailbox()
    if mailbox is None:
        return
    mailbox = replace(mailbox, tokens=keep_refresh_token(mailbox.tokens, engine))
    name = mailbox_name(settings)

    def position(uidvalidity: int) -> int:
        with read_transaction(engine) as connection:
            return read_position(connection, name, uidvalidity)

    def ingest(email: FetchedEmail) -> None:
        ingest_email(engine, settings, name, email, clock)

    def stand_by() -> None:
        state.elsewhere = True

    await may_ingest.wait()
    async with leadership(engine, WATCHING, _STANDBY_S, stand_by):
        state.elsewhere = False
        log.info("support.mailbox.watching", mailbox=name)
        # Should the lock's connection break, another instance watches, too: what both read is stored once.
        await receive_emails(
            mailbox, position, ingest, state, partial(choose_emails, engine, settings, clock)
        )


def mailbox_problems(settings: SupportSettings, state: MailboxState, *, watched: bool) -> list[str]:
    """List the problems that keep emails from being ingested or authenticated, for /ready and the log.

    Set `watched` once this instance should be reading the mailbox. Nothing is reported about the mailbox
    while another instance reads it, because a new instance must be ready before the old one is stopped.
    """
    problems = []
    if settings.imap_host and watched and not (state.connected or state.elsewhere):
        problems.append(f"the mailbox cannot be read: {state.error or 'connecting'}")
    if not settings.verifies_senders() and settings.receives_email():
        problems.append(
            "every email waits in quarantine: GARANT_SUPPORT_AUTHSERV_ID does not say how our mail server "
            "signs what it verified"
        )
    return problems
