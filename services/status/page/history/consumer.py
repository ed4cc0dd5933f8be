"""Keeps the status page's projection up to date from Kafka, resuming where the last run stopped. It reads
`uptime.changes`, `probe.targets`, the terms, and the journal, which says whether the terms were accepted.

The page shows a change of state as soon as it is published, whether the SLA service runs or not. The journal
is read separately, so that a problem with the journal cannot delay the display of an outage.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable
from pathlib import Path
from typing import get_args

import structlog
from aiokafka import TopicPartition
from aiokafka.errors import KafkaError

from garant.client.status.terms import Verdict
from garant.errors import OperatorError, Unavailable
from garant.events.codec import decode_event
from services.status import metrics
from services.status.page.history.plans_in_use import note_subscription
from services.status.page.history.projection import PageProjection, ProjectionState, UnusableRecord
from services.status.page.history.snapshot import encode_snapshot
from services.status.runtime.cancellation import heed_cancellation
from services.status.runtime.event_publisher import until_applied
from shared.clock import Clock
from shared.kafka.permissions import explain_error
from shared.kafka.publish import MAX_EVENT_BYTES
from shared.kafka.topic_follower import Records, TopicFollower, TopicReplaced
from shared.kafka.topic_reader import KafkaRecord, open_consumer
from shared.security.private_files import write_atomically
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, PROBE_TARGETS, TERMS_EVENTS, UPTIME_CHANGES, Topic
from shared.tracing import spans
from shared.tracing.context import cause_of

log = structlog.get_logger()

RETRY_S = 1.0
CHECK_EVERY_S = 5.0
_ENDS_TIMEOUT_S = 4.0
_TURNS_TO_END = 150
"""How often `read_to_end` polls before it gives up, which takes three seconds. Even with the initial request
for the end offsets, the call must end before the console's timeout."""
_SAVING_SHARE = 50
"""At most a fiftieth of the time goes into saving snapshots."""
_CATCHING_UP = "events from Kafka are still being read"


class _InStep(Exception):
    """Stops the second reader of the journal, once it has caught up with the main reader."""


class EventConsumer:
    """Applies events to `projection`, and saves it at `snapshot_path` every `save_every_s` seconds and at the
    end. All users of the projection must run in the same thread. `caught_up` becomes True once the backlog
    found on connecting to Kafka is applied. Of the journal, only the part that affects the page is
    required."""

    def __init__(
        self,
        kafka: KafkaSettings,
        projection: PageProjection,
        snapshot_path: Path,
        save_every_s: float,
        clock: Clock,
    ) -> None:
        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)  # it logs each failed attempt; we log one
        self.caught_up = False
        self._kafka, self._projection = kafka, projection
        self._snapshot_path, self._save_every_s = snapshot_path, save_every_s
        self._events = TopicFollower(kafka, "garant-status", (PROBE_TARGETS, UPTIME_CHANGES), clock)
        self._journal = TopicFollower(kafka, "garant-status-journal", (TERMS_EVENTS, JOURNAL), clock)
        self._earlier = TopicFollower(kafka, "garant-status-subscriptions", (JOURNAL,), clock)
        self._has_verdicts = False
        self._events_read, self._save_now = asyncio.Event(), asyncio.Event()
        self._on_change: Callable[[], None] = lambda: None
        projection.consumed_until, projection.knows_subscriptions = 0, False
        projection.state.partial |= not projection.positions
        self._saved_positions = self._positions()

    def problems(self) -> list[str]:
        """The reasons why no events arrive from Kafka. The list is empty while all is well."""
        if problem := self._events.problem or self._journal.problem:
            return [problem]
        return [] if self._events.reached_at else ["Kafka has not been reached yet"]

    def check_caught_up(self, topic: Topic | None = None) -> None:
        """Raises Unavailable while catching up. The terms `topic` also needs the journal's verdicts."""
        if not self.caught_up or (topic is TERMS_EVENTS and not self._has_verdicts):
            raise _unavailable(next(iter(self.problems()), _CATCHING_UP))

    async def read_to_end(self, topic: Topic) -> None:
        """Waits until every record now on `topic` is applied, whoever published it. Raises Unavailable."""
        self.check_caught_up(topic)
        follower = self._journal if topic is TERMS_EVENTS else self._events
        if problem := self._events.problem or follower.problem:
            raise _unavailable(problem)
        name = self._kafka.topic(topic)
        partitions = [TopicPartition(name, number) for number in range(follower.partitions[topic])]
        try:
            # Include uncommitted offsets: an earlier attempt may be hidden behind another open transaction.
            async with (
                asyncio.timeout(_ENDS_TIMEOUT_S),
                open_consumer(self._kafka, isolation_level="read_uncommitted") as consumer,
            ):
                ends = await consumer.end_offsets(partitions)
        except (KafkaError, OperatorError, OSError, TimeoutError) as error:
            why = str(explain_error(self._kafka, error)) or "no answer"
            raise _unavailable(f"Kafka at {self._kafka.bootstrap} does not answer: {why}") from error
        if not await until_applied(lambda: follower.has_read(ends), _TURNS_TO_END):
            raise _unavailable(f"{name} is not read to its end; another producer may have a transaction open")

    async def run(self, on_change: Callable[[], None]) -> None:
        """Consumes events until cancelled. Calls `on_change` once it has caught up, and then after each batch
        that may have changed the page."""
        self._on_change = on_change
        try:
            while True:
                try:
                    await heed_cancellation(self._follow_and_save())
                except* TopicReplaced as errors:
                    log.error("status.topic.replaced", why=str(errors.exceptions[0]), next="reads all events")
                    self._projection.restart(ProjectionState(partial=True))
                    self.caught_up = self._has_verdicts = False
                    self._events.forget()
                    self._journal.forget()
                    self._projection.knows_subscriptions = False
                    self._events_read.clear()
        finally:
            if self._saved_positions != self._positions():
                self._write_snapshot(encode_snapshot(self._projection.state))

    async def _follow_events(self) -> None:
        positions = self._projection.positions
        await self._events.run(positions, self._apply_events, self._note_progress, RETRY_S, CHECK_EVERY_S)

    async def _follow_journal(self) -> None:
        await self._events_read.wait()  # only then is it known for which targets the journal's order matters
        positions = self._projection.state.journal.positions
        await self._journal.run(positions, self._apply_journal, self._note_progress, RETRY_S, CHECK_EVERY_S)

    async def _read_earlier_subscriptions(self) -> None:
        """After an upgrade, rereads the journal for the subscriptions that the snapshot lacks, until it has
        caught up with `_follow_journal`. The page does not wait for that."""
        state, positions = self._projection.state.journal, dict[str, int]()

        def note(records: Records) -> None:
            for _, record in records:
                note_subscription(state.subscriptions, record.partition, record.offset, record.value or b"")

        def stop_when_in_step() -> None:
            followed = {name: at for name, at in state.positions.items() if name.startswith(JOURNAL.name)}
            if all(positions.get(name, 0) >= at for name, at in followed.items()):
                state.subscriptions.is_in_step = True
                raise _InStep

        if not state.subscriptions.is_in_step:
            with contextlib.suppress(_InStep):
                stop_when_in_step()
                await self._earlier.run(positions, note, stop_when_in_step, RETRY_S, CHECK_EVERY_S)

    def _note_progress(self) -> None:
        events, journal, projection = self._events, self._journal, self._projection
        projection.knows_subscriptions = (
            journal.caught_up and projection.state.journal.subscriptions.is_in_step
        )
        metrics.KAFKA_AWAY.set(bool(events.problem or journal.problem))
        if events.caught_up:
            self._events_read.set()
        changed = self._take_verdicts()
        # If the journal cannot be read, keep the page's previous terms: outages must still be shown.
        keeps_terms = journal.problem is not None and not projection.state.partial
        if not self.caught_up and events.caught_up and (self._has_verdicts or keeps_terms):
            self.caught_up, projection.state.partial, changed = True, False, True
            log.info("status.kafka.caught-up", records=sum(projection.positions.values()))
            self._save_now.set()
        if events.problem is not None:
            projection.consumed_until = events.reached_at
        elif self.caught_up:
            projection.consumed_until = None
        if changed and self.caught_up:
            self._on_change()

    def _take_verdicts(self) -> bool:
        """Applies the terms that the SLA service has accepted, and returns whether the page may have changed.
        At startup it does nothing until enough of the journal is read to know which terms apply."""
        journal, projection = self._journal, self._projection
        if not journal.has_caught_up_on(TERMS_EVENTS):
            return False
        judged = projection.judged_terms(journal.partitions[JOURNAL])
        self._has_verdicts |= journal.caught_up or (
            all(one.is_judged for one in judged) and not projection.state.scattered
        )
        if not self._has_verdicts:
            return False
        for verdict in get_args(Verdict):
            metrics.TERMS.labels(verdict).set(sum(one.verdict == verdict for one in judged))
        return projection.accept_terms(judged)

    def _apply_events(self, records: Records) -> None:
        changed = False
        for topic, record in records:
            result = self._apply(topic, record)
            metrics.RECORDS.labels(result).inc()
            if result == "shown":
                changed = True
                if self.caught_up and spans.tracing_enabled() and topic is not PROBE_TARGETS:
                    event = decode_event(record.value or b"")
                    spans.record_consumed("status", cause_of(record, topic.name), record.timestamp, event)
        if (self._projection.follow_journal_order() or changed) and self.caught_up:
            self._on_change()

    def _apply_journal(self, records: Records) -> None:
        subscriptions = self._projection.state.journal.subscriptions
        for topic, record in records:
            if topic is JOURNAL:
                if subscriptions.is_in_step:
                    note_subscription(subscriptions, record.partition, record.offset, record.value or b"")
                self._projection.note_entry(record.partition, record.offset, record.value or b"")
        self._apply_events([(topic, record) for topic, record in records if topic is TERMS_EVENTS])

    def _apply(self, topic: Topic, record: KafkaRecord) -> str:
        """Applies a record, and returns its label for `metrics.RECORDS`: "shown", "unused" or "unusable"."""
        value = record.value or b""
        if len(value) > MAX_EVENT_BYTES:
            value = b""  # the SLA service cannot use it either
        try:
            if topic is TERMS_EVENTS:
                changed = self._projection.note_terms(record.offset, value, record.headers)
            else:
                place = topic, record.partition, record.offset
                changed = self._projection.apply(*place, value, record.headers, record.timestamp, record.key)
        except UnusableRecord as error:
            origin = f"{topic.name}/{record.partition}/{record.offset}"
            log.error("record.undecodable", service="status", origin=origin, reason=str(error))
            return "unusable"
        return "shown" if changed else "unused"

    def _positions(self) -> tuple[dict[str, int], dict[str, int], bool, bool]:
        """The offsets and flags that show whether the state has changed since the last snapshot."""
        state = self._projection.state
        journal = state.journal
        return dict(state.positions), dict(journal.positions), state.partial, journal.subscriptions.is_in_step

    async def _follow_and_save(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._follow_events())
            tasks.create_task(self._follow_journal())
            tasks.create_task(self._read_earlier_subscriptions())
            tasks.create_task(self._save_snapshots())

    async def _save_snapshots(self) -> None:
        """Saves snapshots periodically, even while Kafka is unreachable. A process that starts during that
        time writes its pages from the snapshot."""
        pause_s = self._save_every_s
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(pause_s):
                    await self._save_now.wait()
            self._save_now.clear()
            began, positions = time.monotonic(), self._positions()
            if positions == self._saved_positions:
                continue
            if await asyncio.to_thread(self._write_snapshot, encode_snapshot(self._projection.state)):
                self._saved_positions = positions
            pause_s = max(self._save_every_s, _SAVING_SHARE * (time.monotonic() - began))

    def _write_snapshot(self, data: bytes) -> bool:
        try:
            write_atomically(self._snapshot_path, data)
            metrics.SNAPSHOTS_SAVED.inc()
            return True
        except OSError as error:
            log.warning("status.snapshot.not-saved", path=str(self._snapshot_path), error=str(error))
            return False


def _unavailable(why: str) -> Unavailable:
    return Unavailable(
        f"The status service is not up to date: {why}. Nothing was changed. Try again in a few seconds; if "
        "that does not help, see that Kafka runs and read the service's /ready."
    )
