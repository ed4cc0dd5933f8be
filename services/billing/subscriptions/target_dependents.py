"""Which subscriptions depend on a target: who is concerned when it is down."""

from __future__ import annotations

from collections.abc import Collection
from datetime import date

from msgspec import Struct, json
from sqlalchemy import Connection, select

from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import subscription_events


class _Targets(Struct):
    targets: tuple[str, ...] = ()


def find_dependents(
    connection: Connection, targets: Collection[str], day: date, *, or_later: bool = False
) -> dict[str, list[Subscription]]:
    """The subscriptions that run on `day` and depend on each of `targets` then, by id. With `or_later` also
    those that will on a later day."""
    c = subscription_events.c
    with_targets = select(c.subscription, c.event).where(c.event.contains('"targets":["'))
    decoder, wanted = json.Decoder(_Targets), set(targets)
    candidates = {
        row.subscription
        for row in connection.execute(with_targets)
        if not wanted.isdisjoint(decoder.decode(row.event).targets)
    }
    found: dict[str, list[Subscription]] = {target: [] for target in targets}
    for _, subscription in sorted(read_subscriptions(connection, sorted(candidates)).items()):
        changes = (subscription.started.starts_on, *(one.effective_on for one in subscription.changes))
        days = [day, *(one for one in changes if or_later and one > day)]
        promised = (subscription.targets_on(one) for one in days if subscription.runs_on(one))
        for target in wanted & set().union(*promised):
            found[target].append(subscription)
    return found
