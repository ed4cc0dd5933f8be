"""The made-up history: whenever it is created, it has what it should have, as the services themselves would
have published it."""

from __future__ import annotations

import re
from datetime import date
from itertools import islice
from pathlib import Path
from typing import Any

import httpx2 as httpx
import pytest

from cli.audit.replay import replay_lines
from cli.local.demo.claim_history import plan_claimed_outage
from cli.local.demo.probe_history import make_current_results, make_results, plan_near_miss, plan_outages
from cli.local.find_broker import find_kafka
from cli.platform.asyncapi import document
from garant.client import BILLING, STATUS, SUPPORT
from garant.events import CreditGranted, MonthClosed, SubscriptionStarted, TargetStateChanged
from garant.events.codec import decode_emitted_event, encode
from garant.money import parse_amount
from garant.time import DAY, HOUR, MINUTE, parse_instant
from services.sla.projections.states.uptime_projection import apply_probe_event
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS, REJECTED, TOPICS
from tests.kit.garant_up import Garant, garant_in, running_with_history
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.console import OWN, form_token
from tests.services.console.kit.crawler import signed_in_client
from tests.services.console.kit.demonstration import ask_for_link, check_links_and_searches, portal_address
from tests.services.console.kit.running import console_address

MOST_RECORDS = 3_000
"""So many of each topic are compared with the AsyncAPI document."""


@pytest.mark.slow
@pytest.mark.parametrize("now", ["2026-04-01T05:00:00.000Z", "2026-12-23T20:00:00.000Z"])
def test_one_server_misses_its_month_and_another_was_down_for_over_a_day(now: str) -> None:
    """At the beginning of a month, after a change of the clocks, and later in one."""
    at = parse_instant(now)
    outages = plan_outages(at)
    results = make_results(at, 80, outages, clock=lambda: at)
    started = [
        SubscriptionStarted(
            target, target, "cloud", (target,), parse_amount("365.00"), "CHF", "year", date(2025, 1, 1), "de"
        )
        for target in outages
    ]
    lines = [encode({"recorded_at": at, "event": one}) for one in (*results, *started)]
    events = [decode_emitted_event(line) for line in replay_lines(iter(lines))]

    credits = {one.subscription: (one.cause, one.total) for one in events if isinstance(one, CreditGranted)}
    assert credits == {"cloud-geneva": ("uptime", 100), "walser-dispo": ("outage", 200)}
    missed = [one for one in events if isinstance(one, MonthClosed) and one.met is False]
    assert {(one.subscription, one.down_ms) for one in missed} == {
        ("cloud-geneva", 5 * HOUR),
        ("walser-dispo", 31 * HOUR),
    }


@pytest.mark.parametrize("now", ["2026-04-01T05:10:00.000Z", "2026-12-23T20:59:00.000Z"])
def test_few_slots_measure_the_whole_history_and_each_outage_exactly(now: str) -> None:
    at = parse_instant(now)
    outages, states = plan_outages(at), {}
    results = make_results(at, 80, outages, clock=lambda: at)
    events = [event for one in results for event in apply_probe_event(states, one, at)]
    began = at // HOUR * HOUR - 90 * DAY
    assert {(one.target, one.state, one.at) for one in events if isinstance(one, TargetStateChanged)} == {
        *((target, "up", began) for target in states),
        *((target, "down", one.starts_at) for target, one in outages.items()),
        *((target, "up", one.ends_at) for target, one in outages.items()),
    }
    assert len(events) < 300

    next_day = make_current_results(at + DAY, 80, ["cloud-zurich"])
    *_, resumed, observed = [event for one in next_day for event in apply_probe_event(states, one, at + DAY)]
    assert (resumed.state, resumed.at, observed.targets) == ("up", at + DAY, ("cloud-zurich",))


@pytest.mark.parametrize(
    ("now", "minutes"),
    [("2026-12-23T20:00:00.000Z", 210), ("2027-02-01T23:30:00.000Z", 188), ("2027-03-29T08:00:00.000Z", 209)],
)
def test_an_outage_of_yesterday_leaves_13_minutes_of_the_month(now, minutes):
    """Of 223.2, 201.6 and 222.9 minutes."""
    near_miss = plan_near_miss(parse_instant(now))
    assert near_miss.starts_at < near_miss.probed.starts_at
    assert near_miss.probed.ends_at - near_miss.starts_at == minutes * MINUTE
    assert plan_near_miss(parse_instant("2027-01-01T20:00:00.000Z")) is None


@pytest.mark.parametrize(
    ("now", "starts_at", "ends_at"),
    [
        ("2026-12-31T22:59:49", "2026-12-31T20:59:00", "2026-12-31T21:39:00"),
        ("2026-12-31T22:59:55", "2026-12-31T23:00:00", "2026-12-31T23:00:10"),
        ("2026-12-31T23:07:00", "2026-12-31T23:00:00", "2026-12-31T23:07:00"),
    ],
)
def test_the_outage_to_claim_begins_on_the_day_of_its_terms(now, starts_at, ends_at):
    """Midnight in Zurich is at 23:00."""
    outage = plan_claimed_outage(parse_instant(f"{now}.000Z"))
    assert outage.starts_at == parse_instant(f"{starts_at}.000Z")
    assert outage.ends_at == parse_instant(f"{ends_at}.000Z")


@pytest.mark.scenario
def test_a_new_installation_starts_with_a_history_and_creates_it_once(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    with running_with_history(tmp_path / "home") as environment:
        _check_start(environment)
        _check_history(garant_in(environment))
        _check_portal(environment)
        _check_against_asyncapi(find_kafka())
        check_links_and_searches(console_address(environment))


def _check_start(environment: dict[str, str]) -> None:
    """The address came before the steps, and the first look at Today finds nothing stuck."""
    printed = Path(f"{environment['GARANT_HOME']}.output").read_text()
    assert printed.index(console_address(environment)) < printed.index("\n3/5") < printed.index("Console:")
    assert "incomplete" not in printed
    with signed_in_client(console_address(environment), "olga", "en") as client:
        today = client.get("/today").raise_for_status().text
    assert "Les rappels de rendez-vous" in today
    assert "/tickets/emails" not in today


def _check_history(garant: Garant) -> None:
    tickets = SUPPORT.get("/tickets", limit=100)
    assert {ticket["status"] for ticket in tickets} == {"open", "closed", "withdrawn"}
    (in_incident,) = SUPPORT.get("/tickets", q="officina apre")
    shown = SUPPORT.get(f"/tickets/{in_incident['ticket']}")
    assert (shown["outage"]["names"]["it"], bool(shown["incident"])) == (["Cloud Genève"], True)
    assert {ticket["language"] for ticket in tickets} == {"de", "fr", "it", "en"}
    assert len(SUPPORT.get("/quarantine")) == 2
    (held,) = BILLING.get("/held")
    assert "replay agrees" in garant("explain", held["credit"])
    (incident,) = STATUS.get("/incidents")
    assert None not in (incident["resolved_at"], incident["post_mortem"])
    customers = STATUS.get(f"/incidents/{incident['incident']}/impact")["customers"]
    assert len(customers) == len(STATUS.get(f"/incidents/{incident['incident']}/cost")) == 5
    told = f"/incident-emails/{incident['incident']}"
    eventually(lambda: len({one["account"] for one in SUPPORT.get(told)["contacts"]}) == len(customers))
    eventually(lambda: STATUS.get("/report")["total"]["responses"]["late"] == 1)
    garant("verify")
    assert [record for one in (REJECTED, DEAD_LETTERS) for record in read_topic(find_kafka(), one)] == []
    assert "customers or tickets" in garant("demo", "history", status=1)


def _check_portal(environment):
    """The contact whom `garant up` names finds a credit to claim."""
    with httpx.Client(base_url=portal_address(environment), headers=OWN, timeout=WITHIN_S) as portal:
        portal.post("/sign-in/link", data={"link": ask_for_link(environment)})
        assert 'id="claim-' in portal.get("/").text
        (credit,) = BILLING.get("/credits", account="alpine-analytics")
        page = portal.get(f"/credits/{credit['credit']}").text
        claim = re.search(r'action="(\S+/claim)"', page)[1]
        assert portal.post(claim, data={"form": form_token(page)}).status_code == 303
    assert [one["status"] for one in BILLING.get("/credits", account="alpine-analytics")] == ["open"]


def _check_against_asyncapi(kafka: KafkaSettings) -> None:
    described = document()
    senders = {
        (operation["channel"]["$ref"].rpartition("/")[2], operation["tags"][0]["name"])
        for operation in described["operations"].values()
        if operation["action"] == "send"
    }
    seen = set()
    for topic in TOPICS:
        if topic.compacted:
            continue
        types = _types(described, topic.name)
        for record in islice(read_topic(kafka, topic), MOST_RECORDS):
            service, type_name = record.headers["ce_source"].split("/")[2], record.headers["ce_type"]
            is_key = not record.value and record.key.startswith(b"signing-key/")  # in the topic's text
            assert is_key or type_name in types, f"{type_name} on {topic.name} is not in the document"
            assert service == "demo" or (topic.name, service) in senders, f"{service} writes {topic.name}"
            seen.add(topic.name)
    assert {"probe.results", "uptime.changes", "subscription.events", "sla.journal", "sla.months"} <= seen


def _types(described: dict[str, Any], channel: str) -> set[str]:
    """The event types that a channel may have."""
    messages = [
        described["components"]["messages"][name] for name in described["channels"][channel]["messages"]
    ]
    properties = [message["headers"]["allOf"][1]["properties"] for message in messages]
    return {
        name for one in properties for name in one.get("ce_type", {"enum": ["garant.DeadLetter"]})["enum"]
    }
