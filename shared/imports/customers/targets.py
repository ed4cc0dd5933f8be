"""Finds the ids of the targets that a row of an import names."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import NamedTuple

from garant.client import RequestRefused, ServiceClient
from garant.client.status.targets import LIST_TARGETS
from garant.client.tokens import TokenMissing
from garant.events import MAX_TARGETS
from shared.imports.customers.findings import Finding, finding
from shared.imports.customers.sheet import describe_error, read_id
from shared.targets.names import TargetNames
from shared.user_input.errors import UnreadableValue

_AND = re.compile(r"([+&/]|(?<!\S)(?:and|und|et|e)\s)", re.IGNORECASE)
_MOST_PIECES = 9
"""The most pieces in a target name, once a cell is split at joiners like "&": five parts, four joiners."""


class FoundTargets(NamedTuple):
    """The targets in a cell. `ids` includes the `unknown` targets, which may be monitored later. If there are
    `problems`, the row is not imported."""

    ids: list[str]
    unknown: list[Finding]
    problems: list[Finding]


def find_targets(text: str, known: TargetNames) -> FoundTargets:
    """Resolves a cell that lists targets by ID or by name."""
    listed, ids, unknown, problems = text.split(), list[str](), list[Finding](), list[Finding]()
    if not all(word in known.names for word in listed):
        listed = []
        for part in [text] if known.candidates(text) else re.split(r"[,;\n]", text):
            names = known.split(part) if known.candidates(part) else _split_joined(part, known)
            if _AND.search(part) and (lost := [one for one in names or [part] if not known.candidates(one)]):
                problems.append(finding("unknown_in_list", "targets", typed=part.strip(), target=lost[0]))
            else:
                listed += names
    for typed in dict.fromkeys(listed):
        if found := known.find(typed):
            ids.append(found)
        elif several := known.candidates(typed):
            problems.append(finding("ambiguous_target", "targets", target=typed, targets=", ".join(several)))
        else:
            close = known.nearest(typed)
            named = (
                finding("misspelled_target", "targets", target=typed, nearest=close)
                if close
                else finding("unknown_target", "targets", target=typed)
            )
            try:
                ids.append(read_id(typed))
                unknown.append(named)
            except UnreadableValue as error:
                problems.append(named if known.names else describe_error("targets", error))
    if len(ids) > MAX_TARGETS:
        problems.append(finding("invalid", "targets", reason=f"list at most {MAX_TARGETS}"))
    return FoundTargets(list(dict.fromkeys(ids)), unknown, problems)


def has_targets(status: ServiceClient, cells: list[str]) -> bool:
    """Guesses whether a column holds targets: True if a cell names only known targets, or if the status
    service cannot be asked."""
    with suppress(RequestRefused, TokenMissing):
        known = TargetNames({one.target: one.name for one in status.read_all(LIST_TARGETS)})
        return any(not (one.unknown or one.problems) for one in (find_targets(cell, known) for cell in cells))
    return True


def _split_joined(text: str, known: TargetNames) -> list[str]:
    """Splits "API and Search & Rescue" into target names, preferring the longest known name."""
    pieces, names = _AND.split(text), []
    while pieces:
        longest = (n for n in range(_MOST_PIECES, 1, -2) if known.candidates("".join(pieces[:n])))
        length = next(longest, 1)
        names += known.split("".join(pieces[:length]))
        del pieces[: length + 1]
    return names
