"""Tests an agent's prerequisites: its resolver, the permission to ping, and each Prometheus."""

from __future__ import annotations

import asyncio
import socket
from contextlib import closing

from services.probe.check_runner import Probe, probes_of
from services.probe.checks.addresses import AddressRefused, Resolver, is_name
from services.probe.checks.check_result import LookupFailed
from services.probe.checks.icmp import Icmp, PingNotPermitted, open_socket
from services.probe.checks.name_servers import control, query
from services.probe.configuration.agents_file import Configuration
from services.probe.diagnose_prometheus import diagnose_prometheus, diagnose_requests
from shared.runtime.diagnosis import Diagnosis

_MAX_NAMES = 20
_LOOKUP_S = 5.0


def diagnose(configuration: Configuration, location: str | None = None) -> list[Diagnosis]:
    """Tests the prerequisites of the agent at `location`, which must run on this machine. Probes no target.
    Without a `location`, the prerequisites of all agents are tested. Anything that this machine lacks is then
    only a warning, because the agents may run elsewhere."""
    if location is not None and location not in configuration.locations:
        known = ", ".join(configuration.locations)
        return [Diagnosis("error", f"the agents' file has no location {location[:60]!r}; use one of {known}")]
    return asyncio.run(_diagnose(configuration, location))


async def _diagnose(configuration: Configuration, location: str | None) -> list[Diagnosis]:
    locations, is_agent = (location,) if location else configuration.locations, location is not None
    probing = [one for one in locations if configuration.prometheus_at(one) is None]
    probes = [probe for one in probing for probe in probes_of(configuration, one)]
    names = list(dict.fromkeys(probe.host for probe in probes if is_name(probe.host)))
    work = [
        diagnose_prometheus(source, probes_of(configuration, source.location), is_agent=is_agent)
        for source in configuration.prometheus
        if source.location in locations
    ]
    work += [
        diagnose_requests(source, source.requests, {one.target for one in configuration.targets})
        for source in configuration.prometheus
        if source.requests and source.location in locations
    ]
    if names or (probing and not probes):  # without targets in the file, the console has them
        work += [_try_name_servers(), _try_names(names[:_MAX_NAMES], frozenset(configuration.allow))]
    lines = [line for found in await asyncio.gather(*work) for line in found]
    return [*lines, _try_ping(probes, is_agent=is_agent)] if probing else lines


async def _try_name_servers() -> list[Diagnosis]:
    servers = query.read_configuration().servers
    if not servers:
        return [Diagnosis("warning", "no resolver is configured; add a `nameserver` to /etc/resolv.conf")]
    verdicts = await asyncio.gather(*map(control.resolves_names, servers))
    return [
        Diagnosis("ok", f"the resolver {address} looks up names on the internet")
        if works
        else Diagnosis(
            "warning",
            f"the resolver {address} does not look up {control.KNOWN_NAME} and new names under "
            f"{control.CONTROL_ZONE}, so a vendor's DNS outage is unknown instead of down; let it reach the "
            "internet, open port 53 to it, or name another in /etc/resolv.conf",
        )
        for (address, _), works in zip(servers, verdicts, strict=True)
    ]


async def _try_names(names: list[str], allow: frozenset[str]) -> list[Diagnosis]:
    async def look_up(name: str) -> Diagnosis | None:
        try:
            await resolver.addresses(name, 0, _LOOKUP_S)
        except AddressRefused as error:
            return Diagnosis("warning", f"{name} is not probed, so its checks are unknown: {error}")
        except LookupFailed as error:
            advice = "check the resolver" if error.result.outcome == "unknown" else "check `host` and its DNS"
            return Diagnosis("warning", f"{name} is {error.result.outcome} ({error}); {advice}")
        return None

    with closing(Resolver(allow)) as resolver:
        lines = [line for line in await asyncio.gather(*map(look_up, names)) if line is not None]
    return lines or [Diagnosis("ok", f"host names looked up: {len(names)}")] * bool(names)


def _try_ping(probes: list[Probe], *, is_agent: bool) -> Diagnosis:
    pings = [probe for probe in probes if isinstance(probe.config, Icmp)]
    try:
        open_socket(socket.AF_INET)[0].close()
    except (PingNotPermitted, OSError) as error:
        if probes and not pings:
            return Diagnosis("ok", "ping is not permitted here, and no check in the agents' file needs it")
        is_needed = is_agent and any(probe.config.required for probe in pings)
        return Diagnosis("error" if is_needed else "warning", str(error))
    return Diagnosis("ok", "ping is permitted")
