"""Reports checks that stay unknown, or are up with a warning, to staff through metrics and the log."""

from __future__ import annotations

from collections.abc import Iterable

import structlog

from services.probe.checks.check_result import CheckResult
from services.probe.metrics import Metrics

log = structlog.get_logger()

_MAX_REASONS = 50
_PROMETHEUS_REASONS = {
    "prometheus: no data": "prometheus: no data",
    "prometheus: stale sample": "prometheus: stale sample",
    "prometheus: series disagree": "prometheus: series disagree",
    "prometheus: the value is": "prometheus: neither 1 nor 0",
    "prometheus: failure awaits": "prometheus: failure awaits the next scrape",
    "prometheus: ": "prometheus: query failed",
}
"""Maps the start of a reason to a fixed metric label. The full reasons contain numbers or server messages."""

_Key = tuple[str, str]


class CheckNotices:
    """Shows in the metrics which checks are unknown or have a warning. A check has at most one series in each
    metric, and the series is removed when the problem ends."""

    def __init__(self, metrics: Metrics) -> None:
        self._metrics = metrics
        self._unknown: dict[_Key, tuple[str, int]] = {}
        """The checks whose result is "unknown", each as (label of the latest reason, unknown since in ms)."""
        self._warnings: dict[_Key, str] = {}
        self._labels: set[str] = set()

    def note(self, key: _Key, slot_ms: int, result: CheckResult) -> None:
        """Notes the next result of the check `key`, which is its target and name."""
        if result.outcome == "unknown":
            self._note_unknown(key, slot_ms, self._label(result.error or "unknown"))
        elif key in self._unknown:
            self._metrics.check_unknown_since.remove(*key, self._unknown.pop(key)[0])
        # Only an up result shows whether the cause of a warning has been fixed.
        if result.outcome == "up" and (result.warning or key in self._warnings):
            self._note_warning(key, result.warning and self._label(result.warning))

    def forget(self, keys: Iterable[_Key]) -> None:
        """Removes the series of checks that are no longer run."""
        for key in keys:
            if key in self._unknown:
                self._metrics.check_unknown_since.remove(*key, self._unknown.pop(key)[0])
            if key in self._warnings:
                self._metrics.check_warning.remove(*key, self._warnings.pop(key))

    def _note_unknown(self, key: _Key, slot_ms: int, label: str) -> None:
        before, since_ms = self._unknown.get(key, (None, slot_ms))
        if label != before:
            if before is not None:
                self._metrics.check_unknown_since.remove(*key, before)
            self._unknown[key] = label, since_ms
            self._metrics.check_unknown_since.labels(*key, label).set(since_ms / 1_000)

    def _note_warning(self, key: _Key, label: str | None) -> None:
        if label == self._warnings.get(key):
            return
        if key in self._warnings:
            self._metrics.check_warning.remove(*key, self._warnings.pop(key))
        if label:
            self._warnings[key] = label
            self._metrics.check_warning.labels(*key, label).set(1)
            log.warning("check.warning", target=key[0], check=key[1], reason=label)
        else:
            log.info("check.warning_ended", target=key[0], check=key[1])

    def _label(self, reason: str) -> str:
        if reason in self._labels:
            return reason
        label = next((one for start, one in _PROMETHEUS_REASONS.items() if reason.startswith(start)), reason)
        if len(self._labels) < _MAX_REASONS:
            self._labels.add(label)
        return label if label in self._labels else "other"
