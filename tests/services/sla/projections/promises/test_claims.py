"""Deadlines for claims that count months, or that run from the last outage."""

from datetime import date
from decimal import Decimal

import msgspec
import pytest

from garant import events
from garant.events.terms_forms import read_terms
from garant.money import Amount
from garant.terms import Claim, CreditTerms, PerDay
from tests.services.audit.kit.exclusions import excluded
from tests.services.sla.kit.other_terms import promise, publish, run_targets, subscribed, tiers, uptime
from tests.services.sla.kit.story import corrected, granted, instant, observed, state

FROM_OUTAGE = Claim(30, runs_from="outage")
EARLY, LATE = ("2026-11-03 22:00", "2026-11-04 01:00"), ("2026-11-20 10:00", "2026-11-20 10:20")


def terms(claim=FROM_OUTAGE, **fields):
    return promise(uptime(**{"credit": tiers(("99.9", "10")), **fields}), credits=CreditTerms(claim=claim))


def deadlines(story):
    return [one.calculation["claim"]["until"] for one in granted(story.emitted)]


@pytest.mark.parametrize(
    ("promised", "until"),
    [
        (terms(Claim(30)), "2026-12-30"),
        (terms(Claim(within_months=2)), "2027-01-31"),
        (terms(), "2026-12-20"),
        (terms(min_outage_minutes=30), "2026-12-04"),
        (terms(step_minutes=100), "2026-12-04"),
        (terms(credit=PerDay(30, Decimal(24))), "2026-12-04"),
    ],
)
def test_the_deadline_follows_from_the_period_or_its_last_outage_that_counts(promised, until):
    assert deadlines(run_targets(promised, app=[EARLY, LATE])) == [until]


@pytest.mark.parametrize(("count", "until"), [(0, "2027-12-31"), (2, "2028-02-29"), (12, "2028-12-31")])
def test_a_deadline_in_months_ends_with_a_month(count, until):
    assert str(Claim(within_months=count).deadline(date(2027, 12, 5))) == until


@pytest.mark.parametrize("relief", [corrected(*LATE, "up"), corrected(*LATE, "unmeasured"), excluded(*LATE)])
def test_removing_the_last_outage_before_the_close_keeps_the_deadline(relief):
    assert deadlines(run_targets(terms(), relief, app=[EARLY, LATE])) == ["2026-12-20"]
    assert deadlines(run_targets(terms(), relief, app=[EARLY])) == ["2026-12-04"]


def test_a_later_outage_moves_the_deadline_and_nothing_moves_it_back():
    story = run_targets(terms(credit=tiers(("99.9", "10"), ("99", "25"))), app=[EARLY])
    story.record(state(LATE[1], "up"), state(LATE[0], "down"), state(LATE[0], "up"))
    story.record(corrected("2026-11-02 00:00", "2026-11-03 00:00", "down"))
    assert deadlines(story) == ["2026-12-04", "2026-12-20", "2026-12-20"]
    assert [one.amount for one in granted(story.emitted)] == [300_00, 0, 450_00]


def test_the_outage_of_a_target_that_kept_its_own_promise_does_not_count():
    assert deadlines(run_targets(terms(targets="worst"), api=[EARLY], web=[LATE])) == ["2026-12-04"]


def test_a_correction_that_makes_an_older_outage_miss_keeps_the_deadline():
    longer = corrected(*EARLY, "down", target="api")
    assert deadlines(run_targets(terms(targets="worst"), longer, api=[], web=[LATE])) == ["2026-12-20"]


def test_cutting_an_outage_between_the_end_of_the_month_and_its_close_keeps_the_deadline():
    cut, outage = (
        corrected("2026-12-01 01:00", "2026-12-04 00:00", "up"),
        ("2026-11-30 10:00", "2026-12-03 10:00"),
    )
    story = run_targets(terms(close_after_hours=120), cut, until="2026-12-06", app=[outage])
    assert deadlines(story) == ["2027-01-02"]


@pytest.mark.parametrize("remove", [lambda *span: corrected(*span, "up"), excluded])
def test_cutting_an_outage_after_the_close_keeps_the_deadline_of_a_credit_that_waits_for_usage(remove):
    story = subscribed(terms(), "2026-11-01", price="0.00")
    story.record(state("2026-11-01 00:00", "up"), state("2026-11-30 10:00", "down"))
    story.record(observed("2026-12-01 06:00"))
    story.pass_time("2026-12-03 10:00")
    story.record(state("2026-12-03 10:00", "up"), remove("2026-12-01 01:00", "2026-12-03 10:00"))
    assert deadlines(story) == []
    story.record(events.UsageCharged("A-1", "S-1", "2026-11", Amount(1000_00), instant("2026-12-03 10:00")))
    assert deadlines(story) == ["2027-01-02"]


def test_failed_requests_count_on_their_last_date():
    count = events.RequestsCounted("app", instant("2026-11-09 00:00"), instant("2026-11-11 00:00"), 10, 10)
    assert deadlines(run_targets(terms(measure="requests"), count, app=[])) == ["2026-12-10"]


@pytest.mark.parametrize(
    "fields", [{}, {"within_days": 3, "within_months": 1}, {"within_days": None, "from": "outage"}]
)
def test_a_claim_has_exactly_one_deadline(fields):
    with pytest.raises(msgspec.ValidationError, match="give "):
        msgspec.convert(fields, Claim)


def test_only_the_new_fields_need_form_5():
    assert type(publish(terms(Claim(None)))) is events.TermsPublishedV2
    assert publish(terms()).form == publish(terms(Claim(within_months=2))).form == 5
    with pytest.raises(ValueError, match="unknown field `from`"):
        read_terms(msgspec.to_builtins(terms()), 4)
