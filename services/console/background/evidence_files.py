"""Makes customers' replay files while people wait: one at a time and in a process of its own, because each
takes a replay of a whole journal partition."""

from __future__ import annotations

import re
from collections.abc import Hashable
from functools import partial
from time import monotonic

from fastapi.responses import Response

from services.console.background.tasks import BackgroundTask, BackgroundTasks
from services.sla.audit.evidence.replay_file import MEDIA_TYPE, Evidence, fetch_evidence
from shared.settings import KafkaSettings
from shared.time import format_instant

_KEPT_MOST = 50
_FRESH_S = 600.0


class EvidenceTask(BackgroundTask):
    """A file that is being made. Its `problem` is for staff only."""

    def __init__(self) -> None:
        super().__init__()
        self.evidence: Evidence | None = None
        self.made_at = 0.0


class EvidenceFiles:
    """The files that people have asked for."""

    def __init__(self, kafka: KafkaSettings) -> None:
        self._kafka = kafka
        self._tasks = BackgroundTasks[EvidenceTask]("evidence", _KEPT_MOST, 1)

    def prepare(self, account: str, version: Hashable = None, wait_s: float = 0) -> EvidenceTask:
        """Makes the account's file in the background, and waits up to `wait_s` for it. One of the last ten
        minutes serves again, as long as `version` is the same: pass the revisions of the credits on show."""
        request = partial(self._tasks.request, (account, version), EvidenceTask, partial(self._make, account))
        task = request(wait_s=wait_s)
        if task.evidence is not None and monotonic() - task.made_at > _FRESH_S:
            return request(again=True, wait_s=wait_s)
        return task

    def _make(self, account: str, task: EvidenceTask) -> None:
        evidence = fetch_evidence(self._kafka, account)
        with self._tasks.changed:
            task.evidence, task.made_at = evidence, monotonic()


def evidence_download(account: str, evidence: Evidence) -> Response:
    """The file as a download."""
    name = (
        f"evidence-{re.sub(r'[^A-Za-z0-9_-]+', '-', account)}-{format_instant(evidence.through)[:10]}.jsonl"
    )
    headers = {"Content-Disposition": f'attachment; filename="{name}"', "Cache-Control": "no-store"}
    return Response(evidence.content, media_type=MEDIA_TYPE, headers=headers)
