"""Terms are reviewed before they are published, and what is published is what was shown."""

from __future__ import annotations

import json
import re
from datetime import date

from playwright.sync_api import expect

from garant.client import STATUS
from tests.cli.kit.commands import garant
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.shared.kit.status_api import serve_terms


def test_a_vendor_picks_holidays_reviews_and_publishes(browser, start_console, tmp_path):
    with serve_terms(tmp_path) as published, signed_in(browser, start_console(), "Olga") as page:

        def press(name):
            page.get_by_role("button", name=name).click()

        page.goto("/terms/new")
        holidays = page.get_by_label("Holidays", exact=True)
        holidays.fill("1.8.2024 8-10 on call")
        page.get_by_label("Years").fill("2024")
        page.get_by_label("Public holidays for").fill("Genf")
        page.keyboard.press("Enter")
        expect(holidays).to_have_value(
            re.compile(r"^1.8.2024 8-10 on call\n.*2024-09-05  # Genevan Fast", re.S)
        )
        assert "2024-08-01" not in holidays.input_value()

        page.get_by_label("Uptime commitment").fill("99,9 %")
        page.get_by_label("When did your oldest subscription begin?").fill("2024-01-01")
        page.get_by_label("Did the built-in terms apply").select_option("yes")
        press("Review changes")
        changes = page.get_by_role("region", name="10 changes")
        expect(changes.get_by_role("row", name="Uptime commitment")).to_contain_text("99.599.9")
        expect(page.get_by_text("apply retroactively from 1 January 2024")).to_be_visible()
        expect(page.get_by_text("No one is emailed about these terms.")).to_be_visible()
        assert find_accessibility_problems(page) == []
        press("Back to form")
        expect(page.get_by_label("Uptime commitment")).to_have_value("99,9 %")
        expect(page.get_by_label("Who is emailed")).to_have_value("")
        press("Review changes")
        press("Publish")
        expect(page.get_by_text("The last listed holiday is 31 December 2024. Publish new")).to_be_visible()
        [first] = published
        assert (first.effective_on, first.major) == (date(2024, 1, 1), False)
        assert (str(first.terms.uptime.target_percent), len(first.terms.support.holidays)) == ("99.9", 9)

        page.goto("/terms/new")
        page.get_by_label("Effective date").fill("2099-01-01")
        press("Review changes")
        expect(page.get_by_role("heading", name="No changes")).to_be_visible()
        STATUS.post("/terms", json.loads(garant("terms template --effective-on 2099-01-01")))
        press("Publish")
        expect(page.get_by_role("alert")).to_contain_text("Nothing was published")
        expect(page.get_by_text("Yours will replace them.")).to_be_visible()
        assert len(published) == 2
        press("Publish")
        expect(page.get_by_text("Terms published")).to_be_visible()
        assert (published[2].version, published[2].terms) == ("2099-01-01-2", first.terms)


def test_the_first_terms_ask_whether_the_built_in_ones_applied(browser, start_console, tmp_path):
    with serve_terms(tmp_path) as published, signed_in(browser, start_console(), "Olga") as page:
        page.goto("/terms/new?shape=tiers")
        page.get_by_label("When did your oldest subscription begin?").fill("2099-01-01")
        question = page.get_by_label("Did the built-in terms apply")
        page.get_by_role("button", name="Review changes").click()
        expect(question).to_have_attribute("aria-invalid", "true")
        question.select_option("no")
        page.get_by_role("button", name="Review changes").click()
        expect(page.get_by_text("Nothing is promised before")).to_be_visible()
        page.get_by_role("button", name="Publish").click()
        expect(page.get_by_text("Terms published")).to_be_visible()
        expect(page.get_by_role("main")).not_to_contain_text("99.5")
        assert [one.built_in_applied for one in published] == [False]
        page.goto("/terms/new")
        expect(page.get_by_label("Uptime commitment")).to_have_value("99.9")
        expect(question).to_have_count(0)
