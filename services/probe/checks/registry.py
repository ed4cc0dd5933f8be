"""The kinds of check that an agent can run. `shared.targets.kinds` defines check names such as "tcp:443".

When you add a kind, mypy reports a member missing from its config class, or a case in `Probers.probe`.
"""

from __future__ import annotations

from typing import Annotated, assert_never, get_args

from pydantic import Field

from services.probe.checks.addresses import Address, Resolver
from services.probe.checks.check_result import CheckResult
from services.probe.checks.icmp import Icmp, Pinger, PingNotPermitted
from services.probe.checks.tcp import Tcp, TcpProber
from services.probe.checks.web.config import Http

_Model = Icmp | Tcp | Http
CheckConfig = Annotated[_Model, Field(discriminator="kind")]


def list_model_kinds() -> list[str]:
    """Returns the values that a check's `kind` may have in the agents' file."""
    return [kind for model in get_args(_Model) for kind in get_args(model.model_fields["kind"].annotation)]


class Probers:
    """The TCP, ping and HTTP probers of one agent. Use them only on the event loop that created them."""

    def __init__(self, resolver: Resolver) -> None:
        from services.probe.checks import http  # slow to load, and many commands only read the agents' file

        self.tcp, self._pinger, self._http, self._resolver = TcpProber(), Pinger(), http, resolver

    async def probe(
        self, config: CheckConfig, host: str, port: int, addresses: list[Address], timeout_s: float
    ) -> CheckResult:
        """Runs the check `config` against the allowed `addresses` of `host`, within `timeout_s`."""
        match config:
            case Tcp():
                return await self.tcp.check(addresses, timeout_s)
            case Http():
                resolve = self._resolver.addresses
                return await self._http.check(config, host, port, addresses, timeout_s, resolve)
            case Icmp():
                try:
                    return await self._pinger.check(addresses, timeout_s)
                except PingNotPermitted:
                    return CheckResult("unknown", error="agent: icmp not permitted")
        assert_never(config)

    def close(self) -> None:
        self.tcp.close()
        self._pinger.close()
