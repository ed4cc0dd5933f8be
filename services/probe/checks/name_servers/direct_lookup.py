"""Looks up a name at every name server at once, and decides whose fault it is if no address is found.

The system's lookup waits 5 s for a lost packet, for a dead first server, or for an AAAA query that the vendor
never answers. That uses up a check's whole timeout, and the system's error does not say who failed.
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
"""After the first addresses arrive, how long to wait for the other IP family (RFC 8305, section 3)."""


class DirectLookup:
    """One lookup of `host` at all name servers. `turns` limits how many lookups have open sockets at once."""

    def __init__(self, host: str, controls: ControlQueries, turns: asyncio.Semaphore) -> None:
        configuration = query.read_configuration()
        self._servers, self._names = configuration.servers, configuration.full_names(host)
        self._own_name = f"{host.removesuffix('.')}." if "." in host else self._names[0]
        """The full name that `host` most likely means: "example.com.", not "example.com.corp.lan."."""
        self._controls, self._turns = controls, turns
        self._answers: dict[tuple[str, str, Server], Answer] = {}
        self._verdicts: dict[Server, asyncio.Task[bool]] = {}
        self._began_at_once = False

    async def run(self) -> list[str]:
        """Returns the addresses as soon as any are found, or an empty list once every query has been
        answered. The caller must enforce a timeout."""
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
        """Returns the addresses found so far for the first name in the search order that has any."""
        for name in self._names:
            found = [
                one for key, answer in self._answers.items() if key[0] == name for one in answer.addresses
            ]
            if found:
                return list(dict.fromkeys(found))
            if name == self._own_name and not any(key[0] == name for key in self._answers):
                break  # await this name's answer: a wildcard in a search domain matches every name
        return []

    def explain_failure(self, system_reason: str) -> str:
        """Returns the stable reason why no address was found.

        The target is blamed only if its DNS zone says that the name does not exist, or if a name server that
        passed its control query cannot resolve the name. Any other reason begins with "agent:".
        """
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
            if server == self._servers[0]:  # the first server has not answered
                return system_reason
            if self._began_at_once:  # otherwise nobody waited long for this server: the system asks in turn
                return NO_DNS_ANSWER
        return DNS_UNAVAILABLE

    def _kinds(self, server: Server) -> set[str | None]:
        """Returns how `server` answered the A and AAAA queries for `_own_name` (`Answer.kind`, or None)."""
        answers = (self._answers.get((self._own_name, one, server)) for one in _RECORD_TYPES)
        return {answer and answer.kind for answer in answers}

    def _is_denied(self, server: Server) -> bool:
        return self._kinds(server) == {"denied"}
