"""What a checkpoint contains, and the two indexes that are kept beside the checkpoints.

The state is kept as one value for each subscription and target. Whoever explains a credit rebuilds only those
of one subscription and its targets, however many others there are.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, TypeAlias

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from garant.events.codec import Undecodable, decode_credit, encode_state, state_decoder
from garant.events.origin import ORIGIN
from garant.time import DAY
from services.sla.checkpoints.credit_revisions import target_event
from services.sla.projections.engine.history import History
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from services.sla.projections.measures.timeline import Timeline
from services.sla.projections.promises.deadlines import TicketHistory
from shared.kafka.blocking_reader import Record

COMMON, SUBSCRIPTION, TIMELINE, TICKETS = "common", "subscription/", "timeline/", "tickets/"
"""How the names of a state's values begin."""
_NAMES_A_SHARD = 200

Shards: TypeAlias = list[bytes]
"""Encoded values by name, divided and compressed."""

TargetEvents: TypeAlias = dict[str, list[tuple[int, str | None, bytes]]]
"""By target the entries that `target_event` selects: offset, origin and bytes of each entry."""

CreditOffsets: TypeAlias = dict[str, list[int]]
"""By the id of a credit, the offsets of its records in a partition of sla.credits."""


class CreditState(Struct, frozen=True):
    """All of a history that credits depend on, encoded. The same journal always leads to the same bytes."""

    common: bytes
    """The history without subscriptions, targets and tickets: position, digest, sources and terms."""
    subscriptions: dict[str, bytes]
    timelines: dict[str, bytes]
    tickets: dict[str, bytes] = {}
    """By subscription, the tickets that have a late credit or can still earn one."""
    observed: dict[str, int] = {}
    """Until when each target was observed (ms), for those of the last day. It is left out of their timelines,
    which would otherwise change every hour."""


class SavedInterval(Struct, frozen=True, array_like=True):
    """What is new in every checkpoint. The rest of its state is rebuilt from deltas."""

    observed: Shards
    events: bytes
    """What the following entries caused, up to the last credit among them. Compressed: a list with the offset
    of the entry and the bytes of each event. They are there to calculate the running digest, and need not be
    trusted: with other bytes, the digest of a published credit would not come out."""


def credit_state(history: History) -> CreditState:
    """Returns the part of `history` that a checkpoint keeps."""
    terms = history.terms
    plans = [one for version in terms.accepted for one in version.terms.of_all_plans()]
    if not any(one.credits.caps or (one.uptime and one.uptime.termination) for one in plans):
        terms = replace(terms, built_in_applied=msgspec.UNSET)  # no other rule depends on it
    common = History(
        history.partition,
        history.position,
        history.recorded_at,
        history.digest,
        history.sources,
        terms,
        held=history.held,
    )
    timelines, observed = {}, {}
    for name, timeline in history.targets.items():
        if timeline.through > history.recorded_at - DAY:
            observed[name] = int(timeline.through)
        timelines[name] = encode_state(replace(timeline, through=0) if name in observed else timeline)
    return CreditState(
        encode_state(common),
        {name: _encode_subscription(one) for name, one in history.subscriptions.items()},
        timelines,
        _encode_tickets(history) if any(one.support and one.support.late_credit for one in plans) else {},
        observed,
    )


def _encode_tickets(history: History) -> dict[str, bytes]:
    kept: dict[str, dict[str, TicketHistory]] = {}
    for name, ticket in history.tickets.items():
        if ticket.ending is not None:
            is_open = ticket.response_at is None and not ticket.withdrawn
            if is_open or name in (history.subscriptions[ticket.subscription].late_tickets or ()):
                kept.setdefault(ticket.subscription, {})[name] = replace(ticket, work={}, resolution=None)
    return {subscription: encode_state(tickets) for subscription, tickets in kept.items()}


def _encode_subscription(subscription: SubscriptionHistory) -> bytes:
    years = {
        day: replace(year, used_minutes=0, minutes_by_ticket={}, warned_percents=[])
        for day, year in subscription.quota_years.items()
    }
    return encode_state(replace(subscription, evaluated_at=0, quota_years=years, worked_tickets={}))


def decode_subscription(data: bytes, now: int) -> SubscriptionHistory:
    """Returns a subscription of a state whose last entry was recorded at `now` (ms)."""
    # `evaluated_at` depends on which updates without effect were skipped, and so on restarts and releases.
    # All that was due by `now` has happened, so `now` leads to the same events.
    return replace(_subscription.decode(data), evaluated_at=now)


def decode_timeline(data: bytes, target: str, interval: SavedInterval) -> Timeline:
    """Returns the timeline of a target in the state at the beginning of `interval`."""
    timeline = _timeline.decode(data)
    for through in look_up(interval.observed, (target,)).values():
        timeline.through = msgspec.msgpack.decode(through, type=int)
    return timeline


def name_values(state: CreditState) -> dict[str, bytes]:
    """Returns the values of `state` that are kept as deltas: all but `observed`."""
    parts = {SUBSCRIPTION: state.subscriptions, TIMELINE: state.timelines, TICKETS: state.tickets}
    values = {kind + name: value for kind, part in parts.items() for name, value in part.items()}
    return {COMMON: state.common} | values


def pack_interval(state: CreditState, events: list[tuple[int, bytes]]) -> SavedInterval:
    """Packs the interval that begins with `state`, and has these events by the offsets of their entries."""
    return SavedInterval(pack_index(state.observed), zlib.compress(msgspec.msgpack.encode(events)))


def unpack_observed(interval: SavedInterval) -> dict[str, int]:
    """Returns `CreditState.observed`."""
    packed = unpack_shards(interval.observed)
    return {name: msgspec.msgpack.decode(data, type=int) for name, data in packed.items()}


def unpack_events(checkpoint: SavedInterval) -> dict[int, list[bytes]]:
    """Returns the events after a checkpoint, by the offset of the entry that caused them."""
    events: dict[int, list[bytes]] = {}
    data = zlib.decompress(checkpoint.events)
    for offset, event in msgspec.msgpack.decode(data, type=list[tuple[int, bytes]]):
        events.setdefault(offset, []).append(event)
    return events


def index_target_event(index: TargetEvents, record: Record) -> None:
    """Adds a record of the journal to `index` if it explains the state of a target."""
    if (found := target_event(record)) is not None:
        index.setdefault(found[0], []).append(
            (record.offset, record.headers.get(ORIGIN), record.value or b"")
        )


def index_credit(index: CreditOffsets, record: Record) -> None:
    """Adds a record of sla.credits to `index` if it is a credit, whoever has published it."""
    with suppress(Undecodable):
        index.setdefault(decode_credit(record.value or b"").credit, []).append(record.offset)


def pack_index(index: Mapping[str, Any]) -> Shards:
    """Packs `TargetEvents`, `CreditOffsets` or other values by name."""
    return pack_shards({name: msgspec.msgpack.encode(value) for name, value in index.items()})


def unpack_target_events(shards: Shards, targets: Iterable[str] | None = None) -> TargetEvents:
    """Returns the events of `targets`, or those of all."""
    packed = unpack_shards(shards) if targets is None else look_up(shards, targets)
    return {name: _target_events.decode(data) for name, data in packed.items()}


def unpack_credit_offsets(shards: Shards, credits: Iterable[str] | None = None) -> CreditOffsets:
    """Returns the offsets of `credits`, or those of all."""
    packed = unpack_shards(shards) if credits is None else look_up(shards, credits)
    return {name: _offsets.decode(data) for name, data in packed.items()}


def look_up(shards: Shards, names: Iterable[str]) -> dict[str, bytes]:
    """Returns the values of those `names` that have one."""
    numbers = {name: shard_of(name, len(shards)) for name in names}
    opened = {number: _shard.decode(zlib.decompress(shards[number])) for number in set(numbers.values())}
    return {name: opened[number][name] for name, number in numbers.items() if name in opened[number]}


def pack_shards(values: Mapping[str, bytes]) -> Shards:
    """Divides and compresses encoded values."""
    shards: list[dict[str, bytes]] = [{} for _ in range(len(values) // _NAMES_A_SHARD + 1)]
    for name, value in values.items():
        shards[shard_of(name, len(shards))][name] = value
    return [zlib.compress(msgspec.msgpack.encode(shard)) for shard in shards]


def unpack_shards(shards: Shards) -> dict[str, bytes]:
    """Returns all values."""
    # A name in a wrong shard does not count: a check must see exactly what `look_up` finds.
    return {
        name: value
        for number, shard in enumerate(shards)
        for name, value in _shard.decode(zlib.decompress(shard)).items()
        if shard_of(name, len(shards)) == number
    }


def shard_of(name: str, shards: int) -> int:
    """Returns which of so many `shards` has a name."""
    if not shards:
        raise ValueError("it has no shards")
    return zlib.crc32(name.encode()) % shards


_subscription = state_decoder(SubscriptionHistory)
_timeline = state_decoder(Timeline)
_shard = msgspec.msgpack.Decoder(dict[str, bytes])
_target_events = msgspec.msgpack.Decoder(list[tuple[int, str | None, bytes]])
_offsets = msgspec.msgpack.Decoder(list[int])
