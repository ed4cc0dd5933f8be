"""Forwards ports between containers, so that Garant's processes reach each other on 127.0.0.1.

The processes listen only on loopback. Docker cannot publish such a port, so each container relays it to an
outer port, open on all interfaces. The relay checks where each connection comes from, because before Docker
28, other machines on the LAN can reach a container directly, even if its port is published on 127.0.0.1.
"""

from __future__ import annotations

import asyncio
import platform
import socket
import sys
from collections.abc import Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from cli.local.ports import HOST
from cli.local.settings import LocalSettings
from services.status.page.server.settings import PublicSettings

OUTER_PORTS = {
    "receiver": ("receiver", 8079),
    "billing": ("garant", 8083),
    "support": ("garant", 8084),
    "console": ("garant", 8085),
    "portal": ("portal", 8086),
    "status": ("status-page", 8087),
    "status_api": ("garant", 8088),
    "origin": ("garant", 8089),
    "status_health": ("status-page", 8090),
    "broker": ("garant", 9092),
}
"""The container of each server, and the port at which the other containers reach it."""


def list_own_networks(routes: str, kernel: str) -> list[IPv4Network]:
    """Returns the networks from which the host and the other containers connect. `routes` is the text of
    /proc/net/route. A route there with a mask and no gateway is one of the container's own networks."""
    # Docker Desktop rewrites client addresses, and other machines cannot reach its containers directly.
    if "linuxkit" in kernel:
        return [IPv4Network("0.0.0.0/0")]
    networks = [IPv4Network("127.0.0.0/8")]
    for row in map(str.split, routes.splitlines()[1:]):
        network, gateway, mask = (
            IPv4Address(int(row[at], 16).to_bytes(4, sys.byteorder)) for at in (1, 2, 7)
        )
        if gateway.is_unspecified and not mask.is_unspecified:
            networks.append(IPv4Network(f"{network}/{mask}"))
    return networks


async def start_relays(container: str, stack: ExitStack) -> None:
    """Forwards the loopback and outer ports in `container` to the servers listed in `OUTER_PORTS`,
    until `stack` is closed. Kafka's outer port admits no other container than the receiver."""
    routes = await asyncio.to_thread(Path("/proc/net/route").read_text)
    local, networks = LocalSettings(), list_own_networks(routes, platform.release())
    for name, (owner, outer) in OUTER_PORTS.items():
        inner = PublicSettings().health_port if name == "status_health" else getattr(local, f"{name}_port")
        relay = partial(_relay, networks, (HOST, inner) if owner == container else (owner, outer))
        outside = partial(relay, only_from="receiver") if name == "broker" else relay
        stack.callback((await asyncio.start_server(outside, "0.0.0.0", outer)).close)  # noqa: S104
        if owner != container:
            stack.callback((await asyncio.start_server(relay, HOST, inner)).close)


async def _relay(
    networks: Sequence[IPv4Network],
    server: tuple[str, int],
    from_client: asyncio.StreamReader,
    to_client: asyncio.StreamWriter,
    only_from: str = "",
) -> None:
    with closing(to_client), suppress(OSError):
        client = IPv4Address(to_client.get_extra_info("socket").getpeername()[0])
        if not any(client in network for network in networks):
            print("refused a connection that did not come from this machine", file=sys.stderr)  # noqa: T201
            return
        if only_from and str(client) != await asyncio.to_thread(socket.gethostbyname, only_from):
            return
        from_server, to_server = await asyncio.open_connection(*server)
        await asyncio.gather(_copy(from_client, to_server), _copy(from_server, to_client))


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer), suppress(OSError):
        while data := await reader.read(65_536):
            writer.write(data)
            await writer.drain()
