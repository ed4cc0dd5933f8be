"""Keys that are not known where they were written."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec import Struct

from shared.user_input.words import nearest

KeyPath = tuple[str | int, ...]
"""Keys and indexes, from the top of a document."""


def explain_unknown_key(key: str, known: Collection[str]) -> str:
    """What to tell somebody who wrote `key` where only the `known` keys are allowed."""
    close, allowed = nearest(key, known), ", ".join(sorted(known))
    advice = f"did you mean `{close}`? Allowed" if close else "allowed"
    return f"is not known here; {advice}: {allowed}"


def find_unknown_keys(written: object, decoded: object, at: KeyPath = ()) -> Iterator[tuple[KeyPath, str]]:
    """Yields the path of each key that decoding has dropped, with its explanation. Decoders ignore such keys,
    as they must for events on the log."""
    if isinstance(written, list) and isinstance(decoded, tuple | list):
        for index, (one, other) in enumerate(zip(written, decoded, strict=False)):
            yield from find_unknown_keys(one, other, (*at, index))
    elif isinstance(written, dict) and isinstance(decoded, Struct):
        fields = dict(zip(decoded.__struct_encode_fields__, decoded.__struct_fields__, strict=True))
        tag_field = decoded.__struct_config__.tag_field
        for key, value in written.items():
            if key in fields:
                yield from find_unknown_keys(value, getattr(decoded, fields[key]), (*at, key))
            elif key != tag_field:
                yield (*at, key), explain_unknown_key(key, [*fields, *filter(None, [tag_field])])
