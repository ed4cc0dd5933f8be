"""A history on Kafka in which a better plan would earn a credit."""

import asyncio
from datetime import date

from garant.events import TargetObserved, TargetStateChanged
from garant.events.terms import terms_event
from garant.time import parse_instant
from shared.kafka.publish import publish_events
from tests.services.billing.kit.basics import started

STATES = {"2025-10-01T00:00:00Z": "up", "2025-11-10T00:00:00Z": "down", "2025-11-10T02:00:00Z": "up"}


def publish_short_outage(kafka, terms):
    """S-1 is down for two hours in November 2025: within 99.5 %, but not within 99.9 %."""
    events = [terms_event("1", date(2020, 1, 1), False, terms), started()]
    for at, state in STATES.items():
        events.append(TargetStateChanged("T-1", parse_instant(at), state, parse_instant(at), ()))
    events.append(TargetObserved("T-1", parse_instant("2025-12-31T00:00:00Z")))
    asyncio.run(publish_events(kafka, events, "/garant/test"))
