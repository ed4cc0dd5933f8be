"""The product and the slow model agree on random histories and calendars.

A seed makes the same history on every machine. A sample is compared, with GARANT_ORACLE_ALL=1 all.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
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
)
from tests.oracle.random_calendars import compare_support_hours


def choose_seeds(count: int) -> range:
    if "GARANT_ORACLE_ALL" in os.environ:
        return range(count)
    return range(0, count, 10)[: max(10, tries(count // 10))]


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
        (compare_probe_history, 100),
        (compare_support_hours, 10_000),
    ],
)
@pytest.mark.slow
def test_product_and_model_agree(
    pool: ProcessPoolExecutor, compare: Callable[[int], str | None], seeds: int
) -> None:
    """On every emitted event, with its amounts and its journal position, and on open time to the minute."""
    compared = choose_seeds(seeds)
    differences = zip(compared, pool.map(compare, compared, chunksize=10), strict=True)
    assert {seed: difference for seed, difference in differences if difference} == {}
