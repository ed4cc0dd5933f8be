"""Runs the mailbox's watcher and the SMTP server."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from sqlalchemy import Engine, select

from services.support.mail.imap.mailbox import MailboxState
from services.support.settings import SupportSettings
from services.support.tables import messages
from services.support.tickets.inbox.smtp_server import start_smtp_servers
from services.support.tickets.inbox.watch_mailbox import watch_mailbox
from shared.database import wall_clock
from tests.kit.databases import SetClock
from tests.kit.mail.servers import MailServer
from tests.kit.waiting import WITHIN_S
from tests.services.support.kit.basics import ANNA, OUR_SERVER


@asynccontextmanager
async def watching(engine: Engine, settings: SupportSettings) -> AsyncIterator[MailboxState]:
    """The mailbox is read for as long as the block lasts."""
    state, may_ingest = MailboxState(), asyncio.Event()
    may_ingest.set()
    task = asyncio.create_task(watch_mailbox(engine, settings, wall_clock, state, may_ingest))
    try:
        yield state
        assert not task.done(), task.exception()
    finally:
        task.cancel()
        await asyncio.wait({task}, timeout=WITHIN_S)


def email(name: str, *headers: str, body: str = "Please look.") -> bytes:
    top = (f"From: {ANNA}", f"Subject: {name}", f"Message-ID: <{name}@demo.example>", *headers)
    return "\r\n".join([*top, "", body, ""]).encode()


def append(server: MailServer, settings: SupportSettings, *emails: bytes) -> None:
    """Put emails into the mailbox as our server would have delivered them."""
    headers = [f"Authentication-Results: {OUR_SERVER}; dkim=pass header.d=demo.example\r\n"]
    headers += [f"Received: from x by {OUR_SERVER}; now\r\n"] * settings.received_hops
    with server.imap(settings.address) as client:
        for raw in emails:
            client.append("INBOX", "".join(headers).encode() + raw)


def rows(engine: Engine) -> list[Any]:
    with engine.connect() as connection:
        return list(connection.execute(select(messages).order_by(messages.c.message)).all())


NOON = "2026-11-23T12:00:00.000Z"


@asynccontextmanager
async def running(engine: Engine, settings: SupportSettings, *, ready: bool = True) -> AsyncIterator[None]:
    """Both servers; until support is `ready` they ask to try again later."""
    may_ingest = asyncio.Event()
    if ready:
        may_ingest.set()
    servers = await start_smtp_servers(engine, settings, SetClock(NOON), may_ingest)
    try:
        yield
    finally:
        for server in servers:
            server.close()
