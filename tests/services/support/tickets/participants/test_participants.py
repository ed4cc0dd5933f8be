"""Who gets which email: internal ones stay internal, replies follow Reply-To, and people stay in a ticket."""

from __future__ import annotations

from typing import Any

import pytest
from sqlalchemy import insert, update

from services.support.mail.sending.outbox import queue_email
from services.support.mail.writing.compose_email import Email
from services.support.tables import messages, notifications, outgoing_emails, tickets
from services.support.tickets.participants.participants import MOST_COPIES
from shared.database import write_transaction
from tests.services.support.kit.basics import (
    ANNA,
    OUR_ADDRESS,
    STAFF,
    set_deadline,
)
from tests.services.support.kit.participants import (
    ALIAS,
    CARLA,
    EVA,
    FIRST,
    FORM,
    MAX,
    RE,
    SUPPLIER,
    UGO,
    ZOE,
    Desk,
    api_settings,
    asked,
    desk,
)

__all__ = ["api_settings", "asked", "desk"]

pytestmark = pytest.mark.parametrize("database", ["sqlite"], indirect=True)


# Emails of our staff


def test_a_forward_in_any_language_is_a_note(asked: Desk) -> None:
    for prefix in (
        "Fwd:",
        "FW:",
        "WG:",
        "TR :",
        "I:",
        "RV:",
        "İLT:",
        "转发\uff1a",
        "[EXT] Fw:",
        "Re: Fwd:",
        "[Fwd:",
    ):
        asked.assert_note(asked.receive(STAFF, f"{prefix} It is slow", "References: <anna@x>"))


@pytest.mark.parametrize(
    ("subject", "headers", "more"),
    [
        ("Fwd: It is slow [T-000001]", [], {"to": f"{MAX}, {OUR_ADDRESS}"}),
        (RE, [], {"to": f"{OUR_ADDRESS}, {SUPPLIER}"}),
        (RE, [f"Cc: {MAX}"], {}),
        (RE, ["X-Forwarded-Message-Id: <anna@x>"], {}),
        (RE, [f"Resent-From: {STAFF}"], {}),
        (RE, ["Content-Type: message/rfc822"], {}),
        (RE, [], {"text": f"Odd.\r\n\r\nAnfang der weitergeleiteten Nachricht:\r\n\r\n> Von: {ANNA}"}),
        (RE, ["References: <anna@x>", "In-Reply-To: <from-max-to-bea@x>"], {}),
        (RE, ["Precedence: bulk"], {}),
        ("Abwesend: It is slow [T-000001]", [], {}),
    ],
)
def test_what_may_be_internal_is_a_note(asked: Desk, subject: str, headers: list[str], more: Any) -> None:
    asked.assert_note(asked.receive(STAFF, subject, *headers, **more))


@pytest.mark.parametrize("to", [OUR_ADDRESS, ALIAS, f"{OUR_ADDRESS}, {STAFF}"])
def test_an_answer_to_us_alone_goes_to_everybody_also_if_the_request_was_a_forward(
    desk: Desk, to: str
) -> None:
    desk.receive(ANNA, "Fwd: Alert", f"Cc: {UGO}", message_id="<anna@x>")
    text = f"Mended.\r\n\r\nFrom: {ANNA}\r\n\r\n---------- Forwarded message ---------\r\nFrom: {UGO}"
    desk.receive(STAFF, "Re: Fwd: Alert", "In-Reply-To: <anna@x>", to=to, text=text)
    assert (desk.sent_to(), desk.is_answered()) == ([ANNA, UGO], True)


@pytest.mark.parametrize(("to", "header"), [(ANNA, "X-A: blind copy"), (OUR_ADDRESS, f"Bcc: {ANNA}")])
def test_an_answer_that_the_customer_has_got_counts_and_is_not_sent_again(
    asked: Desk, to: str, header: str
) -> None:
    asked.receive(STAFF, RE, header, to=to)
    assert (asked.sent_to(), asked.is_answered()) == ([], True)


def test_what_follows_an_internal_forward_stays_internal(asked: Desk) -> None:
    to = f"{MAX}, {SUPPLIER}, {OUR_ADDRESS}"
    asked.receive(STAFF, "Fwd: It is slow", "References: <anna@x>", to=to, message_id="<note@x>")
    for sender in (MAX, SUPPLIER, STAFF):
        asked.assert_note(asked.receive(sender, "RE: It is slow", "References: <anna@x> <note@x>"))
    for sender in (SUPPLIER, "cto@garant.example"):
        asked.assert_note(asked.receive(sender, RE, f"Cc: {EVA}"))
    assert (asked.answer(), asked.show()["others"]) == ({ANNA}, [])
    assert b"<note@x>" not in asked.inbox.rows(outgoing_emails)[0].data


def test_a_suppliers_reply_that_staff_add_by_hand_brings_nobody_in(asked: Desk) -> None:
    asked.receive(STAFF, "Fwd: It is slow [T-000001]", to=SUPPLIER)
    asked.receive(SUPPLIER, RE, "Cc: boss@supplier.example", verdict="none")
    asked.post("/quarantine/3/release", ticket=FIRST)
    assert asked.answer() == {ANNA}


def test_an_answer_goes_to_whom_it_answers_whatever_number_their_subject_bore(asked: Desk) -> None:
    asked.receive(ZOE, RE, message_id="<zoe@x>")
    asked.receive(CARLA, "Invoice", message_id="<carla@x>")
    asked.assert_note(asked.receive(STAFF, RE, "In-Reply-To: <carla@x>"))
    assert asked.receive(STAFF, RE, "In-Reply-To: <zoe@x>").ticket == "T-000002"
    assert asked.sent_to() == [STAFF, ZOE]


def test_a_reply_to_our_warning_is_a_note_in_its_ticket(asked: Desk) -> None:
    warning = Email("<at-risk.1@garant.example>", "", OUR_ADDRESS, "", STAFF, "At risk", "Respond.", 0)
    about = {"kind": "at-risk", "account": "A-1", "ticket": FIRST, "event": "{}", "state": "written"}
    with write_transaction(asked.inbox.engine) as connection:
        times = {"recorded_at": 0, "next_attempt_at": 0}
        connection.execute(insert(notifications).values(notification="n", reason="", **about, **times))
        queue_email(connection, "n/1", "at-risk", warning, notification="n")
    for subject in ("Re: Deadline at risk: T-000001", RE):
        asked.assert_note(asked.receive(STAFF, subject, f"In-Reply-To: {warning.message_id}"))


@pytest.mark.parametrize("whose", [{}, {"account": "A-1", "severity": "down"}])
def test_a_request_that_staff_forward_waits_and_becomes_the_customers_ticket(desk: Desk, whose: Any) -> None:
    text = f"She is difficult.\r\n\r\nVon: Anna Rossi <{ANNA}>\r\nBetreff: It is slow"
    assert desk.receive(STAFF, "WG: It is slow", f"Cc: {MAX}, {SUPPLIER}", text=text).state == "quarantined"
    assert desk.http.get("/messages/1").json()["forwarded_sender"] == ANNA
    desk.post("/quarantine/1/release", **whose)
    assert (desk.show()["contact"], desk.answer()) == ("C-1", {ANNA})


# Reply-To


@pytest.mark.parametrize(
    ("sender", "headers", "wanted"),
    [
        (FORM, [f"Reply-To: Zoe <{ZOE}>"], {ZOE}),
        (FORM, [f"Reply-To: Zoe Neri {ZOE}"], {ZOE}),
        (FORM, [f"Reply-To: On call: {UGO}, {EVA};"], {UGO, EVA}),
        ("noreply@shop.example", [f"Reply-To: {ZOE}"], {ZOE}),
        ("web@garant.example", [f"Reply-To: {ZOE}"], {ZOE}),
        (OUR_ADDRESS, [f"Reply-To: {ZOE}"], {ZOE}),
        (ANNA, [f"Reply-To: {UGO}, {ANNA}"], {ANNA, UGO}),
        (ANNA, [f"Reply-To: {OUR_ADDRESS}, {ALIAS}, {MAX}, {FORM}"], {ANNA}),
        (ANNA, ["Reply-To: nonsense"], {ANNA}),
        (ANNA, [f"Reply-To: {ZOE}", f"Reply-To: {UGO}"], {ANNA}),
    ],
)
def test_acknowledgement_and_answers_follow_reply_to_and_its_people_can_reply(
    desk: Desk, sender: str, headers: list[str], wanted: set[str]
) -> None:
    desk.receive(sender, "It is slow", *headers)
    desk.acknowledge()
    assert set(desk.sent_to()) == desk.answer() == wanted
    assert {desk.receive(one, RE, f"Cc: {', '.join(wanted)}").state for one in wanted} == {"joined"}
    assert desk.answer() == wanted


def test_a_list_and_the_author_who_wrote_to_it_get_the_answer(desk: Desk) -> None:
    its_address = "ops@lists.example"
    desk.receive(ANNA, "It is slow", "List-Id: <ops>", f"Reply-To: {its_address}", to=its_address)
    assert desk.answer() == {ANNA, its_address}


def test_reply_to_neither_verifies_anybody_nor_chooses_the_customer(asked: Desk) -> None:
    assert asked.receive(ZOE, RE, f"Reply-To: {ANNA}", verdict="none").state == "quarantined"
    own = asked.receive(ZOE, RE, f"Reply-To: {ANNA}")
    assert (own.state, asked.show(own.ticket)["account"], asked.answer()) == ("opened", "unknown", {ANNA})


@pytest.mark.parametrize("form", [FORM, "web@garant.example", OUR_ADDRESS])
def test_a_visitor_who_names_a_ticket_in_a_web_form_gets_nothing_of_it(desk: Desk, form: str) -> None:
    desk.receive(form, "It is slow", f"Reply-To: {EVA}")
    desk.receive(form, RE, f"Reply-To: {ZOE}")
    assert (desk.sent_to(), desk.answer()) == ([], {EVA})
    assert desk.receive(ZOE, RE).state == "opened"


def test_a_forged_email_that_staff_release_diverts_nothing(desk: Desk) -> None:
    desk.receive(ANNA, "It is slow", f"Reply-To: {ZOE}", f"Cc: {EVA}, {UGO}", verdict="none")
    desk.post("/quarantine/1/release")
    assert (desk.answer(), desk.show()["others"]) == ({ANNA, UGO}, [ZOE, EVA, UGO])


# People in the thread


def test_people_stay_in_the_ticket_when_later_emails_leave_them_out(desk: Desk) -> None:
    ours = f"support+down@garant.example, {ALIAS}, {STAFF}, {MAX}, it@demo.example, {FORM}"
    headers = (f"Cc: {EVA}, {ours}", f"Bcc: {ZOE}", "Delivered-To: it@demo.example")
    desk.receive(ANNA, "It is slow", *headers, to=f"{OUR_ADDRESS}, Ugo <{UGO.upper()}>")
    desk.receive(ANNA, RE)
    assert desk.receive(EVA, RE, verdict="none").state == "quarantined"
    assert desk.receive(EVA, RE, f"Cc: {CARLA}").ticket == desk.receive(CARLA, RE).ticket == FIRST
    assert desk.receive(ZOE, RE).state == "opened"
    assert (desk.show()["others"], desk.answer()) == ([UGO, EVA, MAX, CARLA], {ANNA, CARLA})


def test_where_we_are_not_among_the_recipients_outsiders_are_only_offered(desk: Desk) -> None:
    desk.receive(ANNA, to=f"help@our-old-name.example, {UGO}")
    assert (desk.answer(), desk.show()["others"]) == ({ANNA, UGO}, ["help@our-old-name.example", UGO])


def test_of_a_crowd_the_first_get_copies_and_all_can_reply(desk: Desk) -> None:
    crowd = [f"p{number}@demo.example" for number in range(40)]
    desk.receive(ANNA, "It is slow", f"Cc: {', '.join(crowd)}")
    assert desk.answer() == {ANNA, *crowd[:MOST_COPIES]}
    assert desk.receive(crowd[-1], RE).state == "joined"


def test_staff_choose_who_gets_one_answer_or_all_of_them(desk: Desk) -> None:
    desk.receive(ANNA, "It is slow", f"Cc: {UGO}, {EVA}")
    assert (desk.answer(copies_to=[]), desk.answer(copies_to=[ZOE, ANNA])) == ({ANNA}, {ANNA, ZOE})
    path = f"/tickets/{FIRST}/participants"
    assert desk.post(path, address=EVA.upper(), gets_replies=False)["copies_to"] == [UGO]
    desk.receive(ANNA, RE, f"Cc: {EVA}, {UGO}")
    assert desk.answer() == {ANNA, UGO}
    desk.post(path, address=ZOE, gets_replies=True)
    assert desk.answer() == {ANNA, UGO, ZOE}
    for address in (ANNA, ZOE):
        desk.post(path, address=address, gets_replies=False)
    assert desk.answer() == {UGO}
    refused = [desk.http.post(path, json={"address": one, "gets_replies": False}) for one in (UGO, CARLA)]
    assert [one.status_code for one in refused] == [422, 404]
    assert desk.post(path, address=ANNA, gets_replies=True)["recipient"]["address"] == ANNA


def test_a_bounce_marks_the_email_to_one_person_only(desk: Desk) -> None:
    desk.receive(ANNA, "It is slow", f"Cc: {UGO}, {EVA}")
    desk.answer()
    (token,) = [row.return_token for row in desk.inbox.rows(outgoing_emails) if row.recipient == UGO]
    desk.receive("MAILER-DAEMON@demo.example", "Undelivered", to=f"support+{token}@garant.example")
    states = {one["recipient"]: one["state"] for one in desk.show()["emails"]}
    assert states == {ANNA: "waiting", UGO: "bounced", EVA: "waiting"}


def test_whoever_was_erased_or_has_left_the_customer_gets_nothing_more(desk: Desk) -> None:
    for contact, address in (("C-6", UGO), ("C-7", "left@demo.example")):
        desk.http.put(
            f"/contacts/{contact}", json={"account": "A-1", "addresses": [address], "language": "de"}
        )
    desk.receive(ANNA, "It is slow", f"Reply-To: {ZOE}", f"Cc: {UGO}, {EVA}, left@demo.example")
    assert len(desk.answer()) == 4
    for path in ("/contacts/C-6", f"/senders/{EVA}", f"/senders/{ZOE}"):
        erased = desk.http.delete(path).json()
        assert (erased["emails"], erased["redacted"]) == (1, 1)
    desk.http.post("/contacts/C-7/remove")
    assert (desk.answer(), desk.show()["others"]) == ({ANNA}, [])
    assert desk.receive(EVA, RE).state == "opened"


def move(desk: Desk, account: str, **more: Any) -> str:
    """Move the first ticket from wherever it is now."""
    now = [row.ticket for row in desk.inbox.rows(tickets) if row.moved_to is None]
    return str(desk.post(f"/tickets/{min(now)}/assign", account=account, **more)["ticket"])


def assert_nobody_is_answered(desk: Desk, ticket: str) -> None:
    refused = desk.http.post(f"/tickets/{ticket}/response", json={"text": "For the new customer."})
    assert (refused.status_code, "no known recipient" in refused.text) == (422, True)


@pytest.mark.parametrize("contact", ["C-2", None])
def test_a_ticket_that_goes_to_another_customer_leaves_its_people_behind(
    desk: Desk, contact: str | None
) -> None:
    desk.receive(ANNA, "It is slow", f"Cc: {UGO}, {EVA}")
    desk.receive(EVA, RE)
    desk.post(f"/tickets/{FIRST}/participants", address=UGO, gets_replies=True)
    desk.answer()
    moved = move(desk, "B-1", contact=contact)
    if contact is None:
        assert_nobody_is_answered(desk, moved)
        desk.post(f"/tickets/{moved}/requester", address=CARLA)
    assert (desk.answer(moved), desk.show(moved)["others"]) == ({CARLA}, [])
    assert desk.receive(EVA, RE).state == "opened"
    desk.receive(CARLA, RE, f"Cc: {EVA}")
    assert desk.answer(moved) == {CARLA, EVA}


@pytest.mark.parametrize("requester", [ANNA, UGO])
@pytest.mark.parametrize("accounts", [["B-1"], ["unknown", "B-1"], ["B-1", "C-1"], ["B-1", "A-1", "B-1"]])
def test_the_first_customers_requester_gets_no_replies_until_the_ticket_is_back(
    desk: Desk, requester: str, accounts: list[str]
) -> None:
    desk.post("/accounts/A-1/domains", domain="demo.example")
    desk.receive(requester, "It is slow", f"Cc: {EVA}")
    for account in accounts:
        moved = move(desk, account)
    assert_nobody_is_answered(desk, moved)
    before = desk.sent_to().count(requester)
    assert desk.receive(STAFF, f"Re: It is slow [{moved}]").state == "quarantined"
    assert desk.sent_to().count(requester) == before
    assert desk.answer(move(desk, "A-1")) == {requester, EVA}


def test_a_requester_who_was_filed_under_the_wrong_customer_still_gets_replies(desk: Desk) -> None:
    desk.receive(ZOE)
    move(desk, "A-1")
    assert desk.answer(move(desk, "B-1")) == {ZOE}


@pytest.mark.parametrize("is_corrected_first", [True, False])
def test_a_contact_of_the_wrong_customer_gets_replies_once_that_is_corrected(
    asked: Desk, is_corrected_first: bool
) -> None:
    moved = None if is_corrected_first else move(asked, "B-1")
    asked.http.post("/contacts/C-1/remove")
    if moved:
        assert_nobody_is_answered(asked, moved)
    corrected = {"account": "B-1", "addresses": [ANNA], "language": "de"}
    assert asked.http.put("/contacts/C-9", json=corrected).is_success
    assert asked.answer(moved or move(asked, "B-1")) == {ANNA}


def test_staff_can_include_the_first_customers_requester_for_one_other_customer(asked: Desk) -> None:
    moved = move(asked, "B-1")
    asked.post(f"/tickets/{moved}/participants", address=ANNA, gets_replies=True)
    assert asked.answer(moved) == {ANNA}
    assert_nobody_is_answered(asked, move(asked, "C-1"))
    assert asked.answer(move(asked, "B-1")) == {ANNA}


def test_a_strangers_people_stay_when_it_turns_out_for_whom_they_ask(desk: Desk) -> None:
    desk.receive(ZOE, "It is slow", f"Cc: {EVA}")
    moved = desk.post(f"/tickets/{FIRST}/assign", account="A-1")["ticket"]
    assert (desk.answer(moved), desk.receive(ZOE, RE).ticket) == ({ZOE, EVA}, moved)


def test_people_and_choices_follow_their_emails_through_merge_and_split(asked: Desk) -> None:
    second = asked.receive(FORM, "Slow", f"Reply-To: {ZOE}", f"Cc: {UGO}, {EVA}").ticket
    asked.post(f"/tickets/{second}/participants", address=EVA, gets_replies=False)
    for ticket in (FIRST, str(second)):
        set_deadline(asked.inbox.engine, ticket, "2026-11-27T12:00:00.000Z", None)
    asked.post(f"/tickets/{second}/merge", ticket=FIRST)
    assert asked.answer() == {ANNA, ZOE, UGO}
    split = asked.post("/messages/2/split")["ticket"]
    assert (asked.answer(), asked.answer(split)) == ({ANNA}, {ZOE, UGO})


def test_an_email_of_somebody_who_is_no_longer_staff_brings_nobody_in(asked: Desk) -> None:
    asked.receive(STAFF, RE, f"Cc: {SUPPLIER}", to=ANNA)
    with write_transaction(asked.inbox.engine) as connection:
        connection.execute(update(messages).where(messages.c.state == "staff").values(sender=ZOE))
    assert asked.answer() == {ANNA}


@pytest.mark.parametrize(
    "quote",
    [
        "From: Anna",
        f"On Mon, Nov 23, 2026 at 10:00 AM Anna Rossi <{ANNA}>\r\nwrote:\r\n\r\n"
        f"> ---------- Forwarded message ---------\r\n> From: {UGO}",
        "Am 23.11.26 um 10:00 schrieb Anna Rossi:\r\n>\r\n"
        f"> Anfang der weitergeleiteten Nachricht:\r\n> Von: {UGO}",
    ],
)
def test_the_answer_to_a_customers_later_forward_is_an_answer(asked: Desk, quote: str) -> None:
    asked.receive(ANNA, f"Fwd: {RE}", message_id="<passed-on@x>")
    asked.assert_note(asked.receive(STAFF, f"Fwd: Fwd: {RE}", "In-Reply-To: <passed-on@x>"))
    asked.receive(STAFF, f"Re: Fwd: {RE}", "In-Reply-To: <passed-on@x>", text=f"Mended.\r\n\r\n{quote}")
    assert (asked.sent_to(), asked.is_answered()) == ([ANNA], True)


def test_a_thread_that_has_reached_the_customer_is_no_longer_internal(asked: Desk) -> None:
    asked.receive(STAFF, f"Fwd: {RE}", to=f"{MAX}, {OUR_ADDRESS}", message_id="<note@x>")
    asked.receive(ANNA, RE, "References: <anna@x> <note@x> <max@x>", message_id="<again@x>")
    asked.receive(STAFF, RE, "References: <anna@x> <note@x> <max@x> <again@x>")
    assert (asked.sent_to(), asked.is_answered()) == ([ANNA], True)


def test_an_answer_whose_subject_begins_like_a_receipt_counts(asked: Desk) -> None:
    for subject in ("Read: It is slow", "Lu : It is slow", "Recall: It is slow"):
        asked.assert_note(asked.receive(STAFF, f"{subject} [T-000001]", to=ANNA))
    asked.receive(STAFF, "Read replica restored [T-000001]", f"Cc: {MAX}, {OUR_ADDRESS}", to=ANNA)
    assert asked.is_answered()


@pytest.mark.parametrize("sender", [MAX, SUPPLIER])
def test_adding_an_email_to_a_ticket_does_not_make_its_sender_the_customer(asked: Desk, sender: str) -> None:
    asked.receive(sender, "Our price", "Cc: boss@supplier.example", verdict="none", message_id="<price@x>")
    asked.post("/quarantine/2/release", ticket=FIRST)
    asked.assert_note(asked.receive(STAFF, "Re: Our price", "In-Reply-To: <price@x>"))
    asked.assert_note(asked.receive(STAFF, RE, f"Cc: {OUR_ADDRESS}", to=MAX))
    assert (asked.answer(), asked.show()["others"]) == ({ANNA}, [sender, "boss@supplier.example"])


def test_a_colleague_of_the_customer_whose_email_staff_add_gets_replies(asked: Desk) -> None:
    asked.receive(UGO, "Here, too", verdict="none")
    asked.post("/quarantine/2/release", ticket=FIRST)
    assert asked.answer() == {ANNA, UGO}


def test_writing_to_our_own_web_form_is_no_response(desk: Desk) -> None:
    desk.receive("info@garant.example", "It is slow", f"Reply-To: {ANNA}")
    desk.assert_note(desk.receive(STAFF, f"Fwd: {RE}", to=f"info@garant.example, {OUR_ADDRESS}"))


def test_a_mail_provider_for_everybody_is_not_the_customers_domain(desk: Desk) -> None:
    anna, other = "anna@gmail.com", "somebody@gmail.com"
    desk.http.put("/contacts/C-6", json={"account": "A-1", "addresses": [anna], "language": "de"})
    desk.receive(anna, "It is slow", f"Reply-To: {other}", verdict="none")
    desk.post("/quarantine/1/release")
    assert desk.answer() == {anna}


@pytest.mark.parametrize(
    "odd",
    ["jürg@demo.example", "ugo@bücher.example", '"a b"@demo.example', "a" * 70 + "@demo.example", "u@h"],
)
def test_an_odd_address_in_copy_holds_up_no_answer(desk: Desk, odd: str) -> None:
    desk.receive(ANNA, "It is slow", f"Cc: {odd}", f"Reply-To: {ANNA}, {odd}")
    assert ANNA in desk.answer()


def test_people_in_emails_that_an_earlier_release_stored_are_only_offered(desk: Desk) -> None:
    desk.receive(FORM, "It is slow", f"Reply-To: {ZOE}", f"Cc: {UGO}, {EVA}")
    with write_transaction(desk.inbox.engine) as connection:
        connection.execute(update(messages).values(adds_copies=False))
    assert (desk.answer(), desk.show()["others"]) == ({ZOE}, [UGO, EVA])
    assert desk.receive(EVA, RE, f"Cc: {ZOE}").state == "joined"
    assert desk.answer() == {ZOE, EVA}
