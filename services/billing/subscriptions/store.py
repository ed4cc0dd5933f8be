"""Subscriptions in the database: records their events, and reads their state.

An event is checked, stored and added to the outbox in one transaction. The SLA service would reject the
events that are refused here.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from itertools import groupby, islice
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Engine, Row, Select, bindparam, func, insert, or_, select

from garant.errors import Conflict, NotFound
from garant.events import SubscriptionCancelled, SubscriptionChanged, SubscriptionEvent, SubscriptionStarted
from garant.events.codec import decode_event
from garant.time import Instant
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.plans import assigns_plan, check_plan
from services.billing.subscriptions.products import read_product, store_products
from services.billing.subscriptions.state import Subscription, apply_event, fold_events
from services.billing.subscriptions.successors import plan_events
from services.billing.tables import (
    EVENT_OUTBOX,
    IS_NOT_USAGE,
    invoice_starts,
    ledger_entries,
    published_histories,
    quota_warnings,
    restores,
    subscription_events,
    subscriptions,
)
from shared.calendar import local_date
from shared.database import Clock, insert_all, lock_name, lock_names, write_transaction
from shared.database.long_lists import MAX_IN_QUERY


def record_event(
    engine: Engine,
    event: SubscriptionEvent,
    clock: Clock,
    idempotency_key: str | None = None,
    invoice_from: date | None = None,
    last_event: int | None = None,
    *,
    is_published: bool = False,
    product: str = "",
) -> tuple[Subscription, bool]:
    """Records `event` and adds it to the outbox. Returns the resulting subscription, and whether it changed.

    A repeated event changes nothing. It is a repeat if it has the same idempotency key, is an identical
    start, or has no key and equals the subscription's last event. `product` and `invoice_from` (see
    `set_invoice_from`) are for a new subscription. `last_event` is the number of the last event that the
    caller has seen. `is_published` means that the event is already on Kafka, so its plan is not checked.

    Raises Conflict if the key or id was used with other values, or an event is newer than `last_event`.
    Raises NotFound if the subscription was never started, and the errors of `apply_event`, `check_plan` and
    `plan_events`.
    """
    with write_transaction(engine) as connection:
        return append_event(
            connection, event, clock, idempotency_key, invoice_from, last_event, is_published, product
        )


def append_event(
    connection: Connection,
    event: SubscriptionEvent,
    clock: Clock,
    idempotency_key: str | None = None,
    invoice_from: date | None = None,
    last_event: int | None = None,
    is_published: bool = False,
    product: str = "",
) -> tuple[Subscription, bool]:
    """Does the work of `record_event` within the caller's transaction."""
    known = None if is_published else find_subscription(connection, event.subscription)
    neighbours = (known.started.predecessor, known.successor) if known else ()
    lock_names(connection, [event.subscription, *filter(None, neighbours)])
    earlier = read_events(connection, event.subscription)
    if _is_repeated(connection, event, earlier, idempotency_key):
        starts = connection.execute(_STARTS.where(_start.subscription == event.subscription))
        given = [start.invoice_from for start in starts if start.invoice_from]  # a hold has no date
        if invoice_from not in (None, *given[-1:]):
            raise Conflict(
                f"{event.subscription} has already started and is not invoiced from {invoice_from}; "
                "`garant subscription invoice-from` changes that"
            )
        if product and product != read_product(connection, event.subscription):
            raise Conflict(
                f"{event.subscription} has already started and its product is not {product}; "
                "`garant subscription product` changes that"
            )
        return fold_events(earlier), False
    if not earlier and not isinstance(event, SubscriptionStarted):
        raise NotFound(f"no subscription {event.subscription}; start it first")
    if last_event is not None:
        _check_last_event(connection, event.subscription, last_event)
    before = fold_events(earlier) if earlier else None
    following: list[SubscriptionEvent] = []
    if before and not is_published:
        predecessor = next(reversed(read_predecessors(connection, before)), None)
        successor = next(iter(read_successors(connection, before)), None)
        event, *following = plan_events(before, event, predecessor, successor)
    after = apply_event(before, event)
    if after == before and idempotency_key is None and not _has_ignored_event(connection, event):
        return after, False  # the end date is unchanged, or there is no cancellation to withdraw
    if not is_published and assigns_plan(before, event):
        check_plan(before, event, after, accepted_terms(connection))
    if before is None:
        connection.execute(
            insert(subscriptions).values(subscription=event.subscription, account=event.account)
        )
    EVENT_OUTBOX.add(connection, event, clock, idempotency_key, is_published, subscription=event.subscription)
    for other in following:
        append_event(connection, other, clock)
    if invoice_from is not None:
        _store_invoice_from(connection, event.subscription, invoice_from, clock)
    if before is None and not is_published:
        hold_entered_again(connection, [(after, invoice_from)], clock())
    if product:
        store_products(connection, {event.subscription: product})
    return after, after != before


def _check_last_event(connection: Connection, subscription: str, seen: int) -> None:
    c = subscription_events.c
    last = connection.scalar(select(func.max(c.sequence)).where(c.subscription == subscription, IS_NOT_USAGE))
    if last != seen:
        raise Conflict(f"{subscription} has changed since event {seen}; review it and try again")


def _is_repeated(
    connection: Connection, event: SubscriptionEvent, earlier: list[SubscriptionEvent], key: str | None
) -> bool:
    if key is not None:
        c = subscription_events.c
        of_key = select(c.event).where(c.subscription == event.subscription, c.idempotency_key == key)
        stored = connection.execute(of_key).scalar_one_or_none()
        if stored is not None:
            first = _decode(stored)
            if isinstance(first, SubscriptionCancelled) and not getattr(event, "successor", None):
                first = replace(first, successor=None)  # `plan_events` may have added it
            if first != event:
                raise Conflict(
                    f"idempotency key {key!r} was already used for a different request; choose a new one"
                )
            return True
    if isinstance(event, SubscriptionStarted) and earlier:
        if earlier[0] != event:
            raise Conflict(
                f"{event.subscription} already exists with different values; change it, or use another ID"
            )
        return True
    # An event with a key is stored even if it changes nothing, so that a retry cannot undo a later event.
    return key is None and earlier[-1:] == [event] and not _has_ignored_event(connection, event)


def _has_ignored_event(connection: Connection, event: SubscriptionEvent) -> bool:
    """Whether another producer has changed the subscription for the SLA service only. A repeated value must
    then be published, because that is how staff put the SLA service right."""
    c = published_histories.c
    return connection.scalar(select(c.subscription).filter_by(subscription=event.subscription)) is not None


_event, _known, _start = subscription_events.c, subscriptions.c, invoice_starts.c
_EVENTS_OF_ACCOUNT = (
    select(subscription_events)
    .join(subscriptions)
    .where(_known.account == bindparam("account"), _event.sequence > bindparam("after"), IS_NOT_USAGE)
    .order_by(_event.sequence)
    .limit(bindparam("limit"))
)
_ALL_EVENTS = (
    select(_event.subscription, _event.event)
    .where(IS_NOT_USAGE)
    .order_by(_event.subscription, _event.sequence)
)
_EVENTS_AMONG = _ALL_EVENTS.where(_event.subscription.in_(bindparam("ids", expanding=True)))
_IDS = (
    select(_known.subscription).where(_known.subscription > bindparam("after")).order_by(_known.subscription)
)
_IDS_OF_ACCOUNT = _IDS.where(_known.account == bindparam("account"))
_STARTS = select(_start.subscription, _start.invoice_from).order_by(_start.sequence)
_STARTS_OF_HELD = _STARTS.where(
    _start.subscription.in_(select(_start.subscription).where(_start.invoice_from.is_(None)))
)


def list_events(
    connection: Connection, account: str, subscription: str | None, after: int, limit: int
) -> Sequence[Row[Any]]:
    """Lists an account's events with numbers above `after`, in order and with their authors. `subscription`
    limits them to one subscription. Raises NotFound if the account has no subscription."""
    query = _EVENTS_OF_ACCOUNT
    if subscription is not None:
        query = query.where(_event.subscription == subscription)
    rows = connection.execute(query, {"account": account, "after": after, "limit": limit}).all()
    if not rows:
        check_account(connection, account)
    return rows


def read_events(connection: Connection, subscription: str) -> list[SubscriptionEvent]:
    """The events of `subscription`, in the order in which they were recorded."""
    rows = connection.execute(
        select(subscription_events.c.event)
        .where(subscription_events.c.subscription == subscription, IS_NOT_USAGE)
        .order_by(subscription_events.c.sequence)
    )
    return [_decode(text) for text in rows.scalars()]


def _decode(text: str) -> SubscriptionEvent:
    event = decode_event(text.encode())
    if not isinstance(event, SubscriptionStarted | SubscriptionChanged | SubscriptionCancelled):
        raise TypeError(f"{type(event).__name__} in subscription_events")
    return event


def find_subscription(connection: Connection, subscription: str) -> Subscription | None:
    """Returns the subscription, or None if it was never started."""
    events = read_events(connection, subscription)
    return fold_events(events) if events else None


def read_subscription(connection: Connection, subscription: str) -> Subscription:
    """Returns the subscription. Raises NotFound if it was never started."""
    state = find_subscription(connection, subscription)
    if state is None:
        raise NotFound(f"no subscription {subscription}; see `garant subscription list`")
    return state


def read_subscriptions(connection: Connection, ids: Sequence[str] | None = None) -> dict[str, Subscription]:
    """All subscriptions, or those among `ids`, by id."""
    rows = connection.execute(_ALL_EVENTS if ids is None else _EVENTS_AMONG, {"ids": list(ids or ())})
    return {
        subscription: fold_events(_decode(row.event) for row in events_of_one)
        for subscription, events_of_one in groupby(rows, lambda row: row.subscription)
    }


def read_subscription_pages(connection: Connection, ids: Sequence[str]) -> Iterator[dict[str, Subscription]]:
    """Yields the subscriptions with these `ids`, a few hundred at a time."""
    for start in range(0, len(ids), MAX_IN_QUERY):
        yield read_subscriptions(connection, ids[start : start + MAX_IN_QUERY])


def find_successor(connection: Connection, subscription: Subscription) -> Subscription | None:
    """The subscription to which the customer moves when `subscription` ends; None if there is none."""
    for one in read_successors(connection, subscription):
        if not one.never_runs:
            return one
    if not subscription.successor_days:
        return None
    # An account may have thousands of subscriptions, so only those whose events name such a date are read.
    names_day = or_(*(_event.event.contains(day.isoformat()) for day in subscription.successor_days))
    query = select(_event.subscription).join(subscriptions).distinct()
    query = query.where(_known.account == subscription.started.account, names_day, IS_NOT_USAGE)
    ids = sorted(set(connection.scalars(query)) - {subscription.id})
    candidates = (one for page in read_subscription_pages(connection, ids) for one in page.values())
    return next(filter(subscription.is_successor, candidates), None)


def read_successors(connection: Connection, subscription: Subscription) -> list[Subscription]:
    """Returns the subscriptions that continue `subscription` after changes of billing period, in order."""
    chain = [subscription]
    while (id := chain[-1].successor) and all(one.id != id for one in chain):
        if not (found := find_subscription(connection, id)) or not chain[-1].is_continued_by(found):
            break
        chain.append(found)
    return chain[1:]


def read_predecessors(
    connection: Connection, subscription: Subscription, *, with_undone: bool = False
) -> list[Subscription]:
    """Returns the subscriptions that `subscription` continues after changes of the billing period, oldest
    first. `with_undone` includes changes that were undone, as the invoices from before may still stand."""
    chain = [subscription]
    while (id := chain[0].started.predecessor) and all(one.id != id for one in chain):
        found = find_subscription(connection, id)
        if not found or not (with_undone or found.is_continued_by(chain[0])):
            break
        chain.insert(0, found)
    return chain[:-1]


def lock_with_predecessors(connection: Connection, subscription: str) -> list[str]:
    """Locks a subscription and all those whose credits can be on its invoices, and returns their ids. Raises
    NotFound if it was never started."""
    earlier = read_predecessors(connection, read_subscription(connection, subscription), with_undone=True)
    lock_names(connection, ids := [*(one.id for one in earlier), subscription])
    return ids


def select_with_event(kind: type[SubscriptionEvent]) -> Select[str]:
    """Selects the subscriptions with an event of this kind. The text search can give false positives."""
    c = subscription_events.c
    return select(c.subscription).where(c.event.contains(kind.__name__))


def list_subscription_ids(
    connection: Connection, after: str = "", limit: int | None = None, account: str | None = None
) -> list[str]:
    """Returns up to `limit` subscription ids that sort after `after`, in order. If `account` is given, only
    its subscriptions are listed, and NotFound is raised if it has none."""
    query = _IDS if account is None else _IDS_OF_ACCOUNT
    ids = list(
        connection.scalars(
            query if limit is None else query.limit(limit), {"after": after, "account": account}
        )
    )
    if account is not None and not ids:
        check_account(connection, account)
    return ids


def list_on_plan(
    connection: Connection, plan: str | None, day: date, after: str, limit: int, account: str | None = None
) -> list[str]:
    """Like `list_subscription_ids`, but lists only the subscriptions that have `plan` on `day`. For a
    subscription that starts after `day`, the plan on its first day counts."""
    pages = read_subscription_pages(connection, list_subscription_ids(connection, after, None, account))
    every = (one for page in pages for one in page.values())
    return list(
        islice((one.id for one in every if one.plan_on(max(day, one.started.starts_on)) == plan), limit)
    )


def check_account(connection: Connection, account: str) -> None:
    """Raises NotFound if `account` has no subscription."""
    c = subscriptions.c
    if connection.execute(select(c.account).where(c.account == account).limit(1)).first() is None:
        raise NotFound(f"account {account} has no subscription; see `garant subscription list`")


def check_subscription(connection: Connection, subscription: str) -> None:
    """Raises NotFound if `subscription` was never started, and no credit or warning names it either."""
    for table in (subscriptions, ledger_entries, quota_warnings):
        c = table.c.subscription
        if connection.execute(select(c).where(c == subscription).limit(1)).first() is not None:
            return
    raise NotFound(f"no subscription {subscription}; see `garant subscription list`")


def read_invoice_from(connection: Connection, subscription: str) -> date | None:
    """Returns the date from which Garant invoices the subscription, or None if no such date is set."""
    return connection.execute(
        select(invoice_starts.c.invoice_from)
        .where(invoice_starts.c.subscription == subscription)
        .order_by(invoice_starts.c.sequence.desc())
        .limit(1)
    ).scalar_one_or_none()


def find_held_subscriptions(connection: Connection, subscription: str | None = None) -> set[str]:
    """Returns the ids of the subscriptions that are not invoiced until staff set their `invoice_from`. They
    may have invoices that a restore lost or another system issued. Pass `subscription` to check only one."""
    rows = _STARTS_OF_HELD if subscription is None else _STARTS.where(_start.subscription == subscription)
    last = {row.subscription: row.invoice_from for row in connection.execute(rows)}
    return {id for id, invoice_from in last.items() if invoice_from is None}


def hold_entered_again(
    connection: Connection, entered: Iterable[tuple[Subscription, date | None]], now: Instant
) -> None:
    """Pauses the invoicing of new subscriptions that staff may be re-entering after a restore, since the
    customer may already have the invoice. This applies if the first billing period that Garant would invoice
    had begun by the day of the last restore. `entered` pairs each subscription with its `invoice_from`."""
    at = restores.c.restored_at
    if restored_at := connection.scalar(select(func.max(at)).where(at <= now)):
        day, holds = local_date(restored_at, accepted_terms(connection).zone), []
        for one, since in entered:
            if next((start for start, _ in one.terms() if start >= (since or start)), date.max) <= day:
                holds.append({"subscription": one.id, "invoice_from": None, "set_at": now})
        insert_all(connection, invoice_starts, holds)


def set_invoice_from(engine: Engine, subscription: str, invoice_from: date, clock: Clock) -> None:
    """Sets the date from which Garant invoices `subscription`. Billing periods that start earlier are left to
    another system. Existing invoices are not changed. Raises NotFound."""
    with write_transaction(engine) as connection:
        lock_name(connection, subscription)
        read_subscription(connection, subscription)
        if read_invoice_from(connection, subscription) != invoice_from:
            _store_invoice_from(connection, subscription, invoice_from, clock)


def _store_invoice_from(connection: Connection, subscription: str, invoice_from: date, clock: Clock) -> None:
    connection.execute(
        insert(invoice_starts).values(subscription=subscription, invoice_from=invoice_from, set_at=clock())
    )
