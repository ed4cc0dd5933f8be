"""What the journal has skipped is found, and `garant journal repair` adds it once."""

from __future__ import annotations

import asyncio
import json
from functools import partial

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.audit.journal import repair
from cli.audit.journal_repair import apply_repair, plan_repair
from cli.audit.missing_entries import compare_inputs
from garant.events import RequestsCounted, UsageCharged, WorkLogged
from garant.events.codec import encode
from garant.money import Amount
from garant.time import HOUR, Instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.journal_writer import now_ms
from shared.kafka.blocking_reader import read_partition
from shared.kafka.publish import publish_events
from shared.topics import (
    DEAD_LETTERS,
    JOURNAL,
    QUOTA,
    REJECTED,
    SUBSCRIPTION_EVENTS,
    TERMS_EVENTS,
    TICKET_EVENTS,
    UPTIME_CHANGES,
)
from tests.kit.librdkafka import Raw, produce
from tests.services.audit.kit.exclusions import excluded, withdrawn
from tests.services.sla.kit.other_producers import (
    answered,
    deadlines,
    opened,
    own_partition,
    started,
    write_as_0_1_0,
)
from tests.services.sla.kit.service import published, replayed, sla_service, values
from tests.services.sla.kit.story import published as terms_published
from tests.services.sla.kit.story import terms_with

pytestmark = pytest.mark.default_partitions

OWN = own_partition("A-1")


def compare(settings, settled_ms=None):
    return compare_inputs(
        partial(read_partition, settings),
        lambda topic: range(settings.partitions(topic)),
        now_ms() + HOUR if settled_ms is None else settled_ms,
    )


def worked(ticket, entry):
    return WorkLogged("A-1", ticket, entry, 10, Instant(now_ms()))


async def run_repair(*arguments):
    result = await asyncio.to_thread(CliRunner().invoke, repair, arguments, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.stdout


async def skip_some(settings):
    """The journal lacks the opening of T-1, whose response and work it has rejected, and work on T-2."""
    events = [opened("A-1", "T-1"), answered("A-1", "T-1"), worked("T-1", "W-1")]
    events += [opened("A-1", "T-2"), worked("T-2", "W-2"), worked("T-2", "W-3")]
    start = produce(settings, SUBSCRIPTION_EVENTS, [Raw(encode(started("A-1")), partition=OWN)])
    await write_as_0_1_0(settings, SUBSCRIPTION_EVENTS, start)
    written = produce(settings, TICKET_EVENTS, [Raw(encode(one), partition=OWN) for one in events], "lz4")
    await write_as_0_1_0(settings, TICKET_EVENTS, [written[number] for number in (1, 2, 3, 5)])


def used_minutes(settings):
    return max((json.loads(one)["used_minutes"] for one in values(settings, QUOTA)), default=0)


async def test_skipped_events_are_added_with_those_that_depend_on_them(topics):
    await skip_some(topics)
    missing = [(one.offset, one.type_name, one.skipped) for one in compare(topics).missing]
    assert missing == [(0, "TicketOpened", True), (4, "WorkLogged", True)]
    async with sla_service(topics) as service:
        await service.until(lambda: len(values(topics, REJECTED)) == 2 and used_minutes(topics) == 10)
        assert "Would add 4 entries" in await run_repair("--dry-run")
        added = [json.loads(line) for line in (await run_repair("--json")).splitlines()]
        await service.until(
            lambda: deadlines(topics, "ResponseMet") == ["T-1"] and used_minutes(topics) == 30
        )
        await publish_events(topics, [answered("A-1", "T-2")], "/test")
        await service.until(lambda: deadlines(topics, "ResponseMet") == ["T-1", "T-2"])
        assert await run_repair() == "The journal has skipped nothing.\n"
    assert [(one["source"]["offset"], one["again"]) for one in added] == [
        (0, False),
        (1, True),
        (2, True),
        (4, False),
    ]
    assert len(values(topics, REJECTED)) == 2
    assert compare(topics).missing == compare(topics).unexpected == []
    assert published(topics) == replayed(topics)


async def test_a_repair_that_was_cut_short_or_ran_twice_counts_once(topics):
    await skip_some(topics)
    plan = plan_repair(topics, now_ms())
    await apply_repair(topics, replace(plan, added=plan.added[:1]), now_ms())
    rest = plan_repair(topics, now_ms())
    assert [one.source.offset for one in rest.added] == [1, 2, 4]
    for _ in range(2):
        await apply_repair(topics, rest, now_ms())
    events = [json.loads(one) for one in replayed(topics)]
    assert sorted(one["used_minutes"] for one in events if one["type"] == "QuotaUsed") == [10, 20, 30]
    assert sum(one["type"] == "EventRejected" for one in events) == 2


async def test_a_skipped_start_brings_the_usage_that_was_rejected_without_it(topics):
    start = started("A-1")
    events = start, UsageCharged("A-1", start.subscription, "2026-11", Amount(100), Instant(now_ms()))
    written = produce(topics, SUBSCRIPTION_EVENTS, [Raw(encode(one), partition=OWN) for one in events])
    await write_as_0_1_0(topics, SUBSCRIPTION_EVENTS, written[1:])
    assert [one.source.offset for one in plan_repair(topics, now_ms()).added] == [0, 1]


async def test_what_the_service_has_not_reached_is_left_to_it(topics):
    await publish_events(topics, [started("A-1")], "/test")
    assert compare(topics, now_ms() - HOUR).missing == []
    (missing,) = compare(topics).missing
    assert (missing.journal_partition, missing.skipped) == (OWN, False)
    plan = plan_repair(topics, now_ms() + HOUR)
    assert (plan.added, plan.waiting) == ([], [missing])


async def test_a_repeat_is_not_missing_but_another_event_with_its_origin_is(topics):
    first, other = (
        Raw(encode(opened("A-1", ticket)), None, [("origin", b"desk/0/7/0")], OWN)
        for ticket in ("T-1", "T-2")
    )
    written = produce(topics, TICKET_EVENTS, [first, first, other])
    await write_as_0_1_0(topics, TICKET_EVENTS, written[:1])
    assert [(one.offset, one.skipped) for one in compare(topics).missing] == [(2, True)]


async def test_skipped_terms_do_not_replace_later_ones_for_their_date(topics):
    versions = [
        terms_published(terms_with(target_percent=percent), name, "2099-01-01")
        for name, percent in (("draft", "99"), ("final", "99.9"))
    ]
    written = produce(topics, TERMS_EVENTS, [Raw(encode(one), partition=0) for one in versions])
    await write_as_0_1_0(topics, TERMS_EVENTS, written[1:])
    await run_repair()
    history = History(partition=0)
    projection = SlaProjection(history)
    for entry in read_partition(topics, JOURNAL, 0):
        projection.apply(entry.offset, entry.value)
    assert [one.version for one in history.terms.accepted] == ["final", "draft", "final"]


async def test_the_dead_letter_of_an_origin_in_another_encoding_is_no_difference(topics):
    origin = [("origin", "zürich/0/1/0".encode("latin-1"))]
    produce(topics, SUBSCRIPTION_EVENTS, [Raw(encode(started("A-1")), b"A-1", origin)])
    async with sla_service(topics) as service:
        await service.until(lambda: values(topics, DEAD_LETTERS) and values(topics, JOURNAL))
    assert compare(topics).missing == compare(topics).unexpected == []


async def test_only_an_origin_that_is_not_utf8_makes_a_record_unreadable(topics):
    origins = ["crm\N{REPLACEMENT CHARACTER}/0/0/0".encode(), b"crm\xff/0/1/0"]
    records = [Raw(encode(started("A-1")), partition=OWN, headers=[("origin", one)]) for one in origins]
    produce(topics, SUBSCRIPTION_EVENTS, records)
    async with sla_service(topics) as service:
        await service.until(lambda: len(values(topics, DEAD_LETTERS)) == 1)
    compared = compare(topics)
    assert compared.missing == compared.unexpected == []


@pytest.mark.parametrize(
    "events",
    [
        [RequestsCounted("app", Instant(0), Instant(HOUR), 100, failed) for failed in (50, 5)],
        [excluded(0, HOUR), withdrawn(HOUR)],
    ],
)
async def test_a_skipped_count_or_exclusion_does_not_undo_a_later_event(topics, events):
    written = produce(topics, UPTIME_CHANGES, [Raw(encode(one), partition=0) for one in events])
    await write_as_0_1_0(topics, UPTIME_CHANGES, written[1:])
    added = [json.loads(line) for line in (await run_repair("--dry-run", "--json")).splitlines()]
    assert [(one["source"]["offset"], one["again"]) for one in added[:2]] == [(0, False), (1, True)]
