"""A page under terms that promise an uptime."""

from datetime import date

from msgspec.structs import replace

from garant.events.terms import terms_event
from garant.terms import BUILT_IN, BUILT_IN_UPTIME
from garant.time import MINUTE
from tests.services.sla.kit.story import instant, observed, state
from tests.services.status.kit.projected_page import ProjectedPage

NOW = "2026-11-20 12:00"
COMPONENT = "en/components/shop/index.html"


def promising(**uptime):
    return replace(BUILT_IN, uptime=replace(BUILT_IN_UPTIME, **uptime))


def outage(start, minutes):
    return state(start, "down"), state(instant(start) + minutes * MINUTE, "up")


def page_under(terms, *events, since="2026-07-01 00:00", until=NOW):
    page = ProjectedPage({"shop": ("app",)}, until)
    first = terms_event("t", date(2020, 1, 1), False, terms)
    return page.record(first, state(since, "up"), *events, observed(until))
