"""Tells open pages by server-sent events what has changed, so that they reload that part.

Only new records on the topics are read, and only as a signal: pages get their data from the services. Some
changes, such as a quarantined email, are on no topic. For these, the services' counters are polled while a
browser is connected.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncGenerator, Callable, Mapping

import msgspec
import structlog
from msgspec import Struct

from garant.errors import OperatorError
from shared.kafka.idle_fetches import LONG_WAIT_MS
from shared.kafka.reconnect import Reconnector
from shared.kafka.topic_reader import KafkaRecord, follow_partitions, list_partitions
from shared.settings import KafkaSettings
from shared.topics import (
    CREDITS,
    DEADLINES,
    MONTHS,
    PROBE_TARGETS,
    QUOTA,
    SUBSCRIPTION_EVENTS,
    TERMS_EVENTS,
    TICKET_EVENTS,
    UPTIME_CHANGES,
)

log = structlog.get_logger()

SUBJECTS = {
    TICKET_EVENTS: "tickets",
    DEADLINES: "tickets",
    SUBSCRIPTION_EVENTS: "subscriptions",
    QUOTA: "quota",
    MONTHS: "months",
    CREDITS: "credits",
    PROBE_TARGETS: "targets",
    UPTIME_CHANGES: "targets",
    TERMS_EVENTS: "terms",
}
"""For each topic, the subject that its events change. Pages follow subjects to know when to reload."""
_UNIMPORTANT = ("TargetObserved", "TargetsObserved")
"""Events that say only that nothing has changed."""

_GATHER_S = 0.3
"""How long to collect changes before sending them. It also lets the services process the event first."""
_POLL_S = 2.0
_RETRY_S = 2.0
_ALIVE_S = 15.0
"""The seconds between keep-alive messages, so that proxies do not close an idle connection."""
_IDS_MOST = 100


class _Subject(Struct):
    """The type and ids of an event. Pages use the ids to decide whether a change concerns them."""

    type: str = ""
    account: str | None = None
    subscription: str | None = None
    ticket: str | None = None
    target: str | None = None


class LiveUpdates:
    """Pushes changes to browsers. `read_counters` is polled in a thread, and returns a value for each
    subject. When a value changes, the pages that follow its subject reload."""

    def __init__(self, kafka: KafkaSettings, read_counters: Callable[[], Mapping[str, object]]) -> None:
        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)  # it logs each failed attempt
        self._kafka, self._read_counters = kafka, read_counters
        self._browsers: set[asyncio.Queue[bytes]] = set()
        self._changed: dict[str, set[str]] = {}
        self._something = asyncio.Event()
        self._loop: asyncio.AbstractEventLoop | None = None

    def announce(self, subject: str, *ids: str | None) -> None:
        """Lets every page reload what it shows of `subject`. Call it on the event loop."""
        self._changed.setdefault(subject, set()).update(id for id in ids if id)
        self._something.set()

    def announce_from_thread(self, subject: str, *ids: str) -> None:
        """Like `announce`, but safe to call from any thread."""
        if self._loop is not None:
            self._loop.call_soon_threadsafe(self.announce, subject, *ids)

    async def run(self) -> None:
        """Reads topics and counters, and sends what has changed, until it is cancelled."""
        self._loop = asyncio.get_running_loop()
        async with asyncio.TaskGroup() as tasks:
            for task in (self._read_topics(), self._poll_counters(), self._send()):
                tasks.create_task(task)

    async def stream(self, is_open: Callable[[], bool]) -> AsyncGenerator[bytes]:
        """Yields the server-sent events for one browser, for as long as `is_open()` is true."""
        messages: asyncio.Queue[bytes] = asyncio.Queue(maxsize=100)
        self._browsers.add(messages)
        try:
            yield b"retry: 1000\n\n"
            while is_open():
                try:
                    async with asyncio.timeout(_ALIVE_S):
                        message = await messages.get()
                except TimeoutError:
                    message = b": alive\n\n"
                yield message
        finally:
            self._browsers.discard(messages)

    async def _send(self) -> None:
        while True:
            await self._something.wait()
            await asyncio.sleep(_GATHER_S)
            self._something.clear()
            changed, self._changed = self._changed, {}
            data = {subject: sorted(ids)[:_IDS_MOST] for subject, ids in changed.items()}
            message = b"data: " + msgspec.json.encode(data) + b"\n\n"
            for browser in self._browsers:
                if not browser.full():  # a stalled browser reloads everything when it reconnects
                    browser.put_nowait(message)

    async def _read_topics(self) -> None:
        def warn(problem: str) -> None:
            log.warning("console.kafka.away", error=problem, next="pages are reloaded each minute")

        await Reconnector(self._kafka, _RETRY_S, warn).run(self._consume)

    async def _consume(self) -> None:
        subjects = {self._kafka.topic(topic): subject for topic, subject in SUBJECTS.items()}
        async with follow_partitions(self._kafka, "garant-console") as reader:
            partitions = await list_partitions(reader.consumer, subjects)
            if missing := subjects.keys() - {partition.topic for partition in partitions}:
                raise OperatorError(
                    f"these topics do not exist, or may not be read: {', '.join(sorted(missing))}"
                )
            reader.consumer.assign(partitions)
            reader.assign(await reader.end_offsets())
            while True:
                for record in await reader.fetch(LONG_WAIT_MS):
                    self._announce_record(subjects[record.topic], record)

    def _announce_record(self, subject: str, record: KafkaRecord) -> None:
        try:
            event = msgspec.json.decode(record.value or b"", type=_Subject)
        except msgspec.DecodeError, UnicodeDecodeError:
            return
        if event.type not in _UNIMPORTANT:
            self.announce(subject, event.account, event.subscription, event.ticket, event.target)

    async def _poll_counters(self) -> None:
        known: Mapping[str, object] = {}
        while True:
            if self._browsers:
                counters = await asyncio.to_thread(self._read_counters)
                for subject in known.keys() & counters.keys():
                    if known[subject] != counters[subject]:
                        self.announce(subject)
                known = counters
            await asyncio.sleep(_POLL_S)
