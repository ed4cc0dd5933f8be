"""Follows each target's latest probe results from every location, so staff can see if a server responds now.

Only the last minutes of `probe.results` are read, and nothing is saved. The states derived from the results
are on `uptime.changes`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping

import structlog
from aiokafka import AIOKafkaConsumer, TopicPartition
from msgspec import Struct

from garant.errors import OperatorError
from garant.events import ProbeOutcome, ProbeResults, TargetDeclared
from garant.events.codec import Undecodable, decode_probe_event
from garant.time import MINUTE
from services.sla.projections.states.uptime_projection import MAX_CLOCK_AHEAD
from shared.clock import Clock
from shared.kafka.idle_fetches import LONG_WAIT_MS
from shared.kafka.permissions import explain_error
from shared.kafka.reconnect import Reconnector
from shared.kafka.topic_reader import KafkaRecord, RecordsUnreadable, follow_partitions, list_partitions
from shared.locations.monitors import NO_OUTAGE_REPORTED
from shared.settings import KafkaSettings
from shared.targets.checks import TRIAL_PREFIX
from shared.targets.reference_hosts import OWN_REFERENCES_HEADER
from shared.topics import PROBE_RESULTS

log = structlog.get_logger()

_READ_BACK_MS = 10 * MINUTE
"""How far back in `probe.results` a new process starts to read."""
_TRIAL_KEPT_MS = 10 * MINUTE
_RECORDS_AT_ONCE = 20
"""The most records per fetch. It is small so that HTTP requests are answered between fetches."""
_RETRY_S = 2.0
LONG_RUN_MS = 5 * MINUTE
_RUNS_KEPT = 20


class Run(Struct, frozen=True, gc=False):
    """Consecutive results with the same outcome, from the slot `first` to the slot `last`. The last result
    was read at `read_at`, which is hours later if the agent was cut off."""

    outcome: ProbeOutcome
    first: int
    last: int
    read_at: int


class LatestResult(Struct, frozen=True, gc=False):
    """The result of one check from one location. `slot` is the probe's scheduled time (ms). `runs` has the
    current run, after the most recent runs that lasted at least `LONG_RUN_MS`."""

    slot: int
    outcome: ProbeOutcome
    rtt_us: int | None
    error: str | None
    runs: tuple[Run, ...] = ()


Results = Mapping[tuple[str, str], LatestResult]
"""A target's latest results, keyed by location and check."""


class LatestResults:
    """Consumes `probe.results`, and keeps each target's latest results in memory. Times are in ms.

    `locations` maps each location to its latest slot (scheduled probe time). `last_slots` does so for
    targets, except slots that the SLA service ignores. Results were read without a gap since `read_from`.
    `is_read` is False until this process has caught up. `on_declared` gets each target that an agent
    declares. `interval_of` returns a target's probe interval.
    """

    def __init__(
        self,
        kafka: KafkaSettings,
        clock: Clock,
        on_declared: Callable[[TargetDeclared], None],
        interval_of: Callable[[str], int] = lambda _: 0,
    ) -> None:
        self._kafka, self._clock, self._on_declared, self._interval_of = (
            kafka,
            clock,
            on_declared,
            interval_of,
        )
        self._results: dict[str, dict[tuple[str, str], LatestResult]] = {}
        self._removed: dict[str, int] = {}
        self.locations: dict[str, int] = {}
        self.last_slots: dict[str, int] = {}
        self.has_own_references: dict[str, bool] = {}
        """For each location, whether the file of its agent is known to name reference hosts."""
        self.read_from, self.is_read = 0, False

    def of(self, target: str) -> Results:
        """The latest results of a target. For a test run of its checks, prefix the id with TRIAL_PREFIX."""
        return self._results.get(target, {})

    def forget(self, target: str) -> None:
        """Forgets a removed target, and ignores any further results for it during the next minute."""
        for name in (target, TRIAL_PREFIX + target):
            self._results.pop(name, None)
            self.last_slots.pop(name, None)
        self._removed[target] = self._clock() + MINUTE

    async def run(self) -> None:
        """Consumes results until the task is cancelled. While Kafka is down, the last results are kept."""
        await Reconnector(self._kafka, _RETRY_S).run(self._consume, self._log_failure)

    def _log_failure(self, error: Exception) -> None:
        if isinstance(error, RecordsUnreadable):
            log.error("status.results.unreadable", reason=str(error))
        else:
            log.debug("status.results.away", reason=str(explain_error(self._kafka, error)))

    async def _consume(self) -> None:
        async with follow_partitions(self._kafka, "garant-status-results") as reader:
            starts, ends = await self._find_offsets(reader.consumer)
            reader.assign(starts)
            while True:
                self.is_read = all(reader.positions[one] >= end for one, end in ends.items())
                for record in await reader.fetch(LONG_WAIT_MS, max_records=_RECORDS_AT_ONCE):
                    self._apply(record)
                    await asyncio.sleep(0)

    async def _find_offsets(self, consumer: AIOKafkaConsumer) -> tuple[dict[TopicPartition, int], ...]:
        """Returns the start and end offsets by partition. Raises OperatorError if the topic is missing."""
        partitions = await list_partitions(consumer, [self._kafka.topic(PROBE_RESULTS)])
        if not partitions:
            raise OperatorError(f"topic {self._kafka.topic(PROBE_RESULTS)} does not exist yet")
        ends = await consumer.end_offsets(partitions)
        self.read_from = self._clock() - _READ_BACK_MS
        recent = await consumer.offsets_for_times(dict.fromkeys(partitions, self.read_from))
        return {one: first.offset if (first := recent.get(one)) else end for one, end in ends.items()}, ends

    def _apply(self, record: KafkaRecord) -> None:
        try:
            event = decode_probe_event(record.value or b"")
        except Undecodable:
            return  # the SLA service reports it
        if isinstance(event, TargetDeclared):
            self._on_declared(event)
            return
        location, slot, now = event.location, int(event.slot), self._clock()
        self.has_own_references[location] = OWN_REFERENCES_HEADER in dict(record.headers)
        counts = slot <= record.timestamp + MAX_CLOCK_AHEAD
        # A reconnected agent reports old slots. Keep the later slot, unless it came from a wrong clock.
        plausible_until = now + MAX_CLOCK_AHEAD
        if not slot < self.locations.get(location, 0) <= plausible_until:
            self.locations[location] = slot
        for one in event.results if isinstance(event, ProbeResults) else (event,):
            if one.target not in self._results and one.target.startswith(TRIAL_PREFIX):
                self._forget_trials(slot)
            if slot <= self._removed.get(one.target, 0):
                continue
            if counts and slot > self.last_slots.get(one.target, 0):
                self.last_slots[one.target] = slot
            found = self._results.setdefault(one.target, {})
            before = found.get((location, one.check))
            if before is None or not slot < before.slot <= plausible_until:
                runs = before.runs if before else ()
                # An agent's "unknown" says nothing about the target, but a monitor's ends its alert.
                if one.outcome != "unknown" or (one.error or "").startswith(NO_OUTAGE_REPORTED):
                    runs = _add_run(runs, Run(one.outcome, slot, slot, now), self._interval_of(one.target))
                found[location, one.check] = LatestResult(slot, one.outcome, one.rtt_us, one.error, runs)

    def _forget_trials(self, now: int) -> None:
        for name in [name for name in self._results if name.startswith(TRIAL_PREFIX)]:
            if max(one.slot for one in self._results[name].values()) < now - _TRIAL_KEPT_MS:
                del self._results[name]
                self.last_slots.pop(name, None)


def _add_run(runs: tuple[Run, ...], new: Run, interval: int) -> tuple[Run, ...]:
    """Returns `runs` with `new`, which continues the last run unless it differs or follows a long silence."""
    if not runs:  # Presume that unread results were up too, because others' failures can arrive late.
        return (Run("up", 0, new.last, new.read_at) if new.outcome == "up" else new,)
    run = runs[-1]
    if run.outcome == new.outcome and 0 <= new.first - run.last <= _READ_BACK_MS + interval:
        return *runs[:-1], Run(run.outcome, run.first, new.last, new.read_at)
    return *(runs if run.last - run.first >= LONG_RUN_MS else runs[:-1])[-_RUNS_KEPT:], new


def find_ahead(last_slots: Mapping[str, int], known: Mapping[str, int], now: int) -> dict[str, int]:
    """Finds targets probed with a wrong clock: their last slot (ms) is over 10 minutes ahead of `now`.
    Returns these slots by target. Entries of the previous result, `known`, stay until their slot is
    reached."""
    waiting = {target: slot for target, slot in known.items() if slot > now}
    return waiting | {target: slot for target, slot in last_slots.items() if slot > now + MAX_CLOCK_AHEAD}
