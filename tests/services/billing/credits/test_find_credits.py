"""Credits of all subscriptions, by what became of them, and the links that explain one to its customer."""

from __future__ import annotations

from typing import Any

import pytest
from fastapi.testclient import TestClient

from garant.money import parse_amount
from services.billing.credits.limits import CreditLimits
from tests.services.billing.kit.basics import ON_BOTH, Billing, credit

LOW = CreditLimits(parse_amount("50.00"), parse_amount("1000.00"), "Europe/Zurich")


@pytest.fixture
def http(http: TestClient) -> TestClient:
    """For somebody on the staff."""
    http.headers["Garant-Author"] = "beat"
    return http


def found(http: TestClient, **query: Any) -> list[str]:
    response = http.get("/credits", params=query)
    assert response.status_code == 200, response.text
    return [row["credit"] for row in response.json()]


@ON_BOTH
def test_credits_are_found_by_status_account_and_text_the_newest_first(
    billing: Billing, http: TestClient
) -> None:
    for subscription in ("S-1", "S-2"):
        billing.start(subscription, account=f"A-{subscription}")
    billing.book(credit("3.29", account="A-S-1"), LOW)
    billing.book(credit("60.00", subscription="S-2", account="A-S-2"), LOW)
    billing.book(credit("6.58", cause="outage", period="2026-01-02T00:00:00.000Z", account="A-S-1"), LOW)
    billing.settle("S-1/uptime/2025-11", "3.29")

    held, settled, outage = (
        *("S-2/uptime/2025-11", "S-1/uptime/2025-11"),
        "S-1/outage/2026-01-02T00:00:00.000Z",
    )
    assert found(http) == [outage, held, settled]
    assert {status: found(http, status=status) for status in ("held", "open", "deducted")} == {
        "held": [held],
        "open": [outage],
        "deducted": [settled],
    }
    assert found(http, account="A-S-2") == found(http, search="s-2/UP") == [held]
    assert found(http, search="_") == []

    address = {"name": "Zingg Gartenbau AG", "postal_code": "8000", "town": "Zürich"}
    assert http.put("/customers/A-S-2", json=address).status_code == 200
    assert found(http, search="gartenbau") == [held]
    names = [{"account": "A-S-2", "name": "Zingg Gartenbau AG"}]
    assert http.get("/customers", params={"account": ["A-S-1", "A-S-2"]}).json() == names
    assert http.get("/customers?search=gg g").json() == names
    assert http.get("/customers?search=A-S-2").json() == []

    first = http.get("/credits", params={"limit": 2})
    following = http.get(f"/credits{first.headers['Link'].split('>')[0][1:]}")
    assert [row["credit"] for row in following.json()] == [settled]


def test_a_credit_is_shown_with_who_released_and_settled_it(billing: Billing, http: TestClient) -> None:
    billing.start()
    billing.book(credit("60.00"), LOW)
    shown = http.get("/credits/S-1/uptime/2025-11").json()
    assert (shown["status"], shown["hold"]["limit"], shown["event"]["total"]) == ("held", "50.00", "60.00")

    billing.release()
    body = {"settlement": "PAY-1", "credit": shown["credit"], "amount": "60.00", "reason": "by transfer"}
    http.post("/subscriptions/S-1/settlements", json=body)
    shown = http.get("/credits/S-1%2Fuptime%2F2025-11").json()
    assert (shown["status"], shown["hold"]) == ("deducted", None)
    assert [(one["author"], one["amount"]) for one in shown["releases"]] == [("anna", "60.00")]
    assert [(one["kind"], one["author"]) for one in shown["entries"]] == [
        ("credit", None),
        ("settlement", "beat"),
    ]
    again = {"release": "R-9", "credit": shown["credit"], "author": "beat", "reason": "looked at it"}
    refused = http.post("/subscriptions/S-1/releases", json=again)
    assert "anna released it at 2026-01-15T12:00:00.000Z" in refused.json()["detail"]
    assert http.get("/credits/S-1/uptime/2020-01").status_code == 404


@ON_BOTH
def test_a_link_leads_to_its_credit_until_it_is_switched_off(billing: Billing, http: TestClient) -> None:
    billing.start()
    billing.book(credit("3.29"))
    address = "/credits/S-1/uptime/2025-11"
    link = http.put(f"{address}/link").json()
    assert http.put(f"{address}/link").json() == link
    assert (link["credit"], link["author"]) == ("S-1/uptime/2025-11", "beat")
    assert http.get(f"/credit-links/{link['number']}").json() == http.get(address).json()["link"] == link

    assert http.delete(f"{address}/link").status_code == 204
    assert http.get(f"/credit-links/{link['number']}").status_code == 404
    assert http.get(address).json()["link"] is None
    assert http.put(f"{address}/link").json()["number"] > link["number"]
    assert http.put("/credits/S-1/uptime/2020-01/link").status_code == 404
