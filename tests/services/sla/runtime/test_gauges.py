"""The gauges of the SLA service: its lag, the digest that it has reached, and the states of targets."""

from __future__ import annotations

from hashlib import sha256

import pytest
from prometheus_client import REGISTRY

from garant.events import TargetStateChanged
from garant.time import DAY, MINUTE, Instant
from services.sla.runtime.gauges import update_target_gauges
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import JOURNAL
from tests.services.sla.kit.probe_story import T0, UptimeStory, declared
from tests.services.sla.kit.service import sla_service

pytestmark = pytest.mark.default_partitions


def gauge(name: str, **labels: object) -> float | None:
    text = {label: str(value) for label, value in labels.items()}
    return REGISTRY.get_sample_value(f"garant_sla_{name}", text)


def uptime_gauges(name: str) -> list[float | None]:
    """The values of the uptime projection's partitions."""
    return [gauge(f"projection_{name}", projection="uptime", partition=number) for number in range(12)]


async def test_the_gauges_say_how_far_behind_the_projections_are(topics: KafkaSettings) -> None:
    async with sla_service(topics) as service:
        await service.gauges.update()
        assert uptime_gauges("lag_records") == [0] * 12
        assert gauge("projection_partitions", projection="uptime") == 12
        assert gauge("projection_partitions_expected", projection="uptime") == 12
        assert gauge("projection_partitions_expected", projection="sla") == 6
        assert gauge("journal_writers") == 6

        async with service.uptime.ownership.lock:  # as while it applies a batch
            await publish_events(topics, [declared()] * 3, "/test")
            await service.gauges.update()
            lags, ages = uptime_gauges("lag_records"), uptime_gauges("age_seconds")
            assert sorted(lag or 0 for lag in lags) == [0] * 11 + [3]
            assert [bool(age) for age in ages] == [bool(lag) for lag in lags]
            await service.gauges.update()
            assert max(age or 0 for age in uptime_gauges("age_seconds")) > max(age or 0 for age in ages)
        await service.until(lambda: max(each.position for each in service.uptime.partitions.values()) == 2)
        await service.gauges.update()
        assert (uptime_gauges("lag_records"), uptime_gauges("age_seconds")) == ([0] * 12, [0] * 12)
        assert sorted(position or 0 for position in uptime_gauges("position")) == [-1] * 11 + [2]

        # No subscription depends on the target, so the digest is that of the journal entries alone.
        changes = [TargetStateChanged("app", Instant(T0 + n), "down", Instant(T0 + n), ()) for n in range(5)]
        await publish_events(topics, changes, "/test")
        await service.until(lambda: service.sla.partitions[0].position == 5)  # the marker comes first
        await service.gauges.update()
        assert gauge("journal_writer_lag_records", partition=0, topic="uptime.changes") == 0
        digest = sha256(b"").digest()
        for entry in read_topic(topics, JOURNAL, {0: 0}):
            digest = sha256(digest + (entry.value or b"")).digest()
        assert gauge("journal_position", partition=0) == 5
        assert gauge("journal_digest", partition=0) == int(digest.hex()[:12], 16)

        await service.sla.close()
        await service.gauges.update()
        assert gauge("projection_lag_records", projection="sla", partition=1) is None
        assert gauge("journal_digest", partition=1) is None
        assert gauge("projection_partitions", projection="sla") == 0


def test_targets_are_counted_by_state_and_undecided_slots_by_age() -> None:
    up, down = UptimeStory(declared()), UptimeStory(declared(locations=["zrh", "gva"]))
    for minute in range(2):
        up.vote(minute, "u", locations=["zrh"])
    for minute in range(4):
        down.vote(minute, "dd", locations=["zrh", "gva"])
    down.vote(4, "d", locations=["zrh"])  # the other location has not reported yet
    update_target_gauges([up.states, down.states], (T0 + 10 * MINUTE) / 1_000)
    assert [gauge("targets", state=state) for state in ("up", "down", "unmeasured")] == [1, 1, 0]
    assert (gauge("undecided_slots"), gauge("oldest_undecided_slot_seconds")) == (1, 6 * 60)
    update_target_gauges([], (T0 + 10 * MINUTE) / 1_000)
    assert (gauge("undecided_slots"), gauge("oldest_undecided_slot_seconds")) == (0, 0)


def test_a_removed_target_is_left_out_after_a_day() -> None:
    """One location was offline, and another had not reported the last slot, which now waits for ever."""
    locations = ["zrh", "gva", "fra"]
    story = UptimeStory(declared(locations=locations))
    for minute, votes in enumerate(["uuu"] * 3 + ["u.u"] * 17 + ["u.."]):
        story.vote(minute, votes, locations=locations)
    last = T0 + 20 * MINUTE + 1_000
    for now, silent in ((last + DAY, 1), (last + DAY + 1, 0)):
        update_target_gauges([story.states], now / 1_000)
        assert (gauge("silent_targets", location="gva"), gauge("undecided_slots")) == (silent, silent)
        assert bool(gauge("oldest_undecided_slot_seconds")) == bool(silent)


def test_a_location_is_silent_once_it_reports_none_of_its_checks() -> None:
    story = UptimeStory(declared(checks=["icmp", "https"], locations=["zrh", "gva"]))
    for minute in range(22):
        for check in ("icmp", "https"):
            reports = minute < 2 or (minute < 12 and check == "icmp")
            story.vote(minute, "uu" if reports else "u.", check=check, locations=["zrh", "gva"])
        update_target_gauges([story.states], T0 / 1_000)
        if minute == 11:
            assert gauge("silent_targets", location="gva") == 0, "it still reports one of its checks"
    assert (gauge("silent_targets", location="zrh"), gauge("silent_targets", location="gva")) == (0, 1)
