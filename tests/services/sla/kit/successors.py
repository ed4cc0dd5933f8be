"""A subscription whose quota passes to its successor."""

from __future__ import annotations

from msgspec.structs import replace

from garant import events
from tests.services.sla.kit.story import cancelled
from tests.services.sla.kit.support_story import answered, logged, opened, subscribed

BEFORE, CHANGE, AFTER = "2026-12-04 23:59", "2026-12-05", "2026-12-05 00:00"
MARKER = events.RulesCorrected()


def working(*, marked=True):
    """S-1 has a ticket with 10 minutes of work before the day of the change. It is now some days later."""
    story = subscribed().at("2026-11-20 09:00")
    story.record(*[MARKER] * marked, opened("2026-11-20 09:00"), answered("2026-11-20 09:00"))
    story.at("2026-12-10 09:00").record(logged(10, BEFORE, "before"))
    return story


def superseded(old="S-1", new="S-2", day=CHANGE):
    return replace(cancelled(day, old), successor=new)


def used(story):
    """The minutes that were last published for each subscription that uses any."""
    years = {
        (one.subscription, one.year_starts_on): one.used_minutes
        for one in story.emitted
        if isinstance(one, events.QuotaOpened | events.QuotaUsed)
    }
    return {name: minutes for (name, _), minutes in years.items() if minutes}
