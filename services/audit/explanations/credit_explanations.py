"""Computes credit explanations in the background: what happened, and a replay that proves the amount.

Both run in separate processes, so that they do not slow down other pages. An explanation is cached only
briefly, because a correction can change its figures without causing a new revision.
"""

from __future__ import annotations

from functools import partial
from time import monotonic

from services.audit.explanations.quick_explanation import ExplainedCredit, explain_progressively
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks
from shared.settings import KafkaSettings

_KEPT_MOST = 500
_AT_A_TIME = 2
_FRESH_S = 15.0


class ExplanationTask(BackgroundTask):
    """The job that explains one credit. `found` is the explanation so far, and `step` counts its updates."""

    def __init__(self) -> None:
        super().__init__()
        self.found: ExplainedCredit | None = None
        self.step = 0
        self.found_at = 0.0


class CreditExplanations:
    """Runs the requested credit explanations in the background, and caches them briefly."""

    def __init__(self, kafka: KafkaSettings) -> None:
        self._kafka = kafka
        self._tasks = BackgroundTasks[ExplanationTask]("explanation", _KEPT_MOST, _AT_A_TIME)

    def explain(
        self, credit: str, revision: int, after: int = 0, wait_s: float = 0, account: str | None = None
    ) -> ExplanationTask:
        """Explains `revision` of a credit in the background, unless a fresh explanation exists. The result
        grows in steps. Waits up to `wait_s` until the task has completed more than `after` steps."""
        known = self._tasks.find(key := (account, credit, revision))
        return self._tasks.request(
            key,
            ExplanationTask,
            partial(self._explain, credit, account),
            again=known is not None and monotonic() - known.found_at > _FRESH_S,
            wait_s=wait_s,
            is_enough=lambda task: task.step > after,
        )

    def _explain(self, credit: str, account: str | None, task: ExplanationTask) -> None:
        for found in explain_progressively(self._kafka, credit, account):
            with self._tasks.changed:
                task.found, task.found_at = found, monotonic()
                task.step += 1
                self._tasks.changed.notify_all()
