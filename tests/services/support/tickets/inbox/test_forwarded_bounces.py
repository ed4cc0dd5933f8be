"""Reports that a relay or staff forward, and the addresses that bounces and refusals pause. The reports are
made up, in the shapes that SendGrid, Google and Microsoft use."""

from email import message_from_bytes
from email.utils import formatdate

import pytest
from sqlalchemy import update

from garant.client.support.contacts import Recipient
from garant.time import HOUR, MINUTE
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.sending.due_emails import record_result, select_due_emails
from services.support.mail.sending.outbox import get_email, give_up_email, queue_email, resend_email
from services.support.mail.sending.smtp_client import Accepted, Refused
from services.support.mail.writing.render_email import RenderedEmail
from services.support.mail.writing.write_email import write_email
from services.support.notifications.paused_addresses import find_paused, resume_address
from services.support.tables import messages, outgoing_emails
from services.support.tickets.erasure.erase_contact import erase_sender
from services.support.tickets.inbox import diagnose_mail
from services.support.tickets.inbox.forwarded_bounces import is_believed
from services.support.tickets.replies import answer_ticket
from shared.database import write_transaction
from tests.services.support.kit.basics import (
    ANNA,
    OUR_ADDRESS,
    STAFF,
    Inbox,
    add_customers,
    email,
    support_settings,
)

UGO, ZOE, RELAY = "ugo@demo.example", "zoe@partner.example", "no-reply@sendgrid.net"
UNKNOWN = "Status: 5.1.1\r\nDiagnostic-Code: 550 5.1.1 nobody of that name"
ACCEPTED, REFUSED = Accepted("2.0.0 queued"), Refused(550, "5.1.1 (address): User unknown")


@pytest.fixture
def inbox(engine, clock):
    add_customers(engine, clock)
    return Inbox(engine, clock)


def write(inbox, function, *arguments, **more):
    with write_transaction(inbox.engine) as connection:
        return function(connection, *arguments, **more)


def deliver(inbox, answers=None):
    for one in write(inbox, select_due_emails, inbox.clock(), 99, ()):
        write(inbox, record_result, one, (answers or {}).get(one.recipient, ACCEPTED), inbox.clock())


def post(inbox, answers):
    """An hour later, email each address in `answers` and let the relay answer. Returns the Message-IDs."""
    inbox.wait(HOUR)
    ids = []
    for to in answers:
        key, text = f"{inbox.clock()}/{to}", RenderedEmail("News", "All is well.", None)
        one = write_email(inbox.settings, "test", key, Recipient(to, "", "en"), text, inbox.clock())
        write(inbox, queue_email, key, "test", one, contact=f"status-s{to}")
        ids.append(one.message_id)
    deliver(inbox, answers)
    return ids


@pytest.fixture
def reply(inbox):
    """The row of a reply to Anna, whose Message-ID the copies to Ugo and Zoe share."""
    inbox.receive_one(email(more=[f"Cc: {UGO}, {ZOE}"]))
    write(inbox, answer_ticket, inbox.settings, "T-000001", "Done.", inbox.clock, is_personal=True)
    deliver(inbox)
    return next(row for row in inbox.rows(outgoing_emails) if row.recipient == ANNA)


def multipart(kind, parts, subject, **more):
    line = f"--{kind[:5]}"
    text = "".join(f"{line}\r\nContent-Type: {one}\r\n\r\n{body}\r\n" for one, body in parts) + f"{line}--"
    return email(subject, text, more=[f"Content-Type: multipart/{kind}; boundary={kind[:5]}"], **more)


def report(message_id, *recipients, sender=RELAY, status=UNKNOWN, action="failed", arrived="", **more):
    blocks = [f"Final-Recipient: rfc822; {one}\r\nAction: {action}\r\n{status}" for one in recipients]
    parts = [
        ("text/plain", "The email was not delivered."),
        (
            "message/delivery-status",
            "\r\n\r\n".join([f"Arrival-Date: {arrived or '2026-11-23 10-00-00'}", *blocks]),
        ),
        ("message/rfc822", f"Message-ID: {message_id}\r\nTo: {ANNA}\r\nCc: {UGO}, {ZOE}\r\n\r\nDone."),
    ]
    return multipart("report; report-type=delivery-status", parts, "Undelivered", sender=sender, **more)


def forward(*reports, sender=STAFF, **more):
    parts = [("text/plain", "See these."), *(("message/rfc822", one.decode()) for one in reports)]
    return multipart("mixed", parts, "Fwd: Undelivered", sender=sender, message_id="<f@x.example>", **more)


def bounced(inbox):
    return {row.recipient for row in inbox.rows(outgoing_emails) if row.state == "bounced"}


@pytest.mark.parametrize(
    ("believed", "senders"),
    [
        (True, f"{RELAY} {STAFF} mailer-daemon@relay.example postmaster@mx.demo.example"),
        (True, "mailer-daemon@mail.garant.example"),
        (False, f"{UGO} postmaster@partner.example eva@relay.example no-reply@sendgrid.net.example"),
    ],
)
def test_only_staff_and_the_mail_systems_on_the_way_are_believed(believed, senders):
    settings = support_settings(smtp_host="smtp.relay.example")
    assert {is_believed(one, ANNA, settings) for one in senders.split()} == {believed}


@pytest.mark.parametrize("named", [{ANNA}, {UGO}, {UGO, ZOE}])
def test_a_forwarded_report_marks_the_recipients_that_it_names(inbox, reply, named):
    handled = inbox.receive_one(report(reply.message_id, *map(str.upper, named)))
    assert (handled.state, handled.ticket, bounced(inbox)) == ("bounce", "T-000001", named)


def test_a_report_needs_a_believed_sender_the_message_id_and_the_recipient(inbox, reply):
    id, both = reply.message_id, f"{ZOE}\r\nOriginal-Recipient: rfc822; {ANNA}"
    inbox.receive(
        report(id, ANNA, verdict="dkim=fail header.d=sendgrid.net"),
        report(id, "eva@demo.example"),
        report("<other@garant.example>", ANNA),
        report(id, ANNA, sender=UGO),
        report(id, ANNA, to="support+r0123456789abcdef0123@garant.example"),
        email("Undeliverable", f"550 5.1.1 {ANNA}\r\nMessage-ID: {id}", sender=STAFF),
        forward(report(id, ANNA), sender=UGO),
        forward(report(id, ANNA), verdict="none"),
        forward(report(id, ANNA), to=f"{OUR_ADDRESS}, {UGO}"),
    )
    assert bounced(inbox) == set()
    inbox.receive_one(report(id, both, sender="postmaster@partner.example"))
    assert bounced(inbox) == {ZOE}


def test_staff_forward_reports_as_attachments(inbox):
    first, second = post(inbox, {UGO: ACCEPTED, ZOE: ACCEPTED})
    reports = report(first, UGO, sender="mailer-daemon@x.example", verdict="none"), report(second, ZOE)
    assert inbox.receive_one(forward(reports[0])).contact == f"status-s{UGO}"
    assert bounced(inbox) == {UGO}
    assert inbox.receive_one(forward(*reports)).erased  # erasing one of the two would not find it
    assert bounced(inbox) == {UGO, ZOE}


def test_a_repeated_report_and_a_late_notice_of_a_delay_change_nothing(inbox, reply):
    inbox.receive_one(report(reply.message_id, ANNA))
    before = inbox.rows(outgoing_emails)
    inbox.wait(HOUR)
    inbox.receive(*(report(reply.message_id, ANNA, action=one) for one in ("failed", "delayed")))
    assert inbox.rows(outgoing_emails) == before


def test_a_report_about_the_first_attempt_does_not_count_against_the_second(inbox, reply):
    first = report(reply.message_id, ANNA)
    inbox.receive_one(first)
    inbox.wait(HOUR)
    write(inbox, resend_email, reply.id, inbox.clock)
    inbox.receive_one(first)
    deliver(inbox)
    inbox.receive_one(first)
    assert write(inbox, get_email, reply.id).state == "accepted"
    inbox.receive_one(report(reply.message_id, ANNA, arrived=formatdate(inbox.clock() // 1_000 - 5)))
    assert bounced(inbox) == {ANNA}


def test_a_report_about_an_erased_recipient_is_not_stored(inbox, reply):
    erase_sender(inbox.engine, ZOE, inbox.clock)
    assert inbox.receive_one(report(reply.message_id, UGO, ZOE)).erased
    assert bounced(inbox) == {UGO, None}
    assert ZOE not in str([*inbox.rows(outgoing_emails), inbox.rows(messages)[-1]])


def paused(inbox):
    listed = set(write(inbox, find_paused, inbox.clock()))
    assert listed == set(write(inbox, find_paused, inbox.clock(), [ANNA, UGO, ZOE]))
    return listed


@pytest.mark.parametrize(
    "status",
    [
        "Status: 4.0.0\r\nDiagnostic-Code: smtp; DNS Error: 17 NXDOMAIN\r\n Domain name not found: x.example",
        "Status: 5.4.310\r\nDiagnostic-Code: smtp;550 5.4.310 DNS domain x.example does not exist",
    ],
)
def test_a_dead_domain_pauses_its_address(inbox, status):
    for _ in range(3):
        inbox.receive_one(report(*post(inbox, {ZOE: ACCEPTED}), ZOE, status=status))
    assert paused(inbox) == {ZOE}


@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        ({ZOE: REFUSED}, {ZOE}),
        ({ZOE: REFUSED, UGO: REFUSED, ANNA: ACCEPTED}, {ZOE, UGO}),
        ({ZOE: REFUSED, UGO: REFUSED}, set()),
        ({ZOE: Refused(550, "5.1.1 (address): Sender address rejected: User unknown")}, set()),
        ({ZOE: Refused(550, "Unrouteable address"), ANNA: ACCEPTED}, set()),
        ({ZOE: Refused(550, "5.2.1 This account is disabled")}, set()),
    ],
)
def test_the_relays_refusal_pauses_only_an_address_that_it_singles_out(inbox, answers, expected):
    for _ in range(3):
        post(inbox, answers)
    inbox.wait(10 * MINUTE)
    post(inbox, {STAFF: ACCEPTED})
    assert paused(inbox) == expected


@pytest.mark.parametrize("end", ["resume", "resend", "give up", "internal"])
def test_a_refusal_stops_counting(inbox, end):
    for _ in range(3):
        post(inbox, {ZOE: REFUSED})
    last = f"{inbox.clock()}/{ZOE}"
    with write_transaction(inbox.engine) as connection:
        if end == "resume":
            assert resume_address(connection, ZOE, inbox.clock())
        elif end == "resend":
            resend_email(connection, last, inbox.clock)
        elif end == "give up":
            give_up_email(connection, last)
        else:
            connection.execute(update(outgoing_emails).values(reason="internal error: invalid recipient"))
    assert paused(inbox) == set()


@pytest.mark.parametrize(("host", "keep"), [("smtp.postmarkapp.com", "true"), ("smtp.relay.example", None)])
def test_our_emails_ask_for_bounces_but_for_no_automatic_replies(engine, clock, host, keep):
    inbox = Inbox(engine, clock, smtp_host=host)
    post(inbox, {ZOE: ACCEPTED})
    raw = write(inbox, get_email, f"{clock()}/{ZOE}").data
    sent, parsed = message_from_bytes(raw), parse_email(raw)
    assert (sent["X-Auto-Response-Suppress"], sent["X-PM-KeepID"]) == ("DR, RN, NRN, OOF, AutoReply", keep)
    assert (parsed.automatic, parsed.reply_unwanted) == ("auto-generated", True)


@pytest.mark.parametrize(("host", "is_told"), [("smtp.sendgrid.net", True), ("smtp.relay.example", False)])
def test_the_check_says_if_the_relay_keeps_bounces(monkeypatch, host, is_told):
    async def try_nothing(*_):
        return []

    monkeypatch.setattr(diagnose_mail, "_try_senders", try_nothing)
    lines = diagnose_mail.diagnose(support_settings(smtp_host=host))
    assert any("forward" in text for _, text in lines) == is_told
