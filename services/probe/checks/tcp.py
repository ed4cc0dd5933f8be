"""TCP checks, thousands at once: non-blocking sockets on a selector of their own.

A check is up if the connection is accepted, even if a reset follows. It is down if refused, unreachable or
timed out. To start on time, checks have no task or timer of their own. All checks that are due at one time
are prepared in advance, start together and time out together (see docs/reference/benchmarks.md).
"""

from __future__ import annotations

import asyncio
import errno
import selectors
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any, Literal

from services.probe.checks.addresses import Address
from services.probe.checks.check_result import TIMEOUT, CheckResult, failure
from services.probe.checks.connect import attempt_delay_s, fault_at_start, interleave_families, most_telling
from services.probe.checks.fields import Port, Query, Seconds, StrictModel

Done = Callable[[CheckResult, float], None]
"""A callback that receives a connect's result and its start time (monotonic seconds)."""

# Connections are closed with a reset: otherwise all ports would soon be in TIME_WAIT.
_RESET_ON_CLOSE = struct.pack("ii", 1, 0)
_TCP_INFO_RTT = 68
_STARTED = (0, errno.EINPROGRESS)


class Tcp(StrictModel):
    """A check that opens a TCP connection. Its results have the check name "tcp:PORT"."""

    kind: Literal["tcp"]
    port: Port
    required: bool = True
    timeout_s: Seconds | None = None
    query: Query | None = None

    @property
    def check(self) -> str:
        """The name of the check in its results."""
        return f"tcp:{self.port}"

    def locate(self, host: str) -> tuple[str, int]:
        """The host and port to probe, for a target at `host`."""
        return host, self.port

    def list_instances(self, host: str) -> list[str]:
        """Returns the `instance` labels that blackbox_exporter may have for this check of `host`."""
        return [f"[{host}]:{self.port}" if ":" in host else f"{host}:{self.port}"]


class Connect:
    """One TCP connection attempt. It opens its socket in advance, and calls `done` once with the result."""

    __slots__ = ("_done", "_socket", "address", "fault", "started_ns")

    def __init__(self, address: Address, done: Done) -> None:
        self.address = address
        self._done = done
        self.started_ns = 0
        self.fault: int | None = None
        self._socket: socket.socket | None = None
        try:
            self._socket = socket.socket(address.family, socket.SOCK_STREAM)
            self._socket.setblocking(False)
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
        except OSError as error:
            self.fault = fault_at_start(error.errno, address.family)

    def start(self) -> None:
        """Starts connecting. A failure at this point is reported when the connect is registered."""
        self.started_ns = time.monotonic_ns()
        if self._socket is not None:
            number = self._socket.connect_ex(self.address.sockaddr)
            if number not in _STARTED:
                self.fault = fault_at_start(number, self.address.family)

    def register(self, selector: selectors.BaseSelector) -> bool:
        """Registers the socket with `selector`. Returns False if the connect has already failed."""
        if self.fault is not None or self._socket is None:
            return False
        selector.register(self._socket, selectors.EVENT_WRITE, self)
        return True

    def result(self) -> CheckResult:
        """Returns the connect's result. Call it only after the selector has reported the socket as ready."""
        if self._socket is None:
            return failure(self.fault, self.address.local)
        number = self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if number:
            self.fault = number
            return failure(number, self.address.local)
        return CheckResult("up", _rtt_us(self._socket, self.started_ns), None, self.address.local)

    def finish(self, result: CheckResult) -> None:
        """Passes `result` to the `done` callback. Call it only once."""
        self._done(result, self.started_ns / 1e9)

    def close(self, selector: selectors.BaseSelector | None = None) -> None:
        """Closes the socket. A second call does nothing."""
        if self._socket is not None:
            if selector is not None:
                selector.unregister(self._socket)
            self._socket.close()
            self._socket = None

    @property
    def open(self) -> bool:
        """Whether the answer is still awaited."""
        return self._socket is not None


class TcpProber:
    """Watches the TCP connects in flight. Use it only on the event loop that created it."""

    def __init__(self) -> None:
        self._closed = False
        self._loop = asyncio.get_running_loop()
        self._selector = selectors.DefaultSelector()
        self._loop.add_reader(self._selector_fd(), self._answered)

    def _selector_fd(self) -> int:
        selector: Any = self._selector
        return int(selector.fileno())

    def watch(self, connects: Iterable[Connect], timeout_s: float) -> None:
        """Watches connects that were just started. A connect without an answer in `timeout_s` is down."""
        waiting = []
        for connect in connects:
            if connect.register(self._selector):
                waiting.append(connect)
            else:
                result = failure(connect.fault, connect.address.local)
                connect.close()
                connect.finish(result)
        if waiting:
            self._loop.call_later(timeout_s, self._expire, waiting)

    async def check(self, addresses: Iterable[Address], timeout_s: float) -> CheckResult:
        """Connects to the first of `addresses` that answers, within `timeout_s` for all of them."""
        race = _Race(self, self._loop, interleave_families(addresses), timeout_s)
        try:
            return await race.result
        finally:
            race.close(None if self._closed else self._selector)

    def _answered(self) -> None:
        if self._closed:
            return
        for key, _ in self._selector.select(0):
            connect: Connect = key.data
            result = connect.result()
            connect.close(self._selector)
            connect.finish(result)

    def _expire(self, waiting: list[Connect]) -> None:
        # Answers that have arrived count, however late the event loop notices them.
        self._answered()
        for connect in waiting:
            if connect.open and not self._closed:
                connect.close(self._selector)
                connect.finish(TIMEOUT._replace(local=connect.address.local))

    def close(self) -> None:
        """Closes all sockets. The connects in flight report no result."""
        self._closed = True
        self._loop.remove_reader(self._selector_fd())
        for key in list(self._selector.get_map().values()):
            key.data.close()
        self._selector.close()


class _Race:
    """Races a name's addresses like `connect.connect_first`, but on the prober's selector and without a task.
    Most names have several addresses, and an agent makes thousands of these checks a second.

    On a local shortage of resources, `connect_first` gives up at once. This race goes on with the other
    addresses, and reports the shortage only if none of them accepts the connection.
    """

    def __init__(
        self, prober: TcpProber, loop: asyncio.AbstractEventLoop, addresses: list[Address], timeout_s: float
    ) -> None:
        self.result: asyncio.Future[CheckResult] = loop.create_future()
        self._prober, self._loop, self._addresses = prober, loop, addresses
        self._deadline = loop.time() + timeout_s
        self._delay_s = attempt_delay_s(len(addresses), timeout_s)
        self._connects: list[Connect] = []
        self._next_turn: asyncio.Handle | None = None
        if addresses:
            self._try_next()
        else:
            self.result.set_result(TIMEOUT)

    def _try_next(self) -> None:
        connect = Connect(self._addresses[len(self._connects)], self._ended)
        self._connects.append(connect)
        is_last = len(self._connects) == len(self._addresses)
        self._next_turn = None if is_last else self._loop.call_later(self._delay_s, self._try_next)
        connect.start()
        self._prober.watch([connect], self._deadline - self._loop.time())

    def _ended(self, result: CheckResult, _started: float) -> None:
        if self.result.done():
            return
        if self._next_turn is not None:
            self._next_turn.cancel()
        if result.outcome == "up":
            self.result.set_result(result)
        elif self._next_turn is not None and self._loop.time() < self._deadline:
            self._next_turn = self._loop.call_soon(self._try_next)
        elif not any(connect.open for connect in self._connects):
            fault = most_telling(connect.fault or errno.ETIMEDOUT for connect in self._connects)
            self.result.set_result(failure(fault, all(address.local for address in self._addresses)))

    def close(self, selector: selectors.BaseSelector | None) -> None:
        if self._next_turn is not None:
            self._next_turn.cancel()
        while self._connects:
            self._connects.pop().close(selector)


def _rtt_us(connected: socket.socket, started_ns: int) -> int:
    """The duration of the handshake (µs), measured by the kernel where possible."""
    if sys.platform == "linux":
        info = connected.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO_RTT + 4)
        if len(info) == _TCP_INFO_RTT + 4:
            return max(1, int(struct.unpack_from("I", info, _TCP_INFO_RTT)[0]))
    return max(1, (time.monotonic_ns() - started_ns) // 1_000)
