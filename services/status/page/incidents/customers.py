"""The targets that an incident or maintenance is about, and the customers who use them."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from datetime import date, timedelta

from msgspec import Struct

from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.subscriptions import SubscriptionHistory, is_active
from services.status.page.content.config import PageConfig
from services.status.page.content.model import Incident, Scope
from services.status.page.content.scope import complete_incident
from shared.calendar import local_date
from shared.targets.components import implied_targets

_AT_ONCE = 2_000
_PATIENCE_S = 1.0


class AffectedSubscription(Struct, frozen=True):
    account: str
    subscription: str
    targets: frozenset[str]


def affected_targets(
    scope: Scope, components: Collection[str], targets: Collection[str] = ()
) -> frozenset[str] | None:
    """Returns the affected targets: `targets`, plus all targets of each component that has none in `targets`.
    Returns None if `components` and `targets` are both empty, which means that everything is affected."""
    if not components and not targets:
        return None
    component_targets = (one.targets for id, one in scope.components.items() if id in components)
    return frozenset(targets) | implied_targets(component_targets, targets)


def incident_targets(config: PageConfig, incident: Incident) -> frozenset[str] | None:
    """The targets that an incident affects or has affected; None if it is about everything."""
    return affected_targets(complete_incident(config, incident), incident.all_components, incident.targets)


def used_targets(
    subscription: SubscriptionHistory, first: date, last: date, removed: Mapping[str, date]
) -> frozenset[str] | None:
    """The subscription's targets from day `first` to day `last`, or None if it is not active in that time.
    A removal takes a target out of its subscriptions for the whole of that day, so a target that was
    `removed` by `first` counts if the subscription had it the day before."""
    changes = (day for day in (subscription.starts_on, *subscription.targets.days) if first < day <= last)
    days = [day for day in (first, *changes) if is_active(subscription, day)]
    had = subscription.targets.on
    lost = (one for one, day in removed.items() if day <= first and one in had(day - timedelta(days=1)))
    return frozenset(lost).union(*map(had, days)) if days else None


def local_dates(instants: Mapping[str, int], zone: str) -> dict[str, date]:
    return {key: local_date(at, zone) for key, at in instants.items()}


def find_affected(
    replica: JournalReplica,
    targets: Collection[str] | None,
    start: int,
    end: int,
    removed: Mapping[str, int] | None = None,
) -> Iterator[AffectedSubscription]:
    """The subscriptions that use one of `targets` at any time from `start` to `end` (ms), or all active ones
    if `targets` is None. `removed` is as in `Scope`. Raises Unavailable while customers' figures are not
    ready."""
    with replica.reading(_PATIENCE_S) as histories:
        partitions = [(one.terms.zone, list(one.subscriptions.values())) for one in histories.values()]
    for zone, subscriptions in partitions:
        days = local_date(start, zone), local_date(end, zone), local_dates(removed or {}, zone)
        for index in range(0, len(subscriptions), _AT_ONCE):
            with replica.reading(_PATIENCE_S):  # in portions, so that the journal need not wait
                used = [(one, used_targets(one, *days)) for one in subscriptions[index : index + _AT_ONCE]]
            for one, own in used:
                if own is not None and (targets is None or not own.isdisjoint(targets)):
                    affected = own if targets is None else own.intersection(targets)
                    yield AffectedSubscription(one.account, one.subscription, affected)
