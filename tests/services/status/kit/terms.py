"""Terms on the status page, and the journal's verdicts on them."""

from __future__ import annotations

from decimal import Decimal

from msgspec.structs import replace

from garant.events import Source
from garant.events.codec import encode, encode_entry
from garant.terms import BUILT_IN, BUILT_IN_UPTIME, Tier, Tiers
from services.status.page.history.projection import PageProjection
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES
from tests.services.sla.kit.story import instant, published, state, terms_with
from tests.services.status.kit.projected_page import SILENT_AFTER, page_config

NOW = instant("2026-12-20 12:00")
FIRST = published(terms_with(target_percent="99"), "first", "2026-01-01")
DECEMBER = published(terms_with(target_percent="99.9"), "december", "2026-12-01")
IN_TIME, TOO_LATE = "2026-12-01 23:59", "2026-12-02 00:00"


def new_projection(state=None):
    return PageProjection(page_config({"shop": ("app",)}), NOW, SILENT_AFTER, state)


def with_terms(*recorded):
    """A page whose journal has a partition for each time at which it has recorded DECEMBER; None: not yet."""
    projection = new_projection()
    projection.apply(UPTIME_CHANGES, 0, 0, encode(state("2026-12-20 11:00", "up")))
    for offset, event in enumerate((FIRST, DECEMBER)):
        projection.note_terms(offset, encode(event))
    for partition, at in enumerate(recorded):
        for offset, (event, when) in enumerate(((FIRST, "2026-11-01 00:00"), (DECEMBER, at))):
            if when is not None:
                entry = encode_entry(instant(when), encode(event), Source(TERMS_EVENTS.name, 0, offset))
                projection.note_entry(partition, 10 + offset, entry)
    projection.accept_terms(projection.judged_terms(len(recorded)))
    return projection


def by_requests(**uptime):
    credit = Tiers((Tier(Decimal("99.5"), percent_of_fee=Decimal(10)),))
    return replace(
        BUILT_IN, outage=None, uptime=replace(BUILT_IN_UPTIME, measure="requests", credit=credit, **uptime)
    )
