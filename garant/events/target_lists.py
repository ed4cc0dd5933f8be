"""The lists of targets in `TargetsObserved`, each decoded once.

They are most of the bytes of a journal, and the same few come again every hour.
"""

from __future__ import annotations

from typing import get_type_hints

import msgspec

from garant.events import TargetsObserved

MAX_LISTS, MAX_LIST_BYTES = 256, 65_536
"""How many lists are remembered at most, and how long each may be."""
_MAX_REST = 450
"""So few bytes around a list cannot hold objects that are nested too deep."""
_BEFORE_LIST = b'{"type":"TargetsObserved","targets":'
_KEY_BYTES = 100

_decoder = msgspec.json.Decoder(get_type_hints(TargetsObserved, include_extras=True)["targets"])


class TargetList(msgspec.Struct, frozen=True):
    """A valid list of targets as compact JSON without the brackets, and decoded."""

    names: bytes
    targets: tuple[str, ...]


_lists: dict[tuple[int, bytes], TargetList] = {}
"""By their length and beginning: hashing all bytes takes much longer than comparing them."""


def cut_targets(record: bytes) -> tuple[bytes, TargetList] | None:
    """Returns a record with its list of targets emptied, and that list. None if it has no plain, valid one.

    What is left has no brackets but those of the list. So if it decodes as an entry with a `TargetsObserved`,
    the list can only have been that event's `targets`. In any other case, decode the whole record instead.
    """
    before, _, rest = record.partition(b"[")
    names, _, after = rest.rpartition(b"]")
    if not names or not before.endswith(_BEFORE_LIST) or len(before) + len(after) > _MAX_REST:
        return None
    key = len(names), names[:_KEY_BYTES]
    found = _lists.get(key)
    if found is None or found.names != names:
        found = _decode_list(names)
        if found is None:
            return None
        if len(_lists) >= MAX_LISTS:
            _lists.clear()
        _lists[key] = found
    return before + b"[]" + after, found


def paste_targets(record: bytes, targets: TargetList) -> bytes:
    """Returns a record with `targets` in the place of its last empty list."""
    before, _, after = record.rpartition(b"[]")
    return b"".join((before, b"[", targets.names, b"]", after))


def _decode_list(names: bytes) -> TargetList | None:
    if len(names) > MAX_LIST_BYTES or any(byte in names for byte in b" \t\r\n\\"):
        return None
    try:
        return TargetList(names, _decoder.decode(b"[%b]" % names))
    except (msgspec.DecodeError, UnicodeDecodeError):
        return None
