"""A negotiated SLA reaches its customer, and nobody else."""

from datetime import date
from urllib.request import urlopen

import pytest
from playwright.sync_api import expect

from garant.client import BILLING, STATUS, SUPPORT
from garant.events import terms_event
from shared.terms.drafts.preview import request_body
from shared.terms.drafts.shapes import SHAPES
from tests.kit.databases import SetClock
from tests.kit.garant_up import STAFF, empty_environment, running
from tests.kit.waiting import eventually
from tests.services.console.kit.browsing import press, read_emails
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.running import console_address, find_accessibility_problems, signed_in
from tests.shared.kit.status_api import serve_terms

FIRST = request_body(terms_event("first", date(2024, 1, 1), False, SHAPES["plans"], False))


@pytest.fixture
def vendor(tmp_path, clean_environment):
    environment = empty_environment(tmp_path / "home")
    with running(environment, check_pages=True):
        for name, value in environment.items():
            clean_environment.setenv(name, value)
        STATUS.post("/terms", FIRST)
        eventually(lambda: BILLING.get("/plans"))
        for id, account in {"S-1": "acme", "S-2": "acme", "S-3": "birch"}.items():
            sold = {"account": account, "subscription": id, "plan": "enterprise", "starts_on": "2024-01-01"}
            sold |= {
                "deployment": "cloud",
                "targets": [],
                "price": "100.00",
                "term": "year",
                "language": "en",
            }
            BILLING.post("/subscriptions", sold)
            contact = {
                "account": account,
                "name": "",
                "addresses": [f"it@{account}.example"],
                "language": "en",
            }
            SUPPORT.request("PUT", f"/contacts/{account}", contact)
        yield environment


def coming_plans():
    return [[change["plan"] for change in one["coming"]] for one in BILLING.get("/subscriptions")]


def test_one_customer_gets_their_own_terms_and_a_missed_step_is_made_up(vendor, browser):
    with signed_in(browser, console_address(vendor), STAFF) as page:
        page.goto("/customers/acme")
        page.get_by_role("link", name="Custom terms").click()
        expect(page.get_by_label("Uptime commitment")).to_have_value("99.95")
        page.get_by_label("Uptime commitment").fill("99.987")
        page.get_by_label("Credits are given").select_option("within_months")
        page.get_by_label("Calendar months to claim").fill("2")
        page.get_by_label("That time runs from").select_option("outage")
        page.get_by_label("Effective date").fill("2099-01-15")
        assert find_accessibility_problems(page) == []
        press(page, "Review changes")
        expect(page.get_by_role("region", name="2 changes")).to_contain_text("99.9599.987")
        expect(page.get_by_role("region", name="Recipients")).to_contain_text("1 customer whose terms change")
        expect(page.get_by_text("of S-1 change only on")).to_be_visible()
        page.get_by_role("button", name="Publish").click()
        expect(page.get_by_text("Terms published")).to_be_visible()
        assert coming_plans() == [["Custom SLA for acme"], ["Custom SLA for acme"], []]
        eventually(lambda: read_emails("terms") and not SUPPORT.get("/notifications/pending"))
        [email] = read_emails("terms")
        assert "at least 99.987%" in " ".join(email["text"].split())
        with urlopen(f"http://127.0.0.1:{vendor['GARANT_STATUS_PORT']}/en/sla/") as response:
            public = response.read().decode()
        assert not [word for word in ("acme", "99.987", "January 2099") if word in public]

        page.goto("/terms/new?account=acme")
        expect(page.get_by_label("Uptime commitment")).to_have_value("99.987")
        page.get_by_label("Effective date").fill("2098-01-01")
        press(page, "Review changes")
        expect(page.get_by_text("Terms are already published for 15 January 2099")).to_be_visible()

        # This is what a console leaves behind that stops between its two steps.
        terms = STATUS.get("/terms")[0]["terms"]
        terms["plans"]["SLA birch"] = {}
        second = {"version": "2", "effective_on": "2099-01-15", "major": True, "only_affected": True}
        STATUS.post("/terms", second | {"terms": terms, "plan_changes": {"S-3": "SLA birch"}})
        page.goto("/terms")
        expect(page.get_by_text("Subscription S-3 of birch should have the plan")).to_be_visible()
        page.get_by_role("button", name="Assign the plan").click()
        expect(page.get_by_text("Plan assigned.")).to_be_visible()
        expect(page.get_by_text("should have the plan")).to_have_count(0)
        eventually(lambda: read_emails("terms")[1:] and not SUPPORT.get("/notifications/pending"))
        assert sorted("acme" in one["text"] for one in read_emails("terms")) == [False, True]


def test_own_terms_need_standard_terms_and_the_role_that_changes_subscriptions(tmp_path, clean_environment):
    for service in ("BILLING", "SUPPORT", "SLA"):
        clean_environment.setenv(f"GARANT_{service}_URL", "http://127.0.0.1:1")
    with serve_terms(tmp_path):
        console = new_console(tmp_path, SetClock("2026-01-15T12:00:00.000Z"))
        sign_in(console, "olga")
        assert "standard terms first" in console.get("/terms/new?account=acme", follow_redirects=True).text
        STATUS.post("/terms", FIRST)
        form = {"form": form_token(console.get("/terms/new").text)}
        assert "Only billing staff" in console.get("/terms/new?account=acme", follow_redirects=True).text
        assert console.post("/terms/assign", data=form).status_code == 403
