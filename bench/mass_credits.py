"""Many subscriptions on one server, from an outage's or a month's end to the last credit in the ledger:
`python -m bench.mass_credits [SUBSCRIPTIONS] [KIND] [TARGETS]`. KIND is sqlite (the default) or postgresql.
The subscriptions share one target, or are spread over TARGETS that all fail together.

`garant run sla` and `garant run billing` are processes with their usual settings, but for a daily limit that
lets every credit pass, so that each is also approved and published. The subscriptions have different prices
and start dates; they are imported into billing, which publishes them.

A month cannot be waited for. So the journal is written here, by the service's own encoding, as it was at the
end of a month in which the server was down for five hours. The SLA service starts with its journal's clock
stopped just before the month closes. Once the service is at rest, the clock is released. Then the server is
reported down since 30 hours, and up again. Each time counts from the append of the first journal entry that
causes a credit, until billing's database has every credit and month.

Meanwhile /live of both services is asked ten times a second, and four times a second the deadline of a ticket
passes: its ResponseMissed is late by the time from the end of its grace until the record is published.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
import uuid
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from datetime import date, timedelta
from pathlib import Path
from typing import Any, NamedTuple

import psutil
from aiokafka import AIOKafkaConsumer
from kafka import KafkaAdminClient
from msgspec.structs import replace
from rich.console import Console
from sqlalchemy import ColumnElement, Engine, Table, func, select

from bench.row import DATABASES, Row
from bench.workload import GARANT
from cli.local.ports import HOST, free_port
from garant.events import (
    Event,
    ResponseMissed,
    State,
    TargetsObserved,
    TargetStateChanged,
    TermsPublished,
    TicketOpened,
)
from garant.events.codec import decode_credit, decode_emitted_event
from garant.terms import BUILT_IN, WEEKDAYS, Week
from garant.time import DAY, HOUR, MINUTE, Instant, parse_instant
from services.billing.imports.store import import_rows
from services.billing.tables import BILLING_DATABASE, closed_months, credit_outbox, ledger_entries, outbox
from services.sla.runtime.journal_entries import encode_record, read_entry
from services.sla.runtime.journal_routing import ACCOUNT_TOPICS, INPUT_TOPICS
from shared.calendar import add_months, day_start, local_date, month_of, next_month, term_of
from shared.database import read_transaction, wall_clock, write_transaction
from shared.database.long_lists import MAX_IN_QUERY
from shared.kafka.blocking_reader import partition_offsets, read_topic
from shared.kafka.ordered_producer import OutgoingRecord, append_to_partitions
from shared.kafka.publish import publish_events, service_broker
from shared.kafka.topic_admin import ensure_topics
from shared.requests.billing.imports import ImportRow
from shared.runtime import logs
from shared.settings import KafkaSettings
from shared.topics import CREDITS, DEADLINES, JOURNAL
from tests.kit.broker import running_broker
from tests.kit.databases import migrated_database

ZONE = BUILT_IN.zone
_GRACE = BUILT_IN.support.news_grace_minutes * MINUTE
_DEADLINE_EVERY_MS, _DEADLINES = 250, 1_200
_LIVE_EVERY_S, _LIVE_WITHIN_S = 0.1, 5.0
_GIVE_UP_S = 600.0
_AT_REST_S = 6.0
"""Longer than the SLA service waits before it starts its writer of checkpoints."""
_TICKETS_RECORDED_MS = 3_000
_WITH_STOPPED_CLOCK = """
import os, sys
from garant.__main__ import main
from services.sla.runtime import journal_writer
stopped_at, release, now_ms = int(sys.argv.pop(1)), sys.argv.pop(1), journal_writer.now_ms
journal_writer.now_ms = lambda: now_ms() if os.path.exists(release) else stopped_at
sys.exit(main())
"""
"""The command `garant`, with two more arguments in front: the instant (ms) at which the journal's clock
stands, and the file whose creation releases it."""


class Customer(NamedTuple):
    """An account with a subscription of the same id; `price` is in francs a year."""

    id: str
    price: int
    starts_on: date
    target: str

    def credit_for(self, *days: date) -> int:
        """The daily rates of `days` together, in hundredths."""
        lengths = [(end - start).days for start, end in (term_of(day, self.starts_on, 12) for day in days)]
        assert len(set(lengths)) == 1
        return (200 * self.price * len(days) + lengths[0]) // (2 * lengths[0])


class Service:
    """A running service, and the answers of its /live: when it was asked (ms), how long that took (s), and
    whether it was alive."""

    def __init__(self, process: subprocess.Popen[bytes], port: int) -> None:
        self.process, self.port = process, port
        self.answers: list[tuple[int, float, bool]] = []

    def answers_ok(self, path: str) -> bool:
        try:
            with urllib.request.urlopen(f"http://{HOST}:{self.port}{path}", timeout=_LIVE_WITHIN_S):
                return True
        except OSError:
            return False

    def poll_live(self) -> None:
        """Asks from when the service listens until it has ended."""
        while self.process.poll() is None:
            asked_at, began = wall_clock(), time.monotonic()
            if (is_alive := self.answers_ok("/live")) or self.answers:
                self.answers.append((asked_at, time.monotonic() - began, is_alive))
            time.sleep(_LIVE_EVERY_S)

    def processor_s(self) -> float:
        assert self.process.poll() is None, "a service has ended; run it by hand to see why"
        return float(sum(psutil.Process(self.process.pid).cpu_times()[:2]))

    def wait_until_at_rest(self) -> None:
        """Returns once the service has been ready, and without a child process, for `_AT_REST_S`."""
        busy_at = time.monotonic()

        def is_at_rest() -> bool:
            nonlocal busy_at
            if not self.answers_ok("/ready") or psutil.Process(self.process.pid).children():
                busy_at = time.monotonic()
            return time.monotonic() - busy_at >= _AT_REST_S

        _wait({"": self}, is_at_rest)


@contextmanager
def _running(garant: list[str], name: str, environment: dict[str, str], home: Path) -> Iterator[Service]:
    port = free_port()
    with (home / f"{name}.log").open("wb") as log:
        command = [*garant, "run", name, "--port", str(port)]
        service = Service(subprocess.Popen(command, env=environment, stdout=log, stderr=log), port)
    polling = threading.Thread(target=service.poll_live)
    polling.start()
    try:
        yield service
    finally:
        service.process.terminate()
        service.process.wait()
        polling.join()


def measure(
    settings: KafkaSettings, kind: str = "sqlite", subscriptions: int = 10_000, targets: int = 1
) -> Iterator[dict[str, Any]]:
    """A line for the month's close and one for the outage's end, with billing's database of `kind`.
    `settings` name topics that do not exist yet."""
    logs.configure(level=40)
    ensure_topics(settings)
    month = add_months(month_of(local_date(wall_clock() - 2 * DAY, ZONE)), -1)
    names = [f"app-{n}" for n in range(targets)]
    customers = [
        Customer(f"c{n}", 1_200 + n, month + timedelta(n % 20), names[n % targets])
        for n in range(subscriptions)
    ]
    with ExitStack() as stack:
        home = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="garant-bench-")))
        engine = stack.enter_context(migrated_database(kind, home, BILLING_DATABASE))
        environment = os.environ | {
            "GARANT_HOME": str(home),
            "GARANT_KAFKA_BOOTSTRAP": settings.bootstrap,
            "GARANT_KAFKA_PREFIX": settings.prefix,
            "GARANT_BILLING_DATABASE_URL": engine.url.render_as_string(hide_password=False),
            "GARANT_BILLING_CREDIT_LIMIT_PER_DAY": f"{1_000 * subscriptions}.00",
        }
        _import(engine, customers, settings.account_partitions)
        services = {"billing": stack.enter_context(_running([GARANT], "billing", environment, home))}
        _wait(services, lambda: _count(engine, outbox, outbox.c.sent_at.is_not(None)) == subscriptions)
        # The month became due to close within the last hour: so no other one is, whatever the date.
        end = day_start(next_month(month), ZONE)
        close_after_hours = (wall_clock() - end) // HOUR
        _publish(settings, _month_with_outage(month, close_after_hours, names))
        asyncio.run(_write_journal(settings, end))
        stopped_at, release = end + close_after_hours * HOUR - 1, home / "release"
        garant = [sys.executable, "-P", "-c", _WITH_STOPPED_CLOCK, str(stopped_at), str(release)]
        services["sla"] = stack.enter_context(_running(garant, "sla", environment, home))
        services["sla"].wait_until_at_rest()
        released_at = wall_clock() + _TICKETS_RECORDED_MS
        missed_at = _open_tickets(settings, customers, released_at)
        _wait(services, lambda: wall_clock() >= released_at)
        assert not _count(engine, ledger_entries), "the month has closed before the clock was released"
        release.touch()
        about = {"part": "mass credits", "database": kind, "subscriptions": subscriptions}

        total = sum(one.credit_for(one.starts_on) for one in customers)
        figures = _follow(settings, engine, services, "uptime", subscriptions, total, missed_at)
        assert _count(engine, closed_months, closed_months.c.met.is_(False)) == subscriptions
        yield about | {"what": "month"} | figures

        down_at = wall_clock() - 30 * HOUR
        _publish(settings, [*_states(names, "down", down_at), *_states(names, "up", wall_clock())])
        days = local_date(down_at, ZONE), local_date(down_at + DAY, ZONE)
        total = sum(one.credit_for(*days) for one in customers)
        figures = _follow(settings, engine, services, "outage", subscriptions, total, missed_at)
        yield about | {"what": "outage"} | figures


def _import(engine: Engine, customers: list[Customer], partitions: int) -> None:
    """Their first term was invoiced elsewhere, so no invoice is due."""
    rows = [
        ImportRow.model_validate(
            {"subscription": one.id, "account": one.id, "price": f"{one.price}.00", "currency": "CHF"}
            | {"term": "year", "deployment": "cloud", "targets": [one.target], "language": "fr"}
            | {"starts_on": str(one.starts_on), "invoice_from": str(add_months(one.starts_on, 12))}
        )
        for one in customers
    ]
    for start in range(0, len(rows), MAX_IN_QUERY):
        with write_transaction(engine) as connection:
            today = local_date(wall_clock(), ZONE)
            import_rows(connection, rows[start : start + MAX_IN_QUERY], today, wall_clock, partitions)


def _states(targets: list[str], state: State, at: int) -> list[Event]:
    return [TargetStateChanged(target, Instant(at), state, Instant(at), ()) for target in targets]


def _month_with_outage(month: date, close_after_hours: int, targets: list[str]) -> list[Event]:
    """The terms are the built-in ones, except for `close_after_hours`, and that support is always open."""
    start, end = day_start(month, ZONE), day_start(next_month(month), ZONE)
    terms = replace(
        BUILT_IN,
        uptime=replace(BUILT_IN.uptime, close_after_hours=close_after_hours),
        support=replace(BUILT_IN.support, week=Week(**dict.fromkeys(WEEKDAYS, (("00:00", "24:00"),)))),
    )
    down_at = start + 25 * DAY
    return [
        TermsPublished("bench", month, False, terms),
        *_states(targets, "up", start),
        *_states(targets, "down", down_at),
        *_states(targets, "up", down_at + 5 * HOUR),
        TargetsObserved(tuple(targets), Instant(end)),
    ]


async def _write_journal(settings: KafkaSettings, at: int) -> None:
    """Records all that is on the input topics at `at` (ms), in the order of the journal writer."""
    entries: dict[int, list[OutgoingRecord]] = defaultdict(list)
    every = range(settings.partitions(JOURNAL))
    offsets = partition_offsets(settings, *INPUT_TOPICS)
    for topic in INPUT_TOPICS:
        async with AIOKafkaConsumer(
            settings.topic(topic), bootstrap_servers=settings.bootstrap, auto_offset_reset="earliest"
        ) as consumer:
            for _ in range(sum(end - start for start, end in offsets[topic].values())):
                record = await consumer.getone()
                entry, _problem = read_entry(record, topic)
                for number in [record.partition] if topic in ACCOUNT_TOPICS else every:
                    entries[number].append(encode_record(entry, number, at, []))
    async with service_broker(settings, "bench") as broker:
        await append_to_partitions(broker, settings.topic(JOURNAL), entries)


def _open_tickets(settings: KafkaSettings, customers: list[Customer], first: int) -> dict[str, int]:
    """Opens tickets with an hour for their first response. Returns when each will be missed (ms), from
    `first` on."""
    missed_at = {f"T-{number}": first + number * _DEADLINE_EVERY_MS for number in range(_DEADLINES)}
    tickets: list[Event] = []
    for number, (ticket, at) in enumerate(missed_at.items()):
        id = customers[number % len(customers)].id
        tickets.append(TicketOpened(id, id, ticket, "down", "bug", Instant(at - _GRACE - HOUR)))
    _publish(settings, tickets)
    return missed_at


def _publish(settings: KafkaSettings, events: list[Event]) -> None:
    asyncio.run(publish_events(settings, events, "/garant/bench"))


def _follow(
    settings: KafkaSettings,
    engine: Engine,
    services: dict[str, Service],
    cause: str,
    count: int,
    total: int,
    missed_at: dict[str, int],
) -> dict[str, Any]:
    """Waits for `count` credits of this `cause`, and checks that they add up to `total` (hundredths)."""
    before = {name: one.processor_s() for name, one in services.items()}
    c = ledger_entries.c
    booked = _wait(services, lambda: _count(engine, ledger_entries, c.cause == cause) >= count)
    ended = max(booked, _wait(services, lambda: _count(engine, closed_months) >= count))
    published = _wait(services, lambda: not _count(engine, credit_outbox, credit_outbox.c.sent_at.is_(None)))
    used = {name: round(one.processor_s() - before[name], 1) for name, one in services.items()}
    with read_transaction(engine) as connection:
        sums = select(func.count(), func.count(c.subscription.distinct()), func.sum(c.amount))
        assert tuple(connection.execute(sums.where(c.cause == cause)).one()) == (count, count, total)
    assert _count(engine, credit_outbox) == _count(engine, ledger_entries)
    credits = [one for one in read_topic(settings, CREDITS) if decode_credit(one.value or b"").cause == cause]
    began = min(parse_instant(one.headers["ce_time"]) for one in credits)  # of the journal entry's append
    meanwhile = {ticket: at for ticket, at in missed_at.items() if began - _DEADLINE_EVERY_MS < at <= ended}
    _wait(services, lambda: meanwhile.keys() <= _read_missed(settings).keys())
    missed = _read_missed(settings)
    answers = [one for service in services.values() for one in service.answers if began <= one[0] <= ended]
    return {
        "seconds": round((ended - began) / 1_000, 1),
        "granted_s": round((max(one.timestamp_ms for one in credits) - began) / 1_000, 1),
        "approved_s": round((published - began) / 1_000, 1),
        "processor_s": used,
        "live_asked": len(answers),
        "live_failed": sum(not is_alive for _, _, is_alive in answers),
        "live_slowest_s": round(max((took for _, took, _ in answers), default=0), 2),
        "deadlines": len(meanwhile),
        "deadline_latest_s": max(((missed[id] - at) / 1_000 for id, at in meanwhile.items()), default=0),
    }


def _read_missed(settings: KafkaSettings) -> dict[str, int]:
    """When it was published (ms) that a ticket's deadline is missed."""
    return {
        event.ticket: record.timestamp_ms
        for record in read_topic(settings, DEADLINES)
        if isinstance(event := decode_emitted_event(record.value or b""), ResponseMissed)
    }


def _count(engine: Engine, table: Table, *criteria: ColumnElement[bool]) -> int:
    with read_transaction(engine) as connection:
        return connection.execute(select(func.count()).select_from(table).where(*criteria)).scalar_one()


def _wait(services: dict[str, Service], is_done: Callable[[], bool]) -> int:
    """Returns when (ms) `is_done` was first seen to be true."""
    deadline = time.monotonic() + _GIVE_UP_S
    while not is_done():
        assert time.monotonic() < deadline, f"the services have not finished within {_GIVE_UP_S:g} s"
        assert all(one.process.poll() is None for one in services.values()), "a service has ended"
        time.sleep(0.1)
    return wall_clock()


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "mass credits":
        return []
    what = "A month closes" if line["what"] == "month" else "An outage ends"
    database = DATABASES[line["database"]]
    late_s = line["deadline_latest_s"]
    measured = f"{line['seconds']} s; missed ticket deadlines were reported up to {late_s:.1f} s late"
    if line["live_failed"]:
        measured += f"; `/live` failed {line['live_failed']} of {line['live_asked']} times"
    return [Row(f"{what} for {line['subscriptions']:,} subscriptions, on {database}", measured)]


def main(subscriptions: str = "10000", kind: str = "sqlite", targets: str = "1") -> None:
    prefix = f"bench-{uuid.uuid4().hex[:8]}-"
    with (
        tempfile.TemporaryDirectory() as home,
        running_broker(Path(home) / "kafka", Console(stderr=True)) as bootstrap,
    ):
        try:
            settings = KafkaSettings(bootstrap=bootstrap, prefix=prefix)
            for line in measure(settings, kind, int(subscriptions), int(targets)):
                print(line, flush=True)
        finally:
            with closing(KafkaAdminClient(bootstrap_servers=bootstrap)) as admin:
                admin.delete_topics([name for name in admin.list_topics() if name.startswith(prefix)])


if __name__ == "__main__":
    main(*sys.argv[1:])
