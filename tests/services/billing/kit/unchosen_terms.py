"""A vendor who has not chosen the built-in terms, and the credits that wait for the choice."""

from __future__ import annotations

from datetime import date

import pytest

from garant.client import SUPPORT
from garant.client.support.setup import KEEP_TERMS
from garant.events import terms_event
from garant.terms import BUILT_IN
from services.billing.credits.holds.store import review_built_in_credits
from services.billing.credits.holds.terms_choice import TermsChoice, keep_terms_if_paid
from services.support.api import build_api
from services.support.settings import SupportSettings
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.chosen_terms import forget_choice
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.missed_months import consume
from tests.services.billing.kit.statements import OUTAGE
from tests.services.sla.kit.story import close_month, november
from tests.services.support.kit.basics import support_database

NOVEMBER, DECEMBER = date(2026, 11, 1), date(2026, 12, 1)


def answer(billing, applied=False, effective_on=DECEMBER, terms=BUILT_IN):
    store_terms(billing.engine, terms, "own", effective_on, built_in_applied=applied)
    review_built_in_credits(billing.engine, billing.clock)
    return terms_event("own", effective_on, False, terms, applied)


def miss_november(billing):
    story = november(OUTAGE)
    close_month(story)
    consume(billing, story.emitted)
    return story


PAID = [(1, "3.29", "3.29")]


@pytest.fixture
def choice(billing, tmp_path, clean_environment):
    """Billing's side of the choice, with a support service in which nobody has chosen."""
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    with (
        support_database("sqlite", tmp_path) as support,
        serve_api(build_api(support, SupportSettings(), TOKEN, billing.clock, list, list), "support"),
    ):
        yield TermsChoice(billing.engine, PeerClient(SUPPORT.url, lambda: TOKEN, ""), billing.clock)


def start(billing, choice, credits_only=False):
    keep_terms_if_paid(billing.engine, credits_only=credits_only)
    choice.start()
    choice.copy()


def start_unchosen(billing, choice):
    forget_choice(billing.engine)
    start(billing, choice)
    miss_november(billing)


def keep(choice):
    SUPPORT.call(KEEP_TERMS)
    choice.copy()
