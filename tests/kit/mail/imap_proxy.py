"""A proxy between an IMAP client and a real server, with which a test swallows, answers or cuts."""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress


class ImapProxy:
    """Clients connect to `port`. `answer`, `change` and `is_silent` may be set at any time."""

    def __init__(self, server_port: int) -> None:
        self.answer: Callable[[bytes], bytes | None] = lambda _: None
        """What becomes of a command (a line): None passes it on to the server, b"" cuts the connection, and
        other bytes are the answer, after the command's tag."""
        self.change: Callable[[bytes], bytes] = lambda data: data
        """Changes what the server sends."""
        self.is_silent = False
        """Whether nothing that the server sends comes through."""
        self.connections = 0
        self._server_port = server_port
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._sockets: list[socket.socket] = []
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self) -> None:
        """Cut every connection."""
        _close(*self._sockets)
        self._sockets.clear()

    def close(self) -> None:
        _close(self._listener)  # only a shutdown ends the accept that another thread waits in
        self.cut()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self.connections += 1
                try:
                    server = socket.create_connection(("127.0.0.1", self._server_port))
                except OSError:
                    client.close()
                    continue
                self._sockets += [client, server]
                for target in (self._pass_commands, self._pass_answers):
                    threading.Thread(target=target, args=(client, server), daemon=True).start()

    def _pass_commands(self, client: socket.socket, server: socket.socket) -> None:
        with suppress(OSError, ValueError), client.makefile("rb") as lines:
            for line in lines:
                answer = self.answer(line)
                if answer is None:
                    server.sendall(line)
                elif not answer:
                    break
                else:
                    client.sendall(line.split(b" ")[0] + b" " + answer + b"\r\n")
        _close(client, server)

    def _pass_answers(self, client: socket.socket, server: socket.socket) -> None:
        with suppress(OSError):
            while data := server.recv(65_536):
                if not self.is_silent:
                    client.sendall(self.change(data))
        _close(client, server)


def _close(*sockets: socket.socket) -> None:
    for one in sockets:
        with suppress(OSError):
            one.shutdown(socket.SHUT_RDWR)
        one.close()


@contextmanager
def imap_proxy(port: int) -> Iterator[ImapProxy]:
    """A proxy before the server at `port`."""
    proxy = ImapProxy(port)
    try:
        yield proxy
    finally:
        proxy.close()
