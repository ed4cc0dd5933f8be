"""Hands alerts over to the support service, which emails them to staff.

Support recognises an alert by its id, so a repeated submission, even from another instance, does no harm.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import structlog
from sqlalchemy import Engine, Row, select, update

from garant.client.status.alerts import EmailState
from garant.client.support.notifications import QUEUE_STAFF_ALERT
from garant.time import SECOND
from services.status import metrics
from services.status.alerts.store import oldest_waiting
from services.status.page.history.ticket_events import STALE_MS
from services.status.tables import alerts
from shared.database import Clock, read_transaction, write_transaction
from shared.database.peer_queue import run_peer_queue
from shared.database.queues import is_not_set_aside, is_outage, rest_until_work, setting_aside
from shared.web.peer_client import PeerAway, PeerClient, Refusal

log = structlog.get_logger()

_QUEUE = "status.alerts"
_CHECK_EVERY_S = 2.0
_AT_ONCE = 20
_REASONS = {
    "no recipient": "invite somebody, or set GARANT_SUPPORT_ALERT_TO for the support service",
    "off": "the support service's GARANT_SUPPORT_ALERT_KINDS leaves it out, or a deadline has its own email",
    "refused": "the support service cannot read it; run the same release of both services",
}


async def deliver_alerts(engine: Engine, support: PeerClient, clock: Clock, beat: Callable[[], None]) -> None:
    """Hands queued alerts over to support, until the task is cancelled or the database fails."""
    send = partial(deliver_waiting, engine, support, clock)
    await run_peer_queue(_QUEUE, send, beat, rest_until_work(engine, _CHECK_EVERY_S))


async def deliver_waiting(engine: Engine, support: PeerClient, clock: Clock) -> None:
    """Hands the oldest alerts to support, in order. If support is unreachable, they wait up to a day."""
    for row in await asyncio.to_thread(_read_waiting, engine, clock()):
        with setting_aside(_QUEUE, row.alert):
            if await _deliver(engine, support, row, clock()) == "waiting":
                return


async def _deliver(engine: Engine, support: PeerClient, row: Row[Any], now: int) -> EmailState:
    state: EmailState
    if row.at < now - STALE_MS:
        state, reason = "given up", row.reason or "it is more than a day old"
    else:
        try:
            answer = await support.call(QUEUE_STAFF_ALERT, body=json.loads(row.body))
            state = "refused" if isinstance(answer, Refusal) else answer.state
            reason = _REASONS.get(state, "")
        except PeerAway as error:
            if not is_outage(error):
                raise
            state, reason = "waiting", str(error)
    if (state, reason) != (row.email, row.reason):
        await asyncio.to_thread(_note_state, engine, row.alert, state, reason)
    return state


def _read_waiting(engine: Engine, now: int) -> Sequence[Row[Any]]:
    with read_transaction(engine) as connection:
        oldest = oldest_waiting(connection)
        metrics.ALERTS_WAITING_OLDEST.set(0 if oldest is None else max(now - oldest, 0) / SECOND)
        waiting = select(alerts).where(alerts.c.email == "waiting").order_by(alerts.c.at, alerts.c.alert)
        waiting = waiting.where(is_not_set_aside(_QUEUE, alerts.c.alert))
        return [] if oldest is None else connection.execute(waiting.limit(_AT_ONCE)).all()


def _note_state(engine: Engine, alert: str, state: EmailState, reason: str) -> None:
    with write_transaction(engine) as connection:
        this = update(alerts).where(alerts.c.alert == alert, alerts.c.email == "waiting")
        is_first = connection.execute(this.values(email=state, reason=reason)).rowcount
    if is_first and state != "waiting":
        metrics.ALERT_EMAILS.labels(state).inc()
    if is_first and state not in ("queued", "off"):
        log.warning("status.alert.not-emailed", alert=alert, state=state, reason=reason)
