"""Opens the journal, either in this installation's Kafka or in an archive."""

from __future__ import annotations

from cli.local.find_broker import connect_kafka
from services.sla.runtime.journal import Journal, KafkaJournal


def open_journal(archive: str | None) -> Journal:
    """Returns the journal in the archive at the location `archive`, or Kafka's journal if that is None."""
    if archive is not None:
        from cli.archive.read_archive import ArchivedJournal  # only the archive needs pyarrow

        return ArchivedJournal(archive)
    return KafkaJournal(connect_kafka())
