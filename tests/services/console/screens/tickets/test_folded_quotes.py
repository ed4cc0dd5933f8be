"""The console and the portal fold the same quotes, over the real support service."""

import html
import re

import pytest

from garant.client import SUPPORT
from garant.client.support.tickets import GET_TICKET
from garant.time import HOUR, MINUTE
from services.console.screens.tickets.timeline import read_timeline
from services.support.mail.reading.parse_email import parse_email
from services.support.tables import outgoing_emails, tickets
from services.support.tickets.acknowledgements import acknowledge_ticket
from shared.database import write_transaction
from tests.services.console.kit.console import new_console, sign_in
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import portal_services
from tests.services.support.kit.basics import email

HEADING = "From: Support\nSent: 15 December 2026 10:00\nTo: Anna\nSubject: RE: Export"
FORWARD = "The supplier says this.\n\nOn 3 May 2026, Max wrote:\n> The firewall blocks port 443 since Monday."
REPLY = "We have raised the limit.\nPlease export again.\nDoes it work now?"
NOTE = "The firewall blocks port 443 since Monday."


def read_passages(page):
    """The texts of a page's emails and notes; None for each that is folded."""
    found = re.findall(r'(</summary>)?<(?:p|div) class="text">(.*?)</(?:p|div)>', page, re.DOTALL)
    assert "<b>now" not in page
    return [None if summary else html.unescape(text) for summary, text in found]


@pytest.mark.usefixtures("kafka")
def test_console_and_portal_fold_quotes_of_our_emails_in_place_and_show_a_forward(tmp_path):
    with portal_services(tmp_path) as services:
        inbox, clock = services.inbox, services.clock
        ticket = inbox.receive_one(email("Export", "It stops.", message_id="<a@demo.example>")).ticket

        def answer(text):
            clock.now += MINUTE
            inbox.receive(email(f"RE: [{ticket}] Export", text, message_id=f"<{clock.now}@demo.example>"))

        def read_last_sent():
            return parse_email(
                [one for one in inbox.rows(outgoing_emails) if one.ticket == ticket][-1].data
            ).text

        [row] = (one for one in inbox.rows(tickets) if one.ticket == ticket)
        with write_transaction(inbox.engine) as connection:
            acknowledge_ticket(connection, inbox.settings, row, row.received_at + HOUR, clock)
        answer(f"Please hurry.\n\n{HEADING}\n\n{read_last_sent()}")
        clock.now += MINUTE
        SUPPORT.post(f"/tickets/{ticket}/response", {"text": REPLY})
        SUPPORT.post(f"/tickets/{ticket}/notes", {"text": NOTE})
        answer(f"No.\n\n{HEADING}\n\n{read_last_sent()}\n\nPS: <b>now it does")
        answer(FORWARD)

        shown = read_passages(new_portal("A-1", clock=clock).get(f"/tickets/{ticket}").text)
        staff = new_console(tmp_path, clock)
        sign_in(staff)
        for_staff = read_passages(staff.get(f"/tickets/{ticket}").text)
    last = ["No.", None, "PS: <b>now it does", FORWARD]
    assert shown == ["It stops.", "Please hurry.", None, REPLY, *last]
    assert for_staff[-8:] == ["Please hurry.", None, REPLY, NOTE, *last]


def read_texts(received, sent=()):
    """What the console shows of the emails that came in, one an hour, before the `sent` ones went out."""
    both = {"attachments": [], "sender_name": "Anna", "state": "joined"}
    messages = [
        {"message": n, "received_at": f"2026-11-03T0{n}:00:00.000Z", "text": text, **both}
        for n, text in enumerate(received)
    ]
    both = {"attachments": [], "id": "1", "purpose": "reply", "state": "accepted", "author": "eve"}
    both["sent_at"] = "2026-11-03T10:00:01.000Z"
    emails = [
        {"created_at": "2026-11-03T10:00:00.000Z", "recipient": None, "text": text, **both} for text in sent
    ]
    ticket = {"messages": messages, "emails": emails, "notes": [], "events": [], "assigned_at": None}
    timeline = read_timeline(GET_TICKET.read(ticket))
    return [(one.text, one.quoted) for one in timeline if one.source == "messages"]


def test_a_later_reply_that_quotes_an_email_folds_nothing_in_it():
    assert read_texts(["It stops.", FORWARD], [f"Thanks.\n\n--\nSupport\n\n{FORWARD}"])[1] == (FORWARD, "")


def test_a_first_email_folds_nothing_because_the_ticket_lacks_what_it_quotes():
    for text in (FORWARD, "The log says:\n> disk full", f"See below.\n\n{HEADING}\n\n> {NOTE}"):
        assert read_texts([text]) == [(text, "")]
