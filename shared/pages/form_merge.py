"""The three-way merge that makes an edit form change only what its user changed.

A form with `ui.form(..., edits=true)` carries the values with which it was opened. They are read from its own
HTML, so they hold nothing that the page does not show.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from html.parser import HTMLParser
from typing import override

_TARGETS = "picked"
"""The field of the picker for targets. It holds a set of ids, separated by spaces."""


class FormFields(HTMLParser):
    """The `values` that a browser would submit for `html`, by name. With a `form` id, only that form is read.
    Passwords and fields with `data-no-merge` are left out. `labels` has the text of each selected option."""

    def __init__(self, html: str, form: str | None = None) -> None:
        super().__init__()
        self.values: dict[str, str] = {}
        self.labels: dict[str, str] = {}
        self._wanted, self._name = form, ""
        self._form: str | None = None
        self._text_goes_to: dict[str, str] | None = None
        self.feed(html)

    @override
    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        has = {name: value or "" for name, value in attrs}
        if tag == "form":
            self._form = has.get("id", "")
        elif tag in ("input", "select", "textarea"):
            kind = has.get("type")
            is_off = "checked" not in has if kind in ("checkbox", "radio") else kind in ("file", "password")
            is_left_out = is_off or self._form != self._wanted or has.keys() & {"disabled", "data-no-merge"}
            self._name = "" if is_left_out else has.get("name", "")
            if self._name and tag != "select":
                self.values[self._name] = has.get("value", "on" if "checked" in has else "")
                self._text_goes_to = self.values if tag == "textarea" else None
        elif tag == "option" and self._name and ("selected" in has or self._name not in self.values):
            self.values[self._name], self._text_goes_to = has.get("value", ""), self.labels

    @override
    def handle_data(self, data: str) -> None:
        if self._text_goes_to is not None:
            self._text_goes_to[self._name] = data

    @override
    def handle_endtag(self, tag: str) -> None:
        self._text_goes_to = None


def read_opened(text: str) -> dict[str, str] | None:
    """Decodes a form's field `opened`. Returns None if it is not a JSON object."""
    try:
        return {name: str(value) for name, value in json.loads(text).items()}
    except ValueError, AttributeError:
        return None


def merge_fields(
    opened: Mapping[str, str], sent: Mapping[str, str], current: Mapping[str, str]
) -> tuple[dict[str, str], list[str]]:
    """Returns the `current` values with the user's changes from `opened` to `sent`, and the names of the
    fields that somebody else changed differently. These keep the user's value. An unticked box is absent."""
    merged, conflicts = dict(sent), []
    for name in {**opened, **current}:
        # Browsers send line breaks as CRLF, and drop the line break at the start of a text area.
        old, mine, theirs = (one.get(name, "").strip().splitlines() for one in (opened, sent, current))
        if theirs in (old, mine):
            continue
        if name == _TARGETS:
            merged[name] = " ".join(merge_ids(*(" ".join(one).split() for one in (old, mine, theirs))))
        elif mine != old:
            conflicts.append(name)
        elif name in current:
            merged[name] = current[name]
        else:
            merged.pop(name, None)
    return merged, conflicts


def merge_ids(opened: list[str], sent: list[str], current: list[str]) -> list[str]:
    """Returns the `current` ids with the user's additions and removals."""
    added, removed = {*sent} - {*opened} - {*current}, {*opened} - {*sent}
    return [id for id in current if id not in removed] + [id for id in sent if id in added]
