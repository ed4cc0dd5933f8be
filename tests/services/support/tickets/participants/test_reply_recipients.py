"""A reply goes to those who got the email that it answers, and never to somebody who was erased."""

import pytest

from services.support.mail.reading.parse_email import parse_email
from services.support.tables import outgoing_emails
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS, STAFF, set_deadline
from tests.services.support.kit.participants import (
    EVA,
    FIRST,
    FORM,
    RE,
    UGO,
    ZOE,
    api_settings,
    desk,
)

__all__ = ["api_settings", "desk"]

pytestmark = pytest.mark.parametrize("database", ["sqlite"], indirect=True)


@pytest.fixture
def dropped(desk):
    """Anna asked with her agency and a colleague in copy, and then took the agency out."""
    desk.receive(ANNA, "It is slow", f"Cc: {EVA}, {UGO}", message_id="<one@x>")
    desk.receive(ANNA, RE, f"Cc: {UGO}", text="We will end their contract.", message_id="<two@x>")
    return desk


def forward(desk, answered=None, **more):
    """Who gets what staff write to the support address in their mail program."""
    before = {row.id for row in desk.inbox.rows(outgoing_emails)}
    desk.receive(STAFF, RE, *([f"In-Reply-To: {answered}"] if answered else []), **more)
    return {row.recipient for row in desk.inbox.rows(outgoing_emails) if row.id not in before}


def include(desk, address):
    desk.post(f"/tickets/{FIRST}/participants", address=address, gets_replies=True)


def test_somebody_who_was_taken_out_is_only_offered_until_an_email_names_them_again(dropped):
    assert (dropped.show()["others"], dropped.show()["copies_to"]) == ([EVA, UGO], [UGO])
    assert dropped.answer() == dropped.answer(personal=True) == forward(dropped) == {ANNA, UGO}
    dropped.receive(ANNA, RE, f"Cc: {EVA}")
    assert dropped.answer() == {ANNA, EVA}


def test_a_forwarded_answer_follows_the_email_that_it_quotes(dropped):
    include(dropped, EVA)
    assert forward(dropped, "<one@x>") == {ANNA, EVA, UGO}
    (data,) = {row.data for row in dropped.inbox.rows(outgoing_emails)}
    assert parse_email(data).recipients == (ANNA, EVA, UGO)
    assert forward(dropped, "<two@x>", message_id="<answer@x>") == {ANNA, UGO}
    dropped.receive(EVA, RE, f"Cc: {ANNA}, {UGO}")
    assert forward(dropped, "<answer@x>") == {ANNA, UGO}
    dropped.receive(STAFF, RE, f"Cc: {OUR_ADDRESS}", to=ANNA, message_id="<direct@x>")
    assert forward(dropped, "<direct@x>") == {ANNA}
    dropped.answer(copies_to=[EVA], personal=True)
    assert forward(dropped, dropped.inbox.rows(outgoing_emails)[-2].message_id) == {ANNA, EVA}


def test_staff_include_somebody_until_the_customer_leaves_them_out_again(dropped):
    include(dropped, EVA)
    assert dropped.answer() == dropped.answer() == {ANNA, EVA, UGO}
    dropped.receive(ANNA, RE)
    assert dropped.answer() == {ANNA}


def test_the_requester_can_be_left_out_too_but_not_of_the_first_response(dropped):
    dropped.receive(UGO, RE, message_id="<ugo@x>")
    dropped.inbox.wait(1)
    assert dropped.answer() == dropped.answer() == {ANNA, UGO}
    assert forward(dropped, "<ugo@x>") == {UGO}
    dropped.receive(EVA, RE)
    assert (dropped.answer(), dropped.show()["others"]) == ({EVA}, [ANNA, UGO])
    include(dropped, ANNA)
    assert dropped.answer() == {ANNA, EVA}


def test_an_answer_that_none_of_the_readers_may_get_is_a_note(dropped):
    dropped.receive(EVA, RE, message_id="<eva@x>")
    dropped.post(f"/tickets/{FIRST}/participants", address=EVA, gets_replies=False)
    assert (forward(dropped, "<eva@x>"), dropped.is_answered()) == ({STAFF}, False)


def test_erasing_the_newest_email_brings_nobody_back(dropped):
    dropped.http.delete("/messages/2").raise_for_status()
    assert dropped.answer() == forward(dropped, "<two@x>") == {ANNA}
    dropped.receive(EVA, RE, f"Cc: {ANNA}")
    assert forward(dropped, "<two@x>") == {ANNA}


def test_neither_a_reaction_nor_an_erased_note_changes_who_gets_a_reply(dropped):
    dropped.receive(EVA, RE, "In-Reply-To: <one@x>", f"Cc: {ANNA}", "Content-Disposition: reaction")
    dropped.receive(STAFF, RE, verdict="none")
    dropped.post("/quarantine/4/release", ticket=FIRST)
    dropped.http.delete("/messages/4").raise_for_status()
    assert dropped.answer() == {ANNA, UGO}


def test_excluding_the_requester_brings_nobody_back(dropped):
    dropped.post(f"/tickets/{FIRST}/participants", address=ANNA, gets_replies=False)
    assert dropped.answer() == {UGO}


def test_a_tick_does_not_cover_an_email_that_was_still_in_quarantine(dropped):
    dropped.receive(ANNA, RE, verdict="none")
    include(dropped, EVA)
    dropped.post("/quarantine/3/release")
    assert dropped.answer() == {ANNA}


def test_after_a_merge_the_people_of_both_requests_get_replies_but_nobody_comes_back(dropped):
    second = dropped.receive(FORM, "Slow here", f"Reply-To: {ZOE}").ticket
    for ticket in (FIRST, second):
        set_deadline(dropped.inbox.engine, ticket, "2026-11-27T12:00:00.000Z", None)
    dropped.post(f"/tickets/{second}/merge", ticket=FIRST)
    assert dropped.answer() == dropped.answer() == {ANNA, UGO, ZOE}


@pytest.mark.parametrize("header", [f"Cc: {UGO.upper()}", "Cc: ugo+it@demo.example", f"Reply-To: {UGO}"])
def test_no_email_brings_an_erased_person_back_until_staff_enter_them_again(dropped, header):
    ugo = {"account": "A-1", "addresses": [UGO], "language": "de"}
    dropped.http.put("/contacts/C-6", json=ugo).raise_for_status()
    dropped.http.delete("/contacts/C-6").raise_for_status()
    for subject in (RE, "Something else"):
        ticket = dropped.receive(ANNA, subject, header).ticket
        assert dropped.answer(ticket) == {ANNA}
        assert not [one for one in dropped.show(ticket)["others"] if "ugo" in one]
    dropped.http.put("/contacts/C-7", json=ugo).raise_for_status()
    assert [one for one in dropped.answer(dropped.receive(ANNA, "Again", header).ticket) if "ugo" in one]


def test_an_erased_person_no_longer_writes_for_the_customer_of_their_domain(desk):
    desk.post("/accounts/A-1/domains", domain="demo.example")
    assert desk.show(desk.receive(UGO).ticket)["account"] == "A-1"
    desk.http.delete(f"/senders/{UGO}").raise_for_status()
    desk.inbox.wait(1)
    assert desk.show(desk.receive(UGO).ticket)["account"] == "unknown"


def test_an_erased_person_who_asks_again_is_answered(desk):
    desk.http.delete(f"/senders/{ZOE}").raise_for_status()
    by_email, by_form = desk.receive(ZOE), desk.receive("web@garant.example", "Slow", f"Reply-To: {ZOE}")
    assert desk.answer(by_email.ticket) == desk.answer(by_form.ticket) == {ZOE}
