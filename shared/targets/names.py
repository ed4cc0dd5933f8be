"""Finds the targets that people mean by what they type: an id or a name, whatever its case and accents."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from garant.text import clean_text
from shared.user_input.words import nearest, spellings

if TYPE_CHECKING:
    from garant.client.status.targets import TargetResponse


class TargetNames:
    """Looks up targets by a typed id or name. `names` maps each known target's id to its name."""

    def __init__(self, names: Mapping[str, str]) -> None:
        self.names = names
        self._ids: dict[str, set[str]] = {}
        for id, name in names.items():
            for spelling in spellings(id) | spellings(name):
                self._ids.setdefault(spelling, set()).add(id)

    @classmethod
    def of_monitored(cls, listed: Iterable[TargetResponse], measuring: Mapping[str, str]) -> TargetNames:
        """Returns the targets that a subscription may be given, from the status service's list of targets and
        its `measuring`. Removed targets are left out. A target whose states another system publishes is not
        in the list, and counts while it is measured."""
        measured = {id: id for id, state in measuring.items() if state == "measured"}
        return cls(measured | {one.target: one.name for one in listed if one.source})

    def explain_unknown(self, typed: str) -> str:
        """Returns an English sentence that says why `find` has no target for `typed`."""
        if several := self.candidates(typed):
            return f"Several targets are called {typed!r}: {', '.join(several)}."
        close = self.nearest(typed)
        return f"No monitored target is called {typed!r}." + (f" Did you mean {close}?" if close else "")

    def find(self, typed: str) -> str | None:
        """Returns the id of the target that `typed` names, or None if no target or several targets match.
        Punctuation matters: web-1-1 is not web-11."""
        if typed in self.names:
            return typed
        found = self.candidates(typed)
        return found[0] if len(found) == 1 else None

    def candidates(self, typed: str) -> list[str]:
        """The ids of all targets that have `typed` as their name or id."""
        return sorted({id for spelling in spellings(typed) for id in self._ids.get(spelling, ())})

    def nearest(self, typed: str) -> str | None:
        """Returns the id of the target that `typed` most likely misspells, or None if nothing is close."""
        close = nearest(typed, self._ids)
        return None if close is None else min(self._ids[close])

    def split(self, text: str) -> list[str]:
        """Splits `text` into target names or ids at commas, semicolons, line breaks or spaces. A name that
        contains spaces stays whole, even if it is misspelled."""
        if self.candidates(text):
            return [clean_text(text)]
        listed = []
        for part in filter(None, map(clean_text, re.split(r"[,;\n]", text))):
            words = part.split()
            is_name = self.candidates(part) or (not any(map(self.find, words)) and self._is_like_name(part))
            listed += [part] if is_name else words
        return list(dict.fromkeys(listed))

    def _is_like_name(self, typed: str) -> bool:
        return " " in typed and nearest(typed, (one for one in self._ids if " " in one)) is not None
