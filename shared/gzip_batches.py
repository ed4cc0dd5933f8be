"""Uncompresses Kafka's gzip record batches ahead of their reader, on another processor.

A thread has to wait for the interpreter before and after each call, which takes longer than to inflate a
batch. So many are inflated in one call, as the members of one gzip file. The layout of a batch is in
https://kafka.apache.org/documentation/#recordbatch.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeAlias

import cramjam

BatchBytes: TypeAlias = bytes | memoryview

_LENGTH, _AFTER_LENGTH, _MAGIC, _CODEC, _RECORDS = 8, 12, 16, 22, 61
"""Where these begin in a batch. The codec is in the lowest three bits of its byte."""
_GZIP = 1
_GROUP_BYTES = 96 * 1024
"""So many bytes of batches are inflated at once."""
_thread = ThreadPoolExecutor(1, "inflate")


def inflate_ahead(batches: Iterable[BatchBytes]) -> Iterator[BatchBytes]:
    """Yields each batch, as a rule without gzip. Its checksum is wrong then: check it before.

    The first ones are inflated in the caller's thread, so that a few new records wait for no other.
    """
    groups = _in_groups(batches)
    ready = _inflate(next(groups, []))
    for group in groups:
        inflating = _thread.submit(_inflate, group)
        yield from ready
        ready = inflating.result()
    yield from ready


def _in_groups(batches: Iterable[BatchBytes]) -> Iterator[list[BatchBytes]]:
    group: list[BatchBytes] = []
    size = 0
    for batch in batches:
        group.append(batch)
        size += len(batch)
        if size >= _GROUP_BYTES:
            yield group
            group, size = [], 0
    if group:
        yield group


def _inflate(batches: Sequence[BatchBytes]) -> Sequence[BatchBytes]:
    """Leaves them as they are where anything is unusual: the Kafka client reads them, or says why not."""
    members = {
        index: batch[_RECORDS:]
        for index, batch in enumerate(batches)
        if batch[_MAGIC] == 2 and batch[_CODEC] & 7 == _GZIP
    }
    if not members:
        return batches
    try:
        plain = memoryview(cramjam.gzip.decompress(b"".join(members.values())))
    except cramjam.DecompressionError:
        return batches
    # A member ends with its size. If a batch has several members, the sizes do not add up.
    sizes = [int.from_bytes(member[-4:], "little") for member in members.values()]
    if sum(sizes) != len(plain):
        return batches
    inflated, start = list(batches), 0
    for index, size in zip(members, sizes, strict=True):
        header = bytearray(batches[index][:_RECORDS])
        header[_LENGTH:_AFTER_LENGTH] = (_RECORDS - _AFTER_LENGTH + size).to_bytes(4, "big")
        header[_CODEC] -= _GZIP
        inflated[index] = b"".join((header, plain[start : start + size]))
        start += size
    return inflated
