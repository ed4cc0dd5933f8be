"""The country of a customer decides the VAT, so it must be one."""

from __future__ import annotations

from fastapi.testclient import TestClient

from tests.services.billing.kit.basics import Billing
from tests.services.billing.kit.seller import move_to


def test_a_code_that_is_no_country_is_refused_but_a_stored_one_opens(
    billing: Billing, http: TestClient
) -> None:
    move_to(billing, "SW")
    stored = http.get("/customers/A-1").json()
    assert stored["country"] == "SW"
    refused = http.put("/customers/A-1", json=stored)
    assert (refused.status_code, refused.json()["detail"][0]["loc"]) == (422, ["body", "country"])
    assert http.put("/customers/A-1", json=stored | {"country": "CH"}).json()["country"] == "CH"
