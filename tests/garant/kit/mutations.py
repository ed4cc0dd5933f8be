"""Seeded histories of damaged events, and what they lead to. It needs only msgspec and tzdata, so that
release 0.6.0 can run it on any Python: `PYTHONPATH=RELEASE python tests/garant/kit/mutations.py COUNT`."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

from garant.events.codec import encode_entry, line_as_entry, type_of
from garant.time import DAY, format_instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection

_EXAMPLES = (Path(__file__).parent / "examples_for_mutations.jsonl").read_text("utf-8").splitlines()
_START = 1_795_000_000_000
# Characters that are new in Unicode 15, 15.1, 16 and 17, among them digits, and some that every Python knows.
_CHARACTERS = (
    "\U0001fae8\u2ffc\U0001fae9\u1c89\u088f\U00011f59\U00010d41\U0001d7d7٩é😀\xa0\x85'\"\\\n 09+-_.:TWZe"
)
_VALUES: list[Any] = [
    *(None, True, 0, -1, 1.5, 1e22, 1e-7, 2**31, 2**64, 10**400, "", [], {}, [[]], {"rule": "\U0001fae8"}),
    *("NaN", "sNaN", "1E+2", "1_0", " 9 ", "\U00011f59", "9\U00010d41", "\U0001d7d7", "x" * 400 + "\u2ffc"),
    *("2026-02-30", "0000-01-01", "9999-12-31", "20261101", "2026-W44-7", "24:00", "Mars/Base", "localtime"),
]
_INSTANT_PARTS = {
    0: ["0000", "1969", "2099", "2100", "9999"],
    5: ["00", "02", "13", "W4", "02-29", "12-31T24:00:00.000"],
    8: ["00", "31", "32"],
    11: ["24:00:00.000", "24:00:00.00Z", "24", "25", "+1"],
    14: ["60", "0Z"],
    17: ["60", "61"],
    20: ["+01", "-00", "+24", "-99", "12Z", "1+1", "Z00", "1_0", " 12"],
}


def _places(value: Any) -> Iterator[tuple[Any, Any]]:
    for key in value if isinstance(value, dict) else range(len(value)):
        yield value, key
        if isinstance(value[key], dict | list):
            yield from _places(value[key])


def _mutate(event: dict[str, Any], random: Random) -> None:
    def choose(among: Any) -> Any:
        return among[int(random.random() * len(among))]  # only `random` is the same on every Python

    parent, key = choose([*_places(event)] or [({"": 0}, "")])
    value, kind = parent[key], random.random()
    if isinstance(value, str) and len(value) == 24 and kind < 0.7:
        part = choose(_INSTANT_PARTS[at := choose([*_INSTANT_PARTS])])
        parent[key] = value[:at] + part + value[at + len(part) :]
    elif isinstance(value, str) and kind < 0.6:
        at = choose(range(len(value) + 1))
        parent[key] = value[:at] + choose(_CHARACTERS) + value[at + choose((0, 1)) :]
    elif kind < 0.85:
        parent[key] = json.loads(json.dumps(choose(_VALUES)))
    elif kind < 0.92 and isinstance(parent, dict):
        parent[choose(_CHARACTERS)] = value
    else:
        del parent[key]


def replay_mutations(seed: int) -> Iterator[bytes]:
    """Yields what the journal writer makes of each event of a history, and all that the projection emits."""
    random, projection = Random(seed), SlaProjection(History())
    for offset, example in enumerate(_EXAMPLES * 2):
        event = json.loads(example)
        while random.random() < 0.6:
            _mutate(event, random)
        data = json.dumps(event, ensure_ascii=random.random() < 0.5).encode()
        if random.random() < 0.03:
            data = data.replace(b'": "', b'": "\xff' if seed % 2 else b'": "\\ud800', 2)
        recorded_at = _START + offset * DAY // 2
        line = b'{"recorded_at":"%b","event":%b}' % (format_instant(recorded_at).encode(), data)
        yield json.dumps(type_of(data)).encode()
        if b"\\ud800" not in data:  # no line of a replay file can hold it
            entry, decoded = line_as_entry(line) or (encode_entry(recorded_at, data), None)
            yield from (emitted for _, emitted in projection.apply(offset, entry, decoded))
    yield projection.history.digest.hex().encode()


if __name__ == "__main__":
    for number in range(int(sys.argv[1])):
        sys.stdout.buffer.writelines(one + b"\n" for one in replay_mutations(number))
