"""When a scheduled backup runs, and which dumps are kept."""

from __future__ import annotations

from itertools import accumulate
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cli.backup.dumps import choose_kept
from cli.backup.pace import Pace, read_pace, record_pace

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
