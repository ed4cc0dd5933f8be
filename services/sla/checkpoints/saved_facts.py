"""Loads the latest state and the events that are saved with the checkpoints, so that readers need not read
the whole journal."""

from __future__ import annotations

import zlib
from contextlib import suppress
from typing import NamedTuple

from garant.events.codec import state_decoder
from services.sla.checkpoints.event_index import EventIndex
from services.sla.checkpoints.segments import SegmentReader
from services.sla.checkpoints.store import Catalog, CheckpointReader, CheckpointUnusable, decoding
from services.sla.late_facts.facts import Facts
from services.sla.projections.engine.history import History
from services.sla.runtime.fetching.range_reader import open_range_reader
from shared.settings import KafkaSettings
from shared.topics import JOURNAL

_facts = state_decoder(Facts)
_history = state_decoder(History)


class SavedPartition(NamedTuple):
    """A journal partition's latest checkpoint. `facts` and `events` can reach further than `history`."""

    history: History
    facts: Facts
    events: EventIndex


def load_history(reader: CheckpointReader, partition: int, catalog: Catalog) -> History:
    """Loads the whole state at the latest checkpoint. Raises CheckpointUnusable."""
    data = reader.load(partition, catalog.history, bytes)
    with decoding():
        return _history.decode(zlib.decompress(data))


def load_facts(reader: CheckpointReader, partition: int, catalog: Catalog) -> Facts:
    """Loads the `Facts` saved with `catalog`, which must have been checked. Raises CheckpointUnusable."""
    facts = load_unfiled_facts(reader, partition, catalog)
    facts.filed.update(SegmentReader(reader, partition, catalog.filed_facts).load_all())
    return facts


def load_account_facts(reader: CheckpointReader, partition: int, catalog: Catalog, account: str) -> Facts:
    """Like `load_facts`, but loads only the events of the terms, of one account, and of its targets."""
    facts = load_unfiled_facts(reader, partition, catalog)
    filed = SegmentReader(reader, partition, catalog.filed_facts)
    facts.filed.update(filed.look_up(("/", f"account/{account}")))
    with decoding():
        named = (getattr(fact.event, "targets", None) or () for fact in facts.of_account(account))
        facts.filed.update(filed.look_up(f"target/{name}" for names in named for name in names))
    return facts


def load_unfiled_facts(reader: CheckpointReader, partition: int, catalog: Catalog) -> Facts:
    """Like `load_facts`, but skips the bulk of the data, the stored events (`Facts.filed`). Use it if you
    only add new journal records, and do not read earlier events."""
    if catalog.facts is None:
        raise CheckpointUnusable("the catalog of checkpoints is damaged")
    data = reader.load(partition, catalog.facts, bytes)
    with decoding():
        return _facts.decode(zlib.decompress(data))


def read_saved_partitions(settings: KafkaSettings) -> list[SavedPartition]:
    """Loads each partition that has usable checkpoints. Raises like `read_topic`."""
    saved = []
    with open_range_reader(settings) as connection:
        reader = CheckpointReader(connection)
        for partition in reader.ends[JOURNAL]:
            with suppress(CheckpointUnusable):
                if (found := reader.find_catalog(partition)) is not None:
                    reader.check_catalog(partition, catalog := found[1])
                    history = load_history(reader, partition, catalog)
                    packed = SegmentReader(reader, partition, catalog.events).load_packed()
                    events = EventIndex(history, packed, catalog.journal.offset)
                    saved.append(SavedPartition(history, load_facts(reader, partition, catalog), events))
    return saved
