"""Posts queued webhook calls, signed according to Standard Webhooks, and retries each for up to a day.

Each webhook gets its calls in order: a call waits until the previous one is accepted or given up. Microsoft
Teams is an exception: it accepts only a few cards at a time, so alerts are sent before announcements.

A call may arrive twice, with the same `webhook-id`, if its response was lost. Redirects are not followed. A
URL may contain a secret, so logs name the webhook by its id.
"""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import accumulate
from urllib.parse import urlsplit

import httpcore
import structlog
from msgspec import Struct
from sqlalchemy import Connection, Engine, exists, func, or_, select, update

from garant.time import DAY, HOUR, MINUTE, SECOND, Instant
from services.status.metrics import WEBHOOK_CALLS
from services.status.page.subscribers.webhooks.addresses import (
    AddressRules,
    CheckedNetwork,
    WebhookAddressRefused,
    check_url,
)
from services.status.page.subscribers.webhooks.store import (
    ALERT_PREFIX,
    TEST_PREFIX,
    delete_old_calls,
    is_waiting_for,
    stop_webhook,
)
from services.status.tables import webhook_calls, webhooks
from shared.database import CALLING_WEBHOOKS, Clock, read_transaction, write_transaction
from shared.database.leader_election import leadership
from shared.database.queues import (
    is_due,
    is_not_set_aside,
    report_failure,
    rest_until_work,
    run_queue,
    setting_aside,
    take_results,
)
from shared.runtime.failpoints import failpoint
from shared.security.certificate_sources import tls_context
from shared.web.retry_after import parse_retry_after
from shared.web.webhook_signature import signed_headers

log = structlog.get_logger()

ANSWER_BYTES_MOST = 64 * 1024
TIMEOUT_S = 10.0
GIVE_UP_AFTER_MS = DAY
RETRY_PAUSES_MS = (
    *(5 * SECOND, 30 * SECOND, 2 * MINUTE, 10 * MINUTE, 30 * MINUTE),
    *(HOUR, 2 * HOUR, 4 * HOUR, 6 * HOUR),
)
"""The pauses before the second attempt, the third, and so on. The last pause is repeated."""
_QUEUE = "status.webhooks"
_GONE = 410
_TRY_LATER = (408, 429)
_CONTENT_REFUSED = (400, 413, 422)
_ATTEMPTS_IF_REFUSED = 3
"""How many attempts a call gets if it is rejected or fails on our side, and later calls wait behind it."""
_CHAT_ERROR = re.compile(rb'([a-z_]{1,60})\Z|\{"id":"([a-z_.]{1,100})"|\{"error":\{"code":"([A-Za-z]{1,60})"')
"""Extracts the error code from a response of Slack, Mattermost or Teams. Nothing else is kept."""
_WORKFLOW_OFF = "(WorkflowTriggerIsNotEnabled)"
"""A workflow of Teams that is turned off answers 400 with this code, whatever the content of the call."""
_TEAMS_WINDOW_MS, _MAX_TEAMS_CARDS, _MAX_TEAMS_ANNOUNCEMENTS = 330 * SECOND, 24, 18
"""Teams posts at most 25 cards in 300 s per connection, and answers 202 even if it drops one. We keep a
margin, as a workflow may run late or its response be lost. The last cards are reserved for alerts."""
_URGENT_PREFIXES = (ALERT_PREFIX, TEST_PREFIX)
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
    """The outcome of one attempt to call a webhook. `status` is the HTTP status, or None without a response.
    `reason` is a message for people. `retry_after_ms` is the pause that the receiver asked for.
    `is_own_fault` means that the attempt failed unexpectedly on our side."""

    status: int | None
    reason: str
    retry_after_ms: int = 0
    is_own_fault: bool = False

    @property
    def accepted(self) -> bool:
        return self.status is not None and 200 <= self.status < 300

    @property
    def is_receiver_away(self) -> bool:
        """Whether the failure lies with the receiver, so that any other call would have failed too."""
        if self.status is None:
            return not self.is_own_fault
        return self.reason.endswith(_WORKFLOW_OFF) or self.status >= 500 or self.status in _TRY_LATER


async def post(call: QueuedCall, rules: AddressRules, now: Instant) -> CallResult:
    """Makes one attempt to deliver the call, within 10 s in all. Failures are returned, not raised."""
    body = call.body.encode()
    signature = signed_headers(call.secret, call.call, now // SECOND, body)
    headers: dict[bytes | str, bytes | str] = {"user-agent": "Garant-Status/1"}
    headers.update(signature.items())
    try:
        async with asyncio.timeout(TIMEOUT_S):
            certificates = await asyncio.to_thread(tls_context, rules.ca_file)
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
                code = call.format != "json" and answer.status >= 400 and _CHAT_ERROR.match(beginning)
                why = f" ({(code[1] or code[2] or code[3]).decode()})" if code else ""
                asked = next((value for name, value in answer.headers if name.lower() == b"retry-after"), b"")
                wait_s = parse_retry_after(asked.decode("latin-1"), now / SECOND)
                return CallResult(answer.status, f"answered {answer.status}{why}", round(wait_s * SECOND))
    except WebhookAddressRefused as error:
        return CallResult(None, str(error))
    except TimeoutError:
        return CallResult(None, f"no complete response within {TIMEOUT_S:g} s")
    except httpcore.ConnectError as error:
        return CallResult(None, f"no connection: {error}"[:300])
    except (httpcore.NetworkError, httpcore.ProtocolError, OSError, ValueError) as error:
        return CallResult(None, f"no valid response ({type(error).__name__})")


async def deliver_calls(engine: Engine, rules: AddressRules, clock: Clock, beat: Callable[[], None]) -> None:
    """Delivers queued webhook calls until the task is cancelled or the database fails. Each webhook gets one
    call at a time. On PostgreSQL only one instance delivers at a time."""
    running: dict[asyncio.Task[None], str] = {}

    async def start_calls() -> None:
        take_results(running)
        for call in await asyncio.to_thread(_due_calls, engine, clock(), set(running.values())):
            running[asyncio.create_task(_deliver(engine, call, rules, clock))] = call.hook

    async with leadership(engine, CALLING_WEBHOOKS, _CHECK_EVERY_S, beat):
        try:
            await run_queue(_QUEUE, start_calls, beat, rest_until_work(engine, _CHECK_EVERY_S, running))
        finally:
            for task in running:
                task.cancel()


async def _deliver(engine: Engine, call: QueuedCall, rules: AddressRules, clock: Clock) -> None:
    result = CallResult(None, "")
    try:
        result = await post(call, rules, clock())
        failpoint("status.webhooks.posted")
        await asyncio.to_thread(_note_result, engine, call, result, clock())
    except Exception as error:
        reason = report_failure(_QUEUE, call.call, error)
        result = CallResult(result.status if result.accepted else None, reason, is_own_fault=True)
        with setting_aside(_QUEUE, call.call):
            await asyncio.to_thread(_note_result, engine, call, result, clock())


def _due_calls(engine: Engine, now: Instant, busy: set[str]) -> list[QueuedCall]:
    """Returns the first queued call of each webhook that is not `busy`, if it is due, up to the concurrency
    limit. First attempts come before retries, so that receivers that time out do not starve the others."""
    c, hook = webhook_calls.c, webhooks.c
    is_urgent = or_(*(c.announcement.startswith(prefix) for prefix in _URGENT_PREFIXES))
    can_wait = (hook.format == "teams") & ~is_urgent
    place = func.row_number().over(partition_by=c.hook, order_by=(can_wait, c.created_at, c.call))
    queues = select(c.call, place.label("place")).join(webhooks).where(c.state == "waiting").subquery()
    due = (
        select(c.call, c.hook, c.body, c.created_at, c.attempts, c.announcement)
        .add_columns(hook.url, hook.secret, hook.format)
        .join(webhooks, hook.hook == c.hook)
        .where(c.call.in_(select(queues.c.call).where(queues.c.place == 1)), c.hook.not_in(busy))
        .where(is_due(webhook_calls, now), hook.paused_until <= now, hook.stopped.is_(None))
        .where(is_not_set_aside(_QUEUE, c.call))
        .order_by(c.attempts, can_wait, c.created_at, c.call)
    )
    with read_transaction(engine) as connection:
        calls = [QueuedCall(**row._mapping) for row in connection.execute(due)]
        if any(call.format == "teams" for call in calls):
            calls = list(_pace_teams(connection, calls, busy, now))
    return calls[: max(0, _CALLS_AT_ONCE - len(busy))]


def _pace_teams(
    connection: Connection, calls: list[QueuedCall], busy: set[str], now: Instant
) -> Iterator[QueuedCall]:
    """Yields the calls, except those that would exceed the rate limit of Teams.

    Teams applies one limit to all workflows of the same person. A webhook's URL does not reveal that person,
    only the organization's environment (the host). So all webhooks on one host are counted together.
    """
    c, urls = webhook_calls.c, select(webhooks.c.url).where(webhooks.c.format == "teams")
    is_recent = func.abs(c.ended_at - now) < _TEAMS_WINDOW_MS  # the clock may have been set back
    posted = urls.join(webhook_calls).where(c.state == "delivered", is_recent)
    in_progress = urls.where(webhooks.c.hook.in_(busy))
    cards = Counter(urlsplit(url).hostname for url in connection.scalars(posted.union_all(in_progress)))
    for call in calls:
        if call.format == "teams":
            host, is_urgent = urlsplit(call.url).hostname, call.announcement.startswith(_URGENT_PREFIXES)
            if cards[host] >= (_MAX_TEAMS_CARDS if is_urgent else _MAX_TEAMS_ANNOUNCEMENTS):
                continue
            cards[host] += 1
        yield call


def _retry_pause_ms(call: QueuedCall, now: Instant) -> int:
    """The pause after a failed attempt. It grows with the number of attempts, but a young call still gets a
    short pause. The reason: each newly queued call triggers an extra attempt of the waiting call, so a burst
    of new calls would otherwise push the pause to hours."""
    pauses_over = sum(end <= now - call.created_at for end in accumulate(RETRY_PAUSES_MS[:-1]))
    return RETRY_PAUSES_MS[min(call.attempts, pauses_over)]


def _note_result(engine: Engine, call: QueuedCall, result: CallResult, now: Instant) -> None:
    """Records an attempt's result: the call is delivered, given up, or scheduled for a retry. If the webhook
    was removed meanwhile, there is no call to update."""
    c, attempts, state, reason = webhook_calls.c, call.attempts + 1, "waiting", result.reason
    retry_at = now + max(_retry_pause_ms(call, now), result.retry_after_ms)
    is_refused = (
        result.is_own_fault or result.status in _CONTENT_REFUSED
    ) and attempts >= _ATTEMPTS_IF_REFUSED
    is_behind = is_waiting_for(call.hook) & (c.call != call.call)
    with write_transaction(engine) as connection:
        if result.accepted:
            state = "delivered"
        elif retry_at > call.created_at + GIVE_UP_AFTER_MS:
            state, reason = "given up", f"given up after a day: {reason}"
        elif (
            is_refused
            and not result.is_receiver_away
            and connection.scalar(select(exists().where(is_behind)))
        ):
            state, reason = "given up", f"given up to let later calls through: {reason}"
        if result.retry_after_ms and not result.accepted:
            this_hook = update(webhooks).where(webhooks.c.hook == call.hook)
            connection.execute(this_hook.values(paused_until=now + result.retry_after_ms))
        is_waiting = state == "waiting"
        noted = update(webhook_calls).values(
            state=state,
            reason=reason,
            next_attempt_at=retry_at if is_waiting else None,
            ended_at=None if is_waiting else now,
        )
        connection.execute(noted.where(c.call == call.call).values(attempts=attempts))
        # Give up all expired calls at once. One at a time, a backlog might never shrink.
        if state == "given up" and result.is_receiver_away:
            expired = connection.execute(noted.where(is_behind, c.created_at < now - GIVE_UP_AFTER_MS))
            WEBHOOK_CALLS.labels(state).inc(expired.rowcount)
        delete_old_calls(connection, now)
        if result.status == _GONE:
            state = "given up"
            stop_webhook(connection, call.hook, "it answered 410 (gone)", now)
    WEBHOOK_CALLS.labels("failed" if state == "waiting" else state).inc()
    note = log.warning if state == "given up" else log.info
    note(
        "status.webhook.called", hook=call.hook, call=call.call, state=state, attempt=attempts, reason=reason
    )
