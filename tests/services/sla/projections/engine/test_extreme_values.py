"""Whatever stands on a topic, both projections go on, and what they emit can be saved and read.

A few seconds of it run with the suite; `FUZZ_EVENTS=100000 GARANT_FUZZ_SEED=1` before pytest makes it
that many events, and other ones.
"""

from __future__ import annotations

import os
from random import Random
from typing import get_args

from garant import events
from garant.events.codec import (
    Undecodable,
    decode_emitted_event,
    decode_probe_event,
    encode,
    encode_entry,
    encode_state,
    state_decoder,
    type_of,
)
from garant.time import DAY, HOUR, MINUTE
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.states.state_codec import decode_states, encode_states
from services.sla.projections.states.target_state import TargetState
from services.sla.projections.states.uptime_projection import apply_probe_event
from shared.topics import MAX_RECORD_BYTES
from tests.services.sla.kit.extreme_values import Extremes
from tests.services.sla.kit.story import instant

EVENTS = int(os.environ.get("FUZZ_EVENTS", "500"))
SEED = int(os.environ.get("GARANT_FUZZ_SEED", "0"))
KINDS = get_args(events.Event)
STORY = 100
"""Events that meet each other. Then it begins anew, or each would cost more than the one before."""
BEGINNING = (events.SubscriptionStarted, events.TargetDeclared, events.TicketOpened) * 2
PAUSES = (0, 1, MINUTE, MINUTE, HOUR, DAY, 30 * DAY)

_history = state_decoder(History)


class Service:
    """Both projections, stopped and started again after each event."""

    def __init__(self) -> None:
        self.states: dict[str, TargetState] = {}
        self.history = History()

    def apply(self, data: bytes, now: int) -> None:
        if type_of(data) is None:
            return  # it becomes a dead letter
        try:
            event = decode_probe_event(data)
        except Undecodable:
            self._record(data, now)
            return
        for change in apply_probe_event(self.states, event, now):
            self._record(encode(change), now)
        self.states, _ = decode_states(encode_states(self.states, {}))

    def _record(self, data: bytes, now: int) -> None:
        emitted = SlaProjection(self.history).apply(self.history.position + 1, encode_entry(now, data))
        for _, encoded in emitted:
            assert len(encoded) < MAX_RECORD_BYTES
            decode_emitted_event(encoded)
        self.history = _history.decode(encode_state(self.history))


def test_no_event_stops_the_projections_whatever_is_in_it() -> None:
    for story in range(EVENTS // STORY):
        rng, service = Random(f"{SEED}/{story}"), Service()
        events = Extremes(rng, instant("2026-11-01 00:00"))
        for number in range(STORY):
            events.now += rng.choice(PAUSES)
            data = events.event(BEGINNING[number] if number < len(BEGINNING) else rng.choice(KINDS))
            try:
                service.apply(data, events.now)
            except Exception as error:
                error.add_note(f"seed {SEED}, story {story}, event {number}: {data[:500]!r}")
                raise
