"""The codec's shortcuts give what the plain way gives, or nothing."""

from __future__ import annotations

import json
import random

import pytest

from garant.events import DecodedEntry, target_lists
from garant.events.codec import (
    Undecodable,
    decode_entry,
    decode_entry_with_event,
    decode_event,
    decode_line,
    encode_entry,
    line_as_entry,
)

AT = b'"2026-11-01T00:00:00.000Z"'
SOURCE = b'{"topic":"uptime.changes","partition":3,"offset":7}'
CLOSED = b'{"type":"TicketClosed","account":"A","ticket":"T","at":%b}' % AT


def observed(names):
    targets = json.dumps(names, separators=(",", ":")).encode()
    return b'{"type":"TargetsObserved","targets":%b,"through":%b}' % (targets, AT)


def line(event, source=SOURCE):
    return b'{"recorded_at":%b,"event":%b,"source":%b}\n' % (AT, event, source)


def plainly(data):
    found = decode_line(data)
    entry = encode_entry(found.recorded_at, found.event, found.source)
    return entry, DecodedEntry(found.recorded_at, found.source, decode_event(decode_entry(entry).event))


NAMES = [f"server-{number:04d}.example.net" for number in range(50)]
OBSERVED = observed(NAMES)


@pytest.mark.parametrize(
    "data",
    [
        line(CLOSED),
        line(OBSERVED),
        line(OBSERVED, b"null").replace(b"\n", b"\r\n"),
        line(OBSERVED, b'{"offset":7,"repair":0,"unknown":1,"partition":3,"topic":"t"}'),
        line(observed([*NAMES, "[::1]", "with a blank"])),
        json.dumps(json.loads(line(OBSERVED)), sort_keys=True).encode(),
        b'{"event":%b,"recorded_at":%b}' % (CLOSED.replace(b",", b",\t"), AT),
    ],
    ids=range(7),
)
def test_a_usual_line_takes_the_shortcut(data):
    assert line_as_entry(data) == plainly(data)


PIECES = [
    *(
        b" ",
        b"\t",
        b"\r",
        b"\n",
        b"[",
        b"]",
        b"[]",
        b"{",
        b"}",
        b'"',
        b",",
        b"\\",
        b"\xff",
        b"\\u0000",
        b"\\u005b",
    ),
    *(b'"",', b'"x":1,', b'"x":[],', b'"targets":[],', b'"source":null,', b'"recorded_at":"never",'),
    *(
        b'"\\u0072ecorded_at":"never",',
        b'"event":%b,' % CLOSED,
        b'"event":%b,' % OBSERVED,
        b'"x":%b,' % OBSERVED,
    ),
    b'"x":' + b'{"":' * 100 + b"1" + b"}" * 100 + b",",
]


def changed_lines(count):
    rng = random.Random(1)
    for _ in range(count):
        data = line(rng.choice([CLOSED, OBSERVED]))
        if rng.random() < 0.1:
            data = data.replace(b".000Z", rng.choice([b"Z", b".00ZZ", b".+01Z"]), 1)
        for _ in range(rng.randrange(3)):
            places = [at + 1 for at, byte in enumerate(data) if byte in b"{[]}" or data[at : at + 2] == b"},"]
            at = rng.choice(places) if rng.random() < 0.7 else rng.randrange(len(data))
            data = data[:at] + rng.choice(PIECES) + data[at + (rng.random() < 0.1) :]
        yield data


def test_a_changed_line_means_the_same_with_the_shortcut():
    taken = [(data, found) for data in changed_lines(3_000) if (found := line_as_entry(data))]
    assert 1_000 < len(taken) < 2_000
    for data, found in taken:
        assert found == plainly(data), data


def test_a_changed_entry_means_the_same_with_a_known_list(monkeypatch):
    entries = list(changed_lines(3_000))
    found = [decode_entry_with_event(data) for data in entries]
    monkeypatch.setattr("garant.events.codec.cut_targets", lambda _: None)
    assert found == [decode_entry_with_event(data) for data in entries]


def test_a_list_that_comes_again_is_decoded_once():
    first, second = (decode_entry_with_event(line(OBSERVED, source)) for source in (SOURCE, b"null"))
    assert first.event.targets is second.event.targets is line_as_entry(line(OBSERVED))[1].event.targets


def test_lists_that_differ_only_at_their_end_are_told_apart_and_few_are_kept():
    for number in range(target_lists.MAX_LISTS + 1):
        for names in ([*NAMES, f"{number:03d}"], [f"{number:03d}", *NAMES]):
            assert decode_entry_with_event(line(observed(names))).event.targets == tuple(names)
    assert len(target_lists._lists) <= target_lists.MAX_LISTS


@pytest.mark.parametrize("names", [[*NAMES, ""], [*NAMES, "x" * 201], [*NAMES, 7], NAMES * 21], ids=range(4))
def test_a_long_list_has_the_bounds_of_a_short_one(names):
    data = line(observed(names))
    assert (line_as_entry(data), decode_entry_with_event(data)) == (None, None)
    with pytest.raises(Undecodable, match=r"\$\.targets"):
        plainly(data)
