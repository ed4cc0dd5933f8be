"""Tells open pages by server-sent events what has changed, so that they reload that part.

While a browser is connected, the status service is asked which subjects have new events. These are only a
signal: pages get their data from the services. Some changes, such as a quarantined email, are on no topic.
For these, the services' counters are polled.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Mapping

import msgspec
import structlog

from garant.client import STATUS
from garant.client.status.events import GET_CHANGES
from garant.errors import OperatorError

log = structlog.get_logger()

_GATHER_S = 0.3
"""How long to collect changes before sending them. It also lets the services process the event first."""
_POLL_S = 2.0
_RETRY_S = 2.0
_ALIVE_S = 15.0
"""The seconds between keep-alive messages, so that proxies do not close an idle connection."""


class LiveUpdates:
    """Pushes changes to browsers. `read_counters` is polled in a thread, and returns a value for each
    subject. When a value changes, the pages that follow its subject reload."""

    def __init__(self, read_counters: Callable[[], Mapping[str, object]]) -> None:
        self._read_counters = read_counters
        self._browsers: set[asyncio.Queue[bytes]] = set()
        self._changed: set[str] = set()
        self._something, self._connected = asyncio.Event(), asyncio.Event()
        self._loop: asyncio.AbstractEventLoop | None = None

    def announce(self, subject: str) -> None:
        """Lets every page reload what it shows of `subject`. Call it on the event loop."""
        self._changed.add(subject)
        self._something.set()

    def announce_from_thread(self, subject: str) -> None:
        """Like `announce`, but safe to call from any thread."""
        if self._loop is not None:
            self._loop.call_soon_threadsafe(self.announce, subject)

    def close(self) -> None:
        """Ends every browser's stream, so that the server can stop without waiting for them."""
        while self._browsers:
            self._browsers.pop().shutdown(immediate=True)

    async def run(self) -> None:
        """Polls changes and counters, and sends what has changed, until it is cancelled."""
        self._loop = asyncio.get_running_loop()
        async with asyncio.TaskGroup() as tasks:
            for task in (self._poll_changes(), self._poll_counters(), self._send()):
                tasks.create_task(task)

    async def stream(self, is_open: Callable[[], bool]) -> AsyncGenerator[bytes]:
        """Yields the server-sent events for one browser, for as long as `is_open()` is true."""
        messages: asyncio.Queue[bytes] = asyncio.Queue(maxsize=100)
        self._browsers.add(messages)
        self._connected.set()
        try:
            yield b"retry: 1000\n\n"
            while is_open():
                try:
                    async with asyncio.timeout(_ALIVE_S):
                        message = await messages.get()
                except TimeoutError:
                    message = b": alive\n\n"
                except asyncio.QueueShutDown:
                    return
                yield message
        finally:
            self._browsers.discard(messages)

    async def _send(self) -> None:
        while True:
            await self._something.wait()
            await asyncio.sleep(_GATHER_S)
            self._something.clear()
            changed, self._changed = sorted(self._changed), set()
            message = b"data: " + msgspec.json.encode(changed) + b"\n\n"
            for browser in self._browsers:
                if not browser.full():  # a stalled browser reloads everything when it reconnects
                    browser.put_nowait(message)

    async def _poll_changes(self) -> None:
        """Keeps its cursor while no browser is connected or status is away, so that no change is missed."""
        cursor, is_away = "", False
        while True:
            if not self._browsers:
                self._connected.clear()
                await self._connected.wait()
            try:
                changes = await asyncio.to_thread(STATUS.call, GET_CHANGES, after=cursor, timeout_s=5)
            except OperatorError as error:
                if not is_away:
                    log.warning(
                        "console.changes.away", error=str(error), next="pages are reloaded each minute"
                    )
                is_away = True
            else:
                cursor, is_away = changes.cursor, False
                for subject in changes.subjects:
                    self.announce(subject)
            await asyncio.sleep(_RETRY_S if is_away else _GATHER_S / 3)  # spares status in a mass of events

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
