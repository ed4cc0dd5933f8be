"""Keeps a single scrape from confirming a change of state.

The agent reads Prometheus once in each probe interval (slot). If Prometheus scrapes less often, one failed
sample is read several times, and the SLA service would count several failures. So a sample that contradicts
the current state is reported only once. Repeat reads report the previous state, until `confirm_down` or
`confirm_up` scrapes agree. If every slot has a new sample, the results pass through unchanged.
"""

from __future__ import annotations

from services.probe.checks.check_result import CheckResult, Outcome
from services.probe.prometheus.queries import CheckQuery
from services.probe.prometheus.readings import Reading, unknown

_AS_BEFORE = {
    "up": CheckResult("up"),
    "down": CheckResult("down", error="prometheus: recovery awaits the next scrape"),
    "unknown": unknown("failure awaits the next scrape").result,
}


class ScrapeVotes:
    """Counts one check's scrapes, so that a sample that is read repeatedly cannot confirm a state change."""

    def __init__(self) -> None:
        self._state: Outcome = "unknown"
        self._counted: Reading | None = None
        self._scrapes = 0
        """How many scrapes in a row have had the same outcome as the latest one."""

    def vote(self, check: CheckQuery, reading: Reading) -> CheckResult:
        """Returns the result to report for `reading`. Call this once for each probe interval, in order."""
        outcome, counted = reading.result.outcome, self._counted
        if outcome == "unknown":
            self._state = outcome
            return reading.result
        if counted is None or counted.result.outcome != outcome:
            self._counted, self._scrapes = reading, 1
        elif reading.oldest_ms > counted.newest_ms:
            self._counted, self._scrapes = reading, self._scrapes + 1
        needed = check.confirm_down if outcome == "down" else check.confirm_up
        if self._scrapes >= needed or (self._state, outcome) == ("unknown", "up"):
            self._state = outcome
        is_new = self._counted is not counted
        return reading.result if is_new or outcome == self._state else _AS_BEFORE[self._state]
