"""Publishes stories to an installation that is being broken, and keeps account of what was acknowledged.

The events of a story go to Kafka one at a time, so that each account's order holds through every retry.
Subscriptions are declared through billing's API under an idempotency key. Everything is retried until it is
accepted.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Sequence
from random import Random
from typing import Any

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError, OutOfOrderSequenceNumber

from shared.topics import JOURNAL
from tests.kit.waiting import WITHIN_S
from tests.system.faults.installation import Installation, InstallationFailed
from tests.system.faults.stories.poison import PoisonRecord
from tests.system.faults.stories.story import Message, Story, make_story
from tests.system.faults.verifier import Published, Record

AT_ONCE = 4
PUBLISHED_WITHIN_S = 900.0
JOURNALLED_WITHIN_S = 600.0


class Publisher:
    """Publishes in a thread of its own: `publish` begins, `wait` returns once everything is acknowledged."""

    def __init__(self, installation: Installation) -> None:
        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)  # the broker is away on purpose
        self.installation = installation
        self.acknowledged: list[tuple[str, str | None, bytes | None]] = []
        self.uncertain: list[tuple[str, str | None, bytes | None]] = []
        self.other_producer: Any = None
        """An OtherProducer that publishes instead of aiokafka."""
        self._declared: list[dict[str, Any]] = []
        self._poison: list[PoisonRecord] = []
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self._producer: AIOKafkaProducer | None = None
        self._work: Any = None
        self._declaring = threading.Lock()
        self._connecting = asyncio.Lock()

    @property
    def count(self) -> int:
        """How many events were accepted so far."""
        return len(self.acknowledged) + len(self._declared)

    def published(self) -> Published:
        """What the verifier has to know."""
        return Published(self.acknowledged, self.uncertain, self._declared, self._poison)

    def start_subscriptions(self, stories: Sequence[Story]) -> None:
        """Declare the subscriptions of stories. Return once billing has accepted them."""
        for story in stories:
            for event in _starts(story):
                self._declare(event, f"{event['subscription']}-start")

    def publish(
        self,
        stories: Sequence[Story],
        poison: Sequence[PoisonRecord] = (),
        messages: Sequence[Message] = (),
        *,
        have_started: bool = False,
    ) -> None:
        """Begin to publish stories, with `poison` and `messages` between their events. Their subscriptions
        start first, unless they `have_started`."""
        work = self._publish(stories, poison, messages, have_started)
        self._work = asyncio.run_coroutine_threadsafe(work, self._loop)

    @property
    def is_done(self) -> bool:
        return self._work is None or self._work.done()

    def wait(self, within_s: float = PUBLISHED_WITHIN_S) -> None:
        """Return once everything is acknowledged. Raises InstallationFailed."""
        try:
            self._work.result(within_s)
        except TimeoutError:
            raise InstallationFailed(f"not everything was acknowledged within {within_s:g} s") from None

    def publish_poison(self, record: PoisonRecord) -> None:
        """Publish one record, and return once it is acknowledged."""
        asyncio.run_coroutine_threadsafe(self._publish_poison([record]), self._loop).result(300)

    def repeat(self, records: Sequence[Record]) -> None:
        """Publish records again with the same bytes and headers. Return once all are acknowledged."""

        async def publish_again() -> None:
            producer = await self._connect()
            for one in records:
                headers = [(name, text.encode()) for name, text in one.headers.items()]
                await producer.send(
                    one.topic, one.value, key=one.key, partition=one.partition, headers=headers
                )
            await producer.flush()

        asyncio.run_coroutine_threadsafe(publish_again(), self._loop).result(300)

    def close(self) -> None:
        if self._producer is not None:
            asyncio.run_coroutine_threadsafe(self._producer.stop(), self._loop).result(WITHIN_S)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(WITHIN_S)

    async def _publish(
        self,
        stories: Sequence[Story],
        poison: Sequence[PoisonRecord],
        messages: Sequence[Message],
        have_started: bool,
    ) -> None:
        if stories and not have_started:
            await self._start_and_wait_for_journal(stories)
        turns = asyncio.Semaphore(AT_ONCE)

        async def publish_in_turn(story: Story) -> None:
            async with turns:
                await self._publish_story(story)

        await asyncio.gather(
            *[publish_in_turn(story) for story in stories],
            self._publish_poison(poison),
            *[self._send(*message) for message in messages],
        )

    async def _start_and_wait_for_journal(self, stories: Sequence[Story]) -> None:
        """A ticket that comes to the journal before its subscription is not covered by it, and work on it
        counts against no quota. Raises InstallationFailed."""
        missing = {event["subscription"] for story in stories for event in _starts(story)}
        journal = await self._open_end_of_journal()
        try:
            await asyncio.to_thread(self.start_subscriptions, stories)
            async with asyncio.timeout(JOURNALLED_WITHIN_S):
                while missing:
                    text = (await journal.getone()).value.decode()
                    missing -= {one for one in missing if f'"subscription":"{one}"' in text}
        except TimeoutError:
            raise InstallationFailed(
                f"{', '.join(missing)} not in the journal within {JOURNALLED_WITHIN_S:g} s"
            ) from None
        finally:
            await journal.stop()

    async def _open_end_of_journal(self) -> AIOKafkaConsumer:
        """A consumer of everything that comes from now on. The broker may be away for a while."""
        while True:
            journal = AIOKafkaConsumer(
                JOURNAL.name, bootstrap_servers=self.installation.bootstrap, group_id=None
            )
            try:
                await journal.start()
                await journal.seek_to_end()
                for partition in journal.assignment():
                    await journal.position(partition)  # looked up now, not at the first record
            except KafkaError:
                await journal.stop()
                await asyncio.sleep(0.5)
            else:
                return journal

    async def _publish_story(self, story: Story) -> None:
        """Publish the events, and in equal distances declare what changes in the subscriptions."""
        changes = [event for event in story.declarations if event["type"] != "SubscriptionStarted"]
        messages = story.messages()
        for number, message in enumerate(messages):
            if changes and number * len(story.declarations) >= len(messages):
                await self._declare_change(story, changes.pop(0))
            await self._send(*message)
        for event in changes:
            await self._declare_change(story, event)

    async def _declare_change(self, story: Story, event: dict[str, Any]) -> None:
        number = story.declarations.index(event)
        await asyncio.to_thread(self._declare, event, f"{event['subscription']}-{number}")

    async def _publish_poison(self, records: Sequence[PoisonRecord]) -> None:
        for record in records:
            self._poison.append(record)
            await self._send(record.topic, record.key, record.value)

    def _declare(self, event: dict[str, Any], key: str) -> None:
        in_path = ("type",)
        path = "/subscriptions"
        if event["type"] != "SubscriptionStarted":
            in_path = ("type", "account", "subscription")
            kind = "changes" if event["type"] == "SubscriptionChanged" else "cancellation"
            path = f"/subscriptions/{event['subscription']}/{kind}"
        body = {name: value for name, value in event.items() if name not in in_path}
        with self._declaring:  # one after the other, to know the order
            self.installation.post_to_billing(path, body, key)
            self._declared.append(event)

    async def _send(self, topic: str, key: str | None, value: bytes | None) -> None:
        if self.other_producer is not None:
            await asyncio.to_thread(self.other_producer.send, topic, key, value)
            self.acknowledged.append((topic, key, value))
            return
        while True:
            try:
                producer = await self._connect()
                await producer.send_and_wait(topic, value, key=None if key is None else key.encode())
            except KafkaError as error:
                self.uncertain.append((topic, key, value))
                if isinstance(error, OutOfOrderSequenceNumber):
                    await self._disconnect(producer)
                await asyncio.sleep(0.5)
            else:
                self.acknowledged.append((topic, key, value))
                return

    async def _disconnect(self, producer: AIOKafkaProducer) -> None:
        """A producer that missed an acknowledgement, as when the broker is killed, accepts no more
        records."""
        async with self._connecting:
            if self._producer is producer:
                self._producer = None
                await producer.stop()

    async def _connect(self) -> AIOKafkaProducer:
        async with self._connecting:
            if self._producer is None:
                producer = AIOKafkaProducer(
                    bootstrap_servers=self.installation.bootstrap, acks="all", enable_idempotence=True
                )
                await producer.start()
                self._producer = producer
            return self._producer


class EventStream:
    """The events that are published while a fault is injected. Their ids begin with `prefix`."""

    def __init__(self, publisher: Publisher, prefix: str, rng: Random, *, is_long: bool = True) -> None:
        self._publisher, self._prefix, self._rng, self.is_long = publisher, prefix, rng, is_long
        self._stories = 0

    def is_running(self) -> bool:
        """Whether events are being published."""
        return not self._publisher.is_done

    def needs_more_faults(self) -> bool:
        """Whether to inject the fault again: in the long form, until everything has been published."""
        return self.is_long and self.is_running()

    def keep_running(self, *, probed: bool = False) -> None:
        """Where everything has been published, begin with another story, with probe results or without."""
        if self.is_running():
            return
        self._publisher.wait()
        seed = self._rng.randrange(10**6) * 4 + (3 if probed else 1)
        story = make_story(seed, f"{self._prefix}more{self._stories}")
        self._stories += 1
        self._publisher.publish([story])

    def publish_unreadable(self) -> None:
        """Publish a record that nobody can decode."""
        value = b"\xff\xfe no JSON %d" % self._rng.randrange(10**9)
        self._publisher.publish_poison(PoisonRecord("ticket.events", "nobody", value, "dead", "broken bytes"))


def _starts(story: Story) -> list[dict[str, Any]]:
    return [event for event in story.declarations if event["type"] == "SubscriptionStarted"]
