"""The wall clock under a running agent changes by hours: the slots follow it, and probing goes on."""

from __future__ import annotations

from contextlib import closing
from itertools import pairwise
from pathlib import Path

from kafka import KafkaConsumer, TopicPartition

from garant.events import ProbeResults
from garant.events.codec import decode_probe_event
from garant.time import HOUR, MINUTE
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS
from tests.system.faults.garant_processes import CLOCK, change_clock
from tests.system.faults.probe_agent import WAITING, now_ms, probe_agent
from tests.system.faults.service_environment import Storage, create_topics, wait_until

OFFSETS_H = (3, -2, 0)
"""How far the clock is off, in hours, one after the other."""


class LiveSlots:
    """The slots of live results, in the order of the log."""

    def __init__(self, kafka: KafkaSettings) -> None:
        self._consumer = KafkaConsumer(bootstrap_servers=kafka.bootstrap)
        partition = TopicPartition(kafka.topic(PROBE_RESULTS), 0)
        self._consumer.assign([partition])
        self._consumer.seek(partition, 0)
        self._slots: list[int] = []

    def read(self) -> list[int]:
        """All slots so far."""
        for records in self._consumer.poll(timeout_ms=100).values():
            events = [decode_probe_event(record.value) for record in records]
            self._slots += [event.slot for event in events if isinstance(event, ProbeResults)]
        return self._slots[WAITING:]

    def close(self) -> None:
        self._consumer.close()


def test_when_the_clock_changes_by_hours_the_slots_follow_it(kafka: str, tmp_path: Path) -> None:
    clock = tmp_path / "clock"
    settings = create_topics(kafka)
    live_slots = LiveSlots(settings)
    with closing(live_slots), probe_agent(settings, "shop", Storage(tmp_path / "agent")) as agent:
        process = agent.start(reaches_kafka_after_s=0, **{CLOCK: str(clock)})
        wait_until(lambda: len(live_slots.read()) >= 2, process, agent.read_log)
        for hours in OFFSETS_H:
            change_clock(clock, hours * 3_600)

            def is_in_step(off: int = hours * HOUR) -> bool:
                return abs(live_slots.read()[-1] - now_ms() - off) < MINUTE

            wait_until(is_in_step, process, agent.read_log)
            count, probes = len(live_slots.read()), len(agent.target.connected_at)
            wait_until(lambda count=count: len(live_slots.read()) >= count + 2, process, agent.read_log)  # type: ignore[misc]
            assert len(agent.target.connected_at) > probes, "the target is probed all the time"
        agent.stop(process)
        slots = live_slots.read()
    assert len(slots) == len(set(slots))
    assert sum(later < earlier for earlier, later in pairwise(slots)) == 1
