"""Hands queued notifications over to the support service, which writes and sends the emails.

Each is tried again until support has it. Support knows it by its id, so that the same notification twice is
one email. An address leaves the database only here, in the body of that request.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import structlog
from sqlalchemy import Connection, Engine, delete, func, select

from garant.client.support.notifications import ERASE_SUBSCRIBER_EMAILS, QUEUE_STATUS_NOTIFICATIONS
from garant.time import MINUTE, Instant
from services.status import metrics
from services.status.subscribers.notifications import CONFIRM_WITHIN_MS, addressed
from services.status.subscribers.paced_changes import PREFIX
from services.status.subscribers.subscriptions import delete_unconfirmed, unsubscribe
from services.status.tables import notifications, subscribers, subscription_requests
from shared.database import SENDING, Clock, read_transaction, write_transaction
from shared.database.leader_election import leadership
from shared.database.queues import rest_until_work
from shared.runtime.failpoints import failpoint
from shared.web.handover import keep_handing_over
from shared.web.support_client import Refusal, SupportClient

log = structlog.get_logger()

_CHECK_EVERY_S = 1.0
_RETRY_S = 3.0
_AT_ONCE = 20  # support sends nothing of a request until it has written all its emails


class QueuedNotification(NamedTuple):
    """What is due. `email` is what support gets, None where the recipient is gone or is to be erased."""

    id: str
    purpose: str
    recipient: str
    email: dict[str, Any] | None


async def deliver_notifications(
    engine: Engine, support: SupportClient, clock: Clock, beat: Callable[[], None]
) -> None:
    """Delivers until it is cancelled or the database fails, and deletes requests that were not confirmed.
    While support is away, notifications wait. On PostgreSQL one instance at a time delivers."""
    deleted_at = 0

    async def send() -> int:
        nonlocal deleted_at
        if clock() - deleted_at >= MINUTE:
            deleted_at = clock()
            await asyncio.to_thread(_delete_unconfirmed, engine, clock)
        return await _deliver_due(engine, support, clock)

    rest = rest_until_work(engine, _CHECK_EVERY_S)
    async with leadership(engine, SENDING, _CHECK_EVERY_S, beat):
        await keep_handing_over("status.notifications", send, beat, rest, _RETRY_S, metrics.SUPPORT_AWAY.set)


def _delete_unconfirmed(engine: Engine, clock: Clock) -> None:
    with write_transaction(engine) as connection:
        if deleted := delete_unconfirmed(connection, clock()):
            log.info("status.unconfirmed-deleted", requests=deleted)
        number = select(func.count()).select_from(subscribers)
        metrics.SUBSCRIBERS.set(connection.execute(number).scalar_one())


async def _deliver_due(engine: Engine, support: SupportClient, clock: Clock) -> int:
    """Hands over what is due, ups and downs last; returns how many there were. Raises SupportAway."""
    due = await asyncio.to_thread(_read_due, engine, clock())
    if emails := [one for one in due if one.purpose != "erase"]:
        bodies = [one.email for one in emails if one.email is not None]
        states = await _hand_over(support, bodies) if bodies else {}
        failpoint("status.notifications.handed-over")
        await asyncio.to_thread(_note_states, engine, emails, states, clock)
    for one in due:
        if one.purpose == "erase":
            await support.call(ERASE_SUBSCRIBER_EMAILS, one.recipient)
            await asyncio.to_thread(_note_states, engine, [one], {}, clock)
    return len(due)


def _read_due(engine: Engine, now: Instant) -> list[QueuedNotification]:
    with read_transaction(engine) as connection:
        c = notifications.c
        number = select(func.count()).select_from(notifications)
        metrics.NOTIFICATIONS_WAITING.set(connection.execute(number).scalar_one())
        due = select(notifications).where(c.due_at <= now).order_by(c.id.startswith(PREFIX), c.due_at, c.id)
        found = []
        for row in connection.execute(due.limit(_AT_ONCE)).all():
            address = _find_address(connection, row.purpose, row.recipient, now)
            email = addressed(row.body, row.id, row.recipient, *address) if address else None
            found.append(QueuedNotification(row.id, row.purpose, row.recipient, email))
    return found


def _find_address(
    connection: Connection, purpose: str, recipient: str, now: Instant
) -> tuple[str, str] | None:
    """Address and unsubscribe token ("" before the confirmation) of who gets an email; None where that is
    nobody any more."""
    r, s = subscription_requests.c, subscribers.c
    if purpose == "confirm":
        request = (r.request == recipient) & (r.requested_at > now - CONFIRM_WITHIN_MS)
        address = connection.execute(select(r.address).where(request)).scalar_one_or_none()
        return None if address is None else (address, "")
    columns = select(s.address, s.unsubscribe_token).where(s.subscriber == recipient)
    row = connection.execute(columns).one_or_none()
    return None if row is None else (row.address, row.unsubscribe_token)


async def _hand_over(support: SupportClient, emails: Sequence[dict[str, Any]]) -> dict[str, str]:
    """What support says about each: the state of the email, "bouncing", or "refused: ..." with the reason."""
    answer = await support.call(QUEUE_STATUS_NOTIFICATIONS, body={"notifications": emails})
    if not isinstance(answer, Refusal):
        return {one.id: one.state for one in answer}
    if len(emails) == 1:
        fields = "; ".join(map(".".join, answer.fields))[:500] or "unprocessable"
        return {emails[0]["id"]: f"refused: {fields}"}
    states: dict[str, str] = {}
    for email in emails:  # one of them holds up the others, or together they are too many bytes
        states |= await _hand_over(support, [email])
    return states


def _note_states(
    engine: Engine, delivered: Sequence[QueuedNotification], states: dict[str, str], clock: Clock
) -> None:
    """Removes what support has answered from the queue. Who only gets bounces is unsubscribed."""
    with write_transaction(engine) as connection:
        for one in delivered:
            state = states.get(one.id, "")
            connection.execute(delete(notifications).where(notifications.c.id == one.id))
            if state.startswith("refused: "):
                log.error("status.notification.refused", notification=one.id, reason=state)
            if state == "bouncing":
                unsubscribe(connection, clock(), subscriber=one.recipient)
                log.info("status.subscriber-removed", subscriber=one.recipient, reason="emails bounce")
            if state:
                result = state.partition(":")[0]
                metrics.NOTIFICATIONS.labels(
                    result if result in ("refused", "bouncing") else "accepted"
                ).inc()
        failpoint("status.notifications.noting")
