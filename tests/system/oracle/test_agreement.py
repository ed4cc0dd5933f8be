"""The product and the slow model agree on random histories and calendars.

A seed makes the same history on every machine. A sample is compared, with GARANT_ORACLE_ALL=1 all.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pytest

from tests.kit.effort import tries
from tests.system.oracle.compare import (
    compare_corrected_history,
    compare_exclusion_history,
    compare_history,
    compare_maintenance_history,
    compare_plan_history,
    compare_plan_support_history,
    compare_probe_history,
    compare_successor_history,
    compare_support_history,
    compare_v3_history,
    compare_v4_history,
    compare_v5_history,
)
from tests.system.oracle.history import Event
from tests.system.oracle.model import Line, Oracle, end_of_history
from tests.system.oracle.random_calendars import compare_support_hours
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_exclusions import exclusion_history
from tests.system.oracle.random_successor_histories import successor_history
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v4_histories import v4_history
from tests.system.oracle.random_v5_histories import v5_history
from tests.system.oracle.resolution import ResolutionPlan
from tests.system.oracle.support import ResponsePlan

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
V4_SAMPLE = (2, 3, 45, 84, 113, 123)
V4_RULES = {
    *("met year", "missed year", "revised year", "year with another verdict"),
    *("year becomes quarter", "year becomes month", "quarter becomes year", "month becomes year"),
    *("year that ends early", "whole year", "termination after a year"),
    *("credit of a year", "credit of a year with uncapped", "credit of a year with claim"),
    *("blocks", "blocks beyond the allowance", "blocks by requests"),
    *("blocks beside a long outage", "blocks beyond the allowance beside a long outage"),
    *(
        "mean fee of a quarter",
        "mean fee of a partial quarter",
        "mean fee of a year",
        "mean fee of a partial year",
    ),
    *(f"{case} out of hours" for case in ("received", "raised", "lowered", "holiday", "always open")),
    "late credit out of hours",
}
V5_SAMPLE = (15, 20, 25, 32, 43, 75)
V5_RULES = {
    *(f"worst of a {period}" for period in ("month", "quarter", "year")),
    *("worst among equal credits", "worst without the lowest uptime"),
    *("worst by requests", "worst beside a long outage"),
    *("usage out of order", "usage of a partial month", "usage without a price"),
    *("claim from lost downtime", "later deadline"),
}
EXCLUSION_SAMPLE = (0, 1, 2, 4, 5, 8, 14, 27, 37, 42, 58, 75)
EXCLUSION_RULES = {
    *(f"exclusion of {state}" for state in ("down", "up", "unmeasured", "requests")),
    *("exclusion in limited maintenance", "EventRejected"),
}
SUCCESSOR_SAMPLE = (1, 6, 12, 15, 19, 25, 29, 30, 31, 40, 44, 49)
SUCCESSOR_RULES = {"named successor", "successor in two steps", "year that was over at the marker"}
CORRECTED_SAMPLE = (0, 8, 14, 18, 29, 38, 42, 43)
CORRECTED_RULES = {
    *(f"{name} returns {way}" for name in ("Response", "Resolution") for way in ("up", "down")),
    *(
        f"{name} {case}"
        for name in ("Response", "Resolution")
        for case in ("void", "corrected at the marker")
    ),
    *(f"covered by {kind}" for kind in ("SubscriptionStarted", "SubscriptionCancelled")),
    *("covered by TicketReopened", "covered by RulesCorrected", "answered before it was covered"),
    *("closed time", "resolution taken over", "work of a merged ticket"),
    *("quota of a better plan", "year that opens late"),
}
SAMPLES: dict[object, Sequence[int]] = {
    compare_corrected_history: CORRECTED_SAMPLE,
    compare_exclusion_history: EXCLUSION_SAMPLE,
    compare_successor_history: SUCCESSOR_SAMPLE,
    compare_v3_history: V3_SAMPLE,
    compare_v4_history: V4_SAMPLE,
    compare_v5_history: V5_SAMPLE,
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
        (compare_successor_history, 1_000),
        (compare_corrected_history, 1_000),
        (compare_maintenance_history, 500),
        (compare_plan_history, 500),
        (compare_plan_support_history, 500),
        (compare_v3_history, 500),
        (compare_v4_history, 500),
        (compare_v5_history, 300),
        (compare_exclusion_history, 200),
        (compare_probe_history, 100),
        (compare_support_hours, 10_000),
    ],
)
@pytest.mark.slow
def test_product_and_model_agree(
    pool: ProcessPoolExecutor, compare: Callable[[int], str | None], seeds: int
) -> None:
    """On every emitted event, with its amounts and its journal position, and on open time to the minute."""
    compared = choose_seeds(seeds, SAMPLES.get(compare, ()))
    differences = zip(compared, pool.map(compare, compared, chunksize=10), strict=True)
    assert {seed: difference for seed, difference in differences if difference} == {}


def reached_rules(lines: list[Line]) -> set[str]:
    """The rules that have an effect in a history, and the types of the events that it causes."""
    oracle = Oracle(end_of_history(lines))
    emitted = [event for line in lines for event in oracle.apply(line)]
    plans = [ResponsePlan(ticket) for ticket in oracle.history.tickets.values() if ticket.support()]
    plans += [ResolutionPlan(plan.ticket) for plan in plans if plan.ticket.support().get("resolution")]
    reached = oracle.history.reached.union(*(plan.reached for plan in plans), cases_of_years(emitted))
    return reached | {event["type"] for event in emitted}


def cases_of_years(emitted: list[Event]) -> Iterator[str]:
    verdicts: dict[
        tuple[str, str], tuple[str, bool]
    ] = {}  # of each month: its period, and whether that was met
    for event in emitted:
        if event.get("cause") == "uptime" and len(event["period"]) == 4:
            yield "credit of a year"
            yield from (f"credit of a year with {name}" for name in event.get("calculation", {}))
        if event["type"] != "MonthClosed":
            continue
        kind = next((kind for kind in ("year", "quarter") if kind in event), "month")
        if (met := (event if kind == "month" else event[kind])["met"]) is None:
            continue
        before = verdicts.get((event["subscription"], event["month"]))
        verdicts[event["subscription"], event["month"]] = kind, met
        if before and before[0] != kind:
            yield f"{before[0]} becomes {kind}"
        if kind == "year":
            cases = {
                "met year" if met else "missed year": True,
                "revised year": before == ("year", met),
                "year with another verdict": before == ("year", not met),
                "year that ends early": not event["month"].endswith("-12"),
                "termination after a year": "may_terminate" in event,
            }
            yield from (case for case, is_reached in cases.items() if is_reached)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("random_history", "sample", "rules"),
    [
        (v3_history, V3_SAMPLE, V3_RULES),
        (v4_history, V4_SAMPLE, V4_RULES),
        (v5_history, V5_SAMPLE, V5_RULES),
        (exclusion_history, EXCLUSION_SAMPLE, EXCLUSION_RULES),
        (successor_history, SUCCESSOR_SAMPLE, SUCCESSOR_RULES),
        (corrected_history, CORRECTED_SAMPLE, CORRECTED_RULES),
    ],
)
def test_the_sample_reaches_each_rule_of_its_form(
    random_history: Callable[[int], list[Line]], sample: Sequence[int], rules: set[str]
) -> None:
    missing = rules.difference(*(reached_rules(random_history(seed)) for seed in sample))
    assert missing == set(), "add seeds that reach these to the sample"
