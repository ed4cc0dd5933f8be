"""The timelines of all targets in one journal partition, stored compactly.

Every journal partition holds the timeline of every target. Nearly all timelines are short, because most
targets stay up for months. A short timeline is stored in encoded form, and decoded when it is needed.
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
"""A timeline with more state changes than this is stored decoded, because decoding it would be slow."""


class _Observation(Struct, eq=False, gc=False):
    """The instant (ms) up to which a target was observed. Several targets can share one such object."""

    through: int


class TargetGroup(_Observation, eq=False, gc=False):
    """Targets that one event reported as observed. They share one "observed up to" time, for fast updates."""

    targets: Sequence[str]
    """The targets that one event reported as observed. A later event with the same list updates the whole
    group at once. If a target moves to another group, the list is emptied so that no event matches it."""
    apart: set[str]
    """The names in `targets` that do not share the group's `through` at present. Each of these targets has
    its own time up to which it was observed."""

    @classmethod
    def of(cls, targets: Sequence[str]) -> TargetGroup:
        """Returns a new group for the list `targets`. It has no members until `extend_group` adds them."""
        return cls(-NEVER, targets, set(targets))


class TimelineStore(Mapping[str, Timeline]):
    """Timelines by target. A lookup may return a copy, so assign a timeline back after changing it."""

    def __init__(self, saved_form: tuple[Iterable[str], Iterable[int], Iterable[Any]] = ((), (), ())) -> None:
        """Restores a store from its `saved_form`. Raises ValueError if that is malformed."""
        names, through, timelines = saved_form
        self._timelines: dict[str, bytes | Timeline] = {
            sys.intern(name): timeline if isinstance(timeline, bytes) else msgspec.convert(timeline, Timeline)
            for name, timeline in zip(names, timelines, strict=True)
        }
        observation = cache(_Observation)  # most targets were observed up to the same instant
        self._observed = dict(zip(self._timelines, map(observation, through), strict=True))
        """The current `Timeline.through` of each target.

        It changes every hour, so it is kept apart from the stored timelines, whose own value may be out of
        date.
        """

    @property
    def saved_form(self) -> tuple[list[str], list[int], list[bytes | Timeline]]:
        """The store for a snapshot: the targets' names, the times observed up to (ms), and the timelines.

        The names are a list of their own to avoid memory fragmentation. Loading replaces them with interned
        strings, and the freed originals would otherwise leave gaps between the timelines.
        """
        through = [each.through for each in self._observed.values()]
        return list(self._timelines), through, list(self._timelines.values())

    def extend_observation(self, targets: Sequence[str], through: int) -> bool:
        """Records that `targets` were observed up to `through` (ms), and returns True.

        Returns False and changes nothing if any of the targets was already observed beyond `through`.
        """
        return self.extend_group(TargetGroup.of(targets), set(targets), through)

    def extend_group(self, group: TargetGroup, joining: set[str], through: int) -> bool:
        """Adds the `joining` targets to `group`, and records that all members were observed up to `through`.

        Returns False and changes nothing if any of these targets was already observed beyond `through` (ms).
        """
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
        """Takes `target` out of its `TargetGroup`, so that extending the group's observed time no longer
        affects the target."""
        if isinstance(group := self._observed.get(target), TargetGroup):
            group.apart.add(target)
            self._observed[target] = _Observation(group.through)

    def __setitem__(self, target: str, timeline: Timeline) -> None:
        name = target if target in self._timelines else sys.intern(target)
        short = len(timeline.changed_at) <= MAX_PACKED
        plain = short and not (
            timeline.corrections or timeline.maintenance or timeline.counts or timeline.exclusions
        )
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
