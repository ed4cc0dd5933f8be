"""Looks up a name at every name server at once, and says whose fault it is if that finds nothing.

The system's lookup waits 5 s for a lost packet, for a dead first server, or for an AAAA query that the vendor
never answers. That is all the time a check has, and its error does not say who failed.
"""

from __future__ import annotations

import asyncio
from itertools import product
from typing import Any

from services.probe.checks.check_result import DNS_UNAVAILABLE, NO_DNS_ANSWER, NO_SUCH_NAME
from services.probe.checks.name_servers import query
from services.probe.checks.name_servers.control import ControlQueries
from services.probe.checks.name_servers.query import Answer, Server

_RECORD_TYPES = ("A", "AAAA")
_RESOLUTION_DELAY_S = 0.05
"""How long the first addresses wait for those of the other family (RFC 8305, section 3)."""


class DirectLookup:
    """One lookup of `host`. `turns` limits how many have their sockets open at a time."""

    def __init__(self, host: str, controls: ControlQueries, turns: asyncio.Semaphore) -> None:
        configuration = query.read_configuration()
        self._servers, self._names = configuration.servers, configuration.full_names(host)
        self._own_name = f"{host.removesuffix('.')}." if "." in host else self._names[0]
        """The name that is meant; the others only have a search domain behind them."""
        self._controls, self._turns = controls, turns
        self._answers: dict[tuple[str, str, Server], Answer] = {}
        self._verdicts: dict[Server, asyncio.Task[bool]] = {}
        self._began_at_once = False

    async def run(self) -> list[str]:
        """Returns the addresses as soon as there are any, or none when all has been answered. The caller sets
        the timeout."""
        self._verdicts = {server: self._controls.start(server) for server in self._servers}
        self._began_at_once = not self._turns.locked()
        async with self._turns:
            questions = product(self._names, _RECORD_TYPES, self._servers)
            pending: set[asyncio.Task[Any]] = {asyncio.create_task(self._ask(*one)) for one in questions}
            try:
                while pending and not self.addresses():
                    _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
                if pending:
                    await asyncio.wait(pending, timeout=_RESOLUTION_DELAY_S)
            finally:
                for task in pending:
                    task.cancel()
        if self._servers and not self.addresses() and not any(map(self._is_denied, self._servers)):
            await asyncio.wait(self._verdicts.values())
        return self.addresses()

    async def _ask(self, name: str, record_type: str, server: Server) -> None:
        self._answers[name, record_type, server] = await query.ask(server, name, record_type)

    def addresses(self) -> list[str]:
        """The addresses that were found so far, of the first full name that has any."""
        for name in self._names:
            found = [
                one for key, answer in self._answers.items() if key[0] == name for one in answer.addresses
            ]
            if found:
                return list(dict.fromkeys(found))
            if name == self._own_name and not any(key[0] == name for key in self._answers):
                break  # a search domain with a wildcard has an address for every name
        return []

    def explain_failure(self, system_reason: str) -> str:
        """Returns the stable reason why there is no address. It begins with "agent:" unless the name's zone
        denies it, or a server that is shown to work fails at this name."""
        if any(map(self._is_denied, self._servers)):
            return NO_SUCH_NAME
        if any("filtered" in self._kinds(server) for server in self._servers):
            return "agent: dns filtered"
        for server, verdict in self._verdicts.items():
            kinds = self._kinds(server)
            works = verdict.done() and not verdict.cancelled() and verdict.result()
            if not works or "unreachable" in kinds:
                continue
            if kinds == {"missing"}:
                return NO_SUCH_NAME
            if "failed" in kinds:
                return NO_DNS_ANSWER
            if server == self._servers[0]:  # silence
                return system_reason
            if self._began_at_once:  # else nobody has waited for this server: the system asks them in turn
                return NO_DNS_ANSWER
        return DNS_UNAVAILABLE

    def _kinds(self, server: Server) -> set[str | None]:
        """How `server` has answered for the name that is meant; None where it has not."""
        answers = (self._answers.get((self._own_name, one, server)) for one in _RECORD_TYPES)
        return {answer and answer.kind for answer in answers}

    def _is_denied(self, server: Server) -> bool:
        return self._kinds(server) == {"denied"}
