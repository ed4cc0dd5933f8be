"""Computes in the background what a draft of the terms would have cost. Replaying the whole history can take
a minute, so it runs in separate processes and does not slow down the pages."""

from __future__ import annotations

from functools import partial

from garant.events import TermsPublished
from garant.events.codec import encode
from services.audit.what_if.terms_comparison import compare_terms, overrule_terms
from services.sla.runtime.journal import KafkaJournal
from shared.previews.comparison import Comparison
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks
from shared.settings import KafkaSettings

_KEPT_MOST = 20
_PROCESSES = 2


class ComparisonTask(BackgroundTask):
    """The task that compares a draft of the terms with the terms that really applied."""

    def __init__(self) -> None:
        super().__init__()
        self.events = self.replayed = 0
        self.found: list[Comparison] = []

    def expect(self, total: int) -> None:
        """Sets how many events there are to replay."""
        self.events = total

    def advance(self, events: int) -> None:
        self.replayed += events

    @property
    def percent(self) -> int:
        return 100 * self.replayed // self.events if self.events else 0


class TermsComparisons:
    """Runs the requested comparisons of draft terms in the background, one at a time."""

    def __init__(self, kafka: KafkaSettings) -> None:
        self._kafka = kafka
        self._tasks = BackgroundTasks[ComparisonTask]("comparison", _KEPT_MOST, at_a_time=1)

    def compare(
        self, draft: TermsPublished, wait_s: float = 0, *, again: bool = False, plan: str | None = None
    ) -> ComparisonTask:
        """Starts comparing a draft with the actual terms, or reuses an earlier comparison, and waits up to
        `wait_s`. `again` repeats a finished comparison, because the history may have grown. With `plan`, the
        comparison assumes that every subscription has that plan."""
        return self._tasks.request(
            encode(draft) + (plan or "").encode(),
            ComparisonTask,
            partial(self._compare, draft, plan),
            again=again,
            wait_s=wait_s,
        )

    def _compare(self, draft: TermsPublished, plan: str | None, task: ComparisonTask) -> None:
        task.found = compare_terms(KafkaJournal(self._kafka), overrule_terms(draft, plan), task, _PROCESSES)
