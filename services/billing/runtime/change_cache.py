"""Caches values that are computed from subscriptions, and recomputes only those whose subscription changed.

Triggers record each change in `change_log`, whoever writes to the database. Everything is recomputed if that
table cannot tell what has changed: after a restore, after new terms, or after a trigger was disabled.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from threading import Lock
from typing import Any, NamedTuple

from sqlalchemy import Connection, Select, bindparam, column, func, select, table, text

from garant.events import SubscriptionCancelled
from garant.time import HOUR, Instant
from services.billing.tables import (
    Among,
    change_log,
    claim_holds,
    claims,
    credit_restrictions,
    credit_reviews,
    credit_transfers,
    customers,
    import_holds,
    invoice_lines,
    invoice_starts,
    invoices,
    item_settlements,
    ledger_entries,
    limit_checks,
    releases,
    subscription_events,
    subscriptions,
    terms_records,
    usage_fees,
    voids,
    write_offs,
)
from shared.database.long_lists import MAX_IN_QUERY

_LOGGED = (subscription_events, invoice_starts, invoices, voids, ledger_entries, releases, claims)
COUNTED = (*_LOGGED, subscriptions, invoice_lines, limit_checks, credit_restrictions, write_offs, claim_holds)
"""The append-only tables whose new rows invalidate the cache. Some have no trigger that writes to
`change_log`. They need none, because they get rows only in the same transaction as a table that has one."""
MUTABLE = (import_holds, credit_reviews, customers, credit_transfers, usage_fees, item_settlements)
"""The updatable tables whose changes invalidate the cache. An update of `credit_transfers` invalidates it
only if the transfer's amount changes, or if the transfer is closed or reopened."""

_LOGGING = [
    *(f"{one.name}_log_insert" for one in (*_LOGGED, *MUTABLE)),
    *(f"{one.name}_log_{action}" for one in MUTABLE for action in ("update", "delete")),
]
_TRIGGERS = {
    "sqlite": _LOGGING + [f"{one.name}_no_{action}" for one in COUNTED for action in ("update", "delete")],
    "postgresql": _LOGGING + [f"{one.name}_append_only" for one in COUNTED],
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
"""For each SQL dialect, a query that lists the enabled triggers that the cache relies on. The result changes
if someone has disabled a trigger, even briefly, or has restored the trigger's table."""

_log = change_log.c
_STATE = (
    select(
        _log.sequence,
        _log.nonce,
        select(_log.nonce).where(_log.sequence == bindparam("seen")).correlate(None).scalar_subquery(),
        select(func.sum(terms_records.c.appended_at)).scalar_subquery(),
    )
    .order_by(_log.sequence.desc())
    .limit(1)
)
"""Selects what shows whether the cache is stale: the change log's last row, and a checksum of the terms.
`:seen` is the number of the last row read earlier. Its random `nonce` shows if it was replaced."""
_CHANGED = select(_log.subscription).where(_log.sequence > bindparam("seen")).distinct()
_known, _sibling = subscriptions.c, subscriptions.alias().c
_SIBLINGS = select(_sibling.subscription).where(
    _sibling.account.in_(select(_known.account).where(_known.subscription.in_(_CHANGED)))
)
"""Selects all subscriptions of each account that has changed since row number `:seen` of the change log."""


class _Kept(NamedTuple):
    """A cached `result` and the `values` that it was computed from, as of the change log's row `sequence`."""

    mark: object = None
    sequence: int = 0
    nonce: int | None = None
    values: Mapping[str, Any] = {}
    result: Any = None


class ChangeCache[T]:
    """A thread-safe cache for the result of one `reading` function. Database changes invalidate the cache.

    The function may depend only on the tables in `COUNTED` and `MUTABLE`, the terms, and the cache `key`. It
    must use the given `connection`, which must be a `read_transaction`. Prefer a fresh transaction: one that
    has already read something may see older data than the cache, and must then recompute everything.
    """

    def __init__(self) -> None:
        self._kept, self._lock = _Kept(), Lock()
        self._hour: int | None = None

    def read(self, connection: Connection, now: Instant, key: object, reading: Callable[[], T]) -> T:
        """Returns the cached result, or calls `reading` if the `key`, the tables or the hour have changed.
        Use this for quick queries only, because any change repeats the whole `reading`."""
        with self._lock:
            state, is_continued = _read_state(connection, (key, now // HOUR), self._kept)
            if not is_continued or state.sequence != self._kept.sequence:
                self._kept = state._replace(result=reading())
            result: T = self._kept.result
        return result

    def read_each[V](
        self,
        connection: Connection,
        key: Callable[[], object],
        reading: Callable[[Among], Mapping[str, V]],
        combine: Callable[[Mapping[str, V]], T],
        now: Instant | None = None,
    ) -> T:
        """Caches a value for each subscription, and returns `combine(values)`, with the values in id order.

        `reading` returns the values of the requested subscriptions, and may leave some out. A value must
        depend only on its own subscription's rows. Exception: a cancelled subscription also depends on its
        successor, so its value is reread whenever a subscription of the account changes.
        `key` is a function, so that it does not read the database before this thread holds the lock.

        Periodic tasks should pass `now`. Everything is then reread once an hour, in case a superuser has
        bypassed the triggers without a trace. Other threads keep using the cached result meanwhile.
        """

        def renew(kept: _Kept) -> _Kept:
            state, is_continued = _read_state(connection, key(), kept)
            values = _update_values(connection, kept, state, reading) if is_continued else reading(None)
            if values is kept.values:
                return state._replace(values=values, result=kept.result)
            values = {id: values[id] for id in sorted(values)}
            return state._replace(values=values, result=combine(values))

        if now is not None and now // HOUR != self._hour:
            kept = renew(_Kept())
            with self._lock:
                self._kept, self._hour = kept, now // HOUR
        else:
            with self._lock:
                kept = self._kept = renew(self._kept)
        result: T = kept.result
        return result


def read_changes(connection: Connection, seen: int | None) -> tuple[int | None, Select[str] | None]:
    """Returns the number of the change log's last row, and a query for the subscriptions that have changed
    after the row `seen`. The query is None if the log lacks that row, because the changes are then unknown.

    Use this in place of a `ChangeCache` for work that stores its position in the database.
    """
    last, _, seen_nonce, _ = connection.execute(_STATE, {"seen": seen}).one_or_none() or (None,) * 4
    return last, None if seen_nonce is None else _CHANGED.params(seen=seen)


def _read_state(connection: Connection, key: object, kept: _Kept) -> tuple[_Kept, bool]:
    """Returns the database's current state, and whether the change log has every change since `kept`."""
    dialect = connection.dialect.name
    triggers = tuple(connection.scalars(_TRIGGER_VERSIONS[dialect]))
    row = connection.execute(_STATE, {"seen": kept.sequence}).one_or_none()
    if row is None or len(triggers) != len(_TRIGGERS[dialect]):
        return _Kept(), False
    sequence, nonce, seen_nonce, terms = row
    state = _Kept((key, triggers, terms), sequence, nonce)
    return state, (state.mark, seen_nonce) == (kept.mark, kept.nonce)


def _update_values[V](
    connection: Connection, kept: _Kept, state: _Kept, reading: Callable[[Among], Mapping[str, V]]
) -> Mapping[str, V]:
    """Rereads the changed subscriptions' values. Returns the same object, `kept.values`, if none differs."""
    if state.sequence == kept.sequence:
        return kept.values
    affected = _find_predecessors(connection, kept.sequence)
    changed, new = sorted({*connection.scalars(_CHANGED, {"seen": kept.sequence}), *affected}), dict[str, V]()
    if len(changed) > max(MAX_IN_QUERY, len(kept.values) // 3):
        return reading(None)  # a full read takes about a third of the time per subscription
    for start in range(0, len(changed), MAX_IN_QUERY):
        new.update(reading(changed[start : start + MAX_IN_QUERY]))
    if all(new.get(id) == kept.values.get(id) for id in changed):
        return kept.values
    gone = set(changed) - new.keys()
    return {id: value for id, value in kept.values.items() if id not in gone} | new


def _find_predecessors(connection: Connection, seen: int) -> set[str]:
    """Returns the subscriptions whose successor may have changed: they were cancelled at some time, and their
    account has changed since change log row `seen`."""
    event = subscription_events.c
    cancelled = select(event.subscription).where(event.event.contains(SubscriptionCancelled.__name__))
    return set(connection.scalars(cancelled.where(event.subscription.in_(_SIBLINGS)), {"seen": seen}))
