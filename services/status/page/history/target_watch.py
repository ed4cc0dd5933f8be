"""Tracks the few targets that may not be up, so that callers need not scan the thousands that are."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from hashlib import sha256

from services.sla.projections.measures.timeline import NEVER
from services.status.page.history.target_history import TargetHistory


class TargetWatch:
    """Tracks the targets that may not be up. It notices overdue reports by itself, but `note` must be called
    for each event about a target. `histories` is the projection's own mapping, not a copy. `others` are
    further targets, which may have no history yet."""

    def __init__(self, histories: Mapping[str, TargetHistory], others: Iterable[str]) -> None:
        self._histories = histories
        self._doubtful = {*histories, *others}
        self._oldest_report = NEVER
        """Every target that is known to be up was last reported at this time (ms) or later."""
        self._reported: set[str] = set()
        self._version = ""

    def note(self, target: str) -> None:
        """Marks a target as new or possibly changed, so that `list_doubtful` examines it next time."""
        self._doubtful.add(target)

    def list_doubtful(self, silent_before: int) -> set[str]:
        """All targets except those that were reported as up at `silent_before` (ms) or later."""
        if self._oldest_report < silent_before:
            self._doubtful.update(self._histories)
            self._oldest_report = NEVER
        doubtful = set()
        for name in self._doubtful:
            history = self._histories.get(name)
            if history is None or not history.timeline.states:
                doubtful.add(name)
                continue
            if name not in self._reported:
                self._reported.add(name)
                self._version = ""
            if history.timeline.states[-1] == "up" and history.timeline.through >= silent_before:
                self._oldest_report = min(self._oldest_report, history.timeline.through)
            else:
                doubtful.add(name)
        self._doubtful = doubtful
        return set(doubtful)

    def list_reported(self) -> tuple[str, set[str]]:
        """Returns (version, targets that have ever had a state). The version is a hash of the set, so that
        clients of any service instance can detect a change. Only `list_doubtful` updates the set."""
        self._version = self._version or sha256(repr(sorted(self._reported)).encode()).hexdigest()[:32]
        return self._version, self._reported
