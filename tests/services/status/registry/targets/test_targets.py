"""Targets in the staff's API: what is added is on the topic for agents, and on the public page, at once."""

from __future__ import annotations

import asyncio
import re

import pytest
from msgspec.structs import replace
from sqlalchemy import Engine

from garant.events import (
    Check,
    CheckOutcome,
    DowntimeCorrected,
    ProbeResults,
    TargetConfigured,
    TargetDeclared,
    TargetObserved,
    TargetStateChanged,
)
from garant.events.codec import decode_event, encode
from garant.time import HOUR, MINUTE, Instant, format_instant
from services.status.page.history.snapshot import decode_snapshot, encode_snapshot
from services.status.page.history.target_name import name_of_target
from services.status.registry.targets.declared_targets import keep_declared_targets
from services.status.tables import declared_targets
from shared.database import wall_clock
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import PROBE_TARGETS, UPTIME_CHANGES
from tests.cli.kit.commands import garant, refusal
from tests.kit.waiting import eventually, until
from tests.services.status.kit.basics import rows
from tests.services.status.kit.projected_page import ProjectedPage
from tests.services.status.kit.service import TOKEN, StatusPage
from tests.services.status.kit.targets import SHOP, ask, on_topic, page, publish

__all__ = ["page"]


@pytest.mark.smoke
def test_a_target_is_added_shown_changed_and_removed(page: StatusPage, topics: KafkaSettings) -> None:
    with_port = [{"check": "https:443/health"}, SHOP["checks"][1]]  # as in an address that was pasted
    added = ask(page, "POST", "/targets", SHOP | {"checks": with_port})
    assert added.status_code == 201, added.text
    assert added.json() | {"configured_at": ""} == {
        "outage": None,
        "maintenance": None,
        **SHOP,
        **{"target": "webshop-mueller", "source": "console", "state": "silent", "since": None},
        **{"reported_at": None, "uptime_percent": None, "promised_percent": None, "interval_s": 10},
        **{"checks": [{"check": "https:/health", "required": True}, SHOP["checks"][1]], "results": []},
        **{"components": ["webshop-mueller"], "author": "anna", "configured_at": ""},
    }
    eventually(lambda: "Webshop Müller" in page.get("/en/").text)
    again = ask(page, "POST", "/targets", SHOP | {"target": "webshop-mueller"}, "ben")
    assert (again.status_code, "anna has added" in again.json()["detail"]) == (409, True)
    for wrong in ({"page_group": "nowhere"}, {"checks": [{"check": "ftp:21"}]}):
        assert ask(page, "POST", "/targets", SHOP | {"name": "Other"} | wrong).status_code == 422

    changed = ask(page, "PUT", "/targets/webshop-mueller", SHOP | {"page_group": None}, "ben")
    assert (changed.json()["author"], changed.json()["components"]) == ("ben", [])
    eventually(lambda: "Webshop Müller" not in page.get("/en/").text)
    assert ask(page, "DELETE", "/targets/webshop-mueller").status_code == 204
    assert ask(page, "GET", "/targets/webshop-mueller").status_code == 404
    assert [event and event.page_group for event in on_topic(topics)] == ["group-1", None, None]


def test_what_agents_probe_and_found_is_shown_and_can_be_corrected(
    page: StatusPage, topics: KafkaSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = wall_clock()
    checks = (Check("icmp", True),)
    publish(
        topics,
        TargetDeclared("api-target", "API", 60, checks, ("zurich",), 2, 2, Instant(now)),
        ProbeResults(
            "zurich",
            Instant(now),
            (
                CheckOutcome("api-target", "tcp:22", "down", None, "refused"),  # it is no longer checked
                CheckOutcome("api-target", "icmp", "up", 1_240, None),
            ),
        ),
        TargetStateChanged("api-target", Instant(now - 3 * HOUR), "up", Instant(now - 3 * HOUR), ()),
        TargetStateChanged("api-target", Instant(now - 2 * HOUR), "down", Instant(now - 2 * HOUR), ()),
        TargetStateChanged("api-target", Instant(now - HOUR), "up", Instant(now - HOUR), ()),
        TargetObserved("api-target", Instant(now)),
    )
    eventually(lambda: ask(page, "GET", "/targets?state=up").json())
    eventually(lambda: ask(page, "GET", "/targets?q=API").json()[0]["results"])
    (shown,) = ask(page, "GET", "/targets?state=up&q=api").json()
    assert ask(page, "GET", "/targets?target=ap").json() == []
    assert len(ask(page, "GET", f"/targets?target=ap&target={shown['target']}").json()) == 1
    assert (shown["name"], shown["source"], shown["state"]) == ("API", "file", "up")
    assert (shown["since"], shown["components"]) == (format_instant(now - HOUR), ["api"])
    assert [(one["location"], one["rtt_ms"]) for one in shown["results"]] == [("zurich", 1.2)]
    probing = ask(page, "GET", "/probing").json()
    assert ([one["location"] for one in probing["locations"]], probing["states"]["up"]) == (["zurich"], 1)
    assert probing["targets_by_location"] == {"zurich": 1}
    assert "file" in ask(page, "DELETE", "/targets/api-target").json()["detail"]

    times = {"starts_at": format_instant(now - 2 * HOUR), "ends_at": format_instant(now - HOUR)}
    correction = {**times, "state": "up", "reason": "The firewall dropped our probes"}
    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
    monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
    stated = ("--by", "anna", "--reason", correction["reason"])
    span = ("--from", times["starts_at"], "--until", times["ends_at"])
    assert "no target api-tarket" in refusal("target correct api-tarket up", *span, *stated)
    assert "state: up" in garant("target correct api-target up", *span, *stated)
    twice = ask(page, "POST", "/targets/api-target/corrections", correction, "ben")
    assert (twice.status_code, "anna" in twice.text) == (409, True)
    undone = correction | {"state": "down"}

    def latest() -> str:
        return str(ask(page, "GET", "/targets/api-target").json()["corrections"][0]["state"])

    for again in (undone, correction):  # the later one counts
        assert ask(page, "POST", "/targets/api-target/corrections", again).status_code == 201
        eventually(lambda state=again["state"]: latest() == state)
    backwards = correction | {"ends_at": format_instant(now - 5 * HOUR)}
    assert ask(page, "POST", "/targets/api-target/corrections", backwards).status_code == 422
    details = ask(page, "GET", "/targets/api-target").json()
    assert (details["outages"], details["corrections"][0]["author"]) == ([], "anna")
    events = [decode_event(one.value or b"") for one in read_topic(topics, UPTIME_CHANGES)]
    corrected = [one for one in events if isinstance(one, DowntimeCorrected)]
    assert [(one.state, one.author) for one in corrected] == [
        ("up", "anna"),
        ("down", "anna"),
        ("up", "anna"),
    ]


def test_a_target_that_agents_have_stopped_probing_can_be_added_here(
    page: StatusPage, topics: KafkaSettings
) -> None:
    now, checks = wall_clock(), (Check("icmp", True),)
    publish(
        topics,
        TargetDeclared("api", "API", 1, checks, ("zurich",), 2, 2, Instant(now - HOUR)),
        ProbeResults("zurich", Instant(now - HOUR), (CheckOutcome("api", "icmp", "up", 1_240, None),)),
        TargetStateChanged("api", Instant(now - 3 * HOUR), "up", Instant(now - 3 * HOUR), ()),
    )
    eventually(lambda: ask(page, "GET", "/targets/api").json().get("reported_at"))
    eventually(lambda: [one["source"] for one in ask(page, "GET", "/targets").json()] == ["file"])
    api = SHOP | {"name": "API", "target": "api"}
    assert "file" in ask(page, "POST", "/targets", api).json()["detail"]
    of_another = CheckOutcome("web", "icmp", "up", 1_240, None)
    publish(topics, ProbeResults("zurich", Instant(now + MINUTE), (of_another,)))
    eventually(lambda: [one["source"] for one in ask(page, "GET", "/targets").json()] == [None])
    (lost,) = ask(page, "GET", "/targets").json()  # perhaps it is missing from the file by mistake
    assert (lost["target"], lost["name"], lost["state"]) == ("api", "API", "silent")
    added = ask(page, "POST", "/targets", SHOP | {"name": "API"}).json()
    assert (added["target"], added["source"]) == ("api", "console")


def test_a_trial_shows_what_each_location_finds(page: StatusPage, topics: KafkaSettings) -> None:
    trial = {name: SHOP[name] for name in ("name", "host", "checks", "locations")}
    begun = ask(page, "POST", "/trials", trial).json()["trial"]
    assert re.fullmatch("[0-9a-f]+", begun)  # agents refuse a name that begins with a dash
    (event,) = on_topic(topics)
    assert event is not None
    assert (event.trial, event.target) == (True, f"trial/{begun}")
    found = CheckOutcome(event.target, "icmp", "down", None, "timeout")
    publish(topics, ProbeResults("paris", Instant(wall_clock() - MINUTE), (found,)))
    eventually(lambda: ask(page, "GET", f"/trials/{begun}").json()["results"])
    assert ask(page, "GET", "/targets").json() == []


def test_a_new_instance_knows_how_agents_probe_targets(engine: Engine) -> None:
    def declared(target: str) -> TargetDeclared:
        return TargetDeclared(target, "API", 60, (Check("icmp", True),), ("zurich",), 2, 2, Instant(0))

    async def run_instance(expected: set[str], *events: TargetDeclared) -> None:
        projection = ProjectedPage({"api": ["api"]}).projection
        for event in events:
            projection.note_declaration(event)
        running = asyncio.create_task(keep_declared_targets(engine, projection, lambda: None))
        await until(lambda: projection.state.declared.keys() == expected)
        await until(lambda: {one.target for one in rows(engine, declared_targets)} == expected)
        running.cancel()

    asyncio.run(run_instance({"api", "shop"}, declared("api"), declared("shop")))
    asyncio.run(run_instance({"api", "shop"}))


def test_what_an_agent_said_before_a_target_was_removed_does_not_bring_it_back() -> None:
    projection = ProjectedPage({"api": ["api"]}).projection
    declared = TargetDeclared("shop", "Shop", 60, (Check("icmp", True),), ("zurich",), 2, 2, Instant(5))
    projection.apply(PROBE_TARGETS, 0, 0, b"", timestamp_ms=5, key=b"shop")
    projection.note_declaration(declared)
    assert projection.state.declared == {}
    projection.note_declaration(replace(declared, at=Instant(6)))
    assert projection.state.declared.keys() == {"shop"}


def test_a_target_keeps_its_name_when_it_is_private_from_a_file_or_removed() -> None:
    projection, checks = ProjectedPage({"api": ["api"]}).projection, (Check("icmp", True),)
    projection.note_declaration(TargetDeclared("db", "Database", 60, checks, ("zurich",), 2, 2, Instant(5)))
    private = TargetConfigured("shop", "Shop", "shop.example", 60, checks, ("zurich",), 2, 2, "anna")
    projection.apply(PROBE_TARGETS, 0, 0, encode(private), timestamp_ms=5, key=b"shop")
    assert name_of_target(projection.state, "shop") == "Shop"

    projection.apply(PROBE_TARGETS, 0, 1, b"", timestamp_ms=6, key=b"shop")

    saved = decode_snapshot(encode_snapshot(projection.state))
    assert [name_of_target(saved, one) for one in ("shop", "db", "other")] == ["Shop", "Database", ""]
