"""The verifier finds what is wrong with topics and tables, names it by kind and id, and finds nothing else.

The examples follow from stories by the model (example_dump.py). They are changed before the journal, as by a
product that makes this mistake, or after it.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import dataclass, replace
from random import Random
from typing import Any

import pytest

from tests.system.faults.example_dump import (
    Journal,
    Log,
    append_uptime_changes,
    make_dump,
    make_journal,
    make_log,
)
from tests.system.faults.stories.poison import EMITTED, SOURCES, PoisonRecord, make_poison
from tests.system.faults.stories.story import Message, encode_event, expected_counts, make_story, new_terms
from tests.system.faults.verifier import Dump, Published, Record, Report, verify
from tests.system.faults.verifier.dump import DEAD_LETTERS, JOURNAL, Row
from tests.system.faults.verifier.emitted_events import event_id
from tests.system.faults.verifier.event_format import fate
from tests.system.faults.verifier.journal import Source
from tests.system.faults.verifier.uptime import expected_timeline, split_results
from tests.system.oracle.clock import HOUR, parse, show
from tests.system.oracle.random_histories import probe_history
from tests.system.oracle.target_states import uptime_events

pytestmark = pytest.mark.slow

SEEDS = (16, 29)
POISON = [record for record in make_poison(Random(1)) if record.value is None or len(record.value) < 1_000]


def probe_results(*targets: str) -> list[Message]:
    """Two days of hourly slots from one location, with an outage of the first target and a gap."""
    events: list[dict[str, Any]] = [
        {
            **{"type": "TargetDeclared", "target": target, "name": "app", "interval_s": 3600},
            **{"checks": [{"check": "icmp", "required": True}], "locations": ["zug"]},
            **{"confirm_down": 2, "confirm_up": 2, "at": "2026-03-02T00:00:00.000Z"},
        }
        for target in targets
    ]
    for number in (*range(20), *range(24, 48)):
        slot = show(parse("2026-03-02T00:00:00.000Z") + number * HOUR)
        down = targets[:1] if 5 <= number < 33 else ()
        results = [
            {
                **{"target": target, "check": "icmp", "outcome": "down" if target in down else "up"},
                **{"rtt_us": None, "error": None},
            }
            for target in targets
        ]
        events.append({"type": "ProbeResults", "location": "zug", "slot": slot, "results": results})
    return [Message("probe.results", targets[0], encode_event(event)) for event in events]


@dataclass(frozen=True)
class Example:
    """A log, its journal, and everything that follows. All of it is right."""

    log: Log
    journal: Journal
    declared: list[Row]
    published: Published
    dump: Dump

    def dump_of(self, log: Log | None = None, journal: Journal | None = None, **mistakes: bool) -> Dump:
        """What follows from another log, or another journal."""
        journal = journal or (self.journal if log is None else make_journal(log, Random(2)))
        return make_dump(log or self.log, journal, self.declared, **mistakes)

    def check(self, dump: Dump | None = None, **published: Any) -> set[tuple[str, str]]:
        """Kind and id of each problem that the verifier finds."""
        return problems(verify(dump or self.dump, replace(self.published, **published)))


def make_example(poison: list[PoisonRecord]) -> Example:
    stories = [make_story(seed, f"v{seed}") for seed in SEEDS]
    log, published, declared = make_log(stories, [*probe_results("v-probed", "v-quiet"), new_terms()])
    append_uptime_changes(log)
    for record in poison:
        if record.topic in SOURCES[1:]:
            log.append(record.topic, 0, record.key, record.value)
    journal = make_journal(log, Random("journal"), repeats=0.02)
    dump = make_dump(log, journal, declared)
    return Example(log, journal, declared, replace(published, poison=poison), dump)


@pytest.fixture(scope="module")
def example() -> Example:
    return make_example([])


def problems(report: Report) -> set[tuple[str, str]]:
    return {(error.kind, error.id) for error in report.errors}


def id_of(record: Record) -> str:
    return event_id(json.loads(record.value or b"{}"))


def change(record: Record, **fields: Any) -> Record:
    """The record with other values in some fields of its event, or of its position in the journal."""
    event = json.loads(record.value or b"{}")
    journal = {name: fields.pop(name, value) for name, value in event["journal"].items()}
    return record._replace(value=encode_event({**event, **fields, "journal": journal}))


def exchange(records: Iterable[Record], old: Record, *new: Record) -> list[Record]:
    """The records with `new` ones in the place of `old`."""
    return [other for one in records for other in (new if one is old else (one,))]


def append(records: list[Record], record: Record, **headers: str) -> list[Record]:
    """The records with another one at the end of its partition."""
    last = max(one.offset for one in records if one.partition == record.partition)
    another = record._replace(offset=last + 1, headers=headers or record.headers)
    return sorted([*records, another], key=lambda one: (one.partition, one.offset))


def with_records(dump: Dump, topic: str, records: list[Record]) -> Dump:
    return replace(dump, records={**dump.records, topic: records})


def without(dump: Dump, record: Record) -> Dump:
    return with_records(dump, record.topic, exchange(dump.of(record.topic), record))


def with_changed(dump: Dump, record: Record, other: Record) -> Dump:
    return with_records(dump, record.topic, exchange(dump.of(record.topic), record, other))


def with_another(dump: Dump, record: Record) -> Dump:
    return with_records(dump, record.topic, append(dump.of(record.topic), record))


def log_with(log: Log, topic: str, records: list[Record]) -> Log:
    changed = log.copy()
    changed.records[topic] = records
    for record in records:
        partition = topic, record.partition
        changed.ends[partition] = max(changed.ends.get(partition, 0), record.offset + 1)
    return changed


def test_in_a_correct_example_there_is_no_error(example: Example) -> None:
    report = verify(example.dump, example.published)
    assert report.ok, str(report)
    assert report.counts["credits"] == report.counts["ledger credits"] > 30
    assert report.counts["warnings"] > 5
    assert report.counts["EventRejected"] > 0
    assert report.counts["probed targets"] == 2
    assert any(b'"terms":"faults-1"' in (one.value or b"") for one in example.dump.of("sla.months"))


def test_repeats_with_the_same_bytes_are_counted_and_no_error(example: Example) -> None:
    changes = example.log.records["uptime.changes"]
    with_origin = [one for one in changes if "origin" in one.headers]
    log = log_with(example.log, "uptime.changes", append(changes, with_origin[3]))
    dump = example.dump_of(log, make_journal(log, Random(2), repeats=0.1))
    for topic in ("sla.credits", "sla.quota", "sla.months", "sla.rejected"):
        dump = with_another(dump, dump.of(topic)[0])
    report = verify(dump, example.published)
    assert report.ok, str(report)
    assert report.counts["repeats sla.credits"] == report.counts["repeats uptime.changes"] == 1
    assert report.counts["repeats sla.journal"] > 3


# Emitted events and billing


def test_credits_that_are_missing_doubled_or_altered_are_found(example: Example) -> None:
    dump, credit = example.dump, example.dump.of("sla.credits")[7]
    name = id_of(credit)
    assert example.check(without(dump, credit)) == {("lost", name)}
    assert example.check(with_another(dump, change(credit, total="9.99"))) == {("doubled", name)}
    elsewhere = example.check(with_another(dump, change(credit, index=900)))
    assert ("doubled", name) in elsewhere
    assert {about for _, about in elsewhere} == {name}
    assert example.check(with_changed(dump, credit, change(credit, amount="123.45"))) == {("wrong", name)}


def test_warnings_that_are_missing_or_invented_are_found(example: Example) -> None:
    warning = next(one for one in example.dump.of("sla.quota") if b"QuotaWarned" in (one.value or b""))
    assert example.check(without(example.dump, warning)) == {("lost", id_of(warning))}
    invented = change(warning, percent=5, index=900)
    assert ("wrong", id_of(invented)) in example.check(with_another(example.dump, invented))


def test_an_event_after_a_later_one_is_lost_for_consumers(example: Example) -> None:
    first, second, *others = example.dump.of("sla.months")
    swapped = [first._replace(value=second.value), second._replace(value=first.value), *others]
    assert example.check(with_records(example.dump, "sla.months", swapped)) == {("lost", id_of(first))}


def test_a_missing_index_and_a_wrong_digest_are_found(example: Example) -> None:
    rejected = example.dump.of("sla.rejected")[0]
    journal = json.loads(rejected.value or b"")["journal"]
    moved = with_changed(example.dump, rejected, change(rejected, index=journal["index"] + 1))
    missing = f"{JOURNAL}/{journal['partition']}/{journal['offset']}/{journal['index']}"
    assert example.check(moved) == {("lost", missing)}
    due = example.dump.of("sla.deadlines")[0]
    other_digest = with_changed(example.dump, due, change(due, digest="0" * 64))
    assert example.check(other_digest) == {("wrong", id_of(due))}


def test_ledger_entries_that_are_missing_doubled_or_altered_are_found(example: Example) -> None:
    entries = example.dump.ledger
    entry, name = entries[3], f"{entries[3]['credit']}#{entries[3]['revision']}"

    def check(*changed: Row) -> set[tuple[str, str]]:
        return example.check(replace(example.dump, ledger=[*entries[:3], *changed, *entries[4:]]))

    assert check() == {("lost", name)}
    assert check(entry, entry) == {("doubled", name)}
    assert check(entry, {**entry, "revision": 99}) == {("doubled", f"{entry['credit']}#99")}
    for column in ("amount", "total", "currency", "account", "record", "journal_index"):
        other = 7 if isinstance(entry[column], int) else "other"
        assert check({**entry, column: other}) == {("wrong", name)}


def test_stored_warnings_that_are_missing_doubled_or_altered_are_found(example: Example) -> None:
    first, *others = example.dump.warnings
    name = event_id({**first, "type": "QuotaWarned"})
    altered = {**first, "used_minutes": 1}
    for kind, warnings in {"lost": [], "doubled": [first, first], "wrong": [altered]}.items():
        dump = replace(example.dump, warnings=[*warnings, *others])
        assert example.check(dump) == {(kind, name)}


def test_only_poison_may_conflict_with_the_ledger(example: Example) -> None:
    row = {"id": 1, "credit": "S/uptime/2026-01", "revision": 1, "reason": "other content", "record": "{}"}
    dump = replace(example.dump, conflicting_credits=[row])
    assert example.check(dump) == {("wrong", "S/uptime/2026-01#1")}
    poison = PoisonRecord("sla.credits", None, b"{}", "ignored", "contradicts the ledger")
    assert example.check(dump, poison=[poison]) == set()


# The journal


def find_entry(journal: Journal, topic: str) -> tuple[int, int, Source]:
    """Partition, number and source of an entry that is not repeated."""
    at_least = 2 if topic == "subscription.events" else 20
    for partition, entries in journal.items():
        sources = [source for _, source, _ in entries]
        for number, source in enumerate(sources):
            if source and source[0] == topic and number > at_least and sources.count(source) == 1:
                return partition, number, source
    raise AssertionError(topic)


def path(source: Source) -> str:
    return "/".join(map(str, source))


@pytest.mark.parametrize("topic", ["ticket.events", "uptime.changes", "subscription.events"])
def test_an_event_that_is_not_in_the_journal_is_lost(example: Example, topic: str) -> None:
    partition, number, source = find_entry(example.journal, topic)
    entries = [*example.journal[partition][:number], *example.journal[partition][number + 1 :]]
    dump = example.dump_of(journal={**example.journal, partition: entries})
    assert example.check(dump) == {("lost", path(source))}


def test_an_event_that_comes_after_a_later_one_of_its_topic_is_lost(example: Example) -> None:
    partition, number, source = find_entry(example.journal, "ticket.events")
    entries = list(example.journal[partition])
    later = next(
        n for n, (_, one, _) in enumerate(entries) if one and one[:2] == source[:2] and one[2] > source[2]
    )
    recorded_at, moved = entries[later][0], entries.pop(number)
    entries.insert(later, (recorded_at, *moved[1:]))
    dump = example.dump_of(journal={**example.journal, partition: entries})
    assert example.check(dump) == {("lost", path(source))}


def test_projections_that_do_not_skip_repeats_are_found(example: Example) -> None:
    partition, number, _ = find_entry(example.journal, "subscription.events")
    entries = list(example.journal[partition])
    entries.append((entries[-1][0], *entries[number][1:]))
    journal = {**example.journal, partition: entries}
    assert example.check(example.dump_of(journal=journal)) == set()
    found = example.check(example.dump_of(journal=journal, applies_repeats=True))
    assert "doubled" in {kind for kind, _ in found}
    assert "lost" not in {kind for kind, _ in found}


def test_a_record_that_repeats_an_origin_must_not_be_accepted(example: Example) -> None:
    records = example.log.records["subscription.events"]
    log = log_with(example.log, "subscription.events", append(records, records[0]))
    partition = records[0].partition
    last = max(one.offset for one in log.records["subscription.events"] if one.partition == partition)
    assert example.check(example.dump_of(log)) == set()
    accepted = example.dump_of(log, make_journal(log, Random(2), accepts_repeats=True))
    assert example.check(accepted) == {("doubled", f"subscription.events/{partition}/{last}")}


def test_a_record_that_repeats_an_origin_with_other_bytes_is_found(example: Example) -> None:
    changes = example.log.records["uptime.changes"]
    one = next(one for one in changes if "origin" in one.headers)
    other = one._replace(value=(one.value or b"").replace(b"2026-03-0", b"2026-02-0"))
    log = log_with(example.log, "uptime.changes", append(changes, other))
    last = max(each.offset for each in log.records["uptime.changes"] if each.partition == one.partition)
    assert example.check(example.dump_of(log)) == {("doubled", f"uptime.changes/{one.partition}/{last}")}


def test_an_invented_or_altered_journal_entry_is_found(example: Example) -> None:
    partition, number, source = find_entry(example.journal, "ticket.events")
    entries = example.journal[partition]
    recorded_at, _, event = entries[number]
    altered = [*entries[:number], (recorded_at, source, {**event, "x": 1}), *entries[number + 1 :]]
    dump = example.dump_of(journal={**example.journal, partition: altered})
    assert example.check(dump) == {("wrong", path(source))}
    nowhere = ("ticket.events", partition, 900_000)
    invented = [*entries, (entries[-1][0], nowhere, {"type": "Invented"})]
    dump = example.dump_of(journal={**example.journal, partition: invented})
    assert example.check(dump) == {("wrong", path(nowhere))}


def test_an_entry_with_an_earlier_time_counts_as_of_the_latest_time_before_it(example: Example) -> None:
    """The last batch of an instance may arrive after another one has taken over."""
    partition, number, _ = find_entry(example.journal, "ticket.events")
    entries = list(example.journal[partition])
    entries[number] = ("2026-11-19T00:00:00.000Z", *entries[number][1:])
    report = verify(example.dump_of(journal={**example.journal, partition: entries}), example.published)
    assert report.counts["journal time went back"] == 1
    assert not report.of("lost")


# What was published


def test_published_events_that_are_missing_or_that_nobody_published_are_found(example: Example) -> None:
    first, *others = example.published.acknowledged
    another = Message("ticket.events", "v29-A1", b'{"type":"TicketClosed"}')
    assert example.check(acknowledged=[first, *others, another]) == {("lost", "ticket.events v29-A1")}
    assert [kind for kind, _ in example.check(acknowledged=others)] == ["wrong"]
    assert example.check(acknowledged=others, uncertain=[first]) == set()


def test_declarations_that_are_missing_or_doubled_are_found(example: Example) -> None:
    records = example.log.records["subscription.events"]
    unpublished = next(one for one in records if b"Cancelled" in (one.value or b""))
    log = log_with(example.log, "subscription.events", exchange(records, unpublished))
    assert example.check(example.dump_of(log)) == {("lost", unpublished.headers["origin"].removesuffix("/0"))}
    row = next(row for row in example.dump.declared if "Cancelled" in row["event"])
    name = f"SubscriptionCancelled {row['subscription']}"
    rows = [one for one in example.dump.declared if one is not row]
    assert ("lost", name) in example.check(replace(example.dump, declared=rows))
    rows = [*example.dump.declared, {**row, "sequence": 900}]
    assert ("doubled", name) in example.check(replace(example.dump, declared=rows))


# Uptime


def test_states_and_hours_that_are_missing_are_found(example: Example) -> None:
    changes = example.log.records["uptime.changes"]
    for content in (b'"state":"down"', b"TargetsObserved"):
        missing = next(one for one in changes if "origin" in one.headers and content in (one.value or b""))
        event = json.loads(missing.value or b"")
        log = log_with(example.log, "uptime.changes", exchange(changes, missing))
        names = [f"{target}/observed/{event['through']}" for target in event.get("targets", ())]
        names = names or [f"v-probed@{event['at']}"]
        assert example.check(example.dump_of(log)) == {("lost", name) for name in names}


def test_a_state_that_does_not_follow_from_the_results_is_wrong(example: Example) -> None:
    changes = example.log.records["uptime.changes"]
    last = [one for one in changes if "origin" in one.headers][-1]
    at = "2026-03-03T23:00:00.000Z"
    event = {"type": "TargetStateChanged", "target": "v-probed", "at": at, "state": "down"}
    invented = last._replace(value=encode_event({**event, "confirmed_at": at, "because": []}))
    stream, _, step = last.headers["origin"].rpartition("/")
    log = log_with(
        example.log, "uptime.changes", append(changes, invented, origin=f"{stream}/{int(step) + 1}")
    )
    assert example.check(example.dump_of(log)) == {("wrong", f"v-probed@{at}")}


@pytest.mark.parametrize("seed", range(4))
def test_the_verifiers_timeline_is_that_of_the_model(seed: int) -> None:
    history = probe_history(2 * seed)  # odd seeds have a monitor, which no fault test has
    changes = {
        parse(event["at"]): event["state"]
        for _, event in uptime_events(history)
        if event["type"] == "TargetStateChanged"
    }
    events = (line["event"] for line in history)
    timeline = expected_timeline(
        event for event in events if event["type"] in ("TargetDeclared", "ProbeResult")
    )
    expected, state = [], "unmeasured"
    for at in sorted(changes):
        if changes[at] != state:
            state = changes[at]
            expected.append((at, state))
    assert sorted(timeline.states.items()) == expected


# Poison


def test_poison_must_become_what_its_bytes_deserve() -> None:
    example = make_example(POISON)
    assert example.check() == set()
    letter = example.dump.of(DEAD_LETTERS)[5]
    origin = letter.headers["origin"].removesuffix("/0")
    assert example.check(without(example.dump, letter)) == {("lost", origin)}
    event = example.log.records["ticket.events"][0]
    usable = letter._replace(value=event.value, headers={"origin": f"{event.position}/0"})
    assert example.check(with_another(example.dump, usable)) == {("wrong", event.position)}


def test_poison_among_credits_must_become_a_dead_letter(example: Example) -> None:
    poison = PoisonRecord("sla.credits", "A", b"no credit", "dead", "broken")
    dump = with_another(
        example.dump, example.dump.of("sla.credits")[0]._replace(key=b"A", value=poison.value)
    )
    record = next(one for one in dump.of("sla.credits") if one.value == poison.value)
    assert example.check(dump) == {("wrong", record.position)}
    assert example.check(dump, poison=[poison]) == {("lost", record.position)}
    letter = Record(DEAD_LETTERS, 0, 0, None, poison.value, {"origin": f"{record.position}/0"})
    dump = with_records(dump, DEAD_LETTERS, [*dump.of(DEAD_LETTERS), letter])
    assert example.check(dump, poison=[poison]) == set()


def test_there_is_poison_of_every_kind_for_every_topic() -> None:
    poison = make_poison(Random(2))
    assert {one.topic for one in poison} == {*SOURCES, *EMITTED}
    assert [one for one in poison if one.topic in SOURCES and fate(one.topic, one.value) != one.fate] == []
    assert {one.fate for one in poison} == {"dead", "rejected", "accepted", "ignored"}
    others = {one.value for one in make_poison(Random(3)) if one.value}
    assert not others & {one.value for one in poison}, "other random numbers give other bytes"


# Stories


def test_the_model_is_only_run_for_the_accounts_that_are_asked_for(example: Example) -> None:
    credit = next(one for one in example.dump.of("sla.credits") if b'"v29-A' in (one.value or b""))
    other = change(credit, terms="none")
    text = (other.value or b"").decode()
    ledger = [
        {**row, "record": text} if row["record"].encode() == credit.value else row
        for row in example.dump.ledger
    ]
    dump = replace(with_changed(example.dump, credit, other), ledger=ledger)
    assert ("wrong", id_of(credit)) in problems(verify(dump, example.published, accounts="v29"))
    elsewhere = verify(dump, example.published, accounts="v16")
    assert [error for error in elsewhere.errors if "digest" not in error.text] == []


def test_a_story_follows_from_its_seed() -> None:
    assert make_story(5, "a") == make_story(5, "a")
    types = [[event["type"] for *_, event in make_story(5, prefix).events] for prefix in ("a", "b")]
    assert types[0] == types[1]
    assert make_story(5, "a").messages() != make_story(6, "a").messages()


@pytest.mark.parametrize("seed", [1, 4, 12, 16])
def test_a_story_has_many_credits_and_lies_in_the_past(seed: int) -> None:
    story = make_story(seed, "f")
    assert sum(expected_counts(story)) >= 15
    assert 45 <= len(story.declarations) + len(story.events) <= 110
    assert all(name.startswith("f-") for name in (*story.accounts, *story.targets))
    for _, key, event in story.events:
        assert key in (event.get("account"), event.get("target"))
        assert all(value < "2026-11-02" for name, value in event.items() if name in ("at", "received_at"))


def test_in_every_fourth_story_targets_are_probed() -> None:
    events = make_story(7, "f").events
    results = [event for topic, _, event in events if topic == "probe.results"]
    assert len(results) > 200
    assert {event["type"] for event in results} == {"TargetDeclared", "ProbeResults", "ProbeResult"}
    assert "TargetStateChanged" not in {event["type"] for _, _, event in events}
    assert (
        "down" in expected_timeline(one for event in results for one in split_results(event)).states.values()
    )
