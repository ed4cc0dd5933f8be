"""Stories with events that arrive late, and the effects that are found."""

from decimal import Decimal

from msgspec.structs import replace

from garant.events.terms import terms_event
from garant.money import format_amount
from garant.terms import BUILT_IN_UPTIME, Exact, Plan
from garant.time import HOUR
from services.sla.late_facts.facts import Facts
from services.sla.late_facts.finder import find_late_facts
from shared.kafka.blocking_reader import Record
from tests.services.sla.kit.story import Story, close_month, observed, started, state, terms_with

OUTAGE = ("2026-11-10 08:00", "2026-11-10 20:00")
LATER = "2027-01-10 09:00"
TERMS = replace(
    terms_with(excluded=True),
    plans={"lax": Plan(uptime=replace(BUILT_IN_UPTIME, target_percent=Decimal(90)))},
)
BY_REQUESTS = replace(TERMS, outage=None, uptime=replace(TERMS.uptime, measure="requests", credit=Exact()))
ERASED = ("2026-11", 12, 0, "3.29", "0.00")
PROBED = {"origin": "probe.results/0/0/0"}


def begun(terms=TERMS):
    story = Story().at("2026-11-01 00:00")
    story.record(terms_event("t", started().starts_on, False, terms), started(), state(story.now, "up"))
    return story


def finish(story, *outages):
    for start, end in outages:
        story.at(start).record(state(start, "down"))
        story.at(end).record(state(end, "up"))
    story.at("2026-12-01 00:00").record(observed("2026-12-01 00:00"))
    close_month(story)
    return story


def late(story, stated=()):
    """The entries at the offsets `stated` were published by Olga, all others by the probes."""
    facts = Facts()
    for offset, entry in enumerate(story.entries):
        facts.add_record(
            Record(0, offset, 0, None, entry, {"author": "olga"} if offset in stated else PROBED)
        )
    return find_late_facts(facts, story.projection.history)


def effects(facts):
    return [
        (
            one.kind,
            one.month,
            one.down_before_ms / HOUR,
            one.down_after_ms / HOUR,
            *map(format_amount, amounts),
        )
        for one in facts
        for amounts in [(one.credit_before, one.credit_after)]
    ]
