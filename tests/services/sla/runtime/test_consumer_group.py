"""Who owns the partitions: instances with names, and instances with other rules."""

from __future__ import annotations

import asyncio
import signal
from collections import Counter

from aiokafka import AIOKafkaConsumer, ConsumerRebalanceListener
from aiokafka.coordinator.assignors.range import RangePartitionAssignor
from aiokafka.protocol.group import LeaveGroupRequest
from hypothesis import given
from hypothesis import strategies as st

from garant.events.codec import decode_entry
from services.sla.runtime.consumer_group import (
    NameTaken,
    OwnedPartitions,
    check_instance_name,
    is_member,
    member_arguments,
    share_partitions,
)
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, PROBE_RESULTS, UPTIME_CHANGES
from tests.kit.waiting import WITHIN_S, until
from tests.services.sla.kit.probe_story import expected_changes
from tests.services.sla.kit.service import (
    EXPECTED_CREDITS,
    SlaProcess,
    StartSla,
    credits_by_name,
    october,
    published,
    replayed,
    subscription,
    values,
)

ALL_PARTITIONS = {"uptime": list(range(4)), "sla": list(range(3))}
PATIENCE = {"GARANT_KAFKA_SESSION_S": "60"}
"""Nobody is taken for dead because the machine stands still."""


def consumer(settings: KafkaSettings, name: str, **options: object) -> AIOKafkaConsumer:
    arguments = {
        "group_id": settings.group("test"),
        "session_timeout_ms": 1_800_000,
        **member_arguments(name),
        **options,
    }
    return AIOKafkaConsumer(settings.topic(PROBE_RESULTS), bootstrap_servers=settings.bootstrap, **arguments)


def is_idle(service: SlaProcess) -> bool:
    """Whether it has applied, and written to the journal, everything that is on the topics."""
    lag = [line for line in service.get("/metrics")[1].splitlines() if "_lag_records{" in line]
    return bool(lag) and all(line.endswith(" 0.0") for line in lag)


def journalled(topics: KafkaSettings) -> set[tuple[int, str, bytes]]:
    """The events in each partition of the journal, with the topic that each came from."""
    entries = [
        (record.partition, decode_entry(record.value or b"")) for record in read_topic(topics, JOURNAL)
    ]
    return {(number, entry.source.topic, bytes(entry.event)) for number, entry in entries if entry.source}


async def test_an_instance_that_restarts_under_its_name_gets_its_partitions_back(
    topics: KafkaSettings,
) -> None:
    """Long before the session of the old one is over: without the name nobody would get them now."""
    dead, other = consumer(topics, "a"), consumer(topics, "b")
    await asyncio.gather(dead.start(), other.start())
    while not len(dead.assignment()) == len(other.assignment()) == topics.target_partitions // 2:
        await asyncio.gather(*[each.getmany(timeout_ms=50) for each in (dead, other)])
    owned, others = dead.assignment(), other.assignment()
    await dead.stop()  # a member with a name does not say that it leaves
    successor = consumer(topics, "a")
    await asyncio.wait_for(successor.start(), 60)
    assert (successor.assignment(), other.assignment()) == (owned, others)
    await asyncio.gather(successor.stop(), other.stop())


async def test_an_instance_that_joins_restores_only_the_partitions_that_move_to_it(
    topics: KafkaSettings, start_sla: StartSla
) -> None:
    """The others go on with what they have, and what is published is the same as without it."""
    first = start_sla(**PATIENCE)
    await until(lambda: first.ready)
    events = [*october(), subscription()]
    await publish_events(topics, events[:1_000], "/test")
    await until(lambda: values(topics, UPTIME_CHANGES))
    second = start_sla(**PATIENCE)
    await until(lambda: second.ready and first.ready)
    await publish_events(topics, events[1_000:], "/test")
    await until(lambda: credits_by_name(topics) == EXPECTED_CREDITS and published(topics) == replayed(topics))
    assert len(first.logged("uptime.restored")) == len(ALL_PARTITIONS["uptime"])  # once, at its start
    assert len(first.logged("sla.restored")) == len(ALL_PARTITIONS["sla"])
    for worker, partitions in ALL_PARTITIONS.items():
        kept, moved = first.partitions()[worker], second.partitions()[worker]
        assert sorted(kept + moved) == partitions
        assert len(second.logged(f"{worker}.restored")) == len(moved) == len(partitions) // 2


async def test_an_instance_that_stood_still_while_others_took_over_only_repeats_what_it_was_publishing(
    topics: KafkaSettings, start_sla: StartSla
) -> None:
    """It would go on with a state that is out of date. Readers drop the repeats."""
    stopped = start_sla()
    await until(lambda: stopped.ready)
    events = [*october(), subscription()]
    await publish_events(topics, events[:1_000], "/test")
    await until(lambda: values(topics, UPTIME_CHANGES))
    stopped.process.send_signal(signal.SIGSTOP)
    other = start_sla(**PATIENCE)
    await until(lambda: other.ready and other.partitions() == ALL_PARTITIONS)
    await publish_events(topics, events[1_000:], "/test")
    changes = expected_changes(topics)
    await until(lambda: set(values(topics, UPTIME_CHANGES)) == changes)
    await until(lambda: credits_by_name(topics) == EXPECTED_CREDITS and is_idle(other))
    credits = values(topics, CREDITS)
    entries = journalled(topics)
    stopped.process.send_signal(signal.SIGCONT)
    await until(lambda: len(stopped.logged("partitions.owned")) > 2 and stopped.ready and other.ready)
    assert set(values(topics, UPTIME_CHANGES)) == changes
    assert values(topics, CREDITS) == credits
    assert journalled(topics) == entries
    restored = [line["restored"] for line in stopped.logged("partitions.owned")]
    assert [each for each in restored if not each] == []  # what it had in memory was out of date
    assert published(topics) == replayed(topics)


async def test_a_member_that_the_group_has_forgotten_is_told_so_when_it_asks(topics: KafkaSettings) -> None:
    joined = consumer(topics, "")
    await joined.start()
    assert await is_member(joined)
    coordinator = joined._coordinator
    await coordinator._send_req(LeaveGroupRequest(coordinator.group_id, coordinator.member_id))
    assert not await is_member(joined)
    await joined.stop()


@given(st.integers(1, 24), st.lists(st.sets(st.integers(0, 30)), min_size=1, max_size=8))
def test_partitions_are_shared_evenly_and_no_more_move_than_have_to(
    count: int, claims: list[set[int]]
) -> None:
    """Of two members that name a partition, the one that had it later keeps it."""
    owned = {f"m{n}": OwnedPartitions(n, tuple(claim)) for n, claim in enumerate(claims)}
    shares = share_partitions(set(range(count)), owned)
    assert sorted(each for share in shares.values() for each in share) == list(range(count))
    sizes = [len(share) for share in shares.values()]
    assert max(sizes) - min(sizes) <= 1
    latest = {each: name for name, claim in owned.items() for each in claim.partitions if each < count}
    had = Counter(latest.values())
    kept = sum(latest.get(each) == name for name, share in shares.items() for each in share)
    smallest, larger = divmod(count, len(owned))
    by_size = sorted((had[name] for name in owned), reverse=True)
    assert kept == sum(min(size, smallest + (n < larger)) for n, size in enumerate(by_size))


async def test_of_two_instances_with_one_name_the_first_stops_and_says_why(start_sla: StartSla) -> None:
    first = start_sla("a", **PATIENCE)
    await until(lambda: first.ready)
    second = start_sla("a", **PATIENCE)
    await until(lambda: first.process.poll() is not None)
    assert first.process.returncode == 70
    [stopped] = first.logged("worker.stopped")
    assert "under the name a" in stopped["error"]
    assert "GARANT_SLA_INSTANCE" in stopped["error"]
    await until(lambda: second.ready and second.partitions() == ALL_PARTITIONS)


async def test_an_instance_with_other_rules_waits_until_the_old_ones_have_left(
    start_sla: StartSla,
) -> None:
    old = start_sla(rules=1, **PATIENCE)
    await until(lambda: old.ready)
    new = start_sla("b", rules=2, **PATIENCE)
    await until(lambda: "garant_sla_waiting_for_other_rules 1.0" in new.get("/metrics")[1])
    await asyncio.sleep(2)  # it tries again every second
    assert (new.get("/live")[0], new.get("/ready")[0], old.ready) == (200, 503, True)
    assert old.partitions() == ALL_PARTITIONS
    assert (len(new.logged("rules.waiting")), new.partitions()) == (1, {})
    old.process.send_signal(signal.SIGTERM)
    await until(lambda: new.ready and new.partitions() == ALL_PARTITIONS)
    assert old.process.wait(WITHIN_S) == 0
    await until(lambda: "garant_sla_waiting_for_other_rules 0.0" in new.get("/metrics")[1])


async def test_an_instance_that_waits_in_one_group_works_in_the_other(
    topics: KafkaSettings, start_sla: StartSla
) -> None:
    """The last old instance need not leave both groups at the same time."""
    other_rules = type("ByRules", (RangePartitionAssignor,), {"name": "range-rules-99"})
    old = consumer(
        topics,
        "",
        group_id=topics.group("uptime"),
        partition_assignment_strategy=(other_rules,),
    )
    await old.start()
    new = start_sla("a", **PATIENCE)
    await until(lambda: new.logged("rules.waiting") and "sla" in new.partitions())
    assert (list(new.partitions()), new.get("/ready")[0]) == (["sla"], 503)
    await old.stop()
    await until(lambda: new.ready and new.partitions() == ALL_PARTITIONS)
    assert [line["worker"] for line in new.logged("partitions.owned")] == ["sla", "uptime"]
    assert not new.logged("worker.stopped")


async def test_an_instance_that_has_to_join_again_has_not_lost_its_name(topics: KafkaSettings) -> None:
    """The group may forget the generation and still know the member."""
    results: list[Exception | None] = []

    class Listener(ConsumerRebalanceListener):  # type: ignore[misc]
        member = ""

        async def on_partitions_revoked(self, _: object) -> None:
            for member in filter(None, (self.member, "a-another")):
                try:
                    await check_instance_name(topics, topics.group("test"), "a", joined, member)
                    results.append(None)
                except NameTaken as error:
                    results.append(error)

        async def on_partitions_assigned(self, _: object) -> None:
            self.member = joined._coordinator.member_id

    joined = consumer(topics, "a")
    joined.subscribe([topics.topic(PROBE_RESULTS)], listener=Listener())
    await joined.start()
    results.clear()
    joined._coordinator.reset_generation()
    await until(lambda: len(results) == 2)
    await joined.stop()
    assert results[0] is None
    assert isinstance(results[1], NameTaken)
