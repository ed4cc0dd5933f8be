"""What staff announce by the API, maintenance and terms, is on the page, in its feeds and on the log."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from garant.events import MaintenanceAnnounced, MaintenanceCancelled, TermsPublished
from garant.events.codec import decode_event
from garant.time import DAY, HOUR, Instant, format_instant
from services.status.page.maintenance_texts import plan_maintenance
from services.status.settings import DATABASE, StatusSettings
from shared.calendar import local_date
from shared.database import open_engine, wall_clock, write_transaction
from shared.kafka.blocking_reader import read_topic
from shared.requests.status.page import NewMaintenance
from shared.settings import KafkaSettings
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES, Topic
from tests.cli.kit.commands import garant, refusal
from tests.kit.waiting import eventually
from tests.services.status.kit.incidents import plan
from tests.services.status.kit.service import TOKEN, StatusPage
from tests.services.status.kit.targets import ask, publish


@pytest.fixture
def page(topics: KafkaSettings, tmp_path: Path) -> Iterator[StatusPage]:
    found = StatusPage(tmp_path / "home")
    found.start()
    found.wait_until_ready()
    yield found
    found.stop()


def on_topic(kafka: KafkaSettings, topic: Topic) -> list[Any]:
    return [decode_event(record.value or b"") for record in read_topic(kafka, topic)]


def test_maintenance_is_planned_moved_and_cancelled(page: StatusPage, topics: KafkaSettings) -> None:
    now = wall_clock()
    preview = ask(page, "POST", "/previews/maintenance?language=de", plan(now) | {"components": ["api"]})
    assert (preview.status_code, "Neue Datenbank" in preview.text) == (200, True)
    planned = ask(page, "POST", "/maintenance", plan(now) | {"components": ["api"]})
    assert planned.status_code == 201, planned.text
    id, changes = planned.json()["maintenance"], planned.json()["changes"]
    assert [(one["action"], one["author"]) for one in changes] == [("planned", "anna")]
    eventually(lambda: "Neue Datenbank" in page.get("/de/").text)
    eventually(lambda: "Logins may fail" in page.get("/fr/feed.json").text)
    assert page.get("/api/v2/scheduled-maintenances.json").json()["scheduled_maintenances"][0]["name"] == (
        "Database upgrade"
    )

    seen: list[dict[str, str]] = []

    def next_in_feed() -> str:
        """The title of the next entry with a new id and a later date."""

        def unread() -> list[dict[str, str]]:
            return [
                one
                for one in page.get("/en/feed.json").json()["items"]
                if all(
                    one["id"] != old["id"] and one["date_published"] > old["date_published"] for old in seen
                )
            ]

        seen.extend(eventually(unread))
        return seen[-1]["title"]

    announced = next_in_feed()
    moved = ask(page, "PUT", f"/maintenance/{id}", plan(now, 2 * DAY), "ben").json()
    assert next_in_feed() == announced
    assert (moved["starts_at"], moved["phase"]) == (format_instant(now + 2 * DAY), "announced")
    rewritten = plan(now, 2 * DAY, title={"en": "New disks"})
    assert ask(page, "PUT", f"/maintenance/{id}", rewritten).json()["title"] == {"en": "New disks"}
    assert next_in_feed().startswith("New disks")
    cancelled = ask(page, "DELETE", f"/maintenance/{id}", author="ben").json()
    assert (cancelled["phase"], cancelled["changes"][0]["author"]) == ("cancelled", "ben")
    assert "cancelled" in next_in_feed().lower()
    assert ask(page, "DELETE", f"/maintenance/{id}").status_code == 409
    eventually(lambda: "New disks" not in page.get("/en/").text)

    first, second, last = on_topic(topics, UPTIME_CHANGES)
    assert isinstance(first, MaintenanceAnnounced)
    assert (first.target, first.maintenance, first.starts_at) == ("api-target", id, now + DAY)
    assert (second.maintenance, second.starts_at) == (id, now + 2 * DAY)
    assert isinstance(last, MaintenanceCancelled)


def test_maintenance_keeps_its_targets_public_or_private_whatever_happens_to_them(
    page: StatusPage, topics: KafkaSettings
) -> None:
    now = wall_clock()
    server = {"host": "shop.example.ch", "checks": [{"check": "icmp"}], "locations": ["paris"]}
    assert ask(page, "POST", "/targets", server | {"name": "Shop", "page_group": "group-1"}).is_success
    assert ask(page, "POST", "/targets", server | {"name": "Meier"}).is_success
    for wrong in ("nothing", "shop"):
        assert ask(page, "POST", "/maintenance", plan(now) | {"targets": [wrong]}).status_code == 422
    secret = plan(now, title={"en": "Secret"}, targets=["meier"])
    private = ask(page, "POST", "/maintenance", secret).json()
    assert (private["components"], private["targets"]) == ([], ["meier"])
    both = ask(page, "POST", "/maintenance", plan(now, components=["shop"], targets=["meier"])).json()
    publish(topics, MaintenanceAnnounced("meier", "M-7", Instant(now), Instant(now + DAY), Instant(now)))
    eventually(lambda: len(ask(page, "GET", "/maintenance").json()) == 3)

    assert ask(page, "DELETE", "/targets/shop").is_success
    moved = ask(page, "PUT", f"/maintenance/{both['maintenance']}", plan(now, 2 * DAY, title={"en": "Moved"}))
    assert (moved.json()["components"], moved.json()["targets"]) == (["shop"], ["meier"])
    feed = eventually(lambda: "Moved" in (text := page.get("/en/feed.json").text) and text)
    assert "Shop" in feed
    listed = page.get("/api/v2/scheduled-maintenances.json").json()["scheduled_maintenances"]
    assert [[one["name"] for one in work["components"]] for work in listed] == [["Shop"]]
    assert not re.search("secret|meier", feed + page.get("/en/").text, re.IGNORECASE)
    assert ask(page, "DELETE", f"/maintenance/{private['maintenance']}").json()["phase"] == "cancelled"


def test_a_change_that_was_published_in_part_is_completed_when_it_is_sent_again(
    page: StatusPage, topics: KafkaSettings
) -> None:
    now = wall_clock()
    shop = {"name": "Shop", "host": "shop.example.ch", "checks": [{"check": "icmp"}], "locations": ["paris"]}
    assert ask(page, "POST", "/targets", shop | {"page_group": "group-1"}).status_code == 201
    id = ask(page, "POST", "/maintenance", plan(now) | {"components": ["api", "shop"]}).json()["maintenance"]
    wider = plan(now, ends_at=format_instant(now + 2 * DAY))
    times = Instant(now + DAY), Instant(now + 2 * DAY), Instant(now)
    publish(topics, MaintenanceAnnounced("shop", id, *times))  # Kafka went away after this one
    eventually(lambda: ask(page, "GET", f"/maintenance/{id}").json()["ends_at"] == wider["ends_at"])

    for _ in range(2):
        assert ask(page, "PUT", f"/maintenance/{id}", wider).status_code == 200
        events = [one for one in on_topic(topics, UPTIME_CHANGES) if one.ends_at == now + 2 * DAY]
        assert [one.target for one in events] == ["shop", "api-target"]


def test_a_repeated_plan_does_not_announce_again_what_was_cancelled(
    page: StatusPage, topics: KafkaSettings
) -> None:
    request = plan(wall_clock()) | {"components": ["api"]}
    planned = ask(page, "POST", "/maintenance", request, key="one")
    id = planned.json()["maintenance"]
    assert ask(page, "DELETE", f"/maintenance/{id}").status_code == 200
    again = ask(page, "POST", "/maintenance", request, key="one")
    assert (again.status_code, again.json()["phase"]) == (200, "cancelled")
    assert [type(one) for one in on_topic(topics, UPTIME_CHANGES)] == [
        MaintenanceAnnounced,
        MaintenanceCancelled,
    ]


def test_a_late_repeat_is_not_backdated_and_each_announcement_has_its_author(
    page: StatusPage, topics: KafkaSettings, tmp_path: Path
) -> None:
    now = wall_clock()
    request = plan(now, -HOUR) | {"components": ["api"]}
    engine = open_engine(StatusSettings().engine_url(tmp_path / "home"), DATABASE)
    with write_transaction(engine) as connection:  # an attempt that never reached Kafka
        plan_maintenance(connection, NewMaintenance.model_validate(request), now - 3 * DAY, None)
    engine.dispose()
    assert ask(page, "POST", "/maintenance", request).status_code == 200
    assert on_topic(topics, UPTIME_CHANGES)[0].announced_at >= now
    garant(
        "--by olga target maintenance api-target M-7 --from",
        request["starts_at"],
        "--until",
        request["ends_at"],
    )
    assert [one.headers["author"] for one in read_topic(topics, UPTIME_CHANGES)] == ["anna", "olga"]
    eventually(lambda: [one["author"] for one in ask(page, "GET", "/activity").json()] == ["olga", "anna"])


@pytest.mark.smoke
def test_a_plan_that_makes_no_sense_is_refused_with_its_field(page: StatusPage) -> None:
    now = wall_clock()
    backwards = plan(now, ends_at=format_instant(now)) | {"components": ["api"]}
    answer = ask(page, "POST", "/maintenance", backwards)
    assert (answer.status_code, answer.json()["detail"][0]["loc"]) == (422, ["body", "ends_at"])
    assert ask(page, "POST", "/maintenance", plan(now) | {"components": ["web"]}).status_code == 422
    of_nothing = ask(page, "POST", "/maintenance", plan(now) | {"components": []})
    assert of_nothing.json()["detail"] == "components: choose targets, or the affected components: api"
    over = plan(now, -DAY) | {"components": ["api"]}
    assert "past" in ask(page, "POST", "/maintenance", over).json()["detail"]


def test_terms_are_published_with_their_author_and_not_for_today(
    page: StatusPage, topics: KafkaSettings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (built_in,) = ask(page, "GET", "/terms").json()
    assert (built_in["state"], built_in["effective_on"]) == ("in force", None)
    new = {"version": "2030", "effective_on": "2030-01-01", "major": False, "terms": built_in["terms"]}
    away = ask(page, "POST", "/terms", new)  # only support knows whether the built-in terms were kept
    assert (away.status_code, "Nothing was published" in away.text) == (503, True)
    new["built_in_applied"] = False
    published = ask(page, "POST", "/terms", new)
    assert published.status_code == 201, published.text
    assert (published.json()["state"], published.json()["author"]) == ("coming", "anna")
    assert ask(page, "POST", "/terms", new, "ben").status_code == 409

    today = str(local_date(wall_clock(), "Europe/Zurich"))
    for wrong, place in (
        ({"effective_on": today}, ["body", "effective_on"]),
        ({"terms": {**built_in["terms"], "zone": "Europe/Berlin"}}, ["body", "terms", "zone"]),
        ({"terms": {**built_in["terms"], "outage": {}}}, ["body", "terms", "outage"]),
    ):
        answer = ask(page, "POST", "/terms", new | {"version": "2031"} | wrong)
        assert (answer.status_code, answer.json()["detail"][0]["loc"]) == (422, place)
    (event,) = on_topic(topics, TERMS_EVENTS)
    assert isinstance(event, TermsPublished)

    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
    monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
    file = tmp_path / "terms.json"
    file.write_text(json.dumps(new | {"version": "2031", "effective_on": today}))
    assert "effective_on: only the first terms" in refusal("terms publish", str(file))
    file.write_text(json.dumps(new | {"version": "2031", "effective_on": "2031-01-01"}))
    assert "state: coming" in garant("terms publish", str(file))
    listed = [one["version"] for one in ask(page, "GET", "/terms").json()]
    assert listed == ["2031", "2030", built_in["version"]]
