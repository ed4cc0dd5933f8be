"""Finds the current conditions (operational problems) of one service, on request."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator

import structlog
from prometheus_client import CollectorRegistry
from starlette.requests import Request
from starlette.responses import JSONResponse, Response

from garant.client.conditions import ActiveCondition, ConditionCase
from garant.time import DAY, MINUTE, SECOND
from shared.clock import Clock, wall_clock
from shared.conditions.declarations import Finding, MetricLimit, group_findings, read_declarations
from shared.security.certificate_watch import list_expiring
from shared.security.proxies import refuse_public

log = structlog.get_logger()

_ALERTED_CASES_MOST = 100
"""The most occurrences listed for a problem with `has_own_alert`. A wide outage would cause thousands."""
_CERTIFICATE_STAGES_MS = (7 * DAY, DAY, 0)
"""The times before a certificate's expiry at which staff are alerted again."""


class ConditionWatch:
    """Checks for the problems declared in `services/<service>/conditions.toml`, and those of all services.

    `ready` returns the reasons why the service is not ready. `find` returns the problems that cannot be read
    from a metric. It runs before the metrics are read, so it can also update the metrics in `registry`.
    """

    def __init__(
        self,
        service: str,
        registry: CollectorRegistry,
        ready: Callable[[], list[str]],
        find: Callable[[], Awaitable[Iterable[Finding]]],
        clock: Clock = wall_clock,
    ) -> None:
        self._service, self._registry, self._clock = service, registry, clock
        self._ready, self._find = ready, find
        self._declared = {**read_declarations(), **read_declarations(f"services.{service}")}
        self._since: dict[tuple[str, str], int] = {}
        self._grown: dict[str, tuple[float, float]] = {}
        self.passed_on: list[ActiveCondition] = []
        """The conditions of other processes that this service reports with its own."""

    async def respond(self, request: Request) -> Response:
        """Responds with the service's current conditions as JSON. Requests from the public are refused."""
        return refuse_public(request.scope) or JSONResponse([one.model_dump() for one in await self.read()])

    async def read(self) -> list[ActiveCondition]:
        """The service's current conditions. If `find` fails, the service is reported as not ready."""
        problems, now, findings = [*self._ready()], self._clock(), list[Finding]()
        try:
            findings += await self._find()
        except Exception as error:  # such as an unreachable database; the metrics can still be read
            log.warning("conditions.unknown", kind=type(error).__name__)
            problems.append(f"it cannot look for problems ({type(error).__name__})")
        if problems:
            findings.append(("not_ready", ConditionCase(subject=self._service, detail="; ".join(problems))))
        findings += [*find_expiring_certificates(now), *self._read_metrics(now / SECOND)]
        keys = [(name, case.subject) for name, case in findings]
        self._since = {key: self._since.get(key, now) for key in keys}
        for name, case in findings:
            lasted_ms = now - self._since[name, case.subject]
            case.is_pending |= 0 <= lasted_ms < self._declared[name].for_minutes * MINUTE
            case.services = [self._service]
        return group_findings(self._declared, findings) + self.passed_on

    def _read_metrics(self, now_s: float) -> Iterator[Finding]:
        for name, limit in ((name, one.when) for name, one in self._declared.items() if one.when):
            metric, found = limit.metric.format(service=self._service), []
            for family in self._registry.restricted_registry([metric]).collect():
                for sample in family.samples:
                    labels = {**sample.labels, "service": self._service}
                    if limit.labels.items() <= labels.items() and not limit.unless.items() & labels.items():
                        measured = self._measure(limit, sample.value, now_s)
                        found.append((measured if limit.below else -measured, measured, sample.value, labels))
            found.sort(key=lambda one: one[0])  # the worst first
            most = _ALERTED_CASES_MOST if self._declared[name].has_own_alert else None
            for _, measured, value, labels in found[:most]:
                if stage := limit.count_passed(measured):
                    subject, reason = labels.get(limit.each, ""), labels.get("reason", "")
                    yield name, ConditionCase(subject=subject, value=value, detail=reason, stage=stage)

    def _measure(self, limit: MetricLimit, value: float, now_s: float) -> float:
        if limit.measure == "seconds since growth":
            before, grown_at = self._grown.get(limit.metric, (0, float("-inf")))
            self._grown[limit.metric] = value, now_s if value > before else grown_at
            return now_s - self._grown[limit.metric][1]
        return {"value": value, "seconds since": now_s - value, "seconds left": value - now_s}[limit.measure]


def find_expiring_certificates(now: int) -> Iterator[Finding]:
    """Yields a finding for each of this process's certificates that is near or past expiry at `now` (ms)."""
    for one in list_expiring():
        yield "certificate_expiring", describe_certificate(one.name, one.at, now)


def describe_certificate(subject: str, expires_at: int, now: int) -> ConditionCase:
    """Describes an expiring or expired certificate as an occurrence of a problem. Times are in ms."""
    stage = sum(expires_at - now <= left for left in _CERTIFICATE_STAGES_MS)
    return ConditionCase(subject=subject, value=expires_at / SECOND, stage=stage)
