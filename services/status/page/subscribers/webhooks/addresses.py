"""Restricts the addresses that webhooks may call, to prevent server-side request forgery.

The host name is resolved when connecting, all of its IP addresses are checked, and the connection is made
directly to a checked address. So DNS rebinding cannot bypass the check.
"""

from __future__ import annotations

import asyncio
import re
import socket
from collections.abc import Awaitable, Callable, Iterable
from ipaddress import ip_address
from typing import Any
from urllib.parse import urlsplit

import httpcore
from msgspec import Struct

from garant.client.status.webhooks import URL_MOST
from garant.errors import InvalidRequest
from shared.security.ip_addresses import IpAddress, address_kind

Lookup = Callable[[str], Awaitable[list[str]]]
"""Resolves a host's name to numeric addresses. Raises OSError."""

_HOST = re.compile(r"[A-Za-z0-9._:-]{1,253}")
_PRIVATE_ADVICE = (
    " (name its host in the status service's GARANT_STATUS_WEBHOOK_PRIVATE_HOSTS, or allow all with "
    "GARANT_STATUS_WEBHOOK_ALLOW_PRIVATE)"
)


class WebhookAddressRefused(InvalidRequest):
    """A webhook's URL or IP address is not allowed. The message says why, without naming the address."""


async def system_lookup(host: str) -> list[str]:
    found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    return list(dict.fromkeys(str(entry[4][0]).partition("%")[0] for entry in found))


class AddressRules(Struct, frozen=True):
    """What webhooks may call besides public HTTPS addresses. `allow_private` permits private and loopback
    addresses for all hosts, and `private_hosts` permits them for the listed hosts. `ca_file` has certificates
    to trust instead of the system's."""

    allow_http: bool = False
    allow_private: bool = False
    ca_file: str | None = None
    lookup: Lookup = system_lookup
    private_hosts: frozenset[str] = frozenset()


def check_url(url: str, rules: AddressRules) -> str:
    """Returns the URL if it is allowed for a webhook, judging without a DNS lookup. Otherwise raises
    WebhookAddressRefused."""
    if len(url) > URL_MOST or not re.fullmatch(r"[!-~]+", url):
        raise WebhookAddressRefused(f"a webhook's address is a URL of at most {URL_MOST} ASCII characters")
    try:
        parts = urlsplit(url)
        host, port = parts.hostname or "", parts.port
    except ValueError:
        host, port = "", None
    if not _HOST.fullmatch(host) or port == 0:
        raise WebhookAddressRefused(
            "this is not a valid URL; write https://host/path (non-ASCII names as xn--...)"
        )
    if parts.scheme != "https" and not (rules.allow_http and parts.scheme == "http"):
        advice = " (GARANT_STATUS_WEBHOOK_ALLOW_HTTP would allow http://)" if parts.scheme == "http" else ""
        raise WebhookAddressRefused(f"a webhook's address must begin with https://{advice}")
    if parts.username is not None or parts.password is not None or parts.fragment:
        raise WebhookAddressRefused("a webhook's address must not contain a user, a password or a #fragment")
    if (ip := _parse_ip(host)) is not None:
        _check_ip(ip, host, rules)
    return url


async def check_reachable(url: str, rules: AddressRules) -> None:
    """Checks a webhook's URL and all IP addresses of its host. Raises WebhookAddressRefused if any of them is
    not allowed, or if the host does not exist."""
    host = urlsplit(check_url(url, rules)).hostname or ""
    await _addresses(host, rules)


def _parse_ip(host: str) -> IpAddress | None:
    try:
        return ip_address(host)
    except ValueError:
        return None


def _check_ip(ip: IpAddress, host: str, rules: AddressRules) -> None:
    kind = address_kind(ip)
    is_local = kind in ("private", "loopback")
    if kind != "public" and not (is_local and (rules.allow_private or host.lower() in rules.private_hosts)):
        advice = _PRIVATE_ADVICE if is_local else ""
        raise WebhookAddressRefused(f"a webhook cannot have a {kind} address{advice}")


async def _addresses(host: str, rules: AddressRules) -> list[str]:
    """Every address of the host. Raises WebhookAddressRefused unless all of them are allowed."""
    try:
        found = [host] if _parse_ip(host) else await rules.lookup(host)
    except OSError, UnicodeError:
        found = []
    if not found:
        raise WebhookAddressRefused("the host does not exist")
    for text in found:
        _check_ip(ip_address(text), host, rules)
    return found


class CheckedNetwork(httpcore.AsyncNetworkBackend):
    """An httpcore backend that connects only to allowed IP addresses. TLS still verifies the host name."""

    def __init__(self, rules: AddressRules) -> None:
        self._rules = rules
        self._network = httpcore.AnyIOBackend()

    async def connect_tcp(
        self,
        host: str,
        port: int,
        timeout: float | None = None,  # noqa: ASYNC109 - the library's own signature
        local_address: str | None = None,
        socket_options: Iterable[Any] | None = None,
    ) -> httpcore.AsyncNetworkStream:
        """Connects to the first of the host's IP addresses that responds. Raises WebhookAddressRefused or
        httpcore.ConnectError."""
        failed: Exception = httpcore.ConnectError("no address")
        for address in await _addresses(host, self._rules):
            try:
                return await self._network.connect_tcp(
                    address, port, timeout, local_address=local_address, socket_options=socket_options
                )
            except (httpcore.ConnectError, httpcore.ConnectTimeout) as error:
                failed = error
        raise failed
