"""Builds evidence files, one at a time and in a separate process, because each needs a replay of a whole
journal partition."""

from __future__ import annotations

from functools import partial
from time import monotonic

import structlog

from garant.errors import Conflict, Unavailable
from services.audit.evidence.replay_file import Evidence, EvidenceDiffers, NoHistory, fetch_evidence
from services.audit.replay.replica import JournalReplica
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks
from shared.settings import KafkaSettings

log = structlog.get_logger()

_KEPT_MOST = 20
_WAIT_S = 5.0
"""How long a request waits for a build. A build can take minutes, and proxies end a request long before."""


class _Build(BackgroundTask):
    evidence: Evidence | None = None
    began = 0.0


class EvidenceBuilder:
    """Builds and caches evidence files. A cached file is rebuilt once the journal has grown. The old file
    would lack the new entries, so a customer could not compare it with a new statement."""

    def __init__(self, kafka: KafkaSettings, replica: JournalReplica) -> None:
        self._kafka, self._replica = kafka, replica
        self._builds = BackgroundTasks[_Build]("evidence", _KEPT_MOST, 1)

    def get(self, account: str, waited_s: float = 0, wait: bool = True) -> Evidence | None:
        """Returns the account's unsigned evidence file, or None while it is being built. A caller that polls
        passes the seconds since its first request as `waited_s`. The file has everything recorded before that
        request. Raises Conflict if there can be no file, and Unavailable if the build fails."""
        asked_at = monotonic() - waited_s
        work, wait_s = partial(self._build, account), _WAIT_S if wait else 0
        build = self._builds.request(account, _Build, work, wait_s=wait_s)
        if build.evidence and build.began < asked_at and not self._is_current(build.began):
            build = self._builds.request(account, _Build, work, again=True, wait_s=wait_s)
        if build.problem:
            log.warning("evidence.failed", account=account, error=build.problem)
            raise (Conflict if build.error_type in (NoHistory, EvidenceDiffers) else Unavailable)(
                build.problem
            )
        return build.evidence

    def _is_current(self, began: float) -> bool:
        return self._replica.problem is None and began > self._replica.changed_at

    def _build(self, account: str, build: _Build) -> None:
        build.began = monotonic()
        build.evidence = fetch_evidence(self._kafka, account)
