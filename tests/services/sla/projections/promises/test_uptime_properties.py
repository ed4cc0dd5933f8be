"""What holds for every history of a target."""

from __future__ import annotations

from collections.abc import Iterator

from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec import structs

from garant.events import (
    CheckOutcome,
    ProbeEvent,
    ProbeResult,
    ProbeResults,
    TargetDeclared,
    TargetsObserved,
    TargetStateChanged,
)
from garant.time import HOUR, MINUTE, SECOND, Instant
from services.sla.projections.states.state_codec import decode_states, encode_states
from services.sla.projections.states.target_state import TargetState
from services.sla.projections.states.uptime_projection import UptimeEvent
from tests.kit.effort import tries
from tests.services.sla.kit.probe_story import T0, Outcome, UptimeStory, declared, result

CHECKS = ("icmp", "tcp:443")
LOCATIONS = ("zrh", "gva", "fra")
TARGETS = ("app", "db", "mail", "shop")
Record = tuple[ProbeEvent, int]
FEW = settings(max_examples=tries(25), deadline=None)

outcomes: st.SearchStrategy[Outcome] = st.sampled_from(["up", "down", "down", "unknown"])


@st.composite
def declarations(draw: st.DrawFn) -> TargetDeclared:
    return declared(
        draw(st.lists(st.sampled_from(CHECKS), min_size=1, max_size=2)),
        draw(st.lists(st.sampled_from(LOCATIONS), min_size=1, max_size=3)),
        interval_s=draw(st.sampled_from([30, 60, 600, 5 * 3600])),
        confirm_down=draw(st.integers(1, 4)),
        confirm_up=draw(st.integers(1, 4)),
    )


@st.composite
def histories(draw: st.DrawFn) -> list[Record]:
    """Anything a partition may hold: silences, spools, reordering, strangers, new declarations."""
    records: list[Record] = [(draw(declarations()), T0)]
    now = T0 + 5 * SECOND
    for _ in range(draw(st.integers(0, 40))):
        now += draw(st.sampled_from([0, 0, 1, 5 * SECOND, MINUTE, 4 * MINUTE, 20 * MINUTE, 7 * HOUR]))
        if draw(st.integers(0, 15)) == 0:
            records.append((draw(declarations()), now))
        back = draw(st.sampled_from([0, 0, 0, 1, 2, 3, 10, 100, -20]))
        slot = now // MINUTE * MINUTE - back * MINUTE
        check = draw(st.sampled_from([*CHECKS, "tcp:1"]))
        location = draw(st.sampled_from([*LOCATIONS, "lon"]))
        error = draw(st.sampled_from([None, "timeout", "refused"]))
        records.append((result(slot, draw(outcomes), location, check, error), now))
    return records


def record_all(records: list[Record]) -> UptimeStory:
    story = UptimeStory()
    for event, recorded_at in records:
        story.record(event, recorded_at)
    return story


def saved(story: UptimeStory) -> bytes:
    return encode_states(story.states, {})


@FEW
@given(histories(), st.data())
def test_any_prefix_saved_and_restored_then_the_rest_is_the_whole(
    records: list[Record], data: st.DataObject
) -> None:
    whole = record_all(records)
    stopped = data.draw(st.integers(0, len(records)))
    first = record_all(records[:stopped])
    prefix = saved(first)
    first.states, _ = decode_states(prefix)
    assert saved(first) == prefix
    for event, recorded_at in records[stopped:]:
        first.record(event, recorded_at)
    assert first.emitted == whole.emitted
    assert saved(first) == saved(whole)


@st.composite
def fleets(draw: st.DrawFn) -> list[Record]:
    """Targets that mostly see the same, reported by agents in records with many results."""
    declaration, now = draw(declarations()), int(T0)
    records: list[Record] = [(structs.replace(declaration, target=target), now) for target in TARGETS]
    for _ in range(draw(st.integers(0, 40))):
        now += draw(st.sampled_from([0, 1, 5 * SECOND, MINUTE, MINUTE, 4 * MINUTE, 7 * HOUR]))
        if draw(st.integers(0, 15)) == 0:
            changed = structs.replace(draw(declarations()), target=draw(st.sampled_from(TARGETS)))
            records.append((changed, now))
        slot = now // MINUTE * MINUTE - draw(st.sampled_from([0, 0, 0, 1, 2, 70])) * MINUTE
        usual, error = draw(outcomes), draw(st.sampled_from([None, "timeout"]))
        seen = [CheckOutcome(target, check, usual, None, error) for target in TARGETS for check in CHECKS]
        for index in draw(st.lists(st.integers(0, len(seen) - 1), max_size=3)):
            seen[index] = structs.replace(seen[index], outcome=draw(outcomes))
        if draw(st.integers(0, 5)) == 0:
            seen = draw(st.permutations(seen))[draw(st.integers(0, 3)) :]
        location = draw(st.sampled_from(LOCATIONS))
        records.append((ProbeResults(location, Instant(slot), tuple(seen)), now))
    return records


def one_by_one(event: ProbeEvent) -> Iterator[ProbeEvent]:
    """The same as records that hold one result each."""
    if not isinstance(event, ProbeResults):
        yield event
        return
    for each in event.results:
        yield result(event.slot, each.outcome, event.location, each.check, each.error, each.target)


def by_target(events: list[UptimeEvent]) -> list[UptimeEvent]:
    """The events of one time with those that hold many targets divided, in the order of a record's events."""
    changes = [event for event in events if isinstance(event, TargetStateChanged)]
    observed = [
        (event.through, target)
        for event in events
        if isinstance(event, TargetsObserved)
        for target in event.targets
    ]
    return [*changes, *(TargetsObserved((target,), through) for through, target in sorted(observed))]


@FEW
@given(fleets(), st.data())
def test_events_are_the_same_whether_records_hold_many_results_or_one_and_states_are_shared_or_not(
    records: list[Record], data: st.DataObject
) -> None:
    """Saving makes targets share equal states, and states that are restored are other objects."""
    many, single, restored = UptimeStory(), UptimeStory(), UptimeStory()
    earlier: list[tuple[dict[str, TargetState], bytes]] = []
    for event, now in records:
        events = by_target(many.record(event, now))
        assert by_target([each for one in one_by_one(event) for each in single.record(one, now)]) == events
        assert by_target(restored.record(event, now)) == events
        if data.draw(st.integers(0, 3)) == 0:
            restored.states, _ = decode_states(saved(restored))
        earlier.append((dict(many.states), saved(many)))
    assert saved(many) == saved(single) == saved(restored)
    for states, as_saved in earlier:
        assert encode_states(states, {}) == as_saved, "a state that is shared was changed"


@FEW
@given(fleets())
def test_the_state_of_a_target_is_the_one_that_was_published_last(records: list[Record]) -> None:
    """Of two changes at one instant the later one counts."""
    published: dict[str, TargetStateChanged] = {}
    story = record_all(records)
    for event in story.emitted:
        if isinstance(event, TargetStateChanged):
            published[event.target] = max(event, published.get(event.target, event), key=lambda one: one.at)
    for target, state in story.states.items():
        assert state.status.state == (published[target].state if target in published else "unmeasured")


def test_a_record_without_results_changes_nothing() -> None:
    story = UptimeStory(declared())
    before = saved(story)
    assert story.record(ProbeResults("zrh", T0, ()), T0) == []
    assert saved(story) == before


def test_targets_that_see_the_same_share_their_state_and_do_so_again_after_an_outage() -> None:
    names = [f"app-{number}" for number in range(100)]
    story = UptimeStory(*(declared(target=name) for name in names))

    def record_slot(minute: int, down: str | None = None) -> int:
        results = [CheckOutcome(name, "icmp", "down" if name == down else "up", None, None) for name in names]
        slot = Instant(T0 + minute * MINUTE)
        story.record(ProbeResults("zrh", slot, tuple(results)), slot + SECOND)
        return len(set(story.states.values()))

    assert [record_slot(minute) for minute in range(3)] == [1, 1, 1]
    assert [record_slot(minute, "app-7") for minute in range(3, 6)] == [2, 2, 2]
    assert [record_slot(minute) for minute in range(6, 8)] == [2, 1]


def test_targets_reported_in_records_of_their_own_share_their_state_once_it_is_saved() -> None:
    story = UptimeStory(declared(target="app"), declared(target="db"))
    for target in ("app", "db"):
        story.record(result(T0, "up", target=target), T0)
    assert story.states["app"] is not story.states["db"]
    saved(story)
    assert story.states["app"] is story.states["db"]


@st.composite
def spools(draw: st.DrawFn, most: int = 25) -> tuple[TargetDeclared, dict[str, list[ProbeResult]]]:
    """What each location reports, in its order; some results are lost, the last slot is reported by all."""
    declaration = declared(
        CHECKS, LOCATIONS, confirm_down=draw(st.integers(1, 3)), confirm_up=draw(st.integers(1, 3))
    )
    slots = draw(st.integers(1, most))
    reports: dict[str, list[ProbeResult]] = {}
    for location in LOCATIONS:
        reports[location] = [
            result(T0 + number * MINUTE, draw(outcomes), location, check)
            for number in range(slots)
            for check in CHECKS
            if number == slots - 1 or draw(st.integers(0, 5))
        ]
    return declaration, reports


@st.composite
def arrivals(draw: st.DrawFn, reports: dict[str, list[ProbeResult]]) -> list[ProbeResult]:
    order = draw(st.permutations([name for name, spool in reports.items() for _ in spool]))
    waiting = {name: iter(spool) for name, spool in reports.items()}
    return [next(waiting[name]) for name in order]


@FEW
@given(spools(), st.data())
def test_any_interleaving_of_the_locations_gives_the_same_events(
    given_spools: tuple[TargetDeclared, dict[str, list[ProbeResult]]], data: st.DataObject
) -> None:
    declaration, reports = given_spools
    emitted = []
    for _ in range(2):
        story = UptimeStory(declaration)
        for number, event in enumerate(data.draw(arrivals(reports))):
            story.record(event, T0 + HOUR + number * 10)
        assert story.states["app"].undecided is None
        emitted.append(story.emitted)
    assert emitted[0] == emitted[1]


@FEW
@given(spools(), st.data())
def test_repeated_records_change_nothing(
    given_spools: tuple[TargetDeclared, dict[str, list[ProbeResult]]], data: st.DataObject
) -> None:
    """A repeat at any later place and time: the timeline, the waiting and the time of the target stay."""
    declaration, reports = given_spools
    once = data.draw(arrivals(reports))
    now = T0 + HOUR
    plain, repeated = UptimeStory(declaration), UptimeStory(declaration)
    for number, event in enumerate(once):
        now += data.draw(st.sampled_from([0, SECOND, 2 * MINUTE, HOUR]))
        plain.record(event, now)
        repeated.record(event, now)
        for _ in range(data.draw(st.integers(0, 2))):
            now += data.draw(st.sampled_from([0, SECOND, 10 * MINUTE]))
            assert repeated.record(once[data.draw(st.integers(0, number))], now) == []
    assert repeated.emitted == plain.emitted
    assert saved(repeated) == saved(plain)
