"""Locations that report over HTTPS, in the staff's API of a real status service."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cli.local.ports import free_port
from garant.events import (
    AgentCondition,
    Check,
    CheckOutcome,
    LocationConfigured,
    LocationHeard,
    MonitorReported,
    ProbeResults,
    ReportedChange,
    TargetConfigured,
    TargetDeclared,
    TargetStateChanged,
)
from garant.events.codec import decode_configuration
from garant.time import HOUR, MINUTE, Instant, format_instant
from shared.database import wall_clock
from shared.kafka.blocking_reader import read_topic
from shared.locations.monitors import MONITOR_CHECK
from shared.locations.protocol import digest_token
from shared.settings import KafkaSettings
from shared.topics import PROBE_TARGETS
from tests.cli.kit.commands import garant, refusal
from tests.kit.waiting import eventually
from tests.services.status.kit.service import TOKEN, StatusPage
from tests.services.status.kit.targets import ask, publish

RECEIVER = "https://status.example.ch/receiver"
SHOP = {"name": "Shop", "host": "shop.example.ch", "checks": [{"check": "icmp"}], "locations": ["zurich"]}


@pytest.fixture
def page(topics: KafkaSettings, tmp_path: Path) -> Iterator[StatusPage]:
    """A status service with the target `shop`, which an agent on Kafka probes from `zurich`."""
    found = StatusPage(tmp_path / "home", garant_status_receiver_url=RECEIVER)
    found.start()
    found.wait_until_ready()
    accepted(found, "POST", "/targets", SHOP)
    publish(topics, result("zurich", "shop", "icmp"))
    eventually(lambda: on_kafka(found))
    yield found
    found.stop()


def result(location: str, target: str, check: str) -> ProbeResults:
    return ProbeResults(location, wall_clock(), (CheckOutcome(target, check, "up", None, None),))


def accepted(page: StatusPage, method: str, path: str, body: Any = None) -> Any:
    answer = ask(page, method, path, body)
    assert answer.is_success, answer.text
    return answer.json() if answer.content else None


def refused(page: StatusPage, method: str, path: str, body: Any = None) -> str:
    answer = ask(page, method, path, body)
    assert answer.is_client_error, answer.text
    return str(answer.json()["detail"])


def on_kafka(page: StatusPage) -> list[str]:
    return [one["location"] for one in accepted(page, "GET", "/probing")["locations"]]


def last_published(kafka: KafkaSettings, kind: type) -> Any:
    events = [decode_configuration(one.value) for one in read_topic(kafka, PROBE_TARGETS) if one.value]
    return [one for one in events if isinstance(one, kind)][-1]


@pytest.mark.smoke
def test_an_agent_is_added_heard_given_a_new_token_and_removed(
    page: StatusPage, topics: KafkaSettings
) -> None:
    assert accepted(page, "GET", "/receiver") == {"url": RECEIVER}
    added = accepted(page, "POST", "/locations", {"location": "paris", "targets": ["shop"]})
    assert added["token"] in added["setup"]
    assert added["location"]["state"] == "new"
    assert last_published(topics, TargetConfigured).locations == ("zurich", "paris")

    publish(topics, LocationHeard("paris", wall_clock()), result("paris", "shop", "icmp"))
    eventually(lambda: accepted(page, "GET", "/locations")[0]["state"] == "reporting")
    eventually(lambda: len(accepted(page, "GET", "/targets/shop")["results"]) == 2)
    assert on_kafka(page) == ["zurich"]
    replaced = accepted(page, "POST", "/locations/paris/token")
    assert (replaced["location"]["state"], replaced["location"]["targets"]) == ("reporting", ["shop"])
    stored = last_published(topics, LocationConfigured).token_sha256
    assert stored == digest_token(replaced["token"]) != digest_token(added["token"])

    accepted(page, "DELETE", "/locations/paris")
    assert accepted(page, "GET", "/targets/shop")["locations"] == on_kafka(page) == ["zurich"]
    assert accepted(page, "POST", "/locations", {"location": "paris"})["location"]["state"] == "new"
    activity = ask(page, "GET", "/activity")
    assert {(one["action"], one["subject"]) for one in activity.json() if "location" in one["action"]} == {
        (f"location.{verb}", "paris") for verb in ("added", "token_replaced", "removed")
    }
    kept = (
        activity.text + page.log.read_text() + str([one.value for one in read_topic(topics, PROBE_TARGETS)])
    )
    assert added["token"] not in kept
    assert replaced["token"] not in kept


def test_a_refused_change_says_why_and_publishes_nothing(page: StatusPage, topics: KafkaSettings) -> None:
    accepted(page, "POST", "/locations", {"location": "kuma", "monitor": "json"})
    accepted(page, "POST", "/targets", {"name": "Mail", "locations": ["kuma"]})
    accepted(page, "POST", "/targets", SHOP | {"name": "Old", "locations": ["gone", "kuma"]})
    accepted(page, "POST", "/targets", SHOP | {"name": "Full", "locations": [f"l{n}" for n in range(20)]})
    publish(topics, TargetDeclared("api", "API", 60, (Check("icmp", True),), ("bern",), 2, 2, wall_clock()))
    eventually(lambda: ask(page, "GET", "/targets/api").is_success)
    before = len(list(read_topic(topics, PROBE_TARGETS)))
    for wrong, why in (
        *(({"location": name}, "choose another name") for name in ("kuma", "zurich", "bern", "gone", "new")),
        ({"monitor": "nagios"}, "choose from: "),
        ({"trusted": True}, "only a monitor"),
        ({"silent_after_minutes": 5}, "only a monitor"),
        ({"targets": ["shop", "shoop"]}, "no target shoop"),
        ({"targets": ["api"]}, "file of the agents"),
        ({"targets": ["full"]}, "has 20 locations"),
        ({"targets": ["mail"]}, "no check"),
    ):
        assert why in refused(page, "POST", "/locations", {"location": "paris"} | wrong)
    assert "measure mail, old;" in refused(page, "DELETE", "/locations/kuma")
    assert "measure old;" in refused(page, "PATCH", "/locations/kuma", {"targets": ["mail"]})
    assert "has not reported" in refused(page, "PATCH", "/locations/kuma", {"clear": ["Mail"]})
    assert "no location" in refused(page, "POST", "/locations/paris/token")
    assert len(list(read_topic(topics, PROBE_TARGETS))) == before


def test_no_location_is_added_while_the_receiver_is_off(topics: KafkaSettings, tmp_path: Path) -> None:
    page = StatusPage(tmp_path / "home")
    page.start()
    try:
        page.wait_until_ready()
        assert accepted(page, "GET", "/receiver") == {"url": None}
        assert "GARANT_STATUS_RECEIVER_URL" in refused(page, "POST", "/locations", {"location": "paris"})
    finally:
        page.stop()


def test_a_target_needs_no_check_while_only_monitors_watch_it(
    page: StatusPage, topics: KafkaSettings
) -> None:
    accepted(page, "POST", "/locations", {"location": "kuma", "monitor": "json"})
    bare = {"name": "Shop", "checks": [], "locations": ["kuma"]}
    both = {"locations": ["kuma", "zurich"]}
    assert "checks: add one, with a host, for zurich" in refused(page, "PUT", "/targets/shop", bare | both)
    assert "host: " in refused(page, "PUT", "/targets/shop", SHOP | {"host": None})
    changed = accepted(page, "PUT", "/targets/shop", bare)
    assert (changed["host"], changed["checks"]) == (None, [])
    assert last_published(topics, TargetConfigured).checks == (Check(MONITOR_CHECK, True),)
    publish(topics, result("kuma", "shop", MONITOR_CHECK))
    eventually(lambda: accepted(page, "GET", "/targets/shop")["results"])
    assert accepted(page, "GET", "/targets?q=monitor") == []
    assert accepted(page, "PUT", "/targets/shop", SHOP | both)["host"] == SHOP["host"]

    assert "only agents" in refused(page, "POST", "/trials", SHOP | {"locations": ["kuma"]})
    assert "checks: " in refused(page, "POST", "/trials", bare | both)
    assert accepted(page, "POST", "/trials", SHOP | both)["locations"] == ["zurich"]
    assert last_published(topics, TargetConfigured).locations == ("zurich",)


def test_a_monitors_names_get_targets_and_its_late_call_suggests_a_correction(
    page: StatusPage, topics: KafkaSettings
) -> None:
    new = {"location": "kuma", "monitor": "json", "trusted": True, "silent_after_minutes": 5}
    added = accepted(page, "POST", "/locations", new)
    assert f"{RECEIVER}/monitor/{added['token']}" in added["setup"]
    now = wall_clock()
    publish(
        topics,
        TargetStateChanged("shop", Instant(now - HOUR), "up", now, ()),
        MonitorReported("kuma", "a", "Webshop", (ReportedChange(Instant(now - 20 * MINUTE), "down", now),)),
    )
    eventually(lambda: accepted(page, "GET", "/locations/kuma")["names"])
    eventually(lambda: accepted(page, "GET", "/targets/shop")["state"] == "up")

    def change(**body: Any) -> Any:
        return accepted(page, "PATCH", "/locations/kuma", body)

    assert [(one["target"], one["state"]) for one in change()["names"]] == [(None, "down")]
    named = change(names={"Webshop": "shop"})
    assert (named["targets"], named["trusted"], named["silent_after_minutes"]) == (["shop"], True, 5)
    (suggested,) = named["suggestions"]
    assert (suggested["target"], suggested["starts_at"]) == ("shop", format_instant(now - 20 * MINUTE))
    assert change(dismiss=[suggested["id"], "unknown"])["suggestions"] == []
    assert change(clear=["Webshop"])["names"][0]["state"] == "up"
    assert change(targets=[], trusted=False, silent_after_minutes=None)["targets"] == []
    stored = last_published(topics, LocationConfigured)
    assert (stored.names, stored.dismissed) == ({}, (suggested["id"],))
    assert (stored.trusted, stored.silent_after_s) == (False, None)


def test_the_commands_add_change_and_remove_a_location(
    page: StatusPage, topics: KafkaSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
    monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
    assert "GARANT_AGENT_TOKEN=paris_" in garant("location add paris --target shop")
    assert f"{RECEIVER}/monitor/kuma_" in garant(
        "location add kuma --monitor json --trusted --silent-after 5"
    )
    assert "locations: zurich\n" in garant("target add Web web.example.ch")
    assert "Give HOST" in refusal("target add Mail")
    assert "host" not in garant("target add Mail --location kuma")
    assert "locations: kuma" in garant("target show mail")
    assert "host: mail.ch" in garant("target change mail --host mail.ch --add-check icmp")
    assert "host" not in garant("target change mail --remove-check icmp")

    now = wall_clock()
    publish(topics, MonitorReported("kuma", "a", "The shop", (ReportedChange(now, "down", now),)))
    eventually(lambda: "The shop" in garant("location show kuma"))
    changed = garant("location change kuma --add-target web --silent-after 0 --name", "The shop", "shop")
    assert "trusted: True\nstate: new\ntargets: mail, shop, web\n" in changed
    assert "untested: mail, web\n" in changed
    assert '"garant-test-' in changed
    assert "untested: mail\n" in garant("location change kuma --dismiss web")
    assert "has no target wep" in refusal("location change kuma --remove-target wep")
    assert "targets: mail, shop\n" in garant("location change kuma --remove-target web")
    assert "GARANT_AGENT_TOKEN=paris_" in garant("location token paris")
    assert garant("location remove paris") == "removed: paris\n"
    assert garant("location list").split()[-5:] == ["kuma", "json", "new", "2", "1"]

    assert "repeat_interval: 5m" in garant("location add main --monitor alertmanager")
    assert "repeats every minutes: 5\n" in garant("location change main --trusted")
    assert "repeats" not in garant("location change main --repeats-every 0")
    assert "repeat_interval: 2m" in garant("location add other --monitor alertmanager --repeats-every 2")


def test_the_receiver_is_watched_only_while_a_location_exists(topics: KafkaSettings, tmp_path: Path) -> None:
    nowhere = f"http://127.0.0.1:{free_port()}"
    page = StatusPage(
        tmp_path / "home",
        garant_status_receiver_url=RECEIVER,
        garant_status_also_watch=f"receiver={nowhere},probe={nowhere}",
        garant_status_conditions_every_s=0.2,
        **dict.fromkeys(("garant_sla_url", "garant_billing_url", "garant_status_support_url"), nowhere),
    )

    def cases(name: str) -> list[str]:
        found = accepted(page, "GET", "/conditions")
        return [case["subject"] for one in found if one["name"] == name for case in one["cases"]]

    page.start()
    try:
        page.wait_until_ready()
        assert eventually(lambda: cases("unreachable")) == ["probe"]
        accepted(page, "POST", "/locations", {"location": "paris"})
        now, sent = wall_clock(), (AgentCondition("agent_offline"),)
        publish(topics, LocationHeard("paris", now, None, "its clock is wrong", now, sent))
        eventually(lambda: cases("agent_offline") == ["paris"])
        eventually(lambda: cases("unreachable") == ["probe", "receiver"])
        eventually(lambda: cases("location_call_wrong") == ["paris"])
    finally:
        page.stop()
