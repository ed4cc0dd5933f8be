"""Terms of every shape are written, reviewed and shown in a real browser."""

from __future__ import annotations

from datetime import date
from decimal import Decimal
from random import Random
from string import Formatter

import msgspec
import pytest
from msgspec.structs import replace
from playwright.sync_api import expect

from garant.choices import LANGUAGES
from garant.client import STATUS
from garant.events import TermsPublishedV2
from garant.terms import (
    BUILT_IN,
    Allowances,
    Claim,
    Exact,
    FirstResponseTerms,
    LateCredit,
    MaintenanceLimit,
    PerDay,
    Plan,
    RepeatedMisses,
    Termination,
    Tier,
    Tiers,
    Week,
)
from services.console.rendering import read_locale
from services.console.screens.terms.findings import describe_warnings, group_warnings
from services.console.screens.terms.wording import describe_value, find_label
from shared.terms.drafts.findings import CONTRADICTIONS, TRAPS
from shared.terms.drafts.preview import compare_terms
from shared.terms.drafts.shapes import SHAPES
from shared.terms.drafts.traps import find_traps
from tests.kit.plans import with_plans
from tests.services.console.kit.browsing import press
from tests.services.console.kit.random_terms import random_terms
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.status.kit.plans import GOLD, journal_of
from tests.shared.kit.status_api import serve_terms


def test_a_vendor_starts_from_a_shape_and_writes_plans(browser, start_console, tmp_path):
    with serve_terms(tmp_path) as published, signed_in(browser, start_console(), "Olga") as page:
        page.goto("/terms/new")
        page.get_by_role("button", name="SaaS").click()
        expect(page.get_by_label("Longer than (hours)")).to_be_hidden()
        expect(page.get_by_label("Multiplier").first).to_be_hidden()
        page.get_by_label("Time zone", exact=True).fill("tokyo")
        page.get_by_label("When did your oldest subscription begin?").fill("2024-01-01")
        page.get_by_label("Did the built-in terms apply").select_option("yes")
        page.get_by_role("checkbox", name="Long outages").check()
        page.get_by_text("Plans", exact=True).click()
        page.get_by_label("Name of a new plan").fill("<free>")
        page.keyboard.press("Enter")
        expect(page.get_by_role("heading", name="Plan ‘<free>’")).to_be_focused()
        page.get_by_role("combobox", name="Uptime", exact=True).select_option("not promised")
        press(page, "Back to base terms")
        expect(page.get_by_role("button", name="<free>")).to_be_focused()

        press(page, "Review changes")  # leads to the plan that is wrong
        expect(page.locator("#has-uptime-error")).to_contain_text("this plan can’t credit long outages")
        expect(page.locator("#field-zone-error")).to_contain_text("Did you mean Asia/Tokyo?")
        page.get_by_role("combobox", name="Long outages").select_option("not promised")
        page.get_by_role("combobox", name="Support", exact=True).select_option("different")
        page.get_by_role("textbox", name="Down, Cloud").fill("30")
        page.locator("[name=cloud-down-unit]").select_option("minutes")
        page.locator("#more-support summary").click()
        page.get_by_role("checkbox", name="Down").check()
        page.get_by_label("Plan name").fill("free")
        assert find_accessibility_problems(page) == []
        page.get_by_label("Time zone", exact=True).fill("Asia/Tokyo")
        press(page, "Review changes")
        expect(page.get_by_text("but one a minute longer only")).to_be_visible()
        changes = page.locator("[aria-labelledby=changes]")
        expect(changes.get_by_role("row", name="Down, Cloud").last).to_contain_text("30 min")
        press(page, "Publish")

        expect(page.get_by_text("Time zone: Asia/Tokyo")).to_be_visible()
        page.locator("summary", has_text="Uptime: not promised").click()
        expect(page.get_by_role("row", name="Down 24/7")).to_contain_text("30 min")
        assert find_accessibility_problems(page) == []
        [event] = published
        free = event.terms.plans["free"]
        assert isinstance(event, TermsPublishedV2)
        assert event.terms == replace(
            SHAPES["tiers"],
            zone="Asia/Tokyo",
            outage=BUILT_IN.outage,
            plans={"free": Plan(None, None, free.support)},
        )
        assert (free.support.first_response.cloud.down, free.support.always_open) == ("30m", ("down",))
        page.goto("/terms/new")
        expect(page.get_by_text("Time zone: Asia/Tokyo")).to_be_visible()
        expect(page.get_by_role("link", name="SaaS")).to_have_count(0)


def test_a_vendor_adds_rare_promises_and_its_plan_follows_the_base(browser, start_console, tmp_path):
    with serve_terms(tmp_path) as published, signed_in(browser, start_console(), "Olga") as page:
        page.goto("/terms/new?shape=plans")
        page.get_by_label("When did your oldest subscription begin?").fill("2099-01-01")
        page.get_by_label("Did the built-in terms apply").select_option("yes")
        page.get_by_role("textbox", name="Monday").fill("9-18")
        page.get_by_label("Holidays", exact=True).fill("\n".join(f"2099-01-0{n}" for n in range(1, 8)))
        for name in ("cloud-down", "cloud-serious", "on-premises-down", "on-premises-serious"):
            page.locator(f"[name={name}]").fill("0")
        page.locator("[name=cloud-limited-unit]").select_option("no deadline")
        page.locator("#more-support summary").click()
        expect(page.locator("[name=late_fee]")).to_be_hidden()
        page.get_by_role("checkbox", name="Credit for late responses").check()
        page.locator("[name=late_fee]").fill("2")
        press(page, "Add a cap")
        page.locator("[name=cap_fee-2]").fill("100")
        press(page, "enterprise")
        expect(page.locator("#has-caps-error")).to_be_visible()
        page.locator("[name=cap_per-2]").select_option("per billing period")
        press(page, "enterprise")
        expect(page.get_by_label("Holidays: same as base terms")).to_be_checked()
        expect(page.get_by_text("Monday 09:00–18:00; Tuesday to Friday 08:00–17:00")).to_be_visible()
        press(page, "Review changes")
        changes = page.locator("[aria-labelledby=changes]")
        expect(changes.get_by_text("Base terms and plan ‘enterprise’ · Holidays")).to_be_visible()
        expect(changes.get_by_role("row", name="Monday")).to_have_count(1)
        expect(page.get_by_text("3 similar warnings")).to_be_visible()
        expect(changes.get_by_text("3 January 2099")).to_be_hidden()
        press(page, "Publish")
        page.goto(f"/terms/versions/{published[0].version}")
        for fact in (
            "2% of the fee for each late response",
            "100% of the fee per billing period",
            "no deadline",
        ):
            expect(page.get_by_text(fact)).to_be_visible()
        assert len(published[0].terms.for_plan("enterprise").support.holidays) == 7


def test_every_field_comes_back_from_the_browser_as_it_was_published(browser, start_console, tmp_path):
    tiers = [Tier(Decimal(f"9{n}.50"), hours_of_fee=Decimal("1.125")) for n in range(5)]
    limited = replace(
        BUILT_IN.uptime.maintenance, excluded=True, counts_as_up=True, limit=MaintenanceLimit(0, "year")
    )
    uptime = replace(
        BUILT_IN.uptime, maintenance=limited, period="quarter", min_outage_minutes=5, step_minutes=2
    )
    own = {
        "uptime": replace(uptime, credit=Tiers((*tiers, Tier(Decimal(50), Decimal(100))))),
        "outage": replace(BUILT_IN.outage, credit=Exact(Decimal(3))),
        "support": replace(
            SHAPES["plans"].plans["enterprise"].support,
            zone="UTC",
            always_open=("serious", "down"),
            holidays=(date(2099, 1, 2), date(2099, 1, 1)),
        ),
        "credits": replace(BUILT_IN.credits, fee="twelfth", claim=Claim(0), at_end="forfeited"),
    }
    own["support"] = replace(
        own["support"],
        resolution=FirstResponseTerms(*[Allowances("8h", "16h", "nbd", None)] * 2),
        late_credit=LateCredit(hours_of_fee=Decimal(24), after=RepeatedMisses(3, 30)),
    )
    own["quota"] = replace(BUILT_IN.quota, per_hour={"EUR": Decimal(1_100), "CHF": Decimal(900)})
    per_day = replace(
        uptime,
        credit=PerDay(5, percent_of_fee=Decimal(10), even_if_met=True),
        maintenance=replace(limited, windows=Week(sun=(("02:00", "04:00"),))),
        termination=(Termination(2, 3), Termination(1, 1, Decimal(95))),
    )
    plans = {'all "of" <it>': Plan(**own), "days": Plan(per_day, quota=None)}
    terms = replace(BUILT_IN, **own, plans=plans | {f"plan {n}": Plan(quota=None) for n in range(98)})
    with serve_terms(tmp_path) as published, signed_in(browser, start_console(), "Olga") as page:
        draft = {"version": "a&b", "effective_on": "2098-01-01", "major": False}
        STATUS.post("/terms", draft | {"terms": msgspec.to_builtins(terms)})
        page.goto("/terms/versions/a&b")
        page.get_by_role("link", name="Start from these terms").click()
        page.get_by_label("Effective date").fill("2099-01-01")
        page.set_viewport_size({"width": 360, "height": 740})
        unit = page.locator("[name=resolution-cloud-moderate-unit]")
        shown = unit.evaluate("select => select.offsetWidth")
        assert shown >= unit.evaluate("select => (select.style.minWidth = 'max-content', select.offsetWidth)")
        for name in plans:
            press(page, name)
            press(page, "Back to base terms")
        for name in ("Review changes", "Back to form", "Review changes", "Publish"):
            press(page, name)
        expect(page.get_by_text("Terms published")).to_be_visible()
        assert msgspec.json.encode(published[1].terms) == msgspec.json.encode(terms)


def test_subscriptions_keep_their_zone_and_plan_and_the_form_needs_no_script(
    browser, start_console, tmp_path
):
    with (
        serve_terms(tmp_path, journal_of(GOLD)) as published,
        signed_in(browser, start_console(), "Olga", java_script_enabled=False) as page,
    ):
        page.goto("/terms/new")
        expect(page.get_by_text("Time zone: Europe/Zurich")).to_be_visible()
        first = {"version": "1", "effective_on": "2024-01-01", "major": False, "built_in_applied": True}
        STATUS.post("/terms", first | {"terms": msgspec.to_builtins(with_plans("gold", "silver"))})
        page.goto("/terms/new?like=2023-02-02")
        press(page, "Review changes")
        expect(page.locator("#plans").get_by_role("alert")).to_contain_text(
            "Keep the plans that subscriptions"
        )

        page.goto("/terms/new")
        press(page, "gold")
        expect(page.get_by_text("so it can’t be renamed or removed")).to_be_visible()
        expect(page.get_by_role("button", name="Remove plan")).to_have_count(0)
        for name in ("Back to base terms", "silver", "Remove plan"):
            press(page, name)
        page.get_by_label("Credit if breached").select_option("by tier of uptime")
        press(page, "Add a tier")
        for name, typed in {"below-2": "99", "fee-2": "10", "below-5": "99,0", "fee-5": "20"}.items():
            page.locator(f"[name={name}]").fill(typed)
        press(page, "Review changes")
        expect(page.locator("#below-5-error")).to_contain_text("An earlier tier is also below 99%")
        page.locator("[name=below-5]").fill("95")
        press(page, "Review changes")
        press(page, "Publish")
        terms = published[1].terms
        assert (list(terms.plans), [one.below_percent for one in terms.uptime.credit.tiers]) == (
            ["gold"],
            [99, 95],
        )


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_change_and_warning_has_words(language):
    locale, random = read_locale(language, "terms"), Random(language)
    for _ in range(15):
        old, new = random_terms(random), random_terms(random)
        for row in compare_terms(old, new)[0]:
            assert find_label(row.path, locale)[1]
            assert describe_value(row.path, row.new, locale)
        assert all(describe_warnings(find_traps(new), locale))


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_finding_is_translated_with_values_that_it_has(language):
    def names(text):
        return {name for _, name, _, _ in Formatter().parse(text) if name}

    texts = read_locale(language, "terms").translations
    for code, english in (CONTRADICTIONS | TRAPS).items():
        if code not in ("tier_with_both_amounts", "tier_without_amount"):  # a row of the form has one amount
            assert names(texts[f"finding_{code}"]) <= names(english), code


def test_a_warning_stands_once_with_all_the_plans_that_it_is_about():
    uptime = replace(BUILT_IN.uptime, target_percent=Decimal(0))
    terms = replace(BUILT_IN, uptime=uptime, plans=dict.fromkeys("ab", Plan(uptime, quota=None)))
    [[warning]] = group_warnings(find_traps(terms), read_locale("en", "terms"))
    assert warning.startswith("Base terms and plans ‘a’, ‘b’ · Uptime commitment (%): ")
