"""Staff give a ticket another requester, also after the first one was removed or erased."""

import pytest

from services.support.tables import tickets
from tests.services.support.kit.basics import ANNA, STAFF, open_ticket
from tests.services.support.kit.participants import (
    CARLA,
    EVA,
    FIRST,
    FORM,
    RE,
    UGO,
    ZOE,
    api_settings,
    desk,
)
from tests.services.support.kit.tickets import TOKEN, ask

__all__ = ["api_settings", "desk"]

UGO_AS_CONTACT = {"account": "A-1", "addresses": ["u@demo.example", UGO], "name": "Ugo", "language": "en"}


@pytest.fixture
def joined(desk):
    """Anna has asked, and her colleague Ugo has written too."""
    desk.receive(ANNA, "It is slow", f"Cc: {UGO}, {CARLA}, {EVA}")
    desk.receive(UGO, RE, f"Cc: {ANNA}")
    return desk


def choose(desk, address, ticket=FIRST):
    return desk.http.post(f"/tickets/{ticket}/requester", json={"address": address})


def offered(desk):
    return [one["address"] for one in desk.show()["possible_requesters"]]


def describe(desk):
    shown = desk.show()
    return shown["contact"], shown["language"], shown["recipient"]["address"], shown["copies_to"]


@pytest.mark.parametrize("is_contact", [True, False])
@pytest.mark.parametrize("leave", [("DELETE", "/contacts/C-1"), ("POST", "/contacts/C-1/remove")])
def test_the_colleague_is_proposed_and_answered_after_the_requester_has_left(joined, leave, is_contact):
    if is_contact:
        joined.http.put("/contacts/C-7", json=UGO_AS_CONTACT).raise_for_status()
    joined.http.request(*leave).raise_for_status()
    assert (joined.show()["recipient"], offered(joined)) == (None, [UGO, FORM])
    assert [choose(joined, one).status_code for one in (ANNA, UGO.upper(), UGO)] == [422, 200, 200]
    assert describe(joined) == (("C-7", "en", UGO, []) if is_contact else (None, "fr", UGO, []))
    assert joined.answer() == {UGO}


def test_the_portal_shows_the_emails_of_a_requester_with_a_private_address(desk, monkeypatch):
    monkeypatch.setenv("GARANT_PORTAL_TOKEN", TOKEN)
    desk.receive(ANNA, "It is slow", f"Cc: {ZOE}")
    desk.receive(ZOE, RE)
    assert len(ask(desk, f"/{FIRST}").json()["emails"]) == 1
    desk.http.post("/contacts/C-1/remove").raise_for_status()
    choose(desk, ZOE).raise_for_status()
    assert desk.answer() == {ZOE}
    assert [one["is_ours"] for one in ask(desk, f"/{FIRST}").json()["emails"]] == [False, False, True]


@pytest.mark.parametrize("other", [UGO, FORM])
def test_a_change_can_be_taken_back(joined, other):
    before = describe(joined)
    choose(joined, other).raise_for_status()
    assert (describe(joined)[2], ANNA in describe(joined)[3]) == (other, True)
    choose(joined, ANNA).raise_for_status()
    assert describe(joined) == before == ("C-1", "it", ANNA, [UGO])


def test_the_ticket_remembers_who_opened_it(desk):
    ticket = open_ticket(desk.http, contact="C-1")
    desk.http.put("/contacts/C-7", json=UGO_AS_CONTACT).raise_for_status()
    for address in (FORM, UGO):
        choose(desk, address, ticket).raise_for_status()
    assert [(row.contact, row.first_contact) for row in desk.inbox.rows(tickets)] == [("C-7", "C-1")]


def test_a_web_forms_visitor_can_be_chosen_again(desk):
    desk.receive(FORM, "It is slow", f"Reply-To: {ZOE}")
    choose(desk, ANNA).raise_for_status()
    assert desk.answer() == {ANNA, ZOE}
    choose(desk, ZOE).raise_for_status()
    assert desk.answer() == {ZOE}


def test_neither_staff_nor_another_customers_people_can_be_chosen(joined):
    joined.post("/accounts/B-1/domains", domain="agency.example")
    for sender in (CARLA, EVA, STAFF):
        joined.receive(sender, RE, f"Cc: {ANNA}")
    assert offered(joined) == [UGO, FORM]
    assert {choose(joined, one).status_code for one in (CARLA, EVA, STAFF, ZOE)} == {422}


def test_an_erased_requester_does_not_come_back_by_writing_again(joined):
    choose(joined, UGO).raise_for_status()
    joined.post("/sender-erasures", address=UGO)
    joined.receive(UGO, RE)
    assert (joined.show()["recipient"], offered(joined)) == (None, [ANNA, FORM])
    assert choose(joined, UGO).status_code == 422


def test_it_is_the_new_requester_who_can_be_added_as_a_contact(joined):
    choose(joined, UGO).raise_for_status()
    assert joined.post(f"/tickets/{FIRST}/contact")["addresses"] == [UGO]
    assert describe(joined)[2] == UGO


@pytest.mark.parametrize(
    ("erased", "subject", "status"),
    [
        (["C-1"], None, "open"),
        (["C-7"], "Slow", "open"),
        (["C-1", "C-7"], None, "withdrawn"),
        (["C-7", "C-1"], None, "withdrawn"),
    ],
)
def test_an_erasure_ends_a_ticket_only_when_opener_and_requester_are_gone(desk, erased, subject, status):
    ticket = open_ticket(desk.http, contact="C-1", subject="Slow")
    desk.http.put("/contacts/C-7", json=UGO_AS_CONTACT).raise_for_status()
    choose(desk, UGO, ticket).raise_for_status()
    for contact in erased:
        desk.http.delete(f"/contacts/{contact}").raise_for_status()
    assert [(row.subject, row.status) for row in desk.inbox.rows(tickets)] == [(subject, status)]


def test_erasing_the_requester_leaves_the_ticket_open_for_an_opener_who_is_no_contact(desk):
    desk.post("/accounts/A-1/domains", domain=ZOE.partition("@")[2])
    desk.receive(ZOE, "It is slow")
    choose(desk, ANNA).raise_for_status()
    assert desk.http.delete("/contacts/C-1").json()["left_open"] == [FIRST]
