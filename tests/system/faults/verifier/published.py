"""Checks that everything that was published is on its topic, and what billing accepted in its table as
well."""

from __future__ import annotations

import json
from collections import Counter
from typing import Any

from tests.system.faults.verifier.dump import EMITTED, SOURCES, Dump, Record, origin_of
from tests.system.faults.verifier.report import Content, Published, Report, content_of, shorten

OUTBOX = "billing.outbox/0"


def check_published(dump: Dump, published: Published, report: Report) -> None:
    """What was acknowledged is there as often as it was published, and there is nothing else."""
    acknowledged = Counter(published.acknowledged)
    poison = {(one.topic, one.key, one.value) for one in published.poison}
    known = {*acknowledged, *published.uncertain, *poison}
    counts: Counter[Content] = Counter()
    for topic in SOURCES:
        for record in dump.of(topic):
            content = content_of(record)
            counts[content] += 1
            if published.is_complete and content not in known and origin_of(record) is None:
                report.add("published", "wrong", record.position, f"nobody published {shorten(record.value)}")
    counts += Counter(
        content_of(record) for topic in EMITTED for record in dump.of(topic)
    )  # poison is there, too
    expired = any(offset for (topic, _), offset in dump.first_offsets.items() if topic == "probe.results")
    if expired:
        report.notes.append("published: the oldest probe results have expired, none are compared")
    for content, times in acknowledged.items():
        if counts[content] < times and not (expired and content[0] == "probe.results"):
            text = f"published {times} times, on the topic {counts[content]} times: {shorten(content[2])}"
            report.add("published", "lost", f"{content[0]} {content[1]}", text)
    report.counts["events"] += sum(len(dump.of(topic)) for topic in SOURCES)
    _check_declared(dump, published, report)


def _check_declared(dump: Dump, published: Published, report: Report) -> None:
    """What billing accepted is in its table once, and on its topic with the same bytes."""
    rows = {row["sequence"]: row["event"] for row in dump.declared}
    stored = Counter(_canonical(json.loads(text)) for text in rows.values())
    accepted = Counter(_canonical(event) for event in published.declared)
    for text in accepted | (stored if published.is_complete else Counter()):
        if stored[text] < accepted[text] or (published.is_complete and stored[text] > accepted[text]):
            kind, event = "lost" if stored[text] < accepted[text] else "doubled", json.loads(text)
            counts = f"accepted {accepted[text]} times, stored {stored[text]} times: {text}"
            report.add("published", kind, f"{event.get('type')} {event.get('subscription')}", counts)
    on_topic: dict[int, Record] = {}
    for record in dump.of("subscription.events"):
        origin = origin_of(record)
        if origin and origin[0] == OUTBOX:
            on_topic.setdefault(origin[1][0], record)
    for sequence, text in rows.items():
        if sequence not in on_topic:
            report.add("published", "lost", f"{OUTBOX}/{sequence}", f"not on subscription.events: {text}")
        elif on_topic[sequence].value != text.encode():
            difference = f"it has {shorten(on_topic[sequence].value)}, declared was {text}"
            report.add("published", "wrong", on_topic[sequence].position, difference)
    for sequence in on_topic.keys() - rows.keys():
        position = on_topic[sequence].position
        report.add("published", "wrong", position, f"{OUTBOX}/{sequence} is not in billing's table")


def _canonical(event: dict[str, Any]) -> str:
    """Without the optional fields that are null, and sorted."""
    fields = {name: value for name, value in event.items() if value is not None}
    return json.dumps(fields, ensure_ascii=False, sort_keys=True)
