"""Tracks the subscriptions and their plans, so that new terms cannot drop a plan that is in use or change the
time zone of existing subscriptions.

The status service may not read `subscription.events`, so it learns of subscriptions from the journal.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from typing import Literal

from msgspec import Struct

from garant.errors import Unavailable
from garant.events import SubscriptionChanged, SubscriptionEvent, SubscriptionStarted, TermsPublished
from garant.events.codec import decode_entry_with_event
from garant.money import Amount
from garant.terms import BUILT_IN
from shared.terms.plans import PlanHistory, change_plan, start_plans
from shared.terms.versions import TermsRejected

_NAMED_MOST = 3


class KnownSubscription(Struct, array_like=True, gc=False):
    account: str
    starts_on: date
    ends_on: date | None = None
    plans: PlanHistory = None


class KnownSubscriptions(Struct):
    """The subscriptions read from the journal, by partition and id. For each partition, `sources` has the
    last offset seen from each source topic, and `next_offsets` has the next journal offset to apply.

    `is_in_step` says whether this data is as current as the rest of the service's state. Snapshots of older
    releases lack the data, so the journal must first be read again up to the snapshot's positions.
    """

    by_partition: dict[int, dict[str, KnownSubscription]] = {}
    sources: dict[int, dict[str, int]] = {}
    next_offsets: dict[int, int] = {}
    is_in_step: bool = False


class SubscriptionsAffected(TermsRejected):
    """New terms are valid, but would disrupt existing subscriptions. `field` names the offending setting."""

    def __init__(self, message: str, field: Literal["zone", "plans"]) -> None:
        super().__init__(message)
        self.field = field


def note_subscription(known: KnownSubscriptions, partition: int, offset: int, data: bytes) -> None:
    """Applies a subscription's journal entry to `known`, unless the SLA projection skips or rejects it."""
    # Searching the bytes is much quicker than decoding, and few entries are about subscriptions.
    if b'"Subscription' not in data or offset < known.next_offsets.get(partition, 0):
        return
    known.next_offsets[partition] = offset + 1
    entry = decode_entry_with_event(data)
    if entry is None or not isinstance(entry.event, SubscriptionEvent):
        return
    if source := entry.source:
        seen = known.sources.setdefault(partition, {})
        name = f"{source.topic}/{source.partition}/{source.repair}"
        if source.offset <= seen.get(name, -1):
            return
        seen[name] = source.offset
    _apply(known.by_partition.setdefault(partition, {}), entry.event)


def _apply(subscriptions: dict[str, KnownSubscription], event: SubscriptionEvent) -> None:
    one, price = subscriptions.get(event.subscription), getattr(event, "price", None)
    if isinstance(price, Amount) and price < 0:
        return
    if isinstance(event, SubscriptionStarted):
        subscriptions[event.subscription] = one or KnownSubscription(
            event.account, event.starts_on, None, start_plans(event)
        )
    elif one is None or one.account != event.account:
        return
    elif isinstance(event, SubscriptionChanged):
        one.plans = change_plan(one.plans, one.starts_on, event)
    elif event.ends_on is None or event.ends_on >= one.starts_on:
        one.ends_on = event.ends_on


def check_subscriptions(
    known: KnownSubscriptions | None, earlier: Sequence[TermsPublished], new: TermsPublished
) -> None:
    """Raises SubscriptionsAffected if the `new` terms would drop a plan in use, or change the time zone of
    existing subscriptions. `earlier` are the accepted or pending terms, in order of publication.

    `known` is None until the journal has been read. If the check needs it before then, raises Unavailable.
    """
    changes_zone = not earlier and new.terms.zone != BUILT_IN.zone
    if changes_zone and (ids := [id for some in _read(known).values() for id in some]):
        raise SubscriptionsAffected(
            f"the time zone cannot be {new.terms.zone}, because subscriptions exist ({_name_some(ids)}) "
            f"whose dates are those of {BUILT_IN.zone}; keep that zone, or set up a new installation and "
            "publish the terms before you add customers",
            "zone",
        )
    # Subscriptions on a plan that the terms never had already use the base terms, so they lose nothing.
    by_date = {one.effective_on: one for one in earlier}
    replaced = max((day for day in by_date if day <= new.effective_on), default=None)
    dropped = set() if replaced is None else by_date[replaced].terms.plans.keys() - new.terms.plans.keys()
    if not dropped:
        return
    until = min((day for day in by_date if day > new.effective_on), default=date.max)
    users = defaultdict[str, list[str]](list)
    for some in _read(known).values():
        for id, one in some.items():
            for plan in dropped & _plans_between(one, new.effective_on, until):
                users[plan].append(id)
    if users:
        in_use = "; ".join(f"{plan!r}: {_name_some(users[plan])}" for plan in sorted(users))
        raise SubscriptionsAffected(
            f"these terms lack a plan that is in use on or after {new.effective_on} ({in_use}); keep the "
            "plan, or first give those subscriptions another one with `garant subscription change`",
            "plans",
        )


def name_started_before(known: KnownSubscriptions | None, day: date) -> str:
    """Names some subscriptions that start before `day`, or returns "". Raises Unavailable if not `known`."""
    return _name_some(id for some in _read(known).values() for id, one in some.items() if one.starts_on < day)


def _read(known: KnownSubscriptions | None) -> Mapping[int, Mapping[str, KnownSubscription]]:
    if known is None:
        raise Unavailable(
            "The status service has not read all subscriptions from the journal yet, so it cannot check "
            "these terms against them. Nothing was changed. Try again in a minute."
        )
    return known.by_partition


def _plans_between(one: KnownSubscription, first: date, end: date) -> set[str | None]:
    first, end = max(first, one.starts_on), min(end, one.ends_on or date.max)
    if one.plans is None or first >= end:
        return set()
    return {one.plans.on(day) for day in (first, *one.plans.days) if first <= day < end}


def _name_some(ids: Iterable[str]) -> str:
    names = sorted(ids)
    more = len(names) - _NAMED_MOST
    return ", ".join(names[:_NAMED_MOST]) + (f" and {more} more" if more > 0 else "")
