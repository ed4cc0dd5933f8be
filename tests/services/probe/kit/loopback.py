"""Servers on loopback that send exactly the bytes that they are told to."""

import contextlib
import selectors
import socket
import struct
import threading
import time

import hpack

from services.probe.checks.addresses import Address

PAGE = b"<!doctype html><html><title>App</title><body>Welcome</body></html>"


def address(port, host="127.0.0.1"):
    return Address(socket.AF_INET, (host, port), True)


async def resolve(_host, port):
    return [address(port)]


def verdict(result):
    """The outcome, and after a comma the reason or the warning."""
    return ", ".join(filter(None, (result.outcome, result.error, result.warning)))


class Loopback:
    """Each server is a function that gets a connected socket, in a thread of its own."""

    def __init__(self):
        self._selector = selectors.DefaultSelector()
        self._sockets = []
        self._is_closed = False
        self._thread = threading.Thread(target=self._accept, daemon=True)
        self._thread.start()

    def _bind(self, host="127.0.0.1", port=0):
        bound = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
        self._sockets.append(bound)
        bound.bind((host, port))
        return bound

    def serve(self, handler, tls=None):
        """Returns the port."""
        listener = self._bind()
        listener.listen(64)
        self._selector.register(listener, selectors.EVENT_READ, (handler, tls))
        return listener.getsockname()[1]

    def refuse(self):
        """Returns a port that is ours and does not listen."""
        return self._bind().getsockname()[1]

    def ignore(self, host, port):
        """Fills the queue of a listener, so that it neither accepts nor refuses."""
        listener = self._bind(host, port)
        listener.listen(0)
        for _ in range(4):
            waiting = socket.socket(listener.family)
            self._sockets.append(waiting)
            waiting.setblocking(False)
            waiting.connect_ex(listener.getsockname())

    def _accept(self):
        while not self._is_closed:
            for key, _ in self._selector.select(0.05):
                connection = key.fileobj.accept()[0]
                threading.Thread(target=_run, args=(connection, *key.data), daemon=True).start()

    def close(self):
        self._is_closed = True
        self._thread.join()
        self._selector.close()
        for one in self._sockets:
            one.close()


def _run(connection, handler, tls):
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with (
        contextlib.suppress(OSError),
        tls.wrap_socket(connection, server_side=True) if tls else connection as ready,
    ):
        handler(ready)


def read_request(connection):
    request = b""
    while b"\r\n\r\n" not in request:
        if not (data := connection.recv(65_536)):
            raise ConnectionError
        request += data
    return request.decode("latin-1")


def answer(*headers, status="200 OK", body=PAGE, kind="text/html"):
    """A well-formed answer."""
    lines = [f"HTTP/1.1 {status}", f"Content-Type: {kind}", f"Content-Length: {len(body)}", *headers]
    return "\r\n".join([*lines, "Connection: close", "", ""]).encode("latin-1") + body


def redirect(location, *headers, status=302):
    return answer(f"Location: {location}", *headers, status=f"{status} Moved", body=b"")


def sends(*steps):
    """Reads a request, and then sends each step that is bytes and calls the others."""

    def handle(connection):
        read_request(connection)
        perform(connection, steps)

    return handle


def perform(connection, steps):
    for step in steps:
        connection.sendall(step) if isinstance(step, bytes) else step(connection)


def responds(respond):
    """Sends what `respond` makes of the request."""
    return lambda connection: connection.sendall(respond(read_request(connection)))


def routes(pages):
    return responds(lambda request: pages.get(request.split()[1], answer(status="404 Not Found")))


def hang(connection):
    while connection.recv(65_536):
        pass


def pause(_connection):
    time.sleep(0.02)


def reset(connection):
    time.sleep(0.1)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def forever(data, every_s=0.05):
    def repeat(connection):
        while True:
            connection.sendall(data)
            time.sleep(every_s)

    return repeat


def frame(kind, payload=b"", flags=0, stream=1):
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


def headers_frames(*fields, status="200", ends=False):
    """HEADERS, and CONTINUATION where it takes more. Without `status` they are trailers."""
    first = [(":status", status), ("content-type", "text/html")] if status else []
    block = hpack.Encoder().encode([(*field, True) for field in (*first, *fields)], huffman=False)
    parts = [block[start : start + 16_000] for start in range(0, len(block), 16_000)]
    return b"".join(
        frame(9 if number else 1, part, 4 * (number == len(parts) - 1) + (ends and not number))
        for number, part in enumerate(parts)
    )


def data_frame(data=PAGE, ends=True):
    return frame(0, data, int(ends))


def speaks_http2(*steps, otherwise=None):
    """Like `sends`, in HTTP/2. A client that has not chosen it gets `otherwise`, or nothing."""

    def handle(connection):
        if connection.selected_alpn_protocol() != "h2":
            return otherwise and otherwise(connection)
        with connection.makefile("rb") as incoming:
            connection.sendall(frame(4, stream=0))
            incoming.read(24)
            while (header := incoming.read(9)) and header[3] != 1:
                incoming.read(int.from_bytes(header[:3]))
        perform(connection, [frame(4, flags=1, stream=0), *steps])
        # It takes one request, and waits so that no reset overtakes its answer.
        return hang(connection)

    return handle
