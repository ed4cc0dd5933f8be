"""An older, released form of checkpoint that holds a whole state. The SLA service no longer uses it."""

from __future__ import annotations

import zlib

import msgspec
from msgspec import Struct

from services.sla.checkpoints.contents import CreditState, Shards, pack_shards, unpack_shards


class Checkpoint(Struct, frozen=True, array_like=True):
    """A saved `CreditState`, and the later events up to the last credit before the next checkpoint."""

    common: bytes
    subscriptions: Shards
    timelines: Shards
    events: bytes
    tickets: Shards = []
    observed: dict[str, int] = {}


def pack_checkpoint(state: CreditState, events: list[tuple[int, bytes]]) -> Checkpoint:
    """Packs `state` into a checkpoint. `events` are the (entry offset, event bytes) pairs that follow it."""
    subscriptions, timelines, tickets = map(
        pack_shards, (state.subscriptions, state.timelines, state.tickets)
    )
    packed_events = zlib.compress(msgspec.msgpack.encode(events))
    return Checkpoint(state.common, subscriptions, timelines, packed_events, tickets, state.observed)


def unpack_state(checkpoint: Checkpoint) -> CreditState:
    parts = checkpoint.subscriptions, checkpoint.timelines, checkpoint.tickets
    subscriptions, timelines, tickets = map(unpack_shards, parts)
    return CreditState(checkpoint.common, subscriptions, timelines, tickets, checkpoint.observed)
