"""What becomes of an email, from its bytes to the events in the outbox.

On SQLite only: `test_acknowledgements.py` and `test_message_api.py` ingest emails on PostgreSQL, too.
"""

from __future__ import annotations

from datetime import date
from types import SimpleNamespace
from typing import Any

import pytest

from garant.client.support.contacts import Contact
from garant.events import FirstResponseSent, TicketClosed, TicketOpened, TicketReopened, TicketWithdrawn
from garant.time import DAY, HOUR
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.mail.reading.attachments import download_attachment
from services.support.mail.sending.outbox import get_email
from services.support.people.contacts.contacts import put_contact
from services.support.tables import messages, outgoing_emails, raw_messages, ticket_message_ids, tickets
from services.support.tickets.inbox import ingest_email as ingestion
from services.support.tickets.inbox.email_commands import discard_email
from services.support.tickets.inbox.ingest_email import ingest_email
from services.support.tickets.requester import Requester, choose_subscription
from services.support.tickets.ticket_events import NewTicket, open_ticket, record_event
from shared.database import write_transaction
from tests.services.support.kit.basics import (
    ANNA,
    OUR_ADDRESS,
    STAFF,
    Inbox,
    email,
)
from tests.services.support.kit.inbox import FORGED, close, database, inbox, release, reply

__all__ = ["database", "inbox"]


# Opening tickets


def test_a_contacts_email_opens_a_ticket_under_the_accounts_subscription(inbox: Inbox) -> None:
    ingested = inbox.receive_one(email("[grave] È lento"))
    assert (ingested.state, ingested.ticket) == ("opened", "T-000001")
    opened = TicketOpened("A-1", "S-1", "T-000001", "serious", "unclassified", inbox.clock())
    assert inbox.events() == [opened]
    (ticket,) = inbox.rows(tickets)
    assert (ticket.contact, ticket.language, ticket.origin) == ("C-1", "it", "email/1")
    assert not ticket.acknowledged
    assert [row.message for row in inbox.rows(raw_messages)] == [1]


def test_the_time_for_a_response_runs_from_when_our_server_received_the_email(inbox: Inbox) -> None:
    now = inbox.clock()
    dated = email().replace(b"Date: Mon, 23 Nov 2026 09:59:00", b"Date: Tue, 1 Jan 2090 00:00:00")
    for uid, raw, received_at in ((1, dated, now - HOUR), (2, email(message_id="<2@x>"), now + DAY)):
        fetched = FetchedEmail(1, uid, received_at, len(raw), raw)  # type: ignore[arg-type]
        ingest_email(inbox.engine, inbox.settings, "test", fetched, inbox.clock)
    received = [event.received_at for event in inbox.events() if isinstance(event, TicketOpened)]
    assert received == [now - HOUR, now]


def test_a_strangers_ticket_is_accepted_without_a_subscription(inbox: Inbox) -> None:
    assert inbox.receive_one(email(sender="zoe@elsewhere.example")).state == "opened"
    opened = TicketOpened("unknown", None, "T-000001", "moderate", "unclassified", inbox.clock())
    assert inbox.events() == [opened]
    assert inbox.rows(tickets)[0].language == "fr"


def test_a_number_that_somebody_took_as_an_id_is_skipped(inbox: Inbox) -> None:
    with write_transaction(inbox.engine) as connection:
        requester = Requester("A-1", None, "fr", "S-1")
        named = NewTicket(requester, "down", inbox.clock(), "api", ticket="T-000002")
        open_ticket(connection, named, inbox.clock)
    ingested = inbox.receive(email(), email(message_id="<2@x>"))
    assert [one.ticket for one in ingested] == ["T-000003", "T-000004"]


def test_a_flood_from_one_sender_opens_a_limited_number_of_tickets_and_the_rest_waits(inbox: Inbox) -> None:
    inbox.settings = inbox.settings.model_copy(update={"tickets_per_hour": 3})

    def receive_alerts(first: int) -> list[str]:
        alerts = [email(f"Alert {number}", message_id=f"<{number}@x>") for number in range(first, first + 5)]
        return [one.state for one in inbox.receive(*alerts)]

    assert receive_alerts(0) == ["opened"] * 3 + ["quarantined"] * 2
    assert inbox.receive_one(email("Re: Alert [T-000001]", message_id="<r@x>")).state == "joined"
    assert inbox.receive_one(email(sender="carla@other.example", message_id="<c@x>")).state == "opened"
    assert receive_alerts(5) == ["quarantined"] * 5
    inbox.wait(HOUR)
    assert receive_alerts(10) == ["opened"] * 3 + ["quarantined"] * 2
    assert release(inbox, 4)


D = date(2026, 11, 23)


@pytest.mark.parametrize(
    ("preferred", "periods", "chosen"),
    [
        (None, [], None),
        (None, [("S-1", date(2025, 1, 1), None)], "S-1"),
        (None, [("S-2", date(2025, 1, 1), None), ("S-1", date(2026, 1, 1), None)], "S-2"),
        ("S-1", [("S-2", date(2025, 1, 1), None), ("S-1", date(2026, 1, 1), None)], "S-1"),
        ("S-1", [("S-2", date(2025, 1, 1), None), ("S-1", date(2024, 1, 1), D)], "S-2"),
        ("S-9", [("S-2", date(2025, 1, 1), None)], "S-2"),
        (None, [("S-1", date(2024, 1, 1), D), ("S-2", date(2024, 1, 1), date(2025, 1, 1))], "S-1"),
        (None, [("S-1", D, None)], "S-1"),
        (None, [("S-1", date(2026, 11, 24), None)], "S-1"),
        (None, [("S-1", date(2024, 1, 1), date(2025, 1, 1)), ("S-2", date(2027, 1, 1), None)], "S-1"),
    ],
)
def test_the_active_subscription_covers_a_ticket_else_the_last_one(
    preferred: str | None, periods: list[tuple[str, date, date | None]], chosen: str | None
) -> None:
    names = ("subscription", "starts_on", "ends_on")
    rows: list[Any] = [SimpleNamespace(**dict(zip(names, one, strict=True))) for one in periods]
    assert choose_subscription(preferred, rows, D, lambda subscription, _: subscription) == chosen


# Who is believed


@pytest.mark.parametrize("verdict", [FORGED, "none", "dkim=fail header.d=demo.example"])
def test_an_email_with_a_forged_sender_waits_in_quarantine_and_the_next_one_does_not(
    inbox: Inbox, verdict: str
) -> None:
    first, second = inbox.receive(email(verdict=verdict), email(message_id="<2@demo.example>"))
    assert (first.state, first.ticket, second.state) == ("quarantined", None, "opened")
    assert len(inbox.events()) == 1
    assert inbox.rows(raw_messages)[0].data


def test_while_our_mail_server_has_no_name_every_email_waits_and_says_why(inbox: Inbox) -> None:
    inbox.settings = inbox.settings.model_copy(update={"authserv_id": ""})
    ingested = inbox.receive_one(email())
    assert (ingested.state, "GARANT_SUPPORT_AUTHSERV_ID" in ingested.reason) == ("quarantined", True)


def test_a_released_email_opens_a_ticket_as_of_when_it_was_received(inbox: Inbox) -> None:
    received_at = inbox.clock()
    inbox.receive_one(email(verdict="none"))
    inbox.wait(HOUR)
    assert release(inbox, 1) == "T-000001"
    (event,) = inbox.events()
    assert isinstance(event, TicketOpened)
    assert (event.account, event.received_at) == ("A-1", received_at)
    assert inbox.rows(messages)[0].state == "released"
    assert inbox.receive_one(reply("x", more=["References: <1@demo.example>"])).ticket == "T-000001"


def test_a_message_id_in_our_form_that_we_never_used_waits_if_it_claims_to_be_ours(inbox: Inbox) -> None:
    assert inbox.receive_one(email(message_id="<reply.T-000001@garant.example>")).state == "opened"
    ours = email(sender=OUR_ADDRESS, message_id="<reply.T-000009@garant.example>")
    assert inbox.receive_one(ours).state == "quarantined"


# The same email again


def test_a_copy_of_an_email_opens_no_second_ticket(inbox: Inbox) -> None:
    copy = email().replace(b"ESMTP id 1", b"ESMTP id 2")
    assert [one.state for one in inbox.receive(email(), copy, email())] == ["opened", "repeat", "repeat"]
    assert len(inbox.events()) == 1


def test_a_mailbox_that_was_recreated_opens_only_what_is_new(inbox: Inbox) -> None:
    first, second = email(), email("Another", message_id="<2@demo.example>")
    inbox.receive(first, second)
    inbox.uid = 0
    assert inbox.receive(first) == []  # the same place in the mailbox: it is not even stored again
    inbox.uid = 0
    again = inbox.receive(first, second, email("New", message_id="<3@x>"), uidvalidity=2)
    assert [one.state for one in again] == ["repeat", "repeat", "opened"]
    assert (len(inbox.events()), len(inbox.rows(messages))) == (3, 5)


def test_a_forged_copy_that_came_first_does_not_swallow_the_true_email(inbox: Inbox) -> None:
    ingested = inbox.receive(email(verdict=FORGED), email(), email(verdict=FORGED))
    assert [one.state for one in ingested] == ["quarantined", "opened", "repeat"]


def test_emails_without_a_message_id_are_told_apart_by_the_headers_of_our_server(inbox: Inbox) -> None:
    one = email(message_id=None)
    other = one.replace(b"ESMTP id 1", b"ESMTP id 2")
    assert [found.state for found in inbox.receive(one, other, one)] == ["opened", "opened", "repeat"]


def test_a_discarded_email_does_not_wait_again_when_the_mailbox_is_recreated(inbox: Inbox) -> None:
    news = email(sender="news@shop.example", more=["List-Id: <news.shop.example>"])
    inbox.receive_one(news)
    with write_transaction(inbox.engine) as connection:
        discard_email(connection, 1, "advertising", inbox.clock)
    inbox.uid = 0
    assert [one.state for one in inbox.receive(news, uidvalidity=2)] == ["repeat"]


# Joining tickets


@pytest.mark.parametrize(
    "answer",
    [
        {"subject": "Re: It is slow [T-000001]"},
        {"subject": "AW: anders [EXT] [t-000001]"},
        {"subject": "Other words", "more": ["References: <x@y> <1@demo.example>"]},
        {"subject": "Other words", "more": ["In-Reply-To: <1@demo.example>"]},
        {"subject": "Re: [T-000001]", "sender": "ugo@demo.example"},
    ],
)
def test_a_reply_from_the_account_joins_its_ticket_and_records_nothing(
    inbox: Inbox, answer: dict[str, Any]
) -> None:
    with write_transaction(inbox.engine) as connection:
        put_contact(connection, Contact("C-3", "A-1", ("ugo@demo.example",), "Ugo", "it"), inbox.clock)
    inbox.receive_one(email())
    ingested = inbox.receive_one(reply(**answer))
    assert (ingested.state, ingested.ticket) == ("joined", "T-000001")
    assert len(inbox.events()) == 1


@pytest.mark.parametrize("sender", ["carla@other.example", "zoe@elsewhere.example", "zoe@demo.example"])
def test_a_reply_from_anybody_else_opens_a_ticket_of_its_own(inbox: Inbox, sender: str) -> None:
    inbox.receive_one(email())
    ingested = inbox.receive_one(reply(sender=sender, more=["References: <1@demo.example>"]))
    assert (ingested.state, ingested.ticket) == ("opened", "T-000002")


def test_strangers_join_only_their_own_tickets(inbox: Inbox) -> None:
    inbox.receive_one(email(sender="zoe@elsewhere.example"))
    references = ["References: <1@demo.example>"]
    own = inbox.receive_one(reply("x", sender="Zoe@elsewhere.example", more=references))
    other = inbox.receive_one(reply("x", 3, sender="max@elsewhere.example", more=references))
    assert (own.state, other.state) == ("joined", "opened")
    with write_transaction(inbox.engine) as connection:
        put_contact(connection, Contact("C-9", "A-1", ("zoe@elsewhere.example",), "Zoe", "de"), inbox.clock)
    as_contact = inbox.receive_one(reply("x", 4, sender="zoe@elsewhere.example", more=references))
    assert (as_contact.state, as_contact.ticket) == ("joined", "T-000001")


def test_a_reply_reopens_a_closed_ticket_for_thirty_days_and_then_opens_a_new_one(inbox: Inbox) -> None:
    inbox.receive_one(email())
    close(inbox)
    inbox.wait(30 * DAY)
    assert [one.state for one in inbox.receive(reply(), reply(number=3))] == ["joined", "joined"]
    assert inbox.events()[2:] == [TicketReopened("A-1", "T-000001", inbox.clock())]
    close(inbox)
    inbox.wait(30 * DAY + 1)
    late = inbox.receive_one(reply(number=4))
    assert (late.state, late.ticket) == ("opened", "T-000002")


def test_a_reply_to_a_withdrawn_ticket_opens_a_new_one(inbox: Inbox) -> None:
    inbox.receive_one(email())
    with write_transaction(inbox.engine) as connection:
        record_event(connection, TicketWithdrawn("A-1", "T-000001", inbox.clock()), inbox.clock)
    assert inbox.receive_one(reply()).ticket == "T-000002"


def test_of_two_tickets_in_one_thread_the_subject_names_the_one_else_the_latest_counts(inbox: Inbox) -> None:
    inbox.receive_one(email())
    close(inbox)
    inbox.wait(40 * DAY)
    inbox.receive_one(reply(more=["References: <1@demo.example>"]))
    references = ["References: <1@demo.example> <2@demo.example>"]
    assert inbox.receive_one(reply("Re: x [T-000002]", 3, more=references)).ticket == "T-000002"
    assert inbox.receive_one(reply("Re: x", 4, more=references)).ticket == "T-000002"
    assert all(len(row.digest) == 64 for row in inbox.rows(ticket_message_ids))


# Emails that machines write

FROM_MACHINES = [
    "Auto-Submitted: auto-generated",
    "List-Id: <it.demo.example>",
    "List-Unsubscribe: <mailto:leave@demo.example>",
    "Precedence: list",
    "Precedence: bulk",
    "X-Loop: it@demo.example",
    "Return-Path: <>",
]
AUTOMATIC_REPLIES = [
    "Auto-Submitted: auto-replied",
    "X-Autoreply: yes",
    "Precedence: auto_reply",
    'Content-Type: multipart/report; report-type="disposition-notification"; boundary="b"',
]


def automatic(header: str, subject: str = "It is slow", **more: Any) -> bytes:
    """An email with the header; a Return-Path replaces the usual one."""
    raw = email(subject, more=[header], **more)
    return raw.partition(b"\r\n")[2] if header.startswith("Return-Path") else raw


@pytest.mark.parametrize("header", FROM_MACHINES)
def test_a_contacts_machine_opens_and_joins_tickets_but_gets_no_automatic_answer(
    inbox: Inbox, header: str
) -> None:
    ingested = inbox.receive_one(automatic(header))
    assert (ingested.state, ingested.ticket) == ("opened", "T-000001")
    opened = TicketOpened("A-1", "S-1", "T-000001", "moderate", "unclassified", inbox.clock())
    assert inbox.events() == [opened]
    assert inbox.rows(tickets)[0].acknowledged  # nothing will be sent
    close(inbox)
    joined = inbox.receive_one(automatic(header, "Re: x [T-000001]", message_id="<2@x>"))
    assert (joined.state, joined.ticket) == ("joined", "T-000001")
    assert isinstance(inbox.events()[-1], TicketReopened)


@pytest.mark.parametrize("header", FROM_MACHINES[:-1])
@pytest.mark.parametrize("more", [{"sender": "news@shop.example"}, {"verdict": FORGED}])
def test_any_other_machine_waits_for_a_person_who_can_make_its_email_a_ticket(
    inbox: Inbox, header: str, more: dict[str, str]
) -> None:
    received_at = inbox.clock()
    assert inbox.receive_one(automatic(header, **more)).state == "quarantined"
    inbox.wait(HOUR)
    assert release(inbox, 1) == "T-000001"
    (event,) = inbox.events()
    assert isinstance(event, TicketOpened)
    assert event.received_at == received_at
    assert inbox.rows(tickets)[0].acknowledged


@pytest.mark.parametrize("header", AUTOMATIC_REPLIES)
def test_an_automatic_reply_or_report_opens_nothing_unless_a_person_releases_it(
    inbox: Inbox, header: str
) -> None:
    inbox.receive_one(email())
    close(inbox)
    alone = inbox.receive_one(automatic(header, "Out of office", message_id="<2@x>"))
    joined = inbox.receive_one(automatic(header, "Re: x [T-000001]", message_id="<3@x>"))
    assert (alone.state, alone.ticket, joined.state, joined.ticket) == (
        *("automatic", None),
        *("automatic", "T-000001"),
    )
    assert [type(event) for event in inbox.events()] == [TicketOpened, TicketClosed]
    assert len(inbox.rows(raw_messages)) == 3
    assert release(inbox, 2) == "T-000002"
    assert inbox.rows(tickets)[1].acknowledged


@pytest.mark.parametrize("sender", [STAFF, OUR_ADDRESS])
def test_an_automatic_email_of_our_own_does_not_count_as_an_answer_and_opens_nothing(
    inbox: Inbox, sender: str
) -> None:
    inbox.receive_one(email())
    header = ["Auto-Submitted: auto-generated"]
    inbox.receive_one(email("[T-000001]", sender=sender, message_id="<2@x>", to=ANNA, more=header))
    own_id = "<deadline.T-1@garant.example>"  # of a warning to staff
    warning = email("[T-000001]", sender="garant@garant.example", message_id=own_id, to=STAFF, more=header)
    assert inbox.receive_one(warning).state == "automatic"
    assert (len(inbox.events()), len(inbox.rows(tickets)), inbox.rows(outgoing_emails)) == (1, 1, [])


# Bounces


def bounce(message_id: str, to: str = OUR_ADDRESS) -> bytes:
    return (
        b"Return-Path: <>\r\nFrom: MAILER-DAEMON@mail.garant.example\r\nTo: " + to.encode() + b"\r\n"
        b'Content-Type: multipart/report; report-type=delivery-status; boundary="b"\r\n\r\n'
        b"--b\r\n\r\nfailed\r\n--b\r\nContent-Type: message/delivery-status\r\n\r\nReporting-MTA: dns; x\r\n"
        b"\r\nFinal-Recipient: rfc822; anna@demo.example\r\nAction: failed\r\nStatus: 5.1.1\r\n\r\n"
        b"--b\r\nContent-Type: message/rfc822\r\n\r\nMessage-ID: "
        + message_id.encode()
        + b"\r\n\r\nx\r\n--b--\r\n"
    )


def test_a_bounce_counts_only_at_the_return_address_of_the_email_that_bounced(inbox: Inbox) -> None:
    stray = inbox.receive_one(bounce("<reply.x@elsewhere>"))
    assert (stray.state, stray.reason, inbox.events()) == (
        "bounce",
        "it names none of the emails that we sent",
        [],
    )
    inbox.receive(email(), from_staff())
    (sent,) = inbox.rows(outgoing_emails)
    forged = inbox.receive_one(bounce(sent.message_id))
    assert (forged.state, forged.ticket) == ("bounce", None)
    assert inbox.rows(outgoing_emails)[0].state == "waiting"
    true = inbox.receive_one(bounce("<unknown@x>", f"support+{sent.return_token}@garant.example"))
    assert (true.state, true.ticket) == ("bounce", "T-000001")
    assert inbox.rows(outgoing_emails)[0].state == "bounced"
    assert inbox.rows(messages)[-1].contact == "C-1"


# Answers of our staff


def from_staff(text: str = "Try again now.", **more: Any) -> bytes:
    return email("Re: It is slow [T-000001]", text, sender=STAFF, message_id="<s@garant>", **more)


@pytest.mark.parametrize("to", [ANNA, "anna@home.example", "ugo@demo.example", "Eva@elsewhere.example"])
def test_an_answer_to_anybody_of_the_customer_is_the_first_response(inbox: Inbox, to: str) -> None:
    with write_transaction(inbox.engine) as connection:
        anna = Contact("C-1", "A-1", (ANNA, "anna@home.example"), "Anna Rossi", "it")
        for contact in (anna, Contact("C-3", "A-1", ("ugo@demo.example",), "Ugo", "it")):
            put_contact(connection, contact, inbox.clock)
    inbox.receive(email(), email(sender="eva@elsewhere.example", message_id="<2@x>", verdict="none"))
    release(inbox, 2, ticket="T-000001")
    assert inbox.receive_one(from_staff(to=f"You <{to}>", more=[f"Cc: {OUR_ADDRESS}"])).state == "staff"
    assert inbox.events()[-1] == FirstResponseSent("A-1", "T-000001", inbox.clock())
    assert inbox.rows(outgoing_emails) == []


def test_an_answer_to_us_only_is_forwarded_once_and_replies_to_it_join_the_ticket(inbox: Inbox) -> None:
    inbox.receive_one(email())
    assert inbox.receive_one(from_staff()).state == "staff"
    assert isinstance(inbox.events()[-1], FirstResponseSent)
    (sent,) = inbox.rows(outgoing_emails)
    assert (sent.recipient, sent.contact, sent.purpose) == (ANNA, "C-1", "reply")
    for line in (b"Try again now.", b"In-Reply-To: <1@demo.example>", b"Subject: Re: It is slow [T-000001]"):
        assert line in sent.data
    assert b"Auto-Submitted" not in sent.data
    inbox.receive_one(from_staff())
    assert len(inbox.rows(outgoing_emails)) == 1
    assert inbox.receive_one(reply("Other", 9, more=[f"In-Reply-To: {sent.message_id}"])).ticket == "T-000001"


@pytest.mark.parametrize("to", ["max@garant.example", "help@supplier.example", "carla@other.example"])
def test_a_note_with_us_only_in_copy_goes_to_nobody(inbox: Inbox, to: str) -> None:
    inbox.receive_one(email())
    ingested = inbox.receive_one(from_staff(to=to, more=[f"Cc: {OUR_ADDRESS}"]))
    assert (ingested.state, ingested.ticket) == ("staff", "T-000001")
    assert (len(inbox.events()), inbox.rows(outgoing_emails)) == (1, [])


@pytest.mark.parametrize("verdict", [FORGED, "none"])
def test_a_forged_staff_address_answers_nothing(inbox: Inbox, verdict: str) -> None:
    inbox.receive_one(email())
    assert inbox.receive_one(from_staff(verdict=verdict)).state == "quarantined"
    assert len(inbox.events()) == 1


def test_an_answer_is_forwarded_with_its_attachments_unless_they_are_too_large(inbox: Inbox) -> None:
    inbox.receive_one(email())
    header, parts = b"Message-ID: <s@garant>", b'\r\nContent-Type: multipart/mixed; boundary="b"'
    body = b"--b\r\n\r\nsee\r\n--b\r\nContent-Type: application/pdf\r\n\r\n%PDF\r\n--b--\r\n"
    attached = from_staff().replace(header, header + parts).replace(b"Try again now.\r\n", body)
    inbox.settings.max_attachment_bytes = 3
    ingested = inbox.receive_one(attached)
    assert (ingested.state, "too large" in ingested.reason) == ("quarantined", True)
    inbox.settings.max_attachment_bytes = 4
    assert inbox.receive_one(attached.replace(b"<s@", b"<s2@")).state == "staff"
    notice, reply = inbox.rows(outgoing_emails)
    with inbox.engine.connect() as connection:
        whole = get_email(connection, reply.id).data
    assert (notice.recipient, download_attachment(whole, 1).body) == (STAFF, b"%PDF")


def test_an_answer_without_a_ticket_waits_for_a_person(inbox: Inbox) -> None:
    assert inbox.receive_one(email("Hello", sender=STAFF, message_id="<s1@garant>")).state == "quarantined"


# Emails that cannot be handled


def test_an_email_that_cannot_be_handled_waits_alone_and_holds_up_nobody(
    inbox: Inbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    classify = ingestion.classify_email

    def fail(received: Any, *rest: Any) -> Any:
        if received.parsed.subject == "poison":
            raise ZeroDivisionError
        return classify(received, *rest)

    monkeypatch.setattr(ingestion, "classify_email", fail)
    ingested = inbox.receive(
        email(), email("poison", message_id="<2@x>"), email("behind", message_id="<3@x>")
    )
    assert [(one.state, one.ticket) for one in ingested] == [
        ("opened", "T-000001"),
        ("quarantined", None),
        ("opened", "T-000002"),
    ]
    assert "ZeroDivisionError" in ingested[1].reason
    assert len(inbox.rows(raw_messages)) == 3
    assert not inbox.rows(messages)[1].text


def test_emails_that_could_not_be_fetched_wait_each_by_itself(inbox: Inbox) -> None:
    for uid in (1, 2):
        lost = FetchedEmail(1, uid, inbox.clock(), 9, b"", problem="the server gave nothing")
        ingested = ingest_email(inbox.engine, inbox.settings, "test", lost, inbox.clock)
        assert ingested is not None
        assert (ingested.state, "the server gave nothing" in ingested.reason) == ("quarantined", True)


def test_staff_see_that_only_the_beginning_of_an_email_could_be_fetched(inbox: Inbox) -> None:
    raw, problem = email(), "only its beginning could be fetched"
    partial = FetchedEmail(1, 1, inbox.clock(), 2_000_000, raw, problem)
    ingested = ingest_email(inbox.engine, inbox.settings, "test", partial, inbox.clock)
    assert ingested is not None
    assert ingested.state == "opened"
    assert inbox.rows(messages)[0].reason == f"a ticket of a contact; {problem}"
