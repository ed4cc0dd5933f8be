"""A reply from the console is one ordinary email: To and Cc, a signature and a quote, and what erasure and
bounces make of it."""

from concurrent.futures import ThreadPoolExecutor, wait
from email import message_from_bytes, policy

import pytest
from sqlalchemy import update

from garant.time import MINUTE, format_instant
from services.support.mail.sending.packed_emails import pack_next_email, read_emails
from services.support.tables import contacts, outgoing_emails, raw_messages, ticket_words
from services.support.tickets import replies
from services.support.tickets.erasure.erase_contact import erase_contact, erase_message, erase_sender
from shared.database import write_transaction
from tests.services.support.kit.basics import (
    ANNA,
    OUR_ADDRESS,
    STAFF,
    Inbox,
    add_customers,
    email,
    set_deadline,
    support_settings,
)
from tests.services.support.kit.mime import FAILED, report

UGO, ZOE = "ugo@demo.example", "zoe@partner.example"
BEA = {"Garant-Author": "bea"}
TICKET = "T-000001"


@pytest.fixture(scope="module")
def api_settings():
    return support_settings()


@pytest.fixture
def inbox(engine, clock, http):
    """Anna has opened a ticket, with Ugo in copy."""
    add_customers(engine, clock)
    inbox = Inbox(engine, clock)
    inbox.receive_one(email(text="The export stops at <page 3>.", sender=ANNA, more=[f"Cc: {UGO}"]))
    return inbox


@pytest.fixture
def reply(inbox, http):
    def send(text="We are on it.", **more):
        inbox.wait(MINUTE)
        body = {"text": text, "personal": True, **more}
        assert http.post(f"/tickets/{TICKET}/response", json=body, headers=BEA).status_code == 201
        inbox.wait(MINUTE)
        return read_sent(inbox, text)

    return send


def read_sent(inbox, text):
    """The stored replies that begin with `text`, by the address that each goes to."""
    with inbox.engine.connect() as connection:
        rows = [row for row in read_emails(connection) if row.data]
    emails = {row.recipient: message_from_bytes(row.data, policy=policy.default) for row in rows}
    return {address: one for address, one in emails.items() if body(one).startswith(text)}


def body(message, kind="plain"):
    return message.get_body((kind,)).get_content().replace("\r\n", "\n").rstrip("\n")


def test_everybody_gets_the_same_email_with_signature_quote_and_links(reply, http):
    http.put("/signatures/bea", json={"text": "Bea <Support>\n+41 21 000 00 00"})
    http.post(f"/tickets/{TICKET}/notes", json={"text": "A difficult customer."})
    sent = reply("See https://docs.example/a?b=1&c=2.")

    assert sorted(sent) == [ANNA, UGO]
    assert sent[ANNA].as_bytes() == sent[UGO].as_bytes()
    assert (sent[ANNA]["To"], sent[ANNA]["Cc"]) == (f"Anna Rossi <{ANNA}>", UGO)
    assert sent[ANNA]["In-Reply-To"] == "<1@demo.example>"
    text, _, quote = body(sent[ANNA]).rpartition("\n\n")
    assert text.startswith("See https://docs.example/a?b=1&c=2.\n\nBea <Support>\n+41 21 000 00 00\n\n--\n")
    assert (
        quote
        == f"In data venerdì 27 novembre 2026 alle 10:00, {ANNA} ha scritto:\n> The export stops at <page 3>."
    )
    html = body(sent[ANNA], "html")
    assert '<a href="https://docs.example/a?b=1&amp;c=2"' in html
    assert "Bea &lt;Support&gt;<br>" in html
    assert "The export stops at &lt;page 3&gt;.</blockquote>" in html
    assert "difficult" not in sent[ANNA].as_string()


def test_a_reply_through_the_api_stays_as_it_was(reply, http):
    http.put("/signatures/bea", json={"text": "Bea"})
    sent = reply("See https://docs.example/", personal=False)

    assert [(one["To"], one["Cc"]) for one in (sent[ANNA], sent[UGO])] == [
        (f"Anna Rossi <{ANNA}>", None),
        (UGO, None),
    ]
    assert sent[ANNA]["Message-ID"] != sent[UGO]["Message-ID"]
    assert not any(word in body(sent[ANNA]) for word in ("Bea", "export"))
    assert "<a " not in body(sent[ANNA], "html")


def test_somebody_who_is_added_gets_no_quote_and_can_reply_to_all(reply, inbox):
    sent = reply(copies_to=[UGO, ZOE.upper(), ZOE, OUR_ADDRESS, ANNA])
    assert sorted(sent) == [ANNA, UGO, ZOE]
    assert sent[ZOE]["Cc"] == f"{UGO}, {ZOE}"
    assert "export" not in sent[ZOE].as_string()

    quoted = "".join(f"> {line}\n" for line in body(sent[ZOE]).splitlines())
    headers = [f"Cc: {ANNA}, {UGO}", f"In-Reply-To: {sent[ZOE]['Message-ID']}"]
    answer = f"Our firewall was the cause.\n\nOn Friday at 10:01, Support wrote:\n{quoted}"
    handled = inbox.receive_one(
        email("Re: It", answer, sender=ZOE, message_id="<2@partner.example>", more=headers)
    )
    assert (handled.state, handled.ticket) == ("joined", TICKET)

    second = body(reply("Thank you.", copies_to=[UGO, ZOE])[ANNA])
    assert second.endswith(f"{ZOE} ha scritto:\n> Our firewall was the cause.")


def test_a_note_by_email_is_never_quoted(reply, inbox):
    headers = ["In-Reply-To: <1@demo.example>", "Cc: dev@supplier.example"]
    inbox.receive_one(
        email("Fwd: It is slow", "She is wrong.", sender=STAFF, message_id="<3@garant.example>", more=headers)
    )
    text = body(reply()[ANNA])
    assert text.endswith("> The export stops at <page 3>.")
    assert "wrong" not in text


def test_a_bounce_without_a_return_address_of_its_own_hits_the_recipient_that_it_names(reply, inbox):
    message_id = reply()[UGO]["Message-ID"].strip()
    with write_transaction(inbox.engine) as connection:
        connection.execute(update(outgoing_emails).values(state="accepted", return_token=None))
    inbox.receive_one(
        report(FAILED.replace(b"anna@", b"Ugo@"), original=f"Message-ID: {message_id}".encode())
    )
    assert {row.recipient: row.state for row in inbox.rows(outgoing_emails)} == {
        ANNA: "accepted",
        UGO: "bounced",
    }


def test_a_bounce_finds_the_reply_although_the_relay_named_their_message_id_for_the_copy(reply, inbox):
    sent = reply()[ANNA]
    sent.replace_header("Message-ID", "<new@relay.example>")
    with write_transaction(inbox.engine) as connection:
        connection.execute(
            update(outgoing_emails).filter_by(recipient=UGO).values(message_id="<new@relay.example>")
        )
    bounce(inbox, sent, ANNA)
    assert {row.recipient: row.state for row in inbox.rows(outgoing_emails)} == {
        ANNA: "bounced",
        UGO: "accepted",
    }


@pytest.mark.parametrize("is_packed", [False, True])
def test_erasing_somebody_in_copy_cleans_the_replies_to_the_others(reply, inbox, is_packed):
    headers = [f"Cc: {ANNA}, {ZOE}", "In-Reply-To: <1@demo.example>"]
    inbox.receive_one(
        email("Re: It", "My badge is zebra.", sender=UGO, message_id="<2@demo.example>", more=headers)
    )
    file = {"name": "steps.txt", "content": "LS0KCnN0ZXBz"}
    before = reply("Voilà.", copies_to=[UGO, ZOE], attachments=[file])
    assert "> My badge is zebra." in body(before[ZOE])
    if is_packed:
        with write_transaction(inbox.engine) as connection:
            connection.execute(update(outgoing_emails).values(state="accepted"))
        while pack_next_email(inbox.engine):
            pass

    erased = erase_sender(inbox.engine, UGO, inbox.clock)

    after = read_sent(inbox, "Voilà.")
    assert sorted(after) == [ANNA, ZOE]
    for one in after.values():
        assert (one["To"], one["Cc"], one["Message-ID"]) == (
            before[ZOE]["To"],
            ZOE,
            before[ZOE]["Message-ID"],
        )
        assert body(one) == body(before[ZOE]).rpartition("\n\n")[0]
        assert "Voilà." in body(one, "html")
        assert not any(word in body(one, "html") for word in ("zebra", UGO))
        assert [part.get_content() for part in one.iter_attachments()] == ["--\n\nsteps"]
    assert erased.kept == {}
    assert "zebra" not in inbox.rows(ticket_words)[0].words


def test_erasing_one_email_removes_its_quotes_and_the_mailboxs_copy_of_the_reply(reply, inbox, http):
    copy = inbox.receive_one(reply()[ANNA].as_bytes())
    assert copy.state == "sent-by-us"
    erase_message(inbox.engine, 1)

    sent = read_sent(inbox, "We are on it.")
    assert sorted(sent) == [ANNA, UGO]
    assert not any("export" in body(one, kind) for one in sent.values() for kind in ("plain", "html"))
    assert http.get("/messages/2").json()["text"] is None


def test_erasing_the_person_who_asked_leaves_no_copy(reply, inbox):
    reply()
    assert erase_contact(inbox.engine, "C-1", inbox.clock).kept == {}
    assert read_sent(inbox, "") == {}


def test_a_signature_goes_with_its_person(http):
    http.put("/staff/bea", json={"name": "Bea"})
    assert http.put("/signatures/bea", json={"text": " Bea\n"}).json() == {"text": "Bea"}
    assert http.get("/signatures/bea").json() == {"text": "Bea"}
    http.delete("/staff/bea")
    assert http.get("/signatures/bea").json() == {"text": ""}


def ugo_writes(inbox, text="My badge is zebra, and I have worked in Geneva since last year."):
    headers = [f"Cc: {ANNA}", "In-Reply-To: <1@demo.example>"]
    inbox.receive_one(email("Re: It", text, sender=UGO, message_id="<2@demo.example>", more=headers))
    return text


def bounce(inbox, message, address):
    """A report about `address` that contains the whole email and arrives at the shared return address."""
    with write_transaction(inbox.engine) as connection:
        connection.execute(update(outgoing_emails).values(state="accepted", return_token=None))
    failed = FAILED.replace(ANNA.encode(), address.encode()).replace(b"no such", address.encode())
    return inbox.receive_one(report(failed, original=message.as_bytes()))


def test_a_bounce_about_an_unknown_or_erased_address_is_not_charged_to_the_requester(reply, inbox):
    sent = reply()[ANNA]
    assert bounce(inbox, sent, "ugo@home.example").ticket == TICKET
    assert {row.state for row in inbox.rows(outgoing_emails)} == {"accepted"}

    erase_sender(inbox.engine, UGO, inbox.clock)
    assert bounce(inbox, sent, UGO).erased
    states = {row.recipient: (row.state, row.reason) for row in inbox.rows(outgoing_emails)}
    assert states == {ANNA: ("accepted", None), None: ("bounced", "erased")}


def test_erasing_one_email_also_empties_a_bounce_that_contains_its_quote(reply, inbox):
    bounce(inbox, reply()[UGO], UGO)
    erase_message(inbox.engine, 1)
    assert [row.data for row in inbox.rows(raw_messages)] == [None, None]


def test_an_erased_email_does_not_return_as_a_quote_inside_a_quote(reply, inbox):
    text = f"Any news?\n\nOn 3 May 2027 at 10:00, Ugo wrote:\n> {ugo_writes(inbox)}"
    inbox.receive_one(
        email("Re: It", text, message_id="<3@demo.example>", more=["In-Reply-To: <2@demo.example>"])
    )
    erase_sender(inbox.engine, UGO, inbox.clock)
    assert "zebra" not in reply()[ANNA].as_string()


def test_somebody_whose_ticket_was_merged_leaves_the_copy_and_a_long_name_stays_whole(reply, inbox, http):
    name = 'Rossi, Anna "Nina" (Department of very long names and other matters, second floor; east wing)'
    with write_transaction(inbox.engine) as connection:
        connection.execute(update(contacts).values(name=name))
    inbox.wait(MINUTE)
    http.put("/contacts/C-3", json={"account": "A-1", "addresses": [UGO], "language": "it"})
    other = inbox.receive_one(email("Other", "Mine too.", sender=UGO, message_id="<2@demo.example>")).ticket
    for ticket in (TICKET, other):
        set_deadline(inbox.engine, ticket, "2026-11-28T09:00:00.000Z", None)
    assert http.post(f"/tickets/{TICKET}/merge", json={"ticket": other}).json()["ticket"] == TICKET
    assert reply()[ANNA]["Cc"] == UGO

    assert erase_contact(inbox.engine, "C-3", inbox.clock).kept == {}
    sent = read_sent(inbox, "We are on it.")[ANNA]
    assert (sent["Cc"], [one.display_name for one in sent["To"].addresses]) == (None, [name])


def test_an_erasure_waits_for_a_reply_that_is_being_written_and_cleans_it(reply, inbox, monkeypatch):
    ugo_writes(inbox)
    index_ticket, erasures = replies.index_ticket, []
    with ThreadPoolExecutor(1) as pool:

        def erase_meanwhile(connection, ticket):
            erasures.append(pool.submit(erase_sender, inbox.engine, UGO, inbox.clock))
            wait(erasures, timeout=1)  # it cannot end yet; on a slow machine it only starts later
            index_ticket(connection, ticket)

        monkeypatch.setattr(replies, "index_ticket", erase_meanwhile)
        reply()
    assert erasures[0].result().kept == {}
    assert "zebra" not in read_sent(inbox, "We are on it.")[ANNA].as_string()


def test_the_reply_to_an_incidents_tickets_is_personal_on_request_and_stops_for_new_mail(inbox, http):
    def send(text, **more):
        request = {"tickets": [TICKET], "texts": {"it": text}, **more}
        return http.post("/incident-tickets/replies", json=request).json()["answered"]

    seen_at = format_instant(inbox.clock())
    inbox.wait(MINUTE)
    ugo_writes(inbox)
    assert send("Too early.", seen_at=seen_at) == []
    for text, more, cc in (("From a program.", {}, None), ("From a person.", {"personal": True}, UGO)):
        inbox.wait(MINUTE)
        assert send(text, **more) == [TICKET]
        assert read_sent(inbox, text)[ANNA]["Cc"] == cc
