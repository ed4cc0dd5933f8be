"""Nobody loses emails by the vendor's fault, and nobody gets them after asking not to."""

import json
import re

import pytest
from sqlalchemy import update

from garant.time import DAY, HOUR
from services.status.page.incidents import store
from services.status.page.subscribers.forms import build_forms
from services.status.page.subscribers.notification_delivery import _deliver_due, follow_opt_outs
from services.status.page.subscribers.subscriber_file import read_subscribers
from services.status.page.subscribers.subscriptions import import_subscribers, unsubscribe
from services.status.page.subscribers.webhooks.store import add_webhook
from services.status.tables import incidents, notifications, subscribers, webhook_calls
from services.support.conditions import _find_in_bounces
from services.support.mail.sending.bounces import Bounce
from services.support.mail.sending.record_bounce import record_bounce
from services.support.notifications.paused_addresses import find_paused
from services.support.tables import contacts, outgoing_emails
from shared.database import read_transaction, write_transaction
from shared.requests.status.page import NewUpdate
from tests.kit.waiting import until
from tests.services.status.kit.basics import NOW, ON_BOTH, clock, rows, site, subscribe
from tests.services.status.kit.customer_posts import (
    ANNA,
    BEAT,
    CARLA,
    DORA,
    READER,
    URL,
    text_of,
)
from tests.services.status.kit.customer_posts import vendor as vendor


async def send(vendor):
    """The texts of the emails that the latest posts cause, by recipient."""
    before = {row.id for row in rows(vendor.support, outgoing_emails)}
    vendor.dispatch()
    vendor.clock.now += 10  # a subscriber's emails are due a millisecond apart
    async with vendor.delivering():
        await until(lambda: all(row.purpose == "erase" for row in rows(vendor.engine, notifications)))
    new = [row for row in rows(vendor.support, outgoing_emails) if row.id not in before]
    return {row.recipient: text_of(row.data) for row in new}


async def post(vendor, **fields):
    vendor.clock.now += 1
    vendor.open(components=["api"], **fields)
    return await send(vendor)


async def post_update(vendor, incident, **fields):
    vendor.clock.now += 1
    new = NewUpdate(text={"en": "News."}, notify_customers=True, **fields)
    vendor.write(store.update_incident, incident.id, new, ["api", "web"], vendor.clock)
    return await send(vendor)


async def bounce_three_posts(vendor, status):
    """Beat is a contact, and the reader is a subscriber. All emails to them come back."""
    vendor.add_public()
    for _ in range(3):
        vendor.open(components=["api"])
    await send(vendor)
    for row in rows(vendor.support, outgoing_emails):
        if row.recipient in (BEAT, READER):
            with write_transaction(vendor.support) as connection:
                record_bounce(connection, Bounce(None, status, True, "", (row.return_token,)), vendor.clock)


def conditions(vendor, now):
    with read_transaction(vendor.support) as connection:
        return [name for name, _ in _find_in_bounces(connection, now)]


def subscribed(vendor):
    return sorted(row.address for row in rows(vendor.engine, subscribers))


def import_address(vendor, address):
    table = read_subscribers(f"email\n{address}\n".encode(), [], {})
    return vendor.write(import_subscribers, table, "en", False, NOW - HOUR)


async def click_link(vendor, text):
    forms = build_forms(vendor.engine, site, vendor.clock, support=vendor.client)
    return await vendor.ask(forms, "POST", re.findall(rf"{URL}(/\w\w/unsubscribe/\S+)", text)[0])


@pytest.mark.parametrize(
    ("status", "expected"),
    [("5.7.26", ["emails_unauthenticated"]), ("5.7.1", ["emails_rejected"]), ("5.2.2", [])],
)
async def test_other_bounces_than_those_about_the_address_drop_nobody(vendor, status, expected):
    await bounce_three_posts(vendor, status)
    assert set(await post(vendor)) == {ANNA, BEAT, READER}
    assert (conditions(vendor, NOW + 3 * DAY), conditions(vendor, NOW + 5 * DAY)) == (expected, [])


@ON_BOTH
async def test_an_unknown_address_is_paused_until_it_is_resumed_or_its_bounces_expire(vendor):
    await bounce_three_posts(vendor, "5.1.1")
    assert (set(await post(vendor)), subscribed(vendor), conditions(vendor, NOW)) == ({ANNA}, [READER], [])
    assert [one["address"] for one in vendor.http.get("/paused-addresses").json()] == [BEAT, READER]
    assert (await vendor.audience("component=api"))["subscribers"] == 0
    with read_transaction(vendor.support) as connection:
        end = find_paused(connection, NOW)[READER].until
        assert [READER in find_paused(connection, at) for at in (NOW + 29 * DAY, end)] == [True, False]
    for address, status in ((READER.upper(), 204), (BEAT, 204), (ANNA, 404)):
        assert vendor.http.post("/paused-addresses/resume", json={"address": address}).status_code == status
    assert set(await post(vendor)) == {ANNA, BEAT, READER}


async def test_signing_up_again_ends_a_pause(vendor):
    await bounce_three_posts(vendor, "5.1.1")
    subscribe(vendor.engine, READER, None, NOW + HOUR)
    assert set(await post(vendor)) == {ANNA, READER}


@ON_BOTH
async def test_a_contacts_link_ends_the_subscriptions_of_all_their_addresses_and_bars_imports(vendor):
    vendor.add_public("A@demo.example")
    text = (await post(vendor, notify_subscribers=False))[ANNA]
    await post(vendor, notify_customers=False)
    await click_link(vendor, text)
    waiting = [row.recipient for row in rows(vendor.support, outgoing_emails) if row.state == "waiting"]
    assert (subscribed(vendor), waiting) == ([], [BEAT])
    assert [one.reason for one in import_address(vendor, ANNA).skipped] == ["left"]
    assert set(await post(vendor)) == {BEAT}


@ON_BOTH
async def test_a_subscribers_link_stops_the_contacts_emails_but_a_removal_by_staff_does_not(vendor):
    vendor.add_public(BEAT)
    anna = subscribe(vendor.engine, ANNA, None, NOW - HOUR)
    text = (await post(vendor, notify_customers=False))[BEAT]
    assert "even if you are also" in (await click_link(vendor, text)).text
    vendor.write(lambda connection: unsubscribe(connection, NOW, subscriber=anna))
    await _deliver_due(vendor.engine, vendor.client, vendor.clock)
    assert set(await post(vendor)) == {ANNA}


async def test_an_opt_out_of_an_earlier_release_holds_even_before_the_list_has_followed(vendor):
    with write_transaction(vendor.support) as connection:
        connection.execute(update(contacts).filter_by(contact="beat").values(incident_emails=False))
    import_address(vendor, BEAT)
    vendor.open(notify_customers=False)
    vendor.dispatch()
    assert await _deliver_due(vendor.engine, vendor.client, vendor.clock) == 1
    await follow_opt_outs(vendor.engine, vendor.client, vendor.clock)
    assert (vendor.emails(), subscribed(vendor)) == ([], [])


async def test_staff_can_stop_both_kinds_and_only_a_later_sign_up_overrides_that(vendor):
    vendor.add_public(BEAT)
    body = {"account": "B", "addresses": [BEAT], "language": "en", "incident_emails": False}
    vendor.http.put("/contacts/beat", json=body).raise_for_status()
    assert (set(await post(vendor)), subscribed(vendor)) == ({ANNA}, [])
    vendor.clock.now += HOUR
    subscribe(vendor.engine, BEAT, None, vendor.clock.now, "en")
    assert "Unsubscribe:" in (await post(vendor))[BEAT]


async def test_an_opt_out_follows_a_contact_whom_an_import_moves_to_another_customer(vendor):
    await click_link(vendor, (await post(vendor))[BEAT])
    vendor.http.post("/contacts/beat/remove")
    people = [{"account": "A", "address": address} for address in (BEAT, DORA)]
    vendor.http.post("/contact-imports", json={"contacts": people}).raise_for_status()
    assert set(await post(vendor)) == {ANNA, DORA}


async def test_the_followers_of_a_recovered_component_hear_of_its_recovery_and_of_the_end(vendor):
    subscribe(vendor.engine, READER, ["web"], NOW - HOUR, "en")
    vendor.write(add_webhook, "https://hook.example", ["web"], None, clock(0))
    incident = vendor.open(components=["api", "web"])
    await send(vendor)
    assert (await vendor.audience(f"component=api&incident={incident.id}"))["subscribers"] == 1
    emails = await post_update(vendor, incident, components=["api"])
    assert "Affects: WEB (recovered) and API" in emails[READER]
    assert "WEB (ripristinato)" in emails[CARLA]
    assert "Affects: WEB and API View" in (await post_update(vendor, incident, status="resolved"))[READER]
    calls = sorted(rows(vendor.engine, webhook_calls), key=lambda row: row.created_at)
    assert [len(json.loads(row.body)["data"]["former_components"]) for row in calls] == [0, 1, 1]


async def test_unticking_the_last_component_does_not_tell_everybody(vendor):
    subscribe(vendor.engine, READER, ["web"], NOW - HOUR)
    incident = vendor.open(components=["api"])
    assert set(await send(vendor)) == set(await post_update(vendor, incident, components=[])) == {ANNA, BEAT}


@pytest.mark.parametrize("was_told", [True, False])
async def test_whoever_heard_of_an_incident_about_everything_hears_the_rest(vendor, was_told):
    subscribe(vendor.engine, READER, ["web"], NOW - HOUR)
    incident = vendor.open(notify_customers=was_told, notify_subscribers=was_told)
    await send(vendor)
    expected = {ANNA, BEAT, CARLA, READER} if was_told else {ANNA, BEAT}
    audience = await vendor.audience(f"component=api&incident={incident.id}")
    assert audience["contacts"] + audience["subscribers"] == len(expected)
    for fields in ({"components": ["api"]}, {"status": "resolved"}):
        emails = await post_update(vendor, incident, **fields)
        assert {address for address, text in emails.items() if ": API" in text} == set(emails) == expected


@ON_BOTH
async def test_an_import_of_customers_does_not_bring_back_a_former_subscriber(vendor):
    vendor.add_public()
    await click_link(vendor, (await post(vendor))[READER])
    await _deliver_due(vendor.engine, vendor.client, vendor.clock)
    people = [{"account": "A", "address": address} for address in (READER, DORA)]
    vendor.http.post("/contact-imports", json={"contacts": people}).raise_for_status()
    assert set(await post(vendor)) == {ANNA, BEAT, DORA}


async def test_an_incident_that_an_earlier_release_widened_still_reaches_everybody(vendor):
    incident = vendor.open()
    vendor.write(lambda connection: connection.execute(update(incidents).values(former_components=["api"])))
    await send(vendor)
    assert set(await post_update(vendor, incident, status="resolved")) == {ANNA, BEAT, CARLA}


async def test_bounced_emails_cannot_be_resent_after_an_opt_out(vendor):
    await bounce_three_posts(vendor, "5.7.26")
    email = next(row for row in rows(vendor.support, outgoing_emails) if row.recipient == BEAT)
    await click_link(vendor, text_of(email.data))
    assert vendor.http.post(f"/outbox/{email.id}/resend").status_code == 422


def test_an_import_names_the_subscribers_whom_its_file_marks_as_gone(vendor):
    import_address(vendor, READER)
    table = read_subscribers(f"email;abgemeldet\n{READER};ja\n{DORA};ja\n".encode(), [], {})
    assert vendor.write(import_subscribers, table, "en", True, NOW).still_subscribed == [READER]
