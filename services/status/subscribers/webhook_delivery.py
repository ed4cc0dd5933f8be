"""Posts queued webhook calls, signed as Standard Webhooks are, until they are accepted or a day is over.

A call may arrive twice where its answer was lost; its `webhook-id` is the same then. Redirects are not
followed. An address may hold a secret, so logs name the webhook by its id.
"""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import Callable

import httpcore
import structlog
from msgspec import Struct
from sqlalchemy import Engine, select, update

from services.status.metrics import WEBHOOK_CALLS
from services.status.subscribers.webhook_addresses import (
    AddressRules,
    CheckedNetwork,
    WebhookAddressRefused,
    check_url,
)
from services.status.subscribers.webhooks import (
    ALERT_PREFIX,
    delete_old_calls,
    reschedule_alerts,
    stop_webhook,
)
from services.status.tables import webhook_calls, webhooks
from shared.database import CALLING_WEBHOOKS, Clock, read_transaction, write_transaction
from shared.failpoints import failpoint
from shared.leader_election import leadership
from shared.time import DAY, HOUR, MINUTE, SECOND, Instant
from shared.webhook_signature import signed_headers

log = structlog.get_logger()

ANSWER_BYTES_MOST = 64 * 1024
TIMEOUT_S = 10.0
GIVE_UP_AFTER_MS = DAY
RETRY_PAUSES_MS = (
    *(5 * SECOND, 30 * SECOND, 2 * MINUTE, 10 * MINUTE, 30 * MINUTE),
    *(HOUR, 2 * HOUR, 4 * HOUR, 6 * HOUR),
)
"""Before the second attempt, the third, and so on; the last one from then on."""
_GONE = 410
_TRY_LATER = (408, 429)
_CHAT_ERROR = re.compile(rb'([a-z_]{1,60})\Z|\{"id":"([a-z_.]{1,100})"')
"""The code of an error, as Slack and as Mattermost answer it. Nothing else of an answer is kept."""
_CALLS_AT_ONCE = 20
_CHECK_EVERY_S = 1.0


class QueuedCall(Struct, frozen=True):
    """A call that is due, with its webhook's address and secret."""

    call: str
    hook: str
    url: str
    secret: str
    body: str
    created_at: int
    attempts: int
    announcement: str = ""
    format: str = "json"


class CallResult(Struct, frozen=True):
    """`status` is None where nothing answered; `reason` is for people."""

    status: int | None
    reason: str

    @property
    def accepted(self) -> bool:
        return self.status is not None and 200 <= self.status < 300

    @property
    def is_receiver_away(self) -> bool:
        """Whether any other call would have failed, too."""
        return self.status is None or self.status >= 500 or self.status in _TRY_LATER


async def post(call: QueuedCall, rules: AddressRules, now: Instant) -> CallResult:
    """Posts once, within ten seconds in all. Raises nothing."""
    body = call.body.encode()
    signature = signed_headers(call.secret, call.call, now // SECOND, body)
    headers: dict[bytes | str, bytes | str] = {"user-agent": "Garant-Status/1"}
    headers.update(signature.items())
    try:
        async with asyncio.timeout(TIMEOUT_S):
            certificates = await asyncio.to_thread(ssl.create_default_context, cafile=rules.ca_file)
            async with (
                httpcore.AsyncConnectionPool(
                    certificates, network_backend=CheckedNetwork(rules)
                ) as connections,
                connections.stream(
                    "POST", check_url(call.url, rules), headers=headers, content=body
                ) as answer,
            ):
                length, beginning = 0, b""
                async for chunk in answer.aiter_stream():
                    length, beginning = length + len(chunk), (beginning + chunk)[:200]
                    if length >= ANSWER_BYTES_MOST:
                        break
                code = call.format == "slack" and answer.status >= 400 and _CHAT_ERROR.match(beginning)
                why = f" ({(code[1] or code[2]).decode()})" if code else ""
                return CallResult(answer.status, f"answered {answer.status}{why}")
    except WebhookAddressRefused as error:
        return CallResult(None, str(error))
    except TimeoutError:
        return CallResult(None, f"no complete response within {TIMEOUT_S:g} s")
    except httpcore.ConnectError as error:
        return CallResult(None, f"no connection: {error}"[:300])
    except (httpcore.NetworkError, httpcore.ProtocolError, OSError, ValueError) as error:
        return CallResult(None, f"no valid response ({type(error).__name__})")


async def deliver_calls(engine: Engine, rules: AddressRules, clock: Clock, beat: Callable[[], None]) -> None:
    """Delivers until it is cancelled or the database fails, to each webhook one call at a time. On PostgreSQL
    one instance at a time delivers."""
    running: dict[str, asyncio.Task[None]] = {}
    async with leadership(engine, CALLING_WEBHOOKS, _CHECK_EVERY_S, beat):
        try:
            while True:
                beat()
                for call in await asyncio.to_thread(_due_calls, engine, clock(), set(running)):
                    running[call.hook] = asyncio.create_task(_deliver(engine, call, rules, clock))
                if not running:
                    await asyncio.sleep(_CHECK_EVERY_S)
                    continue
                await asyncio.wait(
                    running.values(), timeout=_CHECK_EVERY_S, return_when=asyncio.FIRST_COMPLETED
                )
                for hook in [hook for hook, task in running.items() if task.done()]:
                    running.pop(hook).result()
        finally:
            for task in running.values():
                task.cancel()


async def _deliver(engine: Engine, call: QueuedCall, rules: AddressRules, clock: Clock) -> None:
    result = await post(call, rules, clock())
    failpoint("status.webhooks.posted")
    await asyncio.to_thread(_note_result, engine, call, result, clock())


def _due_calls(engine: Engine, now: Instant, busy: set[str]) -> list[QueuedCall]:
    """The oldest call that is due of each webhook that is not busy, as many as may run at once."""
    c = webhook_calls.c
    due = (
        select(c.call, c.hook, c.body, c.created_at, c.attempts, webhooks.c.url, webhooks.c.secret)
        .add_columns(c.announcement, webhooks.c.format)
        .join(webhooks, webhooks.c.hook == c.hook)
        .where(c.state == "waiting", c.next_attempt_at <= now, webhooks.c.stopped.is_(None))
        .where(c.hook.not_in(busy))
        .order_by(c.created_at, c.call)
        .limit(20 * _CALLS_AT_ONCE)
    )
    oldest: dict[str, QueuedCall] = {}
    with read_transaction(engine) as connection:
        for row in connection.execute(due):
            oldest.setdefault(row.hook, QueuedCall(**row._mapping))
    return list(oldest.values())[: max(0, _CALLS_AT_ONCE - len(busy))]


def _note_result(engine: Engine, call: QueuedCall, result: CallResult, now: Instant) -> None:
    """Notes whether the call was accepted, or when it is tried again. Where the webhook was removed meanwhile
    there is no call."""
    attempts, state, reason = call.attempts + 1, "waiting", result.reason
    retry_at = now + RETRY_PAUSES_MS[min(attempts, len(RETRY_PAUSES_MS)) - 1]
    if result.accepted:
        state = "delivered"
    elif retry_at > call.created_at + GIVE_UP_AFTER_MS:
        state, reason = "given up", f"given up after a day: {result.reason}"
    is_waiting = state == "waiting"
    values = {
        "state": state,
        "attempts": attempts,
        "reason": reason,
        "next_attempt_at": retry_at if is_waiting else None,
        "ended_at": None if is_waiting else now,
    }
    with write_transaction(engine) as connection:
        connection.execute(update(webhook_calls).where(webhook_calls.c.call == call.call).values(**values))
        if is_waiting and result.is_receiver_away and call.announcement.startswith(ALERT_PREFIX):
            reschedule_alerts(connection, call.hook, retry_at)
        delete_old_calls(connection, now)
        if result.status == _GONE:
            state = "given up"
            stop_webhook(connection, call.hook, "it answered 410 (gone)", now)
    WEBHOOK_CALLS.labels("failed" if state == "waiting" else state).inc()
    note = log.warning if state == "given up" else log.info
    note(
        "status.webhook.called", hook=call.hook, call=call.call, state=state, attempt=attempts, reason=reason
    )
