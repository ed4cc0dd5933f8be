"""The pages that explain a credit show its exclusions, and tell customers of no author or other customer."""

from urllib.parse import urlsplit

import pytest

from garant.client import BILLING
from services.console.screens.credits.customer_page import link_address
from tests.services.audit.kit.excluded_outage import CREDIT, OUTAGE, UPTIME, after_close
from tests.services.audit.kit.exclusions import CAUSE, excluded
from tests.services.console.kit.console import new_console
from tests.services.console.kit.credits import explained_page
from tests.services.portal.kit import portal_services
from tests.services.portal.kit.pages import words
from tests.services.portal.kit.portal import new_portal


@pytest.mark.slow
def test_portal_and_shared_link_explain_the_credit_that_is_lost_and_the_one_that_is_left(
    topics, tmp_path, monkeypatch
):
    story = after_close(
        excluded(*OUTAGE, "secret-2", id="X-0", cause="secret"),
        excluded("2026-11-10 10:00", OUTAGE[1], "S-1", "secret-2"),
    )
    monkeypatch.setattr(portal_services, "write_story", lambda: story)
    portal_services.publish_story(topics, story)
    with portal_services.portal_services(tmp_path) as services:
        portal, console = new_portal("A-1", clock=services.clock), new_console(tmp_path, services.clock)
        link = link_address(console.app.state.console, BILLING.put(f"/credits/{CREDIT}/link", {})["number"])
        for client, path, sentence in (
            (portal, f"/credits/{UPTIME}", "Excluded 1 day 16 h"),
            (portal, f"/credits/{CREDIT}", "because an exclusion was made"),
            (console, urlsplit(link).path, "Recalculated after an exclusion of downtime."),
        ):
            page = explained_page(client, path)
            shown = "Total downtime: 2 days 2 h", "excluded: 1 day 16 h", CAUSE, "3.29 instead of CHF 9.86"
            assert [one for one in (sentence, *shown) if one not in words(page)] == [], words(page)
            assert [one for one in ("olga", "secret", "<our>", "maintenance") if one in page.lower()] == []
