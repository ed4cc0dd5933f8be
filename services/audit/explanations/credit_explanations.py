"""Computes credit explanations in the background: what happened, and a replay that proves the amount.

Both run in separate processes, so that they do not slow down the status page. An explanation is cached only
briefly and until the journal grows, because a correction can change its figures without causing a new
revision.
"""

from __future__ import annotations

from functools import partial
from time import monotonic

from garant.client.status.explanations import Explanation
from services.audit.explanations.quick_explanation import explain_progressively
from services.audit.replay.replica import JournalReplica
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks
from shared.settings import KafkaSettings

_KEPT_MOST = 500
_AT_A_TIME = 2
_FRESH_S = 15.0
_WAIT_S = 5.0


class ExplanationTask(BackgroundTask):
    """The job that explains one credit. `found` is the explanation so far, and `step` counts its updates."""

    found: Explanation | None = None
    step = 0


class CreditExplanations:
    """Runs the requested credit explanations in the background, and caches them briefly."""

    def __init__(self, kafka: KafkaSettings, replica: JournalReplica) -> None:
        self._kafka, self._replica = kafka, replica
        self._tasks = BackgroundTasks[ExplanationTask]("explanation", _KEPT_MOST, _AT_A_TIME)

    def explain(
        self,
        credit: str,
        account: str | None,
        revision: int | None,
        after: int | None,
        wait: bool,
        as_of: int | None = None,
    ) -> ExplanationTask:
        """Explains a credit in the background, unless a fresh explanation of that `revision` exists. With
        `wait`, waits briefly until the task is done or has completed more than `after` steps.

        A request that waits also gets a recent failure, instead of starting anew. Otherwise polls that
        alternate between two instances might never see the failure."""
        known = self._tasks.find(key := (account, credit, revision, as_of))
        fresh_since = max(monotonic() - _FRESH_S, 0 if after else self._replica.changed_at)
        is_old = known is not None and known.ended_at < fresh_since
        if known and known.problem and wait and not is_old:
            return known
        return self._tasks.request(
            key,
            ExplanationTask,
            partial(self._explain, credit, account, as_of),
            again=is_old,
            wait_s=_WAIT_S if wait else 0,
            is_enough=lambda task: after is not None and task.step > after,
        )

    def _explain(self, credit: str, account: str | None, as_of: int | None, task: ExplanationTask) -> None:
        for found in explain_progressively(self._kafka, credit, account, as_of):
            with self._tasks.changed:
                task.found, task.step = found, task.step + 1
                self._tasks.changed.notify_all()
