"""Events as bytes and back: one form only, and clear errors about what cannot be decoded."""

from __future__ import annotations

import pytest

from garant.events import TargetObserved
from garant.events.codec import (
    MAX_NESTING,
    Undecodable,
    compact,
    decode_credit,
    decode_entry,
    decode_entry_with_event,
    decode_event,
    decode_line,
    decode_probe_event,
    type_of,
)
from tests.services.sla.kit.story import instant

DEEP = b'{"type":"ClockAdvanced","deep":' + b"[" * 100_000 + b"]" * 100_000 + b"}"


@pytest.mark.parametrize("value", [b"1", b"null", b"true", b"1.5", b"[]", b"{}"])
def test_an_instant_is_text(value: bytes) -> None:
    with pytest.raises(Undecodable, match=r"Expected `str`, got `\w+` - at `\$.through`"):
        decode_event(b'{"type":"TargetObserved","target":"app","through":%s}' % value)


def test_invalid_utf_8_is_refused() -> None:
    with pytest.raises(Undecodable):
        decode_event(b'{"type":"TargetObserved","target":"\xff","through":"2026-11-01T00:00:00.000Z"}')
    with pytest.raises(Undecodable):
        decode_line(b'{"recorded_at":"\xff","event":{}}')


def test_a_record_nested_without_end_is_refused() -> None:
    for decode in (decode_event, decode_credit, decode_line, decode_probe_event):
        with pytest.raises(Undecodable):
            decode(DEEP)


def test_how_deep_a_record_may_be_nested_does_not_depend_on_who_reads_it() -> None:
    """What is in the journal is decoded one level deeper, from deeper calls."""
    pad = b" " * 1_000
    for levels, valid in ((MAX_NESTING, True), (MAX_NESTING + 1, False)):
        data = b'{"text":"[[[\\"[","a":' + b"[" * (levels - 1) + b"]" * (levels - 1) + pad + b"}"
        assert (type_of(data) is not None) is valid


def test_a_text_with_the_character_that_no_database_can_store_is_refused() -> None:
    event = b'{"type":"TargetObserved","target":"a%sb","through":"2026-11-01T00:00:00.000Z"}'
    for escaped in (rb"\u0000", rb"\\\u0000"):
        for decode in (decode_event, decode_recorded_event):
            with pytest.raises(Undecodable, match=r"U\+0000"):
                decode(event % escaped)
    assert decode_event(event % rb"\\u0000") == TargetObserved("a\\u0000b", instant("2026-11-01 01:00"))


def decode_recorded_event(data: bytes) -> object:
    """Decodes an event as the SLA projection does."""
    entry = b'{"recorded_at":"2026-11-01T00:00:00.000Z","source":null,"event":%s}' % data
    return decode_entry_with_event(entry) or decode_event(decode_entry(entry).event)


def test_an_error_does_not_quote_a_whole_record() -> None:
    with pytest.raises(Undecodable, match=r"^Invalid value 'x+ \[\.\.\.\] x+' - at `\$.type`$") as refused:
        decode_event(b'{"type":"%s"}' % (b"x" * 1_000_000))
    assert len(str(refused.value)) < 400


@pytest.mark.parametrize(
    ("data", "name"),
    [
        (b'{"type":"ClockAdvanced"}', "ClockAdvanced"),
        (b' {"a":1,"type":"Later"} ', "Later"),
        (b"{}", ""),
        (b'{"type":7}', ""),
        (b'{"type":"%s"}' % (b"x" * 1_000_000), ""),
        (b"[]", None),
        (b"7", None),
        (b"", None),
        (b"{", None),
        (b"\xff\xfe", None),
        (b'{"type":"\xff"}', None),
        (DEEP, None),
    ],
    ids=range(12),
)
def test_the_type_of_a_record_is_known_without_decoding_it(data: bytes, name: str | None) -> None:
    assert type_of(data) == name


def test_compact_removes_only_the_blanks_between_values() -> None:
    assert compact(b' { "b" : "x  y" ,\n "a" : [ 1 , 2.50 ] } ') == b'{"b":"x  y","a":[1,2.50]}'
