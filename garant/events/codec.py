"""Encodes events as bytes and decodes them: the same event always gives the same JSON."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any

import msgspec

from garant.events import (
    BillingEvent,
    Credit,
    DecodedEntry,
    DeductionChanged,
    EmittedEvent,
    Event,
    JournalEntry,
    LocationConfigured,
    LocationEvent,
    ProbeEvent,
    ReferenceHostsConfigured,
    ReplayLine,
    Source,
    TargetConfigured,
    TargetsObserved,
    TermsPublished,
)
from garant.events.billing import GoodwillRevision
from garant.events.target_lists import cut_targets, paste_targets
from garant.money import Amount, format_amount, parse_amount
from garant.time import Instant, format_instant, parse_instant
from garant.unicode14 import escape_unprintable, is_printable

MAX_NESTING = 100
"""The maximum depth of nested arrays and objects in a record. Without a fixed limit, the depth at which
decoding fails would depend on the caller's stack, and some readers could not decode the journal."""
_SHORT = 1_000
"""A record with fewer bytes than this cannot be nested too deeply for a decoder, so its depth is not
checked."""
_MAX_REASON = 300
_MAX_TYPE = 100

_DECODE_ERRORS = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)
_BRACKETS = re.compile(rb"[][{}]")
_STRINGS = re.compile(rb'"[^"\\]*(?:\\.[^"\\]*)*"', re.DOTALL)
_ESCAPED_NUL = b"\\u0000"
_BACKSLASH, _SPACE, _TAB, _RETURN, _NEWLINE = b"\\ \t\r\n"
"""Bytes that few records contain. The codec looks for them first, and skips a slower check or conversion if
the record does not have them."""
_NUL = re.compile(rb"(?<!\\)(?:\\\\)*\\u0000")
_ASTRAL = re.compile(rb"[\xf0-\xf4][\x80-\xbf]{3}|\\u[dD][89abAB]\w\w\\u[dD]\w{3}")
"""Matches a character above U+FFFF in JSON, whether it is written in UTF-8 or as an escaped surrogate
pair."""
_QUOTING = "Invalid enum value "
"""The start of msgspec's error message for an invalid enum value. This message needs special handling,
because it quotes the input with `repr`, whose output depends on the Python version."""


class Undecodable(ValueError):
    """The bytes are not a valid record. The message says what is wrong with them."""

    def __init__(self, reason: str) -> None:
        """Shortens a long `reason`. A reason may quote the whole invalid record, and must itself fit into a
        Kafka record."""
        half = _MAX_REASON // 2
        super().__init__(reason if len(reason) <= _MAX_REASON else f"{reason[:half]} [...] {reason[-half:]}")


class _Line(msgspec.Struct, kw_only=True, gc=False):
    """A line of a replay file, in a form that is fast to convert to a journal entry. Unlike `ReplayLine`,
    this class keeps `recorded_at` as text, so the time need not be formatted again."""

    recorded_at: str
    source: Source | None = None
    event: msgspec.Raw
    stated: Any = msgspec.UNSET


def _encode_value(value: object) -> str:
    if type(value) is Instant:
        return format_instant(value)
    if isinstance(value, Amount):
        return format_amount(value)
    raise NotImplementedError(f"{type(value).__name__} cannot be part of an event")


def _decode_value(kind: type, value: Any) -> Any:
    if type(value) is not str:
        raise ValueError(f"Expected `str`, got `{type(value).__name__}`")
    if kind is Instant:
        return parse_instant(value)
    if kind is Amount:
        return parse_amount(value)
    raise NotImplementedError(f"{kind.__name__} cannot be part of an event")


_encoder = msgspec.json.Encoder(enc_hook=_encode_value)
_event = msgspec.json.Decoder(Event, dec_hook=_decode_value)
_probe_event = msgspec.json.Decoder(ProbeEvent, dec_hook=_decode_value)
_configuration = msgspec.json.Decoder(
    TargetConfigured | LocationConfigured | ReferenceHostsConfigured, dec_hook=_decode_value
)
_location_event = msgspec.json.Decoder(LocationEvent, dec_hook=_decode_value)
_emitted_event = msgspec.json.Decoder(EmittedEvent, dec_hook=_decode_value)
_credit = msgspec.json.Decoder(Credit, dec_hook=_decode_value)
_ledger_record = msgspec.json.Decoder(Credit | GoodwillRevision, dec_hook=_decode_value)
_billing_event = msgspec.json.Decoder(BillingEvent, dec_hook=_decode_value)
_deduction = msgspec.json.Decoder(DeductionChanged, dec_hook=_decode_value)
_entry_with_event = msgspec.json.Decoder(DecodedEntry, dec_hook=_decode_value)
_entry = msgspec.json.Decoder(JournalEntry, dec_hook=_decode_value)
_line = msgspec.json.Decoder(ReplayLine, dec_hook=_decode_value)
_plain_line = msgspec.json.Decoder(_Line)
_any = msgspec.json.Decoder()


def encode(record: Any) -> bytes:
    """Encodes an event or a journal entry: compact JSON, `type` first, then its fields in order."""
    return _encoder.encode(record)


def encode_entry(recorded_at: int, event: bytes | msgspec.Raw, source: Source | None = None) -> bytes:
    """Encodes the journal entry that records an encoded event at `recorded_at` (ms)."""
    return encode(JournalEntry(Instant(recorded_at), source, msgspec.Raw(compact(event))))


def decode_event(data: bytes | msgspec.Raw) -> Event:
    """Decodes any event that the journal can hold. Raises Undecodable for invalid JSON, an unknown event
    type, or a field that is missing, wrong or out of bounds."""
    return _decode_record(_event, data)  # type: ignore[no-any-return]


def decode_probe_event(data: bytes | msgspec.Raw) -> ProbeEvent:
    """Decodes an event of the topic probe.results, faster than `decode_event`. Raises Undecodable."""
    return _decode_record(_probe_event, data)  # type: ignore[no-any-return]


def decode_configuration(data: bytes) -> TargetConfigured | LocationConfigured | ReferenceHostsConfigured:
    """Decodes any event of probe.targets. Raises Undecodable."""
    return _decode_record(_configuration, data)  # type: ignore[no-any-return]


def decode_location_event(data: bytes) -> LocationEvent:
    """Decodes an event of probe.locations. Raises Undecodable."""
    return _decode_record(_location_event, data)  # type: ignore[no-any-return]


def decode_as[T](kind: type[T], data: bytes) -> T:
    """Decodes JSON that `encode` wrote into an instance of `kind`, with the same validation as for events.
    Raises Undecodable."""
    return _decode_record(msgspec.json.Decoder(kind, dec_hook=_decode_value), data)  # type: ignore[no-any-return]


def decode_emitted_event(data: bytes) -> EmittedEvent:
    """Decodes an event that the SLA service emitted. Raises Undecodable."""
    return _decode_record(_emitted_event, data)  # type: ignore[no-any-return]


def decode_credit(data: bytes) -> Credit:
    """Decodes an event of sla.credits. Raises Undecodable."""
    return _decode_record(_credit, data)  # type: ignore[no-any-return]


def decode_ledger_record(data: bytes) -> Credit:
    """Decodes a credit revision from billing's ledger, which is either an event of sla.credits or a
    `GoodwillRevision`. Raises Undecodable."""
    return _decode_record(_ledger_record, data)  # type: ignore[no-any-return]


def decode_billing_event(data: bytes) -> BillingEvent:
    """Decodes an event of billing.credits. Raises Undecodable."""
    return _decode_record(_billing_event, data)  # type: ignore[no-any-return]


def decode_deduction(data: bytes) -> DeductionChanged:
    """Decodes an event of billing.deductions. Raises Undecodable."""
    return _decode_record(_deduction, data)  # type: ignore[no-any-return]


def decode_entry(data: bytes) -> JournalEntry:
    """Decodes a journal entry, but not its event. Raises Undecodable."""
    return _decode(_entry, data)  # type: ignore[no-any-return]


def decode_entry_with_event(data: bytes) -> DecodedEntry | None:
    """Decodes a journal entry and its event in one pass.

    Returns None if the entry or the event is invalid, or needs a closer check. Then call `decode_entry` and
    `decode_event`, which return the entry and the event or give the reason for refusing them.
    """
    if _BACKSLASH in data and _ESCAPED_NUL in data:
        return None
    try:
        if len(data) >= _SHORT and (cut := cut_targets(data)):
            entry = _entry_with_event.decode(cut[0])
            if type(entry.event) is TargetsObserved:
                event = TargetsObserved(cut[1].targets, entry.event.through)
                return DecodedEntry(entry.recorded_at, entry.source, event)
        entry = _entry_with_event.decode(data)
        if isinstance(entry.event, TermsPublished):
            _refuse_new_digits(_entry_with_event, data)
        return entry
    except (Undecodable, *_DECODE_ERRORS):
        return None


def decode_line(data: bytes) -> ReplayLine:
    """Decodes a line of a replay file. Raises Undecodable."""
    if _is_too_deep(data):
        raise Undecodable(f"nested deeper than {MAX_NESTING} levels")
    return _decode(_line, data)  # type: ignore[no-any-return]


def line_as_entry(data: bytes) -> tuple[bytes, DecodedEntry] | None:
    """Converts a line of a replay file to a journal entry, and returns that entry both encoded and decoded.

    This is a fast path for calling `decode_line`, `encode_entry` and `decode_entry_with_event` in turn. It
    returns None if the line is invalid or merely unusual, and the caller must then use those three functions.
    """
    cut = None
    if len(data) >= _SHORT:
        if cut := cut_targets(data):
            data = cut[0]
        elif _is_too_deep(data):
            return None
    if _BACKSLASH in data or data.count(b"recorded_at") != 1:
        # A key may be repeated, perhaps spelled with escapes, and only its last value would be checked.
        return None
    try:
        line = _plain_line.decode(data)
        recorded_at, event = parse_instant(line.recorded_at), _event.decode(line.event)
        if isinstance(event, TermsPublished):
            _refuse_new_digits(_event, bytes(line.event))
    except (ValueError, *_DECODE_ERRORS):
        return None
    if line.stated is not msgspec.UNSET or not line.recorded_at[20:23].isdigit():
        return None  # An entry must have no field `stated`, and its time must have three decimals.
    entry = _encoder.encode(line)
    if _SPACE in entry or _TAB in entry or _RETURN in entry or _NEWLINE in entry:
        entry = compact(entry)
    if cut:
        if type(event) is not TargetsObserved:
            return None
        entry, event = paste_targets(entry, cut[1]), TargetsObserved(cut[1].targets, event.through)
    return entry, DecodedEntry(recorded_at, line.source, event)


def type_of(data: bytes | msgspec.Raw) -> str | None:
    """Returns the field `type` of a JSON record, "" if the record has no usable type, or None if the record
    is not a JSON object.

    The journal can store any JSON object, even an object that the SLA service then rejects as an event.
    """
    try:
        record = _any.decode(data)
    except _DECODE_ERRORS:
        return None
    if not isinstance(record, dict) or _is_too_deep(bytes(data)):
        return None
    name = record.get("type")
    return name if isinstance(name, str) and len(name) <= _MAX_TYPE else ""


def compact(data: bytes | msgspec.Raw) -> bytes:
    """Removes the white space between the parts of a JSON document."""
    return msgspec.json.format(bytes(data), indent=-1)


def encode_state(state: Any) -> bytes:
    """Encodes the state of a projection as msgpack.

    Instants and amounts become plain integers. An object that msgpack cannot encode is saved as its attribute
    `saved_form`, and its class must accept that value as its only constructor argument.
    """
    return _state_encoder.encode(state)


def state_decoder[T](kind: type[T]) -> msgspec.msgpack.Decoder[T]:
    """Returns a decoder that reads the output of `encode_state` as an instance of `kind`. The decoder raises
    msgspec.DecodeError for invalid data."""
    return msgspec.msgpack.Decoder(kind, dec_hook=lambda wanted, value: wanted(value))


def _saved_form(value: Any) -> Any:
    return int(value) if isinstance(value, int) else value.saved_form


_state_encoder = msgspec.msgpack.Encoder(enc_hook=_saved_form)


def _decode_record(decoder: msgspec.json.Decoder[Any], data: bytes | msgspec.Raw) -> Any:
    data = bytes(data)
    if _BACKSLASH in data and _ESCAPED_NUL in data and _NUL.search(data):
        raise Undecodable("a text contains the character U+0000, which databases cannot store; leave it out")
    if _is_too_deep(data):
        raise Undecodable(f"nested deeper than {MAX_NESTING} levels")
    if not data.isascii() or _BACKSLASH in data:
        _refuse_new_digits(decoder, data)
    return _decode(decoder, data)


def _refuse_new_digits(decoder: msgspec.json.Decoder[Any], data: bytes) -> None:
    """Raises Undecodable if a decimal field contains a digit that was added after Unicode 14.

    Python 3.11 rejects such a digit, so every later Python must reject it too. The check looks at the raw
    bytes, because `Decimal` silently converts the digits of any script to ASCII.
    """
    if (masked := _ASTRAL.sub(_mask_if_new, data)) != data:
        try:
            decoder.decode(masked)
        except _DECODE_ERRORS as error:
            if str(error).startswith("Invalid decimal string"):
                raise Undecodable(str(error)) from None


def _mask_if_new(found: re.Match[bytes]) -> bytes:
    with suppress(*_DECODE_ERRORS):
        if not is_printable(_any.decode(b'"%b"' % found[0])):
            return "\U0010ffff".encode()
    return found[0]


def _is_too_deep(data: bytes) -> bool:
    # A quick upper bound for the depth. An object that follows "}," is a sibling, and adds no depth.
    if len(data) < _SHORT or data.count(b"{") + data.count(b"[") - data.count(b"},{") <= MAX_NESTING:
        return False
    level = 0
    for bracket in _BRACKETS.findall(_STRINGS.sub(b"", data)):
        level += 1 if bracket in b"{[" else -1
        if level > MAX_NESTING:
            return True
    return False


def _decode(decoder: msgspec.json.Decoder[Any], data: bytes | msgspec.Raw) -> Any:
    try:
        return decoder.decode(data)
    except _DECODE_ERRORS as error:
        reason = str(error)
        raise Undecodable(escape_unprintable(reason) if reason.startswith(_QUOTING) else reason) from None
