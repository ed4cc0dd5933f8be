"""Emails that arrive, and what staff decide about them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest
from sqlalchemy import Engine

from garant.events import TicketClosed
from services.support.tickets.inbox.email_commands import release_email
from services.support.tickets.ticket_events import record_event
from shared.database import write_transaction
from tests.services.support.kit.basics import MONDAY, Inbox, SetClock, add_customers, email, support_database

FORGED = "dkim=pass header.d=evil.example"


@pytest.fixture(scope="module")
def database(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Engine]:
    with support_database("sqlite", tmp_path_factory.mktemp("support")) as engine:
        yield engine


@pytest.fixture
def inbox(engine: Engine) -> Inbox:
    clock = SetClock(MONDAY)
    add_customers(engine, clock)
    return Inbox(engine, clock)


def close(inbox: Inbox, ticket: str = "T-000001") -> None:
    with write_transaction(inbox.engine) as connection:
        record_event(connection, TicketClosed("A-1", ticket, inbox.clock()), inbox.clock)


def release(inbox: Inbox, message: int, **whose: Any) -> str | None:
    with write_transaction(inbox.engine) as connection:
        return release_email(connection, inbox.settings, message, inbox.clock, **whose)[0]


def reply(subject: str = "Re: [T-000001]", number: int = 2, **more: Any) -> bytes:
    return email(subject, message_id=f"<{number}@demo.example>", **more)
