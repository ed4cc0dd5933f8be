"""What the verifier has to know of those who published events, and what it reports."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from tests.system.faults.stories.poison import PoisonRecord
from tests.system.faults.verifier.dump import Record

Content = tuple[str, str | None, bytes | None]
"""Topic, key and value of a record."""
KINDS = ("lost", "doubled", "wrong")


@dataclass(frozen=True)
class Published:
    """What was published."""

    acknowledged: Sequence[Content] = ()
    """Each as often as it was published on purpose."""
    uncertain: Sequence[Content] = ()
    """Sent, but nobody knows whether they arrived."""
    declared: Sequence[dict[str, Any]] = ()
    """The events that billing's API has accepted."""
    poison: Sequence[PoisonRecord] = ()
    """Acknowledged or not."""
    is_complete: bool = True
    """Whether nobody else publishes events in this installation."""


class Problem(NamedTuple):
    """`check` is explained in the package, `kind` is one of the KINDS. `id` names a record
    (TOPIC/PARTITION/OFFSET), the revision of a credit (S-1/uptime/2026-11#2), or whatever else it is
    about."""

    check: str
    kind: str
    id: str
    text: str

    def __str__(self) -> str:
        return f"{self.check}: {self.kind}: {self.id}: {self.text}"


@dataclass
class Report:
    """`counts` of what was checked, `errors` in the order in which they were found, `notes` on what could not
    be checked."""

    counts: Counter[str] = field(default_factory=Counter)
    errors: list[Problem] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    @property
    def ok(self) -> bool:
        return not self.errors

    def add(self, check: str, kind: str, about: str, text: str) -> None:
        self.errors.append(Problem(check, kind, about, text))

    def of(self, kind: str) -> list[Problem]:
        """The errors of one of the KINDS."""
        return [error for error in self.errors if error.kind == kind]

    def __str__(self) -> str:
        totals = ", ".join(f"{kind} {len(self.of(kind))}" for kind in KINDS)
        counts = ", ".join(f"{name} {count}" for name, count in sorted(self.counts.items()))
        return "\n".join([totals, counts, *self.notes, *(str(error) for error in self.errors[:50])])


def content_of(record: Record) -> Content:
    key = None if record.key is None else record.key.decode("utf-8", "replace")
    return record.topic, key, record.value


def shorten(value: bytes | None) -> str:
    """The beginning of a record's value, for a message."""
    return "nothing" if value is None else value[:300].decode("utf-8", "backslashreplace")
