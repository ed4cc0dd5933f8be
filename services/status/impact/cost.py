"""Computes what outages cost in credits, by previewing corrections that would remove the outages."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Sequence

from msgspec.structs import asdict

from garant.client.status.incidents import CreditShare, IncidentOutage
from garant.events import DowntimeCorrected, TargetStateChanged
from garant.time import Instant, parse_instant
from services.audit.previews.on_replica import preview_credits
from services.audit.replay.replica import JournalReplica
from shared.clock import Clock

_REST_FACTOR = 10


class CostCache:
    """Reuses an incident's cost for ten times as long as its calculation took, so that pages which reload
    themselves do not keep a core busy."""

    def __init__(self, replica: JournalReplica, clock: Clock) -> None:
        self._replica, self._clock = replica, clock
        self._costs: dict[object, asyncio.Task[list[CreditShare]]] = {}
        self._expires_at: dict[object, float] = {}

    async def read(self, outages: Sequence[IncidentOutage]) -> list[CreditShare]:
        """The cost of these outages. The calculation goes on if the caller gives up."""
        for expired in [name for name, at in self._expires_at.items() if at <= time.monotonic()]:
            del self._costs[expired], self._expires_at[expired]
        key = tuple((one.target, one.starts_at, one.ends_at, one.has_exclusion) for one in outages)
        if key not in self._costs:
            self._expires_at[key] = math.inf
            self._costs[key] = asyncio.create_task(self._compute(key, outages))
        return await asyncio.shield(self._costs[key])

    async def _compute(self, key: object, outages: Sequence[IncidentOutage]) -> list[CreditShare]:
        began = time.monotonic()
        try:
            return await asyncio.to_thread(compute_cost, self._replica, outages, self._clock())
        finally:
            self._expires_at[key] = began + (time.monotonic() - began) * _REST_FACTOR


def compute_cost(replica: JournalReplica, outages: Sequence[IncidentOutage], now: int) -> list[CreditShare]:
    """Returns the credits that would change if the targets had been up instead. An outage earns its credit
    only when it ends, so ongoing outages are treated as ending at `now` (ms). Raises Unavailable."""
    at = Instant(now)
    endings = [TargetStateChanged(one.target, at, "up", at, ()) for one in outages if one.ends_at is None]
    corrections = [
        DowntimeCorrected(
            one.target,
            parse_instant(one.starts_at),
            parse_instant(one.ends_at) if one.ends_at else at,
            "up",
            "",
            "",
            at,
        )
        for one in outages
    ]
    return [
        CreditShare.model_validate(
            asdict(change)
            | {"with_outages": change.before, "without_outages": change.after}
            | {"is_expected": change.kind == "expected"}
        )
        for change in preview_credits(replica, corrections, now, endings)
        if change.difference and change.is_promised
    ]
