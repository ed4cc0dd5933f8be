"""Records probe results in the uptime projection, and returns the events that it emits in a readable form."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Literal

from garant.events import (
    Check,
    Evidence,
    ProbeEvent,
    ProbeResult,
    State,
    TargetDeclared,
    TargetsObserved,
    TargetStateChanged,
)
from garant.events.codec import decode_probe_event, encode
from garant.time import MINUTE, Instant, parse_instant
from services.sla.projections.states.target_state import TargetState
from services.sla.projections.states.uptime_projection import UptimeEvent, apply_probe_event
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS

T0 = parse_instant("2026-11-02T10:01:00.000Z")
"""Slot 0 of these tests; a minute after a full hour, so that hours do not come up by chance."""

Outcome = Literal["up", "down", "unknown"]
WORDS: dict[str, Outcome] = {"u": "up", "d": "down", "?": "unknown"}


def declared(
    checks: Sequence[str] = ("icmp",),
    locations: Sequence[str] = ("zrh",),
    *,
    optional: Sequence[str] = (),
    interval_s: int = 60,
    confirm_down: int = 2,
    confirm_up: int = 2,
    target: str = "app",
    at: int = T0,
) -> TargetDeclared:
    every = (*(Check(check, True) for check in checks), *(Check(check, False) for check in optional))
    return TargetDeclared(
        target, "App", interval_s, every, tuple(locations), confirm_down, confirm_up, Instant(at)
    )


def result(
    slot: int,
    outcome: Outcome,
    location: str = "zrh",
    check: str = "icmp",
    error: str | None = None,
    target: str = "app",
) -> ProbeResult:
    return ProbeResult(target, check, location, Instant(slot), outcome, None, error)


class UptimeStory:
    """The uptime projection of one partition. The records are appended one after another."""

    def __init__(self, *declarations: TargetDeclared) -> None:
        self.states: dict[str, TargetState] = {}
        self.emitted: list[UptimeEvent] = []
        for declaration in declarations:
            self.record(declaration, declaration.at)

    def record(self, event: ProbeEvent, recorded_at: int) -> list[UptimeEvent]:
        """Appends one record; returns the events that it causes."""
        emitted = list(apply_probe_event(self.states, event, recorded_at))
        self.emitted += emitted
        return emitted

    def vote(
        self,
        minute: int,
        votes: str,
        *,
        at: int | None = None,
        check: str = "icmp",
        locations: Sequence[str] = ("zrh", "gva", "fra", "lon"),
    ) -> list[tuple[int, State]]:
        """Records one slot. `votes` has a letter for each location: u(p), d(own), ?(unknown) or . (none).

        The results are recorded a second after the slot, or at minute `at`. Returns the changes of state.
        """
        recorded_at = T0 + (minute if at is None else at) * MINUTE + 1_000
        emitted: list[UptimeEvent] = []
        for letter, location in zip(votes, locations, strict=False):
            if letter != ".":
                slot = T0 + minute * MINUTE
                emitted += self.record(result(slot, WORDS[letter], location, check), recorded_at)
        return changes(emitted)

    def slots(self, letters: str, start: int = 0, step: int = 1) -> list[tuple[int, State]]:
        """Records slot after slot from minute `start`, one letter each, from one location."""
        emitted: list[tuple[int, State]] = []
        for number, letter in enumerate(letters):
            emitted += self.vote(start + number * step, letter)
        return emitted

    def changes(self) -> list[tuple[int, State]]:
        return changes(self.emitted)

    def hours(self) -> list[Instant]:
        return [event.through for event in self.emitted if isinstance(event, TargetsObserved)]

    @property
    def last_change(self) -> TargetStateChanged:
        return [event for event in self.emitted if isinstance(event, TargetStateChanged)][-1]


def changes(emitted: Iterable[UptimeEvent]) -> list[tuple[int, State]]:
    """The changes of state as (minute after T0, state), in the order in which they were emitted."""
    return [
        ((event.at - T0) // MINUTE, event.state) for event in emitted if isinstance(event, TargetStateChanged)
    ]


def timeline(emitted: Iterable[UptimeEvent]) -> list[tuple[int, State]]:
    """The resulting states by time: of two changes at one instant the later one counts."""
    latest: dict[int, State] = dict(changes(emitted))
    steps: list[tuple[int, State]] = []
    for at, state in sorted(latest.items()):
        if not steps or steps[-1][1] != state:
            steps.append((at, state))
    return steps


def evidence(*votes: tuple[str, str, str | None]) -> tuple[Evidence, ...]:
    return tuple(Evidence(*vote) for vote in votes)


def expected_changes(settings: KafkaSettings) -> set[bytes]:
    """The events that the probe results on the topic lead to."""
    changes: set[bytes] = set()
    partitions: dict[int, dict[str, TargetState]] = {}
    for record in read_topic(settings, PROBE_RESULTS):
        event = decode_probe_event(record.value or b"")
        states = partitions.setdefault(record.partition, {})
        events = apply_probe_event(states, event, record.timestamp_ms)
        changes |= {encode(event) for event in events}
    return changes
