"""Finds the ids of the targets that a row of an import names."""

from __future__ import annotations

from typing import NamedTuple

from garant.events import MAX_TARGETS
from shared.customer_import.findings import Finding, finding
from shared.customer_import.sheet import describe_error, read_id
from shared.targets.names import TargetNames
from shared.user_input.errors import UnreadableValue


class FoundTargets(NamedTuple):
    """`ids` include those that are `unknown`: they may be monitored later. `problems` refuse the row."""

    ids: list[str]
    unknown: list[Finding]
    problems: list[Finding]


def find_targets(text: str, known: TargetNames) -> FoundTargets:
    """The targets in a cell, which lists ids or names."""
    words = text.split()
    listed = words if all(word in known.names for word in words) else known.split(text)
    ids, unknown, problems = list[str](), list[Finding](), list[Finding]()
    for typed in listed:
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
