"""After a correction that leaves a credit's amount alone, billing quotes no outdated figure."""

from __future__ import annotations

import pytest
from msgspec import structs
from sqlalchemy import select

from garant.events import QuarterFigures
from garant.time import HOUR
from services.billing.credits.holds.store import store_closed_months
from services.billing.credits.quoted_figures import read_quoted_credits
from services.billing.invoices.store import read_document
from services.billing.statements.wording import name_credit, statement_locale
from services.billing.tables import credit_transfers
from services.billing.transfers.jobs import credit_line, plan_transfers
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import CREDIT, credit, month_closed
from tests.services.billing.kit.restated_figures import TIERED, restate
from tests.services.billing.kit.seller import issue_credit_note, move_to, rules_with_seller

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


# Long outages have their own credits, and so do not count for the uptime credit.

TIER = {"rule": "tiers", "target_percent": "99.9", "below_percent": "99.9", "percent_of_fee": "10"}
TIER |= {"uptime_without_longer_cuts_percent": "99.305"}
WITHOUT_OUTAGE = TIER | {"uptime_percent": "99.305", "in_longer_cuts_ms": 0}
WITH_OUTAGE = TIER | {"uptime_percent": "97.161", "in_longer_cuts_ms": 15 * HOUR}
EXPLAINED = "97.161% instead of 99.9%; long outages are credited separately, so 99.305% counts"
RATE = "10 % of the monthly fee"


@pytest.mark.parametrize(
    ("granted", "uptime", "detail"),
    [
        (WITH_OUTAGE, "97.161", f"{EXPLAINED}: {RATE}"),
        (WITH_OUTAGE, "96.000", f"{EXPLAINED}: {RATE}, as of 15 January 2026"),
        (WITH_OUTAGE, "99.400", f"99.400% instead of 99.9%: {RATE}"),
        (WITHOUT_OUTAGE, "99.000", f"99.000% instead of 99.9%: {RATE}"),
        (WITHOUT_OUTAGE, "97.161", f"99.305% instead of 99.9%: {RATE}, as of 15 January 2026"),
    ],
)
def test_an_invoice_and_a_statement_quote_an_uptime_in_the_tier_that_was_paid(
    billing, rules, granted, uptime, detail
):
    store_terms(billing.engine, TIERED, "t")
    billing.book(credit("10.00", **granted))
    restate(billing, "2025-11", uptime_percent=uptime)
    assert quoted(billing, rules) == detail
    calculation = billing.read(read_quoted_credits, [CREDIT], "UTC")[CREDIT]["calculation"]
    _, on_statement = name_credit(CREDIT, calculation, "CHF", statement_locale("en"), "UTC")
    # The statement's own table has the month's uptime.
    assert " ".join(on_statement.split()) == (
        RATE if detail.startswith(f"{uptime}% instead of 99.9%:") else detail
    )


def test_a_credit_by_the_day_says_that_it_leaves_out_long_outages(billing, rules):
    billing.book(credit("3.29", **MISSED, in_longer_cuts_ms=30 * HOUR))
    assert "credited separately; for the other downtime: 1 day’s fee" in quoted(billing, rules)


def test_another_system_gets_the_tiers_uptime_but_a_webhook_keeps_its_id(billing, rules):
    billing.book(credit("10.00", **WITH_OUTAGE))
    plan_transfers(billing.engine, billing.clock)
    (transfer,) = billing.read(lambda connection: connection.execute(select(credit_transfers)).all())
    line, _ = credit_line(billing.engine, transfer, "UTC", billing.clock())
    text, granted_text = (" ".join(one.split()) for one in (line.text, line.granted_text))
    assert "97.161 % instead of 99.9 %; long outages are credited separately, so 99.305 % counts" in text
    assert granted_text == f"Credit: uptime in November 2025 (97.161 % instead of 99.9 %: {RATE})"
