"""Detects that a service's database was restored, and keeps erased or unsubscribed people ("leavers") out.

Each service copies two things to the compacted topic `restore.leavers`: its list of leavers, and a mark (row
count and latest time) for some append-only tables. At startup it compares its database with the topic.
Missing rows reveal a restore, which is reported to support for review. Missing leavers are erased or
unsubscribed again. If the topic is missing or forbidden, the service keeps working and reports a condition.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any

import structlog
from aiokafka import AIOKafkaProducer
from kafka.errors import KafkaError
from msgspec import DecodeError, Struct, json
from prometheus_client import Gauge
from sqlalchemy import Column, Connection, Engine, Row, func, select, update

from garant.client.support.backups import REPORT_RESTORE
from garant.errors import OperatorError
from shared.database import Clock, WriteWatch, read_transaction, upsert_all, write_transaction
from shared.database.address_hashes import load_hasher
from shared.database.leavers import Leavers
from shared.database.outbox_check import DatabaseBehind
from shared.kafka.blocking_reader import BrokerUnreachable, open_reader, read_topic
from shared.kafka.login_errors import BrokerRefused
from shared.kafka.permissions import PERMISSION_ERRORS, PermissionMissing
from shared.kafka.security import UNREACHABLE, aiokafka_arguments, check_connection
from shared.kafka.topic_admin import ensure_topics
from shared.requests.support.backups import RestoreReport
from shared.restore.notes import forget_restore, note_restored, read_unreported
from shared.settings import KafkaSettings
from shared.topics import LEAVERS
from shared.web.peer_client import PeerAway, PeerClient

log = structlog.get_logger()

_RETRY_S, _REFUSED_RETRY_S, _PUBLISH_EVERY_S, _LOOK_EVERY_S = 2.0, 30.0, 1.0, 30.0
_AT_ONCE = 500


class _Leaver(Struct, frozen=True):
    """A leaver (an erased or unsubscribed person) as stored on the `restore.leavers` topic."""

    at: int
    has_returned: bool


class _Mark(Struct, frozen=True):
    """Says that a table had `rows` rows up to the time `at` (ms), which was the time of its newest row."""

    at: int
    rows: int


class WatchedDatabase(Struct, frozen=True):
    """The tables and callbacks that a service gives to its `RestoreWatch`.

    `changes` has the time column of each append-only table whose rows are counted to detect a restore.
    `begin_restore` receives the names of the tables that have lost rows. `leave_again` erases or unsubscribes
    people again, and receives them in the form that `Leavers.find` takes. `report` opens support's review of
    the restore, and may raise PeerAway. `unprotected` is 1 while the `restore.leavers` topic is unusable.
    """

    service: str
    leavers: Leavers
    changes: Sequence[Column[int]]
    leave_again: Callable[[Mapping[str, int]], None]
    report: Callable[[RestoreReport], Awaitable[object]]
    unprotected: Gauge
    begin_restore: Callable[[Connection, Collection[str]], None] = lambda *_: None


def report_to(support: PeerClient) -> Callable[[RestoreReport], Awaitable[object]]:
    """Returns a `WatchedDatabase.report` callback that reports a restore to support over HTTP."""
    return lambda report: support.call(REPORT_RESTORE, body=report.model_dump())


class RestoreWatch:
    """Compares a database with the `restore.leavers` topic to detect a restore, then keeps the topic current.

    `tried` is set after the first attempt to compare. `compared` is set once an attempt has succeeded or the
    broker has refused the topic. `is_restored` says whether a restore was known before the comparison. A
    service may also detect a restore while it reads its own events. Support is therefore told of a restore
    only once `is_caught_up` returns True.
    """

    def __init__(
        self,
        kafka: KafkaSettings,
        engine: Engine,
        database: WatchedDatabase,
        clock: Clock,
        is_caught_up: Callable[[], bool] = lambda: True,
    ) -> None:
        self._is_caught_up = is_caught_up
        self._kafka, self._engine, self._database, self._clock = kafka, engine, database, clock
        self._table, self._tables = database.leavers.table, database.leavers.table.metadata
        self._found: dict[str, _Mark] = {}
        """The row counts, by table, that were saved in Kafka at the time of the last comparison."""
        self._mark_prefix, self._leaver_prefix = "", f"{database.service}/leaver/"
        self.tried, self.compared, self.is_restored = asyncio.Event(), asyncio.Event(), False

    async def run(self, beat: Callable[[], None] = lambda: None) -> None:
        """Checks for a restore, then keeps the `restore.leavers` topic current until cancelled. Raises
        database errors. Raises DatabaseBehind if the database is restored while in use, so that the service
        restarts."""
        problem = ""
        while True:
            beat()
            self.is_restored = await asyncio.to_thread(self._read_unreported) is not None
            try:
                await check_connection(self._kafka)
                await asyncio.to_thread(self._compare)
                self.tried.set()
                self.compared.set()
                await self._publish(beat)
            except DatabaseBehind:
                raise
            except (OperatorError, *UNREACHABLE, KafkaError) as error:
                is_refused = _is_refusal(error)
                if (reason := str(error) or type(error).__name__) != problem:
                    log.warning("leavers.unprotected" if is_refused else "leavers.waiting", reason=reason)
                problem = reason
                self.tried.set()
                if is_refused:
                    self._database.unprotected.set(1)
                    self.compared.set()
                await asyncio.sleep(_REFUSED_RETRY_S if is_refused and await self._report() else _RETRY_S)

    async def wait(self, beat: Callable[[], None]) -> None:
        """Waits for the check for a restore. If Kafka is down and no restore is known, one try is enough."""
        while not (self.compared.is_set() or (self.tried.is_set() and not self.is_restored)):
            beat()
            await asyncio.sleep(0.1)

    def _read_unreported(self) -> RestoreReport | None:
        with read_transaction(self._engine) as connection:
            return read_unreported(connection, self._tables, self._database.service)

    def _compare(self) -> None:
        """Detects and records a restore, by comparing the database with the `restore.leavers` topic. Erasures
        and unsubscriptions that the database lacks are redone. Those that the topic lacks are queued for
        publishing."""
        service, c = self._database.service, self._table.c
        with read_transaction(self._engine) as connection:
            # The marks of another database, which has another key, say nothing about this one.
            key_id = load_hasher(connection, self._database.leavers.keys)("key")[:16]
        self._mark_prefix = f"{service}/mark/{key_id}/"
        marks, on_topic = self._read_topic()
        with read_transaction(self._engine) as connection:
            # The same marks are found again if Kafka has not accepted our new ones.
            lost_tables = self._find_lost_tables(connection, marks) if marks != self._found else set()
            stored = {row.digest: row for row in connection.execute(select(self._table))}
        lost = {key: one for key, one in on_topic.items() if key not in stored or stored[key].at < one.at}
        if lost_tables or (lost and marks):
            log.warning("database.restored", tables=sorted(lost_tables), leavers=len(lost))
            with write_transaction(self._engine) as connection:
                self._database.begin_restore(connection, lost_tables)
                note_restored(connection, self._tables, service, self._clock())
        self._found = marks
        if left := {digest: one.at for digest, one in lost.items() if not one.has_returned}:
            self._database.leave_again(left)  # before storing them, so that a crash repeats this
        rows = [
            {"digest": digest, "at": one.at, "has_returned": one.has_returned, "is_published": True}
            for digest, one in lost.items()
        ]
        with write_transaction(self._engine) as connection:
            upsert_all(connection, self._table, rows, rising="at")
            for digest, row in stored.items():
                if row.is_published and (digest not in on_topic or on_topic[digest].at < row.at):
                    connection.execute(
                        update(self._table).where(c.digest == digest).values(is_published=False)
                    )

    def _read_topic(self) -> tuple[dict[str, _Mark], dict[str, _Leaver]]:
        """Reads this service's saved row counts (by table) and erased or unsubscribed people (by digest)."""
        marks, leavers = dict[str, _Mark](), dict[str, _Leaver]()
        with open_reader(self._kafka) as reader:
            if not (self._kafka.secured or reader.partitions_for_topic(self._kafka.topic(LEAVERS))):
                ensure_topics(self._kafka)  # or the broker might create it, without compaction
            for record in read_topic(self._kafka, LEAVERS, reader=reader):
                key, value = (record.key or b"").decode(errors="replace"), record.value or b""
                with suppress(DecodeError):  # skips records that another program published
                    if key.startswith(self._mark_prefix):
                        marks[key.removeprefix(self._mark_prefix)] = json.decode(value, type=_Mark)
                    elif key.startswith(self._leaver_prefix):
                        leavers[key.removeprefix(self._leaver_prefix)] = json.decode(value, type=_Leaver)
        return marks, leavers

    def _find_lost_tables(self, connection: Connection, marks: Mapping[str, _Mark]) -> set[str]:
        """The tables that have lost rows, compared with the saved row counts in `marks`."""
        marked = [(at, marks[at.table.name]) for at in self._database.changes if at.table.name in marks]
        return {at.table.name for at, mark in marked if _count_rows(connection, at, mark.at) < mark.rows}

    async def _report(self) -> bool:
        """Reports a recorded restore, if any, to support. Returns False if that must be retried later."""
        if not self._is_caught_up():
            return False
        if report := await asyncio.to_thread(self._read_unreported):
            report.is_kafka_intact = bool(self._found)
            try:
                await self._database.report(report)
            except PeerAway:
                return False
            await asyncio.to_thread(forget_restore, self._engine, self._tables)
        return True

    async def _publish(self, beat: Callable[[], None]) -> None:
        """Keeps publishing new row counts and leavers (erased or unsubscribed people). Row counts wait until
        any restore is reported, because the report says whether Kafka still had the old counts."""
        writes, topic = WriteWatch(self._engine), self._kafka.topic(LEAVERS)
        arguments = {"bootstrap_servers": self._kafka.bootstrap, **aiokafka_arguments(self._kafka)}
        published, is_reported = dict[str, _Mark](), False
        async with AIOKafkaProducer(**arguments, acks="all") as producer:
            while True:
                beat()
                is_reported = is_reported or await self._report()
                marks = await asyncio.to_thread(self._read_new_marks, published) if is_reported else {}
                rows = await asyncio.to_thread(self._read_unpublished)
                records: dict[str, Struct] = {self._mark_prefix + name: mark for name, mark in marks.items()}
                records |= {
                    self._leaver_prefix + row.digest: _Leaver(row.at, row.has_returned) for row in rows
                }
                sent = [
                    await producer.send(topic, json.encode(one), key.encode()) for key, one in records.items()
                ]
                await asyncio.gather(*sent)
                published |= marks
                self._database.unprotected.set(0)
                if rows:
                    await asyncio.to_thread(self._note_published, rows)
                await asyncio.sleep(_PUBLISH_EVERY_S)
                if is_reported:
                    await writes.wait(_LOOK_EVERY_S)

    def _read_new_marks(self, published: Mapping[str, _Mark]) -> dict[str, _Mark]:
        """Returns fresh row counts for the tables whose latest row has changed since the `published` counts.
        Raises DatabaseBehind if one of these tables has lost rows."""
        marks = {}
        with read_transaction(self._engine) as connection:
            for at in self._database.changes:
                # A row from a clock that was ahead would stay the latest, and hide all that follow it.
                latest = int(connection.scalar(select(func.max(at)).where(at <= self._clock())) or 0)
                before = published.get(at.table.name)
                if before is None or before.at != latest:
                    if before and _count_rows(connection, at, before.at) < before.rows:
                        raise DatabaseBehind(
                            f"The {self._database.service} database was restored while in use. "
                            "Start the service again."
                        )
                    marks[at.table.name] = _Mark(latest, _count_rows(connection, at, latest))
        return marks

    def _read_unpublished(self) -> Sequence[Row[Any]]:
        with read_transaction(self._engine) as connection:
            rows = connection.execute(select(self._table).filter_by(is_published=False).limit(_AT_ONCE))
            return sorted(rows)  # all writers lock the rows in this order

    def _note_published(self, rows: Sequence[Row[Any]]) -> None:
        """Flags the rows as published. A row that has changed since it was read is flagged as unpublished,
        even if another instance has sent the change: our older record may have overwritten it in Kafka."""
        c = self._table.c
        with write_transaction(self._engine) as connection:
            for row in rows:
                connection.execute(
                    update(self._table).filter_by(digest=row.digest).values(is_published=c.at == row.at)
                )


def _is_refusal(error: Exception) -> bool:
    """Whether `error` means that the `restore.leavers` topic is unusable, not the connection or login.
    Waiting for Kafka or for a login would not help with such an error."""
    if isinstance(error, (PermissionMissing, *PERMISSION_ERRORS)):
        return True
    return not isinstance(error, (BrokerUnreachable, BrokerRefused, KafkaError, *UNREACHABLE))


def _count_rows(connection: Connection, at: Column[int], until: int) -> int:
    return connection.scalar(select(func.count()).where(at <= until)) or 0
