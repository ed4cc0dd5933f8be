"""Finds remaining mentions of erased email addresses, and purges deleted data from a SQLite file."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from functools import cache

import structlog
from sqlalchemy import JSON, Column, Connection, Engine, String, Table, Text, cast, func, or_, select
from sqlalchemy.sql import Executable, bindparam

from shared.database.transactions import read_transaction

log = structlog.get_logger()

_CHECKPOINT_TIMEOUT_MS = 5_000
_LOCAL = r"[\w!#$%&'*+/=?^`{|}~.-]"


def address_pattern(addresses: Iterable[str], *, is_strict: bool = False) -> str:
    """A case-insensitive regular expression, for Python and PostgreSQL, that finds the addresses in a text.

    eva@example.com is not found in geneva@example.com, d'eva@example.com or eva@example.com.au. With
    `is_strict`, it is not found after a character such as ' or = either. Those characters are legal in an
    address, so the match could be part of somebody else's. Code that changes a text must set `is_strict`.
    """
    choices, before = "|".join(map(re.escape, addresses)), _LOCAL if is_strict else r"[\w.+-]"
    return rf"(?i)(?:(?<=\\n)|(?<!{before})(?<!\w'))(?:{choices})(?!\.?[\w-])"  # JSON has \n for a new line


def add_tagged_addresses(
    connection: Connection, columns: Iterable[Column[str]], given: Iterable[str], spared: Iterable[str]
) -> list[str]:
    """The `given` addresses in lower case, plus their tagged forms (eva+tag@…) found in `columns`. Tagged
    forms listed in `spared` are left out."""
    addresses = {address.lower() for address in given}
    tagged = {
        found[0]
        for column in columns
        for text in connection.scalars(select(column).where(column.contains("+")))
        for found in re.finditer(rf"(?<!{_LOCAL})({_LOCAL}+?)\+{_LOCAL}*(@[\w.-]*\w)", text.lower())
        if found[1] + found[2] in addresses
    }
    return sorted(addresses | tagged - {address.lower() for address in spared})


def list_addresses(connection: Connection, columns: Iterable[Column[str]]) -> set[str]:
    """Every email address in the columns, in lower case."""
    texts = (text for one in columns for text in connection.scalars(select(one).where(one.contains("@"))))
    return {found for text in texts for found in re.findall(rf"{_LOCAL}+@[\w.-]*\w", text.lower())}


def count_mentions(engine: Engine, tables: Iterable[Table], addresses: Collection[str]) -> dict[str, int]:
    """The number of rows that mention one of the addresses, for each table that has such rows."""
    counts, values = {}, {"pattern": address_pattern(addresses)}
    with read_transaction(engine) as connection:
        for table in tables:
            if addresses and (count := _build_count(table)) is not None:
                counts[table.name] = connection.scalar(count, values)
    return {name: count for name, count in counts.items() if count}


@cache  # building it takes longer than running it on a small table
def _build_count(table: Table) -> Executable | None:
    texts = [cast(column, Text) for column in table.c if isinstance(column.type, String | JSON)]
    naming = [text.contains("@") & text.regexp_match(bindparam("pattern")) for text in texts]
    return select(func.count()).select_from(table).where(or_(*naming)) if texts else None


def overwrite_free_pages(engine: Engine, *first: str) -> bool:
    """Purges erased data from a SQLite file, after running the statements `first`. Returns True on success.

    SQLite keeps old bytes in free pages and in its write-ahead log, so the file is rewritten. This needs as
    much space again and blocks writers. On PostgreSQL, whose own vacuum drops old rows, it just returns True.
    """
    if engine.dialect.name != "sqlite":
        return True
    raw = engine.raw_connection()
    try:
        cursor = raw.cursor()
        for statement in (*first, "VACUUM", f"PRAGMA busy_timeout={_CHECKPOINT_TIMEOUT_MS}"):
            cursor.execute(statement)
        busy, *_ = cursor.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone() or (1,)
        return not busy
    except Exception as error:  # the database is busy or the disk is full; the rows are still erased
        log.warning("database.erased.left_on_disk", kind=type(error).__name__)
        return False
    finally:
        raw.invalidate()
