"""The routes with error budgets."""

from __future__ import annotations

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace

from services.sla.figures.budget_book import BudgetBook
from services.status.figures.budget_api import account_budget_routes, budget_routes
from shared.errors import NotFound, Unavailable
from shared.http import answer_errors, new_api
from tests.figures.replicas import replica_of
from tests.sla.story import Story, observed, started, state


@pytest.fixture
def book_and_client():
    """Of November's 216 minutes, "app" has used 203, and "db" is down since 10 minutes."""
    story = Story().at("2026-11-01 00:00")
    story.record(
        started("S-1", "A-1", ["app"]),
        started("S-2", "A-2", ["app"], price="2400.00"),
        replace(started("S-3", "A-2", ["app"]), currency="EUR"),
        started("S-4", "A-3", ["db"]),
        started("S-5", "A-4", ["mail"]),
        started("S-6", "A-5", []),
    )
    story.observe("2026-11-01 00:00", "2026-11-20 12:00", ("2026-11-03 10:00", "2026-11-03 13:23"))
    story.record(*(state("2026-11-01 00:00", "up", target) for target in ("db", "mail")))
    story.record(state("2026-11-20 11:50", "down", "db"), observed("2026-11-20 12:00", "mail"))
    replica, api = replica_of(story), new_api("figures")
    book = BudgetBook(replica)
    book.update(story.now)
    api.include_router(budget_routes(book))
    api.include_router(account_budget_routes(replica, lambda: story.now))
    answer_errors(api, {NotFound: 404, Unavailable: 503})
    return book, TestClient(api)


@pytest.fixture
def client(book_and_client):
    return book_and_client[1]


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


def test_budgets_that_were_given_up_are_not_served(book_and_client):
    book, client = book_and_client
    book.reset()
    answer = client.get("/budgets")
    assert answer.status_code == 503
    assert "still being computed" in answer.text
