"""When a scheduled backup runs, and which dumps are kept."""

from __future__ import annotations

import os
import time
from itertools import accumulate
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cli.backup.dumps import choose_kept
from cli.backup.pace import Pace, read_pace, record_pace
from cli.local.hourly_backup import (
    forget_outdated_backup,
    forget_running_backup,
    is_backup_due,
    start_due_backup,
)

HOUR_S = 3_600
GAPS_IN_HOURS = st.lists(st.sampled_from([1, 1, 1, 1, 5, 23, 24, 25, 200]), min_size=1, max_size=80)


def name_at(hour: int) -> str:
    return f"{hour // 24:08}T{hour % 24:02}1500Z"


@given(GAPS_IN_HOURS, st.integers(1, 20))
def test_without_hourly_dumps_the_newest_are_kept_whatever_their_times(gaps: list[int], keep: int) -> None:
    names = list(map(name_at, accumulate(gaps)))
    assert choose_kept(names, keep, ()) == set(names[-keep:])


@given(GAPS_IN_HOURS, st.integers(1, 6))
def test_hourly_dumps_never_push_out_a_daily_one(gaps: list[int], keep: int) -> None:
    daily: dict[str, str] = {}
    hourly: list[str] = []
    kept: set[str] = set()
    for name in map(name_at, accumulate(gaps)):
        if daily.setdefault(name[:8], name) != name:
            hourly.append(name)
        kept = choose_kept(sorted({*kept, name}), keep, hourly)
        assert choose_kept(sorted(kept), keep, hourly) == kept  # a run that fails deletes nothing more
        assert choose_kept(sorted(kept), 1, hourly) == {name}
        if keep > 1:
            days = list(daily.values())[-keep:]
            assert kept == {*days, *(one for one in hourly[-3:] if one > days[0])}


@pytest.mark.parametrize(
    ("took_s", "hours"),
    [((300, 300), 1), ((301, 301), 2), ((0, 9_000), 1), ((9_000, 1_500), 5), ((72_000, 72_000), 24)],
)
def test_two_slow_runs_in_a_row_space_out_the_backups(took_s: tuple[int, int], hours: int) -> None:
    pace = Pace(100 * HOUR_S + 40, took_s)
    assert pace.every_hours == hours
    assert next(hour for hour in range(1, 99) if pace.is_due((100 + hour) * HOUR_S)) == hours
    assert pace.is_due(pace.began_s + 60) == (hours == 1)  # a timer may run more often than hourly
    assert pace.is_due(90 * HOUR_S)  # the clock was set back


def test_a_failed_run_is_timed_too_and_a_damaged_record_stops_no_backup(tmp_path: Path) -> None:
    (tmp_path / ".backup-pace").write_text('{"took_s": [900, 700]}')
    with pytest.raises(ValueError, match="failed"), record_pace(tmp_path):
        raise ValueError("failed")
    assert read_pace(tmp_path).took_s[0] == 700
    (tmp_path / ".backup-pace").write_text("{")
    assert read_pace(tmp_path).is_due(0)


@given(GAPS_IN_HOURS)
def test_the_folder_beside_the_data_keeps_the_newest_dump_and_the_daily_one_before(gaps: list[int]) -> None:
    daily: dict[str, str] = {}
    hourly: list[str] = []
    kept: set[str] = set()
    for number, name in enumerate(map(name_at, accumulate(gaps))):
        before = list(daily.values())[-1:]
        if daily.setdefault(name[:8], name) != name:
            hourly.append(name)
        kept = choose_kept(sorted({*kept, name}), 14, hourly, is_local=True)
        assert (kept, len(kept)) == ({*before, name}, min(number + 1, 2))


@pytest.mark.parametrize(("waited_s", "is_due"), [(0, False), (3_599, False), (3_600, True), (-60, True)])
def test_garant_up_starts_a_backup_once_an_hour(waited_s: int, is_due: bool) -> None:
    assert is_backup_due(100 * HOUR_S, 100 * HOUR_S + waited_s) == is_due


@pytest.mark.parametrize("ahead_of_the_disk_s", [0, -600, 2 * HOUR_S])
def test_only_a_backup_that_a_shutdown_interrupts_is_repeated_at_the_next_start(
    tmp_path: Path, monkeypatch, ahead_of_the_disk_s: int
) -> None:
    clock = SimpleNamespace(time=lambda: time.time() + ahead_of_the_disk_s)
    monkeypatch.setattr("cli.local.hourly_backup.time", clock)
    running: list[object] = []
    supervisor = SimpleNamespace(components=lambda: running, start=lambda new, _: running.extend(new))
    for _ in range(2):
        for _ in range(2):
            start_due_backup(supervisor, tmp_path)
        assert len(running) == 1
        forget_running_backup(supervisor, tmp_path)
        running.clear()
    start_due_backup(supervisor, tmp_path)
    running.clear()  # it has ended by itself
    forget_running_backup(supervisor, tmp_path)
    start_due_backup(supervisor, tmp_path)
    assert running == []


@pytest.mark.parametrize(("edited_s", "is_due"), [(None, False), (-60, False), (60, True)])
def test_a_start_with_edited_settings_backs_up_at_once(tmp_path: Path, edited_s, is_due: bool) -> None:
    (tmp_path / ".backup-started").touch()
    started_s = (tmp_path / ".backup-started").stat().st_mtime
    os.utime(tmp_path / ".backup-started", (started_s + HOUR_S,) * 2)  # the disk's clock is an hour behind
    if edited_s:
        (tmp_path / "garant.env").touch()
        os.utime(tmp_path / "garant.env", (started_s + edited_s,) * 2)
    forget_outdated_backup(tmp_path)
    assert (tmp_path / ".backup-started").exists() != is_due
