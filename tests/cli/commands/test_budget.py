"""`garant budget`."""

from __future__ import annotations

import pytest

from tests.cli.kit.commands import garant, garant_json, refusal, serve_api
from tests.services.audit.kit.budgets import ServedBudgets, mistyped_target, tight_november
from tests.services.sla.kit.story import Story, started


@pytest.fixture(scope="module")
def served():
    served = ServedBudgets(tight_november())
    with serve_api(served.api, "status"):
        yield served


def lines(text):
    return [" ".join(line.split()) for line in text.splitlines()]


def test_each_cause_has_one_line(served):
    assert lines(garant("budget"))[:4] == [
        "target now customers used left breached at stake expected credits",
        "db down 1 4% 3 h 26 min CHF 3.29",
        "app 2 93% 13 min CHF 9.87 + EUR 3.29",
        "(no downtime) 1 0% 3 h 36 min CHF 3.29",
    ]


def test_a_customer_is_described_in_sentences(served):
    assert lines(garant("budget A-3")) == [
        "S-4, 2026-11: 99.5% promised",
        "3 h 26 min left of 3 h 36 min (4% used).",
        "Used by db (10 min).",
        "Down now: db.",
        "If this goes on, the budget runs out at 2026-11-20T14:26:00.000Z.",
        "The outage has lasted 10 min; beyond 24 h it earns its own credit: CHF 6.58.",
        "The smallest breach would cost CHF 3.29.",
    ]


def test_filters_list_subscriptions(served):
    assert lines(garant("budget --target app"))[2] == "A-2 S-2 2026-11 3 h 36 min 93% 13 min CHF 6.58"
    assert [each["left_ms"] for each in garant_json("budget --used 50")] == [780_000] * 3


def test_a_mistyped_account_is_not_one_without_a_budget(served):
    assert "No error budget matches" in garant("budget A-5")
    assert "account A-9 has no subscription" in refusal("budget A-9")
    assert "account A-9 has no subscription" in refusal("budget A-9 --json")


def test_a_long_list_is_cut_unless_all_of_it_is_asked_for():
    story = Story().at("2026-11-01 00:00")
    story.record(*(started(f"S-{number}", f"A-{number}") for number in range(40)))
    with serve_api(ServedBudgets(story).api, "status"):
        assert garant("budget --target app").count("2026-11") == 30
        assert garant("budget --target app --all").count("2026-11") == 40


def test_a_target_that_nobody_measures_is_named_beside_the_breach():
    with serve_api(ServedBudgets(mistyped_target()).api, "status"):
        _, verdict, reason, *_ = lines(garant("budget A-1"))
    assert verdict.startswith("Breached: 2 min down")
    assert reason.startswith("Not monitored: apq.")
