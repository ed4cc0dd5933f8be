"""Emails that our own mail server delivers by SMTP and LMTP: accepted once they are committed, and left
with it while they cannot be."""

from __future__ import annotations

import asyncio
import smtplib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import Engine, select

from cli.local.ports import free_port
from garant.time import parse_instant
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE, messages, tickets
from shared.database import open_engine
from tests.kit.databases import SetClock
from tests.services.support.kit.basics import (
    MONDAY,
    OUR_ADDRESS,
    add_customers,
    email,
    support_database,
    support_settings,
)
from tests.services.support.kit.mail_intake import NOON, running

SENDER = "bounces@demo.example"
RAW = email().partition(b"\r\n")[2]
"""An email without the Return-Path that the server adds."""


@pytest.fixture(scope="module")
def database(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Engine]:
    with support_database("sqlite", tmp_path_factory.mktemp("support")) as engine:
        yield engine


@pytest.fixture
def engine(engine: Engine) -> Engine:
    add_customers(engine, SetClock())
    return engine


@pytest.fixture
def settings() -> SupportSettings:
    return support_settings(
        smtp_listen_port=free_port(), lmtp_listen_port=free_port(), max_message_bytes=100_000
    )


async def send(
    port: int,
    raw: bytes = RAW,
    sender: str = SENDER,
    to: tuple[str, ...] = (OUR_ADDRESS,),
    *,
    lmtp: bool = False,
) -> dict[str, tuple[int, bytes]]:
    """Hand the email over; returns the recipients that were refused while others were not."""

    def send_in_thread() -> dict[str, tuple[int, bytes]]:
        with (smtplib.LMTP if lmtp else smtplib.SMTP)("127.0.0.1", port, timeout=60) as client:
            return client.sendmail(sender, to, raw)

    return await asyncio.to_thread(send_in_thread)


def rows(engine: Engine, table: Any = messages) -> list[Any]:
    with engine.connect() as connection:
        return list(connection.execute(select(table)).all())


async def test_an_accepted_email_is_committed_and_counts_from_when_our_server_received_it(
    engine: Engine, settings: SupportSettings
) -> None:
    async with running(engine, settings):
        await send(settings.smtp_listen_port)
        (row,) = rows(engine)
        await send(settings.lmtp_listen_port, lmtp=True)
    assert (row.state, row.uid, row.received_at) == ("opened", 1, parse_instant(MONDAY))
    assert [one.state for one in rows(engine)] == ["opened", "repeat"]


@pytest.mark.parametrize(
    "date", ["nonsense", "Mon, 23 Nov 2099 10:00:00 +0000", "Mon, 2 Nov 2026 10:00:00 +0000"]
)
async def test_an_implausible_time_of_receipt_counts_as_now(
    engine: Engine, settings: SupportSettings, date: str
) -> None:
    raw = RAW.replace(b"Mon, 23 Nov 2026 10:00:00 +0000\r\nFrom", date.encode() + b"\r\nFrom")
    async with running(engine, settings):
        await send(settings.smtp_listen_port, raw)
    assert rows(engine)[0].received_at == parse_instant(NOON)


@pytest.mark.parametrize("lmtp", [False, True])
async def test_an_email_that_cannot_be_committed_stays_with_our_server(
    engine: Engine, settings: SupportSettings, lmtp: bool, tmp_path: Path
) -> None:
    port = settings.lmtp_listen_port if lmtp else settings.smtp_listen_port
    broken = open_engine(f"sqlite:///{tmp_path / 'empty.db'}", SUPPORT_DATABASE)
    for where, ready in ((broken, True), (engine, False)):
        async with running(where, settings, ready=ready):
            with pytest.raises(smtplib.SMTPDataError) as refused:
                await send(port, lmtp=lmtp)
        assert refused.value.smtp_code == 451
    assert rows(engine) == []
    broken.dispose()


async def test_an_email_that_is_too_large_is_refused_for_good(
    engine: Engine, settings: SupportSettings
) -> None:
    async with running(engine, settings):
        with pytest.raises(smtplib.SMTPResponseException) as refused:
            await send(settings.smtp_listen_port, RAW + b"x" * 140_000)
    assert refused.value.smtp_code == 552


async def test_without_a_return_path_a_contacts_email_opens_a_ticket_and_a_strangers_is_a_bounce(
    engine: Engine, settings: SupportSettings
) -> None:
    async with running(engine, settings):
        for raw in (RAW, RAW.replace(b"From: anna@", b"From: zoe@")):
            await send(settings.smtp_listen_port, raw, sender="")
    assert [row.state for row in rows(engine)] == ["opened", "automatic"]


async def test_the_envelope_may_name_the_severity_and_lmtp_accepts_one_recipient_at_a_time(
    engine: Engine, settings: SupportSettings
) -> None:
    async with running(engine, settings):
        to = ("support+down@garant.example", "other@garant.example")
        refused = await send(settings.lmtp_listen_port, to=to, lmtp=True)
    assert refused["other@garant.example"][0] == 452
    assert [ticket.severity for ticket in rows(engine, tickets)] == ["down"]


async def test_lines_that_are_longer_than_any_standard_allows_are_accepted(
    engine: Engine, settings: SupportSettings
) -> None:
    async with running(engine, settings):
        await send(settings.smtp_listen_port, RAW + b"y" * 50_000 + b"\r\n")
    assert rows(engine)[0].state == "opened"
