"""Microsoft Teams gets the chat messages as Adaptive Cards, and its workflow's signature stays secret."""

from __future__ import annotations

import json

import pytest
from sqlalchemy import update
from structlog.testing import capture_logs

from garant.client.status.targets import UptimeStatus
from garant.time import HOUR, MINUTE
from services.status.alerts.conditions.finders import find_in_alerts
from services.status.api import build_api
from services.status.page.content.model import Correction, PostedUpdate
from services.status.page.subscribers.announcements import Announcement
from services.status.page.subscribers.webhooks import delivery
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.page.subscribers.webhooks.chat import chat_body
from services.status.page.subscribers.webhooks.options import WebhookOptions
from services.status.page.subscribers.webhooks.store import (
    _append_calls,
    add_webhook,
    latest_calls,
    queue_calls,
    queue_test,
)
from services.status.tables import webhook_calls, webhooks
from shared.database import read_transaction, write_transaction
from tests.cli.kit.commands import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.kit.webhook_receiver import WEBHOOK_HOST, WebhookReceiver
from tests.services.sla.kit.story import started
from tests.services.status.kit import basics as page
from tests.services.status.kit.alerting import CONSOLE, AlertingStatus
from tests.services.status.kit.basics import NOW, rows
from tests.services.status.kit.projected_page import page_config
from tests.services.status.kit.subscribers import Page
from tests.services.status.kit.webhooks import attempt

PATH = f"/powerautomate/automations/direct/cu/07/workflows/{'5' * 32}/triggers/manual/paths/invoke"
QUERY = f"?api-version=1&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig=hush{'_' * 39}"
URL = f"https://default{'a' * 30}.aa.environment.demo.example:443{PATH}{QUERY}"


async def loopback(_host):
    return ["127.0.0.1"]


def card(body):
    (attachment,) = json.loads(body)["attachments"]
    return attachment["content"]


def texts(body):
    return [block["inlines"][0]["text"].replace("\u200b", "") for block in card(body)["body"]]


def add(engine, url=URL, **options):
    with write_transaction(engine) as connection:
        chosen = WebhookOptions(format="teams", **options)
        return add_webhook(connection, url, None, None, page.clock(0), chosen)[0]


def test_a_message_is_a_card_in_the_envelope_of_workflows():
    body = chat_body("Down", ["Since 11:00"], ("Open", "https://a.example/credits?status=held"), "teams")
    title = {"type": "TextRun", "text": "Down", "weight": "bolder", "size": "medium"}
    runs = [title, {"type": "TextRun", "text": "Since 11:00"}]
    content = {
        "type": "AdaptiveCard",
        "version": "1.2",
        "body": [{"type": "RichTextBlock", "spacing": "small", "inlines": [run]} for run in runs],
        "actions": [
            {"type": "Action.OpenUrl", "title": "Open", "url": "https://a.example/credits?status=held"}
        ],
    }
    kind = "application/vnd.microsoft.card.adaptive"
    attachment = {"contentType": kind, "contentUrl": None, "content": content}
    assert json.loads(body) == {"type": "message", "attachments": [attachment]}


def test_a_link_keeps_its_query_in_slack_too():
    body = chat_body("Held", link=("Open", "https://a.example/credits?status=held&page=2"))
    assert json.loads(body)["text"] == "Held\n<https://a.example/credits?status=held&amp;page=2|Open>"


@pytest.mark.parametrize(
    "name", ["**a** _b_", "[a](https://evil.example)", "<at>Anna</at>", "{{{DATE(2026-11-10T11:00:00Z)}}"]
)
def test_a_name_stays_text(name):
    body = chat_body(name, [name], format="teams")
    assert texts(body) == [name, name]
    assert not [markup for markup in ("{{", "<at", "https://") if markup in body]


@pytest.mark.parametrize("line", ["x", "word " * 1_000, "障" * 5_000, "🔥" * 5_000, '"\\' * 2_000], ids=len)
def test_a_long_text_is_shortened_to_fit_and_keeps_its_button(line):
    body = chat_body("🔥" * 300, [line] * 500, ("Open", "https://a.example/"), "teams")
    assert 12_000 < len(body.encode()) <= 14_000
    assert texts(body)[1][:100] == line[:100]
    assert texts(body)[-1].endswith("…")
    assert card(body)["actions"][0]["url"] == "https://a.example/"


def test_alerts_announcements_and_tests_come_as_cards_in_the_webhooks_language(engine):
    hook = add(engine, alerts=("target",), language="de")
    here = AlertingStatus(engine, started())
    here.down()
    here.alerts()
    (alert,) = rows(engine, webhook_calls)
    assert card(alert.body)["actions"][0]["url"].startswith(f"{CONSOLE}/")
    posted = PostedUpdate(page.incident(page.update()), page.update())
    with write_transaction(engine) as connection:
        queue_calls(connection, page.site(), [Announcement("x/1", NOW, ("api",), posted)], NOW)
        queue_test(connection, hook, NOW)
    calls = sorted(rows(engine, webhook_calls), key=lambda call: call.created_at)
    assert [texts(call.body)[0] for call in calls] == [
        "Ausgefallen: app",
        "Slow answers: Wird untersucht",
        "Test: Dieser Webhook funktioniert",
    ]


def test_a_paced_change_comes_as_a_card(engine):
    site = Page(engine, "api")
    with write_transaction(engine) as connection:
        connection.execute(update(webhooks).where(webhooks.c.format == "slack").values(format="teams"))
    site.turn(UptimeStatus.DOWN, "api", delivers=False)
    cards = [call.body for call in rows(engine, webhook_calls) if "attachments" in call.body]
    assert [texts(body)[0] for body in cards] == ["API: down"]


async def test_messages_wait_while_a_workflow_is_off_or_throttled(engine, tmp_path):
    async with WebhookReceiver(tmp_path).listening() as receiver:
        rules = AddressRules(allow_private=True, ca_file=receiver.ca_file, lookup=loopback)
        hook, clock = add(engine, f"https://{WEBHOOK_HOST}:{receiver.port}{PATH}{QUERY}"), page.clock()
        with write_transaction(engine) as connection:
            first, _ = (queue_test(connection, hook, NOW) for _ in range(2))

        async def attempt(head, body=b""):
            clock.now += HOUR
            receiver.answer = b"HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s" % (head, len(body), body)
            (due,) = delivery._due_calls(engine, clock(), set())
            await delivery._deliver(engine, due, rules, clock)
            with read_transaction(engine) as connection:
                return next(call for call in latest_calls(connection, hook) if call.call == first)

        with capture_logs() as logs:
            for _ in range(4):
                call = await attempt(
                    b"400 No", b'{"error":{"code":"WorkflowTriggerIsNotEnabled","message":""}}'
                )
                assert (call.state, call.reason) == ("waiting", "answered 400 (WorkflowTriggerIsNotEnabled)")
            await attempt(b"429 Slow\r\nRetry-After: 3000")
            assert rows(engine, webhooks)[0].paused_until == clock.now + 50 * MINUTE
            assert (await attempt(b"202 Accepted")).state == "delivered"
    request = receiver.received[-1]
    assert request.path == PATH + QUERY
    assert not {"authorization", "transfer-encoding"} & set(request.headers)
    assert logs
    assert "hush" not in str(logs)


@pytest.fixture
def api(engine):
    config, rules = page_config({"api": ["a"]}), AddressRules(allow_private=True, lookup=loopback)
    with serve_api(build_api(engine, TOKEN, page.clock(), lambda: config, rules, list, list), "status"):
        yield


def test_the_command_never_shows_the_signature(engine, api):
    added = run("webhook add", URL, "--format", "teams", "--language", "fr")
    assert added.stderr == ""
    [listed] = garant_json("webhook list")
    assert (listed["format"], listed["language"], listed["warning"]) == ("teams", "fr", None)
    assert listed["url"] == URL.replace(QUERY, "?...")
    assert "hush" not in added.output + garant(f"webhook show {listed['hook']} --json")
    assert {row.url for row in rows(engine, webhooks)} == {URL}


@pytest.mark.parametrize("url", [URL.partition("&")[0], URL.replace("&", "&amp;"), URL.replace("=", "\\=")])
def test_a_workflow_without_its_signature_is_refused(api, url):
    message = refusal("webhook add", url, "--format", "teams")
    assert "Who can trigger the flow?" in message
    assert "hush" not in message


@pytest.mark.parametrize("format", ["json", "slack"])
def test_a_workflow_with_another_format_gets_a_hint_and_programs_still_read_its_url(api, format):
    assert "with the format teams" in run("webhook add", URL, "--format", format).stderr
    (listed,) = garant_json("webhook list")
    assert listed["url"] == URL
    assert "hush" not in garant("webhook list") + garant(f"webhook show {listed['hook']}")


def append(engine, hook, kind, number):
    keys = [f"{kind}/{n}" for n in range(number)]
    row = next(row for row in rows(engine, webhooks) if row.hook == hook)
    with write_transaction(engine) as connection:
        _append_calls(connection, row, dict.fromkeys(keys, "{}"), NOW)
    return keys


def test_corrections_are_one_card_but_each_is_a_call_for_programs(engine):
    teams, ids = add(engine), [f"c{n:02}" for n in range(30)]
    news = [Announcement(f"corrected/{id}", NOW, (id,), Correction(NOW, id, NOW - HOUR, NOW)) for id in ids]
    with write_transaction(engine) as connection:
        add_webhook(connection, "https://hook.example", None, None, page.clock(0))
        queue_calls(connection, page.site(*map(page.component, ids)), news, NOW)
    [[title, _, _, *names]] = [texts(row.body) for row in rows(engine, webhook_calls) if row.hook == teams]
    assert (title, names) == ("C00 and 29 more: corrected", [id.upper() for id in ids])
    assert len(rows(engine, webhook_calls)) == 31


@page.ON_BOTH
def test_a_backlog_is_paced_and_alerts_overtake_it(engine):
    hook = add(engine)
    posts = append(engine, hook, "incident", 30)
    assert attempt(engine, 0) == posts[:18]
    alerts = append(engine, hook, "alert", 8)
    assert attempt(engine, 0) == alerts[:6]
    assert attempt(engine, 5 * MINUTE) == []
    assert attempt(engine, 6 * MINUTE) == alerts[6:] + posts[18:]


def test_the_workflows_of_one_organization_share_the_limit_and_others_do_not(engine):
    for url, kind in ((URL, "alert"), (URL + "2", "alert/second"), ("https://other.example/", "incident")):
        append(engine, add(engine, url), kind, 15)
    kinds = [key.split("/")[0] for key in attempt(engine, 0)]
    assert (kinds.count("alert"), kinds.count("incident")) == (24, 15)


def test_a_failing_alert_is_noticed_although_older_calls_wait_behind_it(engine):
    hook = add(engine, alerts=("all",))
    append(engine, hook, "incident", 1)
    assert append(engine, hook, "alert", 1) == attempt(engine, 0, 500)
    assert [case.detail for _, case in find_in_alerts(engine, NOW + HOUR)] == ["answered 500"]
