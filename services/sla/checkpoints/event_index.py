"""Files a journal partition's entries and the events that they cause under the account or target that they
concern, so that one customer's history can be listed without a replay."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

import msgspec
from msgspec import Struct

from garant.events import DecodedEntry, EmittedEvent, EventRejected, Source, TargetObserved, TermsPublished
from garant.events.codec import decode_entry
from garant.events.origin import ORIGIN
from services.sla.checkpoints.contents import Shards
from services.sla.checkpoints.segments import Lists, look_up_packed, pack_lists
from services.sla.projections.engine.history import History, note_source
from shared.kafka.cloudevents import AUTHOR, PRODUCER

TERMS = "terms"
"""The name under which the terms are filed. The other names are "account/ID" and "target/ID". A
rejected event may name the wrong account, so it is also filed under "ticket/ID"."""
INPUT = -1
"""The `index` of an entry's own event, which comes before the events that the entry causes."""

_UNPACKED_BYTES = 2 * 2**20
_SHARDS = 256
"""The number of shards in a segment that is packed in memory. It is high because a read unpacks one shard of
every segment, and a year of history can have dozens of segments."""


class IndexedEvent(Struct, array_like=True, gc=False):
    """An event as JSON, with the journal entry that holds it or has caused it."""

    recorded_at: int
    offset: int
    index: int
    data: bytes
    source: Source | None = None
    author: str | None = None
    producer: str | None = None
    rejection: str | None = None
    """Why the projection has rejected the event. The `EventRejected` itself is not filed."""


class _Invalid(Struct):
    """What an event that cannot be decoded says about its subject."""

    type: object = None
    account: object = None
    target: object = None
    ticket: object = None


decode_indexed = msgspec.msgpack.Decoder(IndexedEvent).decode
_encode = msgspec.msgpack.Encoder().encode


class EventIndex:
    """The events of `history`, as encoded `IndexedEvent`s by name. The segments `packed` have those up to the
    offset `position`, and `recent` gets the later ones. Repeated entries are left out, and so are those that
    only say how far time or the monitoring has come."""

    def __init__(self, history: History, packed: Iterable[Shards] = (), position: int = -1) -> None:
        self.recent = Lists()
        self._history, self._packed, self._position = history, list(packed), position
        self._sources, self._recent_bytes = history.sources.copy(), 0

    def add(
        self,
        data: bytes,
        headers: Mapping[str, str],
        entry: DecodedEntry | None,
        emitted: Sequence[tuple[EmittedEvent, bytes]],
    ) -> None:
        """Files the journal record that was just applied to the history. Call it for every record. `entry`
        is the decoded `data`, or None if its event is invalid."""
        source = (entry or decode_entry(data)).source
        is_new = source is None or note_source(self._sources, source)
        if (offset := self._history.position) <= self._position:
            return
        at = int(self._history.recorded_at)
        if is_new and (name := _name_subject(own := entry.event if entry else _read_invalid(data))):
            rejection = next((one.reason for one, _ in emitted if type(one) is EventRejected), None)
            # Entries of release 0.6.0 name no producer, but the origin of Garant's own events begins with it.
            producer = headers.get(PRODUCER) or headers.get(ORIGIN, "").partition("/")[0].partition(".")[0]
            sender = headers.get(AUTHOR), producer or None
            event = bytes(decode_entry(data).event)
            self._file(name, indexed := IndexedEvent(at, offset, INPUT, event, source, *sender, rejection))
            if rejection is not None and isinstance(ticket := getattr(own, "ticket", None), str):
                self._file(f"ticket/{ticket}", indexed)
        for index, (result, event) in enumerate(emitted):
            if not isinstance(result, EventRejected):
                self._file(f"account/{result.account}", IndexedEvent(at, offset, index, event))

    def _file(self, name: str, event: IndexedEvent) -> None:
        self.recent.setdefault(name, []).append(item := _encode(event))
        self._recent_bytes += len(item)

    def compress(self) -> None:
        """Packs the `recent` events once they are many, so that a long history takes little memory."""
        if self._recent_bytes > _UNPACKED_BYTES:
            self._packed.append(pack_lists(self.recent, _SHARDS))
            self.recent, self._recent_bytes = Lists(), 0

    def read(self, names: Iterable[str]) -> Lists:
        """Returns the events that are filed under each of `names`, in the journal's order."""
        lists = look_up_packed(self._packed, names)
        return {name: items + self.recent.get(name, []) for name, items in lists.items()}


def _name_subject(event: object) -> str | None:
    for field in "account", "target":
        if isinstance(name := getattr(event, field, None), str) and type(event) is not TargetObserved:
            return f"{field}/{name}"
    is_terms = isinstance(event, _Invalid) and str(event.type).startswith(TermsPublished.__name__)
    return TERMS if is_terms or isinstance(event, TermsPublished) else None


def _read_invalid(data: bytes) -> _Invalid:
    with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return msgspec.json.decode(decode_entry(data).event, type=_Invalid)
    return _Invalid()
