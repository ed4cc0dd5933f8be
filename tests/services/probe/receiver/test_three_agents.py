"""Three agents report over HTTPS to one server, which is killed in between."""

from __future__ import annotations

import asyncio
import calendar
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager, suppress

import psutil
import pytest
import trustme

from cli.local.ports import HOST, accepts, free_port
from garant.client import BILLING, STATUS, send_request
from garant.client.billing.credits import LIST_HELD_CREDITS
from garant.client.billing.subscriptions import START_SUBSCRIPTION
from garant.client.status.locations import ADD_LOCATION, LIST_LOCATIONS
from garant.client.status.targets import ADD_TARGET
from garant.events import ProbeResults
from garant.events.codec import decode_probe_event
from garant.terms import BUILT_IN
from garant.time import SECOND, parse_instant
from shared.calendar import local_date
from shared.clock import wall_clock
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import BILLING_CREDITS, PROBE_RESULTS, UPTIME_CHANGES
from tests.kit.garant_up import GARANT, empty_environment, running
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.sla.kit.story import published, terms_with
from tests.system.faults.garant_processes import process_starter

AGENTS = ("paris", "oslo", "rome")
ROMES_WAY = "127.0.0.2"
"""The agent in Rome reaches the target at an address of its own, so that it can be cut off alone."""


class Listener:
    """The target at one of its addresses. `slots` has the second of each connection, in ms."""

    def __init__(self, host, port):
        self._address, self.slots = (host, port), []
        self.open()

    def open(self):
        self._socket = socket.create_server(self._address)
        threading.Thread(target=self._accept, args=(self._socket,), daemon=True).start()

    def _accept(self, listening):
        with suppress(OSError):
            while True:
                listening.accept()[0].close()
                self.slots.append(wall_clock() // SECOND * SECOND)

    def close(self):
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()


@contextmanager
def tls_proxy(authority, upstream):
    """Ends TLS in front of the receiver, as Caddy does. Yields its port."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.issue_cert(HOST).configure_cert(context)
    port, stop = free_port(), threading.Event()

    async def copy(reader, writer):
        with suppress(OSError):
            while data := await reader.read(65_536):
                writer.write(data)
        writer.close()

    async def relay(reader, writer):
        with suppress(OSError, asyncio.CancelledError):
            answers, calls = await asyncio.open_connection(HOST, upstream)
            await asyncio.gather(copy(reader, calls), copy(answers, writer))
        writer.close()

    async def serve():
        server = await asyncio.start_server(relay, HOST, port, ssl=context)
        await asyncio.to_thread(stop.wait)
        server.close()

    thread = threading.Thread(target=asyncio.run, args=(serve(),))
    thread.start()
    try:
        yield port
    finally:
        stop.set()
        thread.join()


@contextmanager
def server_until_killed(output):
    """Runs `garant up`, and then kills it with Kafka and all services at once, as a power cut would."""
    with output.open("wb") as file, subprocess.Popen([GARANT, "up"], stdout=file, stderr=file) as up:
        try:
            eventually(
                lambda: "stops everything" in output.read_text() or up.poll() is not None, 4 * WITHIN_S
            )
            assert up.poll() is None, output.read_text()
            yield
        finally:
            children = psutil.Process(up.pid).children(recursive=True) if up.poll() is None else []
            for process in (up, *children):
                with suppress(psutil.NoSuchProcess):
                    process.kill()


def kafka():
    return KafkaSettings(bootstrap=f"{HOST}:{os.environ['GARANT_BROKER_PORT']}")


def events(topic, kind):
    """Without the repeats that a restart causes."""
    found = map(json.loads, dict.fromkeys(record.value for record in read_topic(kafka(), topic)))
    return [one for one in found if one["type"] == kind]


def states():
    return [one["state"] for one in events(UPTIME_CHANGES, "TargetStateChanged")]


def votes(location):
    """The location's outcome in each slot."""
    found = (decode_probe_event(record.value) for record in read_topic(kafka(), PROBE_RESULTS))
    own = (one for one in found if isinstance(one, ProbeResults) and one.location == location)
    return {one.slot: each.outcome for one in own for each in one.results if each.target == "shop"}


def count_skipped_slots(port):
    """The slots that an agent did not probe, because this machine was too busy."""
    metrics = send_request("GET", f"http://{HOST}:{port}/metrics").text
    return sum(map(float, re.findall(r"^garant_probe_slots_missed_total\S* (.+)", metrics, re.MULTILINE)))


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has 127.0.0.2")
def test_one_agent_is_outvoted_an_outage_is_credited_and_a_killed_server_loses_nothing(
    tmp_path, clean_environment
):
    environment = empty_environment(tmp_path / "server")
    for name, value in environment.items():
        clean_environment.setenv(name, value)
    authority, port, today = trustme.CA(), free_port(), local_date(wall_clock(), BUILT_IN.zone)
    authority.cert_pem.write_to_path(tmp_path / "authority.pem")
    (tmp_path / "rome.yaml").write_text(
        f"targets: [{{target: shop, name: Shop, host: {ROMES_WAY}, checks: [{{kind: tcp, port: {port}}}]}}]"
    )
    ports = {name: free_port() for name in AGENTS}
    with ExitStack() as stack:
        shop, for_rome = Listener(HOST, port), Listener(ROMES_WAY, port)
        stack.callback(shop.close)
        stack.callback(for_rome.close)
        receiver_port = int(environment["GARANT_RECEIVER_PORT"])
        url = f"https://{HOST}:{stack.enter_context(tls_proxy(authority, receiver_port))}/receiver"

        with server_until_killed(tmp_path / "first.output"):
            assert not accepts(receiver_port)
            for name in AGENTS:
                own = {
                    "GARANT_HOME": str(tmp_path / name),
                    "REQUESTS_CA_BUNDLE": str(tmp_path / "authority.pem"),
                }
                own["GARANT_AGENT_TOKEN"] = STATUS.call(ADD_LOCATION, body={"location": name}).token
                arguments = ["run", "agent", url, "--allow", "loopback", "--port", str(ports[name])]
                arguments += ["--config", str(tmp_path / "rome.yaml")] if name == "rome" else []
                eventually(lambda: accepts(receiver_port))
                plain = {key: value for key, value in os.environ.items() if not key.startswith("GARANT_")}
                stack.callback(process_starter().start(arguments, plain | own, tmp_path / f"{name}.log").kill)
            eventually(lambda: [one.state for one in STATUS.call(LIST_LOCATIONS)] == ["reporting"] * 3)
            target = {"name": "Shop", "host": HOST, "checks": [{"check": f"tcp:{port}"}], "interval_s": 2}
            STATUS.call(ADD_TARGET, body=target | {"locations": AGENTS})
            terms = published(terms_with(longer_than_hours=0), "each-outage", today.isoformat())
            asyncio.run(publish_events(kafka(), [terms], "/test"))
            subscription = {
                "account": "A-1",
                "subscription": "S-1",
                "deployment": "cloud",
                "targets": ["shop"],
            }
            price = {"price": "300.00", "term": "month", "language": "en"}
            BILLING.call(
                START_SUBSCRIPTION, body=subscription | price | {"starts_on": str(today.replace(day=1))}
            )
            eventually(lambda: states() == ["up"])

            for_rome.close()
            eventually(lambda: list(votes("rome").values()).count("down") >= 4)
            assert states() == ["up"]
            killed_at = wall_clock()

        # The target stops, and comes back, while nobody but the agents can know of it.
        eventually(lambda: shop.slots[-1] > killed_at + 4 * SECOND)
        shop.close()
        stopped_at = wall_clock()
        eventually(lambda: wall_clock() > stopped_at + 8 * SECOND)
        shop.open()
        back_at = wall_clock()

        with running(environment):
            (credit,) = eventually(lambda: events(BILLING_CREDITS, "CreditApproved"))
            assert states() == ["up", "down", "up"]
            _, down, up = events(UPTIME_CHANGES, "TargetStateChanged")
            assert {one["location"] for one in down["because"]} == set(AGENTS)
            assert stopped_at - SECOND <= parse_instant(down["at"]) < back_at
            assert back_at - SECOND <= parse_instant(up["at"]) < back_at + 10 * SECOND
            one_day = round(30_000 / calendar.monthrange(today.year, today.month)[1])
            assert credit["total"] == f"{one_day / 100:.2f}"
            assert not BILLING.call(LIST_HELD_CREDITS)

            for name in AGENTS:
                eventually(lambda name=name: max(votes(name)) > back_at)
                arrived = votes(name)
                absent = set(range(min(arrived), max(arrived), 2 * SECOND)) - arrived.keys()
                assert len(absent) <= count_skipped_slots(ports[name]), name
