"""Stores a checkpoint's named, append-only lists: changes to the SLA state, and events from the journal.

Each write adds a batch of items, called a segment. As in an LSM tree, the newest segments are merged unless
they differ greatly in size. So an item is seldom written again, and there are only a few segments. A segment
is divided into shards by list name, and a reader fetches only the shards that it needs.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterable, Sequence
from functools import cache

import msgspec

from services.sla.checkpoints.contents import Shards, shard_of
from services.sla.checkpoints.store import CheckpointReader, CheckpointStore, Segment, Stored, decoding

Lists = dict[str, list[bytes]]

_SHARD_BYTES = 512 * 1024
"""The approximate size of a shard before compression."""
_GROWTH = 4
"""Each segment is more than this many times as large as the next one."""

_shard = msgspec.msgpack.Decoder(Lists)


class SegmentReader:
    """Reads a checkpoint's named lists, joined across `segments`. Its methods raise CheckpointUnusable."""

    def __init__(self, reader: CheckpointReader, partition: int, segments: Sequence[Segment]) -> None:
        self._reader = reader
        self._partition = partition
        self._segments = segments
        self._load_once = cache(self._load)

    def look_up(self, names: Iterable[str]) -> Lists:
        """Returns the list stored under each of `names`. An unknown name gets an empty list."""
        with decoding():
            return _look_up([segment.shards for segment in self._segments], names, self._load_once)

    def load_all(self) -> Lists:
        packed = self.load_packed()
        with decoding():
            return unpack_all(packed)

    def load_packed(self) -> list[Shards]:
        """Returns each segment as it is stored, for `look_up_packed`."""
        return [
            [self._reader.load(self._partition, one, bytes) for one in its.shards] for its in self._segments
        ]

    def _load(self, shard: Stored) -> Lists:
        data = self._reader.load(self._partition, shard, bytes)
        with decoding():
            return _unpack(data)


def look_up_packed(segments: Iterable[Shards], names: Iterable[str]) -> Lists:
    """Like `SegmentReader.look_up`, for segments that are in memory."""
    return _look_up(segments, names, cache(_unpack))


def unpack_all(segments: Iterable[Shards]) -> Lists:
    """Returns all lists of `segments` that are in memory."""
    lists = Lists()
    for shards in segments:
        for number, shard in enumerate(shards):
            for name, items in _unpack(shard).items():
                if shard_of(name, len(shards)) == number:  # skip names that `look_up` would miss
                    lists.setdefault(name, []).extend(items)
    return lists


def _look_up[T](segments: Iterable[Sequence[T]], names: Iterable[str], load: Callable[[T], Lists]) -> Lists:
    lists: Lists = {name: [] for name in names}
    for shards in segments:
        for name, items in lists.items():
            items += load(shards[shard_of(name, len(shards))]).get(name, ())
    return lists


def _unpack(shard: bytes) -> Lists:
    return _shard.decode(zlib.decompress(shard))


def pack_lists(lists: Lists, count: int) -> Shards:
    """Divides `lists` by name into `count` compressed shards."""
    shards = [Lists() for _ in range(count)]
    for name, items in lists.items():
        shards[shard_of(name, count)][name] = items
    return [zlib.compress(msgspec.msgpack.encode(shard), 3) for shard in shards]


def extend_segments(
    reader: CheckpointReader, store: CheckpointStore, partition: int, segments: Sequence[Segment], new: Lists
) -> tuple[Segment, ...]:
    """Appends the `new` items to the lists in `segments`, and returns the segments that hold the result.
    Raises CheckpointUnusable and KafkaError."""
    if not new:
        return tuple(segments)
    kept, size = list(segments), sum(len(item) for items in new.values() for item in items)
    while kept and kept[-1].size <= _GROWTH * size:
        size += kept.pop().size
    lists = SegmentReader(reader, partition, segments[len(kept) :]).load_all()
    for name, items in new.items():
        lists.setdefault(name, []).extend(items)
    saved = tuple(map(store.save, pack_lists(lists, size // _SHARD_BYTES + 1)))
    return (*kept, Segment(size, saved))
