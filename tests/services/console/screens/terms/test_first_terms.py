"""A vendor's first terms begin with its oldest subscription, and are reviewed as customers will see them."""

from __future__ import annotations

import json
from datetime import date
from importlib.metadata import version
from types import SimpleNamespace

import pytest
from fastapi import FastAPI
from fastapi.responses import PlainTextResponse
from playwright.sync_api import expect
from prometheus_client import CollectorRegistry, generate_latest

from garant.client import SLA, STATUS, SUPPORT, RequestRefused
from services.billing.api import build_api
from services.console.screens.terms.first_terms import drop_upgrade_warning
from services.support.api import build_api as build_support_api
from services.support.settings import SupportSettings
from shared.database import wall_clock
from shared.runtime.metrics import register_process_metrics
from shared.terms.drafts.findings import Finding
from shared.terms.drafts.shapes import SHAPES
from tests.cli.kit.commands import TOKEN, garant, serve_api
from tests.services.billing.kit.basics import RULES, billing_database
from tests.services.console.kit.browsing import press
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.support.kit.basics import support_database
from tests.shared.kit.status_api import serve_terms

VERSION = version("garant")
OLDEST = "When did your oldest subscription begin?"
BUILT_IN_APPLIED = "Did the built-in terms apply"


@pytest.fixture
def published(tmp_path, clean_environment):
    """The published terms of an installation whose billing has no subscription yet."""
    with (
        billing_database("sqlite", tmp_path) as billing,
        serve_api(build_api(billing, RULES, TOKEN, wall_clock, list, list), "billing"),
        support_database("sqlite", tmp_path) as support,
        serve_api(build_support_api(support, SupportSettings(), TOKEN, wall_clock, list, list), "support"),
        serve_terms(tmp_path) as published,
    ):
        yield published


def serve_sla(metrics):
    api = FastAPI()
    api.get("/metrics")(lambda: PlainTextResponse(metrics))
    return serve_api(api, "sla")


def start_subscription(name, day):
    garant(
        f"subscription start {name} --account A-1 --price 100 --starts-on {day} --target shop",
        "--allow-unknown-targets",
    )


def test_a_new_vendor_answers_one_question_and_sees_its_page(published, browser, start_console):
    register_process_metrics(registry := CollectorRegistry(), "sla")
    with serve_sla(generate_latest(registry)), signed_in(browser, start_console(), "Olga") as page:
        page.goto("/terms")
        expect(page.get_by_text("Nobody has chosen these built-in terms yet")).to_be_visible()
        page.get_by_role("link", name="New terms").click()
        expect(page.get_by_label("If a subscription has several targets")).to_be_visible()
        expect(page.get_by_label(BUILT_IN_APPLIED)).to_have_count(0)
        press(page, "Review new terms")
        expect(page.get_by_label(OLDEST)).to_have_attribute("aria-invalid", "true")
        page.get_by_label(OLDEST).fill("2024-03-15")
        press(page, "Review new terms")

        expect(page.frame_locator("iframe").locator(".lead")).to_contain_text("99.9")
        expect(page.get_by_text("nothing is promised before 15 March 2024")).to_be_visible()
        expect(page.locator(".note")).to_have_count(0)
        expect(page.get_by_role("heading", name="changes")).to_have_count(0)
        assert find_accessibility_problems(page) == []
        press(page, "Publish")
        expect(page.get_by_text("Terms published")).to_be_visible()
        expect(page.get_by_text("Nobody has chosen")).to_have_count(0)
        expect(page.get_by_role("heading", name="Past")).to_have_count(0)
    [event] = published
    assert (event.effective_on, event.built_in_applied, event.major) == (date(2024, 3, 15), False, False)
    assert event.terms == SHAPES["simple"]


def test_today_leads_to_the_built_in_terms_and_first_terms_remember_that_they_were_kept(
    published, browser, start_console
):
    start_subscription("S-1", "2025-11-17")
    with signed_in(browser, start_console(), "Olga") as page:
        page.goto("/today")
        page.get_by_role("link", name="Choose your terms").click()
        expect(page.get_by_text("Nobody has chosen")).to_be_visible()
        assert find_accessibility_problems(page) == []
        page.get_by_role("button", name="Keep built-in terms").click()
        expect(page.get_by_text("You haven’t published terms yet")).to_be_visible()
        page.goto("/today")
        expect(page.locator("#step-terms")).to_have_count(0)
        page.goto("/terms/new")
        expect(page.get_by_label(BUILT_IN_APPLIED)).to_have_value("yes")
        page.get_by_label(OLDEST).fill("2026-01-01")
        press(page, "Review changes")
        press(page, "Publish")
        expect(page.get_by_text("Terms published")).to_be_visible()
    assert [one.built_in_applied for one in published] == [True]


def test_only_those_who_may_publish_terms_may_keep_the_built_in_ones(published, tmp_path):
    sign_in(console := new_console(tmp_path, wall_clock), "anna")
    assert "Keep built-in terms" not in console.get("/terms").text
    form = {"form": form_token(console.get("/today").text)}
    assert console.post("/terms/keep", data=form).status_code == 403
    assert console.post("/today/steps/terms/skip", data=form).headers["location"] == "/terms"
    assert SUPPORT.get("/setup")["skipped"] == []


def test_each_plan_has_a_page(published, browser, start_console):
    with signed_in(browser, start_console(), "Olga") as page:
        page.goto("/terms/new?shape=plans")
        page.get_by_label(OLDEST).fill("2024-03-15")
        press(page, "Review new terms")
        page.get_by_label("Plan", exact=True).select_option("enterprise")
        expect(page.frame_locator("iframe").locator(".lead")).to_contain_text("99.95")
        press(page, "Publish")
        expect(page.get_by_text("Terms published")).to_be_visible()


def test_subscriptions_bring_back_the_question_even_during_the_review(published, browser, start_console):
    with signed_in(browser, start_console(), "Olga") as page:
        page.goto("/terms/new")
        page.get_by_label(OLDEST).fill("2026-01-01")
        press(page, "Review new terms")
        start_subscription("S-1", "2026-02-01")
        start_subscription("S-2", "2025-11-17")
        press(page, "Publish")
        expect(page.get_by_label(BUILT_IN_APPLIED)).to_have_attribute("aria-invalid", "true")
        page.get_by_label(BUILT_IN_APPLIED).select_option("no")
        press(page, "Review changes")
        expect(page.get_by_text("start these terms on 17 November 2025 or earlier")).to_be_visible()
        expect(page.get_by_role("heading", name="changes")).to_have_count(0)
        page.evaluate("sessionStorage.clear(); localStorage.clear()")
        page.goto("/terms/new")
        expect(page.get_by_label(OLDEST)).to_have_value("2025-11-17")
        expect(page.get_by_label(BUILT_IN_APPLIED)).to_have_count(0)
    assert published == []


def test_the_preview_refuses_a_plan_that_the_terms_do_not_have(published):
    draft = json.loads(garant("terms template simple"))
    with pytest.raises(RequestRefused, match="no plan gold"):
        STATUS.request("POST", "/previews/terms", draft, query={"language": "en", "plan": "gold"})


@pytest.mark.parametrize(
    ("running", "waiting", "is_warned"), [(VERSION, 0, False), (VERSION, 1, True), ("0.6.0", 0, True)]
)
def test_terms_of_a_new_form_warn_only_during_an_upgrade(clean_environment, running, waiting, is_warned):
    build = f'garant_build_info{{component="sla",version="{running}"}} 1'
    warnings = [Finding("needs_upgrade", ())]
    with serve_sla(f"{build}\ngarant_sla_waiting_for_other_rules {waiting}\n"):
        assert drop_upgrade_warning(SimpleNamespace(sla=SLA), warnings) == (warnings if is_warned else [])
