"""Contacts and their addresses: an address belongs to one person, and a contact to one account."""

from __future__ import annotations

import httpx2 as httpx
import pytest
from sqlalchemy import Engine

from garant.client.support.contacts import Contact
from garant.errors import Conflict, NotFound
from services.support.people.contacts.contacts import (
    find_by_address,
    get_contact,
    list_contacts,
    list_notified_contacts,
    put_contact,
)
from shared.database import write_transaction
from tests.kit.databases import SetClock
from tests.services.support.kit.basics import ANNA, PERSON, add_customers

CLOCK = SetClock()


def test_a_contact_put_again_is_replaced_addresses_and_all(engine: Engine) -> None:
    anna = Contact("C-1", "A-1", ("Anna@Demo.example", "a.rossi@demo.example"), "Anna", "it", True, "S-1")
    replaced = Contact("C-1", "A-1", ("new@demo.example",), "Anna R.", "de", notifications=False)
    with write_transaction(engine) as connection:
        assert put_contact(connection, anna, CLOCK)
        addresses = get_contact(connection, "C-1").addresses
        assert addresses == ("anna@demo.example", "a.rossi@demo.example")
        assert list_notified_contacts(connection, "A-1") != []
        assert not put_contact(connection, replaced, CLOCK)
        assert get_contact(connection, "C-1") == replaced
        assert find_by_address(connection, "NEW@demo.example") == replaced
        assert find_by_address(connection, "anna@demo.example") is None
        assert list_notified_contacts(connection, "A-1") == []
        assert list_contacts(connection, "A-1") == [replaced]
        assert list_contacts(connection, "B-1") == []


def test_an_address_stays_its_owners_and_a_contact_its_accounts(engine: Engine) -> None:
    add_customers(engine, CLOCK)
    with pytest.raises(Conflict, match="C-1"), write_transaction(engine) as connection:
        put_contact(connection, Contact("C-9", "A-1", (ANNA.upper(),), "", "fr"), CLOCK)
    with pytest.raises(Conflict, match="A-1"), write_transaction(engine) as connection:
        put_contact(connection, Contact("C-1", "B-1", (), "", "fr"), CLOCK)
    with pytest.raises(NotFound), write_transaction(engine) as connection:
        get_contact(connection, "C-9")


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("addresses", ["no address"]),
        ("addresses", ["a@b.example\r\nBcc: x@y.example"]),
        ("name", "Anna\nBcc: x"),
        ("language", "xx"),
    ],
)
def test_an_invalid_contact_is_refused(http: httpx.Client, field: str, value: object) -> None:
    assert http.put("/contacts/C-3", json={**PERSON, field: value}).status_code == 422
    assert http.get("/contacts").json() == []


def test_the_api_puts_shows_and_lists_contacts(http: httpx.Client) -> None:
    assert [http.put("/contacts/C-1", json=PERSON).status_code for _ in range(2)] == [201, 200]
    other = {**PERSON, "addresses": ["b@example.ch"], "notifications": False}
    shown = http.put("/contacts/C-2", json=other).json()
    assert shown == {**other, "contact": "C-2", "subscription": None, "incident_emails": True}
    assert http.get("/contacts/C-2").json() == shown
    assert [one["contact"] for one in http.get("/contacts", params={"account": "A-1"}).json()] == [
        "C-1",
        "C-2",
    ]
    assert http.put("/contacts/C-3", json=PERSON).status_code == 409
    assert http.get("/contacts/C-9").status_code == 404


def test_who_has_left_is_removed_and_the_address_is_free_again(http: httpx.Client) -> None:
    http.put("/contacts/C-1", json=PERSON)
    assert http.post("/contacts/C-1/remove").status_code == 204
    assert http.get("/contacts").json() == []
    assert http.post("/contacts/C-1/remove").status_code == 404

    assert http.put("/contacts/C-2", json=PERSON).status_code == 201
    assert http.put("/contacts/C-1", json={**PERSON, "addresses": []}).status_code == 200  # came back
    assert [one["addresses"] for one in http.get("/contacts").json()] == [[], PERSON["addresses"]]


def test_customers_are_found_by_what_one_remembers(http: httpx.Client, engine: Engine) -> None:
    add_customers(engine, CLOCK)
    http.put(
        "/contacts/C-7", json={**PERSON, "account": "Z-1", "name": "Zoë Ünal", "addresses": ["z@z.example"]}
    )
    http.post("/tickets", json={"account": "Z-1", "severity": "down"})

    everybody = http.get("/accounts").json()
    assert [one["account"] for one in everybody] == sorted(one["account"] for one in everybody)
    assert everybody[-1] == {
        "account": "Z-1",
        "contacts": ["Zoë Ünal"],
        "subscriptions": [],
        "open_tickets": 1,
    }
    for text in ("z-1", "zoë", "Z@Z.EX"):
        assert http.get("/accounts", params={"search": text}).json() == everybody[-1:], text
    by_subscription = http.get("/accounts", params={"search": "s-1"}).json()
    assert all("S-1" in one["subscriptions"] for one in by_subscription)
    assert by_subscription
    assert http.get("/accounts", params={"search": "%"}).json() == []
    assert http.get("/accounts", params={"search": "%", "also": ["A-1"]}).json() == everybody[:1]
    assert http.get("/accounts", params={"limit": 1}).links["next"]["url"] == "?limit=1&after=A-1"
