"""Writes golden/python314: histories as release 0.3.0 applied them on Python 3.14.

With that release's code and Python 3.14: `PYTHONPATH=RELEASE python -P
tests/services/audit/kit/python314_histories.py`.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

from shared.kafka.blocking_reader import Record

if __name__ == "__main__":  # release 0.3.0 has these two in other modules
    from shared.events.codec import encode_entry
    from shared.time import parse_instant
else:
    from garant.events.codec import encode_entry
    from garant.time import parse_instant

FOLDER = Path(__file__).parents[1] / "golden" / "python314"
TERMS, START, *_ = (json.loads(line)["event"] for line in (FOLDER / "hour-24.jsonl").read_text().splitlines())
TARGETS = ["gains", "loses", "stays", "regains"]
"""Each is the name of a subscription and its target, and says what the present rules do to its credit."""


def at(day: str, hour: int = 0) -> str:
    return f"2026-{day}T{hour:02d}:00:00.000Z"


def state(target: str, when: str, state: str) -> tuple[str, Any]:
    fields = {"target": target, "at": when, "state": state, "confirmed_at": when, "because": []}
    return when, {"type": "TargetStateChanged", **fields}


def corrected(when: str, target: str, ends_at: str, state: str = "up") -> tuple[str, Any]:
    fields = {"target": target, "starts_at": at("11-10"), "ends_at": ends_at, "state": state}
    return when, {"type": "DowntimeCorrected", **fields, "reason": "r", "author": "a", "at": when}


def november(before_close: list[tuple[str, Any]], after_close: list[tuple[str, Any]]) -> list[bytes]:
    down = [one for one in TARGETS if one != "loses"]
    recorded = [
        (at("09-30"), TERMS | {"terms": TERMS["terms"] | {"zone": "Europe/London"}}),
        *(
            (at("10-30"), START | {"subscription": one, "targets": [one], "starts_on": "2026-11-01"})
            for one in TARGETS
        ),
        *(state(one, at("10-31"), "up") for one in TARGETS),
        *(state(one, at("11-10", 1), "down") for one in down),
        *(state(one, at("11-10", 13), "up") for one in down),
        *before_close,
        (at("12-01"), {"type": "TargetsObserved", "targets": TARGETS, "through": at("12-01")}),
        (at("12-01", 6), {"type": "ClockAdvanced"}),
        *after_close,
    ]
    return [encode_entry(parse_instant(when), json.dumps(event).encode()) for when, event in recorded]


HISTORIES = {
    "words": november(
        [
            corrected(at("11-11"), "stays", at("11-31")),
            corrected(at("11-12"), "stays", at("11-11"), "\U0001fae8"),
        ],
        [],
    ),
    "amounts": november(
        [
            corrected(at("11-11"), "gains", at("11-10", 24)),
            corrected(at("11-12"), "loses", at("11-10", 24), "down"),
        ],
        [corrected(at("12-02"), "regains", at("11-10", 24))],
    ),
    "offset": november([corrected(at("11-11"), "loses", "2026-11-10T20:00:00.+01Z", "down")], []),
}


class JournalEntries(list[bytes]):
    def partition_sizes(self) -> dict[int, int]:
        return {0: len(self)}

    def read_partition(self, partition: int) -> list[Record]:
        return [Record(partition, offset, 0, None, entry, {}) for offset, entry in enumerate(self)]


if __name__ == "__main__":
    from services.sla.projections.history import History
    from services.sla.projections.sla_projection import SlaProjection
    from services.sla.sla_snapshots import Snapshot
    from shared.events.codec import encode_state

    from services.audit.evidence.replay_file import make_evidence
    from services.sla.projections.rules_version import RULES_VERSION

    assert (RULES_VERSION, sys.version_info[:2]) == (6, (3, 14))
    for name, entries in HISTORIES.items():
        projection = SlaProjection(History())
        emitted = [
            data for offset, entry in enumerate(entries) for _, data in projection.apply(offset, entry)
        ]
        (FOLDER / f"{name}.published.jsonl").write_bytes(b"".join(data + b"\n" for data in emitted))
        (FOLDER / f"{name}.snapshot").write_bytes(encode_state(Snapshot(projection.history)))
    (FOLDER / "amounts.evidence.jsonl").write_bytes(
        make_evidence(JournalEntries(HISTORIES["amounts"]), "A-1").content
    )
