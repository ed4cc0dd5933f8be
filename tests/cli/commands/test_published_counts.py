"""Counts of requests in `garant publish` and `garant verify`."""

import asyncio
from datetime import date
from types import SimpleNamespace

import pytest

from cli.audit.checks.published_changes import read_changes
from cli.publish import Unpublishable, publish_events, publish_lines, read_events
from garant.events import ImportBatch, RequestsCounted, terms_event
from garant.events.codec import decode_event, encode
from garant.events.count_batches import is_backfill
from garant.time import HOUR, MINUTE, SECOND, Instant
from shared.clock import wall_clock
from shared.topics import JOURNAL, MONTHS, UPTIME_CHANGES
from tests.services.sla.kit.held_batches import counted
from tests.services.sla.kit.other_terms import promise, uptime
from tests.services.sla.kit.service import published, replayed, sla_service, values
from tests.services.sla.kit.story import instant, started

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


def ending_in(ms, total=1):
    now = wall_clock()
    return RequestsCounted("app", Instant(now - 9 * HOUR), Instant(now + ms), total, 0)


@pytest.mark.parametrize("ahead", [2 * MINUTE, 365 * 24 * HOUR])
def test_a_count_that_ends_in_the_future_is_refused_with_its_line(ahead):
    with pytest.raises(
        Unpublishable, match=r"line 2: .*future.*when its interval is over.* Nothing was publ"
    ):
        publish_lines([LINE, encode(ending_in(ahead))])


def test_clocks_may_differ_a_little_and_a_count_of_the_future_can_be_withdrawn():
    counts = [ending_in(50 * SECOND), ending_in(365 * 24 * HOUR, total=0)]
    assert read_events(map(encode, counts)) == counts


def test_only_several_old_counts_without_a_batch_are_a_backfill():
    old, timely = ending_in(-2 * HOUR), ending_in(-50 * MINUTE)
    own = RequestsCounted("db", old.since, old.until, 1, 0, ImportBatch("mine", 1))
    files = [old, old, timely], [old, timely, timely], [old, old, own]
    assert [is_backfill(one, wall_clock()) for one in files] == [True, False, False]


BACKFILL = [
    counted(instant("2026-11-10 00:00") + number * HOUR, 60, 10, 5, f"app-{number % 3}")
    for number in range(6)
]


async def test_a_backfill_revises_a_month_once(topics):
    terms = terms_event("t", date(2026, 11, 1), False, promise(uptime(measure="requests")))
    subscription = started(targets=("app-0", "app-1", "app-2"), starts_on="2026-11-01")
    await publish_events(topics, [terms, subscription], "/test")

    def count_revisions():
        return sum(b'"month":"2026-11"' in one for one in set(values(topics, MONTHS)))

    async with sla_service(topics) as service:
        await service.until(lambda: any(b"TermsPublished" in one for one in values(topics, JOURNAL)))
        before = await service.until(count_revisions)
        await asyncio.to_thread(publish_lines, map(encode, BACKFILL))
        await service.until(lambda: any(b'"down_ms":10800000' in one for one in values(topics, MONTHS)))
    assert count_revisions() - before == 1
    assert [decode_event(one).batch.size for one in values(topics, UPTIME_CHANGES)] == [6] * 6
    assert published(topics) == replayed(topics)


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
