"""Staff record claims and see write-offs, in a real browser. Billing is the only service that runs."""

from playwright.sync_api import expect

from services.billing.api import build_api
from services.billing.credits.claims.store import list_claims
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import CREDIT, RULES, Billing, billing_database, credit
from tests.services.billing.kit.write_offs import end_with, write_off
from tests.services.console.kit.running import find_accessibility_problems, follow_main_action
from tests.services.console.kit.some_services import open_page, others_away

TIER = {
    **{"rule": "tiers", "exact": "300", "fee": "3000", "percent_of_fee": "10"},
    "uptime_without_longer_cuts_percent": "99.000",
}


def test_claims_are_recorded_and_a_write_off_is_paid_out(browser, start_console, tmp_path):
    with billing_database("sqlite", tmp_path) as engine, others_away() as away:
        nowhere = away["GARANT_SLA_URL"].removeprefix("http://")
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        with serve_api(build_api(engine, RULES, TOKEN, billing.clock, list, list), "billing"):
            page = open_page(browser, start_console(GARANT_KAFKA_BOOTSTRAP=nowhere, **away), "/credits")
            views = page.get_by_role("navigation", name="Views").get_by_role("link")
            expect(views).to_have_text(["All", "On hold", "Open", "Deducted"])

            end_with(billing, "30.00")
            write_off(billing)
            billing.book(credit("120.00", period="2025-Q3", rule="none", claim={"until": "2026-01-15"}))
            billing.book(credit("8.00", period="2025-06", rule="none", claim={"until": "2025-07-30"}))
            page.goto("/credits?status=claimable")
            expect(page.get_by_text("Claim by 15 Jan 2026")).to_be_visible()
            page.get_by_text("Record a claim before").click()
            page.get_by_label("Subscription", exact=True).fill("S-1")
            page.get_by_label("Period (2027-06").fill("2025-q4")
            page.get_by_label("The customer asked on").fill("2025-12-20")
            page.get_by_role("button", name="Record claim").click()
            expect(page.get_by_text("Claim recorded.")).to_be_visible()

            page.get_by_role("link", name="Uptime in Q3 2025").click()
            page.get_by_label("The customer asked on").fill("2026-01-14")
            page.get_by_label("Reference, such as").fill("<b>T-7</b>")
            page.get_by_role("button", name="Record claim").click()
            expect(
                page.get_by_text("Claimed on 14 Jan 2026 · <b>T-7</b> (deadline: 15 Jan 2026)")
            ).to_be_visible()

            page.goto("/credits/S-1/uptime/2025-06")
            follow_main_action(page, "Record claim")
            page.get_by_label("The customer asked on").fill("2025-07-31")
            page.get_by_role("button", name="Record claim").click()
            expect(page.get_by_text("Give a reason to accept the claim anyway.")).to_be_visible()
            assert find_accessibility_problems(page) == []
            page.get_by_label("Reason for accepting").fill("a good customer")
            page.get_by_role("button", name="Record claim").click()
            expect(page.get_by_text("a good customer")).to_be_visible()
            claims = billing.read(list_claims, "S-1")
            assert [one.credit[-7:] for one in claims] == ["2025-Q4", "2025-Q3", "2025-06"]

            page.goto(f"/credits/{CREDIT}")
            expect(page.get_by_text("30.00 written off because the subscription ended")).to_be_visible()
            follow_main_action(page, "Settle manually")
            expect(page.get_by_label("Reference (such as")).to_be_focused()
            page.get_by_label("Reference (such as").fill("goodwill")
            page.get_by_role("button", name="Record settlement").click()
            expect(page.get_by_text("Write-off of CHF 30.00 reversed")).to_be_visible()

            billing.book(credit("-30.00", total="0.00", revision=2, rule="none"))
            billing.book(credit("300.00", period="2025-03", **TIER))
            billing.book(credit("9.00", period="2025-04", rule="none"))
            billing.book(credit("-9.00", total="0.00", revision=2, period="2025-04", rule="none"))
            page.goto("/credits")
            expect(page.get_by_text("Withdrawn")).to_have_count(1)
            for period, words in (
                ("2025-11", "less than you have already received"),
                ("2025-04", "credit has been withdrawn"),
                ("2025-03", "CHF 3,000.00 × 10%"),
            ):
                page.goto(f"/credits/S-1/uptime/{period}")
                page.get_by_role("button", name="Create link").click()
                link = page.get_by_role("link", name="/credits/shared/").inner_text()
                page.goto(link[link.index("/credits/shared/") :])
                expect(page.get_by_text(words)).to_be_visible()
            page.close()
