"""Keeps the checkpoints of the journal partitions that an instance of the SLA service owns up to date.

The writer runs as a process of its own, at low priority and only when there is something to write: the
service neither waits for it nor fails with it.
"""

from __future__ import annotations

import asyncio
import os
import pickle
import sys
import threading
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

import structlog

from services.sla.checkpoints import store as stores
from services.sla.checkpoints.store import CheckpointReader, CheckpointUnusable, open_store
from services.sla.checkpoints.writer import update_checkpoints
from shared import logs
from shared.range_reader import open_range_reader
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, SLA_STATE

if TYPE_CHECKING:
    from services.sla.partition_ownership import PartitionOwnership

log = structlog.get_logger()

_LOOK_EVERY_S = 5.0
_RETRY_AFTER_S = 300.0
_INTERVALS_BEHIND = 10
"""How far the writer may fall behind while there is no new credit."""
_RECORDS_BEHIND = 8
"""How many records may follow the catalog before it is repeated."""


async def keep_checkpoints(ownership: PartitionOwnership[Any], settings: KafkaSettings) -> None:
    """Runs until it is cancelled. Errors are logged, and it tries again."""
    seen: dict[int, int] = {}
    while True:
        await asyncio.sleep(_LOOK_EVERY_S)
        async with ownership.lock:  # so the credits of all that is applied are published
            positions = {number: one.position for number, one in ownership.partitions.items()}
        moved = [number for number, at in positions.items() if stores.INTERVAL <= at + 1 != seen.get(number)]
        try:
            if moved and (due := await asyncio.to_thread(find_due, settings, moved)):
                await _run_writer(settings, due)
            seen = {number: at + 1 for number, at in positions.items()}
        except Exception as error:
            log.warning("checkpoints.failed", error=repr(error), next=f"tries again in {_RETRY_AFTER_S:g} s")
            await asyncio.sleep(_RETRY_AFTER_S)


def find_due(settings: KafkaSettings, partitions: Iterable[int]) -> list[int]:
    """Returns those `partitions` for which the writer has work, and repeats the catalog of the others where
    it is far from the end."""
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
    behind = reader.end(JOURNAL, partition) - catalog.journal.offset
    if catalog.credits_end != reader.end(CREDITS, partition) or behind > _INTERVALS_BEHIND * stores.INTERVAL:
        return False
    if reader.end(SLA_STATE, partition) - offset > _RECORDS_BEHIND:
        with open_store(reader.settings, partition) as store:
            store.save_catalog(catalog)
    return True


async def _run_writer(settings: KafkaSettings, partitions: list[int]) -> None:
    # -P: nothing is imported from the working directory.
    writer = await asyncio.create_subprocess_exec(
        sys.executable, "-P", "-m", __name__, stdin=asyncio.subprocess.PIPE
    )
    assert writer.stdin is not None  # noqa: S101 - it is a pipe
    try:
        writer.stdin.write(pickle.dumps((settings, partitions)))
        if status := await writer.wait():
            raise ChildProcessError(f"the writer of checkpoints ended with status {status}")
    finally:
        writer.stdin.close()


def _write_for_service() -> None:
    os.nice(10)
    logs.configure()
    settings, partitions = pickle.load(sys.stdin.buffer)  # noqa: S301 - from the process that started this one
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
    """The pipe closes when the service stops, even if it is killed."""
    os.read(sys.stdin.fileno(), 1)
    os._exit(1)


if __name__ == "__main__":
    _write_for_service()
