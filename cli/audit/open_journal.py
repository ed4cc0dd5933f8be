"""Where a journal is read from: this installation's Kafka, or an archive."""

from __future__ import annotations

from cli.local.find_broker import connect_kafka
from services.sla.runtime.journal import Journal, KafkaJournal


def open_journal(archive: str | None) -> Journal:
    """Returns the journal in the archive at this location, or else that of this installation's Kafka."""
    if archive is not None:
        from cli.archive.read_archive import ArchivedJournal  # only the archive needs pyarrow

        return ArchivedJournal(archive)
    return KafkaJournal(connect_kafka())
