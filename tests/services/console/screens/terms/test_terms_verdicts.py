"""The console shows what the journal made of terms, and why the status service cannot take new ones."""

from __future__ import annotations

from playwright.sync_api import expect

from garant.errors import Unavailable
from garant.events.codec import encode
from garant.terms import BUILT_IN
from services.status.api import build_api
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.registry.terms.api import terms_routes
from services.status.runtime.event_publisher import EventPublisher
from services.status.settings import DATABASE
from shared.settings import KafkaSettings
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import migrated_database
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.sla.kit.story import published
from tests.services.status.kit.terms import IN_TIME, NOW, TOO_LATE, with_terms
from tests.shared.kit.status_api import StandInSupport


def test_terms_are_listed_by_verdict_and_a_form_says_why_it_was_not_taken(browser, start_console, tmp_path):
    projection = with_terms(IN_TIME, TOO_LATE)
    projection.note_terms(2, encode(published(BUILT_IN, "spring", "2027-04-01")))

    def take_turn(_topic):
        raise Unavailable("Kafka does not answer. Nothing was changed.")

    with migrated_database("sqlite", tmp_path, DATABASE) as engine:
        routes = terms_routes(
            engine,
            projection,
            EventPublisher(KafkaSettings(), lambda: NOW, take_turn),
            StandInSupport(),
            lambda: NOW,
        )
        api = build_api(
            engine, TOKEN, lambda: NOW, lambda: projection.config, AddressRules(), list, list, [routes]
        )
        with serve_api(api, "status"), signed_in(browser, start_console(), "Olga") as page:
            page.goto("/terms")
            expect(page.get_by_role("heading", name="In force")).to_contain_text("1 January 2026")
            expect(page.get_by_role("region", name="Pending validation")).to_contain_text("1 April 2027")
            rejected = page.get_by_role("region", name="Rejected")
            expect(rejected).to_contain_text("These terms apply to some customers only")
            expect(rejected).to_contain_text("recorded on 2026-12-02 cannot take effect on 2026-12-01")
            assert find_accessibility_problems(page) == []
            rejected.get_by_role("link").click()
            expect(page.get_by_role("heading", name="Rejected from 1 December 2026")).to_be_visible()

            page.goto("/terms/new")
            page.get_by_label("Effective date").fill("2099-01-01")
            page.get_by_role("button", name="Review changes").click()
            page.get_by_role("button", name="Publish").click()
            expect(page.locator("#unsent")).to_contain_text("Kafka does not answer. Nothing was changed.")
            page.get_by_role("button", name="Back to form").click()
            expect(page.get_by_label("Effective date")).to_have_value("2099-01-01")
