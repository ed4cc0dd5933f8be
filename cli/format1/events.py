"""Converts events, journal entries and lines of replay files from format 1 to today's format.

A value that needs no change keeps its bytes. So does an unreadable value, which both formats reject.
"""

from __future__ import annotations

from contextlib import suppress
from decimal import Decimal

import msgspec
from msgspec import Raw

from garant.events import ReplayLine
from garant.events.codec import Undecodable, decode_line

RENAMED_EVENTS = {
    "RequestOpened": "TicketOpened",
    "RequestClassified": "TicketClassified",
    "RequestClosed": "TicketClosed",
    "RequestReopened": "TicketReopened",
    "RequestWithdrawn": "TicketWithdrawn",
    "RequestUncovered": "TicketUncovered",
    "FactRejected": "EventRejected",
}
_MAX_ERROR, _MAX_TEXT, _MAX_VOTES = 200, 1_000, 50
_LONGEST = {
    "TargetDeclared": {"name": _MAX_TEXT},
    "ProbeResult": {"error": _MAX_ERROR},
    "DowntimeCorrected": {"reason": _MAX_TEXT, "author": _MAX_TEXT},
    "SubscriptionStarted": {"language": 35},
}
"""Today's maximum length of each text field that had no limit in format 1, by event type. A longer text would
make the whole event invalid, which would change credits."""
_DECIMALS = ("target_percent", "below_percent", "percent_of_fee", "chf_per_hour")
_MAX_DECIMALS = 9
_UNREADABLE = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)
_decode_fields = msgspec.json.Decoder(dict[str, Raw]).decode
_decode, _encode = msgspec.json.decode, msgspec.json.encode


def convert_event(value: bytes) -> bytes:
    """Returns an event with today's name, and with its free texts and numbers within today's limits."""
    try:
        fields = _decode_fields(value)
        name = _decode(fields.get("type", b"null"), type=str)
        changes = _fit_texts(fields, _LONGEST.get(name, {}))
        if name in RENAMED_EVENTS:
            changes["type"] = RENAMED_EVENTS[name]
        elif name == "TargetStateChanged":
            votes = _decode(fields.get("because", b"[]"), type=list[dict[str, Raw]])
            fitted = [vote | _fit_texts(vote, {"error": _MAX_ERROR}) for vote in votes[:_MAX_VOTES]]
            if fitted != votes:
                changes["because"] = fitted
        elif name == "TermsPublished":
            terms = _decode(fields.get("terms", b"null"))
            if (plain := _with_plain_numbers(terms)) != terms:
                changes["terms"] = plain
    except _UNREADABLE:
        return value
    return _encode(fields | changes) if changes else value


def _fit_texts(fields: dict[str, Raw], longest: dict[str, int]) -> dict[str, object]:
    """Returns the texts that are too long or contain NUL, truncated and with NUL replaced, by field name."""
    changes: dict[str, object] = {}
    for name, limit in longest.items():
        text = _decode(fields.get(name, b"null"))
        if isinstance(text, str) and (len(text) > limit or "\0" in text):
            changes[name] = text[:limit].replace("\0", "\N{REPLACEMENT CHARACTER}")
    return changes


def _with_plain_numbers(value: object, name: str = "") -> object:
    """Rewrites the terms' numbers to fit today's format: no exponent ("1E+3"), and at most nine decimals."""
    if isinstance(value, dict):
        return {key: _with_plain_numbers(one, key) for key, one in value.items()}
    if isinstance(value, list):
        return [_with_plain_numbers(one) for one in value]
    if name in _DECIMALS:
        with suppress(ArithmeticError):
            number = Decimal(str(value))
            if number.as_tuple().exponent not in range(-_MAX_DECIMALS, 1):
                return f"{round(number, _MAX_DECIMALS).normalize():f}"
    return value


def convert_entry(value: bytes) -> bytes:
    """Returns a journal entry, or a line of a replay file, with `event` in the place of `fact`."""
    try:
        fields = _decode_fields(value)
    except _UNREADABLE:
        return value
    if "fact" not in fields or "event" in fields:
        return value
    fields["event"] = Raw(convert_event(bytes(fields.pop("fact"))))
    return _encode(fields)


def decode_any_line(line: bytes) -> ReplayLine:
    """Decodes a line of a replay file of either format. Raises Undecodable."""
    try:
        return decode_line(line)
    except Undecodable:
        return decode_line(convert_entry(line))
