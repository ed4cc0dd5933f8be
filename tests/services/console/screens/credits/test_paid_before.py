"""Credits are marked as paid before Garant, and invoices are exported, in a real browser."""

from playwright.sync_api import expect

from services.billing.credits.holds.imported import mark_imported
from services.billing.credits.holds.store import update_reviews
from services.billing.tables import unconfirmed_credits
from shared.database import write_transaction
from tests.services.billing.kit.basics import credit
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.console.kit.some_services import open_page, others_away
from tests.services.portal.kit.pages import unexplained  # noqa: F401
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import CLAIMABLE, portal_services


def test_staff_mark_the_ticked_credits(browser, start_console, tmp_path, monkeypatch, unexplained):  # noqa: F811
    with portal_services(tmp_path) as services, others_away() as away:
        monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", away["GARANT_SLA_URL"].removeprefix("http://"))
        subscription = CLAIMABLE.partition("/")[0]
        for period, amount in (("2026-07", "11.00"), ("2026-08", "12.00"), ("2026-09", "20000.00")):
            services.billing.book(credit(amount, period=period, subscription=subscription, rule="none"))
        page = open_page(browser, start_console(**away), "/credits")
        page.get_by_role("link", name="Credits from before Garant").click()
        page.get_by_text("List all unpaid credits from before a day").click()
        page.get_by_label("Earned before").fill("2026-12-01")
        page.get_by_role("button", name="Show credits").click()
        expect(page.locator("output")).to_have_text("6 · CHF 20,066.29")
        page.get_by_label("CHF 11.00").uncheck()
        expect(page.locator("output")).to_have_text("5 · CHF 20,055.29")
        for expired in ("CHF 29.03", "CHF 9.68"):
            page.get_by_label(expired).check()
        assert find_accessibility_problems(page) == []
        services.billing.book(
            credit("1.00", total="13.00", revision=2, period="2026-08", subscription=subscription)
        )
        page.get_by_role("button", name="Already paid").click()
        expect(page.get_by_text("13.00 is unpaid by now, not 12.00")).to_be_visible()
        expect(page.get_by_text("Unpaid credits: 2. Total of all: CHF 24.00")).to_be_visible()

        portal = new_portal("A-1", clock=services.clock)
        assert "has been deducted or paid out" in portal.get(f"/credits/{CLAIMABLE}").text
        assert "Paid out" in text_of(portal.get("/statements/2026-11.pdf").content)

        page.goto("/invoices")
        page.get_by_text("Export invoices and credit notes").click()
        page.get_by_label("First day").fill("2026-01-01")
        page.get_by_label("Last day").fill("2025-12-31")
        page.get_by_role("button", name="Download CSV").click()
        expect(page.get_by_text("The last day cannot be before the first.")).to_be_visible()
        assert find_accessibility_problems(page) == []
        page.get_by_label("Last day").fill("2026-12-31")
        with page.expect_download() as download:
            page.get_by_role("button", name="Download CSV").click()
        assert download.value.suggested_filename == "invoices-2026-01-01-to-2026-12-31.csv"
        assert ",invoice,A-1," in download.value.path().read_text()
        page.close()


def test_staff_answer_for_each_imported_credit(browser, start_console, tmp_path, monkeypatch, unexplained):  # noqa: F811
    with portal_services(tmp_path) as services, others_away() as away:
        monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", away["GARANT_SLA_URL"].removeprefix("http://"))
        billing, subscription = services.billing, CLAIMABLE.partition("/")[0]
        amounts = {"2026-06": "11.00", "2026-07": "12.00", "2026-08": "13.00"}
        credits = [
            credit(amounts[one], period=one, subscription=subscription, rule="none") for one in amounts
        ]
        with write_transaction(billing.engine) as connection:
            mark_imported(connection, [one.credit for one in credits], billing.clock())
            connection.execute(unconfirmed_credits.insert().values(credit=credits[2].credit, revision=1))
        for one in credits:
            billing.book(one)
        page = open_page(browser, start_console(**away), "/credits?status=held")
        page.get_by_role("link", name="already paid, or still owed?").click()
        expect(page.locator("output")).to_have_text("3 · CHF 36.00")
        assert find_accessibility_problems(page) == []
        page.get_by_label("CHF 11.00").uncheck()
        page.get_by_role("button", name="Still owed").click()
        expect(page.get_by_text("2 credits released. Still on hold for another reason: 1.")).to_be_visible()
        expect(page.locator("output")).to_have_text("1 · CHF 11.00")
        page.get_by_role("button", name="Already paid").click()
        expect(page.get_by_text("No imported credit is waiting for an answer")).to_be_visible()
        left = billing.open_amounts(subscription)
        assert [left[one.credit] for one in credits] == ["0.00", "12.00", "13.00"]
        with write_transaction(billing.engine) as connection:
            mark_imported(connection, [CLAIMABLE], billing.clock())
            update_reviews(connection, [CLAIMABLE], billing.clock)
        page.goto("/")
        page.wait_for_timeout(1500)
        page.get_by_role("link", name="Unclaimed credits from imported history").click()
        expect(page.locator("output")).to_contain_text("1 · ")
        page.close()
