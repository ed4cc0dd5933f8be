"""Notices outages that come to rest on monitors alone after they began.

That happens when the agents die, or when they see the target up again but the monitor's call about that was
lost, so that a tie keeps the target down. Only the latest results show it, so the database remembers it.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Engine, select

from garant.client.conditions import ConditionCase
from garant.events import TargetConfigured
from garant.time import MINUTE, SECOND
from services.status.history.projection import PageProjection
from services.status.site.model import Month, Site
from services.status.tables import lone_votes
from services.status.targets.latest_results import LatestResults, Results
from services.status.unconfirmed.downtime import (
    LoneVotes,
    ReportedSpan,
    find_reported_spans,
    leave_out_corrected,
)
from shared.calendar import day_start, period_containing
from shared.clock import Clock
from shared.conditions.declarations import Finding
from shared.database import insert_missing, read_transaction, write_transaction
from shared.locations.monitors import REPORTED_BY

_ALONE_MS = 5 * MINUTE
"""A monitor may notice this much later than the agents that an outage is over."""
_ASKED_WITHIN_MS = 15 * MINUTE


def judge_votes(
    target: TargetConfigured, results: Results, since: int, now: int
) -> tuple[int, list[str], bool]:
    """Judges the latest votes on a target that is down. Returns when an agent last voted down (ms, at least
    `since`), the monitors that still vote down too long after that, and whether any location votes up."""
    checks = {one.check for one in target.checks if one.required} or {one.check for one in target.checks}
    votes = [(at, one) for (at, check), one in results.items() if check in checks and at in target.locations]
    failed = (one for _, one in votes if one.outcome == "down")
    since = max([since, *(one.slot for one in failed if not (one.error or "").startswith(REPORTED_BY))])
    patience = _ALONE_MS + target.interval_s * SECOND
    recent = [(at, one.outcome) for at, one in votes if one.slot > max(since + patience, now - patience)]
    monitors = sorted({at for at, outcome in recent if outcome == "down"})
    return since, monitors, any(outcome == "up" for _, outcome in recent)


def _mark_breach(month: Month, spans: list[ReportedSpan], zone: str) -> Month:
    period = period_containing(month.month, month.length)
    start, end = day_start(period.first, zone), day_start(period.end, zone)
    is_touched = any(span.starts_at < end and start < span.ends_at for span in spans)
    return replace(month, is_unconfirmed=is_touched and (month.quarter or month).met is False)


class MonitorWatch:
    """Follows the votes on targets that are down, and finds the downtime that rests on monitors alone. It
    must be called on the event loop. Its coroutines raise DBAPIError."""

    def __init__(
        self, engine: Engine, projection: PageProjection, results: LatestResults, clock: Clock
    ) -> None:
        self._engine, self._projection, self._results, self._clock = engine, projection, results, clock
        self._seen_until: dict[tuple[str, int], int] = {}
        """For each outage that lasts, when an agent saw it last. A new process knows only its start."""
        self._disputed: dict[str, list[str]] = {}
        """By monitor, the targets that it keeps down although another location votes up."""
        self._lone: LoneVotes = {}
        self.asked_at = clock()
        """When billing last asked about credits, or else when this process started."""

    @property
    def has_monitors(self) -> bool:
        """Whether any location is a monitor that staff do not trust."""
        return any(one.monitor and not one.trusted for one in self._projection.state.locations.values())

    async def read_spans(self) -> list[ReportedSpan]:
        """Looks at the latest votes, and returns all downtime that rests on monitors alone."""
        state, before, rows = self._projection.state, self._seen_until, []
        self._seen_until, self._disputed = {}, {}
        for target, configured in state.configured.items():
            if (history := state.targets.get(target)) and history.timeline.states[-1:] == ["down"]:
                at, results = history.timeline.changed_at[-1], self._results.of(target)
                known = before.get((target, at), at)
                since, monitors, is_disputed = judge_votes(configured.event, results, known, self._clock())
                self._seen_until[target, at] = since
                if monitors:
                    rows.append({"target": target, "down_at": at, "since": since, "monitors": monitors})
                for monitor in monitors if is_disputed else ():
                    self._disputed.setdefault(monitor, []).append(target)
        self._lone = await asyncio.to_thread(self._remember, rows)
        return find_reported_spans(state, self._lone)

    def spans_until_now(self) -> list[ReportedSpan]:
        """The downtime that rests on monitors alone, by the votes that were read last. Needs no database."""
        # The caller computes its figures a moment later, when a lasting outage has grown.
        return find_reported_spans(self._projection.state, self._lone, self._clock() + MINUTE)

    def mark_breaches(self, site: Site) -> Site:
        """Returns the public page with a mark on each breach that includes unconfirmed downtime."""
        state, components = self._projection.state, dict(site.components)
        spans = list(leave_out_corrected(find_reported_spans(state, self._lone), state.targets))
        for config in self._projection.config.components:
            own = [span for span in spans if span.target in config.targets]
            if own and (component := components.get(config.id)):
                months = tuple(_mark_breach(month, own, site.zone) for month in component.months)
                components[config.id] = replace(component, months=months)
        return replace(site, components=components)

    async def read_unconfirmed(self) -> list[ReportedSpan]:
        """Returns the downtime that rests on monitors alone, and that nobody has confirmed or corrected."""
        return list(leave_out_corrected(await self.read_spans(), self._projection.state.targets))

    def is_lasting(self, span: ReportedSpan) -> bool:
        """Whether the span is the latest part of an outage that goes on."""
        line = self._projection.state.targets[span.target].timeline
        return line.states[-1] == "down" and span.ends_at >= line.observed_until

    async def find_conditions(self) -> list[Finding]:
        """Finds the targets with unconfirmed outages that are over, the monitors that seem stuck, and a
        billing that does not ask: it would hold nothing if it had never reached this service."""
        is_unasked = self.has_monitors and self._clock() - self.asked_at > _ASKED_WITHIN_MS
        ended = Counter(one.target for one in await self.read_unconfirmed() if not self.is_lasting(one))
        return [
            *([("billing_not_asking", ConditionCase())] if is_unasked else ()),
            *(("outages_unconfirmed", ConditionCase(subject=one, value=n)) for one, n in ended.items()),
            *(
                ("monitor_stuck", ConditionCase(subject=monitor, detail=", ".join(targets)))
                for monitor, targets in self._disputed.items()
            ),
        ]

    def _remember(self, rows: list[dict[str, Any]]) -> LoneVotes:
        with (write_transaction if rows else read_transaction)(self._engine) as connection:
            insert_missing(connection, lone_votes, rows)
            stored = connection.execute(select(lone_votes))
            return {(row.target, row.down_at): (row.since, row.monitors) for row in stored}
