"""The wire format, byte for byte: an example of each event as it is on the log.

A change of these files changes the meaning of records that exist: it needs a new name, not new files.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any, get_args

import pytest

from garant import events
from garant.events import Source
from garant.events.codec import (
    Undecodable,
    decode_credit,
    decode_emitted_event,
    decode_entry,
    decode_event,
    decode_line,
    decode_probe_event,
    encode,
    type_of,
)
from tests.services.sla.kit.story import instant

GOLDEN = Path(__file__).parent / "golden"
EVENTS, EMITTED = ((GOLDEN / f"{name}.jsonl").read_bytes().splitlines() for name in ("events", "emitted"))
EXAMPLES: list[Any] = [
    *((decode_event, decode_emitted_event, line) for line in EVENTS),
    *((decode_emitted_event, decode_event, line) for line in EMITTED),
]
"""Each with its own decoder, and with the other one."""
AT = instant("2026-11-20 11:00")


def name(value: Any) -> str:
    return str(json.loads(value)["type"]) if isinstance(value, bytes) else ""


@pytest.mark.parametrize(("decode", "other", "line"), EXAMPLES, ids=name)
def test_an_event_has_these_bytes(decode: Any, other: Any, line: bytes) -> None:
    """Fields that this version does not know are ignored, and no event is of both kinds."""
    event = decode(line)
    assert encode(event) == line
    assert type_of(line) == type(event).__name__
    later = {"later": {"a": [1, None]}, **json.loads(line), "even_later": "x"}
    assert encode(decode(json.dumps(later).encode())) == line
    with pytest.raises(Undecodable):
        other(line)


def test_every_type_of_event_is_here() -> None:
    assert {type(decode_event(line)) for line in EVENTS} == set(get_args(events.Event))
    assert {type(decode_emitted_event(line)) for line in EMITTED} == set(get_args(events.EmittedEvent))


@pytest.mark.parametrize(("decode", "_other", "line"), EXAMPLES, ids=name)
def test_a_missing_field_is_refused(decode: Any, _other: Any, line: bytes) -> None:
    fields = json.loads(line)
    optional = {"price", "deployment", "targets"} if fields["type"] == "SubscriptionChanged" else set()
    for field in fields.keys() - optional - {"subscriptions"}:
        rest = {name: value for name, value in fields.items() if name != field}
        with pytest.raises(Undecodable, match=field):
            decode(json.dumps(rest).encode())


@pytest.mark.parametrize(
    "data",
    [b'{"type":"EventForgotten"}', b'{"type":7}', b"{}", b"[]", b"", b"\xff", b'{"type":"ClockAdvanced"} 1'],
)
def test_an_unknown_type_is_refused(data: bytes) -> None:
    for decode in (decode_event, decode_emitted_event, decode_probe_event, decode_credit):
        with pytest.raises(Undecodable):
            decode(data)


def test_a_journal_entry_has_these_bytes() -> None:
    """The event in it stays the bytes it was."""
    event = b'{"type":"TargetObserved","target":"app","through":"2026-11-20T10:00:00.000Z","later":1}'
    for source, written in (
        (None, b"null"),
        (Source("uptime.changes", 3, 7), b'{"topic":"uptime.changes","partition":3,"offset":7}'),
    ):
        line = b'{"recorded_at":"2026-11-20T10:00:00.000Z","source":%s,"event":%s}' % (written, event)
        decoded = decode_entry(line)
        assert (decoded.recorded_at, decoded.source, bytes(decoded.event)) == (AT, source, event)
        assert encode(decoded) == line
        assert decode_line(line).source == source


def test_a_replay_line_may_leave_the_source_out() -> None:
    line = decode_line(b'{"event": {"type": "ClockAdvanced"}, "recorded_at": "2026-11-20T10:00:00.000Z"}')
    assert (line.recorded_at, line.source) == (AT, None)
    with pytest.raises(Undecodable):
        decode_entry(b'{"event":{"type":"ClockAdvanced"},"recorded_at":"2026-11-20T10:00:00.000Z"}')


def test_the_events_of_probe_results_have_a_decoder_of_their_own() -> None:
    for line in EVENTS:
        event = decode_event(line)
        if isinstance(event, events.ProbeEvent):
            assert decode_probe_event(line) == event
        else:
            with pytest.raises(Undecodable):
                decode_probe_event(line)


@pytest.mark.parametrize("term", ["quarter", "half-year"])
def test_the_first_start_event_refuses_newer_billing_periods_in_the_words_it_always_had(term):
    fields = next(one for one in map(json.loads, EVENTS) if one["type"] == "SubscriptionStarted")
    with pytest.raises(Undecodable) as refusal:
        decode_event(json.dumps(fields | {"term": term}).encode())
    assert str(refusal.value) == f"Invalid enum value '{term}' - at `$.term`"
