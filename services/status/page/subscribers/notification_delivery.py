"""Hands queued notifications over to the support service, which writes and sends the emails.

Each notification is retried until support has it. Support deduplicates by id, so a repeat causes no second
email. An email address leaves the database only here, in the body of that request.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import islice
from typing import Any, NamedTuple

import structlog
from msgspec import convert
from sqlalchemy import Connection, Engine, Row, delete, func, select, update

from garant.client.endpoint import Endpoint
from garant.client.support.notifications import (
    CANCEL_INCIDENT_EMAILS,
    ERASE_SUBSCRIBER_EMAILS,
    LIST_OPT_OUTS,
    PREVIEW_CUSTOMER_NOTIFICATIONS,
    QUEUE_CUSTOMER_NOTIFICATIONS,
    QUEUE_STATUS_NOTIFICATIONS,
)
from garant.errors import Unavailable
from garant.time import DAY, MINUTE, SECOND, Instant
from services.audit.replay.replica import JournalReplica
from services.status import metrics
from services.status.page.content.model import Texts
from services.status.page.subscribers.customer_posts import (
    CUSTOMERS,
    CustomerPost,
    find_customers,
    name_own_parts,
)
from services.status.page.subscribers.notifications import CONFIRM_WITHIN_MS, addressed, reworded
from services.status.page.subscribers.paced_changes import PREFIX
from services.status.page.subscribers.posts import WITHDRAWAL, read_wording
from services.status.page.subscribers.subscriptions import apply_opt_outs, delete_unconfirmed, read_languages
from services.status.tables import notifications, subscribers, subscription_requests
from shared.database import SENDING, Clock, read_transaction, write_transaction
from shared.database.leader_election import leadership
from shared.database.locks import TELLING_CUSTOMERS
from shared.database.peer_queue import run_peer_queue
from shared.database.queues import (
    is_not_set_aside,
    is_outage,
    list_set_aside,
    report_failure,
    rest_until_work,
    set_aside,
    setting_aside,
)
from shared.runtime.failpoints import failpoint
from shared.web.peer_client import PeerAway, PeerClient, Refusal

log = structlog.get_logger()


_QUEUE, _POSTS_QUEUE = "status.notifications", "status.customer-posts"
_GIVE_UP_S = DAY / SECOND
_FAILED = "failed"
_TOPIC = re.compile(f"{PREFIX}|(?:incident|maintenance)/[^/]+/")
"""Matches what the ids of all emails about one incident, one maintenance or ups and downs begin with."""
_CHECK_EVERY_S = 1.0
_RETRY_S = 3.0
_AT_ONCE = 20  # support sends none of a request's emails until it has written them all


class QueuedNotification(NamedTuple):
    """A notification that is due. `email` is the payload for support. It is None if the recipient is gone or
    is to be erased, or the incident was withdrawn. `has_opted_out` means that the recipient is to be erased
    because they unsubscribed."""

    id: str
    purpose: str
    recipient: str
    email: dict[str, Any] | None
    has_opted_out: bool = False


async def deliver_notifications(
    engine: Engine,
    support: PeerClient,
    clock: Clock,
    beat: Callable[[], None],
) -> None:
    """Delivers notifications and deletes expired subscription requests, until cancelled or the database
    fails. Notifications wait while support is down. On PostgreSQL one instance delivers at a time."""
    deleted_at = 0

    async def send() -> int:
        nonlocal deleted_at
        if clock() - deleted_at >= MINUTE:
            deleted_at = clock()
            await asyncio.to_thread(_delete_unconfirmed, engine, clock)
            await follow_opt_outs(engine, support, clock)
        return await _deliver_due(engine, support, clock)

    async with leadership(engine, SENDING, _CHECK_EVERY_S, beat):
        rest = rest_until_work(engine, _CHECK_EVERY_S)
        await run_peer_queue(_QUEUE, send, beat, rest, _RETRY_S, metrics.SUPPORT_AWAY.set)


async def follow_opt_outs(engine: Engine, support: PeerClient, clock: Clock) -> None:
    """Unsubscribes the contacts who have opted out at the support service. It does nothing if support is
    unreachable, which is safe because support itself sends those contacts nothing."""

    def apply(opt_outs: dict[str, int]) -> None:
        with write_transaction(engine) as connection:
            apply_opt_outs(connection, opt_outs, clock())

    with suppress(PeerAway):
        if (answer := await support.call(LIST_OPT_OUTS)) and not isinstance(answer, Refusal):
            await asyncio.to_thread(apply, {one.address: one.at for one in answer})


async def deliver_customer_posts(
    engine: Engine, support: PeerClient, replica: JournalReplica, beat: Callable[[], None]
) -> None:
    """Like `deliver_notifications`, for posts to customers. The two loops do not block each other."""
    send = _CustomerDelivery(engine, support, replica).send
    async with leadership(engine, TELLING_CUSTOMERS, _CHECK_EVERY_S, beat):
        rest = rest_until_work(engine, _CHECK_EVERY_S)
        await run_peer_queue(_POSTS_QUEUE, send, beat, rest, _RETRY_S)


class _CustomerDelivery:
    """Sends the queued posts for customers to support in order, a few accounts at a time."""

    def __init__(self, engine: Engine, support: PeerClient, replica: JournalReplica) -> None:
        self._engine, self._support, self._replica = engine, support, replica
        self._id, self._customers = "", dict[str, set[str]]()

    async def send(self) -> bool:
        """Sends the oldest post to its next batch of accounts. Returns False if no post is queued or its
        customers cannot be looked up yet. Raises PeerAway."""
        if (row := await asyncio.to_thread(self._read_first)) is None:
            return False
        with setting_aside(_POSTS_QUEUE, row.id):
            return await self._send_post(row.id, row.body)
        return True

    async def _send_post(self, id: str, body: dict[str, Any]) -> bool:
        post = convert(body, CustomerPost)
        wording = await asyncio.to_thread(self._read_wording, post.post)
        if id != self._id:
            about = post.targets, post.start, post.end, post.removed
            try:
                found = await asyncio.to_thread(find_customers, self._replica, *about)
            except Unavailable:
                return False
            self._id, self._customers = id, found
        wanted = filter(self._customers.__contains__, post.only) if post.only else self._customers
        accounts = [*islice((one for one in wanted if one > post.handed_until), _AT_ONCE)]
        failed, is_told = post.failed, False
        if wording and accounts:
            texts = {language: reworded(text, *wording) for language, text in post.texts.items()}
            missed = await self._submit(post, texts, accounts)
            failed, is_told = failed + missed, missed != accounts
            failpoint("status.customer-posts.submitted")
        rest = None
        if wording and len(accounts) == _AT_ONCE:
            rest = body | {"handed_until": accounts[-1], "failed": failed}
        elif wording and failed:
            rest = body | {"handed_until": "", "failed": [], "only": failed}
            set_aside(_POSTS_QUEUE, id)
        await asyncio.to_thread(self._store, id, rest, is_told)
        return True

    def _read_first(self) -> Row[Any] | None:
        _give_up(self._engine, _POSTS_QUEUE)
        c = notifications.c
        posts = select(notifications).where(c.recipient == CUSTOMERS, is_not_set_aside(_POSTS_QUEUE, c.id))
        with read_transaction(self._engine) as connection:
            return connection.execute(posts.order_by(c.due_at).limit(1)).first()

    def _read_wording(self, post: str) -> tuple[Texts, Texts] | None:
        with read_transaction(self._engine) as connection:
            return read_wording(connection, post)

    def _read_languages(self, contacts: Sequence[Sequence[str]]) -> object:
        with read_transaction(self._engine) as connection:
            return read_languages(connection, [address for addresses in contacts for address in addresses])

    async def _submit(self, post: CustomerPost, texts: object, accounts: list[str]) -> list[str]:
        """Returns the accounts for which the submission failed unexpectedly."""
        found = await self._support.call(PREVIEW_CUSTOMER_NOTIFICATIONS, body={"accounts": accounts})
        contacts = [] if isinstance(found, Refusal) else found.contacts
        same = {"post": post.post, "is_private": post.is_private, "texts": texts}
        same["languages"] = await asyncio.to_thread(self._read_languages, contacts)

        def write_body(batch: Sequence[str]) -> object:
            customers = {account: name_own_parts(post, self._customers[account]) for account in batch}
            return same | {"customers": customers}

        failed = []
        answers = _send_batch(self._support, QUEUE_CUSTOMER_NOTIFICATIONS, accounts, write_body)
        async for account, answer in answers:
            if isinstance(answer, Exception):
                report_failure(_POSTS_QUEUE, f"{post.post}/{account}", answer)
                failed.append(account)
            elif isinstance(answer, Refusal):
                metrics.NOTIFICATIONS.labels("refused").inc()
                log.error(
                    "status.notification.refused", notification=post.post, account=account, reason=answer
                )
            else:
                metrics.NOTIFICATIONS.labels("accepted").inc(answer.queued)
        return failed

    def _store(self, id: str, body: dict[str, Any] | None, is_told: bool) -> None:
        """Saves the post's `body`, which records its progress, or deletes the post if `body` is None."""
        change = delete(notifications) if body is None else update(notifications).values(body=body)
        with write_transaction(self._engine) as connection:
            if is_told:
                _drop_overtaken(connection, id, CUSTOMERS)
            connection.execute(change.where(notifications.c.id == id))


def _drop_overtaken(connection: Connection, id: str, recipient: str) -> None:
    """Deletes the recipient's earlier emails on the topic of the email `id`, which support now has. They were
    set aside, and would arrive last and give an outdated status."""
    if topic := _TOPIC.match(id):
        c, this = notifications.c, notifications.alias().c
        is_earlier = c.due_at < select(this.due_at).where(this.id == id).scalar_subquery()
        same = c.recipient == recipient, c.id.startswith(topic[0], autoescape=True)
        for one in connection.scalars(delete(notifications).where(*same, is_earlier).returning(c.id)):
            log.error("status.notification.given-up", notification=one)


def _give_up(engine: Engine, queue: str) -> None:
    """Deletes the emails that have kept failing for a day, as their news is stale. Erasures are kept."""
    for id in list_set_aside(queue, _GIVE_UP_S):
        with write_transaction(engine) as connection:
            email = delete(notifications).where(notifications.c.id == id, notifications.c.purpose != "erase")
            if connection.execute(email).rowcount:
                log.error("status.notification.given-up", notification=id)


def _delete_unconfirmed(engine: Engine, clock: Clock) -> None:
    with write_transaction(engine) as connection:
        if deleted := delete_unconfirmed(connection, clock()):
            log.info("status.unconfirmed-deleted", requests=deleted)
        number = select(func.count()).select_from(subscribers)
        metrics.SUBSCRIBERS.set(connection.execute(number).scalar_one())


async def _deliver_due(engine: Engine, support: PeerClient, clock: Clock) -> int:
    """Sends a batch of due notifications to support, up/down changes last, and returns how many there were.
    Raises PeerAway."""
    due = await asyncio.to_thread(_read_due, engine, clock())
    if emails := [one for one in due if one.purpose != "erase"]:
        bodies = [one.email for one in emails if one.email is not None]
        states = await _submit(support, bodies) if bodies else {}
        failpoint("status.notifications.submitted")
        done = [one for one in emails if states.get(one.id) != _FAILED]
        await asyncio.to_thread(_note_states, engine, done, states)
    for one in due:
        if one.purpose == "erase":
            order = CANCEL_INCIDENT_EMAILS if one.id.startswith(WITHDRAWAL) else ERASE_SUBSCRIBER_EMAILS
            with setting_aside(_QUEUE, one.id):
                await support.call(order, one.recipient, **({"opted_out": True} if one.has_opted_out else {}))
                await asyncio.to_thread(_note_states, engine, [one], {})
    return len(due)


def _read_due(engine: Engine, now: Instant) -> list[QueuedNotification]:
    _give_up(engine, _QUEUE)
    with read_transaction(engine) as connection:
        c = notifications.c
        number = select(func.count()).select_from(notifications)
        metrics.NOTIFICATIONS_WAITING.set(connection.execute(number).scalar_one())
        due = select(notifications).where(c.due_at <= now).order_by(c.id.startswith(PREFIX), c.due_at, c.id)
        found, read = [], cache(partial(read_wording, connection))
        for row in connection.execute(due.where(is_not_set_aside(_QUEUE, c.id)).limit(_AT_ONCE)).all():
            with setting_aside(_QUEUE, row.id):
                address = _find_address(connection, row.purpose, row.recipient, now)
                email = addressed(row.body, row.id, row.recipient, *address) if address else None
                if email and "post" in email:
                    email = reworded(email, *wording) if (wording := read(email["post"])) else None
                has_opted_out = "opted_out" in (row.body or {})
                found.append(QueuedNotification(row.id, row.purpose, row.recipient, email, has_opted_out))
    return found


def _find_address(
    connection: Connection, purpose: str, recipient: str, now: Instant
) -> tuple[str, str] | None:
    """Returns the recipient's email address and unsubscribe token, or None if the recipient is gone. The
    token is "" for a confirmation email."""
    r, s = subscription_requests.c, subscribers.c
    if purpose == "confirm":
        request = (r.request == recipient) & (r.requested_at > now - CONFIRM_WITHIN_MS)
        address = connection.execute(select(r.address).where(request)).scalar_one_or_none()
        return None if address is None else (address, "")
    columns = select(s.address, s.unsubscribe_token).where(s.subscriber == recipient)
    row = connection.execute(columns).one_or_none()
    return None if row is None else (row.address, row.unsubscribe_token)


async def _submit(support: PeerClient, emails: Sequence[dict[str, Any]]) -> dict[str, str]:
    """Sends emails to support. Maps each id to the state that support reports, to "refused: REASON", or
    to `_FAILED`."""
    states: dict[str, str] = {}
    answers = _send_batch(support, QUEUE_STATUS_NOTIFICATIONS, emails, lambda batch: {"notifications": batch})
    async for email, answer in answers:
        if isinstance(answer, Exception):
            report_failure(_QUEUE, email["id"], answer)
            set_aside(_QUEUE, email["id"])
            states[email["id"]] = _FAILED
        elif isinstance(answer, Refusal):
            fields = "; ".join(map(".".join, answer.fields))[:500] or "unprocessable"
            states[email["id"]] = f"refused: {fields}"
        else:
            states |= {one.id: one.state for one in answer}
    return states


async def _send_batch[Answer, Item](
    support: PeerClient,
    endpoint: Endpoint[Answer],
    items: Sequence[Item],
    write_body: Callable[[Sequence[Item]], object],
) -> AsyncIterator[tuple[Item, Answer | Refusal | Exception]]:
    """Sends `items` in one request, and yields (first item, answer). If support refuses it (an invalid item,
    or too large a request) or it fails unexpectedly, sends each item alone and yields (item, answer or
    error) for each. Raises PeerAway."""

    async def call(batch: Sequence[Item]) -> Answer | Refusal | Exception:
        try:
            return await support.call(endpoint, body=write_body(batch))
        except Exception as error:
            if is_outage(error):
                raise
            return error

    answer = await call(items)
    if isinstance(answer, Refusal | Exception) and len(items) > 1:
        for item in items:
            yield item, await call([item])
    else:
        yield items[0], answer


def _note_states(engine: Engine, delivered: Sequence[QueuedNotification], states: dict[str, str]) -> None:
    """Removes `delivered` from the queue, and updates the metrics from `states`, support's answers by id."""
    with write_transaction(engine) as connection:
        for one in delivered:
            state = states.get(one.id, "")
            if state.startswith("refused: "):
                log.error("status.notification.refused", notification=one.id, reason=state)
            elif state:
                _drop_overtaken(connection, one.id, one.recipient)
            connection.execute(delete(notifications).where(notifications.c.id == one.id))
            if state not in ("", "opted_out"):
                result = state.partition(":")[0]
                metrics.NOTIFICATIONS.labels(
                    result if result in ("refused", "bouncing") else "accepted"
                ).inc()
        failpoint("status.notifications.noting")
