"""Follows every partition of some topics from where the last run stopped, for as long as the process lives.

There is no consumer group: each instance reads all partitions for itself and writes nothing. If Kafka is
unreachable or a topic does not exist yet, the follower retries.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence

import structlog
from aiokafka import TopicPartition
from aiokafka.errors import KafkaConnectionError, KafkaError

from garant.errors import OperatorError
from garant.time import format_instant
from shared.clock import Clock
from shared.kafka.permissions import permission_missing
from shared.kafka.reconnect import Reconnector
from shared.kafka.topic_reader import KafkaRecord, TopicReader, follow_partitions, list_partitions
from shared.settings import KafkaSettings
from shared.topics import Topic

log = structlog.get_logger()

_CHECK_TIMEOUT_S = 5.0
_RECORDS_AT_ONCE = 500

Records = Sequence[tuple[Topic, KafkaRecord]]


class TopicReplaced(Exception):
    """The topic was deleted and created again since it was last read."""


class TopicFollower:
    """Reads all partitions of some topics. `caught_up` is True once all records that existed when Kafka was
    reached are handled. `problem` says why no records arrive, or is None. `reached_at` is when Kafka last
    answered (ms). `partitions` has each topic's number of partitions, once known. A partition without a
    position is read from its beginning, or with `from_end` from its end."""

    def __init__(
        self, kafka: KafkaSettings, client: str, topics: Sequence[Topic], clock: Clock, from_end: bool = False
    ) -> None:
        self.caught_up = False
        self.problem: str | None = None
        self.reached_at = 0
        self.partitions: dict[Topic, int] = {}
        self._kafka, self._client_id, self._clock, self._from_end = kafka, client, clock, from_end
        self._topics = {kafka.topic(topic): topic for topic in topics}
        self._positions: dict[str, int] = {}
        self._ends: dict[TopicPartition, int] = {}

    async def run(
        self,
        positions: dict[str, int],
        handle: Callable[[Records], None],
        on_progress: Callable[[], None],
        retry_s: float,
        check_every_s: float,
    ) -> None:
        """Passes records to `handle` until cancelled, starting at `positions` (by "topic/partition"), which
        it advances. Calls `on_progress` after each batch and each failure. Raises TopicReplaced."""
        self._positions = positions
        reconnector = Reconnector(self._kafka, retry_s)

        def note_failure(error: Exception) -> None:
            if isinstance(error, OperatorError):
                self._report_problem(str(error))
            elif isinstance(error, KafkaConnectionError):
                self._report_problem(f"No Kafka broker answered at {self._kafka.bootstrap}: {error}")
            else:
                self._report_problem(
                    f"Kafka at {self._kafka.bootstrap} does not answer: {reconnector.problem}"
                )
            on_progress()

        await reconnector.run(lambda: self._consume(handle, on_progress, check_every_s), note_failure)

    def forget(self) -> None:
        """Resets the follower's progress, so that it can be run again from other positions."""
        self.caught_up, self._positions, self._ends = False, {}, {}

    def has_read(self, ends: Mapping[TopicPartition, int]) -> bool:
        """Whether every record before `ends` is handled."""
        return all(self._position(partition) >= end for partition, end in ends.items())

    def has_caught_up_on(self, topic: Topic) -> bool:
        """Whether the follower has caught up on `topic`, even if it has not on the other topics."""
        ends = {one: end for one, end in self._ends.items() if self._topics[one.topic] is topic}
        return self.caught_up or (bool(ends) and self.has_read(ends))

    def _name(self, partition: TopicPartition) -> str:
        return f"{self._topics[partition.topic].name}/{partition.partition}"

    def _position(self, partition: TopicPartition) -> int:
        return self._positions.get(self._name(partition), 0)

    def _report_problem(self, why: str) -> None:
        if self.problem is None or why not in self.problem:
            log.warning("status.kafka.away", why=why, next="tries again; the page keeps what it knows")
            self.problem = f"{why} (since {format_instant(self._clock())})"

    def _report_reached(self) -> None:
        if self.problem is not None or not self.reached_at:
            log.info("status.kafka.reached", bootstrap=self._kafka.bootstrap, client=self._client_id)
        self.problem, self.reached_at = None, self._clock()

    async def _consume(
        self, handle: Callable[[Records], None], on_progress: Callable[[], None], check_every_s: float
    ) -> None:
        async with follow_partitions(self._kafka, self._client_id) as reader:
            # Avoid the blocking client: it waits for ever if the broker goes down during the request.
            self._ends = await self._end_offsets(reader)
            reader.assign({partition: self._position(partition) for partition in self._ends})
            # After a failure, report recovery only once the waiting records are read: they may be the cause.
            is_recovering = self.problem is not None
            if not is_recovering:
                self._report_reached()
            next_check = time.monotonic() + check_every_s
            while True:
                if (is_recovering or not self.caught_up) and self.has_read(self._ends):
                    self.caught_up, is_recovering = True, False
                    self._report_reached()
                on_progress()
                wait_s = max(0.0, next_check - time.monotonic()) if self.caught_up else 0.5
                batch = await reader.fetch(timeout_ms=int(wait_s * 1_000) + 1, max_records=_RECORDS_AT_ONCE)
                handle([(self._topics[record.topic], record) for record in batch])
                # Not the last record's offset: the marker of a transaction may come after it.
                self._positions.update({self._name(one): at for one, at in reader.positions.items() if at})
                await asyncio.sleep(0)  # requests are answered between batches
                if time.monotonic() >= next_check:
                    if await self._check_broker(reader) and not is_recovering:
                        self._report_reached()
                    next_check = time.monotonic() + check_every_s

    async def _check_broker(self, reader: TopicReader) -> bool:
        """Returns whether the broker answers. The reader itself would just wait in silence."""
        try:
            async with asyncio.timeout(_CHECK_TIMEOUT_S):
                ends = await reader.end_offsets()
        except KafkaError, OSError, TimeoutError:
            self._report_problem(f"Kafka at {self._kafka.bootstrap} does not answer")
            return False
        for partition, end in ends.items():
            self._check_position(partition, end)
        return True

    async def _end_offsets(self, reader: TopicReader) -> dict[TopicPartition, int]:
        """The end offset of every partition. Raises TopicReplaced, or OperatorError for a missing topic."""
        partitions = await list_partitions(reader.consumer, self._topics)
        for name, topic in self._topics.items():
            if count := sum(one.topic == name for one in partitions):
                self.partitions[topic] = count
            elif self._kafka.secured:  # the broker does not show topics that we may not read
                raise permission_missing(self._kafka, f"read {name}, or there is no such topic")
            else:
                raise OperatorError(
                    f"topic {name} does not exist yet; `garant platform topics apply` makes it"
                )
        firsts = await reader.consumer.beginning_offsets(partitions)
        ends: dict[TopicPartition, int] = await reader.consumer.end_offsets(partitions)
        for partition, end in ends.items():
            if self._from_end:
                self._positions.setdefault(self._name(partition), end)
            self._check_position(partition, end)
            if firsts[partition] > self._position(partition):
                log.error(
                    "status.events.missing",
                    partition=f"{partition.topic}/{partition.partition}",
                    wanted=self._position(partition),
                    kept_from=firsts[partition],
                    next="restore the topic from its backup; until then the page lacks those events",
                )
                self._positions[self._name(partition)] = firsts[partition]
        return ends

    def _check_position(self, partition: TopicPartition, end: int) -> None:
        if (position := self._position(partition)) > end:
            name = f"{partition.topic}/{partition.partition}"
            raise TopicReplaced(f"{name} ends at {end}, but was read up to {position}")
