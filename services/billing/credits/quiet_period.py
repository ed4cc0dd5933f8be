"""The quiet period: after a change to a subscription or its credits, billing waits before it does anything by
itself that cannot be taken back.

The past is entered one fact at a time. A ticket of last month earns a credit until its response is entered,
too. A revision does not say what caused it, so every change begins a quiet period, or prolongs the current
one. It follows from the times in append-only tables, so there is nothing to store or to restore.
"""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct
from sqlalchemy import BigInteger, BindParameter, Connection, bindparam, select, union

from garant.events import SubscriptionCancelled, SubscriptionChanged
from garant.time import DAY, MINUTE, Instant
from services.billing.subscriptions.store import select_with_event
from services.billing.tables import MAX_IN_QUERY, ledger_entries, subscription_events

_LONGEST_MS = DAY
"""Changes that never pause must not keep a credit from the customer for ever."""

_entry, _event = ledger_entries.c, subscription_events.c
_ids: BindParameter[list[str]] = bindparam("ids", expanding=True)
_window = bindparam("since", type_=BigInteger), bindparam("until", type_=BigInteger)
_CHANGES = union(
    select(_entry.subscription, _entry.booked_at).where(
        _entry.subscription.in_(_ids), _entry.revision.is_not(None), _entry.booked_at.between(*_window)
    ),
    *(
        select_with_event(kind)
        .add_columns(_event.recorded_at)
        .where(_event.subscription.in_(_ids), _event.recorded_at.between(*_window))
        for kind in (SubscriptionChanged, SubscriptionCancelled)
    ),
).order_by("booked_at")


class QuietPeriod(Struct, frozen=True):
    """`began_at` is the first of the changes that followed each other without a long enough pause."""

    began_at: Instant
    ends_at: Instant


def find_quiet_periods(
    connection: Connection, subscriptions: Collection[str], minutes: int, now: Instant
) -> dict[str, QuietPeriod]:
    """The current quiet period of each of the subscriptions that has one. It ends `minutes` after its last
    change, and at the latest a day after its first."""
    ids, pause_ms = list(subscriptions) if minutes else [], minutes * MINUTE
    # Another instance's clock may be a little ahead; one that was years ahead must not stop anything.
    window = {"since": now - _LONGEST_MS - pause_ms, "until": now + pause_ms}
    periods: dict[str, QuietPeriod] = {}
    last_change: dict[str, Instant] = {}
    for start in range(0, len(ids), MAX_IN_QUERY):
        for id, at in connection.execute(_CHANGES, window | {"ids": ids[start : start + MAX_IN_QUERY]}):
            began_at = periods[id].began_at if id in periods and at < last_change[id] + pause_ms else at
            periods[id] = QuietPeriod(began_at, Instant(min(at + pause_ms, began_at + _LONGEST_MS)))
            last_change[id] = at
    return {id: one for id, one in periods.items() if now < one.ends_at}
