"""Staff hear once that a condition has begun, again when it gets worse, and once when it has ended."""

from __future__ import annotations

import asyncio
import json
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest
from sqlalchemy import update

from garant.client.conditions import ConditionCase
from garant.time import DAY, MINUTE
from services.status.alerts.conditions.finders import find_in_alerts, would_nobody_be_told
from services.status.alerts.conditions.heartbeat import list_obstacles, send_heartbeat
from services.status.alerts.conditions.jobs import ConditionRounds
from services.status.alerts.conditions.store import record_round
from services.status.alerts.quarantine_alerts import find_quarantine_alerts
from services.status.alerts.store import list_alerts
from services.status.page.subscribers.webhooks.options import WebhookOptions
from services.status.page.subscribers.webhooks.store import add_webhook
from services.status.registry.locations.location_view import LocationViews
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.unconfirmed.watch import MonitorWatch
from services.status.runtime.process import Process
from services.status.settings import DATABASE, StatusSettings
from services.status.tables import alerts, conditions, webhook_calls
from services.support.settings import SupportSettings
from shared.conditions.declarations import group_findings, read_declarations
from shared.database import write_transaction
from shared.locations.heard import HeardLocations
from shared.settings import KafkaSettings, SettingsInvalid
from shared.web.peer_client import PeerClient
from tests.kit.databases import SetClock, migrated_database
from tests.services.status.kit.basics import clock as new_clock
from tests.services.status.kit.basics import rows
from tests.services.status.kit.projected_page import ProjectedPage
from tests.services.support.kit import basics as desk

KINDS = {**read_declarations(), **read_declarations("services.support")}


def case(name, subject="", service="support", **more):
    return name, ConditionCase(subject=subject, services=[service], **more)


DISK = case("disk_filling", value=0.9, stage=1)
FULL, RESOLVED = "Urgent: The disk is 90% full", "Resolved: The disk is 90% full"


class Rounds:
    def __init__(self, engine):
        self.engine, self.clock, self.is_wanted, self._seen = engine, new_clock(), True, set()

    def alerts(self, count, *findings):
        """The alerts of so many rounds that find these cases."""
        with write_transaction(self.engine) as connection:
            for _ in range(count):
                self.clock.now += MINUTE
                found = group_findings(KINDS, findings)
                record_round(connection, found, lambda _: self.is_wanted, self.clock(), "UTC", "")
            new = [one for one in list_alerts(connection, 100) if one.alert not in self._seen]
        self._seen.update(one.alert for one in new)
        return new

    def __call__(self, count, *findings):
        return [one.title for one in self.alerts(count, *findings)]


@pytest.fixture
def rounds(tmp_path):
    with migrated_database("sqlite", tmp_path, DATABASE) as engine:
        yield Rounds(engine)


@pytest.mark.parametrize("kind", ["sqlite", pytest.param("postgres", marks=pytest.mark.slow)])
def test_the_beginning_and_the_end_are_each_reported_once(kind, tmp_path):
    with migrated_database(kind, tmp_path, DATABASE) as engine:
        rounds = Rounds(engine)
        assert [rounds(2, DISK), rounds(1, DISK), rounds(20, DISK)] == [[], [FULL], []]
        assert [rounds(2), rounds(1), rounds(20)] == [[], [RESOLVED], []]
        assert not rows(engine, conditions)
        assert rounds(3, DISK) == [FULL]


def test_a_short_problem_and_a_short_relief_are_no_news(rounds):
    assert rounds(2, DISK) + rounds(3) + rounds(2, DISK) + rounds(3) == []
    assert rounds(3, DISK) + rounds(2) + rounds(1, DISK) + rounds(2) + rounds(5, DISK) == [FULL]


def test_a_worse_stage_and_a_week_bring_another_message(rounds):
    rounds(3, DISK)
    worse = case("disk_filling", value=0.96, stage=2)
    assert rounds(1, worse) + rounds(5, DISK) + rounds(5, worse) == ["Urgent: The disk is 96% full"]
    rounds.clock.now += 7 * DAY
    assert rounds(5, DISK) == [FULL]


def test_nothing_ends_because_its_service_is_away_or_has_just_restarted(rounds):
    rounds(3, DISK)
    assert rounds(10, case("unreachable", "support")) == ["Urgent: The support service is unreachable"]
    pending = case("disk_filling", value=0.9, stage=1, is_pending=True)
    assert rounds(10, pending) + rounds(5, DISK) == ["Resolved: The support service is unreachable"]


def test_what_nobody_was_told_is_reported_once_somebody_listens(rounds):
    rounds.is_wanted = False
    assert rounds(5, DISK, case("backup_missing")) + rounds(5, DISK) == []
    rounds.is_wanted = True
    assert rounds(5, DISK) == [FULL]


def test_a_condition_with_an_alert_of_its_own_is_not_reported_twice(rounds):
    assert rounds(5, case("urgent_tickets", value=1)) + rounds(5) == []


def test_many_cases_are_one_message_that_says_what_to_do(rounds):
    [alert] = rounds.alerts(3, *(case("assignee_removed", f"T-{n}") for n in range(10, 22)))
    assert alert.title == "Urgent: Ticket T-10 is assigned to a person who was removed (and 11 more)"
    assert alert.lines[10:] == ["Not listed: 2", f"What to do: {KINDS['assignee_removed'].advice['en']}"]


def add_hook(engine, format, alerts):
    with write_transaction(engine) as connection:
        options = WebhookOptions(format=format, alerts=alerts, language="de")
        return add_webhook(connection, "https://hooks.demo.example/in", None, None, new_clock(), options)[0]


def test_every_chat_with_alerts_gets_it_in_its_language_and_no_program_does(rounds):
    chat = add_hook(rounds.engine, "slack", ("ticket",))
    add_hook(rounds.engine, "slack", None)
    add_hook(rounds.engine, "json", ("target", "ticket"))
    rounds(3, DISK)
    [call] = rows(rounds.engine, webhook_calls)
    assert call.hook == chat
    assert "Dringend" in json.loads(call.body)["text"]


@pytest.mark.parametrize(
    ("settings", "hook", "is_silent"),
    [
        ({"smtp_host": "relay.example"}, None, True),
        ({"staff": "a@vendor.example"}, None, True),
        ({"staff": "a@vendor.example", "smtp_host": "relay.example"}, None, False),
        ({"staff": "a@vendor.example", "smtp_host": "relay.example", "alert_kinds": "none"}, None, True),
        ({}, "json", True),
        ({}, "slack", False),
    ],
)
def test_whether_anybody_would_be_told(rounds, tmp_path, settings, hook, is_silent):
    if hook:
        add_hook(rounds.engine, hook, ("target",))
    with (
        desk.support_database("sqlite", tmp_path) as support,
        desk.serve_api(support, rounds.clock, SupportSettings(**settings)) as url,
    ):
        assert (
            would_nobody_be_told(rounds.engine, PeerClient(url, lambda: desk.TOKEN, ""), rounds.clock())
            == is_silent
        )


def test_a_support_that_does_not_answer_changes_nothing_about_who_would_be_told(rounds, tmp_path):
    projection, clock = ProjectedPage({"shop": ["shop"]}).projection, rounds.clock
    results = LatestResults(KafkaSettings(), clock, lambda _: None)
    locations = LocationViews(projection, HeardLocations(KafkaSettings(), "test"))
    monitors = MonitorWatch(rounds.engine, projection, results, clock)
    token, settings = desk.TOKEN, SupportSettings(smtp_host="relay.example")

    def is_reported(watch):
        return "nobody_alerted" in {one.name for one in asyncio.run(watch.read())}

    with desk.support_database("sqlite", tmp_path) as engine, desk.serve_api(engine, clock, settings) as url:
        support = PeerClient(url, lambda: token, "")
        parts = (projection, results, locations, monitors, list)
        watch = ConditionRounds(
            Process(StatusSettings(), None, tmp_path, clock, rounds.engine, None, support), *parts
        ).watch
        assert is_reported(watch)
        token = token[::-1]  # which support refuses
        assert is_reported(watch)
        token = desk.TOKEN
        add_hook(rounds.engine, "slack", ("target",))
        assert not is_reported(watch)


def test_a_round_keeps_what_it_found_for_the_alerts_about_quarantine(rounds, tmp_path, monkeypatch):
    for service in ("SLA", "BILLING"):
        monkeypatch.setenv(f"GARANT_{service}_URL", "nowhere")
    projection, clock = ProjectedPage({"shop": ["shop"]}).projection, rounds.clock
    results = LatestResults(KafkaSettings(), clock, lambda _: None)
    locations = LocationViews(projection, HeardLocations(KafkaSettings(), "test"))
    monitors = MonitorWatch(rounds.engine, projection, results, clock)
    with desk.support_database("sqlite", tmp_path) as engine:
        inbox = desk.Inbox(engine, SetClock())
        desk.add_customers(engine, inbox.clock)
        inbox.receive(desk.email(sender=desk.ANNA, verdict="dkim=fail"))
        with desk.serve_api(engine, inbox.clock, inbox.settings) as url:
            support = PeerClient(url, lambda: desk.TOKEN, "")
            parts = (projection, results, locations, monitors, list)
            process = Process(
                StatusSettings(support_url=url), None, tmp_path, clock, rounds.engine, None, support
            )
            collector = ConditionRounds(process, *parts)
            asyncio.run(collector.make_round())
    (finding,) = find_quarantine_alerts(collector.found, inbox.clock(), {})
    assert [(one.account, one.at) for one in finding.describe().accounts] == [("A-1", inbox.clock())]


def find_stuck(rounds):
    return [(name, one.detail) for name, one in find_in_alerts(rounds.engine, rounds.clock())]


def test_a_dead_way_of_alerting_stays_a_condition_until_an_alert_gets_through(rounds):
    def set_states(email, call):
        with write_transaction(rounds.engine) as connection:
            connection.execute(update(alerts).values(email=email, reason="answered 401"))
            connection.execute(update(webhook_calls).values(state=call, reason="answered 500"))

    add_hook(rounds.engine, "slack", ("target",))
    rounds(3, DISK)
    set_states("waiting", "waiting")
    assert find_stuck(rounds) == []
    rounds.clock.now += 16 * MINUTE
    both = [("webhook_failing", "answered 500"), ("alerts_not_emailed", "answered 401")]
    assert find_stuck(rounds) == both
    set_states("given up", "given up")
    assert find_stuck(rounds) == both
    set_states("queued", "delivered")
    assert find_stuck(rounds) == []


def test_the_end_repeats_what_staff_were_told(rounds):
    rounds(3, DISK)
    assert rounds(1, case("disk_filling", is_pending=True)) + rounds(3) == [RESOLVED]


def test_only_what_keeps_garant_from_measuring_or_alerting_stops_the_heartbeat():
    harmless = [DISK, case("backup_missing"), case("unreachable", "portal", "portal")]
    assert list_obstacles(group_findings(KINDS, harmless)) == []
    grave = [case("emails_waiting"), case("unreachable", "probe", "probe")]
    assert list_obstacles(group_findings(KINDS, harmless + grave)) == ["emails_waiting", "unreachable"]


@pytest.mark.parametrize(
    ("status", "body", "problem"),
    [
        (200, b"OK", ""),
        (200, b"OK (not found)", "the monitor does not know this URL"),
        (404, b'{"ok":false}', "the monitor answered 404"),
        (301, b"", "the monitor answered 301"),
    ],
)
def test_the_heartbeat_is_a_get_of_the_whole_url(status, body, problem):
    paths = []

    class Monitor(BaseHTTPRequestHandler):
        def do_GET(self):
            paths.append(self.path)
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body)

    with HTTPServer(("127.0.0.1", 0), Monitor) as server:
        Thread(target=server.handle_request).start()
        url = f"http://127.0.0.1:{server.server_port}/api/push/secret?status=up&ping="
        assert send_heartbeat(url) == problem
    assert paths == ["/api/push/secret?status=up&ping="]
    assert send_heartbeat(url) == "no answer: Connection refused"


@pytest.mark.parametrize("setting", [{"heartbeat_url": "hc.example/secret"}, {"also_watch": "http://secret"}])
def test_a_wrong_address_is_refused_without_being_repeated(setting):
    with pytest.raises(SettingsInvalid) as refusal:
        StatusSettings(**setting)
    assert "secret" not in str(refusal.value)
