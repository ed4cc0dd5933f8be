"""The status page beside librdkafka, and beside an SLA service whose clock is not the producer's."""

from __future__ import annotations

import asyncio
import shutil
from pathlib import Path

import pytest
from kafka import KafkaAdminClient

from garant.errors import Unavailable
from garant.events import CheckOutcome, ProbeResults
from garant.events.codec import encode
from garant.time import DAY, HOUR, MINUTE
from services.status.registry.targets.latest_results import LatestResults
from shared.database import wall_clock
from shared.kafka.security import blocking_arguments
from shared.topics import JOURNAL, PROBE_RESULTS, TERMS_EVENTS, UPTIME_CHANGES
from tests.kit.librdkafka import CODECS, Raw, produce
from tests.kit.waiting import until
from tests.services.sla.kit.service import sla_service
from tests.services.sla.kit.story import announced, instant, maintenance_cancelled, published, terms_with
from tests.services.status.kit.events import DOWN, NOW, UP, changed, publish, reading


async def test_every_codec_is_read_and_only_what_was_committed_counts(topics, tmp_path):
    for number, codec in enumerate(CODECS):
        event = changed("down" if number % 2 else "up", NOW - DAY + number * HOUR)
        await asyncio.to_thread(produce, topics, UPTIME_CHANGES, [event], codec)
    await asyncio.to_thread(produce, topics, UPTIME_CHANGES, [changed("down", NOW - HOUR)], "lz4", "commit")
    await asyncio.to_thread(produce, topics, UPTIME_CHANGES, [changed("up", NOW - MINUTE)], "zstd", "abort")
    for version, end in (("kept", "commit"), ("aborted", "abort")):
        await asyncio.to_thread(produce, topics, TERMS_EVENTS, [published(terms_with(), version)], "lz4", end)
    for _ in ("from the beginning", "from the snapshot"):
        async with reading(topics, tmp_path / "status.snapshot") as page:
            await until(lambda page=page: page.consumer.caught_up)
            await page.consumer.read_to_end(UPTIME_CHANGES)
            assert page.statuses() == [UP, DOWN] * 3
            assert [one.event.version for one in page.projection.judged_terms()] == ["kept"]
            assert page.consumer.problems() == []


async def test_staff_see_compressed_results_but_no_aborted_ones(topics):
    now = wall_clock()
    for location, end in (("aborted", "abort"), ("zurich", "commit")):
        event = ProbeResults(location, now, (CheckOutcome("app", "icmp", "up", 900, None),))
        record = Raw(encode(event) + b" " * 500, partition=0)
        await asyncio.to_thread(produce, topics, PROBE_RESULTS, [record], "zstd", end)
    results = LatestResults(topics, wall_clock, lambda _: None)
    running = asyncio.create_task(results.run())
    try:
        await until(lambda: results.is_read)
        assert list(results.of("app")) == [("zurich", "icmp")]
    finally:
        running.cancel()
        await asyncio.wait({running})


async def test_a_new_instance_agrees_with_the_journal_on_events_in_several_partitions(topics, tmp_path):
    """Whichever partition it reads first, one of the two cancellations comes before its announcement."""
    times = NOW + DAY, NOW + DAY + HOUR
    announcements = [Raw(encode(announced(*times, name=f"M-{one}")), b"app", (), one) for one in (0, 1)]
    cancellations = [
        Raw(encode(maintenance_cancelled(NOW, f"M-{one}")), b"app", (), 1 - one) for one in (0, 1)
    ]
    async with sla_service(topics) as sla:
        for entries, records in ((2, announcements), (4, cancellations)):
            await asyncio.to_thread(produce, topics, UPTIME_CHANGES, records)
            await sla.until(lambda entries=entries: sla.sla.partitions[0].position + 1 >= entries)
    async with reading(topics, tmp_path / "status.snapshot") as page:
        await until(lambda: page.consumer.caught_up)
        assert [one.phase for one in page.projection.site(NOW).maintenance] == ["cancelled"] * 2


async def test_terms_that_release_0_1_0_took_for_accepted_leave_the_page(topics, tmp_path):
    """Its snapshot has a state of the target, and terms of 99.9 % that it judged by the record's time."""
    snapshot = tmp_path / "status.snapshot"
    shutil.copy(Path(__file__).with_name("release-0.1.0.snapshot"), snapshot)
    await publish(topics, published(terms_with(target_percent="99"), "first", "2026-01-01"))
    strict = encode(published(terms_with(target_percent="99.9"), "strict", "2026-01-01"))
    await asyncio.to_thread(
        produce, topics, TERMS_EVENTS, [Raw(strict, timestamp=instant("2025-12-01 00:00"))]
    )
    await asyncio.to_thread(
        produce, topics, UPTIME_CHANGES, [Raw(encode(changed("up", NOW - DAY)), partition=0)]
    )
    async with sla_service(topics) as sla:
        await sla.until(lambda: all(one.position >= 3 for one in sla.sla.partitions.values()))

    async with reading(topics, snapshot) as page:

        def promised():
            return page.projection.site(NOW).components["shop"].months[0].target_percent

        assert (promised(), page.statuses()) == ("99.9", [UP])  # all that it knows without Kafka
        await until(lambda: page.consumer.caught_up)
        assert (promised(), page.statuses()) == ("99", [UP])
        assert [one.verdict for one in page.projection.judged_terms()] == ["accepted", "rejected"]


async def test_outages_are_shown_while_the_journal_cannot_be_read(topics, tmp_path):
    snapshot = tmp_path / "status.snapshot"
    await publish(topics, changed("up", NOW - DAY))
    async with reading(topics, snapshot) as page:
        await until(lambda: page.consumer.caught_up)
    admin = KafkaAdminClient(**blocking_arguments(topics))
    admin.delete_topics([topics.topic(JOURNAL)])
    await until(lambda: topics.topic(JOURNAL) not in admin.list_topics())
    admin.close()
    await publish(topics, changed("down", NOW - HOUR))
    async with reading(topics, snapshot) as page:
        await until(lambda: page.consumer.caught_up)
        assert page.statuses() == [UP, DOWN]
        assert "sla.journal" in page.consumer.problems()[0]
        with pytest.raises(Unavailable, match=r"sla\.journal"):
            page.consumer.check_caught_up(TERMS_EVENTS)
