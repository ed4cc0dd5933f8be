"""Tells open pages what has changed, so that they reload that part: by server-sent events.

The topics are read from their ends, and only as a signal: pages get what they show from the services. Some
changes are on no topic, such as an email that is quarantined; for these the services' counters are read while
somebody looks.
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
"""What an event on each topic changes."""
_UNIMPORTANT = ("TargetObserved", "TargetsObserved")
"""Events that say only that nothing has changed."""

_GATHER_S = 0.3
"""How long signals are gathered. The services need a moment, too, until they know of the event."""
_POLL_S = 2.0
_RETRY_S = 2.0
_ALIVE_S = 15.0
"""How often a connection is used, so that nobody between takes it for dead."""
_IDS_MOST = 100


class _Subject(Struct):
    """The ids in an event by which pages may follow it."""

    type: str = ""
    account: str | None = None
    subscription: str | None = None
    ticket: str | None = None
    target: str | None = None


class LiveUpdates:
    """`read_counters` returns numbers by the subject that changes with them; it is called in a thread."""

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
        """The same from any thread."""
        if self._loop is not None:
            self._loop.call_soon_threadsafe(self.announce, subject, *ids)

    async def run(self) -> None:
        """Reads topics and counters, and sends what has changed, until it is cancelled."""
        self._loop = asyncio.get_running_loop()
        async with asyncio.TaskGroup() as tasks:
            for task in (self._read_topics(), self._poll_counters(), self._send()):
                tasks.create_task(task)

    async def stream(self, is_open: Callable[[], bool]) -> AsyncGenerator[bytes, None]:
        """The server-sent events for a browser, for as long as `is_open`."""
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
                if not browser.full():  # one that does not read gets everything anew when it comes back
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
        except (msgspec.DecodeError, UnicodeDecodeError):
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
