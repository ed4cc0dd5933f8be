"""The saved states of both projections: what was saved is restored, and damage is noticed."""

from __future__ import annotations

import msgspec
import pytest
from msgspec.structs import replace

from garant.events.codec import encode_state, state_decoder
from garant.money import Amount
from garant.time import Instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.ticket_store import TicketStore
from services.sla.projections.engine.timeline_store import MAX_PACKED, TimelineStore
from services.sla.projections.measures.timeline import Timeline
from services.sla.projections.promises.deadlines import TicketHistory
from services.sla.projections.states.state_codec import decode_states, encode_states
from services.sla.projections.states.target_state import TargetState
from services.sla.runtime.sla_snapshots import Snapshot, decode_snapshot
from tests.services.sla.kit.example_states import long_story, probe_records
from tests.services.sla.kit.probe_story import T0, UptimeStory, declared


def probed() -> UptimeStory:
    story = UptimeStory()
    for event, recorded_at in probe_records():
        story.record(event, recorded_at)
    return story


def test_target_states_are_restored_with_the_time_of_their_last_change() -> None:
    story, changed_at = probed(), {"steady": int(T0)}
    data = encode_states(story.states, changed_at)
    states, times = decode_states(data)
    assert times == changed_at
    assert encode_states(states, times) == data
    assert {name: fields_of(state) for name, state in states.items()} == {
        name: fields_of(state) for name, state in story.states.items()
    }


def fields_of(state: TargetState) -> list[object]:
    """The fields of a state, to compare it by value."""
    return [getattr(state, field) for field in state.__struct_fields__]


def test_a_damaged_state_is_not_restored() -> None:
    data = encode_states(probed().states, {})
    for damaged in (b"", data[:-1], data[1:], b"torn"):
        with pytest.raises(msgspec.DecodeError):
            decode_states(damaged)


def test_only_target_states_can_be_saved() -> None:
    with pytest.raises(NotImplementedError, match="complex is not part of a target's state"):
        encode_states({"app": replace(probed().states["steady"], awaited=1j)}, {})


@pytest.mark.parametrize(("checks", "locations"), [(22, 3), (100, 20)])
def test_a_target_with_more_voters_than_an_integer_has_bits_is_saved_and_judged_alike(
    checks: int, locations: int
) -> None:
    """One agent stops, so that slots wait for it while the state is saved."""
    names = [f"tcp:{port}" for port in range(checks)]
    places = [f"l{number}" for number in range(locations)]
    story, waited = UptimeStory(declared(names, places, confirm_down=1, confirm_up=1)), False
    for minute in range(6):
        votes = "d" * (locations - 1) if minute else "u" * locations
        for check in names:
            story.vote(minute, votes, check=check, locations=places)
        restored, _ = decode_states(encode_states(story.states, {}))
        assert fields_of(restored["app"]) == fields_of(story.states["app"])
        story.states = restored
        waited = waited or restored["app"].undecided is not None
    assert waited
    assert story.changes() == [(0, "up"), (1, "down")]


def test_a_history_is_restored() -> None:
    """Months, credits, corrections, maintenance, terms, notices and work; amounts of money stay amounts."""
    snapshot = Snapshot(long_story().projection.history, {"uptime.changes/0": (7, 1)})
    restored = decode_snapshot(encode_state(snapshot))
    assert restored == snapshot
    assert type(restored.history.subscriptions["S-1"].prices.values[0]) is Amount


@pytest.mark.parametrize("data", [b"", b"\x00", b"torn", encode_state(History())[:-1]])
def test_a_damaged_history_is_not_restored(data: bytes) -> None:
    with pytest.raises(msgspec.DecodeError):
        state_decoder(History).decode(data)


def timeline(changes: int) -> Timeline:
    return Timeline(list(range(changes)), ["up", "down"] * (changes // 2), changes)


def test_a_change_of_a_short_timeline_counts_once_it_is_set_again() -> None:
    store = TimelineStore()
    store["app"] = timeline(2)
    changed = store["app"]
    changed.changed_at.append(9)
    assert store["app"] == timeline(2)
    store["app"] = changed
    assert store["app"].changed_at[-1] == 9
    assert isinstance(store.saved_form[-1][0], bytes)
    assert len(store) == 1


def test_a_long_timeline_is_stored_decoded() -> None:
    store, long = TimelineStore(), timeline(MAX_PACKED + 2)
    store["app"] = long
    assert store["app"] is long
    assert TimelineStore(msgspec.msgpack.decode(encode_state(store))) == store


def test_a_change_of_a_ticket_counts_once_it_is_set_again() -> None:
    store = TicketStore()
    store["T-1"] = TicketHistory("A-1", "S-1", True, "bug", "down", Instant(5))
    ticket = store["T-1"]
    ticket.revision = 2
    assert store["T-1"].revision == 0
    store["T-1"] = ticket
    assert store["T-1"].revision == 2
    assert TicketStore(msgspec.msgpack.decode(encode_state(store))) == store
    assert len(store) == 1


def test_partitions_share_the_names_of_targets() -> None:
    saved = encode_state((["a-target"], [0], [b"\x90"]))
    [one], [other] = (TimelineStore(msgspec.msgpack.decode(saved)) for _ in range(2))
    assert one is other
