"""Finds and explains unknown keys in documents that people write."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec import Struct

from shared.user_input.words import nearest

KeyPath = tuple[str | int, ...]
"""The path to a value: the keys and list indexes from the root of a document."""


def explain_unknown_key(key: str, known: Collection[str]) -> str:
    """Returns the error message for an unknown `key`, with the `known` keys and the most similar one."""
    close, allowed = nearest(key, known), ", ".join(sorted(known))
    advice = f"did you mean `{close}`? Allowed" if close else "allowed"
    return f"is not known here; {advice}: {allowed}"


def find_unknown_keys(written: object, decoded: object, at: KeyPath = ()) -> Iterator[tuple[KeyPath, str]]:
    """Yields (path, error message) for each key in `written` that is unknown to the types in `decoded`. The
    decoders silently drop such keys, because they must tolerate them in events on Kafka."""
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
