"""Fetches customers' signed evidence files from the status service, in the background. If that service is
unreachable or refuses, the console builds an unsigned file itself."""

from __future__ import annotations

import re
from collections.abc import Hashable
from functools import partial
from time import monotonic

import structlog
from fastapi.responses import Response

from garant.client import STATUS, RequestRefused, ServiceClient
from garant.client.endpoint import Endpoint
from garant.client.status.evidence import GET_EVIDENCE, SignedEvidence, wait_for_evidence
from garant.client.tokens import TokenMissing
from garant.time import Instant, format_instant
from services.audit.evidence.replay_file import MEDIA_TYPE, Evidence, fetch_evidence
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks
from shared.settings import KafkaSettings

log = structlog.get_logger()

_KEPT_MOST = 50
_FRESH_S = 600.0


class EvidenceTask(BackgroundTask):
    """The task that prepares an evidence file. Show its `problem` and `why_unsigned` to staff only."""

    def __init__(self) -> None:
        super().__init__()
        self.evidence: Evidence | None = None
        self.made_at = 0.0
        self.status_page = self.why_unsigned = ""


class EvidenceFiles:
    """Prepares the requested evidence files in the background, and caches them."""

    def __init__(
        self,
        kafka: KafkaSettings,
        status: ServiceClient = STATUS,
        endpoint: Endpoint[SignedEvidence | None] = GET_EVIDENCE,
    ) -> None:
        self._kafka, self._fetch = kafka, partial(wait_for_evidence, status, endpoint)
        self._tasks = BackgroundTasks[EvidenceTask]("evidence", _KEPT_MOST, 1)

    def prepare(
        self, account: str, version: Hashable = None, wait_s: float = 0, *, again: bool = False
    ) -> EvidenceTask:
        """Prepares the account's evidence file in the background, and waits up to `wait_s` for it. The file
        is cached for ten minutes under `version`: pass the revisions of the credits shown. The evidence can
        also change without a new revision, so bypass the cache with `again` on a person's first request."""
        request = partial(self._tasks.request, (account, version), EvidenceTask, partial(self._make, account))
        task = request(again=again, wait_s=wait_s)
        if task.evidence is not None and monotonic() - task.made_at > _FRESH_S:
            return request(again=True, wait_s=wait_s)
        return task

    def _make(self, account: str, task: EvidenceTask) -> None:
        try:
            signed = self._fetch(account)
            evidence = Evidence(signed.content.encode(), Instant(signed.through), (), {})
            task.status_page = signed.status_page.rstrip("/")
        except (RequestRefused, TokenMissing) as error:
            log.warning("evidence.unsigned", account=account, error=str(error))
            evidence, task.why_unsigned = fetch_evidence(self._kafka, account), str(error)
        with self._tasks.changed:
            task.evidence, task.made_at = evidence, monotonic()


def evidence_download(account: str, evidence: Evidence, *, unsigned: bool = False) -> Response:
    """Returns a response that makes the browser download the account's evidence file."""
    name = (
        f"evidence-{re.sub(r'[^A-Za-z0-9_-]+', '-', account)}-{format_instant(evidence.through)[:10]}"
        f"{'-unsigned' if unsigned else ''}.jsonl"
    )
    headers = {"Content-Disposition": f'attachment; filename="{name}"', "Cache-Control": "no-store"}
    return Response(evidence.content, media_type=MEDIA_TYPE, headers=headers)
