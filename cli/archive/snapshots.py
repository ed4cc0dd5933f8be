"""Copies the snapshots of the projections to the archive, and restores them to empty topics.

Without a snapshot a projection reads its input from the beginning. For the SLA projection that only takes
longer, as the journal is kept for ever. The uptime projection needs its snapshots, as Kafka deletes
`probe.results` after some weeks. Ongoing outages that other monitors have reported are copied too, because
the receiver would otherwise end them after a restore.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from hashlib import sha256

from cli.archive.manifest import ArchivedSnapshot, Manifest
from cli.archive.storage import Storage
from garant.events import MonitorReported
from garant.events.codec import Undecodable, decode_location_event, encode
from services.sla.runtime.state_store import StateStore, StateUnusable, read_state
from shared.kafka.blocking_reader import read_topic
from shared.kafka.permissions import PermissionMissing
from shared.kafka.publish import publish_events, service_broker
from shared.settings import KafkaSettings
from shared.topics import PROBE_LOCATIONS, SLA_STATE, UPTIME_STATE

FOLDER = "snapshots/"
_TOPICS = {UPTIME_STATE.name: UPTIME_STATE, SLA_STATE.name: SLA_STATE}


async def copy_snapshots(
    settings: KafkaSettings, storage: Storage, now_ms: int, report: Callable[[str], None]
) -> tuple[ArchivedSnapshot, ...]:
    """Copies the newest snapshot of every partition. Leaves out those that cannot be read, and reports
    them."""
    snapshots = []
    for topic in _TOPICS.values():
        for partition in range(settings.partitions(topic)):
            name = f"{settings.topic(topic)}/{partition}"
            try:
                found = await read_state(settings, topic, partition)
            except StateUnusable as error:
                report(f"{name}: its snapshot is left out ({error})")
                continue
            if found is None:
                continue
            manifest, pieces = found
            paths = []
            for number, data in enumerate(pieces):
                path = f"{FOLDER}{now_ms}/{topic.name}-{partition}-{number}.bin"
                storage.write(path, data)
                paths.append((path, sha256(data).hexdigest()))
            snapshots.append(
                ArchivedSnapshot(topic.name, partition, manifest.version, manifest.position, tuple(paths))
            )
    return tuple(snapshots)


def read_open_outages(settings: KafkaSettings, report: Callable[[str], None]) -> Iterator[str]:
    """Yields the ongoing outages from other monitors, as JSON. Calls `report` if Kafka denies access."""
    try:
        latest = {record.key: record.value for record in read_topic(settings, PROBE_LOCATIONS)}
    except PermissionMissing as error:  # an installation without the receiver needs no access to its topic
        report(f"If other monitors report to Garant, their open outages are left out. {error}")
        return
    for value in filter(None, latest.values()):
        with suppress(Undecodable):  # the receiver skips it too
            event = decode_location_event(value)
            if isinstance(event, MonitorReported) and event.changes[-1].state == "down":
                yield encode(event).decode()


async def restore_snapshots(settings: KafkaSettings, storage: Storage, manifest: Manifest) -> None:
    """Writes the archive's snapshots and open outages to their topics, which are empty."""
    if outages := [decode_location_event(text.encode()) for text in manifest.open_outages]:
        await publish_events(settings, outages, "/garant/archive")
    broker = service_broker(settings, "archive")
    await broker.start()
    try:
        for snapshot in manifest.snapshots:
            store = StateStore(settings, _TOPICS[snapshot.topic], snapshot.version, snapshot.partition)
            data = [storage.read_checked(path, checksum) for path, checksum in snapshot.pieces]
            await store.write_manifest(broker, await store.write_pieces(broker, data), snapshot.position)
    finally:
        await broker.stop()
