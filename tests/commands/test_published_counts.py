"""Counts of requests in `garant publish` and `garant verify`."""

from types import SimpleNamespace

import pytest

from cli.audit.published_changes import read_changes
from cli.publish import Unpublishable, read_events

LINE = (
    b'{"type":"RequestsCounted","target":"app","from":"2026-11-02T09:00:00Z","until":"2026-11-02T10:00:00Z",'
    b'"total":100,"failed":7}'
)


def test_a_count_is_read_without_a_warning(capsys):
    assert [one.failed for one in read_events([LINE])] == [7]
    assert not capsys.readouterr().err


@pytest.mark.parametrize(
    ("right", "wrong", "reason"),
    [
        (b":7", b":101", "101 of 100 requests"),
        (b"T10", b"T08", "end before it starts"),
        (b":7", b":0.7", "failed"),
    ],
)
def test_an_impossible_count_is_refused_with_its_line(right, wrong, reason):
    with pytest.raises(Unpublishable, match=f"line 2: .*{reason}.* Nothing was published"):
        read_events([LINE, LINE.replace(right, wrong)])


def test_verify_lists_the_counts_of_each_producer_in_one_line():
    changes = read_changes(
        SimpleNamespace(partition=0, offset=offset, timestamp_ms=0, value=LINE, headers={"ce_source": by})
        for offset, by in enumerate(["agent", "script", "agent"])
    )
    what = "7 of 100 requests to app failed from 2026-11-02T09:00:00.000Z to 2026-11-02T10:00:00.000Z"
    assert [line for _, line in changes.stated] == [
        f"uptime.changes/0/2: {what} (the last of 2 counts), by agent",
        f"uptime.changes/0/1: {what}, by script",
    ]
    assert not changes.differences
