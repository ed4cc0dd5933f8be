"""Publishing warns of terms that surprise, with the figures that the SLA projection would arrive at."""

from __future__ import annotations

from datetime import date
from decimal import Decimal

import pytest
from msgspec.structs import replace

from garant.events import terms_event
from garant.terms import (
    BUILT_IN,
    BUILT_IN_OUTAGE,
    BUILT_IN_SUPPORT,
    BUILT_IN_UPTIME,
    Allowances,
    Blocks,
    Cap,
    Claim,
    CreditTerms,
    Exact,
    FirstResponseTerms,
    Maintenance,
    MaintenanceLimit,
    OutageTerms,
    PerDay,
    Plan,
    StartedDay,
    Terms,
    Tier,
    Tiers,
)
from garant.time import MINUTE
from shared.terms.drafts.example_credits import PRICE, outage_credit
from shared.terms.drafts.findings import CONTRADICTIONS, TRAPS
from shared.terms.drafts.shapes import SHAPES
from shared.terms.drafts.traps import find_date_traps, find_traps
from tests.services.sla.kit.story import Story, granted, lasting, started


def tiers(*pairs):
    return Tiers(tuple(Tier(Decimal(below), Decimal(percent)) for below, percent in pairs))


USUAL = tiers(("99.9", 10), ("99", 15), ("98", 20), ("96", 30))


def terms(credit=USUAL, outage=None, credits=CreditTerms(), target="99.9", **uptime):  # noqa: B008
    uptime = replace(BUILT_IN_UPTIME, target_percent=Decimal(target), credit=credit, **uptime)
    return Terms("Europe/Zurich", uptime, outage, None, None, credits)


def support(*allowances, **fields):
    rows = FirstResponseTerms(Allowances(*allowances), BUILT_IN_SUPPORT.first_response.on_premises)
    return replace(BUILT_IN, support=replace(BUILT_IN_SUPPORT, first_response=rows, **fields))


def projected(terms, minutes):
    """What the SLA projection grants for one outage from 1 June."""
    story = Story().at("2027-04-01 00:00")
    story.record(terms_event("t", date(2027, 1, 1), False, terms))
    story.record(started(price=f"{PRICE}.00", term="month", starts_on="2027-04-01"))
    story.observe("2027-04-01 00:00", "2027-07-01 00:00", lasting("2027-06-01 00:00", minutes * MINUTE))
    story.pass_time("2027-07-02 00:00")
    return Decimal(sum(one.amount for one in granted(story.emitted))) / 100


def test_tiers_beside_an_outage_rule_pay_600_for_24_hours_and_200_for_a_minute_more():
    draft = terms(outage=BUILT_IN_OUTAGE)
    [trap] = find_traps(draft)
    assert trap.values == {"price": 3_000, "hours": 24, "minutes": 0, "before": 600, "after": 200}
    assert (projected(draft, 1_440), projected(draft, 1_441)) == (600, 200)


@pytest.mark.parametrize(
    "draft",
    [
        terms(outage=OutageTerms(6, Exact(Decimal(2))), step_minutes=25),
        terms(outage=BUILT_IN_OUTAGE, period="quarter"),
        terms(Tiers((Tier(Decimal("99.9"), None, Decimal(100)),)), BUILT_IN_OUTAGE, period="quarter"),
        terms(Exact(Decimal(10)), BUILT_IN_OUTAGE, min_outage_minutes=10),
        terms(PerDay(5, Decimal(72)), OutageTerms(30, StartedDay())),
        terms(StartedDay(), OutageTerms(3, Exact())),
        terms(PerDay(5, None, Decimal(10), even_if_met=True), OutageTerms(2, Exact(), 30)),
        terms(
            Blocks(30, Decimal(5), None, True),
            BUILT_IN_OUTAGE,
            CreditTerms(caps=(Cap("period", Decimal(900)),)),
        ),
        terms(outage=BUILT_IN_OUTAGE, period="quarter", share_of="month"),
        terms(outage=OutageTerms(3, Exact()), credits=CreditTerms("price", minimum=Decimal(20))),
        terms(StartedDay(), BUILT_IN_OUTAGE, CreditTerms(caps=(Cap("outage", None, Decimal(12)),))),
        *(
            terms(USUAL, BUILT_IN_OUTAGE, CreditTerms(caps=(Cap(per, Decimal(8)),)), period="quarter")
            for per in ("period", "term", "12-months")
        ),
    ],
)
def test_the_figures_of_a_warning_are_those_of_the_projection(draft):
    trap = find_traps(draft)[0]
    longest = trap.values["hours"] * 60 + trap.values["minutes"]
    assert trap.values["before"] == projected(draft, longest)
    assert trap.values["after"] == projected(draft, longest + 1)
    for minutes in (9, 43, 44, 140):
        assert outage_credit(draft.uptime, draft.outage, minutes, draft.credits) == projected(draft, minutes)


def test_a_tier_above_the_target_pays_only_below_it_and_not_at_all_beside_one_at_the_target():
    alone, beside = (terms(tiers(("99.95", 5), (below, 10))) for below in ("99", "99.9"))
    assert [one.code for one in find_traps(alone) + find_traps(beside)] == [
        "tier_above_target",
        "tier_never_pays",
    ]
    assert [projected(alone, minutes) for minutes in (43, 44)] == [0, 150]
    assert [projected(beside, minutes) for minutes in (43, 44)] == [0, 300]


def test_a_gap_below_the_target_is_given_in_minutes():
    draft = terms(tiers(("99.5", 10)))
    assert "from 43.2 to 216 minutes of downtime in 30 days" in find_traps(draft)[0].message
    assert [projected(draft, minutes) for minutes in (216, 217)] == [0, 300]


@pytest.mark.parametrize(
    ("code", "path", "draft"),
    [
        ("lower_tier_pays_less", "uptime.credit.tiers.0", terms(tiers(("99", 5), ("99.9", 10)))),
        (
            "tiers_with_same_threshold",
            "uptime.credit.tiers.1.below_percent",
            terms(tiers(*[("99.9", 5)] * 2)),
        ),
        ("credit_of_nothing", "uptime.credit.times", terms(Exact(Decimal(0)))),
        ("target_never_missed", "uptime.target_percent", terms(Exact(), target="0")),
        (
            "per_day_never_pays",
            "uptime.credit.longer_than_minutes",
            terms(PerDay(1_440, Decimal(1)), BUILT_IN_OUTAGE),
        ),
        ("short_outages_hide_target", "uptime.min_outage_minutes", terms(min_outage_minutes=44)),
        ("short_outages_hide_target", "uptime.step_minutes", terms(step_minutes=60, min_outage_minutes=5)),
        *(
            (code, "uptime.maintenance.limit", terms(maintenance=Maintenance(True, 0, False, limit)))
            for code, limit in {
                "limit_of_nothing": MaintenanceLimit(0, "year"),
                "limit_never_reached": MaintenanceLimit(800, "month"),
            }.items()
        ),
        (
            "claim_ends_before_close",
            "credits.claim",
            terms(credits=CreditTerms(claim=Claim(2)), close_after_hours=48),
        ),
        ("forfeited_with_yearly_terms", "credits.at_end", terms(credits=CreditTerms(at_end="forfeited"))),
        ("blocks_without_cap", "uptime.credit", terms(Blocks(30, Decimal(5)))),
        ("share_of_unused", "uptime.share_of", terms(share_of="month")),
        ("share_of_unused", "uptime.share_of", terms(Exact(), period="year", share_of="month")),
        (
            "cap_of_whole_period",
            "credits.caps.0",
            terms(credits=CreditTerms(caps=(Cap("period", Decimal(50)),)), period="year", share_of="month"),
        ),
        (
            "plan_lacks_promise",
            "plans.gold.uptime.share_of",
            replace(
                terms(period="year", share_of="month"), plans={"gold": Plan(terms(period="quarter").uptime)}
            ),
        ),
        ("twelfth_unused", "credits.fee", terms(Exact(), credits=CreditTerms("twelfth"))),
        ("credits_unused", "credits", terms(Tiers(()), credits=CreditTerms(claim=Claim(30)))),
        ("plan_same_as_base", "plans.gold", replace(BUILT_IN, plans={"gold": Plan(uptime=BUILT_IN_UPTIME)})),
        (
            "plan_bridge_ignored",
            "plans.gold.uptime.bridge_hours",
            replace(terms(), plans={"gold": Plan(uptime=terms(bridge_hours=1).uptime)}),
        ),
        ("allowance_of_nothing", "support.first_response.cloud.down", support("0m", "1h", "1bd", "1bd")),
        ("worse_ticket_waits_longer", "support.first_response.cloud.down", support("2h", "1h", "9h", "1bd")),
        (
            "business_day_differs",
            "support.business_day_minutes",
            support("1h", "4h", "1bd", "2bd", business_day_minutes=480),
        ),
        ("zone_without_summer_time", "zone", replace(BUILT_IN, zone="EST")),
    ],
)
def test_a_trap_is_named_with_its_field(code, path, draft):
    [trap] = find_traps(draft)
    assert (trap.code, ".".join(map(str, trap.path))) == (code, path)
    assert trap.message.startswith((TRAPS | CONTRADICTIONS)[code].partition("{")[0])


@pytest.mark.parametrize(
    "draft",
    [
        *SHAPES.values(),
        terms(min_outage_minutes=43),
        terms(credits=CreditTerms(claim=Claim(1))),
        support("24h", "1bd", "1bd", "2bd", always_open=("down",)),
        replace(terms(credits=CreditTerms("twelfth")), uptime=None, plans={"a": Plan(uptime=terms().uptime)}),
    ],
)
def test_usual_terms_have_no_traps(draft):
    assert find_traps(draft) == []


def test_a_plan_is_warned_of_only_where_it_differs_from_the_base():
    plans = {"tiered": Plan(uptime=terms().uptime), "bare": Plan(quota=None)}
    draft = replace(BUILT_IN, credits=CreditTerms(at_end="forfeited"), plans=plans)
    found = find_traps(draft)
    assert [(one.path, one.plan) for one in found] == [(("credits", "at_end"), None), (("outage",), "tiered")]
    assert found[1].message.startswith("in plan 'tiered', at a price of 3000")


def test_terms_that_leave_time_to_other_rules_are_warned_of():
    def codes(shape, effective_on, since):
        return [one.code for one in find_date_traps(SHAPES[shape], effective_on, since)]

    january, february = date(2027, 1, 1), date(2027, 2, 1)
    assert codes("tiers", february, january) == ["built_in_terms_apply_before"]
    assert codes("quarterly", february, None) == ["begins_inside_quarter"]
    assert codes("built-in", february, january) == codes("tiers", february, None) == []
    assert codes("quarterly", february, february) == codes("quarterly", january, None) == []


def test_yearly_terms_that_begin_inside_a_year_say_when_they_apply():
    [trap] = find_date_traps(terms(period="year"), date(2027, 4, 1), None)
    assert "the yearly target applies from 2028-01-01" in trap.message
    assert find_date_traps(terms(period="year"), date(2027, 1, 1), None) == []
