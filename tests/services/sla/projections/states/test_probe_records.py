"""Records that are applied at once lead to what they lead to one by one, and cost less."""

from __future__ import annotations

from random import Random

import pytest
from msgspec import structs

from garant.events import MAX_RESULTS, CheckOutcome, ProbeResults, TargetDeclared
from garant.events.codec import Undecodable, decode_probe_event, encode
from garant.time import MINUTE, Instant
from services.sla.projections.states import shared_steps, target_state
from services.sla.projections.states.probe_records import apply_probe_records
from services.sla.projections.states.state_codec import encode_states
from services.sla.projections.states.uptime_projection import apply_probe_event
from tests.services.sla.kit.probe_story import T0, declared, result

CHECKS, LOCATIONS, TARGETS = ("icmp", "tcp:443", "tcp:8443"), ("zrh", "gva", "fra"), ("app", "db", "mail")
DEEP = b"[" * 600 + b"]" * 600
FLAWS = [
    (b'"error":', b'"note":1,"error":'),
    (b'"error":', b'"note":' + DEEP + b',"error":'),
    (b'"slot":', b'"note":' + DEEP + b',"slot":'),
    (b'"slot":', b'"slot":' + DEEP + b',"slot":'),
    (b'"slot":', b'"slot":5,"slot":'),
    (b'"slot":"2026', b'"slot":"2126'),
    (b'"check":"', b'"check":"\\u0000'),
    (b'"check":"', b'"check":"\\\\u0000'),
    (b'"check":"', b'"check":"\xff'),
    (b'"check":"', b'"check":"' + b"x" * 200),
    (b'"app"', b'""'),
    (b'"up"', b'"u\\u0070"'),
    (b'"up"', b'"UP"'),
    (b'"rtt_us":null', b'"rtt_us":86400000001'),
    (b'"rtt_us":null,', b""),
    (b'"results":[', b'"results":[' + (encode(CheckOutcome("app", "icmp", "up", 1, None)) + b",") * 1_000),
    (b"}", b"}{}"),
    (b"}", b""),
]


def one_by_one(states, records):
    """What `apply_probe_records` is to return, with events as their bytes."""
    results, caused, refused, undeclared = 0, [], [], []
    for index, (value, timestamp) in enumerate(records):
        try:
            event = decode_probe_event(value)
        except Undecodable as error:
            refused.append((index, str(error)))
            continue
        named = event.results if isinstance(event, ProbeResults) else [event]
        results += len(named)
        if not isinstance(event, TargetDeclared) and (unknown := {one.target for one in named} - set(states)):
            undeclared.append((index, encode(event), unknown))
        if events := apply_probe_event(states, event, timestamp):
            caused.append((index, encode(event), events))
    return results, caused, refused, undeclared


def at_once(states, records):
    applied = apply_probe_records(states, *zip(*records, strict=True))
    caused = [(index, encode(event), events) for index, event, events in applied.caused]
    undeclared = [(index, encode(event), targets) for index, event, targets in applied.undeclared]
    return applied.results, caused, applied.refused, undeclared


def random_records(rng):
    """Agents and other systems with losses, outages, delays, repeats, new declarations and bad bytes."""
    checks = CHECKS if rng.random() < 0.9 else [f"tcp:{port}" for port in range(22)]
    now, down = T0 + 50 * MINUTE, set()
    events = [(declared(checks, LOCATIONS, target=target), now) for target in TARGETS]
    for _ in range(20):
        now += rng.choice([1, 1, 1, 1, 1, 1, 4, 20]) * MINUTE
        down ^= {rng.choice(TARGETS)} if rng.random() < 0.3 else set()
        for location in rng.sample(LOCATIONS, rng.choice([3, 3, 3, 2])):
            if rng.random() < 0.03:
                events.append((declared(checks[:2], LOCATIONS[:2], target=rng.choice(TARGETS)), now))
            slot = Instant(now // MINUTE * MINUTE - rng.choice([0] * 12 + [1, 2, -11]) * MINUTE)
            seen = [
                CheckOutcome(target, check, "down", None, "timeout")
                if target in down or rng.random() < 0.05
                else CheckOutcome(target, check, "up", None, None)
                for target in (*TARGETS, "stranger")
                for check in checks
                for _ in range(rng.choice([1] * 30 + [0, 2]))
            ]
            if rng.random() < 0.3:
                rng.shuffle(seen)
            if rng.random() < 0.5:
                events.append((ProbeResults(location, slot, tuple(seen)), now))
                continue
            for one in seen:
                now += rng.random() < 0.1
                events.append((result(slot, one.outcome, location, one.check, one.error, one.target), now))
    return [
        (encode(event).replace(*rng.choice(FLAWS), 1) if rng.random() < 0.03 else encode(event), at)
        for event, at in events
    ]


@pytest.mark.parametrize("seed", range(20))
def test_records_at_once_lead_to_the_same_as_one_by_one(seed):
    rng = Random(seed)
    records, states, expected = random_records(rng), {}, {}
    while records:
        count = rng.choice([1, 7, 200])
        assert at_once(states, records[:count]) == one_by_one(expected, records[:count])
        assert encode_states(dict(states), {}) == encode_states(dict(expected), {})
        del records[:count]


@pytest.mark.parametrize("seed", range(20))
def test_votes_added_at_once_lead_to_the_same_as_one_by_one(seed, monkeypatch):
    monkeypatch.setattr(target_state, "MAX_UNDECIDED", 2 if seed % 4 == 0 else 10_000)
    records, states, expected = random_records(Random(seed)), {}, {}
    found = at_once(states, records)
    monkeypatch.setattr(target_state, "_add_at_once", lambda *_: None)
    assert found == at_once(expected, records)
    assert encode_states(states, {}) == encode_states(expected, {})


@pytest.mark.parametrize("flaw", range(len(FLAWS)))
def test_a_flaw_is_accepted_or_refused_as_by_the_codec(flaw):
    events = [result(T0, "up"), ProbeResults("zrh", T0, (CheckOutcome("app", "icmp", "up", None, None),))]
    records = [(encode(event).replace(*FLAWS[flaw], 1), T0) for event in events]
    assert records != [(encode(event), T0) for event in events]
    assert at_once({}, records) == one_by_one({}, records)


def test_more_equal_records_than_a_record_has_results_are_all_counted():
    records = [(encode(declared()), T0), *[(encode(result(T0, "up")), T0)] * (MAX_RESULTS + 2)]
    assert at_once({}, records) == one_by_one({}, records)


@pytest.mark.parametrize("single", [False, True])
def test_the_steps_worked_out_do_not_grow_with_the_targets_in_whatever_order_checks_end(single, monkeypatch):
    names, states, steps = [f"app-{number}" for number in range(300)], {}, []
    at_once(states, [(encode(declared(CHECKS, LOCATIONS, target=name)), T0) for name in names])
    monkeypatch.setattr(
        shared_steps, "state_after", lambda *given: steps.append(given) or target_state.state_after(*given)
    )
    seen = [CheckOutcome(name, check, "up", None, None) for name in names for check in CHECKS]
    for location in LOCATIONS:
        Random(location).shuffle(seen)
        whole, first = ProbeResults(location, T0, tuple(seen)), result(T0, "up", location)
        singles = [structs.replace(first, target=one.target, check=one.check) for one in seen]
        at_once(states, [(encode(event), T0) for event in (singles if single else [whole])])
    assert [state.status.last_decided_slot for state in set(states.values())] == [T0]
    assert 0 < len(steps) < 75
