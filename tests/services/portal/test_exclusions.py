"""Portal and statement alone tell a customer why excluded downtime has earned nothing."""

import pytest

from garant.time import HOUR
from tests.services.audit.kit.exclusions import CAUSE, excluded
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.portal.kit import portal_services
from tests.services.portal.kit.pages import words
from tests.services.portal.kit.portal import new_portal
from tests.services.sla.kit.other_terms import publish
from tests.services.sla.kit.story import Story, observed, started, state, terms_with


def with_exclusions():
    """For S-1 alone, all of October, most of an outage in November, and the ongoing outage are excluded."""
    story = Story().at("2026-10-01 00:00")
    story.record(publish(terms_with(excluded=True)))
    story.record(*(started(f"S-{n}", f"A-{n}", starts_on="2026-10-01") for n in (1, 2)))
    story.record(state(story.now, "down"), excluded(story.now, "2026-11-10 18:00", "S-1"))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-10 08:00", "2026-11-10 20:00"))
    story.at(portal_services.NOW).record(state(story.now - 5 * HOUR, "down"), observed(story.now))
    story.record(excluded(story.now - 5 * HOUR, story.now + HOUR, "S-1", id="X-2"))
    return story


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(portal_services, "write_story", with_exclusions)
        with portal_services.portal_services(tmp_path_factory.mktemp("portal")) as running:
            yield running


def page_and_statement(services, account, month):
    portal = new_portal(account, clock=services.clock)
    page, pdf = (
        portal.get(path).raise_for_status() for path in (f"/months/{month}", f"/statements/{month}.pdf")
    )
    return words(page.text), text_of(pdf.content)


@pytest.mark.parametrize(
    ("month", "sentences"),
    [
        ("2026-10", ["October 2026 earns a credit of CHF 0.00."]),
        ("2026-11", ["12 h", "Excluded: 10 h", "of CHF 0.00. Without exclusions it would be CHF 3.29."]),
        (
            "2026-12",
            ["Excluded: 5 h", "will earn a credit of CHF 0.00. Without exclusions it would be CHF 3.29"],
        ),
    ],
)
def test_the_customer_reads_outage_cause_and_cost_and_another_customer_nothing(services, month, sentences):
    for text in page_and_statement(services, "A-1", month):
        assert [one for one in (f"Cause: {CAUSE}", *sentences) if one not in text] == [], text
        assert [
            one for one in ("olga", "maintenance", "not measured", "no data") if one in text.lower()
        ] == []
    for text in page_and_statement(services, "A-2", month):
        assert [one for one in ("provider", "excluded", "exclusion") if one in text.lower()] == []
