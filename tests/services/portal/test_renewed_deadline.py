"""The portal names only the deadline that applies to a credit that a withdrawn exclusion has granted."""

from datetime import date

import pytest

from garant.events.codec import encode
from garant.terms import Claim, CreditTerms
from services.billing.credits.ledger import ReceivedCredit, book_credits
from tests.services.audit.kit.exclusions import excluded, withdrawn
from tests.services.console.kit.credits import explained_page
from tests.services.portal.kit import portal_services
from tests.services.portal.kit.pages import words
from tests.services.portal.kit.portal import new_portal
from tests.services.sla.kit.other_terms import promise, run_november
from tests.services.sla.kit.story import granted

OUTAGE = ("2026-11-10 00:00", "2026-11-10 05:00")


@pytest.mark.slow
def test_the_explanation_does_not_count_the_time_from_the_outage(topics, tmp_path):
    terms = promise(credits=CreditTerms(claim=Claim(10, None, "outage")))
    story = run_november(terms, OUTAGE, before=[excluded(*OUTAGE)])
    (credit,) = granted(story.at(portal_services.NOW).record(withdrawn(portal_services.NOW)))
    portal_services.publish_story(topics, story)
    story.emitted.remove(credit)
    with portal_services.portal_services(tmp_path, story=story) as services:
        billing, until = services.billing, date(2026, 12, 25)
        received = ReceivedCredit(credit, encode(credit), "", renewal=until)
        book_credits(billing.engine, [received], billing.clock, billing.limits)
        page = words(explained_page(new_portal("A-1", clock=services.clock), f"/credits/{credit.credit}"))
        assert ("25 Dec 2026" in page, "runs from" in page, "20 Nov" in page) == (True, False, False), page
