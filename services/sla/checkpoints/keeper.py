"""Keeps the checkpoints up to date for the journal partitions that this SLA service instance owns.

The writer runs in a separate process, at low priority and only when there is something to write. The service
neither waits for the writer nor fails with it.
"""

from __future__ import annotations

import asyncio
import os
import pickle
import resource
import signal
import sys
import threading
from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import structlog

from services.sla.checkpoints import store as stores
from services.sla.checkpoints.commit import replace_catalog
from services.sla.checkpoints.memory import spare_bytes
from services.sla.checkpoints.store import CheckpointReader, CheckpointUnusable, open_store
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.runtime.fetching.range_reader import open_range_reader
from shared.runtime import logs
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, SLA_STATE

if TYPE_CHECKING:
    from services.sla.runtime.partition_ownership import PartitionOwnership

log = structlog.get_logger()

_LOOK_EVERY_S = 5.0
_FIRST_RETRY_S, _LONGEST_RETRY_S = 300.0, 6 * 3_600.0
"""The pause before a failed writer is started again. It doubles with each failure, because every killed
writer leaves unused data in Kafka, and only a writer that succeeds deletes that data."""
_NICE = 10
_LEAST_BYTES = 128 * 2**20
"""The minimum of spare memory that is needed to start the checkpoint writer."""
_INTERVALS_BEHIND = 10
"""The writer runs once it is this many checkpoint intervals behind the journal, even without a new credit."""
_RECORDS_BEHIND = 8
"""Once more records than this follow the catalog, it is written again so that readers find it quickly."""


async def keep_checkpoints(ownership: PartitionOwnership[Any], settings: KafkaSettings) -> None:
    """Updates the owned partitions' checkpoints until the task is cancelled. Logs errors and retries."""
    seen: dict[int, int] = {}
    pause_s = _FIRST_RETRY_S
    while True:
        await asyncio.sleep(_LOOK_EVERY_S)
        async with ownership.lock:  # under the lock, the credits of all applied entries are published
            positions = {number: one.position for number, one in ownership.partitions.items()}
        moved = [number for number, at in positions.items() if stores.INTERVAL <= at + 1 != seen.get(number)]
        try:
            if moved and (due := await asyncio.to_thread(find_due, settings, moved)):
                await _write_behind_snapshots(ownership, settings, due)
                pause_s = _FIRST_RETRY_S
            seen = {number: at + 1 for number, at in positions.items()}
        except Exception as error:
            log.warning("checkpoints.failed", error=repr(error), next=f"tries again in {pause_s:g} s")
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, _LONGEST_RETRY_S)


def find_due(settings: KafkaSettings, partitions: Iterable[int]) -> list[int]:
    """Returns the `partitions` for which the checkpoint writer has work. As a side effect, an up-to-date
    catalog with many records after it is copied to the end of the topic, where readers find it quickly."""
    with open_range_reader(settings) as connection:
        reader = CheckpointReader(connection)
        return [partition for partition in partitions if not _keep_current(reader, partition)]


def _keep_current(reader: CheckpointReader, partition: int) -> bool:
    try:
        if (found := reader.find_catalog(partition)) is None:
            return False
        offset, catalog = found
        reader.check_catalog(partition, catalog)
    except CheckpointUnusable:
        return False
    if not catalog.swept:
        return False
    behind = reader.end(JOURNAL, partition) - catalog.journal.offset
    if catalog.credits_end != reader.end(CREDITS, partition) or behind > _INTERVALS_BEHIND * stores.INTERVAL:
        return False
    if reader.end(SLA_STATE, partition) - offset > _RECORDS_BEHIND:
        with open_store(reader.settings, partition) as store:
            return replace_catalog(reader, store, partition, catalog, catalog)
    return True


async def _write_behind_snapshots(
    ownership: PartitionOwnership[Any], settings: KafkaSettings, partitions: list[int]
) -> None:
    """Runs the checkpoint writer, and makes the service save snapshots during and after the run, even if the
    journal is idle. This keeps restarts fast. Checkpoints and snapshots share a topic, and every release
    reads that topic backwards at startup until it finds a snapshot."""
    writing = asyncio.create_task(_run_writer(settings, partitions))
    try:
        while not writing.done():
            ownership.save_again(partitions)
            await asyncio.wait({writing}, timeout=_LOOK_EVERY_S)
        writing.result()
    finally:
        writing.cancel()
        ownership.save_again(partitions)


async def _run_writer(settings: KafkaSettings, partitions: list[int]) -> None:
    spare = spare_bytes()
    if spare is not None and spare < _LEAST_BYTES:
        raise MemoryError("the container's memory limit leaves no room for the writer of checkpoints")
    # -P: nothing is imported from the working directory.
    writer = await asyncio.create_subprocess_exec(
        sys.executable, "-P", "-m", __name__, stdin=asyncio.subprocess.PIPE
    )
    assert writer.stdin is not None  # noqa: S101 - it is a pipe
    try:
        with suppress(OSError):  # set by the parent, so that the priority applies to the writer's imports too
            os.setpriority(os.PRIO_PROCESS, writer.pid, os.getpriority(os.PRIO_PROCESS, 0) + _NICE)
        writer.stdin.write(pickle.dumps((settings, partitions, spare)))
        if status := await writer.wait():
            room = "" if spare is None else f"; the container's limit left it {spare // 2**20} MiB"
            raise ChildProcessError(f"the writer of checkpoints ended with status {status}{room}")
    finally:
        writer.stdin.close()


def _write_for_service() -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C reaches this process too
    logs.configure()
    settings, partitions, spare = pickle.load(sys.stdin.buffer)  # noqa: S301 - from the service
    if spare is not None:
        resource.setrlimit(resource.RLIMIT_DATA, (spare, spare))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # a library may crash where it gets no memory
    threading.Thread(target=_end_with_service, daemon=True).start()
    failed = False
    for partition in partitions:
        try:
            update_checkpoints(settings, partition)
        except Exception as error:
            log.warning("checkpoints.failed", partition=partition, error=repr(error))
            failed = True
    sys.exit(failed)


def _end_with_service() -> None:
    """Exits the writer's process when its stdin closes, which happens when the service stops or is killed."""
    os.read(sys.stdin.fileno(), 1)
    os._exit(1)


if __name__ == "__main__":
    _write_for_service()
