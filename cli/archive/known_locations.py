"""Notices a location that has lost its archive, by remembering how much was written to each location.

The chart's job has no disk and may write no topic. So the memory is the metadata of an offset that the
consumer group `garant-archive` commits. Kafka deletes it with the topic, so a restored Kafka starts without.
"""

from __future__ import annotations

import json
import os
from hashlib import sha256
from pathlib import Path
from typing import Any

from kafka import OffsetAndMetadata, TopicPartition
from kafka.errors import GroupAuthorizationFailedError

from cli.archive.repair_archive import list_record_files
from cli.archive.storage import Storage
from cli.archive.write_archive import ArchiveNotWritten, Report, find_usable_manifest
from shared.kafka.blocking_reader import open_reader
from shared.kafka.permissions import permission_missing
from shared.settings import KafkaSettings
from shared.topics import TERMS_EVENTS

_KEPT_LOCATIONS = 50  # by default, Kafka allows 4 KiB of metadata


def check_location(settings: KafkaSettings, storage: Storage, report: Report) -> None:
    """Raises ArchiveNotWritten if the location has less than was written to it. Without the permission for
    the consumer group, it only reports that, because an unchecked archive is better than none."""
    if (known := _commit_locations(settings, {})) is None:
        report(f"note: {permission_missing(settings, 'use the group ' + settings.group('archive'))}")
        report("Until then, a location that has lost its archive goes unnoticed.")
    elif _measure_archive(storage) < known.get(_identify_location(storage), 0):
        raise ArchiveNotWritten(
            f"{storage.location} is empty, or older than the archive that was last written there. Mount its "
            "volume, or put its files back. To go on without what only those files had, run `garant archive "
            "write` once with --new-archive: see docs/operations/back-up.md#an-emptied-location."
        )


def remember_location(settings: KafkaSettings, storage: Storage) -> None:
    """Records how much the location has now, if the user has the permission for the consumer group."""
    _commit_locations(settings, {_identify_location(storage): _measure_archive(storage)})


def _identify_location(storage: Storage) -> str:
    store = os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ.get("AWS_ENDPOINT_URL", "")
    is_bucket = storage.location.startswith("s3://")
    name = store.rstrip("/") + storage.location if is_bucket else str(Path(storage.location).absolute())
    return sha256(name.encode()).hexdigest()[:16]


def _measure_archive(storage: Storage) -> int:
    """Returns the sum of the offsets at which the partitions' files end. Unlike the manifest's time, this sum
    depends on no clock, and can be read from the files' names if the manifest is lost."""
    manifest = find_usable_manifest(storage)
    partitions = (
        [one.files for one in manifest.partitions] if manifest else list_record_files(storage).values()
    )
    return sum(files[-1].end for files in partitions if files)


def _commit_locations(settings: KafkaSettings, changed: dict[str, int]) -> dict[str, int] | None:
    """Returns the known locations with `changed` among them, or None without the permission. Commits them
    even if nothing has changed, or Kafka would let them expire while every run is refused."""
    place = TopicPartition(settings.topic(TERMS_EVENTS), 0)
    consumer: Any
    with open_reader(settings, settings.group("archive")) as consumer:
        try:
            committed = consumer.committed(place, metadata=True)
        except GroupAuthorizationFailedError:
            return None
        earlier = json.loads(committed.metadata) if committed and committed.metadata else {}
        kept = [*(one for one in earlier.items() if one[0] not in changed), *changed.items()]
        if known := dict(kept[-_KEPT_LOCATIONS:]):
            end = consumer.end_offsets([place])[place]  # so that Kafka's monitors see no lag
            consumer.commit({place: OffsetAndMetadata(end, json.dumps(known))})
        return known
