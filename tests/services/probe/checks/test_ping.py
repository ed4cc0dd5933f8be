"""One lost ping is not down. The network is a pair of sockets, since only root can make a real one lossy."""

from __future__ import annotations

import errno
import socket
from contextlib import closing

import pytest

from services.probe.checks import icmp
from services.probe.checks.addresses import Address

FIRST, SECOND = (Address(socket.AF_INET, (f"127.0.0.{number}", 0), True) for number in (1, 2))
IPV6 = Address(socket.AF_INET6, ("::1", 0, 0, 0), True)


@pytest.fixture
def ping(monkeypatch):
    """Pings over a network that delivers the reply to the request which `reply_to` picks of those so far."""

    async def run(addresses, reply_to, timeout_s=0.5):
        requests = []

        class PingSocket(socket.socket):
            def sendto(self, packet, destination):
                if ":" in destination[0]:
                    raise OSError(errno.ENETUNREACH, "Network is unreachable")
                requests.append((destination[0], packet))
                if answered := reply_to(requests):
                    self.network.send(b"\0" + answered[1][1:])

            def close(self):
                self.network.close()
                super().close()

        def open_socket(_family):
            near, far = socket.socketpair(type=socket.SOCK_DGRAM)
            opened = PingSocket(fileno=near.detach())
            opened.setblocking(False)
            opened.network = far
            return opened, False

        monkeypatch.setattr(icmp, "open_socket", open_socket)
        with closing(icmp.Pinger()) as pinger:
            result = await pinger.check(addresses, timeout_s)
        return result.outcome, result.error, len(requests)

    return run


@pytest.mark.parametrize("lost", [1, 2])
async def test_lost_requests_are_repeated(ping, lost):
    assert (await ping([FIRST], lambda sent: len(sent) > lost and sent[-1], 1))[:2] == ("up", None)


async def test_a_reply_that_comes_after_the_next_request_counts(ping):
    assert (await ping([FIRST], lambda sent: len(sent) == 2 and sent[0], 1))[:2] == ("up", None)


async def test_a_host_that_replies_gets_one_request(ping):
    assert await ping([FIRST], lambda sent: sent[-1], 30) == ("up", None, 1)


async def test_a_host_is_down_when_four_requests_are_lost(ping):
    assert await ping([FIRST], lambda _: None, 0.1) == ("down", "timeout", 4)


@pytest.mark.parametrize("before", [FIRST, IPV6])
async def test_any_address_of_a_name_may_reply(ping, before):
    result = await ping([before, SECOND], lambda sent: sent[-1][0] == "127.0.0.2" and sent[-1], 30)
    assert result[:2] == ("up", None)


async def test_a_host_with_ipv6_alone_is_unknown_to_an_agent_without(ping):
    assert await ping([IPV6], lambda _: None, 30) == ("unknown", "agent: no IPv6", 0)
