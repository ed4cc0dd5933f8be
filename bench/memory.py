"""Measures how much memory a target and a subscription need in an SLA service that owns all partitions.

This is the resident memory of a process that has imported the service and read the snapshots of both
projections, without a broker. Each target, with nine voters, is in the uptime projection and in every journal
partition.
"""

from __future__ import annotations

import gc
import sys
import tempfile
from pathlib import Path
from typing import Any

import services.sla.app  # noqa: F401 - measured with all modules imported
from bench.row import Row
from bench.throughput import RECORD_SIZES, alone
from bench.workload import INTERVAL, fleet, target_name
from garant.events import SubscriptionStarted, TargetDeclared, TargetObserved, TargetStateChanged
from garant.events.codec import decode_probe_event, encode, encode_entry, encode_state, state_decoder
from garant.money import Amount
from garant.terms import BUILT_IN
from garant.time import HOUR, Instant, parse_instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.subscriptions import share_strings
from services.sla.projections.states.state_codec import decode_states, encode_states
from services.sla.projections.states.uptime_projection import apply_probe_event
from services.sla.runtime.partition_ownership import release_memory
from services.sla.runtime.uptime_worker import UptimePartition
from shared.calendar import local_date

PARTITIONS = 3
SLOTS = 3
_NOON = parse_instant("2026-11-24T12:00:00.000Z")


def measure(targets: int, subscriptions: int) -> dict[str, Any]:
    """Returns the bytes for each target and subscription."""
    with tempfile.TemporaryDirectory() as folder:
        alone(_write, Path(folder), targets, subscriptions)
        uptime, promises, _ = alone(_measure_memory, Path(folder), "targets")
        *_, everything = alone(_measure_memory, Path(folder), "everything")
    of_targets = uptime + promises
    return {
        "part": "memory",
        "targets": targets,
        "subscriptions": subscriptions,
        "bytes_a_target": round(of_targets / targets),
        "of_it_in_the_uptime_projection": round(uptime / targets),
        "bytes_a_subscription": round((everything - of_targets) / subscriptions),
    }


def _write(folder: Path, targets: int, subscriptions: int) -> None:
    for number, partition in enumerate(watched(targets, SLOTS, _NOON, PARTITIONS)):
        (folder / f"uptime-{number}").write_bytes(encode_states(partition.states, partition.changed_at))
    shares = promised(targets, 0, PARTITIONS, _NOON)
    for number, share in enumerate(shares):
        (folder / f"targets-{number}").write_bytes(encode_state(share.history))
    _subscribe(shares, targets, subscriptions, _NOON)
    for number, share in enumerate(shares):
        (folder / f"everything-{number}").write_bytes(encode_state(share.history))


def _measure_memory(folder: Path, which: str) -> tuple[int, int, int]:
    """Bytes of the uptime projection, of the SLA projections, and of both."""
    begun = resident()
    states = [decode_states(path.read_bytes()) for path in folder.glob("uptime-*")]
    after_uptime = resident()
    shares = []
    for path in folder.glob(f"{which}-*"):
        history = state_decoder(History).decode(path.read_bytes())
        history.subscriptions = share_strings(history.subscriptions)
        shares.append(SlaProjection(history))
    after = resident()
    del states
    return after_uptime - begun, after - after_uptime, after - begun


def watched(targets: int, slots: int, last_slot: int, partitions: int) -> list[UptimePartition]:
    """The uptime projection after `slots` slots of the fleet."""
    shares = [UptimePartition() for _ in range(partitions)]
    last_slot = last_slot // INTERVAL * INTERVAL
    for number, events in fleet(targets, slots, last_slot, partitions, RECORD_SIZES[0]):
        share = shares[number]
        for event in events:
            share.position += 1
            at = (
                (event.at if isinstance(event, TargetDeclared) else event.slot) + 300 + share.position % 1_000
            )
            share.note_changes(apply_probe_event(share.states, decode_probe_event(encode(event)), at))
    return shares


def promised(targets: int, subscriptions: int, partitions: int, now: int) -> list[SlaProjection]:
    """The SLA projection of each journal partition: all targets, and its share of the subscriptions."""
    shares = [SlaProjection(History(partition=number)) for number in range(partitions)]
    up, hour = Instant(now // INTERVAL * INTERVAL - INTERVAL), Instant(now // HOUR * HOUR)
    for number in range(targets):
        name = target_name(number)
        for event in (TargetStateChanged(name, up, "up", Instant(now), ()), TargetObserved(name, hour)):
            data = encode_entry(now, encode(event))
            for share in shares:
                share.apply(share.history.position + 1, data)
    _subscribe(shares, targets, subscriptions, now)
    return shares


def _subscribe(shares: list[SlaProjection], targets: int, subscriptions: int, now: int) -> None:
    first = local_date(now, BUILT_IN.zone).replace(day=1)
    each = targets // max(subscriptions, 1)
    for number in range(subscriptions):
        names = tuple(target_name(number * each + place) for place in range(each))
        event = SubscriptionStarted(
            f"A-{number}", f"S-{number}", "cloud", names, Amount(120_000), "CHF", "year", first, "fr"
        )
        share = shares[number % len(shares)]
        share.apply(share.history.position + 1, encode_entry(now, encode(event)))


def resident() -> int:
    """Resident memory of this process in bytes, after the same clean-up as in the service."""
    gc.collect()
    release_memory()
    for line in Path("/proc/self/status").read_text().splitlines():
        if line.startswith("VmRSS"):
            return int(line.split()[1]) * 1024
    raise RuntimeError("no VmRSS in /proc/self/status")


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "memory":
        return []
    return [
        Row("The SLA service's memory for one target", f"{line['bytes_a_target']:,} bytes"),
        Row("The SLA service's memory for one subscription", f"{line['bytes_a_subscription']:,} bytes"),
    ]


if __name__ == "__main__":
    print(measure(int(sys.argv[1]), int(sys.argv[2])))
