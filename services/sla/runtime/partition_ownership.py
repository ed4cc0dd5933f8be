"""Tracks which Kafka partitions this instance owns, and loads and saves their state as owners change.

During a rebalance, each instance saves its partitions and keeps them in memory. Partitions that come back to
the same instance continue at once. Only partitions that move are restored, while the others keep running.
"""

from __future__ import annotations

import asyncio
import ctypes
import gc
import os
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NoReturn, Protocol

import structlog
from aiokafka import ConsumerRebalanceListener, TopicPartition
from faststream.kafka import KafkaBroker

from garant.errors import OperatorError
from services.sla.runtime import metrics
from services.sla.runtime.consumer_group import (
    Membership,
    check_instance_name,
    is_member,
    member_arguments,
    membership,
)
from services.sla.runtime.fetching.record_runs import RecordRun
from services.sla.runtime.state_store import StateStore
from shared.kafka.permissions import explain_error
from shared.kafka.subscribe import commit_offsets, subscribe_batches
from shared.kafka.topic_reader import Batch, KafkaRecord, check_next_offsets, next_offsets_of
from shared.settings import KafkaSettings
from shared.topics import Topic

log = structlog.get_logger()

EXIT_STOPPED = 70
"""The exit status after a worker has failed. A restart continues from the last saved state."""


class MembershipLost(Exception):
    """The consumer group has reassigned this instance's partitions, because its session timed out."""


def stop_process(worker: str, error: BaseException) -> NoReturn:
    """Logs `error` and ends the process at once, without saving. A restart applies the unsaved records again.

    Raising is not enough: the Kafka libraries swallow exceptions in handlers and rebalance listeners, and the
    next commit would skip the record.
    """
    known = isinstance(error, OperatorError)
    log.critical(
        "worker.stopped",
        worker=worker,
        kind=type(error).__name__,
        error=str(error),
        exc_info=None if known else error,
    )
    os._exit(EXIT_STOPPED)


def release_memory() -> None:
    """Frees unused memory after a restore, and excludes the restored objects from garbage collection."""
    gc.freeze()
    if (trim := getattr(ctypes.CDLL(None), "malloc_trim", None)) is not None:
        trim(0)


class Partition(Protocol):
    """The state of a projection for one partition."""

    @property
    def position(self) -> int:
        """Offset of the last record applied."""


_PROGRESS_EVERY_S = 1.0
_CLOSE_WITHIN_S = 10.0
"""How long each worker waits for Kafka at shutdown. Kubernetes kills the process after 30 s."""
_ANSWER_HOLDS_S = 3.0
"""How long a successful membership check is trusted. No other instance can get the partitions until the
session times out after 10 s, so this is safe."""


class Worker[P: Partition](Protocol):
    """The interface of a worker, which runs a projection on the partitions of a topic."""

    async def apply(self, waiting: deque[Any]) -> bool:
        """Applies some of the `waiting` records, and publishes the resulting events. Publishing may still be
        in progress on return. Returns whether more records are waiting."""

    async def restore(self, number: int, store: StateStore) -> P:
        """Returns the state of a partition as it was saved last."""

    async def save(self, partition: P, store: StateStore) -> None:
        """Saves the state of a partition, once the events that it has caused are acknowledged."""

    async def work_between_batches(self) -> None:
        """Does the periodic work that no record triggers, such as advancing the journal's clock."""

    async def suspend(self) -> None:
        """Stops the worker's background writes for its partitions, and waits for those in progress."""


class PartitionOwnership[P: Partition](ConsumerRebalanceListener):  # type: ignore[misc]
    """Tracks which partitions of `topic` the consumer group `name` assigns to a worker, and holds their
    state.

    `open_store` opens a partition's `StateStore`. Changed partitions are saved every `save_every_s` seconds.
    `pass_holes` advances a state's position past offsets without a record, such as transaction markers.
    `lock` is held during a batch and during a rebalance, so that no partition is reassigned in mid-batch.
    `epoch` increases with every assignment, and a batch that was fetched in an earlier epoch is dropped.
    """

    def __init__(
        self,
        worker: Worker[P],
        name: str,
        broker: KafkaBroker,
        settings: KafkaSettings,
        topic: Topic,
        open_store: Callable[[int], StateStore],
        save_every_s: float,
        instance: str = "",
        pass_holes: Callable[[P, int], None] = lambda *_: None,
        **options: Any,
    ) -> None:
        self.name = name
        self.topic = topic
        self.lock = asyncio.Lock()
        self.epoch = 0
        self.partitions: dict[int, P] = {}
        """The restored partitions by number. During a rebalance they stay here, but no records are
        applied."""
        self.assigned = False
        """Whether the group has assigned partitions (perhaps none) and they are restored."""
        self.last_progress = time.monotonic()
        """When the worker last made progress (monotonic seconds)."""
        self.last_applied_at: dict[int, float] = {}
        """By partition, the timestamp (s) of the last applied record, or else the time of the restore."""
        self._worker = worker
        self._settings = settings
        self._open_store = open_store
        self._stores: dict[int, StateStore] = {}
        self._save_every_s = save_every_s
        self._to_save_again: set[int] = set()
        self._saved_at = time.monotonic()
        self._instance = instance
        self._pass_holes = pass_holes
        self._may_save = True
        """Whether the state is consistent. It is False while a batch is applied, and stays False if that
        fails or is cancelled. Such a state must not be saved or kept."""
        self._suspended = False
        self._closed = False
        self._membership = Membership("", 0)
        self._restoring: asyncio.Task[None] | None = None
        self._asked_at = 0.0
        """When the last successful membership check began (wall clock, s)."""
        self.subscriber = subscribe_batches(
            broker,
            settings,
            [settings.topic(topic)],
            self.handle_batch,
            lambda error: stop_process(name, explain_error(settings, error)),
            group_id=settings.group(name),
            listener=self,
            **member_arguments(instance, min(settings.sla_heartbeat_s, settings.session_s / 2)),
            **options,
        )

    async def handle_batch(self, batch: Batch, _: Any = None) -> None:
        """Applies a batch in parts, and saves the state between parts when a save is due.

        If a rebalance happens between two parts, the rest of the batch is dropped, and the next owner fetches
        it again. An exception ends the process.
        """
        epoch, waiting, more = self.epoch, deque(batch), True
        try:
            while more:
                async with self.lock:
                    if epoch != self.epoch or self._suspended:
                        return
                    self._may_save = False
                    more = await self._worker.apply(waiting)
                    self._may_save = True
                    if not more:
                        for read, end in next_offsets_of(batch).items():
                            if (partition := self.partitions.get(read.partition)) is not None:
                                self._pass_holes(partition, end - 1)
                    await self._save_if_due()
                self.last_progress = time.monotonic()
        except MembershipLost:
            self._give_up_partitions()
        except Exception as error:
            stop_process(self.name, error)

    async def check_membership(self) -> None:
        """Raises MembershipLost if the group has given the partitions to another instance. Call this right
        before publishing or saving.

        Without this check, an instance that froze for longer than its session would notice the loss too late.
        """
        asked_at = time.time()
        if 0 <= asked_at - self._asked_at < _ANSWER_HOLDS_S:
            return
        if not await is_member(self.subscriber.consumer):
            raise MembershipLost
        self._asked_at = asked_at

    def note_applied(self, records: Sequence[KafkaRecord | RecordRun]) -> None:
        self.last_applied_at |= {record.partition: record.timestamp / 1_000 for record in records}

    async def run_in_thread[T](self, work: Callable[[], T]) -> T:
        """Runs `work` in a thread, and returns its result.

        Health checks and heartbeats are answered meanwhile. The wait counts as progress however long it
        takes, because a process that was killed for being slow would only start the same work again.
        """
        running = asyncio.ensure_future(asyncio.to_thread(work))
        while not running.done():
            await asyncio.wait({running}, timeout=_PROGRESS_EVERY_S)
            self.last_progress = time.monotonic()
        return running.result()

    async def run_between_batches(self) -> None:
        """Calls the worker's `work_between_batches`, and saves the state if a save is due. No batch or
        rebalance runs meanwhile. An exception ends the process."""
        try:
            async with self.lock:
                if self._may_save and not self._suspended:
                    await self._worker.work_between_batches()
                    await self._save_if_due()
            self.last_progress = time.monotonic()
        except MembershipLost:
            self._give_up_partitions()
        except Exception as error:
            stop_process(self.name, error)

    async def close(self) -> None:
        """Saves the changed partitions and stops work on all. Saving times out after `_CLOSE_WITHIN_S`."""
        self._closed = True
        await self._stop_restoring()
        async with self.lock:
            self._suspended = True
            try:
                async with asyncio.timeout(_CLOSE_WITHIN_S):
                    await self._save_partitions()
                    self.partitions.clear()
            except TimeoutError:  # the next owner applies the unsaved records again
                log.warning("partitions.unsaved", worker=self.name, what="Kafka did not answer in time")

    async def on_partitions_revoked(self, _: set[TopicPartition]) -> None:
        """Saves all partitions before a rebalance. They stay in memory, because most are assigned again."""
        try:
            await self._stop_restoring()
            async with self.lock:
                if self._membership.member:
                    group, member = self._settings.group(self.name), self._membership.member
                    await check_instance_name(
                        self._settings, group, self._instance, self.subscriber.consumer, member
                    )
                self.assigned = False
                self._suspended = True
                await self._save_partitions()
        except Exception as error:
            stop_process(self.name, error)

    async def on_partitions_assigned(self, assigned: set[TopicPartition]) -> None:
        """Resumes the partitions that stayed with this instance, and starts to restore the others."""
        consumer = self.subscriber.consumer
        if self._closed:
            return
        try:
            # Without the pause the client would fetch from the group's offset before a partition is restored,
            # which can be ahead of the restored state.
            consumer.pause(*assigned)
            async with self.lock:
                now = membership(consumer)
                # After a missed rebalance, another instance may have owned and advanced the partitions.
                stayed = self._may_save and now.follows(self._membership)
                kept = {each for each in assigned if stayed and each.partition in self.partitions}
                for number in self.partitions.keys() - {each.partition for each in kept}:
                    del self.partitions[number]
                for each in kept:
                    self._read_from_position(each)
                self._membership = now
                self._may_save = True
                self._suspended = False
                self.epoch += 1
            self._restoring = asyncio.create_task(self._restore_partitions(assigned - kept, kept))
        except Exception as error:
            stop_process(self.name, error)

    async def _restore_partitions(self, moved: set[TopicPartition], kept: set[TopicPartition]) -> None:
        """Restores the partitions that have `moved` to this instance, while the `kept` ones keep running."""
        try:
            if moved:
                started = time.monotonic()
                in_order = sorted(moved)
                restored = await asyncio.gather(*[self._restore(each.partition) for each in in_order])
                partitions = dict(zip(in_order, restored, strict=True))
                await check_next_offsets(
                    self.subscriber.consumer, {each: state.position + 1 for each, state in partitions.items()}
                )
                async with self.lock:
                    for each, state in partitions.items():
                        self.partitions[each.partition] = state
                        self.last_applied_at[each.partition] = time.time()
                        self._read_from_position(each)
                release_memory()
                metrics.RESTORED_IN.labels(self.name).set(time.monotonic() - started)
            self.assigned = True
            log.info(
                "partitions.owned",
                worker=self.name,
                partitions=sorted(each.partition for each in moved | kept),
                restored=sorted(each.partition for each in moved),
            )
        except Exception as error:
            stop_process(self.name, error)

    async def _restore(self, number: int) -> P:
        store = self._stores[number] = self._open_store(number)
        return await self._worker.restore(number, store)

    def _read_from_position(self, partition: TopicPartition) -> None:
        consumer = self.subscriber.consumer
        consumer.seek(partition, self.partitions[partition.partition].position + 1)
        consumer.resume(partition)

    async def _stop_restoring(self) -> None:
        if self._restoring is not None:
            self._restoring.cancel()
            await asyncio.wait({self._restoring})
            self._restoring = None

    def save_again(self, numbers: Iterable[int]) -> None:
        """Includes these partitions in the next periodic save, even if their position has not changed."""
        self._to_save_again.update(numbers)

    async def save_now(self, number: int) -> None:
        """Saves a partition at once. The caller must hold `lock`. Raises MembershipLost."""
        await self.check_membership()
        await self._worker.save(self.partitions[number], self._stores[number])

    async def _save_if_due(self) -> None:
        if time.monotonic() - self._saved_at >= self._save_every_s:
            await self._save_changed()

    async def _save_changed(self) -> None:
        """Saves the partitions that have changed, then the group's offsets."""
        changed = {
            number: partition
            for number, partition in self.partitions.items()
            if partition.position != self._stores[number].position or number in self._to_save_again
        }
        self._to_save_again.clear()
        if changed:
            await self.check_membership()
        await asyncio.gather(
            *[self._worker.save(each, self._stores[number]) for number, each in changed.items()]
        )
        self._saved_at = time.monotonic()
        topic = self._settings.topic(self.topic)
        await commit_offsets(
            self.subscriber.consumer,
            {TopicPartition(topic, number): each.position + 1 for number, each in changed.items()},
        )

    async def _save_partitions(self) -> None:
        """Suspends the worker's background writes, and saves the partitions that have changed."""
        try:
            await self._worker.suspend()
            if self._may_save:
                await self._save_changed()
        except MembershipLost:
            self._give_up_partitions()

    def _give_up_partitions(self) -> None:
        """Stops applying and saving until the next assignment, which restores all partitions from Kafka."""
        log.warning(
            "partitions.lost",
            worker=self.name,
            what="this instance was not heard of for too long, and others took over its partitions; it joins "
            "them again",
        )
        self._may_save = False
        self._suspended = True
        self.assigned = False
