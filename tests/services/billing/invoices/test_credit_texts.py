"""Invoices and other billing systems say what each kind of credit is for, and how it was calculated."""

from __future__ import annotations

from datetime import date

import pytest

from garant.choices import LANGUAGES
from garant.money import Amount
from services.billing.customers.vat import VatRate
from services.billing.invoices.documents.document import describe_credit, invoice_locale
from services.billing.invoices.draft import InvoiceLine, credit_rate
from shared.terms.credit_periods import credit_day

MISSED = {"uptime_percent": "98.500", "target_percent": "99.9"}
TIER = {"rule": "tiers", "percent_of_fee": "10", **MISSED}
KINDS = [
    ("2027", TIER, "uptime in 2027", "10 % of the annual fee"),
    (
        "2027",
        TIER | {"mean_of_months": "12", "times": "3"},
        "uptime in 2027",
        "3 × 10 % of the average monthly fee",
    ),
    ("2027-Q2", TIER, "uptime in Q2 2027", "10 % of the quarterly fee"),
    ("2027-05", TIER | {"fee": "2000/3"}, "uptime in May 2027", "10% of CHF 666.67, the fee for the month"),
    (
        "2027-05",
        TIER | {"fee_basis": "twelfth"},
        "uptime in May 2027",
        "10 % of the monthly fee (1/12 of the annual fee a month)",
    ),
    (
        "2027-05",
        {"rule": "tiers", "hours_of_fee": "72", "days": [{}], **MISSED},
        "uptime in May 2027",
        "the fee for 72 h",
    ),
    (
        "2027-Q1",
        {"rule": "per-day", "hours_of_fee": "12", "days": [{}] * 3, **MISSED},
        "uptime in Q1 2027",
        "the fee for 3 × 12 h",
    ),
    (
        "2027-Q4",
        {"rule": "exact", "times": "10", "days": [{}], **MISSED},
        "uptime in Q4 2027",
        "10 × the fee for the downtime",
    ),
]


def describe(period, calculation, language="en"):
    line = InvoiceLine("deduction", Amount(-100), f"S-1/uptime/{period}", "uptime", period)
    texts = describe_credit(line, {"calculation": calculation}, invoice_locale(language), "CHF", "UTC")
    return tuple(one.replace("\u00a0", " ") for one in texts)


@pytest.mark.parametrize(("period", "calculation", "text", "rate"), KINDS)
def test_each_kind_of_credit_is_described_in_every_language(period, calculation, text, rate):
    assert describe(period, calculation) == (f"Credit: {text}", f"98.500% instead of 99.9%: {rate}")
    assert len({describe(period, calculation, one)[1].partition(":")[2] for one in LANGUAGES}) == 4


def test_a_quarter_begins_on_its_first_day_and_has_the_vat_of_most_of_its_days():
    rates = [VatRate(date.min, "7.7"), VatRate(date(2027, 5, 1), "8.1")]
    assert credit_day("2027-Q2", "Pacific/Auckland") == date(2027, 4, 1)
    assert credit_rate(rates, "2027-Q2", "UTC", date.min) == "8.1"
    assert credit_rate(rates, "2027-04", "UTC", date.max) == "7.7"
    assert [credit_day(one, "UTC") for one in ("2027-Q5", "2027-13", "9999-12")] == [None] * 3


LATE = {"rule": "late-response", "percent_of_fee": "2"}
CAP = {"per": "period", "from": "2027-04-01", "until": "2027-07-01", "limit": "240.00", "used": "0.00"}


@pytest.mark.parametrize(
    ("calculation", "detail"),
    [
        (LATE | {"times": "3"}, "3 × 2 % of the monthly fee"),
        (LATE | {"after": {"missed": 3}}, "3 late responses: 2 % of the monthly fee"),
        ({"rule": "late-response", "hours_of_fee": "12", "days": [{}], "times": "3"}, "the fee for 3 × 12 h"),
        (LATE | {"cap": CAP}, "capped at CHF 240.00 for the quarter"),
        (TIER | {"rule": "per-day", "uptime_percent": "99.900", "times": "2"}, "2 × 10 % of the monthly fee"),
    ],
)
def test_the_detail_adds_up_to_the_amount(calculation, detail):
    assert describe("2027-05", calculation)[1] == detail
