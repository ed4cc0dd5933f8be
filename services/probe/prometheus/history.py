"""Reads a target's past states from a Prometheus, as an agent would have reported them at the time."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from garant.events import State
from garant.time import HOUR, SECOND
from services.probe.checks.check_result import Outcome
from services.probe.configuration.agents_file import Target
from services.probe.configuration.prometheus import PrometheusLocation
from services.probe.prometheus.client import run_query, split_range
from services.probe.prometheus.credentials import load_server
from services.probe.prometheus.queries import CheckQuery, add_sample_times, narrow_query, query_of_check
from services.probe.prometheus.readings import group_series, read_series, select_series
from services.probe.prometheus.scrape_votes import ScrapeVotes

_TIMEOUT_S = 120.0
"""The timeout of a history query, which equals Prometheus's own default limit."""


class TargetHistory:
    """Reads one target's history from Prometheus, oldest first. `step_ms` is the target's interval or the
    scrape interval, whichever is longer."""

    def __init__(self, source: PrometheusLocation, target: Target) -> None:
        self.step_ms = max(target.interval_s, source.scrape_interval_s) * SECOND
        self._checks = {
            one.check: query_of_check(source, target, one) for one in target.checks if one.required
        }
        self._votes = {name: ScrapeVotes() for name in self._checks}
        self._reasons = {name: Counter[str | None]() for name in self._checks}
        """For each check, the number of unknown slots by reason. The key None counts slots with a result."""

    def split_period(self, start_ms: int, end_ms: int) -> Iterator[range]:
        """Splits a period into ranges of slot times (ms), each small enough for one `read_states` call."""
        return split_range(start_ms - start_ms % self.step_ms, end_ms, self.step_ms)

    async def read_states(self, slots: range) -> list[State]:
        """Returns the target's raw state in each slot: a change need not be confirmed. Raises QueryFailed.

        A slot is unmeasured only if no check has data. Requiring data from every check for "up" would give 0
        % uptime before the newest check's first scrape, because only outages would count in that time.
        """
        by_check = [await self._read_outcomes(name, check, slots) for name, check in self._checks.items()]
        return [
            "down" if "down" in outcomes else "up" if "up" in outcomes else "unmeasured"
            for outcomes in zip(*by_check, strict=True)
        ]

    async def _read_outcomes(self, name: str, check: CheckQuery, slots: range) -> list[Outcome]:
        query = add_sample_times(narrow_query(check))
        result = await run_query(load_server(check.source), query, slots, _TIMEOUT_S, check.lookback_ms)
        found, votes = select_series(check, group_series(result, check.source.label)), self._votes[name]
        results = [votes.vote(check, read_series(check, found, slot)) for slot in slots]
        self._reasons[name].update(one.error if one.outcome == "unknown" else None for one in results)
        return [one.outcome for one in results]

    def explain_gaps(self) -> Iterator[str]:
        """Yields a line for each cause of a check's missing data (at least 1 % of slots, or 1 h)."""
        for name, reasons in self._reasons.items():
            for reason, count in reasons.most_common():
                percent, hours = 100 * count // reasons.total(), count * self.step_ms // HOUR
                if reason is not None and (percent or hours):
                    part = f"{percent} %" if percent else f"{hours} h"
                    yield f"{name}: unknown for {part} of the period: {reason}"
