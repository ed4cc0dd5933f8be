"""Runs a check once: looks up the name, checks that its address may be probed, and probes it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

import structlog

from services.probe.checks.addresses import Address, AddressRefused, Resolver, is_name, literal
from services.probe.checks.check_result import ADDRESS_NOT_ALLOWED, OUT_OF_TIME, CheckResult, LookupFailed
from services.probe.checks.icmp import Icmp
from services.probe.checks.registry import CheckConfig, Probers
from services.probe.checks.tcp import Tcp
from services.probe.configuration.agents_file import Configuration, Target
from services.probe.configuration.prometheus import PrometheusLocation
from services.probe.prometheus.queries import CheckQuery, query_of_check
from services.probe.prometheus.reader import PrometheusReader
from shared.targets.reference_hosts import normalize_host

log = structlog.get_logger()


class Probe(NamedTuple):
    """One check of one target, ready for an agent to run. `timeout_s` covers the whole run, with the lookup.

    `address` is set for a TCP check of an IP address, so that the agent can create the socket ahead of time.
    `prometheus` is set if the result is read from Prometheus instead of being probed.
    """

    target: str
    check: str
    host: str
    port: int
    config: CheckConfig
    interval_ms: int
    timeout_s: float
    address: Address | None = None
    prometheus: CheckQuery | None = None

    @property
    def key(self) -> tuple[str, str]:
        """The target and check name. Two runs with the same key are never in flight at once."""
        return self.target, self.check


class CheckRunner:
    """Runs one agent's checks and owns their sockets. Use it only on the event loop that created it."""

    def __init__(self, allow: Iterable[str], prometheus: PrometheusReader | None = None) -> None:
        self.prometheus = prometheus or PrometheusReader()
        self.resolver = Resolver(frozenset(allow))
        self._probers = Probers(self.resolver)
        self.tcp = self._probers.tcp

    async def check(self, probe: Probe, at_ms: int | None = None) -> CheckResult:
        """Runs `probe` once. A failure is returned as a result, never raised.

        `at_ms` is the present time. Checks with the same `at_ms` share their Prometheus queries.
        """
        if probe.prometheus is not None:
            at_ms = at_ms or time.time_ns() // 1_000_000
            return (await self.prometheus.read(probe.prometheus, at_ms, probe.timeout_s)).result
        loop = asyncio.get_running_loop()
        deadline = loop.time() + probe.timeout_s
        try:
            addresses = await self.resolver.addresses(probe.host, probe.port, probe.timeout_s)
        except LookupFailed as error:
            return error.result
        except AddressRefused as error:
            log.error("check.address_refused", target=probe.target, check=probe.check, reason=str(error))
            return CheckResult("unknown", error=ADDRESS_NOT_ALLOWED)
        left = max(0.001, deadline - loop.time())
        result = await self._probers.probe(probe.config, probe.host, probe.port, addresses, left)
        if result.error in OUT_OF_TIME and left < probe.timeout_s / 2 and is_name(probe.host):
            return CheckResult("unknown", error="agent: dns slow")  # the target had too little time
        return result

    async def check_slot(self, probe: Probe, slot_ms: int) -> CheckResult:
        """Runs `probe` for the slot `slot_ms`. Call it in slot order: Prometheus checks keep state."""
        if probe.prometheus is None:
            return await self.check(probe)
        return await self.prometheus.vote(probe.key, probe.prometheus, slot_ms, probe.timeout_s)

    def close(self) -> None:
        self._probers.close()
        self.resolver.close()
        self.prometheus.close()


def probes_of(configuration: Configuration, location: str) -> list[Probe]:
    allow, source = frozenset(configuration.allow), configuration.prometheus_at(location)
    return [
        _probe(target, config, allow) if source is None else _prometheus_probe(target, config, source)
        for target in configuration.targets
        if location in configuration.locations_of(target)
        for config in target.checks
    ]


async def check_once(configuration: Configuration, location: str | None) -> list[tuple[Probe, CheckResult]]:
    """Runs each check of `location` once, 200 at a time. A `location` of None means all locations. The
    agent's own network is tested too (`reference_probes`), unless every location reads from Prometheus.

    A check that several locations share runs only once, except that Prometheus is queried for each location.
    """
    locations = configuration.locations if location is None else (location,)
    probes = {
        (probe.key, probe.prometheus and one): probe
        for one in locations
        for probe in probes_of(configuration, one)
    }
    every = list(probes.values())
    if not all(map(configuration.prometheus_at, locations)):
        every += [probe for _, probe in reference_probes(configuration)]
    now_ms = time.time_ns() // 1_000_000
    runner = CheckRunner(configuration.allow)
    limit = asyncio.Semaphore(200)

    async def check(probe: Probe) -> tuple[Probe, CheckResult]:
        async with limit:
            return probe, await runner.check(probe, now_ms)

    try:
        return await asyncio.gather(*(check(probe) for probe in every))
    finally:
        runner.close()


def _probe(target: Target, config: CheckConfig, allow: frozenset[str]) -> Probe:
    (host, port), address = config.locate(target.host), None
    if isinstance(config, Tcp):
        with suppress(AddressRefused):  # reported by each run of the check
            address = literal(host, port, allow)
    interval_ms, timeout_s = target.interval_s * 1_000, target.timeout_s(config)
    return Probe(target.target, config.check, host, port, config, interval_ms, timeout_s, address)


def _prometheus_probe(target: Target, config: CheckConfig, source: PrometheusLocation) -> Probe:
    query = query_of_check(source, target, config)
    interval_ms, timeout_s = target.interval_s * 1_000, target.interval_s * 0.8
    return Probe(
        target.target, config.check, target.host, 0, config, interval_ms, timeout_s, prometheus=query
    )


def reference_probes(configuration: Configuration) -> list[tuple[bool, Probe]]:
    """Returns the probes that test the agent's own network, as (whether the host is a DNS name, probe). The
    host of a target is left out, because it would fail together with that target and so hide its outage."""
    timeout_s = configuration.references.timeout_s
    own = {normalize_host(check.locate(one.host)[0]) for one in configuration.targets for check in one.checks}
    probes = []
    for endpoint in configuration.references.endpoints:
        if normalize_host(endpoint.host) in own:
            log.warning("reference.ignored", host=endpoint.host, reason="it is the host of a target")
            continue
        config = Icmp(kind="icmp") if endpoint.port is None else Tcp(kind="tcp", port=endpoint.port)
        probe = Probe("reference", config.check, endpoint.host, endpoint.port or 0, config, 0, timeout_s)
        probes.append((is_name(endpoint.host), probe))
    return probes
