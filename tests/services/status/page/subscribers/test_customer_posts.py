"""Posts reach the contacts of the affected customers, through the real API of support."""

from __future__ import annotations

import re
from email import message_from_bytes
from email.policy import default

import pytest
from sqlalchemy import insert, update

from cli.local.ports import free_port
from garant.client.status.maintenance import Phase
from garant.client.support.contacts import Contact
from garant.time import HOUR
from services.status.page.history.component_states import public_id
from services.status.page.incidents import store
from services.status.page.maintenance_texts import store_change
from services.status.page.subscribers import customer_posts, notification_delivery
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.forms import build_forms
from services.status.tables import notifications, webhook_calls, webhooks
from services.support.tables import contacts, outgoing_emails
from shared.database import write_transaction
from shared.requests.status.page import MaintenancePlan, NewPostMortem, NewUpdate, Post
from shared.web.peer_client import PeerAway, PeerClient
from tests.kit.broken_steps import break_for, retry_set_aside
from tests.kit.waiting import until
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import started
from tests.services.status.kit.basics import (
    NOW,
    ON_BOTH,
    component,
    maintenance,
    queued_calls,
    rows,
    site,
    subscribe,
)
from tests.services.status.kit.customer_posts import (
    ANNA,
    BEAT,
    CARLA,
    CONFIG,
    DORA,
    PORTAL,
    READER,
    URL,
    vendor,
)
from tests.services.support.kit.basics import TOKEN

__all__ = ["vendor"]


class OldSupport(PeerClient):
    """Answers like a release that knows neither posts nor the route for customers."""

    async def request(self, method, path, body=None):
        if path != "/notifications":
            raise PeerAway("support answered 404; see its log")
        emails = [{name: one[name] for name in one.keys() - {"post"}} for one in body["notifications"]]
        return await super().request(method, path, {"notifications": emails})


def unreachable_support():
    return PeerClient(f"http://127.0.0.1:{free_port()}", lambda: TOKEN, "GARANT_STATUS_SUPPORT")


@ON_BOTH
async def test_each_contact_gets_one_email_that_names_only_what_is_theirs(vendor):
    incident = vendor.open(
        components=["api"], targets=["own-b"], text={"en": "We look.", "de": "Wir suchen."}
    )
    (to_anna, german), (to_beat, english) = await vendor.send()
    assert (to_anna, to_beat) == (ANNA, BEAT)
    assert "Wir suchen." in german
    assert "Beta" not in german
    assert "Affects: API and Beta's server" in english
    assert f"{URL}/en/incidents/{incident.id}/" in english
    assert len(await vendor.send()) == 2


async def test_an_incident_that_names_nothing_goes_to_all_customers_and_only_if_staff_ask(vendor):
    vendor.open(notify_customers=False)
    assert await vendor.send() == []
    vendor.open()
    assert [to for to, _ in await vendor.send()] == [ANNA, BEAT, CARLA]


async def test_a_private_incident_reaches_only_its_customers_and_links_to_the_portal(vendor):
    vendor.add_public()
    incident = vendor.open(targets=["own-a", "own-b"])
    emails = dict(await vendor.send())
    assert (list(emails), queued_calls(vendor.engine)) == ([ANNA, BEAT], [])
    assert "Affects: Beta's server View" in emails[BEAT]
    assert f"{PORTAL}/incidents/{incident.id} " in emails[BEAT]
    assert re.findall(rf"{URL}/en/(\w*)", emails[BEAT]) == ["unsubscribe"]


async def test_a_silent_update_never_reaches_subscribers_or_webhooks(vendor):
    vendor.add_public()
    incident = vendor.open(components=["web"], notify_subscribers=False, notify_customers=False)
    assert await vendor.send() == []
    vendor.write(store.update_incident, incident.id, NewUpdate(text={"en": "Found."}), (), vendor.clock)
    [(to, text)] = await vendor.send()
    assert (to, "Found." in text, len(queued_calls(vendor.engine))) == (READER, True, 1)


async def test_customers_are_told_on_the_first_page_without_a_url_and_of_a_backdated_post(vendor):
    vendor.open(components=["api"], at="2026-11-02T08:00:00.000Z")
    text = dict(await vendor.send(url=""))[BEAT]
    assert "incidents and maintenance, write to support@garant.example." in text
    assert (URL in text, PORTAL in text) == (False, True)


@ON_BOTH
@pytest.mark.parametrize("first", ["subscriber", "contact"])
async def test_a_contact_who_subscribes_gets_one_email_and_is_listed_as_told(vendor, first):
    vendor.add_public("a@demo.example")
    subscribe(vendor.engine, READER, None, NOW - HOUR)
    incident = vendor.open(components=["api"])
    vendor.dispatch()
    to_subscribers = update(notifications).where(notifications.c.recipient != "customers")
    if first == "subscriber":
        vendor.replica.problem = "the journal is still being read"
    else:
        vendor.write(lambda connection: connection.execute(to_subscribers.values(due_at=NOW + 1)))
    async with vendor.delivering():
        await until(lambda: len(vendor.emails()) == 2)
    vendor.replica.problem, vendor.clock.now = None, NOW + 1
    to_anna = "a@demo.example" if first == "subscriber" else ANNA
    assert [to for to, _ in await vendor.send()] == [to_anna, BEAT, READER]

    vendor.add(Contact("beat", "B", (BEAT,), "Beat", "en", incident_emails=False))
    news = NewUpdate(
        text={"en": "Found."}, components=["web"], notify_customers=True, notify_subscribers=False
    )
    later, earlier = vendor.write(store.update_incident, incident.id, news, ["web"], vendor.clock)[0].updates
    await vendor.send()
    told = vendor.http.get(f"/incident-emails/{incident.id}").json()
    assert told["updates"] == {earlier.id: {"waiting": 2, "cancelled": 1}, later.id: {"waiting": 2}}
    assert [(one["account"], one["name"], one["update"]) for one in told["contacts"]] == [
        ("A", "Anna", later.id),
        ("B", "Beat", earlier.id),
        ("C", "Carla", later.id),
    ]


async def test_two_subscribed_addresses_of_one_contact_both_get_their_email(vendor):
    vendor.add_public("a@demo.example")
    subscribe(vendor.engine, ANNA, None, NOW - HOUR)
    vendor.open(notify_customers=False)
    assert [to for to, _ in await vendor.send()] == ["a@demo.example", ANNA]


async def test_with_an_older_support_subscribers_are_served_and_customers_wait_in_order(vendor):
    vendor.add_public()
    incident = vendor.open(targets=["own-b"], components=["web"])
    for number in range(5):
        vendor.dispatch()
        news = NewUpdate(text={"en": f"Step {number}."}, notify_customers=True, notify_subscribers=False)
        vendor.write(store.update_incident, incident.id, news, (), vendor.clock)
    async with vendor.delivering(OldSupport(vendor.url, lambda: TOKEN, "GARANT_STATUS_SUPPORT")):
        await until(lambda: {row.recipient for row in rows(vendor.engine, notifications)} == {"customers"})
    assert [to for to, _ in vendor.emails()] == [READER]
    to_beat = " ".join(text for to, text in await vendor.send() if to == BEAT)
    assert re.findall(r"We look|Step \d", to_beat) == ["We look", *(f"Step {n}" for n in range(5))]


@ON_BOTH
async def test_what_waits_goes_out_as_edited_and_not_at_all_once_withdrawn(vendor):
    vendor.add_public()
    edited, withdrawn, just_withdrawn = (vendor.open(components=["web"]) for _ in range(3))
    vendor.dispatch()
    vendor.write(store.edit_update, edited.id, edited.updates[0].id, {"en": "Mended."}, NOW)
    vendor.write(store.set_withdrawal, withdrawn.id, NOW)
    vendor.dispatch()
    assert (len(rows(vendor.engine, notifications)), len(queued_calls(vendor.engine))) == (6, 2)
    vendor.write(store.set_withdrawal, just_withdrawn.id, NOW)
    vendor.clock.now = NOW + HOUR
    async with vendor.delivering():
        await until(lambda: not rows(vendor.engine, notifications))
    assert [(to, "Mended." in text) for to, text in vendor.emails()] == [
        (to, True) for to in (ANNA, CARLA, READER)
    ]


@ON_BOTH
async def test_a_withdrawal_cancels_what_waits_in_support_but_nothing_after_a_reinstatement(vendor):
    vendor.add_public()
    withdrawn, other = (vendor.open(components=["web"]) for _ in range(2))
    vendor.dispatch()
    vendor.clock.now = NOW + HOUR
    await vendor.send()
    vendor.write(store.set_withdrawal, withdrawn.id, NOW)
    vendor.dispatch()
    async with vendor.delivering():
        await until(lambda: len(rows(vendor.engine, notifications)) == 1)
    vendor.dispatch()
    assert [row.due_at for row in rows(vendor.engine, notifications)] == [NOW + HOUR + 60_000]
    vendor.write(store.set_withdrawal, withdrawn.id, None)
    vendor.dispatch()
    assert rows(vendor.engine, notifications) == []
    states = {(row.incident, row.state) for row in rows(vendor.support, outgoing_emails)}
    assert states == {(withdrawn.id, "cancelled"), (other.id, "waiting")}


@ON_BOTH
@pytest.mark.parametrize("format", ["json", "slack"])
async def test_an_edit_reaches_the_webhook_calls_that_wait(vendor, format):
    vendor.add_public()
    vendor.write(lambda connection: connection.execute(update(webhooks).values(format=format)))
    incident, dispatcher = vendor.open(text={"en": "A name"}), Dispatcher(vendor.engine, vendor.clock)
    dispatcher.dispatch(site(component("api"), incidents=(incident,)))
    incident = vendor.write(store.edit_update, incident.id, incident.updates[0].id, {"en": "Mended"}, NOW)
    dispatcher.dispatch(site(component("api"), incidents=(incident,)))
    [call] = rows(vendor.engine, webhook_calls)
    assert ("A name" in call.body, "Mended" in call.body) == (False, True)


async def test_more_customers_than_one_request_takes_are_all_told(vendor):
    numbers = range(37)  # with the three others, two full requests
    vendor.story.record(*(started(f"T-{n}", f"D-{n}", ["own-a"]) for n in numbers))
    vendor.replica = replica_of(vendor.story)
    vendor.add(*(Contact(f"d{n}", f"D-{n}", (f"d{n}@demo.example",), "", "fr") for n in numbers))
    vendor.open()
    assert len(dict(await vendor.send())) == 40


async def test_the_start_of_maintenance_goes_to_those_who_got_its_announcement(vendor):
    vendor.add_public()
    times = {"starts_at": "2026-11-24T13:00:00.000Z", "ends_at": "2026-11-24T14:00:00.000Z"}
    plan = MaintenancePlan.model_validate(times | {"title": {"en": "Disks"}, "text": {"en": "New ones."}})
    only_customers, id = Post(notify_subscribers=False, notify_customers=True), public_id("maintenance", "m")
    vendor.write(store_change, "m", "planned", NOW, plan, only_customers)
    assert [to for to, _ in await vendor.send(windows=(maintenance(id=id),))] == [ANNA, BEAT]
    vendor.write(store_change, "m", "changed", NOW, plan)
    emails = await vendor.send(windows=(maintenance(Phase.RUNNING, id),))
    assert ([to for to, _ in emails], queued_calls(vendor.engine)) == ([ANNA, ANNA, BEAT, BEAT], [])
    vendor.write(store_change, "m", "cancelled", NOW, None, Post())
    assert [to for to, _ in await vendor.send(windows=(maintenance(Phase.DONE, id),))][4:] == [READER]


@ON_BOTH
@pytest.mark.parametrize("address", ["Anna@demo.example", "a@demo.example"])
async def test_a_contact_who_subscribes_gets_each_post_once_in_the_subscriptions_language(vendor, address):
    subscribe(vendor.engine, address, None, NOW - HOUR, "fr")
    incident = vendor.open(components=["api"], notify_subscribers=False)
    await vendor.send()
    for to_customers in (False, True):
        news = NewUpdate(text={"en": "More."}, notify_customers=to_customers)
        vendor.write(store.update_incident, incident.id, news, ["api"], vendor.clock)
        emails = await vendor.send()
    languages = [(to == BEAT, re.findall(r"/(\w\w)/unsubscribe/", text)[0]) for to, text in emails]
    assert sorted(languages) == [(False, "fr")] * 3 + [(True, "en")] * 2


@ON_BOTH
async def test_the_link_stops_these_emails_alone_and_is_void_after_erasure(vendor):
    vendor.open()
    links = {to: re.findall(rf"{URL}(/\w\w/unsubscribe/\w+)", text)[0] for to, text in await vendor.send()}
    forms = build_forms(vendor.engine, site, vendor.clock, support=vendor.client)
    assert "Stop these emails" in (await vendor.ask(forms, "GET", links[BEAT])).text
    away = build_forms(vendor.engine, site, vendor.clock, support=unreachable_support())
    assert (await vendor.ask(away, "POST", links[BEAT])).status_code == 503
    assert vendor.http.get("/contacts/beat").json()["incident_emails"]

    assert "still get statements and notices" in (await vendor.ask(forms, "POST", links[BEAT] + ").")).text
    assert [row.recipient for row in rows(vendor.support, outgoing_emails) if row.state != "waiting"] == [
        BEAT
    ]
    saved = vendor.http.put("/contacts/beat", json={"account": "B", "addresses": [BEAT], "language": "en"})
    assert (saved.json()["incident_emails"], saved.json()["notifications"]) == (False, True)
    vendor.open(components=["api"])
    assert [to for to, _ in await vendor.send()] == [ANNA, ANNA, BEAT, CARLA]

    vendor.http.delete("/contacts/carla").raise_for_status()
    unknown = await vendor.ask(forms, "POST", links[CARLA])
    assert (unknown.status_code, "Non è stato modificato nulla" in unknown.text) == (404, True)
    assert [row.contact for row in rows(vendor.support, contacts) if not row.incident_emails] == ["beat"]


@ON_BOTH
async def test_the_audience_is_who_is_then_told_and_says_why_others_are_not(vendor):
    vendor.add_public(BEAT)
    vendor.story.record(*(started(f"T-{account}", account, ["api-1"]) for account in "DEFG"))
    vendor.replica = replica_of(vendor.story)
    vendor.add(Contact("e", "E", ("e@demo.example",), "", "en", notifications=False))
    vendor.add(Contact("f", "F", ("f@demo.example",), "", "en", incident_emails=False))
    vendor.add(Contact("dora", "G", (DORA,), "", "en"))
    with write_transaction(vendor.support) as connection:
        bounce = {
            "purpose": "credit",
            "recipient": DORA,
            "state": "bounced",
            "reason": "5.1.1 no such user",
            "attempts": 1,
            "created_at": NOW,
        }
        connection.execute(insert(outgoing_emails), [bounce | {"id": id, "message_id": id} for id in "xyz"])
    reasons = {"D": "no_contacts", "E": "no_announcements", "F": "opted_out", "G": "bouncing"}
    assert await vendor.audience("component=api") == {
        **{"customers": 6, "contacts": 2, "subscribers": 1, "both": 1, "webhooks": 1},
        "unreachable": [{"account": account, "reason": reason} for account, reason in reasons.items()],
        "problems": ["no_mail_server"],
    }
    vendor.open(components=["api"])
    vendor.dispatch()
    async with vendor.delivering():
        await until(lambda: not rows(vendor.engine, notifications))
    assert sorted(row.recipient for row in rows(vendor.support, outgoing_emails) if row.data) == [ANNA, BEAT]


async def test_the_audience_says_what_it_does_not_know(vendor):
    vendor.add_public()

    async def count(*arguments):
        found = await vendor.audience(*arguments)
        return [found[name] for name in ("customers", "contacts", "subscribers", "webhooks", "problems")]

    assert await count("target=own-a&private=true") == [1, 1, 0, 0, ["no_mail_server"]]
    before = "starts_at=2026-10-01T00:00:00.000Z&ends_at=2026-10-02T00:00:00.000Z"
    assert await count(before) == [0, 0, 1, 1, ["no_mail_server"]]
    without_url = CONFIG.model_copy(update={"url": ""})
    assert await count("", unreachable_support(), without_url) == [3, None, 0, 1, ["no_page_url"]]
    vendor.replica.problem = "the journal is still being read"
    assert await count("") == [None, None, 1, 1, ["no_mail_server"]]


async def test_customers_of_a_recovered_component_get_the_later_posts_and_the_post_mortem(vendor):
    incident = vendor.open(components=["api", "web"], notify_customers=False)
    update = NewUpdate(text={"en": "The web is back."}, components=["api"], notify_customers=True)
    vendor.write(store.update_incident, incident.id, update, ["api", "web"], vendor.clock)
    vendor.clock.now += 1
    post_mortem = NewPostMortem(text={"en": "# Cause"}, notify_customers=True)
    vendor.write(store.write_post_mortem, incident.id, post_mortem, vendor.clock)
    await vendor.send()
    emails = [row.data for row in rows(vendor.support, outgoing_emails) if row.recipient == CARLA]
    subjects = [message_from_bytes(data, policy=default)["Subject"] for data in emails]
    assert sorted("post-mortem" in subject for subject in subjects) == [False, True]


@ON_BOTH
async def test_subscribers_and_customers_get_the_whole_post_mortem_as_it_was_last_edited(vendor):
    vendor.add_public()
    incident = vendor.open(components=["api"], notify_customers=False, notify_subscribers=False)
    resolved = NewUpdate(text={"en": "Fixed."}, status="resolved", notify_subscribers=False)
    vendor.write(store.update_incident, incident.id, resolved, ["api"], vendor.clock)
    vendor.clock.now += 1
    text = "# Cause\n\n- A **full** disk <b>\n\n|> Pay: | x\n\n" + "word " * 3_900 + "end."
    for version in ("Draft", text):
        new = NewPostMortem(text={"en": version}, notify_customers=True)
        vendor.write(store.write_post_mortem, incident.id, new, vendor.clock)
        vendor.dispatch()
    await vendor.send()
    sent = {row.recipient: row.data for row in rows(vendor.support, outgoing_emails)}
    for address in (READER, BEAT):
        email = message_from_bytes(sent[address], policy=default)
        plain, html = (email.get_body((kind,)).get_content() for kind in ("plain", "html"))
        assert email["Subject"].endswith(": post-mortem of “Slow”")
        assert text in plain.replace("\r\n", "\n")
        assert "<li>A <strong>full</strong> disk &lt;b&gt;</li>" in html
        assert not re.search("resolved|Draft|We have published", plain + html)


async def test_a_post_or_an_account_that_fails_unexpectedly_holds_up_no_other(vendor, monkeypatch):
    vendor.open(text={"en": "Unwritable"})
    vendor.open()
    break_for(monkeypatch, customer_posts, "CustomerPost", "Unwritable")
    monkeypatch.setattr(notification_delivery, "_AT_ONCE", 2)
    vendor.dispatch()
    async with vendor.delivering():
        with monkeypatch.context() as patched:
            break_for(patched, notification_delivery, "name_own_parts", "own-a")
            await until(
                lambda: [row.body.get("only") for row in rows(vendor.engine, notifications)] == [["A"]]
            )
            assert [to for to, _ in vendor.emails()] == [BEAT, CARLA]
        retry_set_aside()
        await until(lambda: not rows(vendor.engine, notifications))
    assert [to for to, _ in vendor.emails()] == [ANNA, BEAT, CARLA]


async def test_a_post_that_was_set_aside_never_follows_a_later_one_of_its_incident(vendor, monkeypatch):
    incident = vendor.open()
    vendor.dispatch()
    (first,) = rows(vendor.engine, notifications)
    break_for(monkeypatch, notification_delivery, "convert", first.body["post"])
    news = NewUpdate(text={"en": "Found."}, notify_customers=True)
    vendor.write(store.update_incident, incident.id, news, (), vendor.clock)
    assert ["Found." in text for _, text in await vendor.send()] == [True] * 3
