"""What the console's forms ask billing before they record something: taken ids, and the VAT of a country."""

from __future__ import annotations

from pathlib import Path

import yaml
from fastapi.testclient import TestClient

from services.billing.api import build_api
from tests.cli.kit.commands import TOKEN
from tests.services.billing.kit.basics import ON_BOTH, Billing, start
from tests.services.billing.kit.invoice_kinds import SELLER
from tests.services.billing.kit.seller import client, rules_with_seller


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


def test_a_stored_seller_has_vat_too(billing: Billing) -> None:
    http = client(billing)
    http.put("/seller", json=yaml.safe_load(SELLER)).raise_for_status()
    assert http.get("/vat?country=CH").json() == {"percent": "8.1"}


@ON_BOTH
def test_subscriptions_are_found_and_named_by_their_customers(http: TestClient) -> None:
    for id, account in (("S-1", "long"), ("S-2", "long"), ("S-3", "short"), ("S-4", "nameless")):
        start(http, id, account=account)
    http.put("/customers/long", json={"name": "Müller & Söhne"})
    http.put("/customers/short", json={"name": "Müller"})
    http.put("/subscriptions/S-2/product", json={"product": "Shop"})

    def find(query: str) -> list[tuple[str, str, bool]]:
        rows = http.get(f"/subscription-names?{query}").json()
        return [(row["subscription"], row["customer"], row["has_siblings"]) for row in rows]

    assert find("search=mueller")[:2] == [("S-3", "Müller", False), ("S-1", "Müller & Söhne", True)]
    assert find("search=shop+muller") == [("S-2", "Müller & Söhne", True)]
    assert find("subscription=S-4&subscription=S-9") == [("S-4", "nameless", False)]
