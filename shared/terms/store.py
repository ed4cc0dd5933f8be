"""Stores a copy of `terms.events` in a service's database, and derives the accepted terms from it.

Records are stored unchanged and validated only when they are read, so a release that does not understand a
record loses nothing.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from typing import NamedTuple
from weakref import WeakKeyDictionary

from sqlalchemy import (
    BigInteger,
    Column,
    Connection,
    Engine,
    LargeBinary,
    MetaData,
    Select,
    Table,
    delete,
    func,
    select,
)

from garant.events import TermsPublished
from garant.events.codec import Undecodable, decode_event
from garant.time import plausible_instant
from shared.database import lock_name, upsert_all
from shared.database.recovery import REBUILT
from shared.kafka.publish import MAX_EVENT_BYTES
from shared.terms.versions import TermsRejected, TermsVersions, publish_terms


class TermsRecord(NamedTuple):
    """A record of `terms.events`, and when the broker appended it (ms)."""

    offset: int
    appended_at: int
    value: bytes


def terms_records_table(metadata: MetaData) -> Table:
    return Table(
        "terms_records",
        metadata,
        Column("offset", BigInteger, primary_key=True, autoincrement=False),
        Column("appended_at", BigInteger, nullable=False),
        Column("value", LargeBinary, nullable=False),
        info=REBUILT,
    )


def judge_records(records: Iterable[TermsRecord]) -> TermsVersions:
    """Returns the versions of the terms that are accepted from `records`, which must be in topic order."""
    versions = TermsVersions()
    for record in records:
        if len(record.value) > MAX_EVENT_BYTES:  # it does not get into the journal
            continue
        with suppress(Undecodable, TermsRejected):  # the SLA service reports them
            if isinstance(event := decode_event(record.value), TermsPublished):
                publish_terms(versions, event, plausible_instant(record.appended_at))
    return versions


_judged: WeakKeyDictionary[Engine, tuple[tuple[int, ...], TermsVersions]] = WeakKeyDictionary()


@cache
def _mark_query(table: Table) -> Select[int, int, int]:
    return select(func.count(), func.sum(table.c.offset), func.sum(table.c.appended_at))


def read_accepted_terms(connection: Connection, table: Table) -> TermsVersions:
    """Returns the accepted terms, without built-in terms that the vendor never promised. The result is
    cached, so do not modify it. While the table is unchanged, a call costs one small query."""
    count, offsets, times = connection.execute(_mark_query(table)).one()
    known = _judged.get(connection.engine)
    if known is None or known[0] != (count, offsets or 0, times or 0):
        records = read_records(connection, table)
        mark = len(records), sum(one.offset for one in records), sum(one.appended_at for one in records)
        known = _judged[connection.engine] = mark, judge_records(records).as_promised()
    return known[1]


def read_records(connection: Connection, table: Table) -> list[TermsRecord]:
    """The stored records, in the topic's order."""
    return [TermsRecord(*row) for row in connection.execute(select(table).order_by(table.c.offset))]


def store_records(
    connection: Connection, table: Table, records: Iterable[TermsRecord], gone: Iterable[TermsRecord] = ()
) -> None:
    """Deletes the records that are `gone` from the topic, then stores `records`. This is idempotent."""
    lock_name(connection, table.name)
    for one in gone:
        connection.execute(delete(table).filter_by(offset=one.offset, appended_at=one.appended_at))
    upsert_all(connection, table, [one._asdict() for one in records])
