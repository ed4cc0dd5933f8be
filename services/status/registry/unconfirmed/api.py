"""The routes that list unconfirmed outages for staff, and that check credits for billing."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence

from fastapi import APIRouter
from sqlalchemy.exc import DBAPIError

from garant.client.status.locations import CreditCheck, UnconfirmedOutage
from garant.errors import Unavailable
from garant.time import format_instant
from services.audit.figures.reported_spans import ReportedSpan
from services.audit.figures.unconfirmed_credits import rest_on_monitors
from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.subscriptions import all_targets
from services.status.page.history.consumer import EventConsumer
from services.status.registry.unconfirmed.watch import MonitorWatch
from shared.clock import Clock
from shared.requests.status.locations import CreditTotal
from shared.topics import UPTIME_CHANGES
from shared.web.api import Text


def unconfirmed_routes(
    consumer: EventConsumer, replica: JournalReplica, watch: MonitorWatch, clock: Clock
) -> APIRouter:
    """Builds this module's routes. They are async, because only the event loop may read the projection."""
    routes = APIRouter(tags=["locations"])

    def read_targets(subscription: str) -> Collection[str]:
        with replica.reading() as histories:
            found = (history.subscriptions.get(subscription) for history in histories.values())
            return {target for one in found if one for target in all_targets(one)}

    def judge(spans: Sequence[ReportedSpan], credits: Sequence[CreditTotal]) -> list[bool]:
        if not (spans and credits):
            return [False] * len(credits)
        with replica.reading() as histories:
            return list(rest_on_monitors(histories, spans, credits))

    @routes.get("/unconfirmed-outages")
    async def list_unconfirmed(target: Text = "", subscription: Text = "") -> list[UnconfirmedOutage]:
        """Lists unconfirmed downtime: only untrusted monitors reported it, or its report has expired. Time
        that a correction covers is left out. The list can be filtered by `subscription` or `target`. To
        confirm such downtime, correct it to down."""
        consumer.check_caught_up()
        targets = await asyncio.to_thread(read_targets, subscription) if subscription else [target]
        return [
            UnconfirmedOutage(
                target=one.target,
                starts_at=format_instant(one.starts_at),
                ends_at=format_instant(one.ends_at),
                is_lasting=watch.is_lasting(one),
                monitors=sorted(one.monitors),
                has_expired=watch.has_expired(one),
            )
            for one in await watch.read_unconfirmed(subscription)
            if one.target in targets or not (target or subscription)
        ]

    @routes.post("/unconfirmed-outages/check")
    async def check_credits(credits: list[CreditTotal]) -> CreditCheck:
        """Says which of the credits would be smaller without unconfirmed outages, based on everything now on
        `uptime.changes`. Billing calls this before it books credits."""
        has_monitors, watch.asked_at = watch.has_monitors, clock()
        if has_monitors and not (credits and watch.has_read_votes):
            return CreditCheck(has_monitors=True, unconfirmed=None if credits else [])
        try:
            consumer.check_caught_up()
            if has_monitors:
                await consumer.read_to_end(UPTIME_CHANGES)
            spans = await watch.read_spans()
            has_monitors |= bool(spans)
            unconfirmed = await asyncio.to_thread(judge, spans, credits)
        except Unavailable, DBAPIError:  # billing must still learn whether monitors exist
            return CreditCheck(has_monitors=has_monitors, unconfirmed=None)
        return CreditCheck(has_monitors=has_monitors, unconfirmed=unconfirmed)

    return routes
