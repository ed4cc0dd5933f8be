"""Durations and distances in time, in words."""

from __future__ import annotations

import pytest

from shared.locales.durations import format_distance, format_minutes

HOUR, DAY = 3_600, 86_400


@pytest.mark.parametrize(
    ("minutes", "words"),
    [(0, "0 min"), (59, "59 min"), (60, "1 h"), (65, "1 h 05 min"), (-90, "−1 h 30 min")],
)
def test_minutes(minutes: int, words: str) -> None:
    assert format_minutes(minutes) == words


@pytest.mark.parametrize(
    ("seconds", "words"),
    [
        (0, "in less than a minute"),
        (-0.001, "less than a minute ago"),
        (1.5 * HOUR, "in 1 h 30 min"),
        (-(14 * HOUR - 60), "13 h ago"),
        (47 * HOUR, "in 47 h"),
        (-2 * DAY, "2 days ago"),
    ],
)
def test_a_distance_is_as_exact_as_one_needs_it(seconds: float, words: str) -> None:
    assert format_distance(seconds) == words
