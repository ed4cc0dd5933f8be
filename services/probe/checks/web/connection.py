"""One connection, with or without TLS.

TLS runs on memory buffers, because asyncio's transport hides the certificates of a failed handshake. Those
certificates say where to download a missing intermediate certificate.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl

_READ_BYTES = 32_768


class Connection:
    """A connection that owns the non-blocking socket `connected`. Methods raise OSError or SSLError."""

    def __init__(self, connected: socket.socket) -> None:
        self._socket = connected
        self._loop = asyncio.get_running_loop()
        self._has_read = False
        self.tls: ssl.SSLObject | None = None
        with contextlib.suppress(OSError):  # some systems refuse the option once the peer has closed
            connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    async def start_tls(self, context: ssl.SSLContext, name: str) -> ssl.SSLObject:
        """Performs the TLS handshake with `name` as the expected server name, and returns the session."""
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=name)
        while True:
            try:
                self.tls.do_handshake()
            except ssl.SSLWantReadError:
                if not await self._exchange_records():
                    raise ssl.SSLEOFError from None
            else:
                return self.tls  # our last handshake message is sent together with the request

    async def send(self, data: bytes) -> None:
        if self.tls is not None:
            self.tls.write(data)
            data = self._outgoing.read()
        await self._loop.sock_sendall(self._socket, data)

    async def receive(self) -> bytes:
        """Returns the next bytes, or b"" once the server has closed, even without TLS's close_notify."""
        if self.tls is None:
            return await self._receive_raw()
        while True:
            try:
                return self.tls.read(_READ_BYTES)
            except ssl.SSLWantReadError:
                if not await self._exchange_records():
                    return b""
            except ssl.SSLZeroReturnError:
                return b""

    async def _exchange_records(self) -> bool:
        if self._outgoing.pending:
            await self._loop.sock_sendall(self._socket, self._outgoing.read())
        data = await self._receive_raw()
        self._incoming.write(data)
        return bool(data)

    async def _receive_raw(self) -> bytes:
        if self._has_read:
            # Yield, or a server that never stops sending would block the event loop and the timeout.
            await asyncio.sleep(0)
        self._has_read = True
        return await self._loop.sock_recv(self._socket, _READ_BYTES)

    def close(self) -> None:
        """Closes the socket at once, without a TLS shutdown."""
        self._socket.close()
