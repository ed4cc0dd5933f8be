"""The probe results for the measurements: always the same, like those of three agents that probe many
targets."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

from garant.events import (
    Check,
    CheckOutcome,
    ProbeEvent,
    ProbeOutcome,
    ProbeResult,
    ProbeResults,
    TargetDeclared,
)
from garant.events.codec import encode
from garant.time import MINUTE, Instant
from shared.kafka.cloudevents import event_headers
from shared.kafka.ordered_producer import partition_of

GARANT = str(Path(sys.executable).with_name("garant"))
"""The command."""
LOCATIONS = ("zurich", "geneva", "frankfurt")
CHECKS = ("icmp", "tcp:443", "tcp:8443")
INTERVAL = MINUTE
OUTAGE_EVERY = 100
"""One target in so many is down for twenty slots, seen from everywhere; its change is published."""
LOSS_EVERY = 97
"""One result in so many is a lost packet that no other location confirms."""


def fleet(
    targets: int, slots: int, last_slot: int, partitions: int, size: int
) -> Iterator[tuple[int, list[ProbeEvent]]]:
    """The records of `targets` in `slots` slots up to `last_slot` (ms), in the order in which agents that all
    work on time append them: with its partition, what one agent has found there in one slot.

    Records have `size` results at most, in the single form if that is 1. The declarations come first.
    """
    first = last_slot - (slots - 1) * INTERVAL
    names: dict[int, list[tuple[int, str]]] = {}
    for index in range(targets):
        name = target_name(index)
        names.setdefault(partition_of(name.encode(), partitions), []).append((index, name))
    checks = tuple(Check(name, True) for name in CHECKS)
    for partition, of_partition in names.items():
        yield (
            partition,
            [
                TargetDeclared(name, name, INTERVAL // 1_000, checks, LOCATIONS, 2, 2, Instant(first))
                for _, name in of_partition
            ],
        )
    for number in range(slots):
        slot = Instant(first + number * INTERVAL)
        for place, location in enumerate(LOCATIONS):
            for partition, of_partition in names.items():
                results = [
                    _outcome(index, name, check, number, slots, place)
                    for index, name in of_partition
                    for check in range(len(CHECKS))
                ]
                yield partition, _in_records(location, slot, results, size)


def target_name(number: int) -> str:
    """The id of the target `number`, from 0."""
    return f"customer-{number:04d}"


def _outcome(index: int, name: str, check: int, slot: int, slots: int, place: int) -> CheckOutcome:
    serial = ((slot * len(LOCATIONS) + place) * 10_007 + index) * len(CHECKS) + check
    outage = index % OUTAGE_EVERY == 0 and 20 <= (slot + index) % slots < 40
    down = outage or serial % LOSS_EVERY == 0
    outcome: ProbeOutcome = "down" if down else "up"
    rtt_us = None if down else 2_000 + serial * 7_919 % 40_000
    return CheckOutcome(name, CHECKS[check], outcome, rtt_us, "timeout" if down else None)


def _in_records(location: str, slot: Instant, results: list[CheckOutcome], size: int) -> list[ProbeEvent]:
    if size == 1:
        return [
            ProbeResult(each.target, each.check, location, slot, each.outcome, each.rtt_us, each.error)
            for each in results
        ]
    return [
        ProbeResults(location, slot, tuple(results[start : start + size]))
        for start in range(0, len(results), size)
    ]


def record(event: ProbeEvent) -> tuple[bytes | None, bytes, list[tuple[str, bytes]]]:
    """Key, value and headers as a probe agent's producer appends them."""
    data = encode(event)
    location, time_ms = (
        (LOCATIONS[0], event.at) if isinstance(event, TargetDeclared) else (event.location, event.slot)
    )
    source = f"/garant/probe/{location}"
    named = event_headers(data, type_name=type(event).__name__, source=source, time_ms=time_ms)
    named["correlation_id"] = named["ce_id"]
    key = None if isinstance(event, ProbeResults) else event.target.encode()
    return key, data, [(name, value.encode()) for name, value in named.items()]
