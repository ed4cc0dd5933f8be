"""The rounds of the sync. Each updates our copies of Stripe's subscriptions, and then applies them.

Our position in Stripe's event list advances only after every affected subscription is stored, so a round can
safely crash at any point.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from itertools import islice
from typing import Any

import structlog
from msgspec.structs import replace
from sqlalchemy import Engine, Row, select, update

from garant.time import DAY, HOUR, MINUTE, SECOND
from services.billing.restore.startup_gate import StartupGate
from services.billing.runtime.rounds import run_round
from services.billing.stripe_sync.account import PAGE, Account, Get, connect
from services.billing.stripe_sync.apply import apply_next
from services.billing.stripe_sync.history import History
from services.billing.stripe_sync.reading import UNEXPECTED, mark_trials, read_history
from services.billing.stripe_sync.store import (
    IS_DUE,
    IS_MISSING,
    read_histories,
    read_sync,
    review_all,
    store_histories,
    sync_transaction,
)
from services.billing.tables import stripe_products, stripe_subscriptions, stripe_sync, subscriptions
from services.billing.transfers.connectors.connector import CreditWaits, SystemFailed, SystemUnreachable
from services.billing.transfers.connectors.stripe.client import Json
from services.billing.transfers.connectors.stripe.invoices import is_stripes
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from shared.calendar import local_date
from shared.database import Clock, insert_missing, read_transaction, upsert_all
from shared.database.leader_election import leadership
from shared.database.locks import SYNCING_STRIPE

log = structlog.get_logger()

OVERLAP_MS = 2 * MINUTE
"""How far each read of events overlaps the previous read, because Stripe may list an event late."""
_WAIT_PER_PAGE_MS = 30 * MINUTE
"""Each page read in a full comparison with Stripe adds this much to the wait before the next comparison. This
limits comparisons to 1,440 pages in 30 days, however large the account is."""
_LOOK_EVERY_S = 2.0


async def follow_stripe(
    engine: Engine,
    gate: StartupGate,
    zone: Callable[[], str],
    clock: Clock,
    partitions: int,
    beat: Callable[[], None],
) -> None:
    """Runs the Stripe sync until the task is cancelled or the database fails. On PostgreSQL, only one
    instance at a time does the work."""
    settings = StripeSettings()
    work = partial(sync_round, engine, connect(settings), clock, settings.read_every_s, partitions=partitions)
    await gate.wait(beat)
    while not await asyncio.to_thread(_is_on, engine):  # a leader needs a connection of its own
        beat()
        await asyncio.sleep(_LOOK_EVERY_S)
    async with leadership(engine, SYNCING_STRIPE, _LOOK_EVERY_S, beat):
        while True:
            await run_round(partial(work, zone()), beat)
            beat()
            await asyncio.sleep(_LOOK_EVERY_S)


def _is_on(engine: Engine) -> bool:
    with read_transaction(engine) as connection:
        return read_sync(connection) is not None


def sync_round(
    engine: Engine,
    get: Get,
    clock: Clock,
    every_s: float,
    zone: str,
    partitions: int = 1,
    beat: Callable[[], None] = lambda: None,
) -> None:
    """Reads Stripe if that is due, and applies what is pending. Calls `beat` before each step."""
    with read_transaction(engine) as connection:
        if (sync := read_sync(connection)) is None:
            return
        has_work = sync.is_following and connection.scalar(select(select(1).where(IS_DUE).exists()))
    if min(sync.next_read_at, sync.next_compare_at) <= clock():
        _read(engine, Account(get, beat), sync, zone, clock, every_s)
        has_work = True
    while has_work:
        beat()
        with sync_transaction(engine) as connection:
            sync = read_sync(connection)
            has_work = sync and sync.is_following and apply_next(connection, zone, clock, partitions)


def _read(engine: Engine, account: Account, sync: Row[Any], zone: str, clock: Clock, every_s: float) -> None:
    now = clock()
    compares = sync.compared_at is None or sync.next_compare_at <= now
    values: dict[str, object] = {"next_read_at": now + int(every_s * SECOND), "problem": None}
    if compares:
        values["next_compare_at"] = now + HOUR  # the retry time, in case this comparison fails
    try:
        # A comparison rereads all events since the last comparison, to catch any that were listed late.
        since = (sync.compared_at if compares else sync.read_at) or sync.began_at
        events = account.list_events((since - OVERLAP_MS) // SECOND)
        products = set[str]()
        for page in fetch_histories(engine, account, sync, events, clock, every_one=compares):
            products |= {
                item.product for one in page for each in one.versions.values() for item in each.items
            }
            with sync_transaction(engine) as connection:
                if read_sync(connection) is None:
                    return
                store_histories(connection, page, zone, clock())
        _name_products(engine, account, products, every_one=compares)
    except (CreditWaits, SystemFailed, SystemUnreachable) as error:
        values["problem"] = str(error)
        log.warning("billing.stripe.waiting", reason=str(error))
    except UNEXPECTED as error:
        values["problem"] = f"Stripe's answer cannot be read ({type(error).__name__}); see billing's log"
        log.exception("billing.stripe.failed")
    else:
        values["read_at"] = now
        if compares:
            values |= {
                "compared_at": now,
                "next_compare_at": now + max(DAY, account.pages * _WAIT_PER_PAGE_MS),
            }
    # Back off, so that a lasting failure costs no more requests than idle rounds do.
    if values["problem"] and sync.problem:
        values["next_read_at"] = retry_at = now + min(int(account.reads * every_s * SECOND), DAY)
        values["next_compare_at"] = max(retry_at, now + HOUR if compares else sync.next_compare_at)
    with sync_transaction(engine) as connection:
        connection.execute(update(stripe_sync).where(stripe_sync.c.began_at == sync.began_at).values(values))
        if "compared_at" in values:
            review_all(connection, local_date(clock(), zone))


def fetch_histories(
    engine: Engine,
    account: Account,
    sync: Row[Any],
    events: Mapping[str, list[Json]],
    clock: Clock,
    *,
    every_one: bool,
) -> Iterator[list[History]]:
    """Yields updated copies (`History`) of Stripe's subscriptions, a page at a time, without storing them. It
    covers the subscriptions that `events` concern, or all subscriptions if `every_one` is set."""
    c, own = stripe_subscriptions.c, subscriptions.c.subscription
    with read_transaction(engine) as connection:
        rows = connection.execute(select(c.subscription, c.account).where(~c.has_ended, ~IS_MISSING))
        running: dict[str, str] = dict(rows.all())
    ids = {id for id, customer in running.items() if every_one or customer in events}
    ids.update(filter(is_stripes, events))
    found = _find_subscriptions(account, ids, every_one=every_one)
    while page := dict(islice(found, PAGE)):
        # A new subscription may replace one that Stripe no longer has, so the two are stored together.
        buyers = {
            one["customer"]["id"]
            for id, one in page.items()
            if one and id not in running and not one["ended_at"]
        }
        for id, customer in running.items():
            if customer in buyers and id not in page:
                if account.find_subscription(id):
                    # Stripe still has this customer's subscriptions, so the others need no check.
                    buyers.remove(customer)
                else:
                    page[id] = {}
                    ids.discard(id)
        with read_transaction(engine) as connection:
            known = read_histories(connection, list(page))
            in_garant = set(connection.scalars(select(own).where(own.in_(list(page)))))
        now, histories = clock() // SECOND, []
        for id, one in page.items():
            if not one:
                histories += [replace(known[id], is_missing=True, customer={})] if id in known else []
            elif id in known and _is_final(known[id]) and id not in events:
                histories.append(mark_trials(known[id], one))
            elif id in in_garant or id in known or (one["ended_at"] or now) >= sync.began_at // SECOND:
                histories.append(read_history(account, one, events.get(id, ()), known.get(id), now))
        yield histories


def _is_final(history: History) -> bool:
    return history.has_ended and not history.customer and not history.latest.is_unreadable


def _find_subscriptions(account: Account, ids: set[str], *, every_one: bool) -> Iterator[tuple[str, Json]]:
    for one in account.list_subscriptions() if every_one else ():
        ids.discard(one["id"])
        yield one["id"], one
    yield from ((id, account.find_subscription(id)) for id in sorted(ids))


def _name_products(engine: Engine, account: Account, ids: Iterable[str], *, every_one: bool) -> None:
    with sync_transaction(engine) as connection:
        new = insert_missing(connection, stripe_products, [{"product": id, "name": id} for id in ids])
    if new or every_one:
        names = [{"product": one["id"], "name": one["name"]} for one in account.list_all("products")]
        with sync_transaction(engine) as connection:
            upsert_all(connection, stripe_products, names)
