"""Rejections in the database: stored once, listed, counted and resolved."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from sqlalchemy import Connection, Engine, select, update

from garant.client.author import current_author
from garant.client.support.rejections import Rejection, RejectionState
from garant.errors import NotFound
from services.support.installation.rejections.rejection import NewRejection
from services.support.tables import rejection_offsets, rejections
from shared.database import insert_missing, lock_name, read_transaction, upsert, write_transaction


class LastRecord(NamedTuple):
    """How far a topic has been read: the offset and hash of the last record that was processed."""

    offset: int
    digest: str


def read_last_records(engine: Engine) -> dict[str, LastRecord]:
    with read_transaction(engine) as connection:
        rows = connection.execute(select(rejection_offsets))
        return {row.topic: LastRecord(row.offset, row.digest) for row in rows}


def store_rejections(
    engine: Engine, found: Iterable[NewRejection], last_records: Mapping[str, LastRecord]
) -> None:
    """Stores the new rejections, and how far each topic was read. A resolved rejection stays resolved."""
    first_reports: dict[str, NewRejection] = {}
    for one in sorted(found, key=lambda one: one.at):
        first_reports.setdefault(one.digest, one)
    with write_transaction(engine) as connection:
        lock_name(connection, "rejections")  # all instances store the same rows, and would deadlock
        # PostgreSQL would use up a number for each repeat.
        known = select(rejections.c.digest).where(rejections.c.digest.in_(first_reports))
        for digest in connection.scalars(known):
            del first_reports[digest]
        insert_missing(connection, rejections, [_row(one) for one in first_reports.values()], ["digest"])
        for topic, last in last_records.items():
            upsert(connection, rejection_offsets, {"topic": topic, **last._asdict()})


def _row(one: NewRejection) -> dict[str, object]:
    source = {name: getattr(one.source, name, None) for name in ("topic", "partition", "offset")}
    found = {"digest": one.digest, "kind": one.kind, "rejected_at": one.at, "reason": one.reason}
    return {**found, **one.ids, **source}


def list_rejections(
    connection: Connection, state: RejectionState, topic: str | None, after: int, limit: int
) -> list[Rejection]:
    """The first `limit` rejections after the number `after`, of one topic or of all."""
    c = rejections.c
    query = select(rejections).where(
        c.rejection > after, c.resolved_at.is_(None) if state == "open" else c.resolved_at.is_not(None)
    )
    if topic is not None:
        query = query.where(c.topic == topic)
    rows = connection.execute(query.order_by(c.rejection).limit(limit))
    return [Rejection(**row) for row in rows.mappings()]


def resolve_rejections(connection: Connection, numbers: Sequence[int], now: int) -> list[Rejection]:
    """Marks the rejections as resolved, unless they are already, and returns them. If a number is unknown,
    raises NotFound and resolves none."""
    c, chosen = rejections.c, rejections.c.rejection.in_(numbers)
    if unknown := set(numbers) - set(connection.scalars(select(c.rejection).where(chosen))):
        raise NotFound(
            f"There is no rejection {min(unknown)}, so none was resolved. `garant rejection list` shows them."
        )
    connection.execute(
        update(rejections)
        .where(chosen, c.resolved_at.is_(None))
        .values(resolved_at=now, resolved_by=current_author())
    )
    rows = connection.execute(select(rejections).where(chosen).order_by(c.rejection))
    return [Rejection(**row) for row in rows.mappings()]
