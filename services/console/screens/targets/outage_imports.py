"""Publishes confirmed imports of outages in the background, so that they go on when their page is reloaded or
closed."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from garant.client import ServiceClient
from shared.imports.outages.run_import import ImportPlan, ImportPreview, publish_import
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks

_KEPT_MOST = 100


class ImportTask(BackgroundTask):
    """An outage import. It has `total` corrections, and `published` counts those that are sent so far.
    Billing will hold `credits` credits until staff say whether they are paid."""

    def __init__(self, preview: ImportPreview) -> None:
        super().__init__()
        plan, self.credits = preview.plan, len(preview.credits.imported)
        self.total, self.published = len(plan.corrections), 0
        self.targets = len({each.target for each in plan.corrections})
        self.outages = sum(each.state == "down" for each in plan.corrections)


class OutageImports:
    """Runs confirmed outage imports one at a time, and calls `announce` to make their pages reload."""

    def __init__(self, announce: Callable[[], None]) -> None:
        self._announce = announce
        self._tasks = BackgroundTasks[ImportTask]("import", _KEPT_MOST, at_a_time=1)

    def start(self, preview: ImportPreview, status: ServiceClient) -> None:
        """Starts publishing the preview's plan, unless it is already running. The digest identifies it."""
        publish = partial(self._publish, preview.plan, status)
        self._tasks.request(preview.digest, partial(ImportTask, preview), publish, again=True)

    def find(self, digest: str) -> ImportTask | None:
        """Returns the import with this preview `digest`, or None if this console has not started it."""
        return self._tasks.find(digest)

    def _publish(self, plan: ImportPlan, status: ServiceClient, task: ImportTask) -> None:
        def advance(corrections: int) -> None:
            task.published += corrections
            self._announce()

        try:
            publish_import(status, plan, advance)
        finally:
            self._announce()  # updates are sent after a short delay, by when the task is done
