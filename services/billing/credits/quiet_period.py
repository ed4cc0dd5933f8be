"""The quiet period: after a change to a subscription or its credits, billing waits before it takes any
automatic step that cannot be undone, such as issuing an invoice.

Staff enter past events one at a time, so a credit can be wrong for a while. For example, a ticket from last
month earns a credit for a late response until its response is entered too. A revision does not show what
caused it, so every change starts a quiet period or extends the current one. Quiet periods are computed from
timestamps in append-only tables, so they are neither stored nor restored.
"""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct
from sqlalchemy import BigInteger, BindParameter, Connection, bindparam, select, union

from garant.events import SubscriptionCancelled, SubscriptionChanged
from garant.time import DAY, MINUTE, Instant
from services.billing.credits.balances import UNDONE
from services.billing.subscriptions.store import select_with_event
from services.billing.tables import closed_months, ledger_entries, subscription_events, usage_fees
from shared.database.long_lists import MAX_IN_QUERY

_LONGEST_MS = DAY
"""The maximum length of a quiet period. Without a maximum, constant changes would keep a credit from the
customer for ever."""

_entry, _event, _fee, _month = ledger_entries.c, subscription_events.c, usage_fees.c, closed_months.c
_ids: BindParameter[list[str]] = bindparam("ids", expanding=True)
_window = bindparam("since", type_=BigInteger), bindparam("until", type_=BigInteger)
_is_change = _entry.revision.is_not(None) | _entry.settlement_key.startswith(UNDONE)
_CHANGES = union(
    select(_entry.subscription, _entry.booked_at).where(
        _entry.subscription.in_(_ids), _is_change, _entry.booked_at.between(*_window)
    ),
    # The running month's usage may be reported all day, so only that of a closed month counts.
    select(_fee.subscription, _fee.recorded_at)
    .join(closed_months, (_month.subscription == _fee.subscription) & (_month.month == _fee.month))
    .where(_fee.subscription.in_(_ids), _fee.recorded_at.between(*_window)),
    *(
        select_with_event(kind)
        .add_columns(_event.recorded_at)
        .where(_event.subscription.in_(_ids), _event.recorded_at.between(*_window))
        for kind in (SubscriptionChanged, SubscriptionCancelled)
    ),
).order_by("booked_at")


class QuietPeriod(Struct, frozen=True):
    """A time in which billing takes no irreversible automatic step for a subscription. `began_at` is the time
    of the first change in a series of changes that came in quick succession."""

    began_at: Instant
    ends_at: Instant


def find_quiet_periods(
    connection: Connection, subscriptions: Collection[str], minutes: int, now: Instant
) -> dict[str, QuietPeriod]:
    """Returns the current quiet period of each subscription that is in a quiet period. A quiet period ends
    `minutes` after its last change, and at the latest one day after its first change."""
    ids, pause_ms = list(subscriptions) if minutes else [], minutes * MINUTE
    # Allow for another instance's clock being slightly ahead, but ignore changes dated far in the future.
    window = {"since": now - _LONGEST_MS - pause_ms, "until": now + pause_ms}
    periods: dict[str, QuietPeriod] = {}
    last_change: dict[str, Instant] = {}
    for start in range(0, len(ids), MAX_IN_QUERY):
        for id, at in connection.execute(_CHANGES, window | {"ids": ids[start : start + MAX_IN_QUERY]}):
            began_at = periods[id].began_at if id in periods and at < last_change[id] + pause_ms else at
            periods[id] = QuietPeriod(began_at, Instant(min(at + pause_ms, began_at + _LONGEST_MS)))
            last_change[id] = at
    return {id: one for id, one in periods.items() if now < one.ends_at}
