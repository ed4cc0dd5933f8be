"""Reports to support which subscriptions had an outage or an incident within the last day, so that it can
mark their tickets. Each report is complete and replaces the last, so every instance may send it."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence

from garant.choices import LANGUAGES
from garant.client.support.outages import PUT_OUTAGES, TicketIncident
from garant.errors import Unavailable
from garant.time import DAY, MINUTE, SECOND
from services.audit.figures.measured_outages import maintenance_spans
from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.credit_amounts import clip, subtract
from services.sla.projections.measures.timeline import NEVER
from services.status.page.content.config import PageConfig
from services.status.page.content.model import ComponentOutage, Incident, in_every_language
from services.status.page.history.projection import PageProjection, ProjectionState
from services.status.page.history.target_history import TargetHistory
from services.status.page.history.target_name import name_of_target
from services.status.page.history.target_outages import outages_since
from services.status.page.incidents.customers import find_affected, incident_targets
from services.status.page.incidents.outage_rule import MAX_UNNOTICED_MS, NEAR_MS, belongs_to, tickets_since
from services.status.page.text_watcher import TextWatcher
from services.status.runtime.pauses import with_pauses
from shared.clock import Clock
from shared.database.peer_queue import run_peer_queue
from shared.requests.support.outages import DownTarget, Downtime, RecentIncident, RecentOutages
from shared.web.peer_client import PeerAway, PeerClient

_LOOK_EVERY_S = 1.0
_OUTAGES_PER_SECOND, _LONGEST_PAUSE_S = 250, 10
"""Each report lists all recent outages, which is costly while many targets fail. So the next report waits a
second longer for every 250 outages that have not ended."""
_RETRY_S = 5.0
_TRUSTED_MS = 5 * MINUTE
"""A report gives an ongoing outage a provisional end this far in the future, and is repeated every minute. If
this service stops during an outage, support therefore does not consider the target down for ever."""
_MAX_OUTAGES = 20
"""The maximum number of outages that are reported for one target."""


async def report_outages(
    projection: PageProjection,
    written: TextWatcher,
    replica: JournalReplica,
    support: PeerClient,
    is_up_to_date: Callable[[], bool],
    clock: Clock,
) -> None:
    """Sends support a report whenever outages or incidents change, until cancelled. It must run in the
    projection's thread."""
    seen: object = None
    reported: object = None

    async def send() -> None:
        nonlocal seen, reported
        now, state, texts = clock(), projection.state, written.texts
        minute = now - now % MINUTE
        version = minute, sum(state.positions.values()), texts
        if version == seen or not is_up_to_date():
            return
        outages = {target: found async for target, found in with_pauses(_find_all(state, minute)) if found}
        incidents = [
            incident
            for incident in (*texts.incidents, *texts.private_incidents)
            if (incident.resolved_at or NEVER) > minute - DAY
        ]
        news = (minute, outages, incidents) if outages or incidents else "nothing"
        if news != reported:
            try:
                report = await asyncio.to_thread(_describe, projection, replica, outages, incidents, now)
            except Unavailable:
                return
            if await support.call(PUT_OUTAGES, body=report.model_dump(mode="json")) is not None:
                raise PeerAway("support cannot read the report; run the same release of both services")
            ongoing = sum(one.ends_at is None for found in outages.values() for one in found)
            await asyncio.sleep(min(ongoing // _OUTAGES_PER_SECOND, _LONGEST_PAUSE_S))
        seen, reported = version, news

    await run_peer_queue("status.outages", send, lambda: None, lambda: asyncio.sleep(_LOOK_EVERY_S), _RETRY_S)


def _find_all(state: ProjectionState, now: int) -> Iterator[tuple[str, list[Downtime]]]:
    for target, history in list(state.targets.items()):
        line = history.timeline
        if line.states and (line.states[-1] == "down" or line.changed_at[-1] > now - DAY):
            configured = state.configured.get(target)
            settings = configured.event if configured else state.declared.get(target)
            yield target, find_downtime(history, settings.interval_s * SECOND if settings else 0, now)


def find_downtime(history: TargetHistory, interval_ms: int, now: int) -> list[Downtime]:
    """The outages that probes measured in the day before `now` (ms), for a target probed every `interval_ms`.
    Their `spans` leave out gaps in the measurements. Corrections and imports are ignored."""
    lead_ms, planned = min(interval_ms, MAX_UNNOTICED_MS), maintenance_spans(history.timeline)
    found = []
    for outage in outages_since(history, now - DAY, now + _TRUSTED_MS):
        spans = [
            span
            for start, end in outage.down_spans
            if end > now - DAY
            # A target that went down in a maintenance was not down before it.
            for span in subtract(
                [(start if clip(planned, start, start + 1) else start - lead_ms, end)], planned
            )
        ]
        found += [Downtime(starts_at=outage.starts_at, ends_at=outage.ends_at, spans=spans)] if spans else []
    return found[-_MAX_OUTAGES:]


def _describe(
    projection: PageProjection,
    replica: JournalReplica,
    outages: Mapping[str, list[Downtime]],
    incidents: Sequence[Incident],
    now: int,
) -> RecentOutages:
    """Builds the report for support, with the targets' names and the affected subscriptions. Raises
    Unavailable while customers' figures are not ready."""
    config, users = projection.config, defaultdict[str | None, list[str]](list)
    for affected in find_affected(replica, None, now, now) if outages or incidents else ():
        for target in (None, *affected.targets):  # None stands for "everything"
            users[target].append(affected.subscription)
    public = {target: one.name for one in reversed(config.components) for target in one.targets}
    targets = [
        DownTarget(
            names=in_every_language(
                public.get(target) or {"en": name_of_target(projection.state, target) or target}
            ),
            subscriptions=users[target],
            outages=found,
        )
        for target, found in outages.items()
        if users[target]
    ]
    described = [_describe_incident(config, incident, outages, users, now) for incident in incidents]
    return RecentOutages(since=now - DAY, targets=targets, incidents=described)


def _describe_incident(
    config: PageConfig,
    incident: Incident,
    outages: Mapping[str, list[Downtime]],
    users: Mapping[str | None, list[str]],
    now: int,
) -> RecentIncident:
    named = incident_targets(config, incident)
    own = [
        (target, outage.starts_at)
        for target, found in outages.items()
        for outage in found
        if belongs_to(incident, named, ComponentOutage("", target, outage.starts_at, outage.ends_at, 0))
    ]
    targets = {None} if named is None else named.union(target for target, _ in own)
    until = incident.resolved_at or now + _TRUSTED_MS
    if incident.impact == "none" and not own:  # a mere notice can stay open for weeks
        until = min(until, incident.opened_at + NEAR_MS)
    languages = LANGUAGES if config.url and not incident.is_private else ()
    about = TicketIncident(
        incident=incident.id,
        title=in_every_language(incident.title),
        url={language: f"{config.url}/{language}/incidents/{incident.id}/" for language in languages},
        opened_at=incident.opened_at,
    )
    return RecentIncident(
        about=about,
        subscriptions=sorted({subscription for target in targets for subscription in users.get(target, ())}),
        span=(tickets_since(incident, [start for _, start in own]), until),
    )
