"""The roll-forward in a real browser. tests/services/audit/figures has what the figures are."""

from __future__ import annotations

from pathlib import Path

from tests.services.billing.kit.basics import credit
from tests.services.console.kit.roll_forward import it  # noqa: F401
from tests.services.console.kit.running import find_accessibility_problems


def test_a_controller_opens_the_rows_of_a_figure_and_downloads_them(browser, start_console, it):  # noqa: F811
    it.billing.book(credit("12345.60", subscription="S-2", account="A-2", currency="EUR", period="2026-11"))
    with browser.new_context(base_url=start_console(), viewport={"width": 360, "height": 740}) as context:
        page = context.new_page()
        page.goto("/")
        page.get_by_role("button", name="Aude").click()
        page.wait_for_url("**/today")
        page.goto("/reports/roll-forward?from=2026-11-01&to=2026-12-31")
        page.locator("#figure-paid_out a").first.click()
        page.wait_for_url("**figure=paid_out**")
        assert find_accessibility_problems(page) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= 360
        with page.expect_download() as download:
            page.get_by_role("button", name="Download CSV").click()
        (_, line) = Path(download.value.path()).read_text("utf-8-sig").splitlines()
        assert ",S-1/uptime/2026-10,,CHF,-50.00,2026-11-01," in line
