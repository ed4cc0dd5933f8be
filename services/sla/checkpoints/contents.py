"""What a checkpoint contains, and the two indexes that are kept beside the checkpoints.

The state is stored as one value per subscription and one per target. Explaining a credit therefore rebuilds
only one subscription and its targets, however many others there are.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from garant.events.codec import Undecodable, decode_credit, encode_state, state_decoder
from garant.events.origin import ORIGIN
from garant.time import DAY
from services.sla.checkpoints.credit_revisions import target_event
from services.sla.projections.engine.history import History
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from services.sla.projections.measures.timeline import NEVER, Timeline
from services.sla.projections.promises.deadlines import TicketHistory
from shared.kafka.blocking_reader import Record

COMMON, SUBSCRIPTION, TIMELINE, TICKETS = "common", "subscription/", "timeline/", "tickets/"
"""The prefixes of the names under which a state's values are stored."""
_NAMES_A_SHARD = 200

Shards = list[bytes]
"""A map of names to encoded values, split into compressed shards."""

TargetEvents = dict[str, list[tuple[int, str | None, bytes]]]
"""An index of the journal entries that explain each target's state, as (offset, origin, bytes) by target."""

CreditOffsets = dict[str, list[int]]
"""The offsets of each credit's records in a partition of sla.credits, by credit id."""


class CreditState(Struct, frozen=True):
    """The encoded state from which credits are computed. The same journal always gives the same bytes."""

    common: bytes
    """The history without subscriptions, targets and tickets: position, digest, sources and terms."""
    subscriptions: dict[str, bytes]
    timelines: dict[str, bytes]
    tickets: dict[str, bytes] = {}
    """By subscription, the tickets that have earned a credit for a late response, or still can."""
    observed: dict[str, int] = {}
    """Until when each target was observed (ms), for targets observed within the last day. These times are
    stored apart from `timelines`, so that a stored timeline does not change every hour."""


class SavedInterval(Struct, frozen=True, array_like=True):
    """What a checkpoint stores in full, not as deltas: its targets' observation times and the next events."""

    observed: Shards
    events: bytes
    """The events emitted after the checkpoint, up to the interval's last credit, as a compressed list of
    (entry offset, event bytes). They are used to calculate the running digest and need not be trusted: wrong
    bytes would not give the digest of a published credit."""


def credit_state(history: History) -> CreditState:
    """Returns the part of `history` that a checkpoint keeps."""
    terms = history.terms
    plans = [one for version in terms.accepted for one in version.terms.of_all_plans()]
    if not any(one.credits.caps or (one.uptime and one.uptime.termination) for one in plans):
        terms = replace(terms, built_in_applied=msgspec.UNSET)  # only caps and termination need it
    common = History(
        history.partition,
        history.position,
        history.recorded_at,
        history.digest,
        history.sources,
        terms,
        held=history.held,
        rules_corrected=history.rules_corrected,
        marker_offset=history.marker_offset,
        marker_at=history.marker_at,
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
        if (ending := ticket.ending) is None:
            continue
        if ticket.covered:
            key, late = ticket.subscription, history.subscriptions[ticket.subscription].late_tickets or ()
            is_kept = (ticket.response_at is None and not ticket.withdrawn) or name in late
        else:
            key = uncovered_key(ticket.account)
            is_kept = min(ending.answered_at, ending.withdrawn_at) == NEVER
        if is_kept:
            kept.setdefault(key, {})[name] = replace(ticket, work={}, resolution=None)
    return {key: encode_state(tickets) for key, tickets in kept.items()}


def uncovered_key(account: str) -> str:
    """The checkpoint's key for the account's unanswered, uncovered tickets. They may still earn a credit."""
    return f"uncovered/{account}"


def _encode_subscription(subscription: SubscriptionHistory) -> bytes:
    years = {
        day: replace(year, used_minutes=0, minutes_by_ticket={}, warned_percents=[])
        for day, year in subscription.quota_years.items()
    }
    subscription = replace(subscription, successors=None, predecessors=None)  # they follow from the work
    return encode_state(replace(subscription, evaluated_at=0, quota_years=years, worked_tickets={}))


def decode_subscription(data: bytes, now: int) -> SubscriptionHistory:
    """Decodes a subscription from a checkpoint whose last journal entry was recorded at `now` (ms)."""
    # `evaluated_at` is not saved: it depends on which no-op updates were skipped, and so on restarts and
    # releases. Everything due by `now` has happened, so using `now` leads to the same events.
    return replace(_subscription.decode(data), evaluated_at=now)


def decode_timeline(data: bytes, target: str, interval: SavedInterval) -> Timeline:
    """Decodes a target's timeline from a checkpoint. `interval` supplies the time of a recent observation."""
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
    """Packs a checkpoint's observation times, and the `events` that follow it, as (entry offset, bytes)."""
    return SavedInterval(pack_index(state.observed), zlib.compress(msgspec.msgpack.encode(events)))


def unpack_observed(interval: SavedInterval) -> dict[str, int]:
    """Decodes `CreditState.observed`: the time (ms) of each recently observed target's last observation."""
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
    """Packs a mapping such as `TargetEvents` or `CreditOffsets` into shards, for lookup by key."""
    return pack_shards({name: msgspec.msgpack.encode(value) for name, value in index.items()})


def unpack_target_events(shards: Shards, targets: Iterable[str] | None = None) -> TargetEvents:
    packed = unpack_shards(shards) if targets is None else look_up(shards, targets)
    return {name: _target_events.decode(data) for name, data in packed.items()}


def unpack_credit_offsets(shards: Shards, credits: Iterable[str] | None = None) -> CreditOffsets:
    packed = unpack_shards(shards) if credits is None else look_up(shards, credits)
    return {name: _offsets.decode(data) for name, data in packed.items()}


def look_up(shards: Shards, names: Iterable[str]) -> dict[str, bytes]:
    """Returns the encoded values of `names`, leaving out the names that the shards do not contain."""
    numbers = {name: shard_of(name, len(shards)) for name in names}
    opened = {number: _shard.decode(zlib.decompress(shards[number])) for number in set(numbers.values())}
    return {name: opened[number][name] for name, number in numbers.items() if name in opened[number]}


def pack_shards(values: Mapping[str, bytes]) -> Shards:
    shards: list[dict[str, bytes]] = [{} for _ in range(len(values) // _NAMES_A_SHARD + 1)]
    for name, value in values.items():
        shards[shard_of(name, len(shards))][name] = value
    return [zlib.compress(msgspec.msgpack.encode(shard)) for shard in shards]


def unpack_shards(shards: Shards) -> dict[str, bytes]:
    # A name in a wrong shard does not count: a check must see exactly what `look_up` finds.
    return {
        name: value
        for number, shard in enumerate(shards)
        for name, value in _shard.decode(zlib.decompress(shard)).items()
        if shard_of(name, len(shards)) == number
    }


def shard_of(name: str, shards: int) -> int:
    if not shards:
        raise ValueError("it has no shards")
    return zlib.crc32(name.encode()) % shards


_subscription = state_decoder(SubscriptionHistory)
_timeline = state_decoder(Timeline)
_shard = msgspec.msgpack.Decoder(dict[str, bytes])
_target_events = msgspec.msgpack.Decoder(list[tuple[int, str | None, bytes]])
_offsets = msgspec.msgpack.Decoder(list[int])
