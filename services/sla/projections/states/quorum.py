"""Defines who votes on a target's state in a slot, and counts the votes.

A voter is one required check run from one location. The votes of a slot are stored in three integers (up,
down and unknown), with one bit for each voter. Voters are numbered check by check, so the votes of all
locations on one check are adjacent bits.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import TYPE_CHECKING

from msgspec import Struct

from garant.events import Evidence, ProbeOutcome, State, TargetDeclared
from garant.events.probe import PRESUMED_UP, STILL_UP
from garant.time import SECOND

if TYPE_CHECKING:
    Bits = int
else:
    Bits = int | bytes
"""A set of voters or checks: an integer with one bit for each. `state_codec` saves large sets as bytes."""


class QuorumPolicy:
    """The settings that decide a target's state: its voters, and how many slots confirm a change.

    Thousands of targets can share one policy, so it must never be modified. `interval` is in ms, and `checks`
    are the required checks. `voters[check][location]` is a voter's number, `size` is the number of voters,
    and `all_voters` has one bit set for each voter.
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
    """Returns the policy with these parameters. It is cached, so equal arguments normally share one
    object."""
    return QuorumPolicy(interval, confirm_down, confirm_up, checks, locations)


def declared_policy(event: TargetDeclared) -> QuorumPolicy:
    """Returns a declared target's policy. If no check is marked as required, all of its checks vote."""
    required = [check.check for check in event.checks if check.required]
    checks = required or [check.check for check in event.checks]
    return quorum_policy(
        event.interval_s * SECOND,
        event.confirm_down,
        event.confirm_up,
        tuple(dict.fromkeys(checks)),
        tuple(dict.fromkeys(event.locations)),
    )


type Vote = tuple[int, ProbeOutcome, str | None]
"""One vote: the voter's number, the probe's outcome, and its error message if it has one."""


class SlotVotes(Struct, array_like=True, frozen=True, gc=False):
    """The votes received for one undecided slot."""

    slot: int
    first_arrival: int
    up: Bits = 0
    down: Bits = 0
    unknown: Bits = 0
    errors: dict[int, str] | None = None
    """The error messages of the votes that are down or unknown, by voter number; None if there are none."""

    def with_votes(self, votes: Iterable[Vote]) -> SlotVotes:
        """Returns a copy with `votes` added. Their voters must not have voted in this slot yet."""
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
        return bool((self.up | self.down | self.unknown) >> voter & 1)


def judge_slot(
    votes: SlotVotes, check_count: int, location_count: int, down_checks: int
) -> tuple[State, int]:
    """Returns the target's state in the slot, and the checks (one bit each) that are down after the slot.

    The majority of locations decides each check. In a tie, the check keeps its previous result, which is
    given in `down_checks`. A check without any vote for up or down is up if a monitor presumes so, and
    otherwise unmeasured. The target is down if any check is down, otherwise unmeasured if any check is
    unmeasured, and otherwise up.
    """
    row = (1 << location_count) - 1
    down = unmeasured = False
    for check in range(check_count):
        bit = 1 << check
        ups = (votes.up >> check * location_count & row).bit_count()
        downs = (votes.down >> check * location_count & row).bit_count()
        if ups == downs == 0 and votes.errors:
            voters = range(check * location_count, (check + 1) * location_count)
            counting = (PRESUMED_UP,) if down_checks & bit else (PRESUMED_UP, STILL_UP)
            ups = sum(votes.errors.get(voter) in counting for voter in voters)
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
    """Returns the sorted votes that explain `state`.

    These are the down votes for "down", the unknown votes for "unmeasured", and no votes for "up".
    """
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
    """Sorts evidence by check, location and error message. A vote without a message comes first."""
    return vote.check, vote.location, vote.error is not None, vote.error or ""


def renumber(votes: SlotVotes, numbers: dict[int, int]) -> SlotVotes:
    """Returns `votes` with the voters renumbered.

    `numbers` maps each old number to the new number. The votes of voters that it does not list are dropped.
    """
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
    """Moves each bit from its old position to its new position in `numbers`, and drops unlisted bits."""
    return sum(1 << new for old, new in numbers.items() if bits >> old & 1)
