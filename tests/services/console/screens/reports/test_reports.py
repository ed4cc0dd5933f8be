"""Reports in a real browser, from a running installation. tests/services/audit/figures has what the figures
are."""

from __future__ import annotations

from pathlib import Path

from tests.kit.waiting import eventually
from tests.services.console.kit.running import find_accessibility_problems, signed_in


def test_a_manager_finds_a_customer_reads_its_report_and_downloads_it(browser, address):
    with signed_in(browser, address, "Aude", viewport={"width": 360, "height": 740}) as page:
        eventually(lambda: 'id="customer-demo"' in page.request.get("/reports?to=2099-12&q=demo").text())
        page.goto("/reports")
        page.get_by_role("link", name="Year to date").click()
        page.get_by_role("searchbox", name="Search by name").fill("demo")
        page.wait_for_url("**q=demo")
        page.locator("#credits-CHF summary").click()
        assert find_accessibility_problems(page) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= 360

        page.locator("#customer-demo a").click()
        page.wait_for_url("**account=demo")
        with page.expect_download() as download:
            page.get_by_role("button", name="Download CSV").click()
        assert (
            Path(download.value.path()).read_text("utf-8-sig").startswith("month,provisional,uptime_percent")
        )


def test_a_manager_goes_back_to_before_the_first_entry_and_returns(browser, address):
    with signed_in(browser, address, "Aude", viewport={"width": 360, "height": 740}) as page:
        eventually(lambda: 'id="as-of"' in page.request.get("/reports").text())
        page.goto("/reports")
        page.get_by_label("As of").fill("2020-03-01T09:00")
        page.get_by_role("button", name="Show that time").click()
        page.get_by_text("You are looking at the past").wait_for()
        assert page.get_by_text("No subscriptions in this period").is_visible()
        assert find_accessibility_problems(page) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= 360

        page.get_by_role("link", name="Show today’s report").click()
        page.get_by_role("link", name="Year to date").wait_for()
        assert page.get_by_label("As of").input_value() == ""
