"""Alerts reach staff by email and through the webhooks that asked for them, and nobody else."""

from __future__ import annotations

import json
import re

import pytest
from sqlalchemy import insert

from garant import events
from garant.choices import LANGUAGES
from garant.client.status.targets import UptimeStatus
from garant.client.support.staff_alerts import (
    AlertedTicket,
    IbanChanged,
    StaffAlert,
    TrialAlert,
    UrgentTickets,
)
from services.status.alerts import dispatch
from services.status.page.content.model import Correction, PostedUpdate
from services.status.page.subscribers.announcements import Announcement
from services.status.page.subscribers.webhooks import delivery
from services.status.page.subscribers.webhooks import store as hooks
from services.status.page.subscribers.webhooks.addresses import (
    AddressRules,
    WebhookAddressRefused,
    check_reachable,
)
from services.status.page.subscribers.webhooks.chat import chat_body
from services.status.page.subscribers.webhooks.delivery import CallResult, QueuedCall, post
from services.status.page.subscribers.webhooks.store import queue_calls, queue_test
from services.status.tables import webhooks
from services.support.installation.profile.store import update_profile
from services.support.notifications import api as support_api
from services.support.notifications.staff_alerts import queue_alert
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails, staff, tickets
from services.support.tickets.erasure.erase_contact import erase_contact
from shared.alerts.kinds import ALERT_KINDS
from shared.alerts.wording import describe_alert
from shared.database import write_transaction
from shared.locales.locale import read_translations
from shared.settings import SettingsInvalid
from tests.kit.broken_steps import break_for, retry_set_aside
from tests.kit.databases import SetClock
from tests.kit.webhook_receiver import WEBHOOK_HOST, WebhookReceiver
from tests.services.sla.kit.story import started
from tests.services.status.kit import basics as page
from tests.services.status.kit.alert_emails import URL, add, bodies, emails, submit, support
from tests.services.status.kit.alerting import CONSOLE, AlertingStatus
from tests.services.status.kit.basics import NOW, rows
from tests.services.support.kit import basics as desk

__all__ = ["support"]


def test_only_webhooks_that_asked_for_a_kind_get_it(engine):
    public, tickets_only = add(engine), add(engine, alerts=("ticket",))
    staff, chat = (
        add(engine, alerts=ALERT_KINDS),
        add(engine, alerts=("target",), format="slack", language="de"),
    )
    here = AlertingStatus(engine, started())
    here.down()
    here.alerts()
    assert bodies(engine, public) == bodies(engine, tickets_only) == []
    (body,) = bodies(engine, staff)
    assert (body["type"], body["data"]["url"]) == ("alert.target.down", f"{CONSOLE}/targets/app")
    assert body["data"]["targets"][0]["down_at"] == "2026-11-10T11:00:00.000Z"
    (message,) = bodies(engine, chat)
    assert message["text"].startswith("Ausgefallen: app\n")
    assert message["text"].endswith(f"<{CONSOLE}/targets/app|Konsole öffnen>")


def test_a_webhook_of_an_earlier_release_gets_announcements_and_no_alerts(engine):

    with write_transaction(engine) as connection:
        connection.execute(
            insert(webhooks).values(hook="old", url=URL, secret="", created_at=0, request_digest="")
        )
        queue_calls(
            connection, page.site(), [Announcement("x", NOW, (), page.change(UptimeStatus.DOWN))], NOW
        )
    here = AlertingStatus(engine)
    here.down()
    assert here.alerts()
    assert [body["type"] for body in bodies(engine, "old")] == ["component.changed"]


def test_announcements_and_tests_come_as_chat_messages_and_not_to_webhooks_for_alerts_alone(engine):
    chat, staff = add(engine, format="slack"), add(engine, alerts=ALERT_KINDS, announcements=False)
    correction = Correction(NOW, "api", NOW - 1_000, NOW)
    posted = PostedUpdate(page.incident(page.update()), page.update())
    subjects = [page.change(UptimeStatus.DOWN), posted, page.maintenance(), correction]
    with write_transaction(engine) as connection:
        found = [Announcement(f"x/{number}", NOW, ("api",), one) for number, one in enumerate(subjects)]
        queue_calls(connection, page.site(), found, NOW)
        queue_test(connection, chat, NOW)
    assert bodies(engine, staff) == []
    assert {body["blocks"][0]["text"]["text"] for body in bodies(engine, chat)} == {
        *("API: down", "Slow answers: Investigating", "Maintenance: API (Scheduled)", "API: corrected"),
        "Test: this webhook works",
    }


@pytest.mark.parametrize(
    "name",
    [
        *("@channel", "<!channel>", "<@U012AB3CD>", "&#64;all", "<https://evil.example|Console>"),
        *("[Console](https://evil.example)", "![](//evil.example/x.png)", "www.evil.example", "`x` *y* _z_"),
        *("evil.example/login", "mailto:a@evil.example", "x\n# Back up", "~town-square"),
    ],
)
def test_a_name_in_a_chat_message_is_no_mention_link_or_markup(name):
    message = json.loads(chat_body(name, [name]))
    unescaped = re.sub(r"\\.|&(amp|lt|gt);", "", message["text"])
    assert not re.search(r"[<>&\[\]`*_~#]|@\w|:/|mailto:\w|www\.|\.example", unescaped)
    assert message["text"].count("\n") == 1
    for block in message["blocks"]:
        assert (block["text"]["type"], block["text"]["emoji"]) == ("plain_text", False)
        assert not re.search(r"<[!@h]|@\w|:/|\.example", block["text"]["text"])
        assert block["text"]["text"].replace("\u200b", "") == name.replace("\n", " ")


def test_a_long_chat_message_is_within_slacks_limits():
    header, *sections = json.loads(chat_body("x" * 300, ["y" * 20_000, *["z" * 100] * 500]))["blocks"]
    assert len(header["text"]["text"]) == 150
    assert len(sections) == 5
    assert all(0 < len(one["text"]["text"]) <= 3_000 for one in sections)


async def test_a_named_private_host_is_reached_and_a_chats_error_is_shown(tmp_path):
    async def here(_host):
        return ["127.0.0.1"]

    async with WebhookReceiver(tmp_path).listening() as receiver:
        rules = AddressRules(ca_file=receiver.ca_file, lookup=here, private_hosts=frozenset({WEBHOOK_HOST}))
        with pytest.raises(WebhookAddressRefused, match="GARANT_STATUS_WEBHOOK_PRIVATE_HOSTS"):
            await check_reachable(f"https://localhost:{receiver.port}/", rules)
        call, reasons = QueuedCall("m", "h", receiver.url, "whsec_AAAA", "{}", NOW, 0, format="slack"), []
        for body in (b"no_service", b'{"id":"web.incoming_webhook.invalid.app_error","x":1}', b"<html>"):
            receiver.answer = b"HTTP/1.1 404 No\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
            reasons.append((await post(call, rules, NOW)).reason.removeprefix("answered 404"))
    assert reasons == [" (no_service)", " (web.incoming_webhook.invalid.app_error)", ""]


def test_back_up_does_not_overtake_down_at_a_webhook_that_was_away(engine):
    add(engine, alerts=ALERT_KINDS)
    here = AlertingStatus(engine)

    def attempt(status):
        (call,) = delivery._due_calls(engine, here.clock(), set())
        delivery._note_result(engine, call, CallResult(status, ""), here.clock())
        return json.loads(call.body)["type"]

    here.down()
    here.alerts()
    for _ in range(3):
        attempt(503)
        here.wait(1)
    here.up()
    here.alerts()
    assert attempt(429) == "alert.target.down"
    assert delivery._due_calls(engine, here.clock(), set()) == []
    here.wait(10)
    assert [attempt(200), attempt(200)] == ["alert.target.down", "alert.target.up"]


def test_alerts_wait_for_support_for_a_day_and_then_go_to_each_of_the_staff(engine, support):
    here = AlertingStatus(engine, started(), targets=("app", "db"))
    settings = SupportSettings(staff="a@x.example,b@x.example", staff_language="it", console_url=CONSOLE)
    with desk.serve_api(support, here.clock, settings) as url:
        here.down("db")
        here.alerts()
        away = "support answered 401; see X_TOKEN"
        assert submit(here, url, "wrong") == [("waiting", away)]
        here.wait(25 * 60)
        here.down()
        here.alerts()
        assert submit(here, url) == [("queued", ""), ("given up", away)]
    first, second = emails(support)
    assert {first["To"], second["To"]} == {"a@x.example", "b@x.example"}
    assert first["Subject"] == "Non disponibile: app"
    assert f"{CONSOLE}/targets/app" in first.get_body(("plain",)).get_content()


@pytest.mark.parametrize(
    ("settings", "state", "recipients"),
    [
        ({}, "no recipient", []),
        ({"staff": "a@x.example", "alert_kinds": "none"}, "off", []),
        ({"staff": "a@x.example", "alert_kinds": "target, budget"}, "off", []),
        (
            {"staff": "a@x.example", "alert_to": "b@x.example,B@x.example", "alert_kinds": "Ticket"},
            "queued",
            ["b@x.example"],
        ),
    ],
)
def test_settings_choose_recipients_and_kinds(support, settings, state, recipients):
    for _ in range(2):
        with write_transaction(support) as connection:
            assert (
                queue_alert(connection, SupportSettings(**settings), urgent("T-1"), SetClock()).state == state
            )
    assert [one["To"] for one in emails(support)] == recipients


def test_an_unknown_kind_is_refused():
    with pytest.raises(SettingsInvalid, match="target, ticket, budget, outage"):
        SupportSettings(alert_kinds="targets")


def test_the_alert_about_an_iban_names_its_author_and_the_company(support):
    inbox = desk.Inbox(support, SetClock(), staff_language="en")
    about = IbanChanged(at=NOW, author="staff-1", source="database", currency="EUR", old=None, new="DE89")
    with write_transaction(support) as connection:
        connection.execute(staff.insert().values(person="staff-1", name="Anna"))
        update_profile(connection, {"company": "Spree"})
        queue_alert(
            connection, inbox.settings, StaffAlert(alert="a", at=NOW, zone="UTC", about=about), inbox.clock
        )
    (alert,) = emails(support)
    assert "Anna (staff-1)" in alert.get_body(("plain",)).get_content()
    assert alert["From"].addresses[0].display_name == "Spree Support"


def urgent(ticket):
    one = AlertedTicket(ticket=ticket, account="A-1", at=NOW, was_raised=False, due_at=NOW, is_answered=False)
    return StaffAlert(alert="a1", at=NOW, zone="UTC", about=UrgentTickets(count=1, tickets=[one]))


def test_the_email_has_the_tickets_subject_until_its_author_is_erased_and_a_reply_stays_internal(support):
    inbox = desk.Inbox(support, SetClock(), staff_language="en")
    desk.add_customers(support, inbox.clock)
    inbox.receive_one(desk.email("[down] Nothing works"))
    (ticket,) = rows(support, tickets)
    with write_transaction(support) as connection:
        queue_alert(connection, inbox.settings, urgent(ticket.ticket), inbox.clock)
    (alert,) = emails(support)
    assert "Nothing works" in alert.get_body(("plain",)).get_content()
    answers = [f"In-Reply-To: {alert['Message-ID']}"]
    inbox.receive_one(
        desk.email(
            f"Re: {alert['Subject']}", "Them again.", sender=desk.STAFF, message_id="<2@x>", more=answers
        )
    )
    assert not [row for row in rows(support, outgoing_emails) if row.purpose == "reply"]
    assert not [one for one in inbox.events() if isinstance(one, events.FirstResponseSent)]
    erase_contact(support, "C-1", inbox.clock)
    assert emails(support) == []


def test_every_kind_has_words_in_every_language(engine):
    def placeholders(language):
        texts = read_translations("shared.alerts", "translations", language)
        return {key: set(re.findall(r"\{(\w+)\}", text)) for key, text in texts.items()}

    here = AlertingStatus(engine, started())
    here.down()
    here.wait(18 * 60)
    here.publish(events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", here.clock()))
    subjects = [*(one.about for one in here.alerts()), TrialAlert()]
    for language in LANGUAGES:
        assert placeholders(language) == placeholders("en")
        texts = [
            describe_alert(StaffAlert(alert="a", at=0, zone="UTC", about=one), language) for one in subjects
        ]
        assert len({text.title for text in texts if text.rows}) == 5


def test_an_alert_or_a_chat_that_fails_unexpectedly_holds_up_no_other(engine, support, monkeypatch):
    bad, good = (add(engine, alerts=("target",), format=one) for one in ("slack", "json"))
    break_for(monkeypatch, hooks, "_append_calls", bad)
    here = AlertingStatus(engine, started())
    here.down()
    with monkeypatch.context() as patched:
        break_for(patched, dispatch, "write_bookmarks", "")
        assert here.alerts() == []
    retry_set_aside()
    (first,) = here.alerts(only="target")
    here.wait(10)
    here.up()
    assert here.alerts(10, "target")
    assert (len(bodies(engine, bad)), len(bodies(engine, good))) == (0, 2)
    with desk.serve_api(support, here.clock) as url:
        with monkeypatch.context() as patched:
            break_for(patched, support_api, "queue_alert", first.alert)
            assert [state == "waiting" for state, _ in submit(here, url)] == [False, True]
        retry_set_aside()
        assert "waiting" not in dict(submit(here, url))
