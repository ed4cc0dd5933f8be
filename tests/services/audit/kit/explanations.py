"""Explains the credits of a story, as values and as a page."""

from __future__ import annotations

import io
import json
from decimal import Decimal
from functools import partial
from unittest.mock import MagicMock, patch

from markupsafe import Markup
from msgspec.structs import replace
from rich.console import Console

from cli.audit.explanation_page import print_explanation
from garant.client.billing.credits import GET_CREDIT
from garant.client.status.explanations import GET_EXPLANATION
from garant.events import UsageCharged, terms_event
from garant.events.codec import decode_entry_with_event, encode
from garant.money import parse_amount
from garant.terms import BUILT_IN, Cap, Claim, CreditTerms, Exact, Tier, Tiers
from garant.time import HOUR, format_instant
from services.audit.explanations.api import _hide_staff_details
from shared.pages.context import PageContext
from shared.pages.credits.explanation import add_explanation
from shared.pages.renderer import Renderer, render_page
from tests.services.audit.kit.example_journal import explanation
from tests.services.sla.kit.story import Story, corrected, instant, observed, started, state

OUTAGE = "2026-11-10 06:00", "2026-11-10 12:00"
MONTH, QUARTER = "S-1/uptime/2026-11", "S-1/uptime/2026-Q4"

_RENDERER = Renderer()


def explain(story, credit=MONTH):
    entries = map(decode_entry_with_event, story.entries)
    found = explanation([(format_instant(one.recorded_at), one.event) for one in entries], credit)
    print_explanation(Console(file=(out := io.StringIO()), width=300), found, [])
    assert found.replay_agrees
    received = GET_EXPLANATION.read({"explanation": json.loads(encode(found))}).explanation
    assert (encode(received), received.terms) == (encode(found), found.terms), "a client reads it differently"
    return found, " ".join(out.getvalue().split())


def page_of(found, language="en", is_signed_in=True):
    """The text of the explanation in the portal, or behind a link."""
    request = MagicMock(
        renderer=_RENDERER,
        locale=_RENDERER.read_locale(language, "credits"),
        zone=found.zone,
        now=0,
        is_signed_in=is_signed_in,
    )
    request.name_credit = partial(PageContext.name_credit, request)
    shown = {"explanation": _hide_staff_details(found), "step": 1, "is_done": True, "problem": ""}
    answer = GET_EXPLANATION.read(json.loads(encode(shown)))
    booked = {"credit": found.credit.credit, "event": json.loads(encode(found.credit))}
    booked |= {"entries": [], "granted": "1.00"}
    with patch("shared.pages.credits.explanation._fetch_explanation", return_value=answer):
        values = add_explanation(request, GET_CREDIT.read(booked)) | {"person": None}
    return Markup(render_page("credits/explanation.html", request, values).replace("<", " <")).striptags()  # noqa: S704


API, APP = ("2026-11-10 08:00", "2026-11-10 20:00"), ("2026-11-20 08:00", "2026-11-20 14:00")
TENTH = Tiers((Tier(Decimal("99.5"), percent_of_fee=Decimal(10)),))
FROM_OUTAGE = Claim(30, runs_from="outage")
LATER_OUTAGE = corrected("2026-11-25 08:00", "2026-11-25 09:00", "down", target="api")


def usage(amount, at="2026-12-02 00:00", subscription="S-1", account="A-1"):
    return UsageCharged(account, subscription, "2026-11", parse_amount(amount), instant(at))


def two_products(*events, credit=TENTH, price="0.00", plans=None, until="2026-12-02 00:00", **rules):
    """In November, "api" is down for 12 hours and "app" for 6. The `events` follow an hour apart."""
    uptime = replace(BUILT_IN.uptime, targets="worst", credit=credit)
    terms = replace(BUILT_IN, uptime=uptime, outage=None, credits=CreditTerms(**rules), plans=plans or {})
    story, start = Story().at("2026-11-01 00:00"), started(targets=("app", "api"), price=price)
    story.record(terms_event("t", start.starts_on, False, terms), start, started("secret-2", "A-2"))
    story.record(state(story.now, "up"), state(story.now, "up", "api"))
    for target, (down, up) in ("api", API), ("app", APP):
        story.at(up).record(state(down, "down", target), state(up, "up", target))
    story.at(min(until, "2026-12-01 00:00")).record(observed(story.now), observed(story.now, "api"))
    story.pass_time(until)
    for event in events:
        story.at(story.now + HOUR).record(event)
    return story


def capped_story():
    caps = (Cap("period", percent_of_fee=Decimal(1)),)
    events = usage("6000"), usage("3000"), LATER_OUTAGE
    return two_products(*events, credit=Exact(), price="3650.00", claim=FROM_OUTAGE, caps=caps)
