"""The routes with error budgets."""

from __future__ import annotations

from datetime import date

import pytest
from fastapi.testclient import TestClient

from garant.errors import Unavailable
from garant.events import terms_event
from services.audit.figures.account_month import read_account_month
from tests.services.audit.kit.budgets import ServedBudgets, tight_november
from tests.services.sla.kit.other_terms import promise, uptime
from tests.services.sla.kit.story import HOUR, Story, started


@pytest.fixture
def served():
    return ServedBudgets(tight_november())


@pytest.fixture
def client(served):
    return TestClient(served.api)


def names(answer):
    return [each["subscription"] for each in answer.json()]


def test_budgets_come_in_pages_with_the_tightest_first(client):
    first = client.get("/budgets?limit=4")
    last = client.get(f"/budgets{first.links['next']['url']}")
    assert (names(first), names(last), last.links) == (["S-1", "S-2", "S-3", "S-4"], ["S-5"], {})


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("account=A-2", ["S-2", "S-3"]),
        ("target=mail", ["S-5"]),
        ("cause=mail", []),
        ("cause=db", ["S-4"]),
        ("cause=", ["S-5"]),
        ("used_percent=93", ["S-1", "S-2", "S-3"]),
        ("used_percent=94", []),
        ("used_percent=94&or_down=true", ["S-4"]),
    ],
)
def test_budgets_can_be_filtered(client, query, expected):
    assert names(client.get(f"/budgets?{query}")) == expected


def test_a_cause_counts_customers_and_never_adds_currencies(client):
    down, used, untouched = client.get("/budget-causes").json()
    assert (down["target"], down["down_since"]) == ("db", "2026-11-20T10:50:00.000Z")
    assert down["runs_out_at"] == "2026-11-20T14:26:00.000Z"
    assert (used["target"], used["customers"], used["subscriptions"]) == ("app", 2, 3)
    assert (used["left_ms"], used["used_percent"]) == (13 * 60_000, 93)
    assert {each["currency"]: each["breach_credit"] for each in used["stakes"]} == {
        "CHF": "9.87",
        "EUR": "3.29",
    }
    assert (untouched["target"], untouched["customers"]) == (None, 1)


def test_an_ongoing_outage_says_when_it_earns_a_credit_of_its_own(client):
    (budget,) = client.get("/accounts/A-3/budgets").json()
    assert budget["outage"] == {
        "starts_at": "2026-11-20T10:50:00.000Z",
        "down_ms": 600_000,
        "threshold_ms": 86_400_000,
        "earns_credit_at": "2026-11-21T10:50:00.001Z",
        "credit": "6.58",
    }


def test_a_customer_without_a_target_has_no_budget_and_a_stranger_is_not_found(client):
    assert client.get("/accounts/A-5/budgets").json() == []
    assert client.get("/accounts/A-9/budgets").status_code == 404


def test_budgets_are_not_served_after_an_update_has_broken_off(served, client):
    served.replica.problem = "Kafka does not answer"
    with pytest.raises(Unavailable):
        served.book.update(served.story.now + 1)
    served.replica.problem = None
    answer = client.get("/budgets")
    assert answer.status_code == 503
    assert "still being computed" in answer.text


def test_the_uptime_so_far_can_be_below_a_promise_that_is_not_yet_missed(client):
    (found,) = client.get("/uptimes?account=A-2&account=A-5").json()
    assert (found["accounts"], found["period"], found["uptime_percent"]) == (["A-2"], "2026-11", "99.277")
    assert (found["is_below"], found["is_missed"]) == (True, False)


def test_the_uptime_so_far_does_not_rise_while_an_outage_waits_for_its_update(served, client):
    before = client.get("/uptimes?account=A-3").json()
    served.book.as_of += 100 * HOUR  # an update has begun, and has not come to this budget yet
    assert client.get("/uptimes?account=A-3").json() == before != []


@pytest.mark.parametrize("period", ["month", "quarter"])
def test_the_uptime_so_far_is_what_the_customer_sees_as_time_passes(period):
    story = Story().at("2026-10-01 00:00")
    terms = terms_event("1", date(2026, 1, 1), False, promise(uptime(period=period)))
    story.record(terms, started(starts_on="2026-10-01"))
    outages = ("2026-10-03 10:00", "2026-10-03 20:00"), ("2026-11-01 10:00", "2026-11-01 11:00")
    story.observe("2026-10-01 00:00", "2026-11-02 12:00", *outages)
    served = ServedBudgets(story)
    for now in story.now, story.now + HOUR:
        served.book.update(now)
        (found,) = TestClient(served.api).get("/uptimes").json()
        (own,) = read_account_month(served.replica, "A-1", None, now).subscriptions
        seen = own.quarter if period == "quarter" else own.uptime
        assert (found["period"], found["uptime_percent"]) == (seen.period, seen.uptime_percent)
