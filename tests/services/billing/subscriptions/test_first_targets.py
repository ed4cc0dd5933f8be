"""The date from which a subscription's first targets apply, in billing's API and in an import."""

from datetime import date

import pytest
from msgspec.structs import replace

from garant.terms import BUILT_IN
from tests.kit.stored_terms import store_terms

CHANGES, FIRST = "/subscriptions/S-1/changes", {"effective_on": "2026-01-14", "targets": ["shop"]}


def start(http, starts_on, **fields):
    sold = {"account": "A-1", "subscription": "S-1", "deployment": "cloud", "targets": [], "language": "en"}
    sold |= {"price": "1200", "term": "year", "starts_on": starts_on}
    http.post("/subscriptions", json=sold | fields).raise_for_status()


def change_dates(http):
    events = http.get("/subscription-events?account=A-1").json()
    return [one["event"]["effective_on"] for one in events[1:]]


@pytest.mark.parametrize("headers", [{}, {"Idempotency-Key": "K-1"}])
def test_first_targets_apply_from_the_start_and_a_repeat_changes_nothing(http, headers):
    start(http, "2026-01-02")
    assert http.post(f"{CHANGES}/check", json=FIRST).json()["effective_on"] == "2026-01-02"
    assert [http.post(CHANGES, json=FIRST, headers=headers).status_code for _ in range(2)] == [201, 200]
    http.post(CHANGES, json=FIRST | {"targets": ["api"]})
    assert change_dates(http) == ["2026-01-02", "2026-01-14"]


@pytest.mark.parametrize("answer", ["2025-04-01", "2026-01-01", "2026-01-14"])
def test_a_past_month_changes_only_after_an_answer(http, answer):
    start(http, "2025-04-01")
    (asked,) = http.post(CHANGES, json=FIRST).json()["detail"]
    assert asked["loc"] == ["body", "targets_from"]
    assert all(day in asked["msg"] for day in ("2025-04-01", "2026-01-01"))
    http.post(CHANGES, json=FIRST | {"targets_from": answer})
    assert change_dates(http) == [answer]


def test_past_months_without_a_promise_need_no_answer(billing, http):
    store_terms(billing.engine, replace(BUILT_IN, uptime=None, outage=None), effective_on=date(2025, 1, 1))
    start(http, "2025-04-01")
    http.post(CHANGES, json=FIRST)
    assert change_dates(http) == ["2025-04-01"]


def test_a_price_is_never_backdated_with_first_targets(http):
    start(http, "2026-01-02")
    assert "separately" in http.post(CHANGES, json=FIRST | {"price": "1"}).text
    assert change_dates(http) == []


def test_targets_that_come_with_a_move_to_the_cloud_begin_with_it(http):
    start(http, "2025-04-01", deployment="on-premises")
    http.post(CHANGES, json=FIRST | {"deployment": "cloud"})
    assert change_dates(http) == ["2026-01-14"]


@pytest.mark.parametrize("earlier", [{"deployment": "cloud"}, {"targets": []}])
def test_first_targets_do_not_reach_back_over_an_earlier_decision_unasked(http, earlier):
    start(http, "2026-01-02", deployment="on-premises")
    http.post(CHANGES, json={"effective_on": "2026-01-05"} | earlier)
    assert "targets_from" in http.post(CHANGES, json=FIRST).text


@pytest.mark.parametrize(
    ("starts_on", "answer", "dates"),
    [
        ("2026-01-02", {}, ["2026-01-02"]),
        ("2026-01-02", {"targets_from": "2026-01-10"}, ["2026-01-02"]),  # the answer was for other rows
        ("2025-04-01", {}, []),
        ("2025-04-01", {"targets_from_start": True}, ["2025-04-01"]),
        ("2025-04-01", {"targets_from": "2026-01-01"}, ["2026-01-01"]),
        ("2025-04-01", {"targets_from": "2026-01-15"}, ["2026-01-15"]),
        ("2025-04-01", {"targets_from": "2020-01-01"}, ["2025-04-01"]),
        ("2025-04-01", {"targets_from": "2026-02-01"}, []),
    ],
)
def test_an_import_follows_the_same_rule(http, starts_on, answer, dates):
    start(http, starts_on)
    sent = http.post("/imports", json={"rows": [{"subscription": "S-1", "targets": ["shop"]} | answer]})
    assert (change_dates(http), "targets_date" in sent.text) == (dates, not dates)
