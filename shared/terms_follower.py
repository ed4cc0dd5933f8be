"""Keeps a service's copy of `terms.events` up to date.

Every instance reads the topic, without a consumer group: it is small, and a group could not begin without
the permission to read it. While it cannot be read, the service works with the terms that it has.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from aiokafka import TopicPartition
from aiokafka.errors import KafkaError
from sqlalchemy import Engine, Table

from shared.database import read_transaction, write_transaction
from shared.errors import OperatorError
from shared.kafka_permissions import PermissionMissing, explain_error, permission_missing
from shared.read_topic import read_topic
from shared.service_runner import KafkaConnection
from shared.settings import KafkaSettings
from shared.stored_terms import TermsRecord, read_records, store_records
from shared.topic_reader import RecordsMissing, RecordsUnreadable, follow_partitions, list_partitions
from shared.topics import TERMS_EVENTS

_RETRY_S = 5.0


def catch_up_with_terms(kafka: KafkaSettings, engine: Engine, table: Table) -> None:
    """Makes `table` a copy of the topic as it is now, whichever of them was restored. Changes nothing where
    the broker does not give the whole topic, which `follow_terms` reports. Raises BrokerUnreachable."""
    try:
        _copy_topic(kafka, engine, table)
    except (PermissionMissing, RecordsMissing, RecordsUnreadable):
        return


def _copy_topic(kafka: KafkaSettings, engine: Engine, table: Table) -> None:
    stored = set(_read_stored(engine, table))  # first: what another instance stores meanwhile is not gone
    published = {
        TermsRecord(one.offset, one.timestamp_ms, one.value or b"")
        for one in read_topic(kafka, TERMS_EVENTS, {0: 0})
    }
    if published != stored:
        _store(engine, table, published - stored, stored - published)


async def follow_terms(
    connection: KafkaConnection, engine: Engine, table: Table, report: Callable[[str | None], None]
) -> None:
    """Stores new records until it is cancelled; `catch_up_with_terms` must have run before `connection` is
    connected. Calls `report` with why the topic cannot be read, or with None when it has been. Raises the
    errors of the database."""
    await connection.connected.wait()
    kafka, has_failed = connection.kafka, False
    while True:
        try:
            if has_failed:
                await asyncio.to_thread(_copy_topic, kafka, engine, table)
            await _follow(connection, engine, table, report)
        except (KafkaError, OperatorError, OSError, TimeoutError) as error:
            has_failed = True
            report(str(explain_error(kafka, error)) or type(error).__name__)
        await asyncio.sleep(_RETRY_S)


async def _follow(
    connection: KafkaConnection, engine: Engine, table: Table, report: Callable[[str | None], None]
) -> None:
    kafka, topic = connection.kafka, connection.kafka.topic(TERMS_EVENTS)
    async with follow_partitions(kafka, f"garant-{connection.service}-terms") as reader:
        if not await list_partitions(reader.consumer, [topic]):
            raise permission_missing(kafka, f"read {topic}, or there is no such topic")
        stored = await asyncio.to_thread(_read_stored, engine, table)
        reader.assign({TopicPartition(topic, 0): stored[-1].offset + 1 if stored else 0})
        report(None)
        while True:
            if batch := await reader.fetch():
                new = {TermsRecord(one.offset, one.timestamp, one.value or b"") for one in batch}
                await asyncio.to_thread(_store, engine, table, new, set())
                report(None)


def _read_stored(engine: Engine, table: Table) -> list[TermsRecord]:
    with read_transaction(engine) as connection:
        return read_records(connection, table)


def _store(engine: Engine, table: Table, new: set[TermsRecord], gone: set[TermsRecord]) -> None:
    with write_transaction(engine) as connection:
        store_records(connection, table, sorted(new), gone)
