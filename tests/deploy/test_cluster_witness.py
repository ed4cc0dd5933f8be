"""What the tests on a cluster tell and measure, tried without one."""

from __future__ import annotations

import json
from itertools import islice

from garant.events.codec import decode_event
from tests.deploy.cluster.witness.load import rounds, senseless
from tests.deploy.cluster.witness.pauses import Effect, longest, pauses, worst
from tests.system.faults.verifier import Dump, Record
from tests.system.faults.verifier.uptime import expected_timeline

TARGETS = 40


def test_a_load_has_events_that_the_services_know() -> None:
    events = [*(one for batch in islice(rounds("x-", 2), 3) for one in batch), *islice(senseless("x-"), 1)]
    assert {type(decode_event(one.value)).__name__ for one in events} == {
        "TargetDeclared",
        "ProbeResult",
        "WorkLogged",
    }


def test_a_load_declares_its_targets_and_tells_each_slot_from_both_locations() -> None:
    declared, *told = islice(rounds("x-", TARGETS), 1 + 60)
    assert {json.loads(one.value)["type"] for one in declared} == {"TargetDeclared"}
    assert len({one.key for one in declared}) == TARGETS
    for number, batch in enumerate(told):
        events = [json.loads(one.value) for one in batch]
        assert len({(event["target"], event["location"]) for event in events}) == len(events) == 2 * TARGETS
        assert len({event["slot"] for event in events}) == 1
        assert number == 0 or events[0]["slot"] > json.loads(told[number - 1][0].value)["slot"]


def test_every_target_of_a_load_goes_down_and_up_so_that_each_partition_has_something_to_say() -> None:
    told = [json.loads(one.value) for batch in islice(rounds("x-", TARGETS), 1 + 60) for one in batch]
    for target in {event["target"] for event in told}:
        states = expected_timeline([event for event in told if event["target"] == target]).states
        assert {"up", "down"} <= set(states.values())


def test_a_pause_is_the_time_in_which_something_waited_and_nothing_was_said() -> None:
    effects = [Effect(at, at - 10) for at in range(1_000, 3_000, 100)]
    effects += [Effect(9_000, 3_000), Effect(9_005, 5_000), Effect(9_010, 9_000)]
    found = longest("journal", 2, effects)
    assert (found.paused, found.waited, found.at, found.effects) == (6.0, 6.0, 9_000, 23)


def test_catching_up_is_a_wait_and_no_pause() -> None:
    found = longest("uptime", 0, [Effect(at, 1_000) for at in range(1_500, 20_000, 500)])
    assert (found.paused, found.waited) == (0.5, 18.5)


def test_pauses_follow_each_record_to_what_caused_it_and_leave_out_repeats() -> None:
    found = worst(pauses(_dump(), since=0))
    assert {fold: one.paused for fold, one in found.items()} == {
        "uptime": 2.0,
        "journal": 3.0,
        "promises": 4.0,
        "whole": 7.0,
    }


def _dump() -> Dump:
    """A result, two seconds later the change, three later the entry, four later the outcome; then repeats."""
    entry = {"source": {"topic": "uptime.changes", "partition": 1, "offset": 0}}
    outcome = {"journal": {"partition": 0, "offset": 0, "index": 0}}

    def at(topic: str, partition: int, offset: int, ms: int, said: object, origin: str = "") -> Record:
        headers = {"origin": origin} if origin else {}
        return Record(topic, partition, offset, None, json.dumps(said).encode(), headers, ms)

    return Dump(
        {
            "probe.results": [at("probe.results", 3, 7, 10_000, {})],
            "uptime.changes": [
                at("uptime.changes", 1, 0, 12_000, {}, "probe.results/3/7/0"),
                at("uptime.changes", 1, 1, 90_000, {}, "probe.results/3/7/0"),
            ],
            "sla.journal": [at("sla.journal", 0, 0, 15_000, entry), at("sla.journal", 0, 1, 90_000, entry)],
            "sla.credits": [
                at("sla.credits", 0, 0, 19_000, outcome),
                at("sla.credits", 0, 1, 90_000, outcome),
            ],
        }
    )
