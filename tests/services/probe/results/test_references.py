"""Whose fault is a failure: the target's, or this agent's own network."""

from __future__ import annotations

from typing import Any

import pytest

from garant.events import ReferenceHost
from services.probe.check_runner import reference_probes
from services.probe.checks.check_result import ADDRESS_NOT_ALLOWED, CheckResult
from services.probe.configuration.agents_file import parse
from services.probe.configuration.configured_targets import merge_references
from services.probe.results.references import FailureReview, Round, judge_round, update_reached

UP, DOWN = CheckResult("up", 10), CheckResult("down", error="timeout")
NO_ANSWER = CheckResult("down", error="dns: no answer")
FAILURE = ("a", DOWN, 1, 2)


def reviewed(
    *steps: tuple[str, CheckResult, float, float] | Round, active: bool = True
) -> list[tuple[str, str, str | None]]:
    released: list[tuple[str, str, str | None]] = []
    review: FailureReview[str] = FailureReview(
        lambda item, result: released.append((item, result.outcome, result.error)), active
    )
    for step in steps:
        if isinstance(step, Round):
            review.round_ended(step)
        else:
            review.add(*step)
    return released


def test_more_than_half_of_the_references_must_be_silent() -> None:
    def gone(*results: CheckResult) -> bool:
        return judge_round(0, 1, [(False, one) for one in results]).network_gone

    assert gone(DOWN)
    assert gone(DOWN, DOWN, UP)
    assert not gone(DOWN, UP)
    assert not gone(DOWN, UP, UP)
    assert not gone()


def test_only_a_reference_that_has_answered_and_may_be_probed_has_a_say() -> None:
    refused = CheckResult("unknown", error=ADDRESS_NOT_ALLOWED)
    results = {"new": UP, "mistyped": DOWN, "silent": DOWN, "forbidden": refused}
    assert update_reached({"silent", "forbidden", "removed"}, results) == {"new", "silent"}


@pytest.mark.parametrize(
    ("file", "used"),
    [
        ("", ["a.example", "b.example"]),
        ("references: {interval_s: 5}", ["a.example", "b.example"]),
        ("references: {endpoints: [{kind: icmp, host: own.example}]}", ["own.example"]),
        ("references: {endpoints: []}", []),
        ("targets: [{target: t, name: T, host: A.example., checks: [{kind: icmp}]}]", ["b.example"]),
        ("targets: [{target: t, name: T, host: t, checks: [{kind: http, host: b.example}]}]", ["a.example"]),
    ],
)
def test_the_file_wins_over_the_console_and_a_target_is_no_reference(file: str, used: list[str]) -> None:
    console = [ReferenceHost("a.example", 53), ReferenceHost("b.example", 53)]
    merged = merge_references(parse(f"locations: [geneva]\n{file}", "f"), console)
    assert [probe.host for _, probe in reference_probes(merged)] == used


def test_lookups_are_gone_when_no_named_reference_can_be_looked_up() -> None:
    assert judge_round(0, 1, [(False, UP), (True, NO_ANSWER)]).names_gone
    assert not judge_round(0, 1, [(False, UP), (True, DOWN)]).names_gone
    assert not judge_round(0, 1, [(False, NO_ANSWER)]).names_gone


@pytest.mark.parametrize(
    ("steps", "released"),
    [
        ([FAILURE, Round(2.1, 2.2, False, False)], [("a", "down", "timeout")]),
        # What is up stays up.
        (
            [FAILURE, ("b", UP, 1, 2), Round(2.1, 2.2, True, False)],
            [("a", "unknown", "agent: no network"), ("b", "up", None)],
        ),
        # The network was gone during the check, and is back.
        (
            [Round(0.5, 1.5, True, False), FAILURE, Round(2.5, 2.6, False, False)],
            [("a", "unknown", "agent: no network")],
        ),
        # It was gone before the check.
        (
            [Round(0.1, 0.5, True, False), FAILURE, Round(2.5, 2.6, False, False)],
            [("a", "down", "timeout")],
        ),
        # A round that began before the failure does not decide it.
        ([FAILURE, Round(1.9, 2.9, False, False)], []),
        # All lookups fail, but this check has looked nothing up.
        (
            [("a", NO_ANSWER, 1, 2), Round(2.5, 2.6, False, True)],
            [("a", "unknown", "agent: dns unavailable")],
        ),
        ([FAILURE, Round(2.5, 2.6, False, True)], [("a", "down", "timeout")]),
        # No network is needed to reach this machine.
        ([("a", DOWN._replace(local=True), 1, 2), Round(2.5, 2.6, True, True)], [("a", "down", "timeout")]),
    ],
)
def test_a_failure_is_the_agents_own_only_while_the_references_do_not_answer(
    steps: list[Any], released: list[Any]
) -> None:
    assert reviewed(*steps) == released


def test_results_keep_their_order_while_a_failure_waits() -> None:
    released = reviewed(("a", UP, 0, 1), ("b", DOWN, 1, 2), ("b", UP, 3, 4), Round(3.5, 3.6, False, False))
    assert [item for item, _, _ in released] == ["a", "b", "b"]
    assert released[1:] == [("b", "down", "timeout"), ("b", "up", None)]


def test_without_references_nothing_is_ever_unknown_and_nothing_waits() -> None:
    assert reviewed(("a", DOWN, 1, 2), active=False) == [("a", "down", "timeout")]


def test_failures_that_were_not_reviewed_before_the_end_are_unknown() -> None:
    released: list[tuple[str, str]] = []
    review: FailureReview[str] = FailureReview(
        lambda item, result: released.append((item, result.outcome)), active=True
    )
    review.add("a", DOWN, 1, 2)
    review.add("b", UP, 1, 2)
    assert review.waiting == 2
    review.flush()
    assert released == [("a", "unknown"), ("b", "up")]
