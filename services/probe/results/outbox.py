"""Delivers results in order: directly while the server answers, and otherwise through the spool on disk.

One group of records is in flight at a time. If it is not acknowledged within a second, it is also written to
disk, and all later records queue behind it until the spool is empty again. So a record may be sent twice,
with the same bytes, but never before an older one. Limits and counts refer to results, not to records. One
record can hold many results.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

import structlog

from services.probe.results.spool import RecordQueue, Spool, count_results, first_records
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

_PATIENCE_S = 1.0
_SPOOL_EVERY_S = 0.2
_RETRY_S = 1.0
Send = Callable[[Sequence[bytes]], Awaitable[None]]


class Outbox:
    """An ordered queue of records: `put` adds them, and `run` delivers them with `send`, which raises on
    failure. `receiving` is the server's name in the log."""

    def __init__(
        self,
        send: Send,
        spool: Spool,
        *,
        group: int = 500,
        max_fresh: int = 200_000,
        retry_s: float = _RETRY_S,
        receiving: str = "kafka",
    ) -> None:
        self.delivered = 0
        """Results acknowledged so far."""
        self.overflowed = 0
        """Results dropped because the disk did not work and memory was full."""
        self.away = False
        """Whether the server does not answer, so that results go to the spool."""
        self.spool = spool
        self._send, self._receiving = send, receiving
        self._group = group
        self._max_fresh = max_fresh
        self._retry_s = retry_s
        self._fresh = RecordQueue()
        """New records that are neither in flight nor in the spool."""
        self._work = asyncio.Event()
        self._stopping = False

    def put(self, record: bytes) -> None:
        """Adds the next record. Never blocks."""
        self._fresh.extend([record])
        while len(self._fresh) > self._max_fresh:
            self._drop_oldest()
        failpoint("probe.outbox.put")
        self._work.set()

    def _drop_oldest(self) -> None:
        results = count_results(self._fresh.popleft())
        self.overflowed += results
        log.error("outbox.overflowed", results=results, dropped_so_far=self.overflowed)

    @property
    def waiting(self) -> int:
        """The number of results queued in memory or in the spool, which includes those being sent again."""
        return len(self._fresh) + len(self.spool)

    async def run(self) -> None:
        """Delivers until `stop` is called and everything is acknowledged or on disk."""
        while not (self._stopping and not self._fresh and (not len(self.spool) or self.away)):
            if len(self.spool):
                self._spool_fresh()
                if records := self.spool.peek(self._group):
                    await self._deliver(records, spooled=True)
                elif len(self.spool):
                    await self._wait_to_retry()  # the disk cannot be read at the moment
            elif self._fresh:
                records = [self._fresh.popleft() for _ in first_records(self._fresh, self._group)]
                failpoint("probe.outbox.read")
                await self._deliver(records, spooled=False)
            else:
                self._work.clear()
                await self._work.wait()
        self.spool.close()

    def stop(self) -> None:
        """Makes `run` return once every record is acknowledged or in the spool."""
        self._stopping = True
        self._work.set()

    async def _deliver(self, records: list[bytes], *, spooled: bool) -> None:
        first, results = self.spool.removed, sum(map(count_results, records))
        loop = asyncio.get_running_loop()
        patient_until = loop.time() + _PATIENCE_S
        sending = asyncio.ensure_future(self._send(records))
        patience = _SPOOL_EVERY_S if spooled else _PATIENCE_S
        while not (await asyncio.wait({sending}, timeout=patience))[0]:
            if loop.time() >= patient_until:
                self._note_away("not acknowledged")
            if not spooled:
                spooled, patience = True, _SPOOL_EVERY_S
                self.spool.append(records)
            self._spool_fresh()
            await asyncio.to_thread(self.spool.sync)
            if self._stopping:
                sending.cancel()
        error = sending.exception() if not sending.cancelled() else asyncio.CancelledError()
        if error is None:
            failpoint("probe.outbox.acknowledged")
            self.delivered += results
            if spooled:
                self.spool.advance(first + results)
            self._note_back()
            return
        self._note_away(type(error).__name__)
        if not spooled:
            self.spool.append(records)
        await self._wait_to_retry()

    async def _wait_to_retry(self) -> None:
        loop = asyncio.get_running_loop()
        retry_at = loop.time() + self._retry_s
        while not self._stopping and (left := retry_at - loop.time()) > 0:
            await asyncio.sleep(min(left, _SPOOL_EVERY_S))
            self._spool_fresh()
            await asyncio.to_thread(self.spool.sync)
        self._spool_fresh()

    def _spool_fresh(self) -> None:
        if self._fresh:
            self.spool.append(self._fresh)
            self._fresh = RecordQueue()

    def _note_away(self, reason: str) -> None:
        if not self.away:
            log.warning(f"outbox.{self._receiving}_away", reason=reason, results="wait on disk, in order")
        self.away = True

    def _note_back(self) -> None:
        if self.away:
            log.warning(f"outbox.{self._receiving}_back", waiting=self.waiting)
        self.away = False
