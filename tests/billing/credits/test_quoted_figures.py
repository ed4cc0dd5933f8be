"""After a correction that leaves a credit's amount alone, billing quotes no outdated figure."""

from __future__ import annotations

import pytest
from msgspec import structs

from garant.events import QuarterFigures
from garant.time import HOUR
from services.billing.credits.holds.store import store_closed_months
from services.billing.invoices.store import read_document
from tests.billing.helper import credit, month_closed
from tests.billing.seller import issue_credit_note, move_to, rules_with_seller

MISSED = {"rule": "started-day", "uptime_percent": "99.213", "target_percent": "99.5", "days": [{}]}
OUTAGE = credit(
    "6.58",
    cause="outage",
    period="2025-10-31T23:00:00.000Z",
    rule="started-day",
    down_ms=30 * HOUR,
    days=[{}, {}],
)


@pytest.fixture
def rules(billing, tmp_path):
    move_to(billing, "CH")
    billing.start(language="en")
    return rules_with_seller(tmp_path)


def restate(billing, month, **figures):
    closed = structs.replace(month_closed(month), revision=2, **figures)
    store_closed_months(billing.engine, [closed], "sla.credits/0", -1)


def quoted(billing, rules):
    (invoice,) = billing.issue("2025-01-01", rules)
    return " ".join(billing.read(read_document, invoice.number).lines[1].detail.split())


@pytest.mark.parametrize(
    ("uptime", "detail"),
    [("98.765", "98.765% instead of 99.5%: 1 day’s fee"), ("99.900", "1 day’s fee"), (None, "1 day’s fee")],
)
def test_an_invoice_quotes_the_months_present_uptime(billing, rules, uptime, detail):
    billing.book(credit("3.29", **MISSED))
    restate(billing, "2025-11", uptime_percent=uptime)
    assert quoted(billing, rules) == detail


@pytest.mark.parametrize(("length", "period"), [("quarter", "2025-Q4"), ("year", "2025")])
def test_an_invoice_quotes_the_present_uptime_of_a_longer_period(billing, rules, length, period):
    billing.book(credit("3.29", period=period, **MISSED))
    restate(billing, "2025-10")
    restate(billing, "2025-11", **{length: QuarterFigures(1, 0, 0, 0, "98.765", False)})
    assert quoted(billing, rules).startswith("98.765")


@pytest.mark.parametrize(
    ("hours", "detail"),
    [(30, "30 h: 2 days’ fees"), (26, "2 days’ fees"), (None, "30 h: 2 days’ fees, as of 15 January 2026")],
)
def test_an_outages_length_is_confirmed_by_its_month_or_dated_or_left_out(billing, rules, hours, detail):
    billing.book(OUTAGE)
    if hours:
        restate(billing, "2025-11", down_ms=hours * HOUR)
    assert quoted(billing, rules) == detail


def test_a_credit_note_quotes_the_present_uptime_and_an_issued_one_stays(billing, rules):
    billing.issue("2025-01-01", rules)
    billing.cancel("2026-01-01")
    billing.book(credit("3.29", **MISSED))
    restate(billing, "2025-11", uptime_percent="98.765")
    for month in range(1, 11):
        restate(billing, f"2025-{month:02d}")
    note = issue_credit_note(billing, rules, "2025-12")
    assert note.lines[0].detail.startswith("98.765")
    later = structs.replace(month_closed("2025-11"), revision=3)
    store_closed_months(billing.engine, [later], "sla.credits/0", -1)
    assert billing.read(read_document, note.number) == note
