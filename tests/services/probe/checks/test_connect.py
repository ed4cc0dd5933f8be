"""A name with several addresses is up when any of them serves (RFC 8305)."""

from __future__ import annotations

import asyncio
import errno
import socket
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing

import pytest

from services.probe.checks.addresses import Address
from services.probe.checks.check_result import NO_IPV6, NO_ROUTE, failure
from services.probe.checks.connect import attempt_delay_s, connect_first, interleave_families
from services.probe.checks.tcp import TcpProber
from tests.kit.waiting import until


@pytest.fixture
def ports() -> Iterator[dict[str, Address]]:
    """A port that serves, one that refuses, and one that is silent because its queue is full."""
    with ExitStack() as stack:
        sockets = {name: stack.enter_context(socket.socket()) for name in ("serves", "refuses", "silent")}
        for one in sockets.values():
            one.bind(("127.0.0.1", 0))
        sockets["serves"].listen(64)
        sockets["silent"].listen(0)
        for _ in range(4):
            waiting = stack.enter_context(socket.socket())
            waiting.setblocking(False)
            waiting.connect_ex(sockets["silent"].getsockname())
        yield {name: Address(socket.AF_INET, one.getsockname(), True) for name, one in sockets.items()}


IPV6 = Address(socket.AF_INET6, ("::1", 9, 0, 0), True)
CLOSED = -1


def record_sockets(monkeypatch):
    """Returns a list of the sockets that this thread makes from now on. Other threads have their own."""
    made, thread = [], threading.current_thread()

    class Recorded(socket.socket):
        def __init__(self, *arguments, **named):
            super().__init__(*arguments, **named)
            if threading.current_thread() is thread:
                made.append(self)

    monkeypatch.setattr(socket, "socket", Recorded)
    return made


def fail_connects(monkeypatch, family, number):
    """Makes the kernel's answer to each connect of this family `number`, before anything is sent."""

    class Failing(socket.socket):
        def __init__(self, wanted=socket.AF_INET, *more, **named):
            super().__init__(socket.AF_INET if wanted == family else wanted, *more, **named)
            self.fails = wanted == family

        def connect_ex(self, address):
            return number if self.fails else super().connect_ex(address)

    monkeypatch.setattr(socket, "socket", Failing)


async def check(addresses, timeout_s=30):
    with closing(TcpProber()) as prober:
        result = await prober.check(addresses, timeout_s)
    return result.outcome, result.error


@pytest.mark.parametrize("before", [["silent"], ["refuses"], ["silent", "refuses", "silent"]])
async def test_an_address_that_serves_is_found_behind_others_and_no_socket_stays_open(
    ports, before, monkeypatch
):
    attempts = record_sockets(monkeypatch)
    connected, address = await connect_first([*(ports[name] for name in before), ports["serves"]], 0.2)
    with connected:
        assert (address, connected.getpeername()) == (ports["serves"], ports["serves"].sockaddr)
        assert [one.fileno() for one in attempts] == [CLOSED] * len(before) + [connected.fileno()]


async def test_the_error_of_the_target_is_raised_rather_than_that_of_a_missing_route(ports, monkeypatch):
    fail_connects(monkeypatch, socket.AF_INET6, errno.ENETUNREACH)
    with pytest.raises(ConnectionRefusedError):
        await connect_first([IPV6, ports["refuses"]])
    with pytest.raises(OSError, match="No route from this machine") as raised:
        await connect_first([IPV6])
    assert failure(raised.value.errno).error == "agent: no IPv6"


async def test_a_timeout_of_the_caller_closes_every_attempt(ports, monkeypatch):
    attempts = record_sockets(monkeypatch)
    connecting = asyncio.create_task(connect_first([ports["silent"]] * 5, 0.1))
    await until(lambda: len(attempts) == 5)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(connecting, 0.01)
    assert [one.fileno() for one in attempts] == [CLOSED] * 5


async def test_a_tcp_check_is_down_only_when_no_address_serves(ports):
    assert await check([ports["silent"], ports["serves"]]) == ("up", None)
    assert await check([ports["refuses"], ports["refuses"]]) == ("down", "refused")
    assert await check([ports["silent"], ports["refuses"]], 0.5) == ("down", "refused")
    assert await check([ports["silent"]] * 30, 0.1) == ("down", "timeout")
    assert await check([*[ports["refuses"]] * 400, ports["serves"]]) == ("up", None)


@pytest.mark.parametrize(("count", "within_s"), [(2, 0.05), (2, 0.2), (2, 5), (8, 0.8), (100, 5)])
def test_the_last_address_has_half_of_the_time_left(count, within_s):
    assert 0.01 <= attempt_delay_s(count, within_s) <= 0.25
    assert attempt_delay_s(count, within_s) * (count - 1) == pytest.approx(min(within_s / 2, (count - 1) / 4))


def test_the_families_take_turns_beginning_with_the_preferred_one():
    six = [Address(socket.AF_INET6, ("::1", port, 0, 0), True) for port in (1, 2, 3)]
    four = Address(socket.AF_INET, ("127.0.0.1", 4), True)
    assert interleave_families([*six, four]) == [six[0], four, six[1], six[2]]


@pytest.mark.parametrize("number", [errno.ENETUNREACH, errno.EADDRNOTAVAIL])
async def test_without_ipv6_the_other_addresses_decide_and_none_is_unknown(ports, monkeypatch, number):
    fail_connects(monkeypatch, socket.AF_INET6, number)
    assert await check([IPV6, ports["serves"]]) == ("up", None)
    assert await check([ports["refuses"], IPV6]) == ("down", "refused")
    assert await check([IPV6, ports["silent"]], 0.5) == ("down", "timeout")
    assert await check([IPV6]) == await check([IPV6, IPV6]) == ("unknown", "agent: no IPv6")
    assert failure(NO_IPV6).outcome == failure(NO_ROUTE).outcome == "unknown"


async def test_a_machine_without_a_route_knows_nothing_of_the_target(ports, monkeypatch):
    fail_connects(monkeypatch, socket.AF_INET, errno.ENETUNREACH)
    assert await check([ports["serves"]]) == ("unknown", "agent: no route")


async def test_an_address_that_could_not_be_tried_for_lack_of_memory_makes_the_check_unknown(
    ports, monkeypatch
):
    fail_connects(monkeypatch, socket.AF_INET6, errno.ENOMEM)
    assert await check([ports["refuses"], IPV6]) == ("unknown", "agent: out of memory")
