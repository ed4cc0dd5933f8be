"""The support service, to be killed: emails, events and notifications come in, and what must hold of them
after."""

from __future__ import annotations

import re
import secrets
import shutil
import smtplib
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

import httpx2 as httpx
from kafka import KafkaConsumer, TopicPartition
from sqlalchemy import Engine, delete, func, select

from cli.local.ports import HOST, free_port
from garant import events
from garant.events import JournalPosition
from garant.events.codec import decode_event, encode
from garant.events.origin import ORIGIN
from garant.time import DAY, HOUR, Instant
from services.support.notifications.pending_notifications import ensure_notifications_start
from services.support.tables import (
    SUPPORT_DATABASE,
    messages,
    notifications,
    outbox,
    outgoing_emails,
    subscriptions,
    tickets,
)
from shared.database import migrate, open_engine, wall_clock, write_transaction
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS, DEADLINES, SUBSCRIPTION_EVENTS, TICKET_EVENTS, TOPIC_OF, Topic
from tests.kit.broker import delete_topics
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import MailServer
from tests.kit.ordered_producer import ordered_producer
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.billing.kit.basics import SetClock, started
from tests.services.support.kit.basics import ANNA, OUR_SERVER, add_customers
from tests.services.support.kit.status_emails import notification
from tests.system.faults.garant_processes import GarantProcess, process_starter
from tests.system.faults.service_environment import (
    Storage,
    create_topics,
    kafka_environment,
    wait_for_death,
    wait_until,
)

TOKEN = secrets.token_urlsafe()
STAFF = "staff@garant.example"


class Servers(NamedTuple):
    """What the services of several tests share: Kafka's address, a server for our mailboxes, and the relay
    that takes our emails."""

    kafka: str
    mail: MailServer
    relay: Relay


class SlaService:
    """Publishes when the response to each ticket is due, in the order of the log, and what else it is
    given."""

    def __init__(self, kafka: KafkaSettings) -> None:
        self._kafka = kafka
        self._producer = ordered_producer(kafka.bootstrap)
        self._published: list[events.EmittedEvent] = []
        self._lock = threading.Lock()
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._answer_tickets, daemon=True)
        self._thread.start()

    def publish(self, make_event: Callable[[JournalPosition], events.EmittedEvent]) -> None:
        """Publish the event that follows from the next journal entry."""
        with self._lock:
            self._published.append(make_event(JournalPosition(0, len(self._published), 0, "00")))
            self._send(self._published[-1])

    def publish_again(self) -> None:
        """Publish everything again in the same bytes, as after a crash."""
        with self._lock:
            for event in self._published:
                self._send(event)

    def close(self) -> None:
        self._is_over.set()
        self._thread.join(WITHIN_S)
        self._producer.close()

    def _send(self, event: events.EmittedEvent) -> None:
        topic, account = self._kafka.topic(TOPIC_OF[type(event)]), getattr(event, "account", "")
        self._producer.send(topic, key=account.encode(), value=encode(event)).get(WITHIN_S)

    def _answer_tickets(self) -> None:
        consumer = KafkaConsumer(bootstrap_servers=self._kafka.bootstrap, enable_auto_commit=False)
        partition = TopicPartition(self._kafka.topic(TICKET_EVENTS), 0)
        consumer.assign([partition])
        consumer.seek(partition, 0)
        known = set[str]()
        while not self._is_over.is_set():
            for records in consumer.poll(timeout_ms=100).values():
                for event in (decode_event(record.value) for record in records):
                    if isinstance(event, events.TicketOpened) and event.ticket not in known:
                        known.add(event.ticket)
                        self.publish(lambda journal, event=event: due(event, journal))
        consumer.close()


def due(ticket: events.TicketOpened, journal: JournalPosition) -> events.ResponseDue:
    """The response to the ticket is due after four hours."""
    at, subscription = Instant(ticket.received_at + 4 * HOUR), ticket.subscription or ""
    return events.ResponseDue(
        ticket.account, subscription, ticket.ticket, 1, ticket.severity, at, at, "2023-02-02", journal
    )


class Retries:
    """Hands things over one after the other, each again until it was accepted, as a mail server's queue
    does."""

    def __init__(self, deliver: Callable[[bytes], None]) -> None:
        self._deliver = deliver
        self._waiting: list[bytes] = []
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def add(self, one: bytes) -> None:
        self._waiting.append(one)

    def is_empty(self) -> bool:
        return not self._waiting

    def close(self) -> None:
        self._is_over.set()
        self._thread.join(WITHIN_S)

    def _run(self) -> None:
        while not self._is_over.wait(0.05):
            while self._waiting and not self._is_over.is_set():
                try:
                    self._deliver(self._waiting[0])
                except OSError, smtplib.SMTPException, httpx.HTTPError:
                    self._is_over.wait(0.2)
                else:
                    self._waiting.pop(0)


class SupportService:
    """One installation: emails come into its mailbox and by LMTP, notifications from the status page, events
    from the SLA service; emails leave through the relay."""

    def __init__(self, servers: Servers, address: str, storage: Storage) -> None:
        self.servers, self.address = servers, address
        self.kafka = create_topics(servers.kafka)
        self.engine = open_engine(
            storage.url or f"sqlite:///{storage.folder / 'support.db'}", SUPPORT_DATABASE
        )
        self.log = storage.home / "support.log"
        self.process: GarantProcess | None = None
        self.emails: list[str] = []
        """The subjects of the emails that came in."""
        self.notifications = 0
        self.quota_warnings = 0
        """They stay pending, because they wait a quarter of an hour for corrections."""
        self.undecodable = 0
        self._deaths = Counter[str]()
        """How often the service died between the relay's answer about an email and storing it."""
        self._earlier = len(servers.relay.accepted)
        self._port, self._lmtp_port = free_port(), free_port()
        self.sla = SlaService(self.kafka)
        self._mail_queue, self._status_page = Retries(self._deliver), Retries(self._notify_subscribers)
        mail, relay = servers.mail, servers.relay
        settings = {
            **{"PORT": self._port, "TOKEN": TOKEN, "ADDRESS": address, "STAFF": STAFF},
            **{"IMAP_HOST": mail.host, "IMAP_PORT": mail.imap_port, "IMAP_TLS": "none", "IMAP_POLL_S": 2},
            **{"IMAP_PASSWORD": mail.users[address], "LMTP_LISTEN_PORT": self._lmtp_port},
            **{"SMTP_HOST": relay.host, "SMTP_PORT": relay.port, "AUTHSERV_ID": OUR_SERVER},
            **{"ACKNOWLEDGEMENTS_PER_HOUR": 1_000, "TICKETS_PER_HOUR": 100_000},
        }
        self._environment = {
            **kafka_environment(self.kafka),
            **storage.environment("SUPPORT"),
            **{f"GARANT_SUPPORT_{name}": str(value) for name, value in settings.items()},
        }

    def start(self, failpoint: str = "") -> GarantProcess:
        """Start the service, armed with a failpoint if one is named."""
        environment = {**self._environment, "GARANT_FAILPOINTS": failpoint}
        self.process = process_starter().start(["run", "support"], environment, self.log)
        return self.process

    def die_at(self, failpoint: str) -> None:
        """Start the service to die at the failpoint, and wait for that."""
        self.sla.publish_again()
        wait_for_death(self.start(failpoint), failpoint, self.describe)
        self.note_death()

    def note_death(self) -> None:
        """Note which emails the relay has accepted without the service having stored it: they are sent
        again."""
        relay = self.servers.relay  # it may still be reading what the dead process sent
        eventually(lambda: not any(self._is_ours(sender) for sender in relay.receiving))
        waiting = select(outgoing_emails.c.message_id).where(outgoing_emails.c.state == "waiting")
        with self.engine.connect() as connection:
            unstored = set(connection.scalars(waiting))
        sent = self.sent()
        self._deaths.update(
            message_id for message_id in unstored if sent[message_id] > self._deaths[message_id]
        )

    def receive(self, subject: str, text: str = "Please look.") -> None:
        """Put an email into the mailbox, and send another one by LMTP."""
        self.emails += [subject, f"{subject}-by-lmtp"]
        with self.servers.mail.imap(self.address) as client:
            client.append("INBOX", incoming_email(subject, self.address, text))
        self._mail_queue.add(incoming_email(f"{subject}-by-lmtp", self.address, text))

    def notify(self) -> None:
        """Cause a notification to a customer, one to staff, and one to a subscriber of the status page.
        Between the events that cause them is a record that cannot be decoded."""
        number = self.notifications
        year, late = datetime.now(UTC).date() - timedelta(days=1), Instant(wall_clock() - DAY)
        self.sla.publish(
            lambda journal: events.QuotaWarned("A-1", f"S-{number}", year, 75, 405, 540, journal)
        )
        self.publish(DEADLINES, b"no json")
        self.undecodable += 1
        self.sla.publish(lambda journal: events.ResponseMissed("A-1", "S-1", f"LATE-{number}", late, journal))
        self._status_page.add(str(number).encode())
        self.notifications += 2
        self.quota_warnings += 1

    def publish(self, topic: Topic, value: bytes) -> None:
        """Publish a record."""
        producer = ordered_producer(self.kafka.bootstrap)
        producer.send(self.kafka.topic(topic), key=b"A-1", value=value).get(WITHIN_S)
        producer.close()

    def sent(self) -> Counter[str]:
        """How often the relay accepted each of our emails, by Message-ID."""
        return Counter(
            email.message_id
            for email in self.servers.relay.accepted[self._earlier :]
            if self._is_ours(email.mail_from)
        )

    def _is_ours(self, sender: str) -> bool:
        """Whether an email is ours: each has a return address of its own, NAME+TOKEN@DOMAIN."""
        return re.sub(r"\+\w+@", "@", sender) == self.address

    def is_done(self) -> bool:
        """Whether everything that came in has been dealt with."""
        accepted = (outgoing_emails.c.state == "accepted") & (outgoing_emails.c.purpose != "alert")
        return (
            self._mail_queue.is_empty()
            and self._status_page.is_empty()
            and count_rows(self.engine, tickets) == len(self.emails)
            and count_rows(self.engine, outgoing_emails, accepted) == len(self.emails) + self.notifications
            and count_rows(self.engine, notifications, notifications.c.kind == "quota") == self.quota_warnings
            and count_rows(self.engine, outbox, outbox.c.sent_at.is_(None)) == 0
        )

    def finish(self) -> None:
        """Start the service without a failpoint, and let it do everything that is to be done."""
        self.sla.publish_again()
        process = self.start()
        wait_until(self.is_done, process, self.describe)
        time.sleep(0.7)  # for what would be too much
        assert process.poll() is None, self.describe()

    def describe(self) -> str:
        """What the database and the log say, for the message of a test that fails."""
        c = outgoing_emails.c
        with self.engine.connect() as connection:
            received = connection.execute(select(messages.c.subject, messages.c.state)).all()
            sent = connection.execute(select(c.id, c.state, c.reason)).all()
        log = self.log.read_text()[-3_000:] if self.log.exists() else ""
        return f"{len(self.emails)} emails expected; received {received}; sent {sent}\n{log}"

    def check(self) -> None:
        """Each email that came in is one ticket with one event and one acknowledgement. Each email of ours
        was sent once, and once more for each death between the relay's answer and storing it."""
        with self.engine.connect() as connection:
            received = connection.execute(select(messages.c.subject, messages.c.state)).all()
        states = Counter((row.subject, row.state) for row in received if row.state != "repeat")
        assert states == Counter((subject, "opened") for subject in self.emails)
        published: dict[str, bytes] = {}
        for record in read_topic(self.kafka, TICKET_EVENTS):
            assert published.setdefault(record.headers[ORIGIN], record.value or b"") == record.value
        opened = [decode_event(value) for value in published.values()]
        assert all(isinstance(event, events.TicketOpened) for event in opened)
        assert all((event.account, event.subscription) == ("A-1", "S-1") for event in opened)  # type: ignore[union-attr]
        assert len({event.ticket for event in opened}) == len(opened) == len(self.emails)  # type: ignore[union-attr]
        sent = self.sent()
        about_tickets = sum(one.startswith("<alert.") for one in sent)  # as many as there were bundles
        assert len(sent) - about_tickets == len(self.emails) + self.notifications
        assert sent == Counter({message_id: 1 + self._deaths[message_id] for message_id in sent})
        dead = {record.headers[ORIGIN] for record in read_topic(self.kafka, DEAD_LETTERS)}
        assert len(dead) == self.undecodable

    def close(self) -> None:
        if self.process is not None:
            self.process.kill()
        for one in (self.sla, self._mail_queue, self._status_page):
            one.close()
        self.engine.dispose()

    def _deliver(self, email: bytes) -> None:
        with smtplib.LMTP(HOST, self._lmtp_port, timeout=60) as client:
            client.sendmail(ANNA, [self.address], email)

    def _notify_subscribers(self, number: bytes) -> None:
        """Submit a notification, as the status page does."""
        body = {"notifications": [notification(id=f"news/{number.decode()}/s1")]}
        url, headers = f"http://{HOST}:{self._port}/notifications", {"Authorization": f"Bearer {TOKEN}"}
        httpx.post(url, json=body, headers=headers, trust_env=False, timeout=60).raise_for_status()


def count_rows(engine: Engine, table: Any, *criteria: Any) -> int:
    """How many rows of the table meet the criteria."""
    with engine.connect() as connection:
        return int(connection.scalar(select(func.count()).select_from(table).where(*criteria)) or 0)


def incoming_email(subject: str, to: str, text: str) -> bytes:
    """An email of Anna's, as our mail server hands it on: it vouches for her."""
    lines = [
        f"Authentication-Results: {OUR_SERVER}; dkim=pass header.d=demo.example",
        f"Received: from x by {OUR_SERVER}; now",
        f"From: {ANNA}",
        f"To: {to}",
        f"Subject: {subject}",
        f"Message-ID: <{subject}@demo.example>",
        "",
        text,
        "",
    ]
    return "\r\n".join(lines).encode()


def make_template(directory: Path) -> Path:
    """A database with support's tables and customers, to copy."""
    engine = open_engine(f"sqlite:///{directory / 'support.db'}", SUPPORT_DATABASE)
    _fill(engine)
    engine.dispose()
    return directory / "support.db"


def _fill(engine: Engine) -> None:
    migrate(engine, SUPPORT_DATABASE)
    add_customers(engine, SetClock())
    with write_transaction(engine) as connection:
        connection.execute(delete(subscriptions))  # they come from the log
        ensure_notifications_start(connection, wall_clock)


@contextmanager
def support_service(
    servers: Servers, address: str, storage: Storage, template: Path | None = None
) -> Iterator[SupportService]:
    """An installation whose mailbox is empty, on a copy of the database `template`, if given."""
    storage.home.mkdir(exist_ok=True)
    if template is not None:
        shutil.copy(template, storage.folder / "support.db")
    _empty_mailbox(servers.mail, address)
    service = SupportService(servers, address, storage)
    if template is None:
        _fill(service.engine)
    service.publish(SUBSCRIPTION_EVENTS, encode(started()))
    try:
        yield service
    finally:
        service.close()
        delete_topics(service.kafka)


def _empty_mailbox(server: MailServer, address: str) -> None:
    with server.imap(address) as client:
        client.select_folder("INBOX")
        if uids := client.search("ALL"):
            client.delete_messages(uids)
            client.expunge()
