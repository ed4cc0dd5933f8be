"""Creates and fills the new topics of a conversion.

An extra topic marks the conversion as unfinished. It is created before the first database is written, and
deleted after the last record. While it exists, no service starts. A later run may delete the new topics and
start over only if this marker is still there.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection

from kafka.admin import NewTopic

from cli.archive.manifest import Manifest
from cli.archive.restore_archive import restore_archive
from cli.archive.storage import Storage
from cli.archive.write_archive import Report
from cli.format1.old_topics import NotConverted
from shared.kafka.blocking_reader import partition_offsets
from shared.kafka.topic_admin import create_topics, open_admin
from shared.runtime.failpoints import failpoint
from shared.runtime.unconverted import UNFINISHED
from shared.settings import KafkaSettings
from shared.topics import TOPICS

_WITHIN_S = 120.0


def holds_history(kafka: KafkaSettings) -> bool:
    """Whether the topics have records and are not marked as unfinished. Such topics must not be replaced."""
    if kafka.prefix + UNFINISHED in _list_topics(kafka):
        return False
    return any(end for found in partition_offsets(kafka, *TOPICS).values() for _, end in found.values())


def mark_unfinished(kafka: KafkaSettings) -> None:
    """Creates the marker topic of an unfinished conversion. Call this only if `holds_history` is false."""
    name = kafka.prefix + UNFINISHED
    if name not in _list_topics(kafka):
        with open_admin(kafka) as admin:
            admin.create_topics([NewTopic(name, 1, kafka.replication)])
        _wait_for(kafka, lambda names: name in names)


def fill_topics(kafka: KafkaSettings, storage: Storage, manifest: Manifest, report: Report) -> None:
    """Recreates the topics from the archive and deletes the marker. Raises `restore_archive`'s errors."""
    ours = {kafka.topic(topic) for topic in TOPICS}
    # Delete the topics first: a restore that was killed also leaves their settings changed.
    _delete_topics(kafka, ours)
    create_topics(kafka, TOPICS)
    _wait_for(kafka, ours.issubset)
    restore_archive(kafka, storage, manifest, report, create_topics=False)
    failpoint("upgrade.topics-written")
    _delete_topics(kafka, {kafka.prefix + UNFINISHED})


def _delete_topics(kafka: KafkaSettings, names: set[str]) -> None:
    if existing := names & _list_topics(kafka):
        with open_admin(kafka) as admin:
            admin.delete_topics(sorted(existing))
        _wait_for(kafka, names.isdisjoint)


def _list_topics(kafka: KafkaSettings) -> set[str]:
    with open_admin(kafka) as admin:
        return set(admin.list_topics())


def _wait_for(kafka: KafkaSettings, is_done: Callable[[Collection[str]], bool]) -> None:
    deadline = time.monotonic() + _WITHIN_S
    while not is_done(_list_topics(kafka)):
        if time.monotonic() > deadline:
            raise NotConverted(
                f"The topics with the prefix {kafka.prefix} did not change as asked. If an operator such as "
                "Strimzi manages them, pause it. Then run this again."
            )
        time.sleep(0.2)
