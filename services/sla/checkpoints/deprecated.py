"""Released names that the SLA service itself no longer uses: a checkpoint with a whole state in it."""

from __future__ import annotations

import zlib

import msgspec
from msgspec import Struct

from services.sla.checkpoints.contents import CreditState, Shards, pack_shards, unpack_shards


class Checkpoint(Struct, frozen=True, array_like=True):
    """A `CreditState`, and the events that the following entries caused, up to the last credit among them."""

    common: bytes
    subscriptions: Shards
    timelines: Shards
    events: bytes
    tickets: Shards = []
    observed: dict[str, int] = {}


def pack_checkpoint(state: CreditState, events: list[tuple[int, bytes]]) -> Checkpoint:
    """Returns the checkpoint with this state, and the events after it by the offsets of their entries."""
    subscriptions, timelines, tickets = map(
        pack_shards, (state.subscriptions, state.timelines, state.tickets)
    )
    packed_events = zlib.compress(msgspec.msgpack.encode(events))
    return Checkpoint(state.common, subscriptions, timelines, packed_events, tickets, state.observed)


def unpack_state(checkpoint: Checkpoint) -> CreditState:
    """Returns the whole state in a checkpoint."""
    parts = checkpoint.subscriptions, checkpoint.timelines, checkpoint.tickets
    subscriptions, timelines, tickets = map(unpack_shards, parts)
    return CreditState(checkpoint.common, subscriptions, timelines, tickets, checkpoint.observed)
