"""Staff who were removed no longer count as staff, although the settings still name them."""

from __future__ import annotations

import pytest

from services.support.people.staff.recipients import (
    list_alert_recipients,
    list_ticket_emails,
    list_ticket_staff,
)
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from tests.services.support.kit.basics import ANNA, STAFF, Inbox, add_customers, email, support_settings

MAX = "max@garant.example"


@pytest.fixture(scope="module")
def api_settings():
    return support_settings(console_url="https://console.garant.example")


def invite(http, address):
    return http.post("/staff", json={"address": address, "roles": ["support"]}).json()["person"]


@pytest.fixture(params=["remove", "erase"])
def removed(request, http):
    path = f"/staff/{invite(http, STAFF)}"
    answer = http.post(f"{path}/remove", json={}) if request.param == "remove" else http.delete(path)
    assert answer.status_code == 204


def list_recipients(engine, **named):
    settings = SupportSettings(**named)
    with engine.connect() as connection:
        alerted, warned = list_alert_recipients(connection, settings), list_ticket_staff(connection, settings)
        readers = {one.address for one in list_ticket_emails(connection, settings)}
    return {address.lower() for address in alerted}, {*warned}, readers


@pytest.mark.usefixtures("removed")
def test_they_get_no_emails_until_they_are_invited_again(engine, http):
    both = {"staff": f"{STAFF},{MAX}", "alert_to": f"{STAFF.upper()},{MAX}"}
    assert list_recipients(engine, **both) == ({MAX},) * 3
    invite(http, STAFF)
    assert list_recipients(engine, **both) == ({STAFF, MAX},) * 3


@pytest.mark.usefixtures("removed")
def test_the_invited_people_take_over_if_the_settings_name_nobody_else(engine, http):
    invite(http, MAX)
    assert list_recipients(engine, staff=STAFF, alert_to=STAFF) == ({MAX},) * 3


@pytest.mark.usefixtures("removed")
def test_their_emails_are_not_sent_on_as_answers_until_they_are_invited_again(engine, http, clock):
    add_customers(engine, clock)
    inbox = Inbox(engine, clock)
    ticket = inbox.receive_one(email()).ticket

    def answer(number):
        reply = email(f"Re: [{ticket}]", f"Answer {number}", sender=STAFF, message_id=f"<{number}@x>")
        return inbox.receive_one(reply).is_note, {row.recipient for row in inbox.rows(outgoing_emails)}

    assert answer(1) == (True, set())
    invite(http, STAFF)
    is_note, recipients = answer(2)
    assert (is_note, ANNA in recipients) == (False, True)
