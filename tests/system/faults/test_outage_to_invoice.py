"""A real outage of a real application is deducted from the next invoice, though services are killed
meanwhile."""

from __future__ import annotations

import asyncio
import calendar
import json
import time
from collections.abc import Iterator
from datetime import date, timedelta
from pathlib import Path
from typing import Any

import pytest

from cli.local.ports import HOST, free_port
from garant.client import send_request
from garant.terms import BUILT_IN
from garant.time import parse_instant
from shared.calendar import local_date
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import CREDITS, MONTHS, QUOTA, UPTIME_CHANGES, Topic
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.kit.waiting import eventually
from tests.services.billing.kit.basics import ADDRESS, UNTAXED_SELLER
from tests.services.sla.kit.service import replayed
from tests.services.sla.kit.story import published, terms_with
from tests.system.faults.garant_processes import GarantProcess, is_ready, process_starter
from tests.system.faults.service_environment import kafka_environment

TOKEN = "token-of-the-test"  # noqa: S105
PROBES = """
locations: [here]
allow: [loopback]
targets:
  - target: shop
    name: Shop
    host: 127.0.0.1
    interval_s: 1
    confirm_down: 2
    confirm_up: 2
    checks: [{{kind: tcp, port: {tcp}}}, {{kind: http, port: {http}, path: /}}]
"""


class Installation:
    """An application, the agent that probes it, the SLA service and billing, each a process of its own."""

    def __init__(self, kafka: KafkaSettings, home: Path) -> None:
        self.kafka, self.home = kafka, home
        self.ports = {name: free_port() for name in ("http", "tcp", "sla", "billing", "probe")}
        self.processes: dict[str, GarantProcess] = {}
        keep_terms_in_billing(f"sqlite:///{home / 'billing.db'}")
        config = home / "probes.yaml"
        config.write_text(PROBES.format(**self.ports))
        port = {name: str(number) for name, number in self.ports.items()}
        self.commands = {
            "application": ["demo", "serve"],
            "sla": ["run", "sla", "--port", port["sla"]],
            "billing": ["run", "billing", "--port", port["billing"]],
            "probe": ["run", "probe", "--config", str(config), "--location", "here", "--port", port["probe"]],
        }
        self.environment = {
            **kafka_environment(kafka),
            "GARANT_HOME": str(home),
            "GARANT_DEMO_HTTP_PORT": port["http"],
            "GARANT_DEMO_TCP_PORT": port["tcp"],
            "GARANT_BILLING_TOKEN": TOKEN,
            "GARANT_BILLING_ISSUE_EVERY_S": "1",
            "GARANT_BILLING_SELLER_FILE": str(UNTAXED_SELLER),
            "GARANT_SLA_INSTANCE": "sla",
            "GARANT_SLA_SNAPSHOT_EVERY_S": "0.5",
            "GARANT_SLA_UPTIME_SNAPSHOT_EVERY_S": "0.5",
        }

    def start(self, *names: str) -> None:
        for name in names:
            arguments, log = self.commands[name], self.home / f"{name}.log"
            self.processes[name] = process_starter().start(arguments, self.environment, log)

    def kill(self, *names: str) -> None:
        for name in names:
            self.processes[name].kill()

    def is_ready(self, *names: str) -> bool:
        for name in names:
            assert self.processes[name].poll() is None, (self.home / f"{name}.log").read_text()
        return all(is_ready(self.ports[name]) for name in names)

    def billing(self, method: str, path: str, body: Any = None) -> Any:
        """The answer of billing's API."""
        url = f"http://{HOST}:{self.ports['billing']}{path}"
        response = send_request(method, url, body, {"Authorization": f"Bearer {TOKEN}"})
        assert response.status < 400, response.text
        return response.json()

    def events(self, topic: Topic) -> list[dict[str, Any]]:
        return [json.loads(record.value or b"{}") for record in read_topic(self.kafka, topic)]

    def state(self) -> str | None:
        """The last state of the application."""
        changes = [event for event in self.events(UPTIME_CHANGES) if event["type"] == "TargetStateChanged"]
        return max(changes, key=lambda event: str(event["at"]))["state"] if changes else None


@pytest.fixture
def it(topics: KafkaSettings, tmp_path: Path) -> Iterator[Installation]:
    installation = Installation(topics, tmp_path)
    yield installation
    installation.kill(*installation.processes)


def start_subscription(it: Installation, today: date) -> None:
    """Any outage is credited: no test can wait for 24 hours."""
    terms = published(terms_with(longer_than_hours=0), "each-outage", today.isoformat())
    asyncio.run(publish_events(it.kafka, [terms], "/test"))
    subscription = {"account": "A-1", "subscription": "S-1", "deployment": "cloud", "targets": ["shop"]}
    price = {"price": "300.00", "term": "month", "language": "fr"}
    it.billing("PUT", "/customers/A-1", {"name": "Muster AG", **ADDRESS})
    it.billing("POST", "/subscriptions", subscription | price | {"starts_on": str(today.replace(day=1))})


@pytest.mark.smoke
def test_a_real_outage_is_deducted_from_the_next_invoice_whatever_is_killed(it: Installation) -> None:
    """The SLA service and billing are killed during the outage and after it. The credit is booked once, to
    the centime, and it is on the next invoice."""
    today = local_date(time.time_ns() // 1_000_000, BUILT_IN.zone)
    it.start("application", "sla", "billing", "probe")
    eventually(lambda: it.is_ready("sla", "billing", "probe"))
    start_subscription(it, today)
    eventually(lambda: it.state() == "up")
    eventually(lambda: it.billing("GET", "/invoices?subscription=S-1"))  # this month's, before the credit

    it.kill("application")
    eventually(lambda: it.state() == "down")
    it.kill("sla", "billing")
    it.start("sla", "billing", "application")
    eventually(lambda: it.events(CREDITS))
    it.kill("sla", "billing")
    it.start("sla", "billing")
    eventually(lambda: it.is_ready("sla", "billing"))

    credit = it.events(CREDITS)[0]
    began = local_date(parse_instant(credit["period"]), BUILT_IN.zone)
    days = calendar.monthrange(began.year, began.month)[1]
    one_day = round(30_000 / days)
    expected = f"{one_day / 100:.2f}"
    assert (credit["type"], credit["cause"], credit["total"]) == ("CreditGranted", "outage", expected)

    def deductions() -> list[dict[str, Any]]:
        draft = it.billing("GET", "/subscriptions/S-1/next-invoice")
        return [line for line in draft["lines"] if line["credit"]]

    (line,) = eventually(deductions)
    assert (line["credit"], line["amount"]) == (credit["credit"], f"-{expected}")
    ledger = it.billing("GET", "/subscriptions/S-1/ledger")
    assert [entry["credit"] for entry in ledger] == [credit["credit"]]

    next_term = (today.replace(day=1) + timedelta(days=32)).replace(day=1)
    it.billing("POST", "/invoices", {"through": next_term.isoformat()})
    invoice = it.billing("GET", "/invoices?subscription=S-1")[-1]
    assert invoice["term_start"] == next_term.isoformat()
    assert invoice["total"] == f"{(30_000 - one_day) / 100:.2f}"
    assert [entry["open"] for entry in it.billing("GET", "/subscriptions/S-1/credits")] == ["0.00"]

    emitted = {record.value for topic in (CREDITS, MONTHS, QUOTA) for record in read_topic(it.kafka, topic)}
    assert emitted == set(replayed(it.kafka))
