"""The agent's loop: it starts each check at its scheduled time (its slot), and publishes the results in
order.

Results are published together as soon as no check is in flight. While slow checks are still running, the
finished results are published once a second.

The results of one check at one location come in the order of their slots, because a check never runs twice at
the same time. If a run has not ended when its next slot comes, that slot is missed, and counted.
"""

from __future__ import annotations

import asyncio
import gc
import sys
import time
from collections import deque
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import structlog

from garant.events import CheckOutcome
from garant.time import DAY, SECOND, Instant
from services.probe.check_runner import CheckRunner, Probe, probes_of, reference_probes
from services.probe.checks.check_result import OUT_OF_TIME, CheckResult, SlotResults
from services.probe.checks.tcp import Connect
from services.probe.checks.web.config import Http
from services.probe.configuration.agents_file import Configuration, Target
from services.probe.configuration.configured_targets import keep, read_kept
from services.probe.metrics import Metrics
from services.probe.prometheus.reader import PrometheusReader
from services.probe.results.check_notices import CheckNotices
from services.probe.results.references import FailureReview, judge_round, update_reached
from services.probe.schedule import MAX_SETBACK_MS, Schedule, SlotClock, max_delay_ms

log = structlog.get_logger()

_LEAD_S = 0.03
"""Sockets are opened this long before their slot, so that at the slot they only have to connect."""
_MAX_LEAD_S = 0.15
_SMALL_BURST_S = 0.012
_MAX_EARLY_S = 0.018
_EARLY_SHARE = 0.8
_MEASURED_BURST = 50
"""Only bursts of at least this many connects update the estimate of how long a connect takes to start."""
_MAX_SLEEP_S = 1.0
"""The loop wakes at least this often, to follow the wall clock and to show that it is alive."""
_PUBLISH_AT_MS = 900
"""At this millisecond of each second, finished results are published even if other checks still run. The time
is chosen so that publishing happens just before the next slot needs the processor."""
_STALL_S = 0.05
_STOP_WITHIN_S = 6.0
"""The checks in flight have this long to end when the agent stops."""
_BURST = 1_000
"""How many connects are started without yielding to the event loop, to keep them close to their slot."""


class Run(NamedTuple):
    probe: Probe
    slot_ms: int


class Agent:
    """Probes the targets of one location, and hands the results to `publish`, in order. The file
    `reached_path` lists the reference hosts that have answered, for a restart while the network is down."""

    def __init__(
        self,
        configuration: Configuration,
        location: str,
        publish: Callable[[SlotResults], None],
        metrics: Metrics,
        clock: SlotClock | None = None,
        reached_path: Path | None = None,
    ) -> None:
        self.last_round_at = time.monotonic()
        """When the loop last began an iteration (monotonic seconds)."""
        self.location = location
        self._publish = publish
        self._metrics = metrics
        self._clock = clock or SlotClock()
        self._outcomes = {name: metrics.results.labels(name) for name in ("up", "down", "unknown")}
        self._missed_busy = metrics.missed.labels("busy")
        self._missed_late = metrics.missed.labels("late")
        self._runner = CheckRunner(configuration.allow, PrometheusReader(metrics.observe_query))
        self._review: FailureReview[Run] = FailureReview(self._add_result, active=False)
        self._notices = CheckNotices(metrics)
        self._results: dict[int, list[CheckOutcome]] = {}
        """The results that wait to be published, by slot (ms)."""
        self._probes: dict[int, list[Probe]] = {}
        """This location's probes, grouped by their interval (ms)."""
        self._checks: set[tuple[str, str]] = set()
        """The target and check name of every probe in `_probes`."""
        self._schedule = Schedule(set(), self._clock.now_ms())
        self._running = 0
        self._starting = False
        """Whether some checks of a slot still have to be started."""
        self._busy: set[tuple[str, str]] = set()
        """The checks that run or wait for their turn."""
        self._waiting: deque[Run] = deque()
        self._tasks: set[asyncio.Task[None]] = set()
        self._stalls: deque[tuple[float, float]] = deque(maxlen=32)
        self._is_watching = False
        self._connect_s = 20e-6
        self._warned: dict[tuple[str, str], int] = {}
        self.expiring: dict[tuple[str, str], int | None] = {}
        """The expiry time (ms) of each certificate that ends within its check's `certificate_days`, by target
        and check. The value is None while an HTTPS check has not yet seen a certificate."""
        self._network_gone, self._reached_path = False, reached_path
        self._stopping = asyncio.Event()
        self._idle = asyncio.Event()
        self.configure(configuration)

    def configure(self, configuration: Configuration) -> None:
        """Uses `configuration` from the next slots on; the checks in flight are not affected."""
        self.configuration = configuration
        self._reads_prometheus = configuration.prometheus_at(self.location) is not None
        # Results read from Prometheus do not depend on this agent's network, and need no socket per check.
        references = [] if self._reads_prometheus else reference_probes(configuration)
        self._references = {f"{probe.host} {probe.check}": (is_name, probe) for is_name, probe in references}
        self._review.active = bool(references)
        self._concurrency = sys.maxsize if self._reads_prometheus else configuration.concurrency
        self._runner.resolver.allow = frozenset(configuration.allow)
        probes = probes_of(configuration, self.location)
        self._runner.prometheus.keep_only({one.key: one.prometheus for one in probes if one.prometheus})
        self._probes = {}
        for probe in probes:
            self._probes.setdefault(probe.interval_ms, []).append(probe)
        before, self._checks = self._checks, {probe.key for probe in probes}
        for key in before - self._checks:
            self._metrics.certificate_ends.remove(*key)
            self.expiring.pop(key, None)
        new = (one for one in probes if one.key not in before and not one.prometheus)
        self.expiring |= {one.key: None for one in new if one.config.kind == "https"}
        self._notices.forget(before - self._checks)
        self._schedule.restart(set(self._probes), self._clock.now_ms())

    @property
    def running(self) -> int:
        return self._running

    @property
    def prometheus_status(self) -> str | None:
        """Whether this location's Prometheus answers, or why not. None if the agent probes by itself."""
        return self._runner.prometheus.status if self._reads_prometheus else None

    async def run(self) -> None:
        """Probes until `stop` is called, and then until the checks in flight have ended."""
        # Freeze the objects that exist now, so that the garbage collector does not walk them during a burst.
        gc.collect()
        gc.freeze()
        work = (self._check_references(), self._publish_each_second())
        helpers = [asyncio.create_task(one) for one in work]
        try:
            while not self._stopping.is_set():
                await self._run_next_slot()
        finally:
            self._waiting.clear()
            if self._running:
                await asyncio.wait({asyncio.ensure_future(self._idle.wait())}, timeout=_STOP_WITHIN_S)
            for task in (*helpers, *self._tasks):
                task.cancel()
            self._review.flush()
            self.publish_results()
            self._runner.close()

    def stop(self) -> None:
        """Makes `run` return."""
        self._stopping.set()

    @property
    def has_probes(self) -> bool:
        return bool(self._probes)

    def publish_presence(self) -> None:
        """Publishes a slot without results, to show that an agent is running at this location."""
        self._publish(SlotResults(Instant(int(self._clock.now_ms())), ()))

    async def try_target(self, name: str, target: Target) -> None:
        """Runs every check of `target` once, now, and publishes the results under `name`."""
        configuration = self.configuration.model_copy(update={"targets": (target,)})
        probes = probes_of(configuration, self.location)
        slot = Instant(int(self._clock.now_ms()))
        results = await asyncio.gather(*(self._runner.check(probe, slot) for probe in probes))
        outcomes = [
            _outcome_of(name, probe.check, result) for probe, result in zip(probes, results, strict=True)
        ]
        self._publish(SlotResults(slot, tuple(outcomes)))

    def publish_results(self) -> None:
        """Publishes the results collected so far, the oldest slot first."""
        ended, self._results = self._results, {}
        for slot_ms, results in sorted(ended.items()):
            in_order = tuple(sorted(results, key=lambda result: (result.target, result.check)))
            self._publish(SlotResults(Instant(slot_ms), in_order))

    def _publish_if_idle(self) -> None:
        if not (self._running or self._starting or self._review.waiting):
            self.publish_results()

    async def _publish_each_second(self) -> None:
        while True:
            this_second_ms = (self._clock.now_ms() - _PUBLISH_AT_MS) // SECOND * SECOND
            await asyncio.sleep(self._clock.until(this_second_ms + SECOND + _PUBLISH_AT_MS))
            self.publish_results()

    async def _run_next_slot(self) -> None:
        """Waits for the next slot and starts its checks. If no slot is near, only sleeps for a second."""
        self.last_round_at = time.monotonic()
        drift_ms = self._clock.reanchor()
        self._metrics.wall_drift.set(drift_ms / 1_000)
        if drift_ms < -MAX_SETBACK_MS:
            log.warning("clock.set_back", seconds=round(-drift_ms / 1_000))
            self._schedule = Schedule(set(self._probes), self._clock.now_ms())
        slot = self._schedule.next_slot_ms
        wait_s = _MAX_SLEEP_S if slot is None else self._clock.until(slot)
        if slot is None or wait_s > _MAX_SLEEP_S:
            await self._sleep(_MAX_SLEEP_S)
            return
        intervals = self._schedule.upcoming()
        await self._sleep(wait_s - self._lead_s(intervals))
        prepared = self._prepare_connects(intervals, slot)
        await self._sleep(self._clock.until(slot) - self._early_s(len(prepared)))
        if self._stopping.is_set():
            for connect in prepared.values():
                connect.close()
            return
        now_ms = max(self._clock.now_ms(), float(slot))
        runs: list[Run] = []
        for due in self._schedule.due(now_ms):
            probes = self._probes.get(due.interval_ms, [])
            self._missed_late.inc(len(probes) * (due.missed + (not due.in_time)))
            if due.in_time:
                runs += [Run(probe, due.slot_ms) for probe in probes]
        await self._start(runs, prepared)

    def _lead_s(self, intervals: list[int]) -> float:
        checks = sum(len(self._probes.get(interval, ())) for interval in intervals)
        return min(_MAX_LEAD_S, _LEAD_S + checks * self._connect_s)

    def _early_s(self, connects: int) -> float:
        """Returns how many seconds before its slot a burst of connects should begin.

        A large burst begins early, so that no connect is more than 20 ms from its slot. A small burst, the
        usual case, begins at the slot.
        """
        takes_s = connects * self._connect_s
        return min(_MAX_EARLY_S, takes_s * _EARLY_SHARE) if takes_s > _SMALL_BURST_S else 0.0

    async def _sleep(self, seconds: float) -> None:
        if seconds <= 0:
            await asyncio.sleep(0)
            return
        try:
            async with asyncio.timeout(seconds):
                await self._stopping.wait()
        except TimeoutError:
            pass

    def _prepare_connects(self, intervals: list[int], slot_ms: int) -> dict[tuple[str, str], Connect]:
        room = self._concurrency - self._running
        prepared: dict[tuple[str, str], Connect] = {}
        for interval in intervals:
            for probe in self._probes.get(interval, ()):
                if probe.address is not None and probe.key not in self._busy and len(prepared) < room:
                    run = Run(probe, slot_ms)
                    prepared[probe.key] = Connect(probe.address, partial(self._ended, run))
        return prepared

    async def _start(self, runs: list[Run], prepared: dict[tuple[str, str], Connect]) -> None:
        """Starts the prepared connects, which take microseconds each, and then the other checks."""
        self._starting = True
        others: list[Run] = []
        burst: list[tuple[Run, Connect]] = []
        busy, pop_prepared = self._busy, prepared.pop
        for run in runs:
            key = run.probe.key
            if key in busy:
                self._missed_busy.inc()
                continue
            busy.add(key)
            connect = pop_prepared(key, None)
            if connect is None:
                others.append(run)
            else:
                burst.append((run, connect))
        for first in range(0, len(burst), _BURST):
            part = burst[first : first + _BURST]
            for _, connect in part:
                connect.start()
            self._watch_connects(part)
            await asyncio.sleep(0)
        for connect in prepared.values():
            connect.close()
        for number, run in enumerate(others):
            if number % 100 == 99:
                await asyncio.sleep(0)
            if self._running < self._concurrency:
                self._start_check(run)
            else:
                self._waiting.append(run)
        self._starting = False
        self._publish_if_idle()

    def _watch_connects(self, burst: list[tuple[Run, Connect]]) -> None:
        """Hands a burst of started connects to the TCP prober, and measures how late they started."""
        self._running += len(burst)
        self._watch_stalls()
        now_ms, now_ns = self._clock.now_ms(), time.monotonic_ns()
        if len(burst) >= _MEASURED_BURST:
            took_s = (burst[-1][1].started_ns - burst[0][1].started_ns) / 1e9
            self._connect_s += (took_s / len(burst) - self._connect_s) / 4
        by_timeout: dict[float, list[Connect]] = {}
        for run, connect in burst:
            self._observe_delay(now_ms - (now_ns - connect.started_ns) / 1e6 - run.slot_ms)
            by_timeout.setdefault(run.probe.timeout_s, []).append(connect)
        for timeout_s, connects in by_timeout.items():
            self._runner.tcp.watch(connects, timeout_s)

    def _start_check(self, run: Run) -> None:
        self._running += 1
        self._watch_stalls()
        self._observe_delay(self._clock.now_ms() - run.slot_ms)
        task = asyncio.create_task(self._check(run))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _check(self, run: Run) -> None:
        started = time.monotonic()
        try:
            result = await self._runner.check_slot(run.probe, run.slot_ms)
        except Exception:
            log.exception("check.crashed", target=run.probe.target, check=run.probe.check)
            result = CheckResult("unknown", error="agent: internal error")
        self._ended(run, result, started)

    def _observe_delay(self, delay_ms: float) -> None:
        self._metrics.start_delay.observe(abs(delay_ms) / 1_000)

    def _ended(self, run: Run, result: CheckResult, started: float) -> None:
        ended = time.monotonic()
        probe = run.probe
        self._busy.discard(probe.key)
        self._running -= 1
        if not self._running and self._stopping.is_set():
            self._idle.set()
        if result.error in OUT_OF_TIME and self._was_stalled(started, ended, probe.timeout_s):
            result = result._replace(outcome="unknown", error="agent: stalled")
        if result.certificate_ends is not None and probe.key in self._checks:  # the check may be gone
            self._note_certificate(probe, result.certificate_ends)
        self._review.add(run, result, started, ended)
        while self._waiting and self._running < self._concurrency:
            waiting = self._waiting.popleft()
            if self._clock.now_ms() - waiting.slot_ms <= max_delay_ms(waiting.probe.interval_ms):
                self._start_check(waiting)
            else:
                self._busy.discard(waiting.probe.key)
                self._missed_late.inc()
        self._publish_if_idle()

    def _add_result(self, run: Run, result: CheckResult) -> None:
        self._outcomes[result.outcome].inc()
        key = run.probe.key
        if key in self._checks:  # a new configuration may have removed the check
            self._notices.note(key, run.slot_ms, result)
        self._results.setdefault(run.slot_ms, []).append(_outcome_of(*key, result))

    def _note_certificate(self, probe: Probe, ends_ms: int) -> None:
        """Records a certificate's expiry in the metrics, and warns once a day if the expiry is near."""
        self._metrics.certificate_ends.labels(probe.target, probe.check).set(ends_ms / 1_000)
        days = probe.config.certificate_days if isinstance(probe.config, Http) else 0
        now_ms = int(self._clock.now_ms())
        if ends_ms - now_ms >= days * DAY:
            self.expiring.pop(probe.key, None)
            return
        self.expiring[probe.key] = ends_ms
        if now_ms - self._warned.get(probe.key, 0) >= DAY:
            self._warned[probe.key] = now_ms
            log.warning(
                "check.certificate_ends_soon",
                target=probe.target,
                check=probe.check,
                days=(ends_ms - now_ms) // DAY,
            )

    def _was_stalled(self, started: float, ended: float, timeout_s: float) -> bool:
        """Whether the agent's event loop was blocked for more than half of the check's timeout."""
        lost = sum(
            min(until, ended) - max(since, started) for since, until in self._stalls if until > started
        )
        return lost > timeout_s / 2

    def _watch_stalls(self) -> None:
        """Measures stalls of the event loop while checks are in flight. Other stalls are harmless."""
        if self._running and not self._is_watching:
            self._is_watching = True
            asyncio.get_running_loop().call_later(_STALL_S, self._note_stall, time.monotonic() + _STALL_S)

    def _note_stall(self, due: float) -> None:
        now, self._is_watching = time.monotonic(), False
        self._metrics.stall.observe(max(0.0, now - due))
        if now - due > _STALL_S:
            self._stalls.append((due, now))
        self._watch_stalls()

    async def _check_references(self) -> None:
        reached = set(read_kept(self._reached_path, str) if self._reached_path else ())
        missing = set[str]()
        while True:
            started, references = time.monotonic(), self._references
            checks = (self._runner.check(probe) for _, probe in references.values())
            results = dict(zip(references, await asyncio.gather(*checks), strict=True))
            before, reached = reached, update_reached(reached, results)
            answers = [(references[name][0], results[name]) for name in reached]
            current = judge_round(started, time.monotonic(), answers)
            if missing != (missing := references.keys() - reached) and missing:
                log.warning("references.never_reached", hosts=sorted(missing))
            self._metrics.reference_problem.set(current.network_gone or bool(missing))
            if current.network_gone != self._network_gone:
                self._network_gone = current.network_gone
                log.warning("references.changed", network_gone=current.network_gone)
            self._metrics.network_gone.set(current.network_gone)
            self._review.round_ended(current)
            self._publish_if_idle()
            if reached != before and self._reached_path:
                await keep(self._reached_path, sorted(reached))
            spent_s = time.monotonic() - started
            await asyncio.sleep(max(0.05, self.configuration.references.interval_s - spent_s))


def _outcome_of(target: str, check: str, result: CheckResult) -> CheckOutcome:
    """Converts a result for publishing. If the check is up but has a warning, the warning is sent in the
    `error` field. No projection reads that field of an up result."""
    return CheckOutcome(target, check, result.outcome, result.rtt_us, result.error or result.warning)
