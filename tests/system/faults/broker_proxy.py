"""A way to the broker that can be closed, cut and slowed down, and that can damage records.

Neither netem nor a firewall can be had wherever `make test` runs, so this process carries the bytes.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any

from cli.local.ports import HOST, free_port
from tests.kit.waiting import WITHIN_S


class BrokerProxy:
    """Passes connections to its own port on to `broker_port`, in a thread, until `shut_down`.

    Clients learn the broker's advertised address at their first connection: only where that is this proxy's
    do later ones go through it, too.
    """

    def __init__(self, broker_port: int) -> None:
        self.port = free_port()
        self._broker_port = broker_port
        self._delay_s = 0.0
        self.will_damage = False
        """Whether a byte is changed in the next record that the broker sends uncompressed."""
        self._is_open = True
        self._writers: set[asyncio.StreamWriter] = set()
        self._passes = asyncio.Event()
        self._passes.set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self._run(self._listen())

    def open(self) -> None:
        """Pass connections on again."""
        self._is_open = True

    def close(self) -> None:
        """Close new connections at once. Those that there are stay."""
        self._is_open = False

    def cut(self) -> None:
        """Let nothing arrive any more, in either direction, and close nothing, as a network that drops every
        packet."""
        self._loop.call_soon_threadsafe(self._passes.clear)

    def mend(self) -> None:
        """Pass on again. The connections from before are closed, as a network stack does that gave up."""
        self._run(self._drop_connections())
        self._loop.call_soon_threadsafe(self._passes.set)

    def delay(self, seconds: float) -> None:
        """Let everything take `seconds` longer, each way."""
        self._delay_s = seconds

    def shut_down(self) -> None:
        """Close everything."""
        self._loop.call_soon_threadsafe(self._server.close)
        self._run(self._drop_connections())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(WITHIN_S)

    def _run(self, work: Coroutine[Any, Any, None]) -> None:
        asyncio.run_coroutine_threadsafe(work, self._loop).result(WITHIN_S)

    async def _listen(self) -> None:
        self._server = await asyncio.start_server(self._connect, HOST, self.port)

    async def _drop_connections(self) -> None:
        for writer in self._writers:
            writer.close()
        self._writers.clear()

    async def _connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if not self._is_open:
            writer.close()
            return
        try:
            broker_reader, broker_writer = await asyncio.open_connection(HOST, self._broker_port)
        except OSError:
            writer.close()
            return
        self._writers |= {writer, broker_writer}
        await asyncio.gather(
            self._pass_on(reader, broker_writer), self._pass_on(broker_reader, writer, from_broker=True)
        )
        self._writers -= {writer, broker_writer}

    async def _pass_on(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, from_broker: bool = False
    ) -> None:
        with suppress(OSError):
            while data := await reader.read(65_536):
                if from_broker and self.will_damage and b'{"type":' in data:
                    data, self.will_damage = b'{"TYPE":'.join(data.rsplit(b'{"type":', 1)), False
                if self._delay_s:
                    await asyncio.sleep(self._delay_s)
                await self._passes.wait()
                if writer.is_closing():
                    break
                writer.write(data)
                await writer.drain()
        writer.close()
