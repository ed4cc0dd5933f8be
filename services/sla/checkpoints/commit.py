"""Commits a checkpoint writer's work: replaces the catalog of checkpoints, and deletes unused pieces.

Checkpoints are stored in pieces (Kafka records), which the catalog lists. If writers race, the first to write
a catalog wins, and the others start over. A new catalog may list only its writer's own pieces and the pieces
of the previous catalog. So an earlier piece that the winning catalog does not list is safe to delete, even if
the writer of that piece is still running.
"""

from __future__ import annotations

from msgspec.structs import replace

from services.sla.checkpoints.store import (
    PIECE_PREFIX,
    Catalog,
    CheckpointReader,
    CheckpointStore,
    encode_catalog,
    is_catalog,
)
from shared.topics import SLA_STATE


def replace_catalog(
    reader: CheckpointReader, store: CheckpointStore, partition: int, old: Catalog | None, new: Catalog
) -> bool:
    """Replaces the catalog `old`, which `reader` found, with `new`. Returns False if another writer has
    written a catalog since."""
    harmless = {encode_catalog(one) for one in (old, new) if one is not None}
    start = reader.end(SLA_STATE, partition)
    while True:
        end = reader.present_end(SLA_STATE, partition)
        records = reader.read(SLA_STATE, partition, start, end)
        if any(is_catalog(one) and one.value not in harmless for one in records):
            return False
        if start == end and store.save_catalog(new, only_at=end):
            return True
        start = end


def commit_round(
    reader: CheckpointReader, store: CheckpointStore, partition: int, old: Catalog | None, new: Catalog
) -> bool:
    """Replaces the catalog and deletes the pieces that `new` does not list. False if another writer won.

    `new.swept` is the offset up to which unused pieces are already gone. During the cleanup, the stored
    catalog has `swept=0`. If this writer is killed, the next writer therefore cleans the whole partition.
    """
    end, unswept = reader.present_end(SLA_STATE, partition), replace(new, swept=0)
    if not replace_catalog(reader, store, partition, old, unswept):
        return False
    is_kept = dict.fromkeys(_keys_of(old) if old else (), True)
    for record in reader.read(SLA_STATE, partition, max(new.swept, reader.state_start(partition)), end):
        if record.key is not None and record.key.startswith(PIECE_PREFIX.encode()):
            is_kept[record.key] = record.value is not None
    store.delete_keys({key for key, kept in is_kept.items() if kept} - _keys_of(new))
    replace_catalog(reader, store, partition, unswept, replace(new, swept=end))
    return True


def _keys_of(catalog: Catalog) -> set[bytes]:
    return {key for stored in catalog.stored for key in stored.keys}
