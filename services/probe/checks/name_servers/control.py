"""Control queries test whether a name server works at all, by looking up names unrelated to the vendor."""

from __future__ import annotations

import asyncio
import secrets
import time

from services.probe.checks.name_servers import query
from services.probe.checks.name_servers.query import Server

KNOWN_NAME = "a.root-servers.net."
"""A name that always exists. Looking it up exposes a server that answers "no such name" to everything."""
CONTROL_ZONE = "com."
"""The control query looks up a random name in this zone, so that the answer cannot come from a cache. The
root zone would not do: there, a server can deduce the answer from cached DNSSEC records (RFC 8198). That is
impossible in this zone, because its DNSSEC proofs leave out unsigned names."""
_WITHIN_S = 3.0
_SHARED_S = 0.25
_RECOVERY_S = 30.0
"""How long a server is distrusted after it failed a test. It may still serve cached errors (RFC 9520)."""


async def resolves_names(server: Server) -> bool:
    """Whether `server` reaches the internet's name servers now. Takes 3 s at most."""
    try:
        async with asyncio.timeout(_WITHIN_S):
            known, new = await asyncio.gather(
                query.ask(server, KNOWN_NAME, "A"),
                query.ask(server, f"garant-{secrets.token_hex(8)}.{CONTROL_ZONE}", "A"),
            )
    except TimeoutError:
        return False
    return known.kind == "found" and new.kind not in ("failed", "unreachable")


class ControlQueries:
    """The control queries of one agent. Lookups that fail at about the same time share them."""

    def __init__(self) -> None:
        self._latest: dict[Server, tuple[float, asyncio.Task[bool]]] = {}
        self._running: set[asyncio.Task[bool]] = set()
        self._failed_at: dict[Server, float] = {}

    def start(self, server: Server) -> asyncio.Task[bool]:
        """Starts a control query at `server`, or joins a recent one. Do not cancel the task: it is shared.
        The task's result is True if the server works, so that a failed lookup there can be believed."""
        now, latest = time.monotonic(), self._latest.get(server)
        if latest is None or now - latest[0] > _SHARED_S:
            latest = self._latest[server] = now, asyncio.create_task(self._control(server))
            self._running.add(latest[1])
            latest[1].add_done_callback(self._running.discard)
        return latest[1]

    async def _control(self, server: Server) -> bool:
        if not await resolves_names(server):
            self._failed_at[server] = time.monotonic()
            return False
        return server not in self._failed_at or time.monotonic() - self._failed_at[server] >= _RECOVERY_S

    def close(self) -> None:
        """Cancels the queries in flight."""
        for control in self._running:
            control.cancel()
