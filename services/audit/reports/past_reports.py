"""The report's figures as the journal knew them at an earlier time, which a worker process replays."""

from collections.abc import Iterator
from functools import partial
from time import monotonic

from garant.errors import Unavailable
from garant.time import MINUTE
from services.audit.replay.past_journal import PastJournal, check_past, replay_into_replica
from services.audit.replay.replica import JournalReplica
from services.audit.replay.worker_processes import run_tasks
from services.audit.reports.report_store import ReportStore, StoredReport
from services.sla.runtime.journal import Journal
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks

_WAIT_S = 2.0
_FAILURE_KEPT_S = 10.0
"""How long a failure is reported before a request tries again, so that a page that polls gets to see it."""
_SETTLED_AFTER = MINUTE
"""An entry gets its time before it is written, so the journal can still grow before a time this recent."""


class _Replay(BackgroundTask):
    stored: StoredReport | None = None


class PastReports:
    """Replays `journal` to one time after another, and keeps the figures of the last two. They are replayed
    anew once the service's own `replica` has restarted, because the journal may have been replaced."""

    def __init__(self, journal: Journal, replica: JournalReplica) -> None:
        self._journal, self._replica = journal, replica
        self._replays = BackgroundTasks[_Replay]("report", keep=2, at_a_time=1)
        self._latest: _Replay | None = None

    def read(self, as_of: int, now: int) -> StoredReport | None:
        """Returns the figures at the time `as_of` (ms), or None if they are not ready within a few seconds.
        Raises InvalidRequest for a time after `now`, and Unavailable if the replay fails."""
        check_past(as_of, now)
        is_recent = now - as_of < _SETTLED_AFTER
        key = as_of, is_recent, self._replica.generation
        with self._replays.changed:
            replay = self._replays.find(key)
            # If replays queued up, each new one would push out another that somebody still waits for.
            if replay is None and self._latest and not self._latest.is_done:
                self._replays.changed.wait(_WAIT_S)
                return None
            if not (replay and replay.problem and replay.ended_at > monotonic() - _FAILURE_KEPT_S):
                replay = self._replays.request(key, self._begin, partial(self._replay, as_of), wait_s=_WAIT_S)
        if replay.problem:
            raise Unavailable(replay.problem)
        return replay.stored and replay.stored._replace(is_updating=is_recent, is_past=True)

    def _begin(self) -> _Replay:
        self._latest = _Replay()
        return self._latest

    def _replay(self, as_of: int, replay: _Replay) -> None:
        (_, replay.stored), _ = run_tasks([partial(_tally_past, self._journal, as_of)], 2, (__name__,))


def _tally_past(journal: Journal, as_of: int) -> Iterator[StoredReport]:
    store = ReportStore(replay_into_replica(PastJournal(journal, as_of)))
    while store.has_work(as_of):
        store.refresh(as_of, seconds=60)
    yield store.read()
