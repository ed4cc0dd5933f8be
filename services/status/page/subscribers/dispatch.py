"""Announces news on the status page to subscribers, webhooks and affected customers, exactly once.

One transaction records the news as announced and queues its emails and webhook calls. So a process that is
killed midway has notified nobody, and the next process knows what has been announced.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from hashlib import sha256
from typing import Any

import structlog
from sqlalchemy import Connection, Engine, delete, func, or_, select

from garant.time import DAY, Instant
from services.status.metrics import ANNOUNCEMENTS
from services.status.page.content.model import Incident, MaintenanceWindow, Site, StatusChange
from services.status.page.subscribers.announcements import (
    Announcement,
    UpsAndDowns,
    announce_updates,
    differs_from_last_known,
    find_announcements,
    find_ups_and_downs,
    group_for_email,
)
from services.status.page.subscribers.bookmarks import (
    Bookmarks,
    TargetAlerted,
    read_bookmarks,
    write_bookmarks,
)
from services.status.page.subscribers.customer_posts import (
    FindParts,
    find_customer_posts,
    queue_customer_posts,
)
from services.status.page.subscribers.notifications import change_body
from services.status.page.subscribers.paced_changes import PREFIX, STALE_MS, PacedMessage, find_messages
from services.status.page.subscribers.posts import drop_withdrawn, mark_overrun_end, read_audience
from services.status.page.subscribers.subscriptions import list_subscribers
from services.status.page.subscribers.webhooks.store import queue_calls, queue_chat_message, rewrite_calls
from services.status.tables import announced, notifications, subscribers, webhooks
from shared.database import Clock, insert_missing, lock_name, write_transaction
from shared.database.queues import run_queue, setting_aside
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

_DELETE_AFTER_MS = 427 * DAY
"""How long the keys of announcements are kept. It is longer than anything stays on the page."""
_QUEUE = "status.announcements"
_FIRST_START = "began"
_CHECK_EVERY_S = 1.0


class Dispatcher:
    """Queues notifications for the news on the status page. The database records what has been announced, and
    a cache saves the query if a page has no news. `private` returns `PageWriter.private_posts`.
    `find_parts` looks up what a post affects. Without it, customers are not notified."""

    def __init__(
        self,
        engine: Engine,
        clock: Clock,
        find_parts: FindParts | None = None,
        private: Callable[[], Sequence[Incident | MaintenanceWindow]] = tuple,
    ) -> None:
        self._engine, self._clock, self._find_parts, self._private = engine, clock, find_parts, private
        self._known: set[str] = set()
        self._bookmarks: Bookmarks = {}

    def dispatch(self, site: Site) -> int:
        """Announces the news on `site`, and returns the number of new announcements.

        Two kinds of old news are recorded without notifying anybody: the history of a newly added component
        and, on the first dispatch ever, events from before the first subscriber. Raises DBAPIError if the
        database is unreachable, in which case nothing has changed.
        """
        now = self._clock()
        found = list(find_announcements(site, now - STALE_MS))
        components = {f"component/{one}" for one in site.components}
        fresh: list[Announcement] = []
        changes = find_ups_and_downs(site)
        posts = find_customer_posts(site, self._private(), found, now - STALE_MS)
        edits = {
            f"edited/{news.key}/{incident.edited_at}/{update.edited_at}": news
            for incident in site.incidents
            for news, update in announce_updates([incident])
            if incident.edited_at or update.edited_at
        }
        seen = {*(one.key for one in found), *components, *posts, *edits}
        # An incident update that has left the page may have been withdrawn.
        lacks_update = any("incident/" in key for key in self._known - seen)
        if seen - self._known or lacks_update or any(find_messages(site, changes, self._bookmarks, now)):
            with write_transaction(self._engine) as connection:
                lock_name(connection, "announcements")
                found = [mark_overrun_end(connection, one) for one in found if one.key not in self._known]
                keys = {one.key for one in found} | (components - self._known)
                fresh = _note(connection, site, found, keys, changes, now)
                bookmarks = read_bookmarks(connection)
                # A component gets its bookmark with its first new change, so its past is not announced.
                changed = {
                    ("component", one.components[0])
                    for one in fresh
                    if isinstance(one.subject, StatusChange) and not one.subject.planned
                }
                reached: Bookmarks = dict.fromkeys(changed - bookmarks.keys(), TargetAlerted())
                messages = list(find_messages(site, changes, {**bookmarks, **reached}, now))
                for message in messages:
                    reached = {**reached, **message.bookmarks}
                write_bookmarks(connection, reached, now)
                _queue(connection, site, fresh, messages, now)
                if self._find_parts is not None:
                    unseen = [news for key, news in posts.items() if key not in self._known]
                    queue_customer_posts(connection, site, unseen, self._find_parts, now)
                rewrite_calls(connection, site, {news.key: news for news in edits.values()})
                drop_withdrawn(connection, now)
                _delete_old(connection, now)
                failpoint("status.dispatch.queued")
            self._bookmarks = {**bookmarks, **reached}
        self._known = seen
        for one in fresh:
            ANNOUNCEMENTS.labels(one.kind).inc()
            log.info("status.announced", announcement=one.key)
        return len(fresh)

    async def run(self, site: Callable[[], Site | None], gather_s: float, beat: Callable[[], None]) -> None:
        """Announces news until cancelled or the database fails. `site` returns the latest complete status
        page. That page is rebuilt every minute, so delayed messages go out even without news. Changes within
        `gather_s` are announced together, but incidents, maintenance and the first page do not wait."""
        last: Site | None = None
        due_at: float | None = None
        last_posts: object = None

        async def work() -> None:
            nonlocal last, due_at, last_posts
            if (page := site()) is not None and page is not last:
                due_at = due_at or time.monotonic() + gather_s
                posts = page.incidents, page.maintenance, self._private()
                if posts != last_posts or time.monotonic() >= due_at:
                    await asyncio.to_thread(self.dispatch, page)
                    last, due_at, last_posts = page, None, posts

        def rest() -> Awaitable[None]:
            return asyncio.sleep(min(gather_s, _CHECK_EVERY_S) if due_at else _CHECK_EVERY_S)

        await run_queue(_QUEUE, work, beat, rest)


def _note(
    connection: Connection, site: Site, found: list[Announcement], keys: set[str], past: UpsAndDowns, now: int
) -> list[Announcement]:
    """Stores the announcement `keys` so that nothing is sent twice. Returns the news in `found` to send."""
    rows = [{"key": key, "at": now} for key in sorted({_FIRST_START, *keys})]
    new = set(insert_missing(connection, announced, rows))
    added = set() if _FIRST_START in new else new
    if _FIRST_START in new:
        # People can subscribe before the first page is recorded: while Kafka is down, or just before a crash.
        since = _first_subscribed_at(connection)
        found = [one for one in found if since is not None and one.at is not None and one.at > since]
    return [
        one
        for one in found
        if one.key in new
        and not (one.components and added.issuperset(f"component/{id}" for id in one.components))
        and (not isinstance(one.subject, StatusChange) or differs_from_last_known(site, one.subject, past))
        and (one.kind != "maintenance" or _is_for_subscribers(connection, one.key))
    ]


def _is_for_subscribers(connection: Connection, post: str) -> bool:
    """Whether subscribers get a post about a maintenance. An overrun and its end take the place of an
    outage's emails, so they are sent even if staff chose not to notify subscribers of the maintenance."""
    _, id, phase, *_ = post.split("/")
    overruns = select(announced.c.key).where(announced.c.key.startswith(f"maintenance/{id}/overrunning/"))
    if phase in ("overrunning", "done") and connection.execute(overruns).first():
        return True
    return read_audience(connection, post).notify_subscribers


def _first_subscribed_at(connection: Connection) -> int | None:
    """Returns when the oldest subscriber or webhook was added (ms), or None if there are none."""
    columns = (subscribers.c.confirmed_at, webhooks.c.created_at)
    oldest = [connection.execute(select(func.min(column))).scalar() for column in columns]
    return min((at for at in oldest if at is not None), default=None)


def _queue(
    connection: Connection, site: Site, fresh: list[Announcement], messages: list[PacedMessage], now: Instant
) -> None:
    queue_calls(connection, site, fresh, now)
    for message in messages:
        queue_chat_message(connection, site, message, now)
    unpaced = [one for one in fresh if one.kind != "change"]
    if not site.url or not (unpaced or messages):  # without a URL, an email could not say how to unsubscribe
        return
    bodies: dict[tuple[str, str], dict[str, Any]] = {}
    rows = []
    for subscriber in list_subscribers(connection):
        who, choice = subscriber.subscriber, (subscriber.components, subscriber.confirmed_at)
        groups = group_for_email(one for one in unpaced if one.concerns(*choice))
        emails = [(_name_email(group), group, set[int]()) for group in groups]
        emails += [(f"{PREFIX}{one.number}", *one.select(*choice)) for one in messages]
        for due_at, (id, group, outdated) in enumerate((one for one in emails if one[1]), now):
            if (key := (_digest(group), subscriber.language)) not in bodies:
                bodies[key] = {}
                with setting_aside(_QUEUE, f"{id}/{subscriber.language}"):
                    bodies[key] = change_body(site, group, subscriber.language)
            if not bodies[key]:
                continue
            body = bodies[key] | {"replaces": _withdraw(connection, [f"{PREFIX}{n}/{who}" for n in outdated])}
            body["signed_up_at"] = subscriber.signed_up_at
            row = {"id": f"{id}/{who}", "purpose": "change", "recipient": who, "body": body, "due_at": due_at}
            rows.append(row)
    insert_missing(connection, notifications, rows)


def _withdraw(connection: Connection, ids: list[str]) -> list[str]:
    """Deletes the outdated notifications `ids` from the queue. Returns the ids of the emails that support
    must cancel: `ids`, plus the ids that the deleted notifications list under "replaces"."""
    deleted = delete(notifications).where(notifications.c.id.in_(ids)).returning(notifications.c.body)
    return ids and ids + [id for body in connection.scalars(deleted) for id in body["replaces"]]


def _delete_old(connection: Connection, now: Instant) -> None:
    kinds = or_(*(announced.c.key.startswith(f"{kind}/") for kind in ("change", "incident", "corrected")))
    connection.execute(delete(announced).where(announced.c.at < now - _DELETE_AFTER_MS, kinds))


def _name_email(group: tuple[Announcement, ...]) -> str:
    return group[0].key if group[0].is_post else f"change/{_digest(group)}"


def _digest(group: Iterable[Announcement]) -> str:
    return sha256("\n".join(sorted(one.key for one in group)).encode()).hexdigest()[:32]
