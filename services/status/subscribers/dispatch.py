"""Announces what is new on the page to subscribers and webhooks, once.

In one transaction it notes what is new and queues the emails and webhook calls about it. So a process that is
killed in between has notified nobody, and the next one finds what was notified.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable, Sequence
from hashlib import sha256
from typing import Any

import structlog
from sqlalchemy import Connection, Engine, delete, func, or_, select

from garant.time import DAY, Instant
from services.status.metrics import ANNOUNCEMENTS
from services.status.site.model import ConditionChange, Site
from services.status.subscribers.announcements import (
    Announcement,
    differs_from_last_known,
    find_announcements,
    group_for_email,
)
from services.status.subscribers.notifications import change_body
from services.status.subscribers.subscriptions import list_subscribers
from services.status.subscribers.webhooks import queue_calls
from services.status.tables import announced, notifications, subscribers, webhooks
from shared.database import Clock, insert_missing, write_transaction
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

STALE_MS = 3 * DAY
"""Nobody is notified of what is older: a page that was off for a week, or a component that now has other
targets, does not send out its past."""
_DELETE_AFTER_MS = 427 * DAY
"""Longer than anything stays on the page."""
_FIRST_START = "began"
_CHECK_EVERY_S = 1.0


class Dispatcher:
    """The keys of everything that was announced are in the database. Those of the last page are in memory,
    too, so that a page without news needs no database."""

    def __init__(self, engine: Engine, clock: Clock) -> None:
        self._engine, self._clock = engine, clock
        self._known: set[str] = set()

    def dispatch(self, site: Site) -> int:
        """Announces what is new on `site`; returns how many announcements that makes.

        On the first page ever, what happened before anybody subscribed is history: it is noted, and nobody is
        notified. So is the past of a component that is new on the page. Raises DBAPIError while the database
        is away; then nothing has happened.
        """
        now = self._clock()
        found = list(find_announcements(site, now - STALE_MS))
        keys = {*(one.key for one in found), *(f"component/{one}" for one in site.components)}
        fresh: list[Announcement] = []
        if keys - self._known:
            with write_transaction(self._engine) as connection:
                fresh = _note(connection, site, found, keys, now)
                _queue(connection, site, fresh, now)
                _delete_old(connection, now)
                failpoint("status.dispatch.queued")
        self._known = keys
        for one in fresh:
            ANNOUNCEMENTS.labels(one.kind).inc()
            log.info("status.announced", announcement=one.key)
        return len(fresh)

    async def run(self, site: Callable[[], Site | None], gather_s: float, beat: Callable[[], None]) -> None:
        """Dispatches until it is cancelled or the database fails. `site` gives the latest page that has all
        events. What follows within `gather_s` is announced together, but the first page is taken at once:
        what comes after it is not history."""
        dispatched: Site | None = None
        while True:
            beat()
            if site() is not dispatched:
                if dispatched is not None:
                    await asyncio.sleep(gather_s)
                dispatched = site()
                if dispatched is not None:
                    await asyncio.to_thread(self.dispatch, dispatched)
            await asyncio.sleep(_CHECK_EVERY_S)


def _note(
    connection: Connection, site: Site, found: Sequence[Announcement], keys: Collection[str], now: Instant
) -> list[Announcement]:
    """Stores `keys`, sorted, so that instances which do that together cannot block each other. Returns
    what subscribers are to be notified of."""
    rows = [{"key": key, "at": now} for key in sorted({_FIRST_START, *keys})]
    new = set(insert_missing(connection, announced, rows))
    added = set() if _FIRST_START in new else new
    if _FIRST_START in new:
        # People can subscribe before the first page is noted: while Kafka is away, or just before a crash.
        since = _first_subscribed_at(connection)
        found = [one for one in found if since is not None and one.at is not None and one.at > since]
    return [
        one
        for one in found
        if one.key in new
        and not (one.components and added.issuperset(f"component/{id}" for id in one.components))
        and (not isinstance(one.subject, ConditionChange) or differs_from_last_known(site, one.subject))
    ]


def _first_subscribed_at(connection: Connection) -> int | None:
    """When the oldest subscriber or webhook came (ms); None where there is none."""
    columns = (subscribers.c.confirmed_at, webhooks.c.created_at)
    oldest = [connection.execute(select(func.min(column))).scalar() for column in columns]
    return min((at for at in oldest if at is not None), default=None)


def _queue(connection: Connection, site: Site, fresh: Sequence[Announcement], now: Instant) -> None:
    """Queues a call for each webhook and an email for each subscriber that a change concerns."""
    if not fresh:
        return
    queue_calls(connection, site, fresh, now)
    if not site.url:  # nobody can have subscribed, and an email could not say how to unsubscribe
        return
    bodies: dict[tuple[str, str], dict[str, Any]] = {}
    rows = []
    for subscriber in list_subscribers(connection):
        wanted = [one for one in fresh if one.concerns(subscriber.components, subscriber.confirmed_at)]
        for number, group in enumerate(group_for_email(wanted)):
            digest, language = _digest(one.key for one in group), subscriber.language
            if (digest, language) not in bodies:
                bodies[digest, language] = change_body(site, group, language)
            rows.append(
                {
                    "id": f"change/{digest}/{subscriber.subscriber}",
                    "purpose": "change",
                    "recipient": subscriber.subscriber,
                    "body": bodies[digest, language],
                    "due_at": now + number,
                }
            )
    insert_missing(connection, notifications, rows)


def _delete_old(connection: Connection, now: Instant) -> None:
    kinds = or_(*(announced.c.key.startswith(f"{kind}/") for kind in ("change", "incident", "corrected")))
    connection.execute(delete(announced).where(announced.c.at < now - _DELETE_AFTER_MS, kinds))


def _digest(keys: Iterable[str]) -> str:
    return sha256("\n".join(sorted(keys)).encode()).hexdigest()[:32]
