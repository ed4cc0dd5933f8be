"""Publishes what agents and third-party monitors report. Turns monitors' alerts into a vote in each slot."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import dataclass

import structlog
from aiokafka.errors import KafkaError
from msgspec.structs import replace

from garant.errors import InvalidRequest, OperatorError, Unavailable
from garant.events import CheckOutcome, LocationConfigured, LocationEvent, LocationHeard, MonitorReported
from garant.time import MINUTE, SECOND, Instant, format_instant
from services.probe.checks.check_result import SlotResults
from services.probe.receiver.assignments import MAX_CLOCK_ERROR_MS, Assignments, declare_target
from services.probe.results.publisher import Publisher
from services.probe.results.records import WaitingEvent
from services.probe.schedule import MAX_SETBACK_MS, Schedule, SlotClock
from shared.clock import Clock
from shared.kafka.permissions import explain_error
from shared.kafka.reconnect import Reconnector
from shared.kafka.whole_topic import follow_whole_topic
from shared.locations import monitors
from shared.locations.formats import FORMATS
from shared.locations.heard import HeardLocations
from shared.locations.monitors import MAX_ALERTS
from shared.locations.protocol import Assignment, CheckIn, SentSlot
from shared.settings import KafkaSettings
from shared.topics import PROBE_TARGETS

log = structlog.get_logger()

_CLIENT = "garant-receiver"
_KAFKA_WITHIN_S, _RETRY_S = 10.0, 2.0
_NOTE_AGENT_EVERY_MS = 30 * SECOND


@dataclass(eq=False)
class _Call:
    """A monitor's call that waits to be stored. `refusal` is set if the call turns out to be invalid."""

    reports: Sequence[monitors.Report] | None
    refusal: InvalidRequest | None = None


def _apply_reports(
    known: Mapping[str, MonitorReported], location: LocationConfigured, call: _Call, now: int
) -> dict[str, MonitorReported]:
    """Returns the alerts that `call` changes or adds to `known`, by id. Raises InvalidRequest."""
    changed: dict[str, MonitorReported] = {}
    for report in call.reports or ():
        if report.at is not None and report.at > now + MAX_SETBACK_MS:
            at = format_instant(report.at)
            raise InvalidRequest(f"The time {at} is in the future. Check the monitor's clock and zone.")
        before = changed.get(report.alert_id) or known.get(report.alert_id)
        if (after := monitors.add_report(before, location, report, now)) is not before:
            changed[after.alert] = after
    is_full = len(known) + sum(alert not in known for alert in changed) > MAX_ALERTS
    if is_full and sum(monitors.is_down(one, location) for one in {**known, **changed}.values()) > MAX_ALERTS:
        raise InvalidRequest(f"Over {MAX_ALERTS:,} alerts are firing. Send only those about outages.")
    return changed


class Intake:
    """Turns the calls of agents and monitors into Kafka records. Each method that handles a call returns once
    Kafka has stored the records, and otherwise raises Unavailable."""

    def __init__(self, kafka: KafkaSettings, clock: Clock) -> None:
        self._kafka, self._clock = kafka, clock
        self._reconnector = Reconnector(kafka, _RETRY_S, lambda why: log.warning("targets.away", reason=why))
        self._publisher, self._turn = Publisher(kafka, ""), asyncio.Lock()
        self._is_read, self._write_problem = False, ""
        self._results_at: dict[str, Instant] = {}
        self._waiting: defaultdict[str, dict[_Call, None]] = defaultdict(dict)
        """By location, the calls that Kafka does not have yet, in the order of their arrival."""
        self.assignments, self.heard = Assignments(), HeardLocations(kafka, _CLIENT)

    def read_problem(self) -> str:
        """Returns why the locations and their reports cannot be read from Kafka now, or "" if they can."""
        starting = "" if self._is_read and self.heard.is_read else "it is still reading from Kafka"
        return self._reconnector.problem or self.heard.problem or starting

    async def follow_targets(self) -> None:
        """Keeps `assignments` up to date from `probe.targets` until the task is cancelled."""

        async def follow() -> None:
            assignments = Assignments()
            async with aclosing(follow_whole_topic(self._kafka, PROBE_TARGETS, _CLIENT)) as batches:
                async for records in batches:
                    for one in records:
                        assignments.apply(one.offset, one.timestamp, one.key or b"", one.value or b"")
                    self.assignments, self._is_read = assignments, True
                    self._reconnector.recovered()

        await self._reconnector.run(follow)

    async def check_in(self, location: LocationConfigured, call: CheckIn) -> Assignment:
        """Records an agent's check-in, and returns the targets that it has to probe."""
        now, name, before = Instant(self._clock()), location.location, self.heard.last_call(location)
        problem = None
        if abs(call.clock - now) > MAX_CLOCK_ERROR_MS:
            side = "ahead of" if call.clock > now else "behind"
            problem = f"The agent's clock is over a minute {side} the server's. Synchronise both with NTP."
        before = before or LocationHeard(name)
        conditions = before.conditions if call.conditions is None else call.conditions
        reported_at = self._results_at.get(name, before.reported_at)
        heard = LocationHeard(name, now, reported_at, problem, now if problem else None, conditions)
        is_due = not 0 <= now - (before.at or 0) < _NOTE_AGENT_EVERY_MS
        if is_due or call.conditions is not None or problem != before.problem:
            async with self._publishing():
                await self._note(heard)
        return self.assignments.answer_check_in(name, call.version, now)

    async def take_results(self, location: LocationConfigured, slots: Iterable[SentSlot]) -> int:
        """Publishes the results that the agent was asked for, and returns their number."""
        now, name = self._clock(), location.location
        own = [SlotResults(one.slot, self.assignments.keep_own(name, one, now)) for one in slots]
        if any(one.results for one in own):
            await self._publish([(name, one) for one in own if one.results])
            self._results_at[name] = Instant(now)
        return sum(len(one.results) for one in own)

    async def take_call(
        self, location: LocationConfigured, reports: Sequence[monitors.Report] | None
    ) -> None:
        """Stores a monitor's `reports`, or a heartbeat if they are None. Raises InvalidRequest."""
        call, waiting = _Call(reports), self._waiting[location.location]
        waiting[call] = None
        try:
            async with self._publishing():
                # All waiting calls are stored together: one by one, a mass recovery would time out.
                if call in waiting:
                    await self._store_calls(location, calls := list(waiting))
                    for one in calls:
                        waiting.pop(one, None)
        finally:
            waiting.pop(call, None)
        if call.refusal:
            raise call.refusal

    async def note_refusal(self, location: LocationConfigured, problem: str) -> None:
        """Records for staff why a monitor's call was refused, since most monitors do not show the error."""
        now, before = Instant(self._clock()), self.heard.last_call(location)
        if before is None or before.problem != problem or abs(now - (before.problem_at or 0)) > MINUTE:
            async with self._publishing():
                heard = self.heard.last_call(location) or LocationHeard(location.location)
                await self._note(replace(heard, problem=problem[:1_000], problem_at=now))

    async def _store_calls(self, location: LocationConfigured, calls: Iterable[_Call]) -> None:
        known, changed = self.heard.alerts(location), dict[str, MonitorReported]()
        heard = self.heard.last_call(location) or LocationHeard(location.location)
        for call in calls:
            now, call.refusal = Instant(self._clock()), None
            try:
                changed |= (alerts := _apply_reports(known, location, call, now))
                known |= alerts
                heard = replace(heard, at=now, reported_at=heard.reported_at if call.reports is None else now)
            except InvalidRequest as error:
                call.refusal = error
        targets = self.assignments.targets_of(location.location)
        oldest = monitors.choose_alerts_to_forget(known.values(), location, targets)
        events: list[LocationEvent] = [*changed.values(), heard]
        await self._publisher.send_location_events(events, removed=oldest)
        for event in events:
            self.heard.apply(event)
        for alert in oldest:
            self.heard.forget(alert.location, alert.alert)

    async def _note(self, heard: LocationHeard) -> None:
        await self._publisher.send_location_events([heard])
        self.heard.apply(heard)

    async def vote_for_monitors(self) -> None:
        """Publishes each monitor's up, down or unknown votes in every slot, until the task is cancelled.
        Votes that Kafka fails to store are dropped, not retried. They may be wrong, because the receiver also
        refuses the monitors' reports while Kafka is failing."""
        clock = SlotClock(lambda: self._clock() / SECOND)
        schedule = Schedule(set(), clock.now_ms())
        while True:
            if clock.reanchor() < -MAX_SETBACK_MS:
                schedule = Schedule(set(), clock.now_ms())
            voting = [one for one in self.assignments.locations.values() if one.monitor in FORMATS]
            targets = (one for each in voting for one in self.assignments.targets_of(each.location).values())
            schedule.restart({one.interval_s * SECOND for one in targets}, clock.now_ms())
            await asyncio.sleep(clock.until((clock.now_ms() // SECOND + 1) * SECOND))
            slots = sorted(schedule.due(clock.now_ms()))
            alerts = {one.location: self._match_open_alerts(one) for one in voting} if slots else {}
            reported = {target for _, matched in alerts.values() for target in matched.values()}
            votes = [
                (location.location, SlotResults(Instant(due.slot_ms), results))
                for due in slots
                for location in voting
                if (
                    results := tuple(
                        self._list_votes(location, due.interval_ms, *alerts[location.location], reported)
                    )
                )
            ]
            if (votes or self.assignments.undeclared) and not self.read_problem():
                with suppress(Unavailable):  # `_publishing` has logged the error
                    await self._publish(votes)

    def _match_open_alerts(
        self, location: LocationConfigured
    ) -> tuple[list[MonitorReported], dict[str, str]]:
        """The monitor's alerts that have not ended, and the target of each alert's name that has one."""
        alerts = [one for one in self.heard.alerts(location).values() if monitors.is_down(one, location)]
        targets = self.assignments.targets_of(location.location)
        return alerts, monitors.match_names((one.name for one in alerts), location, targets)

    def _list_votes(
        self,
        location: LocationConfigured,
        interval_ms: int,
        alerts: list[MonitorReported],
        matched: dict[str, str],
        reported: set[str],
    ) -> Iterator[CheckOutcome]:
        """Yields the monitor's votes. `alerts` and `matched` come from `_match_open_alerts`, and `reported`
        has the targets about which any monitor has an open alert."""
        targets, product = (
            self.assignments.targets_of(location.location),
            FORMATS[location.monitor or ""].product,
        )
        firing = (one for one in alerts if not monitors.has_expired(one, location, self._clock()))
        down = {matched.get(one.name) for one in firing}
        expired = set(matched.values()) - down
        silence = monitors.explain_silence(location, self.heard.last_call(location), self._clock())
        for name, target in targets.items():
            if target.interval_s * SECOND == interval_ms:
                has_agents = bool(monitors.without_monitors(self.assignments.locations, target.locations))
                unknown = monitors.REPEATS_STOPPED if name in expired else silence
                outcome, error = monitors.vote(
                    location,
                    product,
                    unknown,
                    has_outage=name in down,
                    has_agents=has_agents,
                    is_alone=len(target.locations) == 1,
                    is_reported=name in reported,
                )
                required = (one.check for one in target.checks if one.required)
                yield from (CheckOutcome(name, check, outcome, None, error) for check in required)

    async def _publish(self, results: Sequence[tuple[str, SlotResults]]) -> None:
        """Publishes (location, results) pairs, preceded by the target declarations that they need."""
        async with self._publishing():
            undeclared = self.assignments.undeclared
            due = list(undeclared.values())
            events: list[tuple[str, WaitingEvent]] = [
                ("receiver", declare_target(one, self._clock())) for one in due
            ]
            await self._publisher.send_events([*events, *results])
            for one in due:
                if undeclared.get(one.target) is one:
                    del undeclared[one.target]

    @asynccontextmanager
    async def _publishing(self) -> AsyncIterator[None]:
        """Holds the lock for publishing, so that records stay in order. Raises Unavailable if Kafka fails."""
        try:
            async with asyncio.timeout(_KAFKA_WITHIN_S), self._turn:
                yield
        except (KafkaError, OperatorError, OSError, TimeoutError) as error:
            problem = str(explain_error(self._kafka, error)) or type(error).__name__
            if problem != self._write_problem:
                log.error("receiver.kafka_away", reason=problem)
            self._write_problem = problem
            raise Unavailable(problem) from error
        self._write_problem = ""

    async def close(self) -> None:
        await self._publisher.stop()
