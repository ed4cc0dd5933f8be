"""Encodes and decodes snapshots of the uptime projection. A state that many targets share is saved once.

The format is plain msgpack: first the quorum policies, then each distinct `TargetState` with the number of
its policy, then the targets with the number of their state. A set of voters is an integer, or bytes if the
target has more than 64 voters, because msgpack has no larger integers. Increase `STATE_VERSION` after any
change to a saved struct, even to the order of its fields, except for a new last field with a default.
"""

from __future__ import annotations

import sys
from array import array
from collections.abc import Callable
from typing import Any, Final

import msgspec
from msgspec import Raw, Struct
from msgspec.structs import replace

from services.sla.projections.states.quorum import QuorumPolicy, quorum_policy
from services.sla.projections.states.target_state import Numbers, TargetState

STATE_VERSION: Final = 2


class Endings(Struct, array_like=True):
    """A partition's progress in "ending" targets: marking them as unmeasured once their results stop."""

    since: int = 0
    """Targets that fell silent before this instant (ms) are not marked as unmeasured. They fell silent under
    an earlier release, and marking them now would change closed months."""
    published: int = 0
    """The number of events about silent targets that were published since the last applied record."""
    unpublished: list[bytes] = []
    """The encoded events that the states already reflect, and that are still to be published."""


class _SavedStates(Struct, array_like=True):
    policies: list[tuple[int, int, int, tuple[str, ...], tuple[str, ...]]]
    states: Raw
    targets: list[str]
    state_of: list[int]
    """For each of `targets`, the index of its state in `states`."""
    changed_at: list[int]
    """For each of `targets`, when its last published state began (ms); 0 if no state was published."""
    endings: Endings | None = None


_decoder = msgspec.msgpack.Decoder(_SavedStates)


def encode_states(
    states: dict[str, TargetState], changed_at: dict[str, int], endings: Endings | None = None
) -> bytes:
    """Encodes each target's state, and `changed_at`: when the target's last published state began (ms).

    As a side effect, targets with equal states in `states` are made to share one object. This restores the
    sharing that is lost whenever targets differ for a time, for example while one of them is down.
    """
    policies: dict[QuorumPolicy, int] = {}

    def encode(value: Any) -> Any:
        if isinstance(value, QuorumPolicy):
            return policies.setdefault(value, len(policies))
        if isinstance(value, array):
            return value.tolist()
        raise NotImplementedError(f"{type(value).__name__} is not part of a target's state")

    encoder = msgspec.msgpack.Encoder(enc_hook=encode)
    targets = sorted(states)
    in_order = [states[target] for target in targets]
    distinct: dict[bytes, TargetState] = {}
    same_as = {
        state: distinct.setdefault(encoder.encode(_convert_sets(state, _bits_to_bytes)), state)
        for state in dict.fromkeys(in_order)
    }
    if len(distinct) < len(same_as):
        for target, state in states.items():
            states[target] = same_as[state]
    numbers = {state: number for number, state in enumerate(distinct.values())}
    saved = _SavedStates(
        [policy.parameters() for policy in policies],
        Raw(msgspec.msgpack.encode([Raw(data) for data in distinct])),
        targets,
        [numbers[same_as[state]] for state in in_order],
        [changed_at.get(target, 0) for target in targets],
        endings,
    )
    return msgspec.msgpack.encode(saved)


def decode_states(data: bytes) -> tuple[dict[str, TargetState], dict[str, int]]:
    """Returns the `states` and `changed_at` that `encode_states` encoded. Raises msgspec.DecodeError."""
    saved = _decoder.decode(data)
    policies = [quorum_policy(*parameters) for parameters in saved.policies]

    def decode(kind: type, value: Any) -> Any:
        return policies[value] if kind is QuorumPolicy else Numbers("q", value)

    decoded = msgspec.msgpack.decode(saved.states, type=list[TargetState], dec_hook=decode)
    states = [_convert_sets(state, _bits_from_bytes) for state in decoded]
    targets = [sys.intern(target) for target in saved.targets]
    return (
        {target: states[number] for target, number in zip(targets, saved.state_of, strict=True)},
        {target: at for target, at in zip(targets, saved.changed_at, strict=True) if at},
    )


def decode_endings(data: bytes) -> Endings | None:
    """Returns a snapshot's `endings`, which releases up to 0.4.0 did not save. Raises msgspec.DecodeError."""
    return _decoder.decode(data).endings


def _convert_sets(state: TargetState, convert: Callable[[Any], Any]) -> TargetState:
    """Applies `convert` to each bit set in the state, if the target has more than 64 voters."""
    if state.policy.size <= 64:
        return state
    undecided = [
        replace(votes, up=convert(votes.up), down=convert(votes.down), unknown=convert(votes.unknown))
        for votes in state.undecided or ()
    ]
    return replace(
        state,
        down_checks=convert(state.down_checks),
        given_up=convert(state.given_up),
        awaited=convert(state.awaited),
        undecided=undecided or None,
    )


def _bits_to_bytes(bits: int) -> bytes:
    return bits.to_bytes(-(-bits.bit_length() // 8), "little")


def _bits_from_bytes(data: bytes) -> int:
    return int.from_bytes(data, "little")
