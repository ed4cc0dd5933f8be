"""The whole service beside a real broker, a real mail server and the SLA service: an email becomes a ticket,
its sender is told when to expect a response, and wrong records hold up nothing."""

from __future__ import annotations

import asyncio
import signal
from collections import Counter
from datetime import date
from email import message_from_bytes
from email.policy import default
from pathlib import Path
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import select

from cli.local.ports import free_port
from garant.client.support.contacts import Contact
from garant.events import JournalPosition, ResponseDue, SubscriptionStarted, TicketOpened, TicketUncovered
from garant.events.codec import decode_emitted_event, decode_event, encode
from garant.events.origin import ORIGIN
from garant.money import Amount
from services.support.app import serve
from services.support.mail.writing.translations import format_instant
from services.support.metrics import REGISTRY
from services.support.people.contacts.contacts import put_contact
from services.support.tables import SUPPORT_DATABASE, messages, outgoing_emails, tickets
from shared.database import migrate, open_engine, wall_clock, write_transaction
from shared.kafka.blocking_reader import read_topic
from shared.kafka.cloudevents import DEAD_LETTER_REASON
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS, DEADLINES, QUOTA, TERMS_EVENTS, TICKET_EVENTS
from tests.deploy.observability.collector import Collector, collector
from tests.kit.mail.servers import BOUNCING_DOMAIN, MailServer
from tests.kit.ordered_producer import ordered_producer
from tests.services.sla.kit.service import sla_service
from tests.services.support.kit.basics import mailbox_settings

__all__ = ["collector"]  # a fixture


def publish_wrong_records(kafka: KafkaSettings) -> None:
    """Publish two records that do not belong on their topic, and an event that the SLA service rejects."""
    misplaced = TicketUncovered("A-1", "T-1", JournalPosition(0, 10, 0, "00"))
    producer = ordered_producer(kafka.bootstrap)
    for value in (b"no json", encode(misplaced)):
        producer.send(kafka.topic(QUOTA), key=b"A-1", value=value)
    producer.send(kafka.topic(TERMS_EVENTS), value=b'{"type":"TermsSung"}')
    producer.close()


def count_dead_letters() -> float:
    labels = {"topic": QUOTA.name, "result": "dead"}
    return REGISTRY.get_sample_value("garant_support_records_total", labels) or 0.0


async def test_an_email_opens_a_ticket_and_its_deadline_reaches_the_sender(
    topics: KafkaSettings,
    mail: MailServer,
    bounces: None,
    collector: Collector,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    customer, staff, stranger = mail.new_user(), mail.new_user(), f"zoe@{BOUNCING_DOMAIN}"
    opened = {"state": "opened"}
    opened_before = REGISTRY.get_sample_value("garant_support_emails_received_total", opened) or 0.0
    dead_before = count_dead_letters()
    for domain in ("demo.example", BOUNCING_DOMAIN):
        mail.set_verdict(domain, f"dkim=pass header.d={domain}")
    settings = mailbox_settings(mail).model_copy(
        update={"port": free_port(), "smtp_host": mail.host, "smtp_port": mail.smtp_port, "staff": (staff,)}
    )
    engine = open_engine(settings.engine_url(tmp_path), SUPPORT_DATABASE)
    migrate(engine, SUPPORT_DATABASE)
    with write_transaction(engine) as connection:
        put_contact(connection, Contact("C-1", "A-1", (customer,), "Anna Rossi", "it"), wall_clock)

    def deliver(subject: str, *headers: str, sender: str = customer) -> None:
        top = (f"From: {sender}", f"To: {settings.address}", f"Subject: {subject}", *headers)
        raw = "\r\n".join([*top, f"Message-ID: <{subject}@demo.example>", "", "Please look.", ""])
        mail.deliver(raw.encode(), sender, settings.address)

    def rows(table: Any) -> list[Any]:
        with engine.connect() as connection:
            return list(connection.execute(select(table)).all())

    await asyncio.to_thread(deliver, "slow")  # it waits until its subscription is known
    subscription = SubscriptionStarted(
        "A-1", "S-1", "cloud", ("shop",), Amount(120_000), "CHF", "year", date(2026, 1, 1), "fr"
    )
    await publish_events(topics, [subscription], "/garant/test")
    await asyncio.to_thread(publish_wrong_records, topics)
    service = asyncio.create_task(serve(settings, topics, tmp_path))
    async with sla_service(topics) as sla:

        async def until(check: Any) -> Any:
            result = await sla.until(lambda: service.done() or check())
            assert not service.done(), service.exception()
            return result

        (received,) = await until(lambda: mail.messages(customer))
        await until(lambda: count_dead_letters() == dead_before + 2)
        acknowledgement: Any = message_from_bytes(received.raw, policy=default)
        answers = (f"In-Reply-To: {acknowledgement['Message-ID']}",)
        for subject, headers in (("away", (*answers, "Auto-Submitted: auto-replied")), ("more", answers)):
            await asyncio.to_thread(deliver, subject, *headers)
        await asyncio.to_thread(deliver, "strange", sender=stranger)
        expected = {"opened": 2, "automatic": 1, "joined": 1, "bounce": 1}
        await until(lambda: Counter(row.state for row in rows(messages)) == expected)
        await until(lambda: [one for one in mail.messages(staff) if b"T-000002" in one.raw])
        consumed, *_ = await until(lambda: collector.find("consume ResponseDue"))
        trace = await until(lambda: collector.find_complete_trace(consumed))
        metrics = await asyncio.to_thread(
            httpx.get, f"http://127.0.0.1:{settings.port}/metrics", trust_env=False, timeout=60
        )
        signal.raise_signal(signal.SIGTERM)
        await service

    assert [span.name for span in trace] == [
        "consume ResponseDue",
        "publish ResponseDue",
        "publish entry TicketOpened",
        "publish TicketOpened",
    ]
    assert consumed.attributes["garant.acknowledgement"] == "written"
    records = sorted(read_topic(topics, TICKET_EVENTS), key=lambda record: record.headers[ORIGIN])
    event = decode_event(records[0].value or b"")
    assert isinstance(event, TicketOpened)
    assert (len(records), event.account, event.subscription) == (2, "A-1", "S-1")
    assert records[0].headers[ORIGIN] == "support.outbox/0/1/0"
    dead = list(read_topic(topics, DEAD_LETTERS))
    assert [record.headers[ORIGIN].split("/")[0] for record in dead] == ["sla.quota", "sla.quota"]
    assert "does not belong on" in dead[1].headers[DEAD_LETTER_REASON]
    values = dict.fromkeys(record.value or b"" for record in read_topic(topics, DEADLINES))
    emitted = [decode_emitted_event(value) for value in values]
    (deadline,) = [event for event in emitted if isinstance(event, ResponseDue)]
    text = " ".join(acknowledgement.get_body(("plain",)).get_content().split())
    assert format_instant(deadline.due_at, "Europe/Zurich", "it").replace("\xa0", " ") in text
    assert acknowledgement["In-Reply-To"] == "<slow@demo.example>"
    assert {row.id: row.state for row in rows(outgoing_emails) if row.purpose != "alert"} == {
        "ticket/T-000001/acknowledgement": "accepted",
        "ticket/T-000002/uncovered": "bounced",
    }
    assert len(rows(tickets)) == 2
    assert f'garant_support_emails_received_total{{state="opened"}} {opened_before + 2}' in metrics.text
    logged = capsys.readouterr().out + repr(collector.spans)
    assert "support.email.ingested" in logged
    assert not [one for one in (customer, "Anna", "zoe", "Please look", "slow") if one in logged]
    engine.dispose()
