"""Translates the JSON of old requests, and of the answers to them."""

from __future__ import annotations

import json
from collections.abc import Sequence
from copy import deepcopy
from typing import Any

from cli.format1.events import RENAMED_EVENTS
from cli.format1.successors.rows import Route
from cli.format1.successors.table import EVENT_NAME_FIELDS, OLD_VALUES

_OLD_EVENTS = {new: old for old, new in RENAMED_EVENTS.items()}
_OLD_VALUES = OLD_VALUES | dict.fromkeys(EVENT_NAME_FIELDS, _OLD_EVENTS)


def translate_body(route: Route, body: bytes) -> bytes:
    """Returns a request's body with today's field names. An unreadable body, or a field that is given under
    both of its names, is left unchanged for the service to refuse."""
    try:
        fields = json.loads(body)
    except (ValueError, RecursionError):
        return body
    if not isinstance(fields, dict):
        return body
    names = {old: new for old, new in route.body.items() if old in fields and new not in fields}
    if not names and not route.adds:
        return body
    return json.dumps(
        {**{names.get(name, name): value for name, value in fields.items()}, **route.adds}
    ).encode()


def translate_answer(route: Route, pages: Sequence[bytes]) -> bytes:
    """Adapts a JSON response for an old client: merges its pages, and adds fields under their old names."""
    answer, *following = map(json.loads, pages)
    for page in following:
        if isinstance(answer, list):
            answer += page
        else:
            for name, rows in page.items():
                answer[name] += rows
    for old, new in route.answer.items():
        _add_field(answer, old, new)
    return json.dumps(answer, separators=(",", ":")).encode()


def _add_field(value: Any, path: str, new: str) -> None:
    name, _, below = path.partition(".")
    if isinstance(value, list):
        for item in value:
            _add_field(item, path, new)
    elif below:
        _add_field(value[name], below, new)
    else:
        value[name] = _old_value(value[new], _OLD_VALUES.get(name, {}))


def _old_value(value: Any, words: dict[str, str]) -> Any:
    if isinstance(value, list):
        return [_old_value(item, words) for item in value]
    return words.get(value, value) if isinstance(value, str) else deepcopy(value)
