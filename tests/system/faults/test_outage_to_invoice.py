"""A real outage of a real application is deducted from the next invoice, though services are killed
meanwhile."""

from __future__ import annotations

import asyncio
import calendar
import time
from collections.abc import Iterator
from datetime import date, timedelta
from pathlib import Path
from typing import Any

import pytest

from garant.terms import BUILT_IN
from garant.time import parse_instant
from shared.calendar import local_date
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import CREDITS, MONTHS, QUOTA
from tests.kit.waiting import eventually
from tests.services.billing.kit.basics import ADDRESS
from tests.services.sla.kit.service import replayed
from tests.services.sla.kit.story import published, terms_with
from tests.system.faults.outage_to_invoice import ProbedServices


@pytest.fixture
def it(topics: KafkaSettings, tmp_path: Path) -> Iterator[ProbedServices]:
    installation = ProbedServices(topics, tmp_path)
    yield installation
    installation.kill(*installation.processes)


def start_subscription(it: ProbedServices, today: date) -> None:
    """Any outage is credited: no test can wait for 24 hours."""
    terms = published(terms_with(longer_than_hours=0), "each-outage", today.isoformat())
    asyncio.run(publish_events(it.kafka, [terms], "/test"))
    subscription = {"account": "A-1", "subscription": "S-1", "deployment": "cloud", "targets": ["shop"]}
    price = {"price": "300.00", "term": "month", "language": "fr"}
    it.billing("PUT", "/customers/A-1", {"name": "Muster AG", **ADDRESS})
    it.billing("POST", "/subscriptions", subscription | price | {"starts_on": str(today.replace(day=1))})


@pytest.mark.smoke
def test_a_real_outage_is_deducted_from_the_next_invoice_whatever_is_killed(it: ProbedServices) -> None:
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
