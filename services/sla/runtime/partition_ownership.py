"""Which partitions this instance owns: from the moment they are restored until others have them.

While the group shares its partitions anew, each instance saves what it has and keeps it in memory. What it
gets back goes on at once; only partitions that move are restored, beside the others.
"""

from __future__ import annotations

import asyncio
import ctypes
import gc
import os
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Generic, NoReturn, Protocol, TypeVar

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
"""Exit status of a worker that cannot go on. After a restart it continues from what it saved last."""


class MembershipLost(Exception):
    """The group has given this instance's partitions to others, because it was not heard of for too long."""


def stop_process(worker: str, error: BaseException) -> NoReturn:
    """Ends the process at once, without saving: the records since the last save are applied again.

    The libraries would swallow an exception in a handler or a rebalance listener, and the next commit would
    skip the record.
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
    """Gives memory back after a restore, and keeps the garbage collector away from what was restored."""
    gc.freeze()
    if (trim := getattr(ctypes.CDLL(None), "malloc_trim", None)) is not None:
        trim(0)


class Partition(Protocol):
    """The state of a projection for one partition."""

    @property
    def position(self) -> int:
        """Offset of the last record applied."""


P = TypeVar("P", bound=Partition)
T = TypeVar("T")
_PROGRESS_EVERY_S = 1.0
_CLOSE_WITHIN_S = 10.0
"""How long each worker waits for Kafka when the service is told to stop. Kubernetes kills it after 30 s."""
_ANSWER_HOLDS_S = 3.0
"""How long the group's answer that this instance is a member holds: well within the session of 10 s, before
whose end nobody else gets the partitions."""


class Worker(Protocol[P]):
    """What runs a projection on the partitions of a topic."""

    async def apply(self, waiting: deque[Any]) -> bool:
        """Applies some of the waiting records, and publishes their events or begins to. Returns whether more
        wait."""

    async def restore(self, number: int, store: StateStore) -> P:
        """Returns the state of a partition as it was saved last."""

    async def save(self, partition: P, store: StateStore) -> None:
        """Saves the state of a partition, once the events that it has caused are acknowledged."""

    async def work_between_batches(self) -> None:
        """Does what no record brings about."""

    async def suspend(self) -> None:
        """Returns once nothing else is written for the partitions."""


class PartitionOwnership(ConsumerRebalanceListener, Generic[P]):  # type: ignore[misc]
    """Follows which partitions of `topic` the group `name` assigns to a worker, and has their state.

    `open_store` opens the saved states of a partition. What has changed is saved every `save_every_s`
    seconds. `pass_holes` moves a state's position to an offset up to which all records are applied.

    `lock` is held while a batch is applied and while partitions change hands, so that no partition is handed
    over in the middle of a batch. `epoch` changes with the partitions: a batch fetched before is dropped.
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
        """The restored partitions. While the group shares them anew, they stay here, and nothing is
        applied."""
        self.assigned = False
        """Whether the group has assigned partitions (perhaps none) and they are restored."""
        self.last_progress = time.monotonic()
        """When the worker last made progress (monotonic seconds)."""
        self.last_applied_at: dict[int, float] = {}
        """When the last record applied of each partition was appended, or the partition restored (s)."""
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
        """False from the start of a batch until the worker has applied it: if that fails or is cancelled,
        the state must not be saved or kept any more."""
        self._suspended = False
        self._closed = False
        self._membership = Membership("", 0)
        self._restoring: asyncio.Task[None] | None = None
        self._asked_at = 0.0
        """When the group was last asked (wall clock, s), of those times that it answered yes."""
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
        """Applies a batch, part by part, and saves what is due in between.

        Partitions can change hands in between, too. The rest of the batch is dropped then: the next owner
        fetches it again. An exception ends the process.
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
        """Raises MembershipLost if the group has given the partitions to others. Call it right before
        something is published or saved.

        An instance that stood still for longer than its session learns of it only some time after it goes on.
        """
        asked_at = time.time()
        if 0 <= asked_at - self._asked_at < _ANSWER_HOLDS_S:
            return
        if not await is_member(self.subscriber.consumer):
            raise MembershipLost
        self._asked_at = asked_at

    def note_applied(self, records: Sequence[KafkaRecord | RecordRun]) -> None:
        """Notes that `records` are applied."""
        self.last_applied_at |= {record.partition: record.timestamp / 1_000 for record in records}

    async def run_in_thread(self, work: Callable[[], T]) -> T:
        """Returns what `work` returns.

        However long it takes, health checks and heartbeats are answered, and it counts as progress: a process
        that was ended for being slow would only begin again.
        """
        running = asyncio.ensure_future(asyncio.to_thread(work))
        while not running.done():
            await asyncio.wait({running}, timeout=_PROGRESS_EVERY_S)
            self.last_progress = time.monotonic()
        return running.result()

    async def run_between_batches(self) -> None:
        """Lets the worker do its other work, and saves what is due: while no batch is applied and no
        partition changes hands. An exception ends the process."""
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
        """Saves everything and gives up all partitions."""
        self._closed = True
        await self._stop_restoring()
        async with self.lock:
            self._suspended = True
            try:
                async with asyncio.timeout(_CLOSE_WITHIN_S):
                    await self._save_partitions()
                    self.partitions.clear()
            except TimeoutError:  # the next owner repeats what is not saved
                log.warning("partitions.unsaved", worker=self.name, what="Kafka did not answer in time")

    async def on_partitions_revoked(self, _: set[TopicPartition]) -> None:
        """Saves all partitions. They stay in memory, because most of them come back."""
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
        """Goes on with the partitions that stayed with this instance, and begins to restore the others."""
        consumer = self.subscriber.consumer
        if self._closed:
            return
        try:
            # Without the pause the client would fetch from the group's offset before a partition is restored,
            # which can be ahead of the restored state.
            consumer.pause(*assigned)
            async with self.lock:
                now = membership(consumer)
                # Otherwise another instance may have owned and advanced them in the meantime.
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
        """Restores the partitions that this instance did not have before, while the others go on."""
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
        """Has these partitions saved at the next turn, even if they have not changed."""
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
        """Suspends what else is written for the partitions, and saves what is applied."""
        try:
            await self._worker.suspend()
            if self._may_save:
                await self._save_changed()
        except MembershipLost:
            self._give_up_partitions()

    def _give_up_partitions(self) -> None:
        """Applies and saves nothing more until the group assigns partitions again; then all are restored."""
        log.warning(
            "partitions.lost",
            worker=self.name,
            what="this instance was not heard of for too long, and others took over its partitions; it joins "
            "them again",
        )
        self._may_save = False
        self._suspended = True
        self.assigned = False
