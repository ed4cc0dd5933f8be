"""The snapshots of the SLA projection. Without a snapshot, the journal is replayed from its beginning."""

from __future__ import annotations

import asyncio

from msgspec import Struct

from garant.events.codec import state_decoder
from services.sla.projections.engine.history import STATE_VERSION, History
from services.sla.projections.measures.subscriptions import share_strings
from services.sla.runtime.state_store import StateStore
from shared.settings import KafkaSettings
from shared.topics import SLA_STATE


class Snapshot(Struct):
    """The saved state of the SLA projection for one journal partition.

    `origins` lets the journal writer recognise duplicate events. An event's `Origin` is the position of the
    input that caused the event. For each source, `origins` has the highest (offset, step) in the journal.
    """

    history: History
    origins: dict[str, tuple[int, int]] = {}


_decoder = state_decoder(Snapshot)


def decode_snapshot(data: bytes) -> Snapshot:
    """Decodes an encoded snapshot. Raises msgspec.DecodeError, ValueError and KeyError."""
    snapshot = _decoder.decode(data)
    snapshot.history.subscriptions = share_strings(snapshot.history.subscriptions)
    return snapshot


def restore_history(settings: KafkaSettings, partition: int) -> History:
    """Returns a journal partition's history from its last snapshot, or an empty history if there is no usable
    snapshot."""
    store = StateStore(settings, SLA_STATE, STATE_VERSION, partition)
    snapshot = asyncio.run(store.restore(decode_snapshot))
    return History(partition=partition) if snapshot is None else snapshot.history
