"""The right to terminate after repeated failing periods."""

from __future__ import annotations

from decimal import Decimal

import pytest

from garant.terms import Termination
from garant.time import HOUR
from tests.services.sla.kit.other_terms import promise, run_quarter, uptime
from tests.services.sla.kit.story import corrected, lasting, months


def down(month, length=2):
    return lasting(f"2026-{month}-10 00:00", length * HOUR)


def rights(emitted):
    return [month.may_terminate for month in months(emitted)]


@pytest.mark.parametrize(
    ("rules", "outages", "expected"),
    [
        ([Termination(2, 3)], [down(10), down(12)], [False, False, True]),
        ([Termination(2, 2)], [down(10), down(12)], [False, False, False]),
        ([Termination(2, 3)], [down(10), down(11)], [False, True, False]),
        (
            [Termination(3, 3), Termination(1, 1, Decimal(95))],
            [down(11, 36), down(12, 38)],
            [False, False, True],
        ),
    ],
)
def test_a_failing_period_that_completes_a_count_gives_the_right(rules, outages, expected):
    assert rights(run_quarter(promise(uptime(termination=tuple(rules))), *outages).emitted) == expected


@pytest.mark.parametrize("stated", ["up", "unmeasured"])
def test_a_correction_restates_the_following_periods(stated):
    story = run_quarter(promise(uptime(termination=(Termination(2, 3),))), down(10), down(12))
    restated = months(story.record(corrected("2026-10-01 00:00", "2026-11-01 00:00", stated)))
    assert [(month.month, month.may_terminate) for month in restated] == [
        ("2026-10", False),
        ("2026-12", False),
    ]


def test_quarters_count_as_periods():
    terms = promise(uptime(period="quarter", termination=(Termination(2, 2),)))
    story = run_quarter(terms, down("07", 5), down(10, 5), starts_on="2026-07-01")
    assert [month.month for month in months(story.emitted) if month.may_terminate] == ["2026-12"]
