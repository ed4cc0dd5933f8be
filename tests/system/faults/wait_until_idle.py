"""Waits until an installation has nothing left to do, and verifies it then."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from kafka import KafkaAdminClient, KafkaConsumer, TopicPartition

from tests.system.faults.installation import InstallationFailed
from tests.system.faults.verifier import Dump, Published, Report, read_dump, verify

IDLE_S = 3.0
STATE = ("sla.uptime.state", "sla.projection.state", "__consumer_offsets")
"""Topics that grow while nothing happens."""
BILLED = ("sla.credits", "sla.quota")


def verify_when_idle(
    bootstrap: str,
    database: str,
    published: Callable[[], Published],
    accounts: str | None,
    report_progress: Callable[[str], None],
    *,
    within_s: float = 180,
    is_alone: bool = True,
    check_billing: bool = True,
) -> tuple[Report, Dump]:
    """The verifier's report, and what it is about. What is missing gets more time before it counts as lost.
    `accounts` is explained at `verify`, the rest at `wait_until_idle`."""
    for attempt in range(3):
        wait_until_idle(bootstrap, within_s, is_alone=is_alone, check_billing=check_billing)
        dump = read_dump(bootstrap, database)
        report = verify(dump, published(), accounts)
        if report.ok or attempt == 2:
            return report, dump
        report_progress(f"  not yet: {report.errors[0]}")
        time.sleep(5)
    raise AssertionError


def wait_until_idle(
    bootstrap: str, within_s: float = 180, *, is_alone: bool = True, check_billing: bool = True
) -> None:
    """Return once no topic grows any more, and billing has read everything.

    Where the installation is not alone, agents go on probing: then probe results do not matter. After a
    restore billing's group may have begun anew: then nobody can check how far it is. Raises
    InstallationFailed.
    """
    deadline, idle_since, last_ends = time.monotonic() + within_s, time.monotonic(), None
    while time.monotonic() < deadline:
        all_ends = _end_offsets(bootstrap)
        ends = {one: end for one, end in all_ends.items() if is_alone or one.topic != "probe.results"}
        if ends != last_ends:
            last_ends, idle_since = ends, time.monotonic()
        elif time.monotonic() - idle_since >= IDLE_S and (not check_billing or _is_billed(bootstrap, ends)):
            return
        time.sleep(0.3)
    raise InstallationFailed(f"the installation is still busy after {within_s:g} s")


def _end_offsets(bootstrap: str) -> dict[TopicPartition, int]:
    consumer = KafkaConsumer(bootstrap_servers=bootstrap)
    try:
        partitions = [
            TopicPartition(topic, partition)
            for topic in consumer.topics() - set(STATE)
            for partition in consumer.partitions_for_topic(topic) or ()
        ]
        ends: dict[TopicPartition, int] = consumer.end_offsets(partitions)
        return ends
    finally:
        consumer.close()


def _is_billed(bootstrap: str, ends: dict[TopicPartition, int]) -> bool:
    admin: Any = KafkaAdminClient(bootstrap_servers=bootstrap)
    try:
        committed = admin.list_consumer_group_offsets("garant-billing")
    finally:
        admin.close()
    return all(
        partition in committed and committed[partition].offset >= end
        for partition, end in ends.items()
        if partition.topic in BILLED and end
    )
