"""Makes and reads the evidence files of a story."""

import json
from datetime import date
from random import Random

from msgspec.structs import replace

from garant import events
from garant.events.origin import ORIGIN
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, BUILT_IN_UPTIME
from services.audit.evidence.replay_file import make_evidence
from shared.kafka.blocking_reader import Record
from tests.services.sla.kit.story import (
    Story,
    announced,
    cancelled,
    changed,
    corrected,
    instant,
    started,
    state,
)

OUTAGE = ("2026-11-10 10:00", "2026-11-11 16:00")


class Entries:
    """A journal with these entries in each partition. All but the `stated` offsets come from the probes."""

    def __init__(self, *partitions, stated=()):
        self._partitions, self._stated = partitions, stated

    def partition_sizes(self):
        return dict(enumerate(map(len, self._partitions)))

    def read_partition(self, partition):
        for offset, entry in enumerate(self._partitions[partition]):
            headers = {} if offset in self._stated else {ORIGIN: f"probe.results/0/{offset}/0"}
            yield Record(partition, offset, 0, None, entry, headers)


def file_of(story, account="A-1"):
    return make_evidence(Entries(story.entries), account).content.decode()


def events_in(text, kind=None):
    found = [json.loads(line)["event"] for line in text.splitlines()]
    return [event for event in found if kind in (None, event["type"])]


def facts_in(content):
    """The lines that never change. The first terms may gain a plan, so they come plan by plan."""
    first = None
    for line in content.splitlines():
        entry = json.loads(line)
        event = entry["event"]
        if "terms" in event and event["version"] == (first := first or event["version"]):
            yield from event["terms"].pop("plans", {}).items()
            yield entry
        elif event["type"] not in ("ClockAdvanced", "TargetsObserved"):
            yield line


def edge_history(seed):
    """A few days in which targets come and go, and everything happens near midnight, in any order."""
    rng, story = Random(seed), Story().at("2026-10-28 00:00")
    days = ["2026-10-29", "2026-10-30", "2026-10-31", "2026-11-01", "2026-11-02"]
    times = [f"{day} {hour}:00" for day in days for hour in ("00", "01", "03", "12", "22", "23")]
    uptime = replace(BUILT_IN_UPTIME, maintenance=replace(BUILT_IN_UPTIME.maintenance, excluded=True))
    story.record(terms_event("1", date(2026, 1, 1), False, replace(BUILT_IN, uptime=uptime)))
    story.record(replace(started(), starts_on=date(2026, 10, 30)))
    for index, now in enumerate(times):
        for _ in range(rng.randrange(4)):
            at, target = rng.choice((now, now, rng.choice(times[: index + 3]))), rng.choice(("app", "db"))
            span, found = sorted(rng.sample(times, 2)), rng.choice(("up", "down", "unmeasured"))
            choices = [
                state(at, found, target),
                events.TargetObserved(target, instant(at)),
                changed(rng.choice(days), targets=rng.choice(((), (target,), (target,), ("app", "db")))),
                cancelled(rng.choice(days)),
                corrected(*span, found, target=target),
                announced(*span, "2026-10-01 00:00", name=rng.choice("MN"), target=target),
                events.MaintenanceCancelled(target, "M", instant(at)),
            ]
            story.at(now).record(*rng.choices(choices, (16, 8, 4, 1, 1, 2, 1)))
    return [json.loads(entry) for entry in story.entries]
