"""The uptime projection on a real Kafka: records of any length, damaged ones, and those read again."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest
from msgspec import msgpack

from garant.events import (
    MAX_EVIDENCE,
    MAX_RESULTS,
    CheckOutcome,
    ProbeOutcome,
    ProbeResults,
    TargetStateChanged,
)
from garant.events.codec import decode_event, encode
from garant.time import MINUTE, Instant
from services.sla.projections.states import silence, state_codec
from services.sla.runtime import uptime_worker
from shared.kafka import idle_fetches
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS, JOURNAL, PROBE_RESULTS, UPTIME_CHANGES
from tests.services.sla.kit.probe_story import T0, changes, declared, result
from tests.services.sla.kit.service import produce, sla_service, values

CHECKS = [f"{number:03d}" + "\x01" * 197 for number in range(100)]
"""Their ids are as long as can be: each character takes six bytes in JSON."""
ERROR = "\x01" * 200


def longest_record(slot: int, outcome: ProbeOutcome = "down", target: str = "\x01" * 200) -> ProbeResults:
    """Each check is in it several times, because a target has no more; the first time counts."""
    results = [
        CheckOutcome(target, CHECKS[number % 100], outcome, 10**9, ERROR) for number in range(MAX_RESULTS)
    ]
    return ProbeResults("zrh", Instant(slot), tuple(results))


async def test_the_longest_records_are_applied_and_a_damaged_one_becomes_a_dead_letter(
    topics: KafkaSettings,
) -> None:
    first = longest_record(T0)
    target = first.results[0].target
    damaged = encode(ProbeResults("zrh", T0, first.results[:2])).replace(b'"down"', b'"gone"', 1)
    produce(topics, (PROBE_RESULTS, damaged, None))
    await publish_events(
        topics, [declared(CHECKS, target=target), first, longest_record(T0 + MINUTE)], "/test"
    )
    async with sla_service(topics) as service:
        (change,) = await service.until(lambda: values(topics, UPTIME_CHANGES))
        await service.until(lambda: values(topics, DEAD_LETTERS))
    expected = TargetStateChanged(target, Instant(T0), "down", Instant(T0 + MINUTE), ())
    assert change.startswith(encode(expected)[:-3])
    assert change.count(b'"error"') == MAX_EVIDENCE
    assert values(topics, DEAD_LETTERS) == [damaged]


async def test_records_that_are_read_again_change_nothing(topics: KafkaSettings) -> None:
    """After a restart the consumer may still have some that are in the restored state."""
    slots = [longest_record(T0 + minute * MINUTE, "up", "app") for minute in range(2)]
    await publish_events(topics, [declared(CHECKS), *slots], "/test")
    async with sla_service(topics) as service:
        await service.until(lambda: values(topics, UPTIME_CHANGES))
        ((number, partition),) = [
            (number, partition) for number, partition in service.uptime.partitions.items() if partition.states
        ]
        before, outage = partition.states["app"], encode(longest_record(T0 + 2 * MINUTE, target="app"))
        again: list[Any] = [
            SimpleNamespace(partition=number, offset=offset, timestamp=T0 + MINUTE, value=outage)
            for offset in range(partition.position + 1)
        ]
        await service.uptime.ownership.handle_batch(tuple(again))
        assert partition.states["app"] is before
        assert partition.position == again[-1].offset
        assert len(list(read_topic(topics, UPTIME_CHANGES))) == 1


def shorten_silence(patch: pytest.MonkeyPatch) -> None:
    longest = silence.longest_silence
    patch.setattr(silence, "longest_silence", lambda state: longest(state) and 1)
    patch.setattr(silence, "_LOOK_EVERY_MS", 1)
    patch.setattr(idle_fetches, "LONG_WAIT_MS", 100)


def states_of(service: Any) -> list[str]:
    partitions = list(service.uptime.partitions.values())
    return [state.status.state for partition in partitions for state in list(partition.states.values())]


def published_changes(topics: KafkaSettings) -> list[tuple[int, str]]:
    return changes(map(decode_event, values(topics, UPTIME_CHANGES)))


OUTAGE = (declared(), result(T0, "down"), result(T0 + MINUTE, "down"))


async def test_an_ending_outlives_a_stop_before_it_is_published_and_spooled_results_take_it_back(
    topics: KafkaSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    shorten_silence(monkeypatch)
    await publish_events(topics, OUTAGE, "/test")
    with monkeypatch.context() as patch:
        patch.setattr(uptime_worker.UptimeWorker, "_publish_endings", AsyncMock())
        async with sla_service(topics) as service:
            await service.until(lambda: published_changes(topics) and states_of(service) == ["unmeasured"])
    await publish_events(topics, [result(T0 + 2 * MINUTE, "down")], "/test")
    async with sla_service(topics) as service:
        await service.until(lambda: sum(b"TargetStateChanged" in entry for entry in journal(topics)) == 4)
    assert published_changes(topics) == [(0, "down"), (2, "unmeasured"), (2, "down"), (3, "unmeasured")]


def journal(topics: KafkaSettings) -> list[bytes]:
    return [record.value or b"" for record in read_topic(topics, JOURNAL) if record.partition == 0]


async def test_a_target_that_fell_silent_under_an_earlier_release_is_left_as_it_was(
    topics: KafkaSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    def encode_without_endings(*saved: Any) -> bytes:
        return msgpack.encode(msgpack.decode(state_codec.encode_states(*saved))[:-1])

    await publish_events(topics, OUTAGE, "/test")
    with monkeypatch.context() as patch:
        patch.setattr(uptime_worker, "encode_states", encode_without_endings)
        async with sla_service(topics) as service:
            await service.until(lambda: published_changes(topics))
    shorten_silence(monkeypatch)
    monkeypatch.setattr(uptime_worker, "wall_clock", lambda: T0 + 5 * MINUTE)
    async with sla_service(topics) as service:
        new = [declared(target="new", confirm_up=1), result(T0 + 9 * MINUTE, "up", target="new")]
        await publish_events(topics, new, "/test")
        await service.until(lambda: (10, "unmeasured") in published_changes(topics))
        assert sorted(states_of(service)) == ["down", "unmeasured"]
