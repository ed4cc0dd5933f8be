"""The timelines of all targets in one journal partition, stored compactly.

Every journal partition holds the timeline of every target, and nearly all of them are short: up for months,
reported until now. A short timeline is stored as the bytes of its snapshot and decoded when it is needed.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any, Final

import msgspec
from msgspec import Struct

from services.sla.projections.timeline import Timeline

MAX_PACKED: Final = 8
"""A timeline with more changes is stored decoded: to decode a long one for each event would be slow."""


class _Observation(Struct, eq=False, gc=False):
    """Up to when (ms) some targets were observed."""

    through: int
    targets: Sequence[str] = ()
    """Set only while exactly these targets share it: then it can be extended for all of them at once."""


class TimelineStore(Mapping[str, Timeline]):
    """Timelines by target. Always set a changed timeline again: short ones are decoded copies."""

    def __init__(self, saved_form: tuple[Iterable[str], Iterable[int], Iterable[Any]] = ((), (), ())) -> None:
        """Restores a store from its `saved_form`. Raises ValueError for anything else."""
        names, through, timelines = saved_form
        self._timelines: dict[str, bytes | Timeline] = {
            sys.intern(name): timeline if isinstance(timeline, bytes) else msgspec.convert(timeline, Timeline)
            for name, timeline in zip(names, timelines, strict=True)
        }
        observation = cache(_Observation)  # most targets were observed up to the same instant
        self._observed = dict(zip(self._timelines, map(observation, through), strict=True))
        """`Timeline.through`, which changes every hour. That in a stored timeline is out of date."""

    @property
    def saved_form(self) -> tuple[list[str], list[int], list[bytes | Timeline]]:
        """What a snapshot contains.

        The names stand apart from the timelines: once read, they are interned and their memory is given back,
        which leaves no gaps between the timelines.
        """
        through = [each.through for each in self._observed.values()]
        return list(self._timelines), through, list(self._timelines.values())

    def extend_observation(self, targets: Sequence[str], through: int) -> bool:
        """Sets up to when these targets were observed, and returns True.

        Returns False and changes nothing if one of them was observed for longer before.
        """
        if self.extend_together(targets, through):
            return True
        before = set(map(self._observed.__getitem__, targets))
        if any(each.through > through for each in before):
            return False
        for each in before:
            each.targets = ()
        shared = _Observation(int(through), tuple(targets))
        self._observed.update(dict.fromkeys(targets, shared))
        return True

    def extend_together(self, targets: Sequence[str], through: int) -> bool:
        """Like `extend_observation`, in one step. Returns False unless exactly these targets were extended
        together the last time, and none of them was set or separated since."""
        shared = self._observed.get(targets[0]) if targets else None
        if shared is None or shared.through > through or shared.targets != targets:
            return False
        shared.through = int(through)
        return True

    def separate(self, target: str) -> None:
        """Ends `extend_together` for the target and those that it was observed with."""
        if (shared := self._observed.get(target)) is not None:
            shared.targets = ()

    def __setitem__(self, target: str, timeline: Timeline) -> None:
        name = target if target in self._timelines else sys.intern(target)
        short = len(timeline.changed_at) <= MAX_PACKED
        plain = short and not timeline.corrections and not timeline.maintenance
        self._timelines[name] = _encoder.encode(timeline) if plain else timeline
        self.separate(name)
        self._observed[name] = _Observation(timeline.through)

    def __getitem__(self, target: str) -> Timeline:
        stored = self._timelines[target]
        timeline = stored if isinstance(stored, Timeline) else _decoder.decode(stored)
        timeline.through = self._observed[target].through
        return timeline

    def get(self, target: str, default: Any = None) -> Any:
        return self[target] if target in self._timelines else default

    def __contains__(self, target: object) -> bool:
        return target in self._timelines

    def __iter__(self) -> Iterator[str]:
        return iter(self._timelines)

    def __len__(self) -> int:
        return len(self._timelines)


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Timeline)
