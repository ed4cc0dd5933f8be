"""The receiver as a process on a real Kafka, called as agents and other monitors call it."""

from __future__ import annotations

import asyncio
import json
import socket
from collections import Counter

import pytest
from msgspec.structs import replace

from cli.local.ports import HOST, free_port
from garant.client import send_request
from garant.events import AgentCondition, TargetDeclared
from garant.events.codec import decode_location_event
from garant.time import HOUR, SECOND, format_instant
from shared.clock import wall_clock
from shared.kafka.blocking_reader import read_topic
from shared.kafka.topic_admin import ensure_topics
from shared.locations import monitors
from shared.locations.formats import FORMATS
from shared.settings import KafkaSettings
from shared.topics import PROBE_LOCATIONS
from tests.kit.waiting import eventually
from tests.services.probe.kit.receiver import Receiver, alert_call, location, target, token_of

pytestmark = pytest.mark.slow
DOWN, UP = ("down", monitors.REPORTED_BY + FORMATS["json"].product), ("up", None)


@pytest.fixture
def receiver(topics, tmp_path):
    started = Receiver(topics, tmp_path)
    yield started
    started.kill()
    assert "Traceback" not in started.log.read_text()
    assert "0" * 48 not in started.log.read_text()


def slot_of(*targets):
    results = [
        {"target": one, "check": "tcp:443", "outcome": "up", "rtt_us": 1, "error": None} for one in targets
    ]
    return {"slot": format_instant(wall_clock() // SECOND * SECOND), "results": results}


def last_heard(receiver, name):
    records = [one for one in read_topic(receiver.kafka, PROBE_LOCATIONS) if one.key == name.encode()]
    return decode_location_event(records[-1].value)


def report(name, state, at):
    return {"name": name, "state": state, "at": format_instant(at)}


def test_an_agent_sees_and_reports_only_its_own_targets(receiver):
    receiver.configure(location("paris"), location("kuma", "json"), target("shop", "paris", "local"))
    receiver.configure(target("secret", "local"))
    receiver.start()

    answer = receiver.as_agent("paris", "check-in", {"clock": format_instant(wall_clock())})
    assert [one["target"] for one in answer.json()["targets"]] == ["shop"]
    assert not any(word in answer.text for word in ("secret", "local", "anna"))
    answer = receiver.as_agent("paris", "results", [slot_of("secret", "shop")])
    assert answer.json() == {"published": 1, "left_out": 1}
    declared, *_ = receiver.published()
    assert (type(declared), declared.locations) == (TargetDeclared, ("paris", "local"))
    assert receiver.votes("paris") == {"shop": UP}

    refusals = [
        (receiver.as_agent("rome", "results", []), 401, "opens no location"),
        (receiver.as_agent("kuma", "results", []), 403, "for another monitor"),
        (receiver.as_monitor("paris"), 403, "for an agent"),
        (receiver.as_agent("paris", "results", {"type": "TargetDeclared"}), 400, "no call of an agent"),
        (receiver.as_agent("paris", "results", [slot_of(*["shop"] * 1_001)]), 413, "at most 1,000"),
        (receiver.as_agent("paris", "results", ["x" * 2_000_000]), 413, "larger than"),
        (send_request("GET", f"{receiver.url}/terms"), 404, "no such route"),
    ]
    for answer, status, words in refusals:
        assert (answer.status, words in answer.json()["detail"]) == (status, True), answer.text

    metrics = send_request("GET", f"http://{HOST}:{receiver.port}/metrics").text
    assert 'garant_receiver_calls_total{status="403"} 2.0' in metrics

    conditions = [{"name": "results_lost", "value": 3}]
    receiver.as_agent(
        "paris", "check-in", {"clock": format_instant(wall_clock() - HOUR), "conditions": conditions}
    )
    heard = last_heard(receiver, "paris")
    assert "behind the server's" in heard.problem
    assert heard.conditions == (AgentCondition("results_lost", value=3),)

    receiver.configure(replace(location("paris"), token_sha256="another"))  # noqa: S106
    eventually(lambda: receiver.as_agent("paris", "results", []).status == 401)


def test_a_monitor_votes_its_last_report_in_every_slot_also_after_a_restart(receiver):
    alone, beside = target("shop", "kuma", check=monitors.MONITOR_CHECK), target("api", "kuma", "local")
    receiver.configure(location("kuma", "json"), alone, beside)
    receiver.start()
    eventually(lambda: receiver.votes("kuma").get("shop") == ("unknown", monitors.NEVER_CALLED))

    assert receiver.as_monitor("kuma").status == 200
    eventually(
        lambda: receiver.votes("kuma") == {"shop": UP, "api": ("unknown", monitors.NO_OUTAGE_REPORTED)}
    )

    now = wall_clock()
    for body in (report("SHOP", "down", now), report("SHOP", "up", now - HOUR), report("api", "down", now)):
        assert receiver.as_monitor("kuma", body).json() == {"reports": 1}
    receiver.kill()
    receiver.start()
    eventually(lambda: receiver.votes("kuma") == {"shop": DOWN, "api": DOWN})

    answer = receiver.as_monitor("kuma", report("SHOP", "up", now + HOUR))
    assert (answer.status, "in the future" in answer.text) == (400, True)
    receiver.as_monitor("kuma", report("SHOP", "up", wall_clock()))
    heard = last_heard(receiver, "kuma")
    assert "in the future" in heard.problem
    assert heard.reported_at >= heard.problem_at
    eventually(lambda: receiver.votes("kuma") == {"shop": UP, "api": DOWN})

    receiver.configure(location("kuma", "json", silent_after_s=1))
    eventually(lambda: set(receiver.votes("kuma").values()) == {("unknown", monitors.NO_SIGN_OF_LIFE)})

    with socket.create_connection((HOST, receiver.port)) as connection:  # a report in the query is none
        path = f"/receiver/monitor/{token_of('kuma')}?name=shop&state=down"
        connection.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        assert connection.recv(12) == b"HTTP/1.1 400"


def test_nothing_is_acknowledged_while_kafka_is_away(start_kafka, tmp_path):
    port = free_port()
    broker = start_kafka(port=port)
    kafka = KafkaSettings(bootstrap=f"{HOST}:{port}", target_partitions=2, account_partitions=2)
    ensure_topics(kafka)
    receiver = Receiver(kafka, tmp_path)
    receiver.configure(location("paris"), location("kuma", "json"), target("shop", "paris", "kuma"))
    try:
        receiver.start()
        assert receiver.as_agent("paris", "results", [slot_of("shop")]).status == 200
        broker.process.kill()
        broker.process.wait()
        outage = report("shop", "down", wall_clock())
        assert receiver.as_agent("paris", "results", [slot_of("shop")]).status == 503
        assert receiver.as_monitor("kuma", outage).status == 503

        start_kafka(port=port)
        eventually(lambda: receiver.as_monitor("kuma", outage).status == 200)
        eventually(lambda: receiver.votes("kuma") == {"shop": DOWN})
    finally:
        receiver.kill()


def call_at_once(receiver, name, bodies):
    """Sends each body on a connection of its own, and returns the statuses."""

    async def call(body):
        reader, writer = await asyncio.open_connection(HOST, receiver.port)
        head = f"POST /receiver/monitor/{token_of(name)} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}"
        writer.write(f"{head}\r\n\r\n{body}".encode())
        line = await reader.readline()
        writer.close()
        return int(line.split()[1])

    async def call_all():
        return await asyncio.gather(*(call(json.dumps(body)) for body in bodies))

    return asyncio.run(call_all())


def test_all_targets_can_fail_at_once_and_recover_although_the_limit_is_used_up(receiver):
    names = [f"shop-{number}" for number in range(400)]
    targets = (target(name, "gatus", check=monitors.MONITOR_CHECK) for name in names)
    receiver.configure(location("gatus", "json"), *targets)
    receiver.start()
    down, up = ([{"name": name, "state": state} for name in names] for state in ("down", "up"))
    wrong = report("other", "down", wall_clock() + HOUR)
    assert Counter(call_at_once(receiver, "gatus", [*down[:200], wrong, *down[200:]])) == {200: 400, 400: 1}
    eventually(lambda: receiver.votes("gatus") == dict.fromkeys(names, DOWN))
    eventually(lambda: 429 in call_at_once(receiver, "gatus", down))
    assert Counter(call_at_once(receiver, "gatus", up)) == {200: len(names)}
    eventually(lambda: receiver.votes("gatus") == dict.fromkeys(names, UP))


def test_one_call_resolves_as_many_alerts_as_can_fire(receiver):
    names, now = [f"shop-{number}" for number in range(monitors.MAX_ALERTS)], wall_clock()
    receiver.configure(location("main", "alertmanager"), target(names[-1], "main"))
    receiver.start()
    for first in range(0, len(names), 1_000):
        assert receiver.as_monitor("main", alert_call(now, None, names[first : first + 1_000])).status == 200
    assert "alerts are firing" in receiver.as_monitor("main", alert_call(now)).text
    eventually(lambda: receiver.votes("main").get(names[-1], UP)[0] == "down")
    assert receiver.as_monitor("main", alert_call(now, now + 1, names)).status == 200
    eventually(lambda: receiver.votes("main") == {names[-1]: UP})
    assert receiver.as_monitor("main", alert_call(now)).status == 200


def test_a_test_alert_changes_no_vote_and_outlasts_a_flood_of_other_alerts(receiver):
    names, now = [f"other-{number}" for number in range(monitors.MAX_ALERTS)], wall_clock()
    receiver.configure(location("main", "alertmanager"), target("shop", "main"), target("api", "main"))
    receiver.start()
    receiver.as_monitor("main", alert_call(now, None, ["garant-test-shop", "api"]))
    eventually(lambda: receiver.votes("main").get("api", UP)[0] == "down")
    assert receiver.votes("main")["shop"] == UP
    for ended in (["garant-test-shop", "api", "old"], names):
        assert receiver.as_monitor("main", alert_call(now, now + 1, ended)).status == 200
    latest = {one.key: one.value for one in read_topic(receiver.kafka, PROBE_LOCATIONS) if b"/" in one.key}
    kept = {decode_location_event(value).name for value in latest.values() if value}
    assert kept - {*names} == {"garant-test-shop", "api"}
