"""Spans of time: from one instant (ms) up to another, some with a state."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeVar

State = TypeVar("State")


def join_equal(spans: Iterable[tuple[int, int, State]]) -> list[tuple[int, int, State]]:
    """Joins neighbours with the same state, and drops empty spans. There must be no gaps between them."""
    joined: list[tuple[int, int, State]] = []
    for start, end, state in spans:
        if start == end:
            continue
        if joined and joined[-1][2] is state:
            joined[-1] = (joined[-1][0], end, state)
        else:
            joined.append((start, end, state))
    return joined


def overlay(
    spans: Iterable[tuple[int, int, State]], parts: list[tuple[int, int]], state: State
) -> list[tuple[int, int, State]]:
    """Gives `parts` another state. They ascend, and each lies within one of the `spans`."""
    result: list[tuple[int, int, State]] = []
    remaining = parts[::-1]
    for start, end, own in spans:
        while remaining and remaining[-1][0] < end:
            begins, ends = remaining.pop()
            result += [(start, begins, own), (begins, ends, state)]
            start = ends
        result.append((start, end, own))
    return join_equal(result)


def merge_overlaps(spans: Iterable[tuple[int, int]]) -> list[tuple[int, int]]:
    """Merges spans that overlap or touch, and returns them in ascending order."""
    merged: list[tuple[int, int]] = []
    for start, end in sorted(spans):
        if merged and start <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(end, merged[-1][1]))
        else:
            merged.append((start, end))
    return merged
