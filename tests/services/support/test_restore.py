"""Support's database is restored beside a real broker, a real mail server and the SLA service."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Callable
from datetime import date
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from sqlalchemy import Engine

from cli.local.ports import free_port
from garant.client.support.contacts import Contact
from garant.events import SubscriptionStarted, TicketClassified, TicketClosed
from garant.money import Amount
from services.support import app
from services.support.consumer import read_positions
from services.support.people.contacts.contacts import put_contact
from services.support.tables import (
    SUPPORT_DATABASE,
    messages,
    outgoing_emails,
    positions,
    quotas,
    ticket_events,
    tickets,
    work_entries,
)
from services.support.tickets.requester import Requester
from services.support.tickets.ticket_commands import log_work
from services.support.tickets.ticket_events import NewTicket, open_ticket, record_event
from shared.database import migrate, open_engine, wall_clock, write_transaction
from shared.database.consumer_offsets import advance_offsets
from shared.kafka.connection import KafkaConnection
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import CREDITS, DEADLINES, QUOTA, REJECTED, TICKET_EVENTS
from tests.kit.mail.servers import MailServer
from tests.services.sla.kit.service import sla_service, values
from tests.services.support.kit.basics import mailbox_settings
from tests.services.support.kit.restoring import dump_tables, load_tables


async def test_an_answered_ticket_comes_back_as_it_was_and_nobody_hears_of_it_again(
    topics: KafkaSettings, mail: MailServer, tmp_path: Path
) -> None:
    customer, staff = mail.new_user(), mail.new_user()
    for address in (customer, staff):
        domain = address.partition("@")[2]
        mail.set_verdict(domain, f"dkim=pass header.d={domain}")
    settings = mailbox_settings(mail).model_copy(
        update={"port": free_port(), "smtp_host": mail.host, "smtp_port": mail.smtp_port, "staff": (staff,)}
    )
    engine = open_engine(settings.engine_url(tmp_path), SUPPORT_DATABASE)
    migrate(engine, SUPPORT_DATABASE)
    with write_transaction(engine) as connection:
        put_contact(connection, Contact("C-1", "A-1", (customer,), "Anna Rossi", "it"), wall_clock)
    subscription = SubscriptionStarted(
        "A-1", "S-1", "cloud", ("shop",), Amount(120_000), "CHF", "year", date(2026, 1, 1), "fr"
    )
    await publish_events(topics, [subscription], "/garant/test")

    def deliver(name: str, subject: str, sender: str = customer) -> None:
        top = (f"From: {sender}", f"To: {settings.address}", f"Subject: {subject}")
        raw = "\r\n".join([*top, f"Message-ID: <{name}@demo.example>", "", "Please look.", ""])
        mail.deliver(raw.encode(), sender, settings.address)

    def rows(table: Any) -> list[dict[str, Any]]:
        with engine.connect() as connection:
            return [dict(row) for row in connection.execute(table.select()).mappings()]

    def read_state() -> list[object]:
        # Staff may not have heard of the ticket yet. The reply's email is on no topic, so it is lost.
        ticket_rows = [row | {"is_news": False, "last_reply": None} for row in rows(tickets)]
        return [ticket_rows, *map(rows, (ticket_events, work_entries, quotas))]

    def read_topics() -> list[list[bytes]]:
        return [values(topics, one) for one in (TICKET_EVENTS, DEADLINES, QUOTA, CREDITS, REJECTED)]

    async with sla_service(topics) as sla:

        async def until(check: Callable[[], Any]) -> None:
            await sla.until(lambda: service.done() or check())
            assert not service.done(), service.exception()

        async def stop() -> None:
            signal.raise_signal(signal.SIGTERM)
            await service

        service = asyncio.create_task(app.serve(settings, topics, tmp_path))
        await until(lambda: any(name.startswith("subscription") for name in read_positions(engine)))
        await asyncio.to_thread(deliver, "old", "Before the dump", staff)
        await until(lambda: rows(messages))
        with write_transaction(engine) as connection:
            by_phone = NewTicket(Requester("A-1", None, "fr", None), "limited", wall_clock(), "api")
            open_ticket(connection, by_phone, wall_clock)
        dump = dump_tables(engine)

        await asyncio.to_thread(deliver, "first", "Export")
        await until(lambda: mail.messages(customer))
        await asyncio.to_thread(deliver, "more", "Re: Export [T-000002]")
        await asyncio.to_thread(deliver, "answer", "Re: Export [T-000002]", staff)
        await until(lambda: len(mail.messages(customer)) == 2)
        with write_transaction(engine) as connection:
            record_event(connection, TicketClassified("A-1", "T-000002", "account", wall_clock()), wall_clock)
            record_event(connection, TicketClosed("A-1", "T-000002", wall_clock()), wall_clock)
            log_work(connection, "T-000002", None, 30, None, wall_clock)
        await until(lambda: sum(row["used_minutes"] for row in rows(quotas)) == 30)
        await until(lambda: rows(tickets)[1]["response"] == "met")
        await stop()
        before, on_kafka = read_state(), await asyncio.to_thread(read_topics)

        load_tables(engine, dump)
        service = asyncio.create_task(app.serve(settings, topics, tmp_path))
        await until(lambda: len(rows(messages)) == 4 and read_state() == before)
        await stop()
    assert await asyncio.to_thread(read_topics) == on_kafka
    assert on_kafka[3:] == [[], []]
    assert [row for row in rows(outgoing_emails) if row["ticket"] == "T-000002"] == []
    assert len(mail.messages(customer)) == 2
    engine.dispose()


@pytest.mark.parametrize(("was_reached", "is_restored"), [(False, False), (True, False), (False, True)])
async def test_emails_wait_for_a_long_catch_up_but_not_for_an_absent_kafka(
    engine: Engine, monkeypatch: pytest.MonkeyPatch, was_reached: bool, is_restored: bool
) -> None:
    monkeypatch.setattr(app, "_WAIT_FOR_KAFKA_S", 0)
    with write_transaction(engine) as connection:
        advance_offsets(connection, positions, {"subscription.events/0": 1})
    kafka = KafkaConnection(KafkaSettings(bootstrap=f"127.0.0.1:{free_port()}"), "support")
    kafka.was_reached, may_ingest = was_reached, asyncio.Event()
    restores, must_wait = SimpleNamespace(is_restored=is_restored), was_reached or is_restored
    waiting = asyncio.create_task(app._wait_for_subscriptions(engine, kafka, None, restores, may_ingest))
    await asyncio.wait([waiting], timeout=1 if must_wait else None)
    assert may_ingest.is_set() != must_wait
    waiting.cancel()
