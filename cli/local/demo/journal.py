"""Waits for events to reach the journal, for demo steps that depend on the order of events across topics."""

from __future__ import annotations

from collections.abc import Callable

from cli.local.demo.wait import wait_until
from garant.events import Event
from garant.events.codec import decode_entry, decode_event
from shared.kafka.blocking_reader import open_reader, read_topic
from shared.settings import KafkaSettings
from shared.topics import JOURNAL


def wait_for_entry(
    kafka: KafkaSettings, is_awaited: Callable[[int, Event], bool], problem: str, longest_s: float
) -> None:
    """Reads the journal until `is_awaited(partition, event)` is true. Raises DemoFailed on a timeout."""
    starts = dict.fromkeys(range(kafka.partitions(JOURNAL)), 0)

    def read_on() -> bool:
        for record in read_topic(kafka, JOURNAL, starts, reader):
            starts[record.partition] = record.offset + 1
            if is_awaited(record.partition, decode_event(decode_entry(record.value or b"").event)):
                return True
        return False

    with open_reader(kafka) as reader:
        wait_until(read_on, problem, longest_s)
