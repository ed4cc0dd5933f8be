"""Usage fees raise the fees and daily rates of their month. November's fixed fee is CHF 3,000."""

from decimal import Decimal

import pytest

from garant import events
from garant.events.codec import encode
from garant.money import parse_amount
from garant.terms import BUILT_IN_QUOTA, Cap, CreditTerms, StartedDay
from tests.services.sla.kit.other_terms import promise, run_november, run_quarter, tiers, uptime
from tests.services.sla.kit.story import cancelled, credits, granted, instant, reasons, totals

OUTAGE = ("2026-11-10 06:00", "2026-11-10 18:00")
TEN_PERCENT = uptime(credit=tiers(("99.9", "10")))


def usage(amount, at="2026-12-02 09:00", subscription="S-1"):
    return events.UsageCharged("A-1", subscription, "2026-11", parse_amount(amount), instant(at))


@pytest.mark.parametrize(
    ("terms", "price", "total"),
    [
        (promise(TEN_PERCENT), "3000.00", "450.00"),
        (promise(TEN_PERCENT), "0.00", "150.00"),
        (promise(uptime(credit=StartedDay())), "3000.00", "150.00"),
        (promise(), "0.00", "25.00"),
        (promise(TEN_PERCENT, credits=CreditTerms(caps=(Cap("term", Decimal(2)),))), "3000.00", "90.00"),
    ],
)
def test_usage_revises_the_credit_of_a_closed_month(terms, price, total):
    story = run_november(terms, OUTAGE, price=price)
    assert totals(story.record(usage("1500.00"))) == {"S-1/uptime/2026-11": total}


def test_the_latest_amount_applies_whenever_it_is_recorded():
    story = run_november(promise(TEN_PERCENT), OUTAGE, price="0.00", before=[usage("1500.00")])
    assert story.record(usage("9000.00", at="2026-12-01 09:00")) == []
    assert credits(story.record(usage("500.00"))) == [("uptime/2026-11", "-100.00", "50.00")]


def test_usage_is_spread_over_the_days_in_service():
    story = run_november(promise(), OUTAGE, price="0.00", before=[usage("1500.00")])
    (credit,) = granted(story.record(cancelled("2026-11-16")))
    (day,) = credit.calculation["days"]
    assert (credit.total, day["usage"], day["usage_days"]) == (50_00, "1500.00", 15)


def test_the_mean_monthly_fee_of_a_quarter_has_a_third_of_one_months_usage():
    terms = promise(uptime(credit=TEN_PERCENT.credit, period="quarter", share_of="month"))
    (credit,) = granted(run_quarter(terms, OUTAGE, before=[usage("2800.00")]).emitted)
    assert (credit.total, credit.calculation["usage"]) == (400_00, "2800/3")


def test_usage_buys_no_support_hours():
    assert run_november(promise(quota=BUILT_IN_QUOTA)).record(usage("90000.00")) == []


@pytest.mark.parametrize(
    ("right", "wrong", "reason"),
    [
        (b"S-1", b"S-9", "no subscription S-9"),
        (b"5.00", b"-5.00", "at least 0"),
        (b"2026-11", b"2026-13", "month"),
    ],
)
def test_wrong_usage_is_rejected(right, wrong, reason):
    (found,) = reasons(run_november(promise()).record(encode(usage("5.00")).replace(right, wrong)))
    assert reason in found
