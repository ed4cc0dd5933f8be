"""Explanations, previews and comparisons under the terms of other vendors."""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cli.outages.credit_report import credits_as_json, print_credits
from garant import terms as t
from garant.client.status.explanations import OVER_LIMIT
from garant.events.codec import encode
from garant.time import HOUR, MINUTE
from services.audit.previews.credit_preview import preview_partition
from services.audit.what_if.terms_comparison import sum_up_partition
from shared.previews.comparison import DateRange, Figures
from shared.previews.fetch_preview import mark_held
from tests.services.audit.kit.example_journal import JournalInMemory
from tests.services.audit.kit.explanations import OUTAGE, QUARTER, explain
from tests.services.audit.kit.months import moved_in
from tests.services.audit.kit.what_if import amounts, month_with_outage, what_if
from tests.services.sla.kit.other_terms import (
    promise,
    run_november,
    run_quarter,
    run_year,
    subscribed,
    tiers,
    uptime,
)
from tests.services.sla.kit.story import announced, cancelled, changed, corrected, instant, totals

BY_QUARTER = uptime(period="quarter", credit=tiers(("99.9", "10")))


@pytest.mark.parametrize(
    ("rule", "words"),
    [
        (t.Exact(Decimal(10)), "10 times the pro rata fee"),
        (t.PerDay(5, Decimal("1.5")), "for each calendar day"),
        (t.Tiers((t.Tier(Decimal("99.9"), hours_of_fee=Decimal(36)),)), "The fee for 36 hours"),
        (tiers(("99.9", "10"), ("99", "25")), "Below 99% – 25% of the monthly fee"),
        (t.Blocks(30, Decimal(5)), "5 % of the month's fee for each full 30 min in 6 h of downtime"),
        (
            t.Blocks(30, None, Decimal(2), True),
            "in 5 h 16 min 48 s of downtime beyond the 43 min 12 s allowed",
        ),
    ],
)
def test_the_promise_is_that_of_the_terms_and_the_steps_add_up(rule, words):
    found, text = explain(run_november(promise(uptime(credit=rule)), OUTAGE))
    assert words in text
    assert "below 99.9%" in text
    assert "99.5" not in text
    assert (
        sum(Fraction(step.exact) for step in found.steps) == Fraction(found.credit.calculation["exact"]) > 0
    )


def test_a_quarter_is_explained_with_its_plan_and_its_claim_and_no_other_plan():
    plans = {"gold": t.Plan(BY_QUARTER, credits=t.CreditTerms(claim=t.Claim(30))), "secret": t.Plan(None)}
    found, text = explain(run_quarter(promise(plans=plans), OUTAGE, plan="gold"), QUARTER)
    assert (found.measured_ms, found.figures.met, found.terms_used["plan"]) == (2209 * HOUR, False, "gold")
    for words in (
        "The quarter 2026-Q4",
        "10 % of the quarter's fee",
        "claimed by 2027-01-30",
        "have to claim",
    ):
        assert words in text
    assert b"secret" not in encode(explain(run_november(promise(plans=plans), OUTAGE))[0])


def test_a_year_is_explained_with_its_mean_monthly_fee():
    terms = promise(replace(BY_QUARTER, period="year", share_of="month"))
    found, text = explain(run_year(terms, OUTAGE, starts_on="2026-06-01"), "S-1/uptime/2026")
    assert (found.figures.met, found.credit.total) == (False, 30_000)
    for words in (
        "The year 2026",
        "10 % of the year's mean monthly fee",
        "total / 7.00 months in service 3000",
    ):
        assert words in text


@pytest.mark.parametrize(
    ("plan", "words"), [("free", "make no such promise"), ("monthly", "not evaluated for this period")]
)
def test_a_credit_whose_promise_was_taken_away_is_still_explained(plan, words):
    story = run_quarter(
        promise(BY_QUARTER, plans={"free": t.Plan(None), "monthly": t.Plan(uptime())}), OUTAGE
    )
    story.record(changed("2026-10-01", plan=plan))
    found, text = explain(story, QUARTER)
    assert found.credit.total == 0
    assert words in text


def test_what_the_minimum_the_step_and_the_limit_did_is_explained():
    maintenance = t.Maintenance(True, 0, True, t.MaintenanceLimit(1, "month"))
    terms = promise(uptime(min_outage_minutes=5, step_minutes=60, maintenance=maintenance))
    outages = ("2026-11-03 10:00", "2026-11-03 10:04"), ("2026-11-10 06:00", "2026-11-10 12:30")
    found, text = explain(run_november(terms, *outages, before=[announced(*OUTAGE)]))
    assert (found.down_ms, found.forgiven_ms, found.measured_ms) == (5 * HOUR, 34 * MINUTE, 720 * HOUR)
    assert [one.excluded for one in found.maintenance] == [OVER_LIMIT]
    assert "34 min more count as up" in text


def test_an_outage_is_shown_to_its_real_end():
    terms = promise(uptime(step_minutes=60), outage=t.OutageTerms(4, t.Exact()))
    story = run_november(terms, ("2026-11-10 06:00", "2026-11-10 12:30"))
    found, _ = explain(story, *totals(story.emitted))
    assert (found.ends_at, found.down_ms) == (instant("2026-11-10 12:30"), 6 * HOUR)
    assert found.forgiven_ms == 30 * MINUTE


def test_a_preview_expects_the_credit_of_the_open_quarter():
    story = subscribed(promise(BY_QUARTER), "2026-10-01", price="36500.00", term="year")
    story.observe("2026-10-01 00:00", "2026-10-12 00:00")
    correction = corrected("2026-10-10 06:00", "2026-10-10 12:00", "down")
    (change,) = preview_partition(story.projection, [correction], story.now).changes
    assert (change.credit, change.kind, change.month, change.after) == (
        QUARTER,
        "expected",
        "2026-12",
        92_000,
    )


@pytest.mark.parametrize(
    ("within_days", "note"),
    [(0, "to be claimed by 2026-12-01"), (30, "to be claimed by 2026-12-31"), (None, "to be claimed\n")],
)
def test_a_preview_says_which_credits_need_a_claim(within_days, note, capsys):
    story = run_november(promise(credits=t.CreditTerms(claim=t.Claim(within_days))))
    preview = preview_partition(story.projection, [corrected(*OUTAGE, "down")], story.now)
    print_credits(preview)
    text = capsys.readouterr().out
    assert note in text
    assert "+25.00, of which 25.00 only with `garant credit claim`" in text
    assert not preview.credited


def test_a_preview_promises_no_credit_note_for_what_is_forfeited(capsys):
    story = run_november(promise(credits=t.CreditTerms(at_end="forfeited")))
    story.record(cancelled("2026-12-01"))
    preview = preview_partition(story.projection, [corrected(*OUTAGE, "down")], story.now)
    print_credits(preview)
    text = capsys.readouterr().out
    assert "subscription ended, forfeited, but refunded as far as an invoice had room" in text
    assert preview.credited == {"S-1"}
    assert "credit note" not in text
    assert credits_as_json(preview)["credits"][0]["at_end"] == "forfeited"


def test_the_promise_names_a_forfeiture():
    found, _ = explain(run_november(promise(credits=t.CreditTerms(at_end="forfeited")), OUTAGE))
    assert "when your subscription ends is forfeited" in found.promise.plain


def test_what_if_names_the_plan_and_what_its_sums_leave_out(tmp_path):
    terms = promise(plans={"gold": t.Plan(BY_QUARTER, credits=t.CreditTerms(claim=t.Claim(30)))})
    text = what_if(tmp_path, run_november(promise(), OUTAGE), terms, "--plan", "gold").output
    for words in ("25.00 less", "on the plan gold", "quarter that is still open", "as claimed"):
        assert words in text


def test_what_if_counts_a_quarter_in_its_last_month(tmp_path):
    result = what_if(tmp_path, run_quarter(promise(), OUTAGE), promise(BY_QUARTER), "--json")
    assert amounts(result) == [("2026-11", "25.00", "0.00"), ("2026-12", "0.00", "920.00")]


def test_what_if_has_the_dates_of_the_historys_zone(tmp_path):
    auckland = replace(promise(), zone="Pacific/Auckland")
    story = run_quarter(auckland, ("2026-11-30 14:00", "2026-11-30 20:00"))
    result = what_if(tmp_path, story, replace(auckland, uptime=uptime(credit=t.Exact(Decimal(2)))), "--json")
    assert amounts(result) == [("2026-12", "25.00", "50.00")]
    assert "Set zone to Pacific/Auckland" in str(what_if(tmp_path, story, promise()).exception)


def test_what_if_puts_everybody_on_a_plan(tmp_path):
    terms = replace(t.BUILT_IN, plans={"gold": t.Plan(outage=t.OutageTerms(24, t.Exact(Decimal(2))))})
    assert amounts(what_if(tmp_path, month_with_outage(), terms, "--json")) == [("2026-11", "6.58", "6.58")]
    result = what_if(tmp_path, month_with_outage(), terms, "--json", "--plan", "gold")
    assert amounts(result) == [("2026-11", "6.58", "8.22")]
    refused = what_if(tmp_path, month_with_outage(), terms, "--plan", "Gold")
    assert "have no plan Gold; they have gold" in str(refused.exception) + refused.output


@pytest.mark.parametrize("applied", [True, False])
def test_previews_and_comparisons_pay_by_the_built_in_terms_only_if_they_applied(applied):
    story = moved_in(applied)
    *_, (figures, _) = sum_up_partition(JournalInMemory([story.entries]), 0, None, DateRange())
    assert list(figures.values()) == ([Figures(4110, 1)] if applied else [])
    longer = corrected("2026-11-20 00:00", "2026-11-20 20:00", "down")
    preview = preview_partition(story.projection, [longer], instant(story.now))
    client = SimpleNamespace(call=lambda route, **_: route.read({"held": []}))
    (change,) = mark_held(client, preview).changes
    assert (change.difference, change.pays_more, change.held) == (4109, applied, not applied)
