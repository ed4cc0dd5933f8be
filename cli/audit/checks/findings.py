"""What the checks of `garant verify` find: differences, and what they have and have not compared."""

from __future__ import annotations

import msgspec
from msgspec import Struct

from garant.client.status.late_facts import LateFact


class Difference(Struct, frozen=True):
    """A mismatch that a check found. `id` consists of its kind and location, and is stable between runs.
    `about` names the event, and `detail` the fields that differ."""

    kind: str
    id: str
    about: str
    detail: str = ""


class Findings(Struct):
    """The result of one or more checks: the `differences`, and further information for the report."""

    differences: list[Difference] = []
    compared: list[str] = []
    left_out: list[str] = []
    """What could not be compared, and why."""
    stated: list[str] = []
    """The changes of state that a person or a program entered instead of the probes, oldest first."""
    late: list[tuple[list[LateFact], str]] = []
    """For each journal partition, its late facts and the time zone in which to print them. A late fact is
    typically a backdated event that changed a result."""
    notes: list[str] = []
    """Lines about differences that have a known, harmless cause."""

    def add(self, other: Findings) -> None:
        self.differences += other.differences
        self.compared += other.compared
        self.left_out += other.left_out
        self.stated += other.stated
        self.late += other.late
        self.notes += other.notes


def differing_fields(expected: bytes, actual: bytes, witness: str = "the journal") -> str:
    """Describes the JSON fields that differ, each as "<field> is <actual>, by <witness> <expected>"."""
    by_witness, found = msgspec.json.decode(expected), msgspec.json.decode(actual)
    return "; ".join(
        f"{name} is {found.get(name)}, by {witness} {by_witness.get(name)}"
        for name in dict.fromkeys((*by_witness, *found))
        if by_witness.get(name) != found.get(name)
    )
