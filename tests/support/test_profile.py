"""The vendor's profile, and how it shows in emails."""

from __future__ import annotations

import httpx2 as httpx


def test_a_change_leaves_other_fields_alone_and_an_empty_value_unsets(http: httpx.Client) -> None:
    assert set(http.get("/profile").json().values()) == {""}
    http.patch("/profile", json={"company": " Acme\u00a0GmbH ", "product": "Cloud", "colour": "#0A5"})
    http.patch("/profile", json={"product": "", "country": "de", "currency": "eur", "zone": "Europe/Berlin"})
    for field in ("company", "colour", "language", "country", "currency", "zone"):
        assert http.patch("/profile", json={field: "no\x00ne", "product": "Lost"}).status_code == 422
    values = [one for one in http.get("/profile").json().values() if one]
    assert values == ["Acme GmbH", "#00aa55", "DE", "EUR", "Europe/Berlin"]
