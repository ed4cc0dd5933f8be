"""A contact opens a ticket in the portal, against the real support service."""

import os
from datetime import date

import pytest

from garant.client import SUPPORT, send_request
from garant.client.support.profile import GET_PROFILE
from garant.time import HOUR, MINUTE
from services.support.mail.reading.parse_email import parse_email
from services.support.settings import SupportSettings
from services.support.tables import activity, messages, outgoing_emails, subscriptions, tickets
from services.support.tickets.acknowledgements import acknowledge_ticket
from services.support.tickets.erasure.erase_contact import erase_contact
from services.support.tickets.inbox.portal_tickets import can_open_tickets
from shared.database import write_transaction
from tests.kit.own_words import with_words
from tests.kit.stored_terms import store_terms
from tests.services.console.kit import console
from tests.services.console.kit.console import form_token
from tests.services.portal.kit.portal import new_portal, sign_in
from tests.services.portal.kit.portal_services import portal_services
from tests.services.support.kit.basics import ANNA, email

FORM = {
    "subject": "Wie [T-000002] 🔥",
    "text": "Grüße <b>\n.\nx=1",
    "severity": "down",
    "subscription": "S-3",
}


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    settings = {"portal_url": "https://my.example", "portal_tickets": True}
    with portal_services(tmp_path_factory.mktemp("new-ticket"), **settings) as running:
        first = next(one for one in running.inbox.rows(subscriptions) if one.subscription == "S-1")
        with write_transaction(running.inbox.engine) as connection:
            connection.execute(subscriptions.insert(), {**first._mapping, "subscription": "S-3"})
        yield running


@pytest.fixture
def portal(services):
    services.clock.now += HOUR
    browser = new_portal(clock=services.clock)
    sign_in(browser, services.inbox.engine, ANNA)
    browser.post("/language", data={"language": "en"})
    return browser


def send(portal, **fields):
    token = form_token(portal.get("/tickets").text)
    return portal.post("/tickets/new", data={"form": token, "key": "k", **FORM, **fields})


def test_a_form_sent_twice_opens_one_ticket_that_is_acknowledged_like_an_email(services, portal):
    assert "Application down in production" in portal.get("/tickets/new").text
    assert [send(portal, **{name: " "}).status_code for name in FORM] == [422] * 4
    (address,) = {send(portal).headers["location"] for _ in range(2)}
    assert "Grüße &lt;b&gt;\n.\nx=1" in portal.get(address).text
    row = services.inbox.rows(tickets)[-1]
    assert (row.subject, row.severity, row.subscription) == (FORM["subject"], "down", "S-3")
    assert [one.author for one in services.inbox.rows(activity) if one.subject == row.ticket] == [
        "contact/C-1"
    ]
    with write_transaction(services.inbox.engine) as connection:
        acknowledge_ticket(connection, services.inbox.settings, row, row.received_at + HOUR, services.clock)
    assert [one["recipient"] for one in SUPPORT.get(address)["emails"]] == [ANNA]


def test_a_subject_with_an_encoded_line_break_can_be_answered(portal):
    address = send(portal, subject="Garbled: =?utf-8?q?=0A?=").headers["location"]
    assert SUPPORT.post(f"{address}/response", {"text": "Hello"})["responded_at"]


def test_the_eleventh_ticket_of_an_hour_is_refused_and_keeps_its_text(services, portal):
    assert {send(portal, key=str(number)).status_code for number in range(10)} == {303}
    refused = send(portal).text
    assert ("too many tickets" in refused, "Grüße" in refused) == (True, True)
    services.clock.now += HOUR
    assert send(portal).status_code == 303


def test_only_a_session_opens_a_ticket_for_its_own_account_and_erasure_takes_the_text(services, monkeypatch):
    SUPPORT.put("/contacts/C-7", {"account": "A-1", "addresses": ["eva@demo.example"], "language": "en"})
    portal = new_portal(clock=services.clock)
    assert portal.post("/tickets/new", data=FORM).headers["location"] == "/sign-in"
    sign_in(portal, services.inbox.engine, "eva@demo.example")

    def ask(account="A-1", **fields):
        body = FORM | {"secret": portal.cookies["garant-portal"], "contact": "C-7", "key": "k"} | fields
        headers = {"Authorization": f"Bearer {os.environ['GARANT_PORTAL_TOKEN']}"}
        return send_request("POST", f"{SUPPORT.url}/portal/accounts/{account}/tickets", body, headers).status

    assert (ask("B-1"), ask(contact="C-1"), ask(secret="x" * 43), ask(subscription="S-2")) == (
        404,
        404,
        404,
        422,
    )
    with monkeypatch.context() as patch:
        patch.setattr(services.inbox.settings, "portal_tickets", False)
        assert (ask(), portal.get("/tickets/new").status_code) == (404, 404)
        assert "/tickets/new" not in portal.get("/tickets").text
    assert (ask(), ask()) == (201, 200)
    erase_contact(services.inbox.engine, "C-7", services.clock)
    assert (ask(), services.inbox.rows(messages)[-1].text) == (404, None)


def test_the_form_is_offered_where_garant_is_the_help_desk():
    cases = ({"imap_host": "x"}, {}, {"imap_host": "x", "zammad_secret": "s" * 16})
    new, upgraded = GET_PROFILE.read({"zone": "Europe/Berlin"}), GET_PROFILE.read({})
    assert [can_open_tickets(SupportSettings(**one), new, "A-1") for one in cases] == [True, False, False]
    assert not can_open_tickets(SupportSettings(**cases[0]), upgraded, "A-1")


def test_customers_see_and_write_the_names_of_the_terms_in_force(services, portal, tmp_path):
    inbox = services.inbox
    store_terms(inbox.engine, with_words(), "words", date(2026, 12, 2))
    store_terms(
        inbox.engine, with_words(severities={"down": {"name": {"en": "Later"}}}), "2", date(2099, 1, 1)
    )
    services.clock.now += MINUTE  # the portal asks again
    form, name = portal.get("/tickets/new").text, "P1 &lt;i&gt;{0}"
    assert f'<option value="down">{name}</option>' in form
    assert f'<dt>{name}</dt><dd class="text">Nobody can work.</dd>' in form
    assert "<dt>Limited impact</dt>" in form
    ticket = inbox.receive_one(email("[NOTFALL] Hilfe", message_id="<words@demo.example>")).ticket
    [row] = (one for one in inbox.rows(tickets) if one.ticket == ticket)
    assert row.severity == "down"
    assert all(name in portal.get(address).text for address in ("/tickets", f"/tickets/{ticket}"))
    with write_transaction(inbox.engine) as connection:
        acknowledge_ticket(connection, inbox.settings, row, row.received_at + HOUR, services.clock)
    staff = console.new_console(tmp_path, services.clock)
    console.sign_in(staff)
    assert all(name in staff.get(address).text for address in ("/tickets", f"/tickets/{ticket}"))
    assert "Nobody can work." in staff.get("/tickets/new").text
    assert f"<code>[{name}]</code>" in portal.get("/tickets").text
    assert "P1 <i>{0}" in parse_email(inbox.rows(outgoing_emails)[-1].data).text


def test_during_an_outage_the_form_proposes_down_unless_the_vendor_has_switched_that_off(services, portal):
    now = services.clock.now
    outage = {"starts_at": now - MINUTE, "ends_at": None, "spans": [[now - MINUTE, now + MINUTE]]}
    target = {"names": {"en": "Shop <b>"}, "subscriptions": ["S-3"], "outages": [outage]}
    assert " selected>Application down" not in portal.get("/tickets/new").text
    SUPPORT.request("PUT", "/outages", {"since": now - HOUR, "targets": [target]})
    page = portal.get("/tickets/new").text
    assert "We are aware of an outage: Shop &lt;b&gt;" in page
    assert '<option value="down" selected>' in page
    assert '<option value="S-3" selected>' in page
    SUPPORT.request("PATCH", "/profile", {"outage_severity": "off"})
    assert '<option value="down" selected>' not in portal.get("/tickets/new").text
