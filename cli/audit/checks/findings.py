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
    """The late facts of each partition, with their time zone."""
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
    """Lists the fields whose values differ, like "amount is 987.00, by the journal 6.58"."""
    by_witness, found = msgspec.json.decode(expected), msgspec.json.decode(actual)
    return "; ".join(
        f"{name} is {found.get(name)}, by {witness} {by_witness.get(name)}"
        for name in dict.fromkeys((*by_witness, *found))
        if by_witness.get(name) != found.get(name)
    )
