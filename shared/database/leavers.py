"""Lists of people who were erased or who unsubscribed ("leavers"). Only keyed hashes of them are stored.

Each service has its own list and key. `shared.restore.watch` keeps a copy of the lists on Kafka.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec import Struct
from sqlalchemy import BigInteger, Boolean, Column, Connection, Index, MetaData, String, Table, false, select

from shared.database import upsert_all
from shared.database.address_hashes import load_hasher
from shared.database.long_lists import select_in
from shared.database.recovery import rebuilt_except


def leavers_table(metadata: MetaData, name: str = "leavers") -> Table:
    """Defines a table of leavers. `at` is when the person left, or came back if `has_returned` (ms, 0 if
    unknown). `is_published` says whether Kafka has the row's current version."""
    return Table(
        name,
        metadata,
        Column("digest", String(64), primary_key=True),
        Column("at", BigInteger, nullable=False, server_default="0"),
        Column("has_returned", Boolean, nullable=False, server_default=false()),
        Column("is_published", Boolean, nullable=False, server_default=false()),
        Index(f"{name}_unpublished", "is_published"),
        info=rebuilt_except("at", "is_published"),
    )


class Leavers(Struct, frozen=True):
    """A list of erased or unsubscribed people, each named by an email address or an id. `table` has the
    hashed names, and `keys` the hash key. `prefix` is hashed with each name, so lists can share a table."""

    table: Table
    keys: Table
    prefix: str = ""

    def add(self, connection: Connection, names: Iterable[str], at: int) -> None:
        """Records that these people have left at `at` (ms)."""
        self._write(connection, names, at, has_returned=False)

    def cancel(self, connection: Connection, names: Iterable[str], at: int) -> None:
        """Records that these people came back at `at` (ms). Names of people who had not left are ignored."""
        self._write(connection, self.find(connection, names), at, has_returned=True)

    def find(
        self, connection: Connection, names: Iterable[str], among: Mapping[str, int] | None = None
    ) -> dict[str, int]:
        """Maps each name to the time (ms) when that person left, omitting people who never left or came back.
        If `among` (times by hash) is given, it is searched instead of the table."""
        c, digests = self.table.c, self._hash(connection, names)
        if among is None:
            left = select(c.digest, c.at).where(~c.has_returned)
            among = {row.digest: row.at for row in select_in(connection, left, c.digest, digests.values())}
        return {name: among[digest] for name, digest in digests.items() if digest in among}

    def _hash(self, connection: Connection, names: Iterable[str]) -> dict[str, str]:
        hash_name = load_hasher(connection, self.keys)
        return {name: hash_name(self.prefix + name) for name in names}

    def _write(self, connection: Connection, names: Iterable[str], at: int, *, has_returned: bool) -> None:
        # After a restore the later version of a row wins, so `at` must increase even if the clock does not.
        c, digests = self.table.c, sorted(set(self._hash(connection, names).values()))
        before = {row.digest: row.at for row in select_in(connection, select(self.table), c.digest, digests)}
        same = {"has_returned": has_returned, "is_published": False}
        rows = [{"digest": one, "at": max(at, before.get(one, -1) + 1), **same} for one in digests]
        upsert_all(connection, self.table, rows)
