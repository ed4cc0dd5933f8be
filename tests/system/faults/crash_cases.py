"""Crashes at each failpoint alone, and at random pairs of them. A few run at a time; each test waits for its
own. Only those whose tests were chosen are run, so the id of a test repeats it."""

from __future__ import annotations

import os
import random
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any, Final

import pytest

from tests.system.faults.garant_processes import process_starter

SEED: Final = int(os.environ.get("GARANT_FAULTS_SEED", "20261124"))
LONG: Final = bool(os.environ.get("GARANT_FAULTS_LONG"))
Crashes = tuple[str, ...]
"""Failpoints at which the process dies, one after the other; `NAME:N` is the N-th passage."""


def random_pairs(failpoints: Sequence[str], few: int, many: int) -> list[Crashes]:
    """Pairs that depend on GARANT_FAULTS_SEED: `few` of them, or `many` with GARANT_FAULTS_LONG=1."""
    rng = random.Random(f"{SEED} {failpoints[0]}")
    pairs = [(first, second) for first in failpoints for second in failpoints]
    return rng.sample(pairs, min(len(pairs), many if LONG else few))


def case_id(crashes: Crashes) -> str:
    """The id of the test."""
    return "+".join(crashes)


@contextmanager
def running_cases(
    request: pytest.FixtureRequest, at_once: int, run: Callable[[Crashes], None]
) -> Iterator[dict[Crashes, Future[None]]]:
    """Run the chosen cases of the module in their order, `at_once` at a time."""
    process_starter()  # the main thread must be the first to ask for it
    cases: dict[Crashes, None] = {}
    for item in request.session.items:
        parameters: Any = getattr(getattr(item, "callspec", None), "params", {})
        if item.path == request.path and "crashes" in parameters:
            cases[parameters["crashes"]] = None
    pool = ThreadPoolExecutor(at_once, thread_name_prefix="case")
    try:
        yield {crashes: pool.submit(run, crashes) for crashes in cases}
    finally:
        pool.shutdown(cancel_futures=True)


def check_case(request: pytest.FixtureRequest, case: Future[None]) -> None:
    """Wait for the case. Where it failed, name the command that repeats it."""
    try:
        case.result()
    except (AssertionError, TimeoutError) as error:
        settings = f"GARANT_FAULTS_SEED={SEED} " + "GARANT_FAULTS_LONG=1 " * LONG
        command = f"{settings}.venv/bin/pytest '{request.node.nodeid}'"
        raise AssertionError(f"{error}\n\nrepeat it with: {command}") from error
