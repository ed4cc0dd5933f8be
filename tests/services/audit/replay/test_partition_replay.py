"""Partitions are replayed on all cores, with the same result as one after another in one process."""

from __future__ import annotations

import io
import multiprocessing
import os
import signal
import subprocess
import sys
import time
import warnings
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from unittest.mock import Mock

import pytest

from cli.audit.replay import PartitionOutput
from services.audit.replay import worker_processes
from services.audit.replay.partition_replay import replay_partitions
from services.audit.replay.worker_processes import ProcessKilled, run_tasks
from services.sla.projections.engine.sla_projection import JournalCorrupted
from tests.kit.waiting import eventually
from tests.services.audit.kit.example_journal import JournalInMemory
from tests.services.sla.kit.story import Story, close_month, corrected, november


def month_with_outage(day: int) -> Story:
    story = november((f"2026-11-{day} 00:00", f"2026-11-{day + 2} 00:00"))
    close_month(story)
    return story


def replay_output(journal: JournalInMemory, processes: int) -> tuple[bytes, dict[int, bytes]]:
    """The events that are written, and each partition's digest."""
    out, digests = io.BytesIO(), {}
    ordered = PartitionOutput(range(len(journal.partitions)), out)
    for partition, replayed in replay_partitions(journal, journal.partition_sizes(), processes=processes):
        if replayed is None:
            ordered.end(partition)
        else:
            ordered.write(partition, replayed.events)
            digests[partition] = replayed.digest
    return out.getvalue(), digests


@pytest.mark.slow
def test_several_processes_give_the_same_bytes_and_digests_as_one() -> None:
    journal = JournalInMemory([month_with_outage(day).entries * 300 for day in range(10, 16)] + [[]])
    output, digests = replay_output(journal, processes=1)
    assert output.count(b"CreditGranted") == 6
    assert len(set(digests.values())) == 7
    assert replay_output(journal, processes=3) == (output, digests)


@pytest.mark.parametrize("with_late", [True, False])
def test_late_facts_are_found_only_for_those_who_want_them(with_late: bool) -> None:
    story = month_with_outage(10)
    story.record(corrected("2026-11-10 00:00", "2026-11-12 00:00", "up"))
    journal = JournalInMemory([story.entries])
    results = replay_partitions(journal, journal.partition_sizes(), processes=1, with_late=with_late)
    assert any(one and one.late for _, one in results) == with_late


def test_events_of_later_partitions_wait_for_those_before() -> None:
    out = io.BytesIO()
    ordered = PartitionOutput([0, 1, 2, 3], out)
    ordered.write(2, [b"2"])
    ordered.write(1, [b"1"])
    ordered.end(1)
    ordered.write(0, [b"0"])
    assert out.getvalue() == b"0\n"
    ordered.end(0)
    assert out.getvalue() == b"0\n1\n2\n"
    ordered.write(2, [b"2, too"])
    ordered.end(3)
    ordered.end(2)
    assert out.getvalue() == b"0\n1\n2\n2, too\n"


@pytest.mark.slow
def test_an_error_in_one_partition_ends_the_replay() -> None:
    journal = JournalInMemory([[b"torn"], month_with_outage(10).entries])
    with pytest.raises(JournalCorrupted, match="offset 0 is not a journal entry"):
        replay_output(journal, processes=2)


@pytest.mark.slow
def test_a_killed_process_is_an_error_and_no_end() -> None:
    with pytest.raises(ProcessKilled, match="was killed"):
        list(run_tasks([partial(_kill_process, 1), partial(_kill_process, 2)], processes=2))


def _kill_process(number: int) -> Iterator[int]:
    yield number
    os.kill(os.getpid(), signal.SIGKILL)


@pytest.mark.slow
def test_only_the_workers_of_a_service_have_a_lower_priority() -> None:
    script = """
import functools, os, sys
from services.audit.replay.worker_processes import prepare_service_workers, run_tasks
if sys.argv[1:]:
    prepare_service_workers()
print(list(run_tasks([functools.partial(map, os.nice, [0])], 1 if sys.argv[1:] else 2))[0][1], os.nice(0))
"""
    own = os.nice(0)
    for arguments, of_worker in (([], own), (["service"], min(own + 5, 19))):
        printed = subprocess.check_output([sys.executable, "-c", script, *arguments], timeout=120)
        assert [*map(int, printed.split())] == [of_worker, own]


def _allocate() -> Iterator[int]:
    yield len(bytearray(2**30))


def test_a_worker_of_a_service_gets_only_the_memory_that_the_container_has_left(monkeypatch) -> None:
    monkeypatch.setattr(worker_processes, "spare_bytes", lambda: 2**29)
    monkeypatch.setattr(worker_processes, "_start_fork_server", lambda _: multiprocessing.get_context("fork"))
    monkeypatch.setattr(worker_processes, "_is_service", True)
    with (
        warnings.catch_warnings(action="ignore"),
        pytest.raises(ProcessKilled, match="Check its memory limit"),
    ):
        list(run_tasks([_allocate]))  # only a forked worker has the made-up limit


def test_the_workers_of_a_service_are_stopped_when_together_they_fill_its_container(monkeypatch) -> None:
    monkeypatch.setattr(worker_processes, "_is_service", True)
    monkeypatch.setattr(worker_processes, "spare_bytes", Mock(side_effect=[2**29, 2**28, 0]))
    with pytest.raises(ProcessKilled, match="Check its memory limit"):
        list(run_tasks([partial(map, time.sleep, [3_600])] * 2, 2))
    assert multiprocessing.active_children() == []


def test_a_service_that_stops_does_not_wait_for_its_workers() -> None:
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(list, run_tasks([partial(map, time.sleep, [3_600])], 2))
        eventually(multiprocessing.active_children)
        worker_processes.stop_service_workers()
        assert isinstance(waiting.exception(), ProcessKilled)
