"""Who votes on a target's state in a slot, and how the votes are counted.

A voter is one required check seen from one location. Voters are numbered check by check, so that the votes
of a slot fit into three integers with one bit for each voter, and the votes on one check are neighbouring
bits, as many as there are locations.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import TYPE_CHECKING, TypeAlias

from msgspec import Struct

from garant.events import Evidence, ProbeOutcome, State, TargetDeclared
from garant.time import SECOND

if TYPE_CHECKING:
    Bits = int
else:
    Bits = int | bytes
"""A set of voters or checks: an integer with one bit for each. `state_codec` saves large sets as bytes."""


class QuorumPolicy:
    """How a target is judged: its voters, and how many slots confirm a change. Never changed.

    Thousands of targets share one policy. `interval` is in ms, `checks` are the required ones, and `voters`
    has the number of each voter by check and location. `all_voters` has a bit for each of the `size` voters.
    """

    __slots__ = (
        "all_voters",
        "checks",
        "confirm_down",
        "confirm_up",
        "interval",
        "locations",
        "size",
        "voters",
    )

    def __init__(
        self,
        interval: int,
        confirm_down: int,
        confirm_up: int,
        checks: tuple[str, ...],
        locations: tuple[str, ...],
    ) -> None:
        self.interval = interval
        self.confirm_down = confirm_down
        self.confirm_up = confirm_up
        self.checks = checks
        self.locations = locations
        self.voters = {
            check: {location: row * len(locations) + column for column, location in enumerate(locations)}
            for row, check in enumerate(checks)
        }
        self.size = len(checks) * len(locations)
        self.all_voters = (1 << self.size) - 1

    def parameters(self) -> tuple[int, int, int, tuple[str, ...], tuple[str, ...]]:
        """The arguments from which `quorum_policy` makes the same policy."""
        return self.interval, self.confirm_down, self.confirm_up, self.checks, self.locations


@lru_cache(maxsize=4_096)
def quorum_policy(
    interval: int,
    confirm_down: int,
    confirm_up: int,
    checks: tuple[str, ...],
    locations: tuple[str, ...],
) -> QuorumPolicy:
    """Returns the policy with these parameters: the same object each time, unless there are thousands."""
    return QuorumPolicy(interval, confirm_down, confirm_up, checks, locations)


def declared_policy(event: TargetDeclared) -> QuorumPolicy:
    """Returns the policy that a declaration asks for. If it requires no check, every check is required."""
    required = [check.check for check in event.checks if check.required]
    checks = required or [check.check for check in event.checks]
    return quorum_policy(
        event.interval_s * SECOND,
        event.confirm_down,
        event.confirm_up,
        tuple(dict.fromkeys(checks)),
        tuple(dict.fromkeys(event.locations)),
    )


Vote: TypeAlias = tuple[int, ProbeOutcome, str | None]
"""A voter, its outcome and the error."""


class SlotVotes(Struct, array_like=True, frozen=True, gc=False):
    """The votes received for one undecided slot."""

    slot: int
    first_arrival: int
    up: Bits = 0
    down: Bits = 0
    unknown: Bits = 0
    errors: dict[int, str] | None = None
    """By voter, for votes that are not up."""

    def with_votes(self, votes: Iterable[Vote]) -> SlotVotes:
        """Returns the votes and `votes`, which are the first ones of their voters."""
        up, down, unknown, errors = self.up, self.down, self.unknown, self.errors
        for voter, outcome, error in votes:
            if outcome == "up":
                up |= 1 << voter
                continue
            if outcome == "down":
                down |= 1 << voter
            else:
                unknown |= 1 << voter
            if error is not None:
                errors = {**(errors or {}), voter: error}
        return SlotVotes(self.slot, self.first_arrival, up, down, unknown, errors)

    def has_vote(self, voter: int) -> bool:
        """Whether `voter` has voted."""
        return bool((self.up | self.down | self.unknown) >> voter & 1)


def judge_slot(
    votes: SlotVotes, check_count: int, location_count: int, down_checks: int
) -> tuple[State, int]:
    """Returns the target's state in the slot, and the checks (one bit each) that are down after it.

    The majority decides on each check. A tie leaves it as it was (`down_checks`); without any vote for up or
    down the check is unmeasured. The target is down if any check is, else unmeasured if any check is.
    """
    row = (1 << location_count) - 1
    down = unmeasured = False
    for check in range(check_count):
        bit = 1 << check
        ups = (votes.up >> check * location_count & row).bit_count()
        downs = (votes.down >> check * location_count & row).bit_count()
        if ups == downs == 0:
            unmeasured = True
            continue
        if downs > ups:
            down_checks |= bit
        elif ups > downs:
            down_checks &= ~bit
        down = down or bool(down_checks & bit)
    return "down" if down else "unmeasured" if unmeasured else "up", down_checks


def collect_evidence(
    votes: SlotVotes, state: State, checks: tuple[str, ...], locations: tuple[str, ...]
) -> tuple[Evidence, ...]:
    """Returns the votes that led to `state`, sorted: those for down, or those that are unknown."""
    if state == "up":
        return ()
    voters = votes.down if state == "down" else votes.unknown
    errors = votes.errors or {}
    evidence = []
    while voters:
        voter = (voters & -voters).bit_length() - 1
        voters &= voters - 1
        check, location = divmod(voter, len(locations))
        evidence.append(Evidence(checks[check], locations[location], errors.get(voter)))
    return tuple(sorted(evidence, key=evidence_order))


def evidence_order(vote: Evidence) -> tuple[str, str, bool, str]:
    """The sort key of evidence: by check, location and error, no error first."""
    return vote.check, vote.location, vote.error is not None, vote.error or ""


def renumber(votes: SlotVotes, numbers: dict[int, int]) -> SlotVotes:
    """Returns the votes with new numbers of the voters (old to new). Votes of other voters are dropped."""
    errors = {numbers[voter]: error for voter, error in (votes.errors or {}).items() if voter in numbers}
    return SlotVotes(
        votes.slot,
        votes.first_arrival,
        renumber_bits(votes.up, numbers),
        renumber_bits(votes.down, numbers),
        renumber_bits(votes.unknown, numbers),
        errors or None,
    )


def renumber_bits(bits: int, numbers: dict[int, int]) -> int:
    """Returns a set of bits with new numbers (old to new)."""
    return sum(1 << new for old, new in numbers.items() if bits >> old & 1)
