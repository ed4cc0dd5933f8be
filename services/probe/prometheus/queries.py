"""Finds the Prometheus series that belong to a check, and builds the PromQL that fetches them."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from services.probe.checks.registry import CheckConfig
from services.probe.configuration.agents_file import Target
from services.probe.configuration.prometheus import MATCHERS, SELECTOR, STRING, PrometheusLocation
from services.probe.prometheus.client import quote_string

PART = "garant_part"
"""The label added to query results to mark a series as the value, the sample time or the probe duration."""
_EXPORTER_SERIES = re.compile(
    rf"{STRING}|#.*|\{{{MATCHERS}\}}|\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)"
    rf"|(?<![\w:])(probe_[\w:]+(?:\s*\{{{MATCHERS}\}})?)"
)
"""Captures the selectors of blackbox_exporter's metrics in PromQL, skipping strings, comments and labels."""


class CheckQuery(NamedTuple):
    """How to read a check from the Prometheus `source`. `query` may return the series of many checks. A
    series belongs to this check if its label is in `instances`, the spellings of the check's address (usual
    one first). If the check or its target has its own query, `instances` is empty and all series count."""

    source: PrometheusLocation
    query: str
    instances: tuple[str, ...]
    confirm_down: int
    confirm_up: int

    @property
    def is_selector(self) -> bool:
        """Whether the query is a plain selector. Only then does Prometheus report the time of each sample,
        rather than the time of the evaluation."""
        return SELECTOR.fullmatch(self.query) is not None

    @property
    def lookback_ms(self) -> int | None:
        """The maximum age of the samples that Prometheus may use. An expression needs this limit, because its
        result hides the samples' age. None for a plain selector, which returns each sample's time."""
        return None if self.is_selector else self.source.max_age_ms


def query_of_check(source: PrometheusLocation, target: Target, check: CheckConfig) -> CheckQuery:
    """Returns how to read `check`: by its own query, else its target's, else the location's `selector`."""
    own = check.query or target.query
    if own and not SELECTOR.fullmatch(own):
        own = _while_fresh(own, source.max_age_ms)
    instances = () if own else instance_labels(target.host, check)
    return CheckQuery(source, own or source.selector, instances, target.confirm_down, target.confirm_up)


def _while_fresh(expression: str, max_age_ms: int) -> str:
    """Wraps `expression` so that it has no result once all of its blackbox_exporter series are stale. This is
    needed because older servers ignore the lookback that a request asks for."""
    selectors = dict.fromkeys(filter(None, _EXPORTER_SERIES.findall(expression)))
    fresh = " or ".join(f"time() - max(timestamp({one})) <= {max_age_ms / 1_000}" for one in selectors)
    return f"({expression}\n) and on () ({fresh})" if fresh else expression


def instance_labels(host: str, check: CheckConfig) -> tuple[str, ...]:
    """Returns the `instance` labels that blackbox_exporter may have for this check of `host`."""
    host, _ = check.locate(host)
    return tuple(dict.fromkeys(check.list_instances(host) + check.list_instances(host.lower())))


def narrow_query(check: CheckQuery) -> str:
    """Returns a query for the series of this check alone."""
    match = SELECTOR.fullmatch(check.query)
    if not check.instances or match is None:
        return check.query
    return f"{match[1]}{{{check.source.label}=~{quote_string(_any_of(check.instances))},{match[2] or ''}}}"


def _any_of(texts: Iterable[str]) -> str:
    return "|".join(re.sub(r"[\\.+*?()|\[\]{}^$]", r"\\\g<0>", text) for text in texts)


def add_sample_times(query: str, *, with_durations: bool = False) -> str:
    """Extends `query` to also return when each sample was taken. The label `PART` tells values from times.
    This is needed because Prometheus repeats a sample for five minutes without saying how old it is."""
    # The line breaks end a comment in the query.
    parts = {"value": f"{query}\n", "time": f"timestamp({query}\n)"}
    match = SELECTOR.fullmatch(query)
    if with_durations and match and match[1] == "probe_success":
        parts["duration"] = f"probe_duration_seconds{{{match[2] or ''}}}"
    return " or ".join(f'label_replace({one}, "{PART}", "{name}", "", "")' for name, one in parts.items())
