"""Connects to whichever of a name's addresses answers first, as browsers do (Happy Eyeballs, RFC 8305)."""

from __future__ import annotations

import asyncio
import errno
import math
import os
import socket
from collections import deque
from collections.abc import Iterable
from itertools import zip_longest

from services.probe.checks.addresses import Address
from services.probe.checks.check_result import NO_IPV6, NO_ROUTE

_ATTEMPT_DELAY_S = 0.25
_MIN_ATTEMPT_DELAY_S = 0.01
"""The shortest delay between attempts. This and the usual delay come from RFC 8305, section 5."""
_SHORTAGES = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.EAGAIN, errno.ENOMEM, errno.EADDRNOTAVAIL)
_WITHOUT_IPV6 = (errno.ENETUNREACH, errno.EHOSTUNREACH, errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT)
_NOT_FROM_HERE = (NO_IPV6, NO_ROUTE, errno.EACCES, errno.EPERM)


async def connect_first(
    addresses: Iterable[Address], within_s: float = math.inf
) -> tuple[socket.socket, Address]:
    """Connects to the first address that answers. Returns a non-blocking socket, and that address.

    The caller closes the socket. The next address is tried when an attempt fails or stays silent for a
    moment; earlier attempts go on. The caller enforces the timeout, and passes it as `within_s` so that every
    address gets its turn. Raises the most informative OSError if all addresses fail, or at once if this
    machine is out of resources. `check_result.failure` can interpret the errno.
    """
    loop = asyncio.get_running_loop()
    untried = deque(interleave_families(addresses))
    delay_s = attempt_delay_s(len(untried), within_s)
    attempts: dict[socket.socket, Address] = {}
    faults: list[int] = []
    changed = asyncio.Event()
    answered: list[socket.socket] = []

    def note_answer(attempt: socket.socket) -> None:
        loop.remove_writer(attempt.fileno())
        answered.append(attempt)
        changed.set()

    try:
        while untried or attempts:
            if untried:
                address = untried.popleft()
                try:
                    attempt = _start_connect(address)
                except OSError as error:
                    faults.append(fault_at_start(error.errno, address.family))
                    if (
                        faults[-1] in _SHORTAGES
                    ):  # out of resources: the address that cannot be tried may be the one that works
                        raise
                    continue
                attempts[attempt] = address
                loop.add_writer(attempt.fileno(), note_answer, attempt)
            next_turn = loop.call_later(delay_s, changed.set) if untried else None
            await changed.wait()
            changed.clear()
            if next_turn is not None:
                next_turn.cancel()
            while answered:
                attempt = answered.pop(0)
                address = attempts.pop(attempt)
                number = attempt.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
                if not number:
                    return attempt, address
                attempt.close()
                faults.append(number)
    finally:
        for attempt in attempts:
            loop.remove_writer(attempt.fileno())
            attempt.close()
    number = most_telling(faults)
    raise OSError(number, os.strerror(number) if number > 0 else "No route from this machine")


def _start_connect(address: Address) -> socket.socket:
    attempt = socket.socket(address.family, socket.SOCK_STREAM)
    attempt.setblocking(False)
    number = attempt.connect_ex(address.sockaddr)
    if number not in (0, errno.EINPROGRESS):
        attempt.close()
        raise OSError(number, os.strerror(number))
    return attempt


def interleave_families(addresses: Iterable[Address]) -> list[Address]:
    """Alternates IPv6 and IPv4 addresses. If either protocol is broken, the next attempt uses the other."""
    families: dict[int, list[Address]] = {}
    for address in addresses:
        families.setdefault(address.family, []).append(address)
    return [one for turn in zip_longest(*families.values()) for one in turn if one is not None]


def attempt_delay_s(attempts: int, within_s: float) -> float:
    """Returns how many seconds to wait between attempts on different addresses. If possible, the delay is
    short enough to leave the last attempt at least half of `within_s`."""
    return max(_MIN_ATTEMPT_DELAY_S, min(_ATTEMPT_DELAY_S, within_s / 2 / max(1, attempts - 1)))


def fault_at_start(number: int | None, family: int) -> int:
    """Returns the errno to report for a failure before any packet left this machine. An error such as
    "Network unreachable" becomes NO_ROUTE or NO_IPV6, because it comes from the local routing table and says
    nothing about the target."""
    if family == socket.AF_INET6 and number in _WITHOUT_IPV6:
        return NO_IPV6
    if number in (errno.ENETUNREACH, errno.ENETDOWN):
        return NO_ROUTE
    return number or errno.EIO


def most_telling(faults: Iterable[int]) -> int:
    """Picks the errno to report after every address has failed. A shortage on this machine, such as too many
    open files, ranks first: it kept an address from being tried, and that address may work. An error that
    says that this machine cannot reach an address ranks last."""
    return min(
        faults,
        key=lambda number: (number not in _SHORTAGES, number in _NOT_FROM_HERE, number != errno.ECONNREFUSED),
        default=errno.ETIMEDOUT,
    )
