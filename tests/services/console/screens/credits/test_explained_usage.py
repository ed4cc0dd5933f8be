"""The pages that explain a credit show its usage fee, its deciding target and the start of its deadline."""

from urllib.parse import urlsplit

import pytest

from garant.client import BILLING
from services.console.screens.credits.customer_page import link_address
from tests.services.audit.kit.excluded_outage import UPTIME
from tests.services.audit.kit.explanations import capped_story
from tests.services.console.kit.console import new_console
from tests.services.console.kit.credits import explained_page
from tests.services.portal.kit import portal_services
from tests.services.portal.kit.pages import words
from tests.services.portal.kit.portal import new_portal

SHOWN = (
    "(CHF 3,650.00 / 365 days + CHF 3,000.00 of usage / 30 days) × 12 h",
    "Usage: CHF 3,000.00 × 30 / 30 days",
    "CHF 3,300.00 × 1",
    "The time to claim runs from 25 Nov 2026",
    "The time to claim was extended.",
    "Recalculated with a new usage fee.",
    "Lowering of the usage fee for November 2026",
)


@pytest.mark.slow
def test_the_sum_adds_up_with_usage_and_a_shared_link_names_no_target(topics, tmp_path, monkeypatch):
    story = capped_story()
    monkeypatch.setattr(portal_services, "write_story", lambda: story)
    portal_services.publish_story(topics, story)
    with portal_services.portal_services(tmp_path) as services:
        portal, console = new_portal("A-1", clock=services.clock), new_console(tmp_path, services.clock)
        link = link_address(console.app.state.console, BILLING.put(f"/credits/{UPTIME}/link", {})["number"])
        for client, path, sentence in (
            (portal, f"/credits/{UPTIME}", ", which did worst."),
            (console, urlsplit(link).path, "the one that did worst."),
        ):
            page = words(explained_page(client, path))
            assert [one for one in (sentence, *SHOWN) if one not in page] == [], page
