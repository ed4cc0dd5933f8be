"""Support reads a real mailbox: each email is ingested once whatever happens, and none holds up those behind
it."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from sqlalchemy import Engine

from cli.local.ports import free_port
from services.support.mail.imap.mailbox import MailboxState
from services.support.settings import SupportSettings
from services.support.tickets.inbox.watch_mailbox import mailbox_problems
from shared.database import wall_clock
from tests.kit.databases import KINDS, SetClock
from tests.kit.fixture_types import StartMail
from tests.kit.mail.servers import MailServer
from tests.kit.waiting import until
from tests.services.support.kit.basics import (
    ANNA,
    OUR_SERVER,
    add_customers,
    mailbox_settings,
    support_database,
    support_settings,
)
from tests.services.support.kit.mail_intake import append, email, rows, watching


@pytest.fixture(scope="module")
def database(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Engine]:
    with support_database("sqlite", tmp_path_factory.mktemp("support")) as engine:
        yield engine


@pytest.fixture
def engine(engine: Engine) -> Engine:
    add_customers(engine, SetClock())
    return engine


def states(engine: Engine) -> list[str]:
    return [row.state for row in rows(engine)]


async def test_emails_there_before_and_after_open_tickets_once_also_when_the_mailbox_is_recreated(
    mail: MailServer, engine: Engine
) -> None:
    settings, before = mailbox_settings(mail), wall_clock()
    append(mail, settings, email("a"))
    async with watching(engine, settings) as state:
        await until(lambda: states(engine) == ["opened"])
        append(mail, settings, email("b"))
        await until(lambda: states(engine) == ["opened"] * 2)
        assert mailbox_problems(settings, state, watched=True) == []
    received = [row.received_at for row in rows(engine)]
    assert all(before - 1_000 <= at <= wall_clock() for at in received)  # INTERNALDATE has whole seconds
    async with watching(engine, settings) as state:
        await until(lambda: state.connected)
        await asyncio.to_thread(mail.recreate_mailbox, settings.address)
        await until(lambda: states(engine)[2:] == ["repeat"] * 2)


async def test_our_own_mail_server_is_believed_and_what_a_sender_wrote_in_its_name_is_not(
    mail: MailServer, engine: Engine
) -> None:
    settings = mailbox_settings(mail)
    mail.set_verdict("demo.example", "dkim=pass header.d=demo.example")
    mail.set_verdict("evil.example", "spf=pass smtp.mailfrom=evil.example")
    forged = f"Authentication-Results: {OUR_SERVER}; dkim=pass header.d=demo.example"
    mail.deliver(email("forged", forged), "mallory@evil.example", settings.address)
    mail.deliver(email("true"), ANNA, settings.address)
    async with watching(engine, settings):
        await until(lambda: len(rows(engine)) == 2)
    assert {row.subject: row.state for row in rows(engine)} == {"forged": "quarantined", "true": "opened"}


async def test_a_mail_server_that_goes_away_is_reported_and_read_again_once_it_is_back(
    start_mail: StartMail, engine: Engine
) -> None:
    server = start_mail()
    settings = mailbox_settings(server)
    async with watching(engine, settings) as state:
        await until(lambda: state.connected)
        await asyncio.to_thread(server.stop)
        await until(lambda: mailbox_problems(settings, state, watched=True))
        assert "mailbox cannot be read" in mailbox_problems(settings, state, watched=True)[0]
        server.start()  # in this thread: the server ends with the thread that started it
        await until(lambda: state.connected)
        append(server, settings, email("after"))
        await until(lambda: states(engine) == ["opened"])


def test_without_the_name_of_our_mail_server_readiness_says_that_every_email_waits() -> None:
    settings = SupportSettings(imap_host="mail.example")
    (problem,) = mailbox_problems(settings, MailboxState(connected=True), watched=True)
    assert "GARANT_SUPPORT_AUTHSERV_ID" in problem


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_killed_at_any_step_each_email_is_ingested_exactly_once(kind: str, tmp_path: Path) -> None:
    with support_database(kind, tmp_path) as engine:
        add_customers(engine, SetClock())
        url = engine.url.render_as_string(hide_password=False)
        command = [sys.executable, "-m", "tests.services.support.kit.killed_ingestion", url]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stderr
        assert int(done.stdout) >= 15  # each statement, the commit and what is after it
        assert [(row.state, row.ticket) for row in rows(engine)] == [
            ("opened", "T-000001"),
            ("repeat", "T-000001"),
            ("joined", "T-000001"),
        ]


@pytest.mark.needs("postgresql")
async def test_an_instance_that_waits_while_another_reads_the_mailbox_is_ready(tmp_path: Path) -> None:
    """Else a rolling update would never end: the new one would wait for the old one, and be waited for."""
    settings = support_settings(imap_host="127.0.0.1", imap_port=free_port(), imap_tls="none")
    with support_database("postgresql", tmp_path) as engine:
        async with watching(engine, settings) as first:
            await until(lambda: first.error is not None)  # it is its turn, and there is no server
            async with watching(engine, settings) as second:
                await until(lambda: second.elsewhere)
                assert mailbox_problems(settings, second, watched=True) == []
                assert "cannot be read" in mailbox_problems(settings, first, watched=True)[0]
