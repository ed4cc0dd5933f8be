"""What the server makes of the field in which staff choose by name, against a real billing."""

from __future__ import annotations

import re
from html import unescape

from fastapi.testclient import TestClient

from garant.client import BILLING
from services.console.staff.picker import Picker
from tests.services.billing.kit.customer_imports import id_of
from tests.services.console.kit.console import form_token
from tests.services.console.kit.picker import console

__all__ = ["console"]


def read_field(page: str) -> tuple[list[str], list[str]]:
    """The names that are chosen, and those that are offered."""
    chosen = re.findall(r'class="chip" data-id="[^"]+"><span>(.*?)</span><svg', page)
    offered = re.findall(r'role="option" data-id="[^"]+">(.*?)</p>', page)
    return tuple([unescape(re.sub("<.*?>", "", one)) for one in found] for found in (chosen, offered))


def test_typed_text_counts_only_where_it_names_one_subscription(console: TestClient) -> None:
    sent = {"form": form_token(console.get("/credits/goodwill").text), "amount": "5", "reason": "Sorry"}
    mueller, twins = ["Bäckerei Müller AG"], ["Twin SA · S-5", "Twin SA · Nyon"]
    for typed, is_refused, chosen, offered in [
        ("baeckerei mueller ag", False, mueller, []),
        ("Müller", False, mueller, []),
        ("S-10 S-2,S-10", False, [*mueller, "Acme · Shop"], []),
        ("Acme · Blog; S-4", False, ["Acme · Blog", "Twin SA · Nyon"], []),
        ("Smith, Jones", False, ["Smith, Jones"], []),
        ("Müller, Acme", True, mueller, ["Acme · Blog", "Acme · Shop"]),
        ("Twin SA", True, [], twins),
        ("nova", True, [], ["Nova · Shop (nova)", "Nova · Shop (nova-2)"]),
        ("nova-2", False, ["Nova · Shop (nova-2)"], []),
        ("Client 1", True, [], ["Client 10"]),
        ("S-1", True, [], mueller),
        ("<b>\0%", True, [], []),
        (",", True, [], []),
    ]:
        page = console.post("/credits/goodwill", data=sent | {"subscriptions": typed})
        assert ("field-subscriptions-error" in page.text) == is_refused, typed
        assert read_field(page.text) == (chosen, offered), typed


def test_a_link_fills_in_names_and_the_search_finds_words(console: TestClient) -> None:
    page = console.get("/credits/goodwill?subscriptions=S-2+S-4+S-5+gone").text
    assert read_field(page) == (["Acme · Shop", "Twin SA · Nyon", "Twin SA · S-5", "gone"], [])
    assert "Müller" not in page
    assert read_field(console.get("/customers/names/subscriptions?q=shop+acme").text)[1] == ["Acme · Shop"]
    assert "unavailable" in console.get("/customers/names/targets?q=shop").text
    assert console.get("/customers/names/other").status_code == 404


def test_a_customer_is_named_by_company_account_or_person(console: TestClient) -> None:
    for typed, chosen, offered in [
        ("acme", ["Acme"], []),
        ("eva@example.com", ["Acme"], []),
        ("Casa", [], ["Acme"]),  # a part of a person's name
        ("Twin", [], ["Twin SA c", "Twin SA d"]),
        ("Client 1", [], ["Client 10"]),
    ]:
        assert read_field(console.get("/activity", params={"customer": typed}).text) == (chosen, offered)


def test_nobody_invents_an_id_and_no_form_starts_two_subscriptions(console: TestClient) -> None:
    new = "/customers/subscriptions/new"
    sent = {"form": form_token(console.get(new).text), "price": "1200", "currency": "CHF", "term": "year"}
    sent |= {"starts_on": "2025-01-01", "deployment": "on-premises", "language": "en"}

    def send(**fields: str) -> str:
        return console.post(new, data=sent | fields).text

    def list_ids(account: str) -> list[str]:
        return [one["subscription"] for one in BILLING.get("/subscriptions", account=account)]

    assert "field-name-error" in send(key="form-0")
    assert send(key="form-1", name="Café Zürich") == send(key="form-1", name="Café Zürich") == ""
    assert BILLING.get(f"/customers/{(cafe := id_of('Café Zürich'))}")["name"] == "Café Zürich"
    assert "Café Zürich is a customer already" in send(key="form-2", name="café zürich", price="5")
    assert list_ids(cafe) == [cafe]

    page = send(key="form-3", name="ACME")
    assert 'name="proposed" value="b-2"' in page
    for _ in range(2):
        assert send(key="form-3", name="ACME", join="b", proposed="b-2") == ""
    assert list_ids("b") == ["S-2", "S-3", "b-2"]
    assert send(key="form-4", name="ACME", account="other") == ""
    assert list_ids("other") == ["other"]


def test_no_id_is_looked_up_twice_even_if_it_has_no_name() -> None:
    fetched = []

    class OnlyShop(Picker):
        def _search(self, _text):
            return {}

        def _fetch(self, ids):
            fetched.append(ids)
            self._names["shop"] = "Online store"

    picker = OnlyShop(None)
    assert picker.read_names(iter(["shop", "gone", "shop"])) == {"shop": "Online store", "gone": "gone"}
    assert picker.read_names(["gone"]) == {"gone": "gone"}
    assert fetched == [["shop", "gone"]]
