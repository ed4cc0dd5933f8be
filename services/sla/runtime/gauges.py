"""Sets the gauges of the SLA service from the state of its projections, whenever Prometheus asks."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping
from typing import Any

from aiokafka import TopicPartition

from garant.time import DAY
from services.sla.projections.states.quorum import QuorumPolicy
from services.sla.projections.states.target_state import TargetState
from services.sla.runtime import metrics
from services.sla.runtime.partition_ownership import PartitionOwnership
from services.sla.runtime.sla_worker import SlaWorker
from services.sla.runtime.uptime_worker import UptimeWorker
from shared.runtime.metrics import end_offsets
from shared.settings import KafkaSettings

_TARGETS_EVERY_S = 10.0
"""The minimum time between two counts of the targets, because a count visits every target."""
_DIGEST_BYTES = 6
"""How many bytes of the journal's digest a gauge shows. A float holds this many bytes exactly."""


class GaugeUpdater:
    def __init__(self, uptime: UptimeWorker, sla: SlaWorker, settings: KafkaSettings) -> None:
        self._uptime = uptime
        self._sla = sla
        self._settings = settings
        self._targets_counted_at = float("-inf")
        for ownership in (uptime.ownership, sla.ownership):
            expected = settings.partitions(ownership.topic)
            metrics.PROJECTION_EXPECTED.labels(ownership.name).set(expected)

    async def update(self) -> None:
        """Sets every gauge to its current value. Waits for the broker for 2 s at most."""
        owned: tuple[PartitionOwnership[Any], ...] = self._uptime.ownership, self._sla.ownership
        writer_lags, ends = await asyncio.gather(
            self._sla.writer.lag(), asyncio.gather(*(end_offsets(each.subscriber.consumer) for each in owned))
        )
        for gauge in (metrics.PROJECTION_POSITION, metrics.PROJECTION_LAG, metrics.PROJECTION_AGE):
            gauge.clear()  # another instance may own a partition now
        for ownership, ends_of_topic in zip(owned, ends, strict=True):
            self._update_projection(ownership, ends_of_topic)
        self._update_journal(writer_lags)
        if time.monotonic() - self._targets_counted_at >= _TARGETS_EVERY_S:
            self._targets_counted_at = time.monotonic()
            update_target_gauges([each.states for each in self._uptime.partitions.values()], time.time())

    def _update_projection(
        self, ownership: PartitionOwnership[Any], ends: Mapping[TopicPartition, int]
    ) -> None:
        name, topic = ownership.name, self._settings.topic(ownership.topic)
        metrics.PROJECTION_PARTITIONS.labels(name).set(len(ownership.partitions))
        metrics.PROJECTION_STALLED.labels(name).set(time.monotonic() - ownership.last_progress)
        for number, partition in ownership.partitions.items():
            metrics.PROJECTION_POSITION.labels(name, number).set(partition.position)
            end = ends.get(TopicPartition(topic, number))
            if end is not None:
                lag = max(0, end - partition.position - 1)
                applied_at = ownership.last_applied_at.get(number, time.time())
                metrics.PROJECTION_LAG.labels(name, number).set(lag)
                metrics.PROJECTION_AGE.labels(name, number).set(
                    max(0.0, time.time() - applied_at) if lag else 0.0
                )

    def _update_journal(self, writer_lags: Mapping[int, Mapping[str, int]]) -> None:
        for gauge in (metrics.POSITION, metrics.DIGEST, metrics.NEXT_DUE, metrics.WRITER_LAG):
            gauge.clear()
        metrics.WRITERS.set(len(writer_lags))
        for number, partition in self._sla.partitions.items():
            history = partition.snapshot.history
            metrics.POSITION.labels(number).set(history.position)
            metrics.DIGEST.labels(number).set(int.from_bytes(history.digest[:_DIGEST_BYTES], "big"))
            if (due := partition.next_due) is not None:
                metrics.NEXT_DUE.labels(number).set(due / 1_000)
            for topic, records in writer_lags.get(number, {}).items():
                metrics.WRITER_LAG.labels(number, topic).set(records)


def update_target_gauges(partitions: list[dict[str, TargetState]], now_s: float) -> None:
    """Sets the gauges that sum over all targets, as of the time `now_s` (s).

    A target without any report for a day is treated as removed, and does not count as undecided or silent.
    """
    by_state = dict.fromkeys(("up", "down", "unmeasured"), 0)
    policies: set[QuorumPolicy] = set()
    silent: dict[str, int] = {}
    undecided, oldest = 0, now_s * 1_000
    removed_before = now_s * 1_000 - DAY
    for states in partitions:
        for state in states.values():
            by_state[state.status.state] += 1
            policies.add(state.policy)
            if state.undecided is None and not state.given_up:
                continue
            if state.last_report_at < removed_before:
                continue
            if state.undecided is not None:
                undecided += len(state.undecided)
                oldest = min(oldest, state.undecided[0].slot)
            for location in _silent_locations(state):
                silent[location] = silent.get(location, 0) + 1
    for name, number in by_state.items():
        metrics.TARGETS.labels(name).set(number)
    metrics.UNDECIDED.set(undecided)
    metrics.OLDEST_UNDECIDED.set(now_s - oldest / 1_000)
    metrics.SILENT.clear()
    for location in {name for policy in policies for name in policy.locations}:
        metrics.SILENT.labels(location).set(silent.get(location, 0))


def _silent_locations(state: TargetState) -> list[str]:
    """Returns the locations that have been silent for too long on every check of the target."""
    locations = state.policy.locations
    voters_of_first = sum(1 << row * len(locations) for row in range(len(state.policy.checks)))
    return [
        location
        for number, location in enumerate(locations)
        if state.given_up & voters_of_first << number == voters_of_first << number
    ]
