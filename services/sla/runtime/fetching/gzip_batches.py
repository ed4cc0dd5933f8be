"""Uncompresses Kafka's gzip record batches ahead of their reader, on another processor.

A thread has to wait for the interpreter before and after each call, which takes longer than to inflate a
batch. So many are inflated in one call, as the members of one gzip file. The layout of a batch is in
https://kafka.apache.org/documentation/#recordbatch.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import TypeAlias

import cramjam

BatchBytes: TypeAlias = bytes | memoryview

_LENGTH, _AFTER_LENGTH, _MAGIC, _CODEC, _RECORDS = 8, 12, 16, 22, 61
"""Where these begin in a batch. The codec is in the lowest three bits of its byte."""
_GZIP = 1
_GROUP_BYTES = 96 * 1024
"""So many bytes of batches are inflated at once."""
_MAX_INFLATED = 2 * 1024 * 1024
"""A group ends once it inflates to so many bytes, and a batch that has more is left to the client. Gzip can
grow a thousandfold."""


def inflate_ahead(batches: Iterable[BatchBytes]) -> Iterator[BatchBytes]:
    """Yields each batch, as a rule without gzip. Its checksum is wrong then: check it before.

    The first ones are inflated in the caller's thread, so that a few new records wait for no other.
    """
    groups = _in_groups(batches)
    ready = _inflate(next(groups, []))
    for group in groups:
        inflating = _thread_of(os.getpid()).submit(_inflate, group)
        yield from ready
        ready = inflating.result()
    yield from ready


@cache
def _thread_of(_process: int) -> ThreadPoolExecutor:
    """A forked process does not have its parent's thread, and would wait for it for ever."""
    return ThreadPoolExecutor(1, "inflate")


def _in_groups(batches: Iterable[BatchBytes]) -> Iterator[list[BatchBytes]]:
    group: list[BatchBytes] = []
    size = inflated = 0
    for batch in batches:
        group.append(batch)
        size += len(batch)
        inflated += _size_to_inflate(batch)
        if size >= _GROUP_BYTES or inflated >= _MAX_INFLATED:
            yield group
            group, size, inflated = [], 0, 0
    if group:
        yield group


def _size_to_inflate(batch: BatchBytes) -> int:
    """The size of a batch's records, with which a gzip member ends; 0 for a batch that is left as it is."""
    if batch[_MAGIC] != 2 or batch[_CODEC] & 7 != _GZIP:
        return 0
    size = int.from_bytes(batch[-4:], "little")
    return size if size <= _MAX_INFLATED else 0


def _inflate(batches: Sequence[BatchBytes]) -> Sequence[BatchBytes]:
    """Leaves them as they are where anything is unusual: the Kafka client reads them, or says why not."""
    sizes = {index: size for index, batch in enumerate(batches) if (size := _size_to_inflate(batch))}
    if not sizes:
        return batches
    members = b"".join(batches[index][_RECORDS:] for index in sizes)
    room = bytearray(sum(sizes.values()))  # too small if a batch has several members
    try:
        if cramjam.gzip.decompress_into(members, room) != len(room):
            return batches
    except cramjam.DecompressionError:
        return batches
    inflated, plain, start = list(batches), memoryview(room), 0
    for index, size in sizes.items():
        header = bytearray(batches[index][:_RECORDS])
        header[_LENGTH:_AFTER_LENGTH] = (_RECORDS - _AFTER_LENGTH + size).to_bytes(4, "big")
        header[_CODEC] -= _GZIP
        inflated[index] = b"".join((header, plain[start : start + size]))
        start += size
    return inflated
