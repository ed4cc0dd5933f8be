"""Deltas rebuild every value to the byte, and have only what changed."""

from __future__ import annotations

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from services.sla.checkpoints.contents import credit_state, decode_timeline, name_values, pack_interval
from services.sla.checkpoints.deltas import PastValues, find_deltas
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from tests.kit.effort import tries
from tests.services.sla.kit.checkpoints import RECORDS

encode = msgspec.msgpack.encode
VALUES = st.recursive(
    st.sampled_from([None, True, 1, 300, "up", b"\x91"]),
    lambda inner: st.lists(inner, max_size=18) | st.dictionaries(st.integers(0, 20), inner, max_size=18),
    max_leaves=25,
)


@settings(max_examples=tries(50))
@given(st.lists(st.dictionaries(st.sampled_from("ab"), VALUES.map(encode)), max_size=4))
def test_each_state_is_rebuilt(states):
    deltas, past = {}, PastValues()
    for position, (old, new) in enumerate(zip([{}, *states], states, strict=False)):
        for name, delta in find_deltas(position, old, new):
            deltas.setdefault(name, []).append(delta)
    assert [past.at(position, deltas) for position in range(len(states))] == states


@pytest.mark.parametrize("size", [15, 1_000, 65_535])
def test_a_delta_does_not_grow_with_what_stays(size):
    """The first size and the last are those after which a container's header gets longer."""
    months, times = {number: [1, "met"] for number in range(size)}, list(range(0, 2 * size, 2))
    old = {"S": encode({"months": months, "timeline": [times, 7]})}
    times.insert(size // 2, -1)
    new = {"S": encode({"months": months | {3: [2, "met"], size: [1, "met"]}, "timeline": [times, 8]})}
    deltas = [delta for arguments in ((0, {}, old), (1, old, new)) for _, delta in find_deltas(*arguments)]
    assert PastValues().at(1, {"S": deltas}) == new
    assert len(deltas[1]) < 100


def replayed(count):
    projection = SlaProjection(History())
    for one in RECORDS[:count]:
        projection.apply(one.offset, one.value)
    return projection.history


def test_a_day_of_observation_changes_no_subscription_and_no_timeline():
    history = replayed(len(RECORDS))
    before, after = credit_state(replayed(len(RECORDS) - 1)), credit_state(history)
    assert [name for name, _ in find_deltas(0, name_values(before), name_values(after))] == ["common"]
    assert (
        decode_timeline(after.timelines["shop"], "shop", pack_interval(after, [])) == history.targets["shop"]
    )
