"""A claim from the portal is approved, paid out and reopened in the console, in a real browser."""

from msgspec.structs import replace
from playwright.sync_api import expect

from services.billing.settings import BillingSettings
from tests.services.billing.kit.basics import credit
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.billing.kit.seller import rules_with_seller
from tests.services.console.kit.console import form_token
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.console.kit.some_services import open_page, others_away
from tests.services.portal.kit.pages import unexplained  # noqa: F401
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import CLAIMABLE, portal_services

PAGE, STATEMENT = f"/credits/{CLAIMABLE}", "/statements/2026-11.pdf"


def test_the_customer_follows_each_step(browser, start_console, tmp_path, monkeypatch, unexplained):  # noqa: F811
    monkeypatch.setenv("GARANT_BILLING_REVIEW_CLAIMS", "true")
    assert BillingSettings().limits.review_claims
    rules = replace(rules_with_seller(tmp_path), review_claims=BillingSettings().rules.review_claims)
    monkeypatch.setattr("tests.services.portal.kit.portal_services.rules_with_seller", lambda _: rules)
    with portal_services(tmp_path) as services, others_away() as away:
        monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", away["GARANT_SLA_URL"].removeprefix("http://"))
        portal = new_portal("A-1", clock=services.clock)
        portal.post(f"{PAGE}/claim", data={"form": form_token(portal.get("/credits").text)})
        assert "received your claim, and it awaits approval" in portal.get(PAGE).text
        assert "Claim awaits approval" in portal.get("/credits").text
        assert "Claim received, awaiting approval" in text_of(portal.get(STATEMENT).content)

        for period in ("2026-08", "2026-09"):
            services.billing.book(credit("20000.00", period=period, rule="none"))
        page = open_page(browser, start_console(**away), "/")
        expect(page.get_by_text("Claim awaits approval")).to_be_visible()
        page.goto("/credits?status=held")
        expect(page.get_by_text("Release these 2 credits (without the waiting claims)")).to_be_visible()
        page.goto(PAGE)
        page.get_by_label("Reason for release").fill("an internal note")
        page.get_by_role("button", name="Release CHF 30.00").click()
        expect(page.get_by_text("Credit released.")).to_be_visible()

        services.billing.settle(CLAIMABLE, "30.00")
        page.goto(PAGE)
        page.locator("#undo-settlement summary").click()
        expect(page.get_by_label("you owe CHF 30.00 again")).to_be_checked()
        page.get_by_role("button", name="Undo settlement").click()
        expect(page.locator("#field-undo_reason-error")).to_be_visible()
        assert find_accessibility_problems(page) == []
        page.get_by_label("Reason for undoing").fill("<b>Returned</b>")
        page.get_by_role("button", name="Undo settlement").click()
        expect(page.get_by_text("Settlement of CHF 30.00 undone")).to_have_count(1)
        text = portal.get(PAGE).text
        assert "undone: &lt;b&gt;Returned" in text
        assert "will be deducted" in text
        assert "internal note" not in text
        assert "paid out" not in text_of(portal.get(STATEMENT).content).lower()
