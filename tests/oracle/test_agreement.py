"""The product and the slow model agree on random histories and calendars.

A seed makes the same history on every machine. A sample is compared, with GARANT_ORACLE_ALL=1 all.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pytest

from tests.effort import tries
from tests.oracle.compare import (
    compare_history,
    compare_plan_history,
    compare_plan_support_history,
    compare_probe_history,
    compare_support_history,
    compare_v3_history,
)
from tests.oracle.model import Oracle, end_of_history
from tests.oracle.random_calendars import compare_support_hours
from tests.oracle.random_v3_histories import v3_history

# These histories are slow, so their sample is chosen: few seeds that together reach every rule.
V3_SAMPLE = (56, 59, 134, 195, 307, 333, 341, 345)
V3_RULES = {
    *(f"cap per {per}" for per in ("outage", "period", "term", "12-months")),
    *(f"shared cap per {per}" for per in ("period", "term", "12-months")),
    *("minimum", "termination", "termination after repeats", "whole period", "even if met"),
    *("late credit once", "late credit every", "late credit after", "answered", "unanswered"),
    *("down in a window", "limit per week", "failing beyond the limit"),
    *("overlapping counts", "corrected count", "quota by currency", "currency without quota"),
    *("ResolutionDue", "ResolutionAtRisk", "ResolutionMet", "ResolutionMissed", "DeadlineLifted"),
}


def choose_seeds(count: int, sample: Sequence[int] = ()) -> Sequence[int]:
    if "GARANT_ORACLE_ALL" in os.environ:
        return range(count)
    return sample or range(0, count, 10)[: max(10, tries(count // 10))]


@pytest.fixture(scope="module")
def pool() -> Iterator[ProcessPoolExecutor]:
    with ProcessPoolExecutor(os.cpu_count(), mp_context=get_context("spawn")) as pool:
        yield pool


@pytest.mark.parametrize(
    ("compare", "seeds"),
    [
        (compare_history, 2_000),
        (compare_support_history, 2_000),
        (compare_plan_history, 500),
        (compare_plan_support_history, 500),
        (compare_v3_history, 500),
        (compare_probe_history, 100),
        (compare_support_hours, 10_000),
    ],
)
@pytest.mark.slow
def test_product_and_model_agree(
    pool: ProcessPoolExecutor, compare: Callable[[int], str | None], seeds: int
) -> None:
    """On every emitted event, with its amounts and its journal position, and on open time to the minute."""
    compared = choose_seeds(seeds, V3_SAMPLE if compare is compare_v3_history else ())
    differences = zip(compared, pool.map(compare, compared, chunksize=10), strict=True)
    assert {seed: difference for seed, difference in differences if difference} == {}


@pytest.mark.slow
def test_the_sample_reaches_each_rule_of_the_third_form() -> None:
    reached = set()
    for lines in map(v3_history, V3_SAMPLE):
        oracle = Oracle(end_of_history(lines))
        reached |= {event["type"] for line in lines for event in oracle.apply(line)} | oracle.history.reached
    assert V3_RULES - reached == set(), "add seeds that reach these to V3_SAMPLE"
