"""Stores a journal partition's checkpoints on sla.projection.state, beside its snapshots.

Data is written in pieces. A catalog, written last, lists the offset and checksum of each piece. Piece keys
are never reused, so concurrent writers cannot overwrite each other's pieces. The catalog is found by reading
backwards, so it is written again when snapshots have piled up after it.
"""

from __future__ import annotations

import time
import zlib
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from hashlib import sha256
from typing import Any
from uuid import uuid4

import msgspec
from kafka import KafkaProducer
from kafka.errors import KafkaError
from msgspec import Struct

from garant.decoding import decoded_in_threads
from services.sla.checkpoints.contents import CreditOffsets, Shards, unpack_credit_offsets
from services.sla.projections.engine.history import STATE_VERSION
from services.sla.projections.rules_version import RULES_VERSION
from services.sla.runtime.fetching.range_reader import RangeReader
from services.sla.runtime.state_store import PIECE_BYTES, SOURCE, Piece
from shared.kafka.blocking_reader import Record
from shared.kafka.cloudevents import event_headers
from shared.kafka.security import blocking_arguments
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, MAX_RECORD_BYTES, SLA_STATE, Topic

VERSION = (5, STATE_VERSION, RULES_VERSION)
"""The versions of the checkpoint format, of the state in a checkpoint, and of the rules that produced it."""
CATALOG_KEY = b"checkpoints"
PIECE_PREFIX = "checkpoint/"
"""The prefix of the record keys of all checkpoint pieces, in every version."""
INTERVAL = 1_000
"""The number of journal entries and emitted events after which a new checkpoint begins. A journal partition
with fewer entries has no checkpoints."""
_ONLY_AT = "only-at"
"""A header that makes a catalog valid only at the given offset. Kafka itself has no conditional write."""
_DIGEST_BYTES = sha256().digest_size
_ACKNOWLEDGED_WITHIN_S = 120


class CheckpointUnusable(Exception):
    """The checkpoints are missing, damaged or do not match. The message is a clause that says why."""


class Stored(Struct, frozen=True, array_like=True):
    """A reference to a stored value, whose pieces have the record keys "`key`/0", "`key`/1" and so on."""

    key: str
    pieces: tuple[Piece, ...]

    @property
    def keys(self) -> list[bytes]:
        return [f"{self.key}/{number}".encode() for number in range(len(self.pieces))]


class Segment(Struct, frozen=True, array_like=True):
    """A stored chunk of deltas or journal events (see `segments.py`). Its items total `size` bytes."""

    size: int
    shards: tuple[Stored, ...]


class Listed(Struct, frozen=True, array_like=True):
    """A catalog's entry for one checkpoint, which holds the state after the journal offset `position`. Use it
    to replay a credit that was caused by a journal entry after `position`, up to the offset `until`."""

    position: int
    until: int
    stored: Stored


class Reach(Struct, frozen=True, array_like=True):
    """The last record read from a partition. The checksum detects a different history at the same offset."""

    offset: int
    sha256: bytes


@decoded_in_threads
class Catalog(Struct, frozen=True, array_like=True):
    """Lists all checkpoint data for a journal partition, and for the sla.credits partition of that number.

    Fields are only ever added at the end, so that an earlier release can read the version.
    """

    version: tuple[int, int, int]
    journal: Reach
    checkpoints: tuple[Listed, ...]
    target_events: Stored
    history: Stored
    """The projection's whole state at the latest checkpoint. The checkpoint writer resumes from it."""
    credits_end: int
    """The end offset of sla.credits, to detect newer credits. -1 if the writer lagged behind the journal."""
    credits: tuple[Reach, Stored] | None
    """The index of sla.credits, as (last indexed record, stored index). None if the topic's partition is
    empty, if the writer may not read it, or if the writer lags behind the journal."""
    facts: Stored | None = None
    """The events (`Facts`) up to `journal` that are not in `filed_facts`. None in the oldest format."""
    filed_facts: tuple[Segment, ...] = ()
    deltas: tuple[Segment, ...] = ()
    """The changes from each checkpoint's state to the next. Applying them all gives `history`."""
    state_sha256: bytes = b""
    """The checksum of the state after applying all `deltas`. New deltas must start from that state."""
    swept: int = 0
    """Every piece before this offset is either listed in the catalog or deleted."""
    events: tuple[Segment, ...] = ()
    """The `EventIndex` up to `journal`."""

    @property
    def stored(self) -> set[Stored]:
        index = () if self.credits is None else (self.credits[1],)
        facts = () if self.facts is None else (self.facts,)
        segments = *self.filed_facts, *self.deltas, *self.events
        shards = (shard for segment in segments for shard in segment.shards)
        intervals = (one.stored for one in self.checkpoints)
        return {self.target_events, self.history, *index, *facts, *shards, *intervals}


def encode_catalog(catalog: Catalog) -> bytes:
    """Encodes a catalog as a record value: its SHA-256 checksum followed by its msgpack."""
    data = msgspec.msgpack.encode(catalog)
    return sha256(data).digest() + data


@contextmanager
def decoding() -> Iterator[None]:
    """Converts the errors of unpacking stored data into CheckpointUnusable."""
    try:
        yield
    except (msgspec.DecodeError, zlib.error, ValueError, LookupError, TypeError, ArithmeticError) as error:
        raise CheckpointUnusable(f"a checkpoint cannot be decoded ({error})") from None


class CheckpointReader:
    """Reads checkpoints, the journal and sla.credits, up to their end offsets at the reader's creation."""

    def __init__(self, reader: RangeReader) -> None:
        self.settings = reader.settings
        self.read = reader.read
        self._reader = reader
        # Fetch the journal's ends last, so that they include the cause of every record on the other topics.
        self.ends = reader.ends(SLA_STATE, CREDITS) | reader.ends(JOURNAL)
        self._starts = reader.starts(SLA_STATE, self.ends[SLA_STATE])

    def end(self, topic: Topic, partition: int) -> int:
        """A partition's end offset when the reader was created, or 0 if the partition does not exist."""
        return self.ends[topic].get(partition, 0)

    def present_end(self, topic: Topic, partition: int) -> int:
        """Fetches a partition's current end offset from the broker."""
        return self._reader.ends(topic)[topic].get(partition, 0)

    def state_start(self, partition: int) -> int:
        """The first offset that the broker has in a partition of sla.projection.state."""
        return self._starts.get(partition, 0)

    def find_catalog(self, partition: int) -> tuple[int, Catalog] | None:
        """Returns the last catalog of a partition with its offset, or None if there is none. Raises
        CheckpointUnusable if it is damaged."""
        first, end, span = self.state_start(partition), self.end(SLA_STATE, partition), 1
        while end > first and self.end(JOURNAL, partition) >= INTERVAL:
            start = max(end - span, first)
            if found := list(filter(is_catalog, self.read(SLA_STATE, partition, start, end))):
                value = found[-1].value or b""
                if sha256(value[_DIGEST_BYTES:]).digest() != value[:_DIGEST_BYTES]:
                    raise CheckpointUnusable("the catalog of checkpoints is damaged")
                with decoding():
                    return found[-1].offset, msgspec.msgpack.decode(value[_DIGEST_BYTES:], type=Catalog)
            end, span = start, span * 2
        return None

    def check_catalog(self, partition: int, catalog: Catalog) -> None:
        """Raises CheckpointUnusable if a catalog is damaged, of another version, or of another journal."""
        if catalog.version != VERSION:
            raise CheckpointUnusable("the checkpoints are of another version")
        if any(one.position < -1 for one in catalog.checkpoints):  # a replay would never check it
            raise CheckpointUnusable("the catalog of checkpoints is damaged")
        if not self.has(JOURNAL, partition, catalog.journal):
            raise CheckpointUnusable("the checkpoints are of another journal")

    def has(self, topic: Topic, partition: int, reach: Reach) -> bool:
        """Whether the partition has a record with the offset and the checksum in `reach`."""
        if not 0 <= reach.offset < self.end(topic, partition):
            return False
        records = self.read(topic, partition, reach.offset, reach.offset + 1)
        return [sha256(one.value or b"").digest() for one in records] == [reach.sha256]

    def load[T](self, partition: int, stored: Stored, kind: type[T]) -> T:
        """Reads the pieces of `stored` and decodes them as `kind`. Raises CheckpointUnusable."""
        offsets = [piece.offset for piece in stored.pieces]
        start = max(min(offsets, default=0), self.state_start(partition))
        end = min(max(offsets, default=-1) + 1, self.end(SLA_STATE, partition))
        values = {record.offset: record.value for record in self.read(SLA_STATE, partition, start, end)}
        pieces = [values.get(offset) or b"" for offset in offsets]
        if [sha256(data).digest() for data in pieces] != [piece.sha256 for piece in stored.pieces]:
            raise CheckpointUnusable("a piece of a checkpoint is damaged or gone")
        with decoding():
            return msgspec.msgpack.decode(b"".join(pieces), type=kind)

    def load_credit_offsets(
        self, partition: int, catalog: Catalog | None, names: Iterable[str] | None = None
    ) -> tuple[Reach | None, CreditOffsets]:
        """Looks up where credits are in sla.credits. Returns (how far the index reaches, offsets by credit
        id). `names` limits the lookup to these ids. Returns (None, {}) if there is no usable index."""
        if catalog and catalog.version == VERSION and catalog.credits:
            reach, stored = catalog.credits
            with suppress(CheckpointUnusable), decoding():
                if self.has(CREDITS, partition, reach):
                    return reach, unpack_credit_offsets(self.load(partition, stored, Shards), names)
        return None, {}


def is_catalog(record: Record) -> bool:
    """Whether a record is a valid catalog. Any "only-at" header must match the record's offset."""
    return record.key == CATALOG_KEY and record.headers.get(_ONLY_AT) in (None, str(record.offset))


class CheckpointStore:
    """Writes checkpoints to one partition. Each method waits for the broker's ack, or raises KafkaError."""

    def __init__(self, settings: KafkaSettings, producer: Any, partition: int) -> None:
        self._topic = settings.topic(SLA_STATE)
        self._producer = producer
        self._partition = partition
        self.unlisted: set[Stored] = set()
        """The values that were saved since the last catalog was sent."""

    def save(self, value: Any) -> Stored:
        """Writes `value` in pieces and returns a reference to it. Readers find it once a catalog lists it."""
        key, data = PIECE_PREFIX + uuid4().hex[:16], msgspec.msgpack.encode(value)
        pieces = [data[start : start + PIECE_BYTES] for start in range(0, len(data), PIECE_BYTES)]
        stored = Stored(
            key,
            tuple(
                Piece(self._send(f"{key}/{number}".encode(), piece), sha256(piece).digest())
                for number, piece in enumerate(pieces)
            ),
        )
        self.unlisted.add(stored)
        return stored

    def save_catalog(self, catalog: Catalog, only_at: int | None = None) -> bool:
        """Writes `catalog` as the current catalog. `only_at` makes the write conditional: readers ignore the
        catalog unless it lands at that offset. Returns False if that offset is not confirmed."""
        self.unlisted.clear()  # clear first: an unacknowledged catalog may still have been written
        return only_at in (self._send(CATALOG_KEY, encode_catalog(catalog), only_at), None)

    def delete(self, unlisted: Iterable[Stored]) -> None:
        """Deletes stored values that no catalog lists, by writing a tombstone for each of their records."""
        self.delete_keys(key for stored in unlisted for key in stored.keys)

    def delete_keys(self, keys: Iterable[bytes]) -> None:
        """Writes tombstones for the pieces with these keys, so that Kafka can drop them."""
        for key in keys:
            self._send(key, None)

    def _send(self, key: bytes, data: bytes | None, only_at: int | None = None) -> int:
        now_ms = time.time_ns() // 1_000_000
        headers = event_headers(data or key, type_name="SavedState", source=SOURCE, time_ms=now_ms)
        if only_at is not None:
            headers[_ONLY_AT] = str(only_at)
        pairs = [(name, text.encode()) for name, text in headers.items()]
        sent = self._producer.send(self._topic, data, key, pairs, self._partition)
        return int(sent.get(_ACKNOWLEDGED_WITHIN_S).offset)


@contextmanager
def open_store(settings: KafkaSettings, partition: int) -> Iterator[CheckpointStore]:
    """Opens a connection for writing a partition's checkpoints. If the block raises, the values saved since
    the last catalog are deleted. Raises KafkaError."""
    options = {"acks": "all", "retries": 10, "max_request_size": MAX_RECORD_BYTES}
    with closing(KafkaProducer(**blocking_arguments(settings), **options)) as producer:
        store = CheckpointStore(settings, producer, partition)
        try:
            yield store
        except Exception:
            with suppress(KafkaError):
                store.delete(store.unlisted)
            raise
