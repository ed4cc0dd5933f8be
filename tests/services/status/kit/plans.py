"""Subscriptions that use a plan."""

from msgspec.structs import replace

from garant.events import Source
from garant.events.codec import encode, encode_entry
from services.status.page.history.plans_in_use import KnownSubscriptions, note_subscription
from tests.services.sla.kit.story import started
from tests.services.status.kit.events import NOW

GOLD = replace(started(), plan="gold")


def entry(event, offset):
    return encode_entry(NOW, encode(event), Source("subscription.events", 0, offset))


def journal_of(*events):
    known = KnownSubscriptions()
    for offset, event in enumerate(events):
        note_subscription(known, 0, offset, entry(event, offset))
    return known
