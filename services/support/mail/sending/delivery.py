"""Deliver the emails in the outbox: each at least once, and always with the same Message-ID.

An email stays `waiting` until the relay's answer is stored. If this process dies in between, the email is
sent again. Its recipient may then get it twice, but it is never lost. An email that fails unexpectedly is
set aside as `refused`, so that staff see it and can send it again.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Awaitable, Callable
from typing import cast

import structlog
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, exists, select, update

from garant.time import Instant
from services.support.mail.reading.threads import link_message
from services.support.mail.sending.due_emails import DueEmail, record_result, select_due_emails
from services.support.mail.sending.outbox import get_email
from services.support.mail.sending.smtp_client import Accepted, Deferred, Refused, SmtpConnection, SmtpResult
from services.support.mail.servers.options import DeliveryOptions, SmtpRelay
from services.support.mail.servers.refresh_tokens import keep_refresh_token
from services.support.mail.spool import Raw, SpoolFailed
from services.support.tables import outgoing_emails
from shared.database import SENDING, Clock, write_transaction
from shared.database.leader_election import Leadership, leadership
from shared.database.queues import back_off, report_failure, rest_until_work, run_queue
from shared.restore.watch import RestoreWatch
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

_QUEUE = "support.emails"
_GRACE_S = 12.0
"""How long a stopping service waits for the relay's answers and for the database to take them, in seconds."""
_RETRY_RECORDING_S = 0.25
_SHORTEST_PAUSE_S = 1.0
_LONGEST_PAUSE_S = 60.0
_SENDER = re.compile(r"\b5\.7\.\d|send ?as(\b|Denied)|sender", re.IGNORECASE)
"""Recognises a refused sender by the reply's text, as Microsoft 365 refuses only after the whole email."""

SentEmail = tuple[DueEmail, SmtpResult]
"""An email as it was sent, and what the relay answered."""
Sending = dict[asyncio.Task[SentEmail | None], tuple[str, SmtpConnection]]
"""The send tasks whose results are not stored yet, each with the id of its email and its connection."""
Run = Callable[..., Awaitable[object]]
"""Calls a function with a connection and the given arguments, in a transaction of its own."""


async def deliver_emails(
    engine: Engine,
    relay: SmtpRelay,
    options: DeliveryOptions,
    clock: Clock,
    progress: Callable[[], None] = lambda: None,
    restores: RestoreWatch | None = None,
) -> None:
    """Deliver the outbox's emails until cancelled. If instances share a PostgreSQL database, only one sends.
    `progress` is called in each round, for the liveness check. Database errors are raised.

    A restored database may hold emails to people who have unsubscribed since the backup. So nothing is sent
    until `restores` has tried to compare the database with Kafka. Until that comparison succeeds, bulk emails
    queued before this call wait. If the database is known to be restored, all bulk emails wait.
    """
    started_at = clock()
    if restores is not None:
        await restores.tried.wait()
    relay = replace(relay, tokens=keep_refresh_token(relay.tokens, engine))
    async with leadership(engine, SENDING, options.poll_s, progress) as leader:
        connections = [SmtpConnection(relay) for _ in range(options.connections)]
        loop, idle = asyncio.get_running_loop(), list(connections)
        sending: Sending = {}
        unrecorded: set[str] = set()  # their rows cannot be changed, so they would be sent over and over
        pause_s = retry_at = 0.0

        async def record_results(run: Run) -> list[SmtpResult]:
            results = []
            for task in [one for one in sending if one.done()]:
                if not task.exception() and (sent := task.result()):
                    if not await _record(run, *sent, clock()):
                        unrecorded.add(sent[0].id)
                    results.append(sent[1])
                idle.append(sending.pop(task)[1])  # only now, so that a database error loses no answer
                task.result()
            return results

        async def send_due() -> None:
            nonlocal pause_s, retry_at
            results = await record_results(leader.run)
            unavailable = [result for result in results if _is_relay_unavailable(result)]
            if unavailable and loop.time() >= retry_at:
                pause_s = back_off(pause_s, _SHORTEST_PAUSE_S, _LONGEST_PAUSE_S)
                retry_at = loop.time() + pause_s
                log.warning("email.relay_unavailable", reason=unavailable[0].text, retry_in_s=pause_s)
            elif len(results) > len(unavailable):
                pause_s = retry_at = 0.0
            if loop.time() < retry_at or (pause_s and sending) or not idle:
                return
            # After a pause, a single email tests whether the relay is back.
            limit = 1 if pause_s else len(idle)
            in_progress = [*unrecorded, *(email for email, _ in sending.values())]
            # One connection stays free of bulk email, which a relay may take minutes to accept.
            bulk_limit = max(1, len(connections) - 1) - len(sending)
            held_until = 0
            if restores is not None and not restores.compared.is_set():
                held_until, bulk_limit = started_at, 0 if restores.is_restored else bulk_limit
            due = await leader.run(
                select_due_emails, clock(), limit, in_progress, options.limits, bulk_limit, held_until
            )
            for email in due:
                connection = idle.pop()
                sending[asyncio.create_task(_try(leader, connection, email, options))] = (
                    email.id,
                    connection,
                )

        try:
            await run_queue(_QUEUE, send_due, progress, rest_until_work(engine, options.poll_s, sending))
        finally:
            # A database error also ends other tasks, whereupon the service cancels this one.
            await _wait_out(asyncio.create_task(_finish(engine, sending, record_results, connections)))


async def _wait_out(task: asyncio.Task[None]) -> None:
    """Wait until the task has ended. However often the caller is cancelled, that takes effect only then."""
    try:
        await asyncio.wait([task])
    except asyncio.CancelledError:
        await _wait_out(task)
        raise


async def _finish(
    engine: Engine,
    sending: Sending,
    record_results: Callable[[Run], Awaitable[object]],
    connections: list[SmtpConnection],
) -> None:
    """Store the outstanding answers, then close the connections to the relay. The database may have been
    away, which ends the leadership, so this connects to it anew and keeps trying."""

    def run(step: Callable[..., object], *args: object) -> None:
        with write_transaction(engine) as connection:
            step(connection, *args)

    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(_GRACE_S):
            while sending:
                await asyncio.wait(sending, return_when=asyncio.FIRST_COMPLETED)
                try:
                    await record_results(lambda *args: asyncio.to_thread(run, *args))
                except Exception:
                    await asyncio.sleep(_RETRY_RECORDING_S)
    for task in sending:
        task.cancel()
    await asyncio.wait([asyncio.create_task(one.close()) for one in connections], timeout=2)


async def _record(run: Run, email: DueEmail, result: SmtpResult, now: Instant) -> bool:
    """Store the relay's answer. Returns False if the email's row cannot be changed at all.

    Each answer has its own transaction, in which nothing else can fail and undo it. Besides, a transaction
    that changed several emails could deadlock with another that erases or cancels the same emails.
    """
    try:
        await run(_record_result, email, result, now)
    except Exception as error:
        reason = report_failure(_QUEUE, email.id, error)
        plain = Accepted("") if isinstance(result, Accepted) else Refused(None, reason)
        try:
            await run(record_result, email, plain, now)
        except Exception as again:
            report_failure(_QUEUE, email.id, again)
            return False
    if isinstance(result, Accepted) and result.message_id is not None:
        try:
            await run(_record_message_id, email.id, result.message_id)
        except Exception as error:
            report_failure(_QUEUE, email.id, error)
    log.info("email.sent", email=email.id, result=type(result).__name__.lower())
    return True


def _record_result(connection: Connection, email: DueEmail, result: SmtpResult, now: Instant) -> None:
    record_result(connection, email, result, now)
    failpoint("email.recording")


def _record_message_id(connection: Connection, email: str, message_id: str) -> None:
    """Note the Message-ID under which the relay sends an email: replies and bounces quote it. A reply and its
    copies may all get the same one. Only one row can hold it, and a bounce finds the others from that row."""
    c, is_known = outgoing_emails.c, exists().where(outgoing_emails.alias().c.message_id == message_id)
    connection.execute(update(outgoing_emails).where(c.id == email, ~is_known).values(message_id=message_id))
    if (ticket := connection.scalar(select(c.ticket).where(c.id == email))) is not None:
        link_message(connection, message_id, ticket)


async def _try(
    leader: Leadership, connection: SmtpConnection, email: DueEmail, options: DeliveryOptions
) -> SentEmail | None:
    """Read and send an email. Returns None if it no longer waits. Only database errors are raised."""
    try:
        data = await leader.run(_read_waiting, email.id)
        return None if data is None else await _send(connection, email, data, options)
    except SpoolFailed as error:
        return email, Deferred(None, str(error))
    except Exception as error:
        return email, Refused(None, report_failure(_QUEUE, email.id, error))


def _read_waiting(connection: Connection, email: str) -> Raw | None:
    row = get_email(connection, email)
    return cast(Raw, row.data) if row.state == "waiting" else None


async def _send(
    connection: SmtpConnection, email: DueEmail, data: Raw, options: DeliveryOptions
) -> SentEmail:
    """Send an email with its own return address. If the relay refuses that, use the shared return address."""
    if options.own_return_address and email.return_token is not None:
        return_address = options.own_return_address.replace("*", email.return_token)
        result = await connection.send(return_address, email.recipient, data)
        if not _is_sender_refused(result):
            return email, result
        log.warning("email.return_address_refused", email=email.id, reason=result.text)
    result = await connection.send(options.return_address, email.recipient, data)
    return replace(email, return_token=None), result


def _is_relay_unavailable(result: SmtpResult) -> bool:
    return isinstance(result, Deferred) and not result.relay_available


def _is_sender_refused(result: SmtpResult) -> bool:
    """Whether the relay refused the email's return address, so that the shared address is worth a try."""
    if isinstance(result, Deferred):
        return result.sender_refused
    return isinstance(result, Refused) and bool(_SENDER.search(result.text))
