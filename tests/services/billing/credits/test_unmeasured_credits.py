"""A credit that would be smaller if unmeasured time had been up waits for a person. The events are those of
the real projection, for CHF 3,000 a month."""

from decimal import Decimal
from random import Random

import pytest
from msgspec.structs import replace

from garant.terms import Blocks, Cap, CreditTerms, Exact, Maintenance, PerDay
from services.billing.credits.holds.release import release_credits
from services.billing.credits.limits import CreditLimits
from tests.kit.effort import tries
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import ON_BOTH, RULES, lines
from tests.services.billing.kit.credits_only import approved
from tests.services.billing.kit.missed_months import CREDIT, TERMS, TIERS, TWO_HOURS, TWO_MINUTES, consume
from tests.services.billing.kit.restores import Restorable
from tests.services.sla.kit.other_terms import promise, run_november, run_quarter, subscribed, uptime
from tests.services.sla.kit.story import (
    HOUR,
    announced,
    changed,
    corrected,
    granted,
    instant,
    lasting,
    months,
)

NOVEMBER = "2026-11-01 00:00", "2026-12-01 00:00"
MEASURE_TYPO = corrected(*NOVEMBER, "up", target="apq")
IN_ANY_ORDER = pytest.mark.parametrize("months_first", [False, True])


def with_typo(outage=TWO_MINUTES):
    return run_november(TERMS, outage, targets=("app", "apq"))


def with_lone_import():
    story = subscribed(TERMS)
    story.at("2026-12-10 09:00").record(corrected(*TWO_MINUTES, "down"))
    return story


def with_removed_target():
    story = subscribed(TERMS)
    story.observe(NOVEMBER[0], "2026-11-02 13:00", TWO_HOURS)
    story.pass_time("2026-12-01 06:00")
    return story


@ON_BOTH
@pytest.mark.parametrize("tell", [with_typo, with_lone_import, with_removed_target])
def test_a_gap_is_no_money_until_a_person_releases_it(billing, http, tell):
    billing.start(term="month", price="3000.00", starts_on="2025-12-01")
    consume(billing, tell().emitted)
    (held,) = http.get("/held").json()
    assert (held["amount"], held["review"], held["limit"]) == ("3000.00", "unmeasured", "0.00")
    assert [one["review"] for one in http.get("/credits?status=held").json()] == ["unmeasured"]
    assert (approved(billing), lines(billing.issue("2025-12-01")[0])) == ([], [("fee", "3000.00")])
    billing.release(CREDIT)
    assert (billing.held(), approved(billing)) == ([], [(1, "3000.00", "3000.00")])
    assert (CREDIT, "-3000.00") in lines(billing.issue("2026-01-01")[0])


@IN_ANY_ORDER
@pytest.mark.parametrize("mend", [MEASURE_TYPO, changed("2026-11-01", targets=("app",))])
@pytest.mark.parametrize(("outage", "paid"), [(TWO_MINUTES, []), (TWO_HOURS, [(2, "300.00", "300.00")])])
def test_a_correction_leaves_what_was_earned(billing, mend, outage, paid, months_first):
    story = with_typo(outage)
    consume(billing, story.emitted, months_first)
    consume(billing, story.at("2026-12-10 09:00").record(mend), months_first)
    assert (billing.held(), approved(billing)) == ([], paid)


@ON_BOTH
def test_the_hold_follows_corrections_that_leave_the_amount_as_it_is(billing):
    story = with_typo()
    consume(billing, story.emitted)
    story.at("2026-12-10 09:00")
    consume(billing, story.record(corrected(*NOVEMBER, "down", target="apq")))
    assert (billing.held(), approved(billing)) == ([], [(1, "3000.00", "3000.00")])
    consume(billing, story.record(corrected(*NOVEMBER, "unmeasured", target="apq")))
    assert billing.held_amounts() == {CREDIT: "3000.00"}


@pytest.mark.parametrize(
    ("rule", "cap", "minimum", "outage", "is_held"),
    [
        (TIERS, 10, 0, TWO_HOURS, False),  # without the gap it earns 10 %, too
        (TIERS, 11, 0, TWO_HOURS, True),
        (TIERS, 10, 300, TWO_HOURS, True),
        (TIERS, 10, 0, TWO_MINUTES, True),
        (PerDay(1, Decimal(24), even_if_met=True), 10, 0, TWO_MINUTES, False),
    ],
)
def test_a_gap_holds_no_credit_that_would_be_the_same_without_it(
    billing, rule, cap, minimum, outage, is_held
):
    limits = CreditTerms(caps=(Cap("period", Decimal(cap)),), minimum=Decimal(minimum))
    terms = promise(uptime(credit=rule), credits=limits)
    store_terms(billing.engine, terms, "t")
    story = run_november(terms, outage, targets=("app", "apq"))
    consume(billing, story.emitted)
    assert bool(billing.held()) == is_held
    mended = story.at("2026-12-10 09:00").record(MEASURE_TYPO)
    consume(billing, mended)
    assert (bool(granted(mended)), billing.held()) == (is_held, [])


def test_a_correction_does_not_get_a_credit_past_a_daily_limit(billing):
    billing.limits, story = CreditLimits(100_00, None, RULES.zone), with_typo(TWO_HOURS)
    consume(billing, story.emitted)
    assert [(one.review, one.limit) for one in billing.held()] == [("unmeasured", 100_00)]
    consume(billing, story.at("2026-12-10 09:00").record(MEASURE_TYPO))
    assert [(one.review, one.limit, one.amount) for one in billing.held()] == [(None, 100_00, 300_00)]


def test_a_released_credit_is_held_again_only_above_the_released_total(billing):
    story = with_typo()
    consume(billing, story.emitted)
    release_credits(billing.engine, {CREDIT: 3000_00}, "R-1", "anna", "it was down", billing.clock)
    for price, held in (("2000.00", {}), ("3000.00", {}), ("3000.01", {CREDIT: "3000.01"})):
        consume(billing, story.record(changed("2026-11-01", price=price)))
        assert billing.held_amounts() == held
    assert [total for *_, total in approved(billing)] == ["3000.00", "2000.00", "3000.00"]


@pytest.mark.parametrize("is_released", [False, True])
def test_a_restore_keeps_holds_and_releases(billing, is_released):
    billing, story = Restorable(billing.engine, billing.clock), with_typo()
    billing.dump()
    story.record(changed("2026-11-01", price="2000.00"))
    consume(billing, story.emitted)
    if is_released:
        billing.release(CREDIT)
    before = billing.held_amounts(), approved(billing)
    billing.restore()
    consume(billing, months(story.emitted))
    assert (billing.held_amounts(), approved(billing)) == before


@pytest.mark.parametrize("counts_as_up", [False, True])
@pytest.mark.parametrize(("period", "run"), [("month", run_november), ("quarter", run_quarter)])
@pytest.mark.parametrize("rule", [TIERS, Exact()])
def test_held_are_exactly_the_credits_that_the_projection_lowers_once_the_gap_is_up(
    billing, rule, period, run, counts_as_up
):
    terms = promise(uptime(credit=rule, period=period, maintenance=Maintenance(True, 0, counts_as_up)))
    store_terms(billing.engine, terms, "t")
    random, verdicts = Random(38), {}
    for number in range(tries(120)):
        outage = lasting("2026-11-12 10:00", int(2 ** random.uniform(3, 9)) * 60_000)
        maintenance = announced(*lasting("2026-11-13 00:00", random.randint(1, 120) * HOUR))
        story = run(terms, outage, before=[maintenance], starts_on=f"2026-11-{random.randint(1, 11):02}")
        gap = instant("2026-11-18 00:00") + random.randint(0, 400) * HOUR, "2027-01-01 00:00"
        whole = sum(one.amount for one in granted(story.emitted))
        story.at("2027-01-02 00:00").record(corrected(*gap, "unmeasured", at=story.now))
        if total := sum(one.amount for one in granted(story.emitted)):
            verdicts[f"S{number}"] = whole < total
        ids = {"account": f"A{number}", "subscription": f"S{number}"}
        own = [replace(one, **ids) for one in months(story.emitted)]
        for one in granted(story.emitted):
            journal = replace(one.journal, partition=number)
            own.append(replace(one, **ids, credit=f"S{number}/uptime/{one.period}", journal=journal))
        consume(billing, own, months_first=number % 2)
    assert set(verdicts.values()) == {False, True}
    assert {one.subscription for one in billing.held()} == {one for one, held in verdicts.items() if held}


@pytest.mark.parametrize(("cap", "is_held"), [(1_000, True), (10, False)])
def test_blocks_that_only_a_gap_has_put_beyond_the_allowance_are_held(billing, cap, is_held):
    rule, caps = Blocks(30, Decimal(5), beyond_allowance=True), (Cap("period", Decimal(cap)),)
    story = subscribed(promise(uptime(credit=rule), credits=CreditTerms(caps=caps)))
    story.observe(NOVEMBER[0], "2026-11-11 00:00", TWO_HOURS)  # three blocks; two in a whole month
    story.pass_time("2026-12-01 06:00")
    consume(billing, story.emitted)
    assert bool(billing.held()) is is_held


def test_a_year_that_is_missed_only_by_its_gaps_is_held(billing):
    story = subscribed(promise(uptime(period="year")), "2026-01-01")
    story.observe("2026-11-01 00:00", "2027-01-01 00:00", TWO_HOURS)
    story.pass_time("2027-01-01 06:00")
    consume(billing, story.emitted)
    assert [one.credit for one in billing.held()] == ["S-1/uptime/2026"]
