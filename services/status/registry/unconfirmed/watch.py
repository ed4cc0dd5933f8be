"""Detects doubtful outages: those that only external monitors still report, and those that have expired.

Each location's latest result is a vote on the target's state. A monitor can be the only one to vote down
because the agents died. Or its "up again" webhook was lost, and a tie with the agents keeps the target down.
An outage expires when a monitor that should resend its alert regularly stops doing so. Both kinds are stored
in the database: the history never shows the first, and shows the second only if it left a target unmeasured.
"""

from __future__ import annotations

import asyncio
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Engine, select

from garant.client.conditions import ConditionCase
from garant.events import TargetConfigured
from garant.time import DAY, MINUTE, SECOND
from services.audit.figures.reported_spans import ReportedSpan, leave_out_corrected
from services.sla.projections.measures.timeline import Timeline
from services.status.page.content.model import Month, Site
from services.status.page.history.projection import PageProjection, ProjectionState
from services.status.registry.targets.latest_results import LatestResults, Results
from services.status.registry.unconfirmed.downtime import Expired, LoneVotes, find_reported_spans
from services.status.tables import expired_outages, lone_votes
from shared.calendar import day_start, period_containing
from shared.clock import Clock
from shared.conditions.declarations import Finding
from shared.database import insert_missing, read_transaction, write_transaction
from shared.locations.monitors import REPEATS_STOPPED, REPORTED_BY

_ALONE_MS = 5 * MINUTE
"""The grace period for monitors, which may notice the end of an outage this much later than the agents."""
_ASKED_WITHIN_MS = 15 * MINUTE


def judge_votes(
    target: TargetConfigured, results: Results, since: int, now: int
) -> tuple[int, list[str], bool]:
    """For a target that is down, returns three things: when an agent last reported it down (ms, at least
    `since`), the monitors that still do so after a grace period, and whether any location reports it up."""
    checks = {one.check for one in target.checks if one.required} or {one.check for one in target.checks}
    votes = [(at, one) for (at, check), one in results.items() if check in checks and at in target.locations]
    failed = (one for _, one in votes if one.outcome == "down")
    since = max([since, *(one.slot for one in failed if not (one.error or "").startswith(REPORTED_BY))])
    patience = _ALONE_MS + target.interval_s * SECOND
    recent = [(at, one.outcome) for at, one in votes if one.slot > max(since + patience, now - patience)]
    monitors = sorted({at for at, outcome in recent if outcome == "down"})
    return since, monitors, any(outcome == "up" for _, outcome in recent)


def _find_expired_votes(target: TargetConfigured, results: Results) -> dict[str, int]:
    """Maps each monitor that stopped resending its alert about the target to its last result's time (ms)."""
    checks = [one.check for one in target.checks if one.required]
    votes = ((at, results.get((at, check))) for at in target.locations for check in checks)
    return {at: vote.slot for at, vote in votes if vote and vote.error == REPEATS_STOPPED}


def _recorded_expiries(state: ProjectionState) -> Iterator[tuple[str, int, str]]:
    """Yields (target, outage start, monitor) for the history's expiries, even if this service was off."""
    for target, history in state.targets.items():
        for down_at, monitors in history.expired.items():
            yield from ((target, down_at, monitor) for monitor in monitors)


def _last_outage(line: Timeline, until: int) -> int:
    """The start (ms) of the latest outage that had begun by `until`, or `until` itself if there is none."""
    numbers = reversed(range(bisect_right(line.changed_at, until)))
    return next((line.changed_at[number] for number in numbers if line.states[number] == "down"), until)


def _is_breached(month: Month) -> bool:
    return (month.quarter or month).met is False


def _mark_breach(month: Month, spans: list[ReportedSpan], zone: str) -> Month:
    period = period_containing(month.month, month.length)
    start, end = day_start(period.first, zone), day_start(period.end, zone)
    is_touched = any(span.starts_at < end and start < span.ends_at for span in spans)
    return replace(month, is_unconfirmed=is_touched and _is_breached(month))


class MonitorWatch:
    """Watches each location's latest results, and finds the downtime that only external monitors report. Call
    it only on the event loop. Its coroutines raise DBAPIError if the database fails."""

    def __init__(
        self, engine: Engine, projection: PageProjection, results: LatestResults, clock: Clock
    ) -> None:
        self._engine, self._projection, self._results, self._clock = engine, projection, results, clock
        self._seen_until: dict[tuple[str, int], int] = {}
        """When an agent last saw each ongoing outage (ms). A new process knows only the outage's start."""
        self._questions: dict[tuple[str, str], dict[str, int]] = {}
        """The targets that staff must check, each with its outage's start, keyed by condition and monitor."""
        self._lone: LoneVotes = {}
        self._expired: Expired = ()
        self.asked_at = clock()
        """When billing last asked about credits, or else when this process started."""

    @property
    def has_monitors(self) -> bool:
        """Whether any location is a monitor that staff do not trust, or whose reports can expire."""
        locations = self._projection.state.locations.values()
        return any(one.monitor and (not one.trusted or one.repeats_every_s) for one in locations)

    @property
    def has_read_votes(self) -> bool:
        """Whether the latest probe results were read. Until then, an expired outage can look reliable."""
        return self._results.is_read

    async def read_spans(self) -> list[ReportedSpan]:
        """Recomputes the downtime whose only evidence is an untrusted monitor or an expired alert."""
        state, before, rows, expired = self._projection.state, self._seen_until, [], []
        self._seen_until, self._questions = {}, defaultdict(dict)
        for target, configured in state.configured.items():
            if (history := state.targets.get(target)) is None:
                continue
            line, results = history.timeline, self._results.of(target)
            if line.states[-1:] == ["down"]:
                at = line.changed_at[-1]
                known = before.get((target, at), at)
                since, monitors, is_disputed = judge_votes(configured.event, results, known, self._clock())
                self._seen_until[target, at] = since
                if monitors:
                    rows.append({"target": target, "down_at": at, "since": since, "monitors": monitors})
                for monitor in monitors:
                    self._questions["monitor_stuck" if is_disputed else "monitor_alone", monitor][target] = at
            for monitor, slot in _find_expired_votes(configured.event, results).items():
                at = self._questions["outage_expired", monitor][target] = _last_outage(line, slot)
                if at < slot:
                    expired.append({"target": target, "down_at": at, "monitor": monitor})
        self._lone, remembered = await asyncio.to_thread(self._remember, rows, expired)
        self._expired = {*remembered, *_recorded_expiries(self._projection.state)}
        return self._find_spans()

    def _find_spans(self, now: int = 0) -> list[ReportedSpan]:
        return find_reported_spans(self._projection.state, self._lone, now, self._expired)

    def spans_until_now(self) -> list[ReportedSpan]:
        """Like `read_spans`, but reuses that method's last evaluation, and so needs no database."""
        # Add a minute, because an ongoing outage grows before the caller computes its figures.
        return self._find_spans(self._clock() + MINUTE)

    def _timeline_of(self, target: str) -> Timeline:
        return self._projection.state.targets[target].timeline

    def mark_breaches(self, site: Site) -> Site:
        """Returns the public page with a mark on each breach that includes unconfirmed downtime."""
        components, spans, state = dict(site.components), defaultdict(list), self._projection.state
        breached = {id for id, one in components.items() if any(map(_is_breached, one.months))}
        configs = [one for one in self._projection.config.components if one.id in breached]
        targets = {id: state.targets[id] for one in configs for id in one.targets if id in state.targets}
        reported = find_reported_spans(replace(state, targets=targets), self._lone, expired=self._expired)
        for span in leave_out_corrected(reported, self._timeline_of):
            spans[span.target].append(span)
        for config in configs:
            if own := [span for target in config.targets for span in spans[target]]:
                months = tuple(_mark_breach(month, own, site.zone) for month in components[config.id].months)
                components[config.id] = replace(components[config.id], months=months)
        return replace(site, components=components)

    async def read_unconfirmed(self, subscription: str = "") -> list[ReportedSpan]:
        """Like `read_spans`, but leaves out the time that staff have confirmed, corrected or excluded."""
        return list(leave_out_corrected(await self.read_spans(), self._timeline_of, subscription))

    def is_lasting(self, span: ReportedSpan) -> bool:
        """Whether the span is the latest part of an outage that is, or may be, still ongoing."""
        line = self._projection.state.targets[span.target].timeline
        is_open = any(span.target in self._questions.get(("outage_expired", at), ()) for at in span.monitors)
        return (is_open or line.states[-1] == "down") and span.ends_at >= line.observed_until

    def has_expired(self, span: ReportedSpan) -> bool:
        """Whether the span is part of an expired outage: a monitor stopped resending its alert about it."""
        line = self._projection.state.targets[span.target].timeline
        first, end = (bisect_right(line.changed_at, at) for at in (span.starts_at, span.ends_at - 1))
        changes = _last_outage(line, span.starts_at), *line.changed_at[first:end]
        return any((span.target, at, monitor) in self._expired for at in changes for monitor in span.monitors)

    async def find_conditions(self) -> list[Finding]:
        """Returns the problems to report to staff: unconfirmed outages that have ended, and monitors whose
        open outages are in doubt. A third problem is that billing has not asked this service about credits
        lately. Until billing has asked once, it does not hold back credits for unconfirmed outages."""
        is_unasked = self.has_monitors and self._clock() - self.asked_at > _ASKED_WITHIN_MS
        ended = Counter(one.target for one in await self.read_unconfirmed() if not self.is_lasting(one))
        return [
            *([("billing_not_asking", ConditionCase())] if is_unasked else ()),
            *(("outages_unconfirmed", ConditionCase(subject=one, value=n)) for one, n in ended.items()),
            *((name, self._ask(monitor, targets)) for (name, monitor), targets in self._questions.items()),
        ]

    def _ask(self, monitor: str, targets: dict[str, int]) -> ConditionCase:
        """The alert that asks staff to check a monitor's outages. It escalates daily and when they double."""
        stage = len(targets).bit_length() + max(self._clock() - min(targets.values()), 0) // DAY
        listed = ", ".join(sorted(targets)[:10])
        return ConditionCase(subject=monitor, value=len(targets), stage=stage, detail=listed)

    def _remember(
        self, lone: list[dict[str, Any]], expired: list[dict[str, Any]]
    ) -> tuple[LoneVotes, Expired]:
        with (write_transaction if lone or expired else read_transaction)(self._engine) as connection:
            insert_missing(connection, lone_votes, lone)
            insert_missing(connection, expired_outages, expired)
            stored = connection.execute(select(lone_votes))
            votes = {(row.target, row.down_at): (row.since, row.monitors) for row in stored}
            return votes, {tuple(row) for row in connection.execute(select(expired_outages))}
