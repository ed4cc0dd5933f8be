"""Changes of state are compared with the probe results that are kept, wherever those begin."""

from __future__ import annotations

import random
import re
import zlib

import pytest
from msgspec.structs import replace

from cli.archive.topic_source import Snapshot
from cli.audit.checks.state_changes import compare_states
from garant.events import (
    CheckOutcome,
    DowntimeCorrected,
    ProbeResults,
    TargetsObserved,
    TargetStateChanged,
)
from garant.events.codec import decode_event, encode
from garant.time import HOUR, MINUTE, Instant, format_instant
from services.sla.projections.states.silence import FIRST_ENDING_STEP, end_measuring
from services.sla.projections.states.state_codec import STATE_VERSION, encode_states
from services.sla.projections.states.uptime_projection import apply_probe_event
from shared.kafka.blocking_reader import Record
from shared.topics import PROBE_RESULTS
from tests.cli.kit.verified_history import BEGAN, INTERVAL, declared, probed, two_outages
from tests.kit.effort import tries

LATER = 2**62


# ruff: noqa: ARG002 - `Partition` has the methods of a TopicSource
class Partition:
    """One partition of both topics, as the uptime projection leaves them. Results before `first` are gone."""

    archived_at = None

    def __init__(self, timed_events, ended_after=()):
        self.first, self.results, self.changes, states = 0, [], [], {}
        for offset, (now, event) in enumerate(timed_events):
            self.results.append(Record(0, offset, now, None, encode(event), {}))
            for step, one in enumerate(apply_probe_event(states, event, now)):
                self.publish(one, origin=f"probe.results/0/{offset}/{step}")
            for step, ending in enumerate(end_measuring(states, states if offset in ended_after else ())):
                self.publish(ending, origin=f"probe.results/0/{offset}/{FIRST_ENDING_STEP + step}")
        data = zlib.compress(encode_states(states, {}))
        self.snapshot = Snapshot(STATE_VERSION, len(self.results) - 1, data)

    def publish(self, event, **headers):
        offset = self.changes[-1].offset + 1 if self.changes else 0
        self.changes.append(Record(0, offset, BEGAN + offset, None, encode(event), headers))
        return f"uptime.changes/0/{offset}"

    def offset_at(self, hours):
        return next(one.offset for one in self.results if one.timestamp_ms >= BEGAN + hours * HOUR)

    def last_change(self, state):
        return [one for one in self.changes if f'"state":"{state}"'.encode() in one.value][-1]

    def ranges(self, topic):
        return {0: [range(self.first, len(self.results))]}

    def offsets_since(self, topic, time_ms):
        return {0: next(one.offset for one in self.results if one.timestamp_ms >= time_ms)}

    def read_partition(self, topic, partition, start=0):
        return iter(self.results[max(start, self.first) :] if topic is PROBE_RESULTS else self.changes)

    def read_snapshot(self, topic, partition):
        return self.snapshot


def differences(partition, settled_ms=LATER, **options):
    return {one.id: one.detail for one in compare_states(partition, settled_ms, **options).differences}


def test_a_whole_history_agrees_also_with_repeats() -> None:
    partition = Partition(probed(two_outages))
    repeat = partition.last_change("down")
    partition.publish(decode_event(repeat.value), **repeat.headers)
    findings = compare_states(partition, LATER)
    assert (findings.differences, findings.left_out, findings.stated) == ([], [], [])
    assert findings.compared == [
        "5 changes of state and 12 observed hours on uptime.changes with a replay of 288 probe results"
    ]


@pytest.mark.parametrize("deleted_hours", [0, 2])
def test_changes_that_are_missing_changed_or_invented_are_named(deleted_hours) -> None:
    partition = Partition(probed(two_outages))
    partition.first = partition.offset_at(deleted_hours)
    down, up = partition.last_change("down"), partition.last_change("up")
    hour = partition.changes.pop()
    later = replace(decode_event(down.value), at=Instant(BEGAN + 9 * HOUR + INTERVAL))
    partition.changes[down.offset] = down._replace(value=encode(later))
    partition.changes[up.offset] = up._replace(value=b"{}", headers={})
    invented = partition.publish(later, origin=f"probe.results/0/{partition.offset_at(8) + 5}/0")
    ahead = partition.publish(TargetsObserved(("shop",), BEGAN), origin="probe.results/0/9999/0")
    elsewhere = partition.publish(later, origin="probe.results/7/1/0")
    missing = [f"missing-state:{one.headers['origin'].removesuffix('/0')}" for one in (up, hour)]
    assert differences(partition) == {
        f"changed-state:uptime.changes/0/{down.offset}": (
            "at is 2026-10-01T09:05:00.000Z, by the probe results 2026-10-01T09:00:00.000Z"
        ),
        **dict.fromkeys(missing, ""),
        f"unexpected-state:{invented}": "",
        f"unexpected-state:{ahead}": "there is no probe.results/0/9999, which is its origin",
        f"unexpected-state:{elsewhere}": "its origin probe.results/7/1/0 cannot cause it",
    }
    assert not set(missing) & set(differences(partition, BEGAN + 10 * HOUR)), "they may be on their way"


def test_what_was_stated_is_listed_and_no_difference() -> None:
    partition = Partition(probed(two_outages))
    end = Instant(BEGAN + HOUR)
    first = partition.publish(TargetStateChanged("erp", BEGAN, "down", BEGAN, ()), ce_source="/icinga")
    second = partition.publish(DowntimeCorrected("shop", BEGAN, end, "up", "our fault", "olga\n", end))
    findings = compare_states(partition, LATER)
    assert findings.differences == []
    assert findings.stated == [
        f"{first}: erp is down from 2026-10-01T00:00:00.000Z, by /icinga",
        f"{second}: shop was up from 2026-10-01T00:00:00.000Z to 2026-10-01T01:00:00.000Z, by olga ",
    ]


def test_a_stated_change_with_too_low_an_origin_is_listed_and_a_repeat_is_not() -> None:
    partition = Partition(probed(two_outages))
    places = [
        partition.publish(TargetStateChanged("erp", BEGAN, state, BEGAN, ()), origin=f"crm/0/{number}/0")
        for state, number in (("up", 5), ("down", 4), ("up", 5))
    ]
    assert [line.split(":")[0] for line in compare_states(partition, LATER).stated] == places[:2]


def test_after_deleted_results_it_says_since_when_it_compares() -> None:
    partition = Partition(probed(two_outages))
    by_days = compare_states(partition, LATER, since_ms=BEGAN + 2 * HOUR)
    partition.first = partition.offset_at(2)
    findings = compare_states(partition, LATER)
    assert findings.differences == by_days.differences == []
    assert findings.compared == by_days.compared
    assert findings.compared[0].startswith("2 changes of state and 7 observed hours")
    (left_out,) = findings.left_out
    assert left_out.startswith("3 changes of state and 5 observed hours on uptime.changes: Kafka keeps")
    assert left_out.endswith(f"The comparison begins at {format_instant(BEGAN + 4 * HOUR + 1000)}.")


def test_without_snapshot_and_declaration_nothing_is_compared_and_it_says_so() -> None:
    partition = Partition(probed(two_outages))
    partition.first, partition.snapshot = partition.offset_at(2), None
    findings = compare_states(partition, LATER)
    assert findings.differences == []
    assert re.fullmatch(r"5 changes .* sla\.uptime\.state .* could not begin\.", findings.left_out[0])


def test_a_tie_that_began_with_the_deleted_results_is_no_false_alarm() -> None:
    """The target is down because it was, which the results that are kept do not show."""
    partition = Partition(
        probed(lambda hour, where: "down" if hour < 1 or (where == "geneva" and hour < 8) else "up")
    )
    partition.first = partition.offset_at(2)
    assert differences(partition) == {}


def test_a_policy_that_was_changed_later_is_no_false_alarm() -> None:
    declarations = {0: declared(confirm=2), 11: declared(confirm=3)}
    partition = Partition(probed(two_outages, declarations=declarations))
    partition.first = partition.offset_at(2)
    assert differences(partition) == {}


def test_a_new_target_is_compared_from_its_first_result() -> None:
    declarations = {0: declared(), 8: declared("new")}
    partition = Partition(probed(two_outages, declarations=declarations, targets=("shop", "new")))
    partition.first = partition.offset_at(2)
    first = next(one for one in partition.changes if b'"target":"new"' in one.value)
    partition.changes[first.offset] = first._replace(value=first.value.replace(b'"up"', b'"down"'))
    assert set(differences(partition)) == {f"changed-state:uptime.changes/0/{first.offset}"}


def troubled_history(chance):
    """Outages, ties, agents that are cut off and deliver late or twice, restarts and new policies."""
    targets, locations = ("a", "b"), ("zurich", "geneva", "lugano")[: chance.randint(1, 3)]
    timed = [(BEGAN, declared(one, 2, locations)) for one in targets]
    seen = {(target, location): "up" for target in targets for location in locations}
    away_until = dict.fromkeys(locations, 0)
    for slot in range(BEGAN, BEGAN + 16 * HOUR, INTERVAL):
        for target in targets:
            if chance.random() < 0.1:
                outcome = chance.choice(("up", "up", "down", "down", "unknown"))
                seen |= {(target, one): outcome for one in locations if chance.random() < 0.7}
            if chance.random() < 0.005:
                voters = locations[: chance.randint(1, 3)]
                timed.append((slot, declared(target, chance.randint(1, 4), voters)))
        if chance.random() < 0.04:
            away_until |= {
                one: slot + chance.randint(1, 150) * MINUTE for one in locations if chance.random() < 0.6
            }
        for location in locations:
            results = tuple(CheckOutcome(one, "tcp:443", seen[one, location], None, None) for one in targets)
            record = max(slot + 1000, away_until[location]), ProbeResults(location, Instant(slot), results)
            timed += [record] * chance.choices((0, 1, 2), (3, 94, 3))[0]
    return sorted(timed, key=lambda one: one[0])


@pytest.mark.slow
def test_no_edge_of_a_troubled_history_is_a_false_alarm() -> None:
    compared = 0
    for seed in range(tries(40)):
        chance = random.Random(seed)
        partition = Partition(troubled_history(chance))
        for first in chance.sample(range(len(partition.results) // 2), 3):
            partition.first = first
            findings = compare_states(partition, LATER)
            assert findings.differences == [], (seed, first)
            compared += int(findings.compared[0].split()[0])
    assert compared > tries(500), "the edge must not swallow the history"


@pytest.mark.parametrize("first", [0, 30])
def test_endings_agree_with_the_replay_whether_they_were_taken_back_or_not(first) -> None:
    partition = Partition(probed(two_outages), ended_after=range(0, 289, 9))
    partition.first = first
    assert partition.changes[-1] == partition.last_change("unmeasured")
    findings = compare_states(partition, LATER)
    assert (findings.differences, findings.stated) == ([], [])


@pytest.mark.parametrize(("cause", "kind"), [(48, "missing-state"), (288, "changed-state")])
def test_a_false_ending_does_not_hide_an_outage(cause, kind) -> None:
    partition, at = Partition(probed(two_outages)), Instant(BEGAN + 2 * HOUR)
    ending = TargetStateChanged("shop", at, "unmeasured", at, ())
    partition.publish(ending, origin=f"probe.results/0/{cause}/{FIRST_ENDING_STEP}")
    assert [name.partition(":")[0] for name in differences(partition)] == [kind]
