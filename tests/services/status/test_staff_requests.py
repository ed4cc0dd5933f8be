"""Staff get no answer from half of the events, and what they send again is published once."""

from __future__ import annotations

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from cli.local.ports import free_port
from garant.events.codec import encode
from garant.terms import BUILT_IN
from garant.time import DAY, HOUR, format_instant
from services.status.runtime.event_publisher import EventPublisher
from shared.calendar import local_date
from shared.database import wall_clock
from shared.kafka.blocking_reader import read_topic
from shared.topics import JOURNAL, PROBE_TARGETS, REJECTED, TERMS_EVENTS, UPTIME_CHANGES
from tests.cli.kit.commands import garant, refusal
from tests.kit.librdkafka import Raw, open_producer, send, wait_for_markers
from tests.kit.postgres_server import PostgresServer
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.sla.kit.service import sla_service
from tests.services.sla.kit.story import published
from tests.services.status.kit.incidents import plan
from tests.services.status.kit.service import TOKEN, StatusPage, report
from tests.services.status.kit.targets import SHOP, ask
from tests.system.faults.garant_processes import process_starter


def terms(version="2099", effective_on="2099-01-01"):
    document = json.loads(encode(BUILT_IN))
    about = {"version": version, "effective_on": effective_on, "major": False}
    return about | {"terms": document, "built_in_applied": False}


def count(kafka, topic):
    return len(list(read_topic(kafka, topic)))


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Starts an instance with a home of its own; commands call the last one."""
    pages = []
    process_starter()  # its first call must be in the main thread, and a test may start a page in another

    def start_page(**settings):
        pages.append(StatusPage(tmp_path / f"home-{len(pages)}", **settings))
        pages[-1].start()
        monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{pages[-1].api_port}")
        monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
        return pages[-1]

    yield start_page
    for page in pages:
        page.stop()


def test_an_instance_that_has_read_nothing_says_so_and_stays_out_of_service(topics, start, engine):
    url = engine.url.render_as_string(hide_password=False)  # a new database would wait for Kafka
    page = start(garant_kafka_bootstrap=f"127.0.0.1:{free_port()}", garant_status_database_url=url)
    for method, path, body in (
        ("GET", "/targets", None),
        ("GET", "/targets/api-target", None),
        ("GET", "/probing", None),
        ("GET", "/reference-hosts", None),
        ("GET", "/terms", None),
        ("GET", "/maintenance", None),
        ("POST", "/terms", terms()),
        ("POST", "/targets", SHOP),
        ("POST", "/maintenance", plan(wall_clock()) | {"components": ["api"]}),
        (
            "POST",
            "/incidents",
            {"title": {"en": "a"}, "text": {"en": "b"}, "impact": "minor", "components": ["shop"]},
        ),
    ):
        answer = ask(page, method, path, body)
        assert (answer.status_code, answer.headers["Retry-After"]) == (503, "5"), path
        assert "Nothing was changed. Try again" in answer.json()["detail"]
    assert "not up to date" in refusal("target list")
    incident = page.open_incident("We look into it.")
    eventually(lambda: page.get(incident).status_code == 200)
    assert page.ask("GET", "/serving").status_code == 503


def ask_until_served(*request, **options):
    """Asks again after a 503, which a busy machine may cause."""

    def served():
        answer = ask(*request, **options)
        return answer.status_code != 503 and answer

    return eventually(served)


@pytest.mark.needs("initdb")
def test_requests_that_are_sent_to_two_instances_at_once_and_again_publish_once(topics, start):
    report(topics, "up")
    now = wall_clock()
    correction = {"starts_at": format_instant(now - HOUR), "ends_at": format_instant(now), "state": "down"}
    with closing(PostgresServer()) as database, ThreadPoolExecutor(2) as threads:
        pages = [start(garant_status_database_url=database.url) for _ in range(2)]
        for page in pages:
            page.wait_until_ready()

        def send_twice(topic, method, path, body=None, key=""):
            before = count(topics, topic)
            answers = list(
                threads.map(lambda page: ask_until_served(page, method, path, body, key=key), pages)
            )
            assert count(topics, topic) == before + 1, [one.text for one in answers]
            return sorted(one.status_code for one in answers)

        assert send_twice(TERMS_EVENTS, "POST", "/terms", terms()) == [201, 409]
        assert send_twice(TERMS_EVENTS, "POST", "/terms", terms("2099-2"), key="one") == [200, 201]
        assert send_twice(PROBE_TARGETS, "POST", "/targets", SHOP | {"target": "shop"}) == [201, 409]
        assert send_twice(PROBE_TARGETS, "PUT", "/targets/shop", SHOP | {"interval_s": 30}) == [200, 200]
        assert send_twice(PROBE_TARGETS, "DELETE", "/targets/shop") == [204, 404]
        path = "/targets/api-target/corrections"
        assert send_twice(UPTIME_CHANGES, "POST", path, correction | {"reason": "seen"}) == [201, 409]
        maintenance = plan(now) | {"components": ["api"]}
        assert send_twice(UPTIME_CHANGES, "POST", "/maintenance", maintenance) == [200, 201]
        (planned,) = ask(pages[0], "GET", "/maintenance").json()
        path = f"/maintenance/{planned['maintenance']}"
        assert send_twice(UPTIME_CHANGES, "PUT", path, plan(now, 2 * DAY)) == [200, 200]
        assert send_twice(UPTIME_CHANGES, "DELETE", path) == [200, 409]

        database.kill()
        assert ask_until_served(pages[0], "POST", "/targets", SHOP).status_code == 201


async def test_terms_are_shown_as_the_journal_judges_them(topics, start, tmp_path):
    page = await asyncio.to_thread(start)
    page.wait_until_ready()
    tomorrow = str(local_date(wall_clock() + DAY + HOUR, BUILT_IN.zone))

    def listed(query=""):
        versions = ask(page, "GET", f"/terms{query}").json()
        return [(one["version"], one["state"], one["verdict"]) for one in versions if one["effective_on"]]

    # An earlier attempt would be invisible behind an open transaction.
    with open_producer(topics, transactional=True) as producer:
        written = send(producer, topics.topic(TERMS_EVENTS), [Raw(b"{}")])
        assert "a transaction open" in ask(page, "POST", "/terms", terms()).json()["detail"]
        producer.abort_transaction(WITHIN_S)
    wait_for_markers(topics, TERMS_EVENTS, written)

    for body in (terms("first", "2020-01-01"), terms("late", tomorrow)):
        assert ask_until_served(page, "POST", "/terms", body).json()["verdict"] == "not judged yet"
    assert listed() == [("late", "coming", "not judged yet"), ("first", "coming", "not judged yet")]

    async with sla_service(topics, lambda: wall_clock() + 4 * DAY) as sla:  # it was stopped for days
        await sla.until(lambda: listed() == [("first", "in force", "accepted")])
        assert listed("?rejected=true")[0] == ("late", "rejected", "rejected")
        assert "rejected, because terms recorded on" in garant("terms list")

        file = tmp_path / "terms.json"
        file.write_text(json.dumps(terms("late", tomorrow)))
        assert "published already (rejected, because" in refusal("terms publish", str(file))
        file.write_text(json.dumps(terms("late")))  # the name is free again
        await asyncio.to_thread(garant, "terms publish", str(file))
        await sla.until(lambda: listed()[0] == ("late", "coming", "accepted"))
    assert count(topics, TERMS_EVENTS) == 3


async def test_an_attempt_that_arrives_after_the_next_one_does_not_reach_the_journal(topics):
    publisher = EventPublisher(topics, wall_clock)
    for version in ("first", "first", "second"):
        await publisher.publish(
            published(BUILT_IN, version, "2020-01-01" if version == "first" else "2099-01-01")
        )
    await publisher.close()
    async with sla_service(topics) as sla:
        await sla.until(lambda: any(b"second" in one.value for one in read_topic(topics, JOURNAL, {0: 0})))
    assert len(list(read_topic(topics, JOURNAL, {0: 0}))) == 3  # with the marker
    assert count(topics, REJECTED) == 0
