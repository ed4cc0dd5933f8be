"""Decides which addresses may be probed, and resolves host names.

Every address of a name is checked right before connecting, and the connection goes to that address, not to
the name. So a name that resolves to something else a moment later cannot get around the rules.
"""

from __future__ import annotations

import asyncio
import ipaddress
import socket
import time
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import lru_cache
from typing import Literal, NamedTuple, get_args

from services.probe.checks.check_result import (
    DNS_UNAVAILABLE,
    NO_DNS_ANSWER,
    NO_SUCH_NAME,
    LookupFailed,
    lookup_reason,
)
from services.probe.checks.host_names import ascii_host
from shared.security.ip_addresses import address_kind

Allowance = Literal["loopback", "private"]

_MAX_PATIENCE_S = 1.0
"""How long to wait for the system's lookup before also asking the name servers directly. The wait is cut to a
quarter of the check's timeout if that is shorter."""
_DIRECT_LOOKUPS_AT_ONCE = 32
_TOO_MANY_LOOKUPS = "agent: too many lookups"


class Address(NamedTuple):
    """An address that may be probed: the arguments for connect(), and whether it is this machine's."""

    family: int
    sockaddr: tuple[str, int] | tuple[str, int, int, int]
    local: bool


class AddressRefused(Exception):
    """The address may not be probed; the message says why and what would allow it."""


def refusal(text: str, allow: Collection[str]) -> str | None:
    """Returns why the numeric address `text` may not be probed; None if it may.

    Loopback and private addresses may be probed only if `allow` lists their kind. Link-local, metadata,
    multicast, unspecified and reserved addresses are never probed.
    """
    kind = address_kind(ipaddress.ip_address(text))
    if kind == "public" or kind in allow:
        return None
    if kind in get_args(Allowance):
        return f"{kind} addresses need `allow: [{kind}]`"
    return f"{kind} addresses are never probed"


@lru_cache(maxsize=65_536)
def literal(host: str, port: int, allow: frozenset[str]) -> Address | None:
    """Returns the address if `host` is numeric, or None if it is a name. Raises AddressRefused."""
    try:
        ip = ipaddress.ip_address(ascii_host(host))
    except ValueError:
        return None
    if isinstance(ip, ipaddress.IPv6Address):
        ip = ip.ipv4_mapped or ip  # unwrap: ping cannot use a mapped address, and IPv6 may be missing
    reason = refusal(str(ip), allow)
    if reason is not None:
        raise AddressRefused(reason)
    if isinstance(ip, ipaddress.IPv4Address):
        return Address(socket.AF_INET, (str(ip), port), ip.is_loopback)
    return Address(socket.AF_INET6, (str(ip), port, 0, 0), ip.is_loopback)


class Resolver:
    """Looks up names. Overlapping lookups of one name share the answer; nothing is cached.

    A name whose servers do not answer keeps a thread for many seconds, so there are enough `threads` for a
    zone with hundreds of names. They are started when they are needed.
    """

    def __init__(self, allow: frozenset[str], threads: int = 500) -> None:
        # Processes that only read the agents' file do without the DNS library.
        from services.probe.checks.name_servers.control import ControlQueries

        self.allow = allow
        self.waiting: set[str] = set()
        """The names whose lookup has not begun yet, because every thread is busy."""
        self._threads = ThreadPoolExecutor(threads, thread_name_prefix="lookup")
        self._lookups: dict[tuple[str, float], asyncio.Future[list[str]]] = {}
        self._system_lookups: dict[str, asyncio.Future[list[str] | str]] = {}
        """The system's running lookups by name, each giving addresses or the reason for a failure. A thread
        cannot be cancelled, so a lookup may outlast its check."""
        self._controls = ControlQueries()
        self._turns = asyncio.Semaphore(_DIRECT_LOOKUPS_AT_ONCE)

    async def addresses(self, host: str, port: int, within_s: float = 30.0) -> list[Address]:
        """Returns the addresses of `host` that may be probed, in the order in which to try them.

        Raises AddressRefused if all are forbidden, and LookupFailed if none is found in `within_s` seconds.
        """
        numeric = literal(host, port, self.allow)
        if numeric is not None:
            return [numeric]
        try:
            key = ascii_host(host), within_s
        except ValueError:
            raise LookupFailed(NO_SUCH_NAME) from None
        lookup = self._lookups.get(key)
        if lookup is None:
            lookup = self._lookups[key] = asyncio.ensure_future(self._look_up(*key))
            lookup.add_done_callback(lambda _: self._lookups.pop(key, None))
        return _allowed(await asyncio.shield(lookup), port, self.allow)

    async def _look_up(self, host: str, within_s: float) -> list[str]:
        deadline = time.monotonic() + within_s
        system = self._system_lookups.get(host)
        if system is None:
            system = self._system_lookups[host] = asyncio.ensure_future(self._ask_system(host))
        await asyncio.wait({system}, timeout=min(_MAX_PATIENCE_S, within_s / 4))
        if system.done():
            found = system.result()
            if isinstance(found, list):
                return found
            if found == NO_SUCH_NAME and host.removesuffix(".").endswith(".invalid"):
                raise LookupFailed(found)  # no resolver knows a name under .invalid (RFC 6761)
        return await self._ask_name_servers(host, system, deadline)

    async def _ask_name_servers(
        self, host: str, system: asyncio.Future[list[str] | str], deadline: float
    ) -> list[str]:
        """Races a direct query of the name servers against the `system` lookup. Raises LookupFailed."""
        from services.probe.checks.name_servers.direct_lookup import DirectLookup

        direct = DirectLookup(host, self._controls, self._turns)
        asking = asyncio.create_task(direct.run())
        reason = _TOO_MANY_LOOKUPS if host in self.waiting else NO_DNS_ANSWER
        try:
            for lookup in asyncio.as_completed((system, asking), timeout=deadline - time.monotonic()):
                with suppress(TimeoutError):
                    found = await lookup
                    if isinstance(found, str):
                        reason = found
                    elif found:
                        return found
        finally:
            asking.cancel()
        if found := direct.addresses():
            return found
        raise LookupFailed(direct.explain_failure(reason))

    async def _ask_system(self, host: str) -> list[str] | str:
        self.waiting.add(host)
        try:
            return await asyncio.get_running_loop().run_in_executor(self._threads, self._begin, host)
        except socket.gaierror as error:
            if f".{host}".removesuffix(".").endswith(".localhost"):
                return ["127.0.0.1", "::1"]  # as in browsers (RFC 6761)
            return lookup_reason(error)
        except OSError:
            return DNS_UNAVAILABLE
        finally:
            del self._system_lookups[host]

    def _begin(self, host: str) -> list[str]:
        self.waiting.discard(host)
        return _getaddrinfo(host)

    def close(self) -> None:
        """Ends the lookup threads without waiting for answers."""
        for lookup in self._lookups.values():
            lookup.cancel()
        self._controls.close()
        self._threads.shutdown(wait=False, cancel_futures=True)


def _allowed(found: list[str], port: int, allow: frozenset[str]) -> list[Address]:
    """Returns the addresses in `found` that may be probed. A forbidden address is simply skipped, as a
    browser would move on to the others too. Raises AddressRefused if all are forbidden."""
    allowed, refused = [], None
    for text in found:
        try:
            allowed.append(literal(text, port, allow))
        except AddressRefused as error:
            refused = error
    if refused is not None and not allowed:
        raise refused
    return [address for address in dict.fromkeys(allowed) if address is not None]


def _getaddrinfo(host: str) -> list[str]:
    entries = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    # dict.fromkeys: each address once, in the resolver's order of preference.
    return list(dict.fromkeys(str(entry[4][0]).partition("%")[0] for entry in entries))


def is_name(host: str) -> bool:
    """Whether `host` has to be looked up."""
    try:
        ipaddress.ip_address(ascii_host(host))
    except ValueError:
        return True
    return False
