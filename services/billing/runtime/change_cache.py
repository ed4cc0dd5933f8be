"""Keeps the result of a long reading for as long as the tables that it comes from stay the same.

Whether they do is asked of the database each time, so it makes no difference who writes to it. Rows are
counted: the highest number would not do, because on PostgreSQL a lower one may be committed later.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Generic, TypeVar

from sqlalchemy import Connection, String, cast, column, func, select, table, text

from services.billing.tables import (
    claims,
    credit_conditions,
    credit_reviews,
    import_holds,
    invoice_lines,
    invoice_starts,
    invoices,
    ledger_entries,
    limit_checks,
    releases,
    subscription_events,
    subscriptions,
    terms_records,
    voids,
    write_offs,
)
from shared.time import HOUR, Instant

T = TypeVar("T")

COUNTED = (
    *(subscriptions, subscription_events, invoice_starts),
    *(invoices, invoice_lines, voids),
    *(ledger_entries, limit_checks, releases),
    *(credit_conditions, claims, write_offs),
)
"""Append-only tables. A reading that is kept may depend on these, on the dates in `import_holds`, on
`credit_reviews`, on the terms, and on nothing else that is not in its key."""

_hold = import_holds.c.subscription + cast(import_holds.c.imported_on, String)
_CONTENTS = select(
    *(select(func.count()).select_from(one).scalar_subquery() for one in COUNTED),
    select(func.aggregate_strings(_hold, " ")).scalar_subquery(),
    select(func.aggregate_strings(cast(credit_reviews.c.entry, String), " ")).scalar_subquery(),
    select(func.sum(terms_records.c.appended_at)).scalar_subquery(),
)
_TRIGGERS = {
    "sqlite": [f"{one.name}_no_{action}" for one in COUNTED for action in ("update", "delete")],
    "postgresql": [f"{one.name}_append_only" for one in COUNTED],
}
_TRIGGER_VERSIONS = {
    "sqlite": select(text("(SELECT schema_version FROM pragma_schema_version)"))
    .select_from(table("sqlite_master"))
    .where(column("name").in_(_TRIGGERS["sqlite"])),
    "postgresql": select(text("oid || '/' || xmin"))
    .select_from(table("pg_trigger"))
    .where(column("tgname").in_(_TRIGGERS["postgresql"]))
    .where(text("tgenabled IN ('O', 'A') AND pg_table_is_visible(tgrelid)"))
    .order_by(column("oid")),
}
"""A row for each trigger that is on. It changes when somebody has had it off, or has restored its table."""


class ChangeCache(Generic[T]):
    """The last result of one reading. It is for one thread at a time."""

    def __init__(self) -> None:
        self._kept: tuple[Hashable, T] | None = None

    def read(self, connection: Connection, now: Instant, key: Hashable, reading: Callable[[], T]) -> T:
        """What `reading` returns, or has returned for the same `key` and tables. It must read through
        `connection`, which must be a `read_transaction`, so that it sees the rows that were counted."""
        dialect = connection.dialect.name
        triggers = tuple(connection.scalars(_TRIGGER_VERSIONS[dialect]))
        # A superuser can get past the triggers without a trace, so nothing is kept beyond the full hour.
        mark = key, now // HOUR, triggers, tuple(connection.execute(_CONTENTS).one())
        if self._kept is None or self._kept[0] != mark or len(triggers) != len(_TRIGGERS[dialect]):
            self._kept = mark, reading()
        return self._kept[1]
