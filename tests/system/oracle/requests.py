"""Uptime by requests: counts become time in which a target is failing or up."""

from fractions import Fraction
from itertools import groupby, pairwise
from typing import NamedTuple

from tests.system.oracle.clock import parse
from tests.system.oracle.history import History


class TargetStatus(NamedTuple):
    state: str
    excluded: bool
    reported: bool = True
    outage_may_continue: bool = False
    counted: tuple[int, Fraction] | None = None  # the number of the count that decides, and its error rate
    under_exclusion: bool = False


Piece = tuple[int, int, list[TargetStatus]]


def count_at(history: History, target: str, instant: int) -> tuple[int, Fraction] | None:
    """Number and error rate of the last count recorded for an instant; None where counts do not decide."""
    counts = enumerate(history.counts.get(target, []))
    over = [(number, one) for number, one in counts if parse(one["from"]) <= instant < parse(one["until"])]
    if not over:
        return None
    if len(over) > 1:
        history.reached.add("overlapping counts")
    for correction in history.corrections.get(target, []):
        if correction.get("imported"):
            continue
        if parse(correction["starts_at"]) <= instant < parse(correction["ends_at"]):
            history.reached.add("corrected count")
            return None
    number, count = over[-1]
    return (number, Fraction(count["failed"], count["total"])) if count["total"] else None


def spread_failures(history: History, pieces: list[Piece]) -> list[Piece]:
    """While date and statuses stay the same, a counted target first fails by its error rate, then is up."""
    result: list[Piece] = []
    for (_, statuses), group in groupby(pieces, lambda piece: (history.local_date(piece[0]), piece[2])):
        same = list(group)
        start, end = same[0][0], same[-1][1]
        recoveries = [
            start + int((end - start) * one.counted[1] + Fraction(1, 2)) if one.counted else start
            for one in statuses
        ]
        for since, until in pairwise(sorted({start, end, *recoveries})):
            pairs = zip(statuses, recoveries, strict=True)
            result.append(
                (since, until, [one._replace(state="failing") if since < at else one for one, at in pairs])
            )
    return result
