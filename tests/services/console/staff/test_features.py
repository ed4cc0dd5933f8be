"""The rule for what screens show: a feature that the terms or the setup call for, or that has data."""

from unittest.mock import Mock

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace
from playwright.sync_api import expect

from garant.client import BILLING, STATUS, SUPPORT
from garant.client.features import LIST_FEATURES
from garant.client.status.terms import LIST_TERMS
from garant.client.support.setup import SKIP_SETUP_STEP
from garant.terms import BUILT_IN, Claim, CreditTerms, FirstResponseTerms, Plan
from services.billing.api import build_api
from services.console.lookups.features import KnownFeatures
from services.support.installation.setup.features import read_features
from services.support.settings import SupportSettings
from shared.database import read_transaction, wall_clock
from shared.profile.features import list_features
from shared.terms.drafts.preview import terms_in
from tests.cli.kit.commands import TOKEN, garant
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import DEFAULT_RULES, Billing
from tests.services.console.kit.browsing import press
from tests.services.console.kit.running import signed_in
from tests.services.console.kit.some_services import databases  # noqa: F401

UPTIME_ONLY = replace(BUILT_IN, support=None, quota=None)
CLOUD_TIMES = BUILT_IN.support.first_response.cloud
CLOUD_SUPPORT = replace(BUILT_IN.support, first_response=FirstResponseTerms(CLOUD_TIMES, CLOUD_TIMES))
START = "subscription start S-1 --account A-1 --price 1200 --starts-on 2026-01-01 --target shop"
START += " --allow-unknown-targets"


@pytest.fixture
def engines(request):
    return request.getfixturevalue("databases")


def used():
    return " ".join(sorted({*BILLING.call(LIST_FEATURES), *SUPPORT.call(LIST_FEATURES)}))


@pytest.mark.parametrize(
    ("terms", "features"),
    [
        (BUILT_IN, "on_premises quotas tickets uptime"),
        (UPTIME_ONLY, "uptime"),
        (replace(UPTIME_ONLY, credits=CreditTerms(claim=Claim(None))), "claims uptime"),
        (replace(UPTIME_ONLY, plans={"Gold": Plan(support=CLOUD_SUPPORT)}), "plans tickets uptime"),
        (replace(BUILT_IN, uptime=None, outage=None, support=None), "quotas tickets"),
    ],
)
def test_any_plan_of_the_terms_calls_for_a_feature(terms, features):
    assert list_features([terms]) == features.split()


def test_defaults_count_once_a_customer_depends_on_them(engines):
    assert used() == "invoicing uptime"
    garant(START)
    assert used() == "invoices invoicing on_premises quotas tickets uptime"


def test_built_in_terms_count_while_staff_choose_to_keep_them(engines):
    SUPPORT.call(SKIP_SETUP_STEP, "terms")
    assert used() == "invoicing on_premises quotas tickets uptime"
    for engine in engines:
        store_terms(engine, UPTIME_ONLY)
    assert used() == "invoicing uptime"


def test_what_has_data_is_in_use_whatever_terms_and_setup_say(engines):
    for engine in engines:
        store_terms(engine, UPTIME_ONLY)
    garant("seller issuer other")
    garant(START)
    assert used() == "uptime"
    garant("subscription change S-1 2026-02-01 --deployment on-premises")
    assert used() == "on_premises uptime"
    SUPPORT.post("/tickets", {"account": "A-1", "severity": "limited", "subject": "Help"})
    assert used() == "on_premises tickets uptime"


def test_invoices_stay_in_sight_when_another_system_takes_over(engines):
    store_terms(engines[0], UPTIME_ONLY)
    garant(START)
    assert Billing(engines[0], wall_clock).issue("2026-01-01")
    assert used() == "invoices invoicing uptime"
    garant("seller issuer other")
    assert used() == "invoices uptime"


@pytest.mark.parametrize("way", [{"lmtp_listen_port": 2424}, {"portal_tickets": True}])
def test_a_way_to_open_tickets_counts_with_the_vendors_own_address(engines, way):
    with read_transaction(engines[1]) as connection:
        assert read_features(connection, SupportSettings(**way)) == []
        assert read_features(connection, SupportSettings(address="help@acme.example")) == []
        assert read_features(connection, SupportSettings(address="help@acme.example", **way)) == ["tickets"]


def test_the_last_answer_stays_while_a_service_is_away(engines, monkeypatch):
    known = KnownFeatures(BILLING)
    assert known.read(0) == ["invoicing", "uptime"]
    with monkeypatch.context() as patch:
        patch.setenv("GARANT_BILLING_URL", "http://127.0.0.1:1")
        assert (known.read(1), KnownFeatures(BILLING).read(1)) == (["invoicing", "uptime"], None)
    garant(START)
    assert "tickets" not in known.read(2)
    assert "tickets" in known.read(20_000)


@pytest.mark.slow
@pytest.mark.parametrize("has_own_times", [False, True])
def test_response_times_apply_to_all_customers_unless_staff_ask_for_two_columns(
    engines, browser, start_console, has_own_times
):
    with signed_in(browser, start_console(), "Olga") as page:
        page.goto("/terms/new")
        expect(page.locator("#severity-words")).to_be_hidden()
        page.check("[type=checkbox][name=has-support]")
        expect(page.locator("#severity-words")).to_be_visible()
        assert "premises" not in page.inner_text("main")
        times = page.locator(".allowances input")
        times.nth(0).fill("1")
        if has_own_times:
            page.get_by_role("checkbox", name="host the product themselves").check()
            times.nth(1).fill("3")
        page.get_by_label("When did your oldest subscription begin?").fill("2026-01-01")
        for button in ("Review new terms", "Back to form", "Review new terms", "Publish"):
            press(page, button)
        expect(page.get_by_text("Terms published")).to_be_visible()
        assert ("On-premises" in page.inner_text("main")) == has_own_times
    table = terms_in(STATUS.call(LIST_TERMS)[0]).support.first_response
    assert (table.cloud.down, table.on_premises.down) == ("1h", "3h" if has_own_times else "1h")
    assert (table.cloud != table.on_premises) == has_own_times


@pytest.mark.slow
def test_the_menu_follows_a_form_that_changes_the_features(engines, browser, start_console):
    garant(START)
    with signed_in(browser, start_console(), "Bruno") as page:
        page.goto("/system/seller")
        entry = page.locator("#menu li [href='/credits'] span")
        expect(entry).to_have_text("Credits and invoices")
        page.select_option("[name=issuer]", "other")
        page.get_by_role("button", name="Save choice").click()
        expect(entry).to_have_text("Credits")


def test_billing_names_its_connector_so_that_staff_record_no_deduction_beside_it(engines):
    api = TestClient(build_api(engines[0], DEFAULT_RULES, TOKEN, wall_clock, list, list, Mock()))
    assert "connector" in api.get("/features", headers={"Authorization": f"Bearer {TOKEN}"}).json()
    assert "connector" not in used()
