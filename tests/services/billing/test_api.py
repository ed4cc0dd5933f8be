"""Billing's HTTP API."""

from __future__ import annotations

import json
from typing import Any

import pytest
from fastapi.testclient import TestClient
from msgspec import structs

from garant.events.restatements import FIRST_RESTATED_INDEX
from garant.money import Amount
from services.billing.credits.holds.store import store_closed_months
from services.billing.settings import BillingSettings
from shared.settings import SettingsInvalid
from tests.services.billing.kit.basics import ADDRESS, ON_BOTH, STARTED, Billing, credit, month_closed, start


def issue(http: TestClient, **request: Any) -> Any:
    """Gives each account an address, and asks for invoices."""
    for account in {one["account"] for one in http.get("/subscriptions").json()}:
        http.put(f"/customers/{account}", json={"name": account, **ADDRESS}).raise_for_status()
    return http.post("/invoices", **request)


def test_every_route_but_health_requires_the_token(http: TestClient) -> None:
    paths = http.get("/openapi.json").json()["paths"]
    refused = []
    for path, methods in paths.items():
        for method in methods:
            response = http.request(method, path, headers={"Authorization": "Bearer wrong"})
            if path in ("/live", "/ready", "/metrics", "/conditions"):
                assert response.status_code == 200
            else:
                assert response.status_code == 401, path
                token = "GARANT_PORTAL_TOKEN" if path.startswith("/portal/") else "GARANT_BILLING_TOKEN"
                assert token in response.json()["detail"]
                refused.append(path)
    assert len(refused) >= 18


# Subscriptions


def test_a_start_that_is_repeated_changes_nothing_and_another_with_its_id_is_a_conflict(
    http: TestClient,
) -> None:
    responses = [
        http.post("/subscriptions", json=body) for body in (STARTED, STARTED, {**STARTED, "price": "1.00"})
    ]
    assert [response.status_code for response in responses] == [201, 200, 409]
    assert responses[0].json() == responses[1].json() == {**STARTED, "ends_on": None, "coming": []}
    assert http.get("/subscriptions").json() == [responses[0].json()]


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("price", 1200.0),
        ("price", "1200.005"),
        ("price", "-1.00"),
        ("price", "\u0661\u0662\u0660\u0660"),  # 1200 in Arabic digits
        ("term", "week"),
        ("starts_on", "01.01.2025"),
        ("starts_on", "9999-06-01"),
        ("language", "rm"),
        ("currency", "chf"),
        ("subscription", "S/1"),
        ("targets", ["T-1", "T-1"]),
        ("prize", "1200.00"),
    ],
)
def test_a_wrong_or_unknown_field_is_named(http: TestClient, field: str, value: object) -> None:
    response = http.post("/subscriptions", json={**STARTED, field: value})
    assert response.status_code == 422
    assert response.json()["detail"][0]["loc"][:2] == ["body", field]
    assert http.get("/subscriptions").json() == []


def test_a_subscription_is_changed_once_for_each_idempotency_key(http: TestClient) -> None:
    start(http)
    path, change = "/subscriptions/S-1/changes", {"effective_on": "2026-01-01", "price": "900.00"}
    for status in (201, 200):
        response = http.post(path, json=change, headers={"Idempotency-Key": "K-1"})
        assert (response.status_code, response.json()["price"]) == (status, "900.00")
    assert http.get("/subscriptions/S-1", params={"on": "2025-12-31"}).json()["price"] == "1200.00"
    other = {**change, "price": "800.00"}
    assert http.post(path, json=other, headers={"Idempotency-Key": "K-1"}).status_code == 409
    assert [http.post(path, json=one).status_code for one in (other, other, change)] == [201, 200, 201]
    assert http.post(path, json={"effective_on": "2026-01-01"}).status_code == 422


def test_a_repeated_key_undoes_no_later_change(http: TestClient) -> None:
    """Not even where the first request with the key changed nothing."""
    start(http)
    keys = [{"Idempotency-Key": f"K-{number}"} for number in range(3)]
    end, changes = "/subscriptions/S-1/cancellation", "/subscriptions/S-1/changes"
    lower, lowest = ({"effective_on": "2026-01-01", "price": price} for price in ("900.00", "800.00"))
    http.delete(end, headers=keys[0])
    http.post(end, json={"ends_on": "2026-06-01"})
    assert http.delete(end, headers=keys[0]).json()["ends_on"] == "2026-06-01"
    for key in keys[1:]:
        http.post(changes, json=lower, headers=key)
    http.post(changes, json=lowest)
    assert http.post(changes, json=lower, headers=keys[2]).json()["price"] == "800.00"


def test_a_cancellation_can_be_withdrawn(http: TestClient) -> None:
    start(http)
    issue(http, json={"through": "2026-01-01"})
    too_early = http.post("/subscriptions/S-1/cancellation", json={"ends_on": "2024-12-31"})
    assert (too_early.status_code, "before it starts" in too_early.json()["detail"]) == (422, True)
    ended = http.post("/subscriptions/S-1/cancellation", json={"ends_on": "2025-12-31"})
    assert (ended.status_code, ended.json()["ends_on"]) == (201, "2025-12-31")
    assert [one["number"] for one in http.get("/unsettled").json()["invoices_after_end"]] == ["2026-000002"]
    assert http.get("/subscriptions/S-1/next-invoice").json() is None
    for _ in range(2):
        response = http.delete("/subscriptions/S-1/cancellation")
        assert (response.status_code, response.json()["ends_on"]) == (200, None)
    assert http.get("/unsettled").json()["invoices_after_end"] == []
    assert http.get("/subscriptions/S-1/next-invoice").json()["term_start"] == "2027-01-01"


# Invoices


def test_a_credit_is_on_the_draft_then_on_the_invoice_and_open_again_when_that_is_voided(
    billing: Billing, http: TestClient
) -> None:
    start(http)
    billing.book(credit("33.27"))
    draft = http.get("/subscriptions/S-1/next-invoice").json()
    assert (draft["total"], draft["lines"][1]["credit"]) == ("1166.73", "S-1/uptime/2025-11")
    assert issue(http, json={"through": "2025-01-01"}).json()["issued"] == ["2026-000001"]
    invoice = http.get("/invoices/2026-000001").json()
    assert {name: invoice[name] for name in draft} == draft
    assert http.get("/invoices?subscription=S-1").json() == http.get("/invoices").json() == [invoice]
    assert [row["kind"] for row in http.get("/subscriptions/S-1/ledger").json()] == ["credit", "deduction"]
    voided = http.post("/invoices/2026-000001/void", json={"reason": "wrong address"})
    assert voided.json() == {"voided": "2026-000001", "replaced_by": None}
    (balance,) = http.get("/subscriptions/S-1/credits").json()
    assert (balance["granted"], balance["used"], balance["open"]) == ("33.27", "0.00", "33.27")


def test_a_draft_says_what_it_waits_for_and_more_than_two_terms_need_approval(http: TestClient) -> None:
    start(http, starts_on="2018-03-15")
    start(http, "S-2", starts_on="2018-03-15", invoice_from="2026-02-01")
    other_date = {**STARTED, "subscription": "S-2", "starts_on": "2018-03-15", "invoice_from": "2027-01-01"}
    assert http.post("/subscriptions", json=other_date).status_code == 409
    start(http, "S-3", term="month", starts_on="2025-12-15")
    many, one = http.get("/drafts").json()
    assert (many["subscription"], many["uninvoiced_terms"], many["needs_approval"]) == ("S-1", 8, True)
    assert (one["subscription"], one["term_start"], one["needs_approval"]) == ("S-3", "2025-12-15", False)
    assert (one["waits_for_month"], one["issue_at"]) == (None, "2025-12-15T23:00:00.000Z")
    issued = issue(http, json={"through": "2026-01-15"}).json()
    assert (len(issued["issued"]), issued["waiting"]) == (2, ["S-1"])
    http.put("/subscriptions/S-1/invoice-from", json={"invoice_from": "2026-03-01"})
    assert http.get("/drafts").json() == []


def test_invoices_are_found_by_account_date_total_and_validity(http: TestClient) -> None:
    start(http)
    start(http, "S-2", account="A-2", price="99.00")
    issue(http, json={"through": "2025-01-01"})
    http.post("/invoices/2026-000001/void", json={"reason": "wrong address", "replace": True})
    for query, numbers in (
        ({"account": "A-2"}, [2]),
        ({"subscription": "S-1"}, [1, 3]),
        ({"account": "A-1", "voided": "false"}, [3]),
        ({"voided": "true"}, [1]),
        ({"total": "99.00"}, [2]),
        ({"issued_from": "2026-01-15", "issued_through": "2026-01-15", "after": "2026-000002"}, [3]),
        ({"issued_from": "2026-01-16"}, []),
        ({"issued_through": "2026-01-14"}, []),
    ):
        invoices = http.get("/invoices", params=query).json()
        assert [one["number"] for one in invoices] == [f"2026-{number:06}" for number in numbers], query
    assert http.get("/invoices", params={"acount": "A-2"}).status_code == 422


def test_invoices_are_issued_at_most_two_years_ahead(http: TestClient) -> None:
    start(http)
    refused = issue(http, json={"through": "2028-01-16"})
    assert (refused.status_code, "24 months ahead" in refused.json()["detail"]) == (422, True)
    assert len(issue(http, json={"through": "2028-01-15"}).json()["issued"]) == 4


# Credits


def test_a_held_credit_is_listed_and_released(billing: Billing, http: TestClient) -> None:
    start(http, price="50000.00")
    billing.book(credit("20000.00"))
    assert http.get("/held").json() == [
        {
            "account": "A-1",
            "subscription": "S-1",
            "credit": "S-1/uptime/2025-11",
            "amount": "20000.00",
            "currency": "CHF",
            "because": "account-day",
            "limit": "10000.00",
            "granted": "0.00",
            "day": "2026-01-15",
            "held_at": "2026-01-15T12:00:00.000Z",
            "review": None,
        }
    ]
    (balance,) = http.get("/subscriptions/S-1/credits").json()
    assert (balance["open"], balance["held"], balance["incomplete"]) == ("20000.00", True, False)
    draft = http.get("/subscriptions/S-1/next-invoice").json()
    assert (draft["total"], draft["held"], draft["carried_over"]) == ("50000.00", "20000.00", "0.00")
    path = "/subscriptions/S-1/releases"
    body = {"release": "R-1", "credit": balance["credit"], "author": "anna", "reason": "looked at it"}
    for wrong, status in (
        ({"amount": "1.00"}, 422),
        ({"author": " "}, 422),
        ({"reason": ""}, 422),
        ({"credit": "S-1/uptime/1999-01"}, 404),
        ({"held": "20000.00"}, 422),
    ):
        assert http.post(path, json={**body, **wrong}).status_code == status, wrong
    for _ in range(2):
        response = http.post(path, json={**body, "amount": "20000.00"})
        assert (response.status_code, response.json()[0]["held"]) == (200, False)
    assert http.post(path, json={**body, "release": "R-2"}).status_code == 422
    assert http.get("/held").json() == []
    assert http.get("/subscriptions/S-1/next-invoice").json()["total"] == "30000.00"


def test_a_conflicting_credit_is_listed_until_it_is_resolved(billing: Billing, http: TestClient) -> None:
    billing.book(credit("33.27"))
    billing.book(credit("99.00"))
    (unsettled,) = http.get("/unsettled").json()["credits"]
    assert (unsettled["amount"], unsettled["reason"]) == ("33.27", "unknown-subscription")
    (conflicting,) = http.get("/quarantine").json()
    assert (conflicting["amount"], conflicting["times_seen"]) == ("99.00", 1)
    assert json.loads(conflicting["record"])["amount"] == "99.00"
    body = {"resolution": "told the operators"}
    assert http.post(f"/quarantine/{2**63}/resolution", json=body).status_code == 422
    assert http.post(f"/quarantine/{conflicting['id']}/resolution", json=body).status_code == 204
    assert http.get("/quarantine").json() == []


# Lists


def read_pages(http: TestClient, path: str, **query: Any) -> list[Any]:
    """The pages of a list, each found by the link in the one before."""
    response = http.get(path, params=query)
    pages = [response.json()]
    while "next" in response.links:
        response = http.get(str(response.url.join(response.links["next"]["url"])))
        pages.append(response.json())
    return pages


@ON_BOTH
def test_lists_come_in_pages_that_do_not_shift_while_they_grow(billing: Billing, http: TestClient) -> None:
    for number in range(1, 6):
        start(http, f"S-{number}", account=f"A-{number % 2}")
        for amount in ("20000.00", "9.00"):
            billing.book(credit(amount, subscription=f"S-{number}", at=(0, number, 0)))
    issue(http, json={"through": "2025-01-01"})
    first = http.get("/invoices", params={"limit": 3})
    issue(http, json={"through": "2026-01-01"})
    rest = http.get(str(first.url.join(first.links["next"]["url"]))).json()
    assert [one["number"] for one in first.json() + rest] == [f"2026-{number:06}" for number in range(1, 7)]
    for path in ("/subscriptions", "/quarantine", "/held", "/unsettled"):
        (whole,) = read_pages(http, path)
        pages = read_pages(http, path, limit=2)
        if isinstance(whole, dict):
            whole, pages = whole["credits"], [page["credits"] for page in pages]
        assert [len(page) for page in pages] == [2, 2, 1], path
        assert [row for page in pages for row in page] == whole
    assert http.get("/invoices", params={"limit": 1_001}).status_code == 422


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("GET", "/subscriptions/S-9", None),
        ("GET", "/subscriptions/S-9/next-invoice", None),
        ("GET", "/subscriptions/S-9/credits", None),
        ("GET", "/subscriptions/S-9/ledger", None),
        ("GET", "/subscriptions/S-9/quota-warnings", None),
        ("GET", "/subscriptions?account=A-9", None),
        ("GET", "/invoices?account=A-9", None),
        ("GET", "/invoices?subscription=S-9", None),
        ("DELETE", "/subscriptions/S-9/cancellation", None),
        ("POST", "/subscriptions/S-9/changes", {"effective_on": "2026-01-01", "price": "1.00"}),
        ("POST", "/subscriptions/S-9/cancellation", {"ends_on": "2026-01-01"}),
        ("GET", "/invoices/2026-000009", None),
        ("GET", "/invoices/2026-000009/pdf", None),
        ("POST", "/invoices/2026-000009/void", {"reason": "no such one"}),
        ("POST", "/quarantine/9/resolution", {"resolution": "no such one"}),
    ],
)
def test_what_does_not_exist_is_a_404_that_says_where_to_look(
    http: TestClient, method: str, path: str, body: dict[str, Any] | None
) -> None:
    response = http.request(method, path, json=body)
    assert response.status_code == 404
    assert "see `garant " in response.json()["detail"]


def test_an_unknown_zone_is_refused() -> None:
    with pytest.raises(SettingsInvalid, match=r"^GARANT_BILLING_ZONE: .*Europe/Zurich"):
        BillingSettings(zone="Europe/Zuerich")


# What staff see and do in the console


def test_subscriptions_say_who_changed_them_and_refuse_a_change_by_who_has_not_seen_that(
    http: TestClient,
) -> None:
    start(http)
    (started,) = http.get("/subscription-events", params={"account": "A-1"}).json()
    assert started["author"] is None
    assert started["event"]["price"] == "1200.00"

    bruno, path = {"Garant-Author": "bruno"}, "/subscriptions/S-1/changes"
    raise_price = {"effective_on": "2026-02-01", "price": "1500.00", "last_event": started["sequence"]}
    assert http.post(path, json=raise_price, headers=bruno).json()["coming"] == [
        {"effective_on": "2026-02-01", "deployment": "cloud", "targets": ["T-1"], "price": "1500.00"}
    ]
    cancel = {"ends_on": "2026-03-01", "last_event": started["sequence"]}
    assert http.post("/subscriptions/S-1/cancellation", json=cancel).status_code == 409
    events = http.get("/subscription-events", params={"account": "A-1", "subscription": "S-1"}).json()
    assert [(one["event"]["type"], one["author"]) for one in events] == [
        ("SubscriptionStarted", None),
        ("SubscriptionChanged", "bruno"),
    ]


def test_months_have_their_latest_uptime(http: TestClient, billing: Billing) -> None:
    first = month_closed("2025-11")
    restated = structs.replace(first, revision=2, down_ms=1, uptime_percent="0.000", met=False)
    for closed in (first, restated, first):  # a repeat comes after a crash
        store_closed_months(billing.engine, [closed], "sla.credits/0", 0)
    store_closed_months(billing.engine, [month_closed("2025-10")], "sla.credits/0", 0)

    (month,) = http.get("/months", params={"account": "A-1", "since": "2025-11-20"}).json()
    assert (month["month"], month["revision"], month["met"]) == ("2025-11", 2, False)
    assert (month["uptime_percent"], month["down_ms"], month["measured_ms"]) == ("0.000", 1, 1)


def test_drafts_of_coming_terms_come_in_the_order_of_their_dates(http: TestClient) -> None:
    for number, (day, account) in enumerate((("02-01", "A-1"), ("01-20", "A-2"), ("03-01", "A-1"))):
        start(http, f"S-{number}", starts_on=f"2026-{day}", account=account)
    assert http.get("/drafts").json() == []

    first = http.get("/drafts", params={"through": "2026-02-01", "limit": 1})
    (draft,) = first.json()
    assert (draft["subscription"], draft["uninvoiced_terms"], draft["account"]) == ("S-1", 0, "A-2")
    (following,) = http.get(f"/drafts{first.links['next']['url']}").json()
    assert following["subscription"] == "S-0"
    own = http.get("/drafts", params={"through": "2026-12-31", "account": "A-1"}).json()
    assert [one["subscription"] for one in own] == ["S-0", "S-2"]


def test_invoices_are_searched_newest_first_and_say_who_voided_them(http: TestClient) -> None:
    start(http)
    start(http, "S_1", account="A-2")
    issue(http, json={"through": "2025-01-01"}, headers={"Garant-Author": "bruno"})
    void = {"reason": "wrong address", "replace": True}
    http.post("/invoices/2026-000001/void", json=void, headers={"Garant-Author": "anna"})

    newest = http.get("/invoices", params={"newest_first": True, "limit": 2})
    assert [one["number"] for one in newest.json()] == ["2026-000003", "2026-000002"]
    (oldest,) = http.get(f"/invoices{newest.links['next']['url']}").json()
    assert (oldest["author"], oldest["voided_by"], oldest["replaced_by"]) == ("bruno", "anna", "2026-000003")
    for text, numbers in {"s_1": ["2026-000002"], "a-1": ["2026-000001", "2026-000003"], "%": []}.items():
        assert [one["number"] for one in http.get("/invoices", params={"search": text}).json()] == numbers


@ON_BOTH
def test_a_restated_credit_is_held_until_its_total_is_booked(http: TestClient, billing: Billing) -> None:
    start(http)
    first = credit("10.00")
    billing.book(first)
    position = structs.replace(first.journal, index=FIRST_RESTATED_INDEX)
    restated = structs.replace(first, revision=0, amount=Amount(0), total=Amount(400), journal=position)
    assert billing.book(restated) == "quarantined"
    assert [one["review"] for one in http.get("/held").json()] == ["restated"]
    [waiting] = http.get("/quarantine").json()
    assert "its total is CHF 4.00, and the ledger has 10.00" in waiting["reason"]
    path, body = f"/quarantine/{waiting['id']}/resolution", {"resolution": "agreed", "book": True}
    assert [http.post(path, json=body).status_code for _ in range(2)] == [204, 404]
    assert billing.book(restated) == "repeat"
    assert [(one["open"], one["held"]) for one in http.get("/subscriptions/S-1/credits").json()] == [
        ("4.00", False)
    ]

    assert billing.book(structs.replace(first, credit="S-1/uptime/other")) == "quarantined"
    [waiting] = http.get("/quarantine").json()
    assert "not a restated credit" in http.post(f"/quarantine/{waiting['id']}/resolution", json=body).text
