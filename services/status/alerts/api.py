"""The routes that list and send alerts to staff, including a test alert."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated

from fastapi import APIRouter, Body, Query
from sqlalchemy import Engine

from garant.client.status.alerts import SentAlert
from garant.client.support.staff_alerts import StaffAlert, TrialAlert
from garant.errors import NotFound
from services.status.alerts.store import check_alert, list_alerts, queue_alert
from shared.database import Clock, read_transaction, write_transaction
from shared.web.api import AnyId
from shared.web.peer_client import PeerAway, PeerClient, fetch_deliveries

_SUPPORT_TIMEOUT_S = 3.0


def alert_routes(
    engine: Engine,
    zone: Callable[[], str],
    console_url: str,
    clock: Clock,
    support: PeerClient | None = None,
) -> APIRouter:
    """The routes for alerts to staff. `zone` returns the time zone of the terms. Without `support`, the
    delivery of emails is unknown."""
    routes = APIRouter(tags=["alerts"])

    def read_alerts(limit: int, only: str | None) -> list[SentAlert]:
        with read_transaction(engine) as connection:
            return list_alerts(connection, limit, only)

    async def read_with_deliveries(limit: int, only: str | None = None) -> list[SentAlert]:
        alerts = await asyncio.to_thread(read_alerts, limit, only)
        queued, found = [one.alert for one in alerts if one.email == "queued"], {}
        if support:
            with suppress(PeerAway, TimeoutError):  # alerts are read most when something is broken
                async with asyncio.timeout(_SUPPORT_TIMEOUT_S):
                    found = await fetch_deliveries(support, "alert", queued)
        return [one.model_copy(update={"delivery": found.get(one.alert)}) for one in alerts]

    @routes.get("/alerts")
    async def list_(limit: Annotated[int, Query(ge=1, le=1_000)] = 50) -> list[SentAlert]:
        """The alerts to staff of the last 30 days, the newest first, and whether they arrived."""
        return await read_with_deliveries(limit)

    @routes.get("/alerts/{alert}")
    async def show(alert: AnyId) -> SentAlert:
        """One alert."""
        if not (found := await read_with_deliveries(1, alert)):
            raise NotFound(f"no alert {alert}; `garant alert list` lists those of the last 30 days")
        return found[0]

    @routes.post("/alerts", status_code=204)
    def raise_alert(alert: Annotated[StaffAlert, Body()]) -> None:
        """Sends an alert on behalf of another service. An id that is already known is not sent again."""
        # `queue_alert` deletes old alerts relative to this time, so it must not be in the future.
        alert = alert.model_copy(update={"at": min(alert.at, clock())})
        check_alert(alert)
        with write_transaction(engine) as connection:
            queue_alert(connection, alert, console_url)

    @routes.post("/alerts/test", status_code=202)
    def test() -> SentAlert:
        """Sends a test alert to everybody who gets any alerts."""
        alert = StaffAlert(alert=secrets.token_hex(10), at=clock(), zone=zone(), about=TrialAlert())
        with write_transaction(engine) as connection:
            queue_alert(connection, alert, console_url)
            return list_alerts(connection, 1, alert.alert)[0]

    return routes
