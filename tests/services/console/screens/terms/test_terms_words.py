"""A vendor writes its own words in the editor, in a real browser."""

from __future__ import annotations

from datetime import date

import pytest
from playwright.sync_api import expect

from garant.client import STATUS
from garant.client.support.profile import GET_PROFILE
from garant.events import terms_event
from garant.terms import ALL_WORDS_MOST
from services.console.screens.terms.word_fields import list_word_inputs
from shared.terms.drafts.preview import request_body
from shared.terms.drafts.shapes import SHAPES
from tests.kit.own_words import EXCLUSIONS, URL, clause, with_words
from tests.services.console.kit.browsing import press
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.shared.kit.status_api import serve_terms


def publish(terms):
    STATUS.post("/terms", request_body(terms_event("1", date(2024, 1, 1), False, terms)))


def test_the_form_has_the_vendors_languages_and_any_other_that_has_a_text():
    profile = GET_PROFILE.read({"language": "fr", "languages": "de,fr"})
    fields = {"clauses.0.text.it": "Forza maggiore", "clauses.0.text.en": ""}
    assert list_word_inputs(fields, profile)["word_languages"] == ["fr", "de", "it"]


def test_typed_words_outlast_a_template_and_a_plan(browser, start_console, tmp_path):
    with serve_terms(tmp_path) as published, signed_in(browser, start_console(), "Olga") as page:
        page.goto("/terms/new")
        page.get_by_label("When did your oldest subscription begin?").fill("2024-01-01")
        page.get_by_label("Did the built-in terms apply").select_option("no")
        press(page, "Review changes")
        expect(page.get_by_text("The page has no exclusions")).to_be_visible()
        press(page, "Back to form")
        page.get_by_text("Clauses, such as exclusions").click()
        press(page, "Add a clause")
        second = page.get_by_role("group", name="Clause 2")
        second.get_by_label("Text (English)").fill(EXCLUSIONS)
        page.get_by_label("Address of the legally binding text").fill("fjord.example")
        for template in ("Several plans", "Quarterly uptime", "Several plans"):
            press(page, template)
        press(page, "enterprise")
        expect(second.get_by_label("Title (English)")).to_have_attribute("aria-invalid", "true")
        expect(page.get_by_text("Copy the address from your browser")).to_be_visible()
        second.get_by_label("Title (English)").fill("Exclusions")
        page.get_by_label("Address of the legally binding text").fill(URL)
        assert find_accessibility_problems(page) == []
        press(page, "starter")
        press(page, "Remove plan")
        press(page, "enterprise")
        press(page, "Review changes")
        expect(page.get_by_role("region", name="Sentences that Garant adds")).to_contain_text(
            "could not measure"
        )
        expect(page.get_by_text("The page has no exclusions")).to_have_count(0)
        assert find_accessibility_problems(page) == []
        press(page, "Publish")
        expected = with_words(published[0].terms, clauses=[clause(EXCLUSIONS, "Exclusions")], severities={})
        assert (published[0].terms, [*expected.plans]) == (expected, ["enterprise"])
        expect(page.get_by_role("region", name="Your own words")).to_contain_text("force majeure: <b>x</b>")


def test_only_the_words_that_were_changed_are_changes(browser, start_console, tmp_path):
    with serve_terms(tmp_path), signed_in(browser, start_console(), "Olga") as page:
        publish(with_words(SHAPES["plans"]))
        page.goto("/terms/new")
        press(page, "Review changes")
        expect(page.get_by_role("heading", name="No changes")).to_be_visible()
        expect(page.get_by_text("Clause 2 · Title: This has no text in the language ‘en’")).to_be_visible()
        press(page, "Back to form")
        page.get_by_label("Address of the legally binding text").fill("")
        press(page, "Review changes")
        expect(page.get_by_role("region", name="1 change")).to_contain_text(URL)


@pytest.mark.slow
def test_the_largest_words_pass_the_form_and_one_more_character_does_not(browser, start_console, tmp_path):
    clauses = [clause("🔥" * (ALL_WORDS_MOST // 30 - 1), "🔥")] * 30
    with serve_terms(tmp_path) as published, signed_in(browser, start_console(), "Olga") as page:
        publish(with_words(SHAPES["plans"], clauses=clauses, severities={}))
        page.goto("/terms/new")
        page.get_by_label("Title (Deutsch)").first.fill("x")
        press(page, "Review changes")
        expect(page.get_by_role("alert")).to_contain_text("at most 60000 characters")
        page.get_by_label("Title (Deutsch)").first.fill("")
        press(page, "Review changes")
        with page.expect_response("**/terms/page") as preview:
            page.get_by_label("Plan", exact=True).select_option("starter")
        assert preview.value.ok
        press(page, "Publish")
        assert published[1].terms == published[0].terms
