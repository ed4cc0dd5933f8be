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

from services.sla.projections.measures.timeline import NEVER, Timeline

MAX_PACKED: Final = 8
"""A timeline with more changes is stored decoded: to decode a long one for each event would be slow."""


class _Observation(Struct, eq=False, gc=False):
    """Up to when (ms) some targets were observed."""

    through: int


class TargetGroup(_Observation, eq=False, gc=False):
    """Targets that are reported in one list, and can be observed further in one step."""

    targets: Sequence[str]
    """Empty once some of them have joined another group."""
    apart: set[str]
    """Those of the `targets` for which `through` does not hold."""

    @classmethod
    def of(cls, targets: Sequence[str]) -> TargetGroup:
        """A group that none of its `targets` has joined yet."""
        return cls(-NEVER, targets, set(targets))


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
        return self.extend_group(TargetGroup.of(targets), set(targets), through)

    def extend_group(self, group: TargetGroup, joining: set[str], through: int) -> bool:
        """Does the same for the targets that are in `group`, and for those that are `joining` it."""
        if group.through > through:
            return False
        if joining:
            before = set(map(self._observed.__getitem__, joining))
            if any(each.through > through for each in before):
                return False
            for each in before:
                if isinstance(each, TargetGroup):
                    each.targets = ()
            self._observed.update(dict.fromkeys(joining, group))
            group.apart -= joining
        group.through = int(through)
        return True

    def separate(self, target: str) -> None:
        """Takes a target out of its group."""
        if isinstance(group := self._observed.get(target), TargetGroup):
            group.apart.add(target)
            self._observed[target] = _Observation(group.through)

    def __setitem__(self, target: str, timeline: Timeline) -> None:
        name = target if target in self._timelines else sys.intern(target)
        short = len(timeline.changed_at) <= MAX_PACKED
        plain = short and not timeline.corrections and not timeline.maintenance and not timeline.counts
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
