"""Support for the tests: an empty, migrated database of each kind, its API over a real socket, and emails
that come in."""

from __future__ import annotations

import itertools
import secrets
import zlib
from collections.abc import Sequence
from contextlib import AbstractContextManager
from datetime import date
from hashlib import sha256
from pathlib import Path
from typing import Any

import httpx2 as httpx
from sqlalchemy import Engine, Table, insert, select, update

from garant.client.support.contacts import Contact
from garant.events import Event
from garant.events.codec import decode_event
from garant.time import Instant, parse_instant
from services.support.api import build_api
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.mail.reading.threads import link_message
from services.support.people.contacts.contacts import put_contact
from services.support.settings import SupportSettings
from services.support.tables import (
    SUPPORT_DATABASE,
    messages,
    metadata,
    quotas,
    raw_messages,
    subscriptions,
    ticket_events,
    tickets,
)
from services.support.tickets.inbox.ingest_email import ingest_email
from services.support.tickets.inbox.store import HandledEmail
from shared.database import next_number, write_transaction
from tests.kit.api_server import serve_in_thread
from tests.kit.databases import KINDS, SetClock, migrated_database
from tests.kit.mail.servers import MailServer

__all__ = ["KINDS", "SetClock"]

OUR_ADDRESS = "support@garant.example"
OUR_SERVER = "mail.garant.example"
ANNA = "anna@demo.example"
"""A contact of account A-1, whose subscription is S-1."""
STAFF = "bea@garant.example"
MONDAY = "2026-11-23T10:00:00.000Z"
FRIDAY = "2026-11-27T09:00:00.000Z"
PERSON = {"account": "A-1", "addresses": ["emilie@example.ch"], "name": "Emilie Dupont", "language": "fr"}
"""The body of a request that puts a contact."""
TICKET = {"account": "A-1", "subscription": "S-1", "severity": "serious"}
"""The body of a request that opens a ticket."""
TOKEN = secrets.token_urlsafe()
_UIDS = itertools.count(1)
_CHILDREN_FIRST = metadata.sorted_tables[::-1]


def support_settings(**more: Any) -> SupportSettings:
    """Settings with which our mail server is believed."""
    return SupportSettings(authserv_id=OUR_SERVER, staff=STAFF, **more)


def mailbox_settings(server: MailServer) -> SupportSettings:
    """Settings with a mailbox that no other test has used."""
    address = server.new_user()
    return support_settings(
        address=address,
        received_hops=server.received_hops,
        auth_results_below_received=server.auth_results_below_received,
        imap_host=server.host,
        imap_port=server.imap_port,
        imap_user=address,
        imap_password=server.users[address],
        imap_tls="none",
        imap_poll_s=0.2,
    )


def support_database(kind: str, directory: Path) -> AbstractContextManager[Engine]:
    """An engine on a new database with support's empty tables."""
    return migrated_database(kind, directory, SUPPORT_DATABASE)


def empty_tables(engine: Engine) -> None:
    """Empty the database: a new one for each test takes a second where the machine is busy."""
    with write_transaction(engine) as connection:
        driver = connection.connection.driver_connection  # SQLAlchemy would take longer than the database
        for table in _CHILDREN_FIRST:
            driver.execute(f'DELETE FROM "{table.name}"')  # noqa: S608


def add_customers(engine: Engine, clock: SetClock) -> None:
    """Account A-1 with Anna and the subscription S-1 since 2025, account B-1 with Carla and S-2."""
    with write_transaction(engine) as connection:
        put_contact(connection, Contact("C-1", "A-1", (ANNA,), "Anna Rossi", "it"), clock)
        put_contact(connection, Contact("C-2", "B-1", ("carla@other.example",), "Carla", "de"), clock)
    add_subscription(engine)
    add_subscription(engine, "S-2", "B-1")


def add_subscription(engine: Engine, subscription: str = "S-1", account: str = "A-1") -> None:
    """A subscription that runs since New Year 2025."""
    with write_transaction(engine) as connection:
        connection.execute(
            insert(subscriptions).values(
                subscription=subscription, account=account, language="fr", starts_on=date(2025, 1, 1)
            )
        )


def add_quota(engine: Engine, subscription: str, used: int, included: int, warned: int | None = None) -> None:
    """What is used of the quota of 2026, in minutes."""
    with write_transaction(engine) as connection:
        connection.execute(
            insert(quotas).values(
                subscription=subscription,
                account="A-1",
                year_starts_on=date(2026, 1, 1),
                quota_minutes=included,
                used_minutes=used,
                warned=str(warned or ""),
            )
        )


def set_deadline(
    engine: Engine, ticket: str, due_at: str | None, at_risk_at: str | None, **values: Any
) -> None:
    """What the SLA service says of a ticket's first response."""
    row = {
        "deadline_revision": 1,
        "covered": True,
        "due_at": due_at and parse_instant(due_at),
        "at_risk_at": at_risk_at and parse_instant(at_risk_at),
        **values,
    }
    with write_transaction(engine) as connection:
        connection.execute(update(tickets).where(tickets.c.ticket == ticket).values(**row))


def store_email(
    engine: Engine,
    sender: str = "emilie@example.ch",
    subject: str = "Serveur en panne",
    text: str = "Rien ne va plus.",
    **values: Any,
) -> int:
    """Store an email as if it had come in, in quarantine unless `values` say otherwise; returns its
    number."""
    message_id = f"<{next(_UIDS)}@example.ch>"
    raw = (
        f"From: {values.get('sender_name', 'Emilie Dupont')} <{sender}>\r\n"
        f"To: {OUR_ADDRESS}\r\nSubject: {subject}\r\nMessage-ID: {message_id}\r\n\r\n{text}\r\n"
    ).encode()
    with write_transaction(engine) as connection:
        number = next_number(connection, "messages")
        row = {
            "message": number,
            "mailbox": "INBOX",
            "uidvalidity": 1,
            "uid": next(_UIDS),
            "raw_digest": sha256(raw).hexdigest(),
            "content_digest": sha256(raw + b"c").hexdigest(),
            "received_at": parse_instant("2026-11-27T08:15:00.000Z"),
            "ingested_at": parse_instant("2026-11-27T08:15:01.000Z"),
            "state": "quarantined",
            "reason": "our mail server did not verify the sender",
            "message_id": message_id,
            "sender": sender,
            "sender_name": "Emilie Dupont",
            "subject": subject,
            "text": text,
            "attachment_count": 0,
            "size": len(raw),
            **values,
        }
        connection.execute(insert(messages).values(**row))
        connection.execute(insert(raw_messages).values(message=number, data=zlib.compress(raw)))
        if row.get("ticket"):
            link_message(connection, message_id, row["ticket"])
    return number


def serve_api(
    engine: Engine, clock: SetClock, settings: SupportSettings | None = None
) -> AbstractContextManager[str]:
    """The API on a port of its own; yields its URL."""
    return serve_in_thread(build_api(engine, settings or SupportSettings(), TOKEN, clock, list, list))


def api_client(url: str) -> httpx.Client:
    """A client that shows the token."""
    return httpx.Client(
        base_url=url, headers={"Authorization": f"Bearer {TOKEN}"}, trust_env=False, timeout=60
    )


def open_ticket(http: httpx.Client, **more: Any) -> str:
    """Open a ticket by the API; returns its id."""
    response = http.post("/tickets", json={**TICKET, **more})
    assert response.status_code == 201, response.text
    return str(response.json()["ticket"])


def email(
    subject: str = "It is slow",
    text: str = "Please look.",
    *,
    sender: str = ANNA,
    message_id: str | None = "<1@demo.example>",
    verdict: str | None = None,
    to: str = OUR_ADDRESS,
    more: Sequence[str] = (),
) -> bytes:
    """An email as our server delivers it; `verdict` None: the sender's domain signed it."""
    domain = sender.rpartition("@")[2].strip(">")
    lines = [
        "Return-Path: <bounces@demo.example>",
        f"Authentication-Results: {OUR_SERVER}; {verdict or f'dkim=pass header.d={domain}'}",
        f"Received: from client by {OUR_SERVER} with ESMTP id 1; Mon, 23 Nov 2026 10:00:00 +0000",
        *more,
        f"From: {sender}",
        f"To: {to}",
        f"Subject: {subject}",
        *([f"Message-ID: {message_id}"] if message_id else []),
        "Date: Mon, 23 Nov 2026 09:59:00 +0000",
        "",
        text,
        "",
    ]
    return "\r\n".join(lines).encode()


class Inbox:
    """The support mailbox under test: what is put into it is taken in at once."""

    def __init__(self, engine: Engine, clock: SetClock, **more: Any) -> None:
        self.engine = engine
        self.clock = clock
        self.settings = support_settings(**more)
        self.uid = 0

    def receive(self, *emails: bytes, uidvalidity: int = 1) -> list[HandledEmail]:
        """The emails arrive now, one after the other; returns what became of those that are new."""
        ingested = []
        for raw in emails:
            self.uid += 1
            fetched = FetchedEmail(uidvalidity, self.uid, self.clock(), len(raw), raw)
            ingested.append(ingest_email(self.engine, self.settings, "test", fetched, self.clock))
        return [one for one in ingested if one is not None]

    def receive_one(self, raw: bytes) -> HandledEmail:
        """What became of one email."""
        (ingested,) = self.receive(raw)
        return ingested

    def wait(self, ms: int) -> None:
        """Let time pass."""
        self.clock.now = Instant(self.clock.now + ms)

    def events(self) -> list[Event]:
        """Every event that was recorded, in order."""
        with self.engine.connect() as connection:
            rows = connection.execute(select(ticket_events.c.event).order_by(ticket_events.c.sequence))
            return [decode_event(text.encode()) for text in rows.scalars()]

    def rows(self, table: Table) -> list[Any]:
        """The table as it is."""
        with self.engine.connect() as connection:
            return list(connection.execute(select(table)).all())
