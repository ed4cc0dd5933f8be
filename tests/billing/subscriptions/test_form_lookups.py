"""What the console's forms ask billing before they record something: taken ids, and the VAT of a country."""

from __future__ import annotations

from pathlib import Path

import yaml
from fastapi.testclient import TestClient

from services.billing.api import build_api
from tests.billing.helper import ON_BOTH, Billing
from tests.billing.invoice_kinds import SELLER
from tests.billing.seller import rules_with_seller
from tests.billing.test_api import start
from tests.commands.helper import TOKEN


@ON_BOTH
def test_an_id_is_taken_in_whatever_case(http: TestClient) -> None:
    start(http, "Shop", account="Alpine")
    http.put(
        "/customers/only-address", json={"name": "A", "postal_code": "1", "town": "B"}
    ).raise_for_status()
    assert http.get("/taken-ids?account=alpinE&subscription=SHOP").json() == {
        "accounts": ["Alpine"],
        "subscriptions": [{"subscription": "Shop", "account": "Alpine"}],
    }
    assert http.get("/taken-ids?account=Only-Address").json()["accounts"] == ["only-address"]
    assert http.get("/taken-ids?account=alp&subscription=sho").json() == {"accounts": [], "subscriptions": []}


def test_the_country_decides_the_vat(billing: Billing, http: TestClient, tmp_path: Path) -> None:
    assert http.get("/vat?country=CH").json() == {"percent": None}
    api = build_api(billing.engine, rules_with_seller(tmp_path), TOKEN, billing.clock, list, list)
    selling = TestClient(api, headers={"Authorization": f"Bearer {TOKEN}"})
    rates = [selling.get(f"/vat?country={one}").json()["percent"] for one in ("CH", "LI", "SC")]
    assert rates == ["8.1", "8.1", "0"]


def test_a_stored_seller_has_vat_too(http: TestClient) -> None:
    http.put("/seller", json=yaml.safe_load(SELLER)).raise_for_status()
    assert http.get("/vat?country=CH").json() == {"percent": "8.1"}
