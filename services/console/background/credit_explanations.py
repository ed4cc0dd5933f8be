"""Explains credits while people wait: what happened, and the proof by a replay.

Both are computed in processes of their own, because they would hold up the other pages. An explanation is
kept until its credit has a new revision: until then nothing can change it.
"""

from __future__ import annotations

from functools import partial

from services.sla.audit.quick_explanation import ExplainedCredit, explain_progressively
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks
from shared.settings import KafkaSettings

_KEPT_MOST = 500
_AT_A_TIME = 2


class ExplanationTask(BackgroundTask):
    """A credit that is being explained. `found` becomes more complete with each `step`."""

    def __init__(self) -> None:
        super().__init__()
        self.found: ExplainedCredit | None = None
        self.step = 0


class CreditExplanations:
    """The explanations that people have asked for."""

    def __init__(self, kafka: KafkaSettings) -> None:
        self._kafka = kafka
        self._tasks = BackgroundTasks[ExplanationTask]("explanation", _KEPT_MOST, _AT_A_TIME)

    def explain(
        self, credit: str, revision: int, after: int = 0, wait_s: float = 0, account: str | None = None
    ) -> ExplanationTask:
        """Explains `revision` of a credit in the background, unless that has been done. Waits until more than
        the step `after` is there."""
        return self._tasks.request(
            (account, credit, revision),
            ExplanationTask,
            partial(self._explain, credit, account),
            wait_s=wait_s,
            is_enough=lambda task: task.step > after,
        )

    def _explain(self, credit: str, account: str | None, task: ExplanationTask) -> None:
        for found in explain_progressively(self._kafka, credit, account):
            with self._tasks.changed:
                task.found = found
                task.step += 1
                self._tasks.changed.notify_all()
