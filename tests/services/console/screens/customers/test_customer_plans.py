"""A customer's plan, and quarters, in the console."""

import asyncio
import re
from datetime import date

import pytest
from msgspec.structs import replace

from garant.client import BILLING
from garant.events.sla import QuarterFigures
from services.audit.previews.credit_preview import preview_credits
from services.billing.credits.holds.store import store_closed_months
from services.billing.subscriptions.store import record_event
from shared.clock import wall_clock
from shared.kafka.publish import publish_events
from tests.cli.kit.commands import garant
from tests.kit.plans import NO_UPTIME, QUARTERLY, with_plans
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import month_closed, started
from tests.services.billing.kit.short_outage import publish_short_outage
from tests.services.console.kit.plans import CHANGE, NEW, billing, console, send
from tests.services.sla.kit.story import changed

__all__ = ["billing", "console"]

NAME = "<b>Gold & Co"


def plan_on(day):
    return BILLING.get("/subscriptions/S-1", on=day)["plan"]


def test_plans_are_not_mentioned_where_the_terms_have_none(billing, console):
    billing.start()
    for path in (NEW, CHANGE, "/customers/A-1", "/customers/subscriptions/import/template"):
        page = console.get(path)
        assert (page.status_code, re.search(r"\b[Pp]lan\b", page.text)) == (200, None), path


@pytest.mark.slow
def test_a_plan_is_chosen_changed_and_given_up(billing, console):
    store_terms(billing.engine, with_plans(NAME, "silver"), effective_on=date(2025, 6, 1))
    assert console.get("/customers/subscriptions/import/template").text.strip().endswith(";plan;product")
    new = {"account": "A-1", "subscription": "S-1", "currency": "CHF", "term": "year", "language": "en"}
    new |= {"plan": NAME, "picked": ""}
    assert "have this plan on that date" in send(console, NEW, **new, starts_on="2025-05-31").text
    send(console, NEW, **new, starts_on="2025-06-01")
    assert (
        "have this plan"
        not in send(console, CHANGE, effective_on="2026-02-01", plan="silver", picked="").text
    )
    assert "have this plan" in send(console, CHANGE, effective_on="2026-03-01", plan="tin", picked="").text
    send(console, CHANGE, effective_on="2026-03-01", plan="", picked="")
    send(console, CHANGE, effective_on="2026-04-01", plan=NAME, price="1300.00", picked="")
    assert [plan_on(f"2026-0{month}-01") for month in (1, 2, 3, 4)] == [NAME, "silver", None, None]
    page = console.get("/customers/A-1").text
    assert ("&lt;b&gt;Gold &amp; Co" in page, NAME in page) == (True, False)
    assert "Plan: silver" in page
    assert "Base terms" in page


def test_the_credits_of_a_backdated_plan_are_previewed_without_changing_it(billing, topics, console):
    store_terms(billing.engine, with_plans("gold"))
    billing.start()
    publish_short_outage(topics, with_plans("gold"))
    page = send(console, CHANGE, effective_on="2025-11-01", plan="gold", preview="credits").text
    assert all(text in page for text in ('id="credit-preview"', "3.29", '<option value="gold" selected>'))
    assert "have this plan" in send(console, CHANGE, effective_on="2025-11-01", plan="tin", preview="1").text
    backdated = {"effective_on": "2025-11-01", "plan": "gold"}
    amount = re.search('name="plan_confirmed" value="(CHF.3.29)"', send(console, CHANGE, **backdated).text)[1]
    assert plan_on("2025-11-01") is None
    send(console, CHANGE, **backdated, plan_confirmed=amount)
    assert plan_on("2025-11-01") == "gold"


def test_a_promise_that_begins_after_the_change_is_confirmed_first(billing, console):
    store_terms(billing.engine, with_plans("gold", quarterly=QUARTERLY))
    record_event(billing.engine, replace(started(), plan="quarterly"), billing.clock)
    change = {"effective_on": "2026-02-01", "plan": "gold"}
    page = send(console, CHANGE, **change).text
    day = re.search('name="promise_from_confirmed" value="(1.Apr.*?2026)"', page)[1]
    assert (f"only on {day}, because" in page, plan_on("2026-02-01")) == (True, "quarterly")
    send(console, CHANGE, **change, promise_from_confirmed=day)
    assert plan_on("2026-02-01") == "gold"


def test_a_correction_of_the_past_does_not_backdate_today_s_price(billing, console):
    billing.start()
    billing.change_price("2026-01-01", "1300.00")
    past = f"{CHANGE}?on=2025-11-03"
    assert all(text in console.get(past).text for text in ('value="1200.00"', f'action="{past}"'))
    send(console, past, effective_on="2025-11-03", picked="")
    then = BILLING.get("/subscriptions/S-1", on="2025-11-03")
    assert (then["price"], then["targets"]) == ("1200.00", [])


def test_a_credit_that_rests_on_an_unknown_target_leads_to_its_correction(billing, topics, console):
    billing.start()
    publish_short_outage(topics, with_plans())
    typo = changed("2025-11-03", targets=("T-1", "<shpo>"))
    preview = preview_credits(topics, [typo], wall_clock())
    (credit,) = preview.revisions
    assert [one.credit for one in preview.due_to_gaps] == [credit.credit]
    billing.book(credit)
    asyncio.run(publish_events(topics, [typo], "/garant/test"))
    assert "Gaps in monitoring" in console.get("/credits?status=held").text
    page = console.get(f"/credits/{credit.credit}/gaps").text
    for text in ("&lt;shpo&gt;", "No such target", "for 28 days", f"{CHANGE}?on=2025-11-03"):
        assert text in " ".join(page.split())
    assert 'value="2025-11-03"' in console.get(f"{CHANGE}?on=2025-11-03").text
    assert "unmeasured" in garant("credit", "held")


@pytest.mark.parametrize("plan", ["none", None])
def test_nothing_is_promised_or_missed_without_a_promise_of_uptime(billing, console, plan):
    terms = with_plans(none=NO_UPTIME)
    store_terms(billing.engine, terms if plan else terms.for_plan("none"))
    record_event(billing.engine, replace(started(), plan=plan), billing.clock)
    store_closed_months(billing.engine, [month_closed("2025-11")], "sla.credits/0", -1)
    page = console.get("/customers/A-1").text
    assert ("Not monitored" in page, "SLA:" in page) == (False, False)


def test_an_unknown_plan_is_flagged_and_survives_another_change(billing, console):
    record_event(billing.engine, replace(started(), plan="old"), billing.clock, is_published=True)
    assert "so the base terms apply" in console.get("/customers/A-1").text
    assert '<option value="old" selected>' in console.get(CHANGE).text
    send(console, CHANGE, effective_on="2026-02-01", plan="old", price="1300.00")
    later = BILLING.get("/subscriptions/S-1", on="2026-02-01")
    assert (later["plan"], later["price"]) == ("old", "1300.00")


@pytest.mark.parametrize("length", ["quarter", "year"])
def test_a_longer_period_has_the_verdict_and_its_months_only_their_figures(billing, console, length):
    plan = replace(QUARTERLY, uptime=replace(QUARTERLY.uptime, period=length))
    store_terms(billing.engine, with_plans(big=plan))
    record_event(billing.engine, replace(started(), plan="big"), billing.clock)
    months = [replace(month_closed(f"2025-{month}"), met=None) for month in (10, 11, 12)]
    months[2] = replace(months[2], **{length: QuarterFigures(10**9, 0, 0, 10**7, "99.000", False)})
    store_closed_months(billing.engine, months, "sla.credits/0", -1)
    page = console.get("/customers/A-1").text
    assert re.findall(r'<li class="(up|down|grey|unjudged)"', page) == ["unjudged"] * 3 + ["down"]
    assert all(text in page for text in (f"per {length}", f"{length.title()}ly uptime", "99.000"))


def test_support_hours_that_come_from_another_currency_need_a_confirmation(billing, console):
    new = {"account": "A-1", "subscription": "S-1", "currency": "JPY", "term": "year", "language": "en"}
    new |= {"price": "1234567", "picked": "", "starts_on": "2026-01-01"}
    assert "would include 1234 support hours" in send(console, NEW, **new).text
    assert BILLING.get("/subscriptions") == []
    send(console, NEW, **new, quota_confirmed="1234")
    change = {"price": "2000000", "picked": "", "effective_on": "2026-01-10"}
    assert "Yes, include 2000 support hours" in send(console, CHANGE, **change).text
    assert BILLING.get("/subscriptions/S-1")["price"] == "1234567.00"
    send(console, CHANGE, **change, quota_confirmed="2000")
    assert BILLING.get("/subscriptions/S-1")["price"] == "2000000.00"
