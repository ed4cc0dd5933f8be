"""The archive of topics that librdkafka has written to: compressed, in transactions, with odd records."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from msgspec.structs import replace

from cli.archive.manifest import read_manifest, write_manifest
from cli.archive.storage import Storage
from garant.time import DAY
from shared.kafka.blocking_reader import partition_offsets, read_ranges
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import MAX_RECORD_BYTES, PROBE_RESULTS, TERMS_EVENTS, TICKET_EVENTS
from tests.cli.kit.archives import RESULTS, Garant, archive, garant, other  # noqa: F401 - fixtures
from tests.kit.librdkafka import CODECS, Raw, open_producer, produce, send, wait_for_markers

# ruff: noqa: F811 - the fixtures are arguments
TOPICS = (TICKET_EVENTS, TERMS_EVENTS, PROBE_RESULTS)
Other = Callable[[], KafkaSettings]


def committed(settings):
    """The offsets of each partition, and what a reader of committed records gets."""
    return {
        topic.name: (
            ranges,
            [
                (one.partition, one.offset, one.timestamp, one.key, one.value, tuple(one.headers))
                for one in read_ranges(settings, topic, ranges)
            ],
        )
        for topic, ranges in partition_offsets(settings, *TOPICS).items()
    }


def text(word, **more):
    return Raw(word.encode() * 200, b"A-1", **{"partition": 0, **more})


def test_every_committed_record_comes_back_at_its_offset_and_no_other(
    topics: KafkaSettings, other: Other, garant: Garant, archive: str
) -> None:
    produce(topics, TICKET_EVENTS, [text("aborted")] * 3, "lz4", "abort")
    for codec in CODECS:
        produce(topics, TICKET_EVENTS, [text(codec), text(codec, partition=2)], codec)
    produce(topics, TICKET_EVENTS, [text("committed")] * 2, "zstd", "commit")
    odd_headers = [("a", None), ("a", b"\xff"), ("", b""), ("origin", b"\x00")]
    produce(topics, TICKET_EVENTS, [Raw(None, None, (), 0), Raw(b"", None, odd_headers, 0, timestamp=1)])
    produce(topics, TICKET_EVENTS, [text("last")], "snappy", "commit")
    produce(topics, TERMS_EVENTS, [text("aborted")], transaction="abort")
    produce(topics, PROBE_RESULTS, [Raw(RESULTS, partition=1), Raw(None, partition=1)], "zstd", "commit")
    produce(topics, PROBE_RESULTS, [Raw(RESULTS, partition=1)], "lz4", "abort")
    before = committed(topics)
    assert [one[1] for one in before[TICKET_EVENTS.name][1] if one[0] == 0] == [*range(4, 11), 12, 13, 14]

    assert "17 new records" in garant("archive", "write", archive).stdout
    assert "Complete and undamaged" in garant("archive", "verify", archive, "--records").stdout
    new = other()
    assert "17 records, read again" in garant("archive", "restore", archive).stdout
    assert committed(new) == before
    produce(new, TICKET_EVENTS, [text("after the restore")])
    assert "1 new records, 18 in total" in garant("archive", "write", archive).stdout


def test_a_record_that_fits_its_topic_only_compressed_is_restored(
    topics: KafkaSettings, other: Other, garant: Garant, archive: str
) -> None:
    from confluent_kafka import Producer

    options = {"compression.type": "zstd", "message.max.bytes": 2 * MAX_RECORD_BYTES, "log_level": 0}
    producer = Producer({"bootstrap.servers": topics.bootstrap, **options})
    send(producer, topics.topic(TERMS_EVENTS), [Raw(b" " * (MAX_RECORD_BYTES + 1))])
    assert not garant("archive", "write", archive).error
    other()
    assert "1 records, read again" in garant("archive", "restore", archive).stdout


def test_a_run_ends_before_an_open_transaction_and_goes_on_after_holes(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    day = 20_000 * DAY
    produce(topics, TICKET_EVENTS, [text("first", timestamp=day)])
    producer = open_producer(topics, transactional=True)
    written = send(producer, topics.topic(TICKET_EVENTS), [text("open")])
    assert "1 new records" in garant("archive", "write", archive).stdout
    producer.abort_transaction()
    wait_for_markers(topics, TICKET_EVENTS, written)
    assert "0 new records" in garant("archive", "write", archive).stdout
    produce(topics, TICKET_EVENTS, [text("next day", timestamp=day + DAY)])
    assert "1 new records, 2 in total" in garant("archive", "write", archive).stdout
    names = sorted(path.name for path in Path(archive).rglob("*.parquet"))
    assert names == ["2024-10-04_0-1.parquet", "2024-10-05_1-4.parquet"]
    assert "Complete and undamaged" in garant("archive", "verify", archive, "--records").stdout


def test_offsets_without_a_file_are_accepted_only_where_they_had_no_record(
    topics: KafkaSettings, garant: Garant, archive: str
) -> None:
    """Release 0.1.0 began a file after the holes that an earlier run had passed."""
    for day in range(3):
        produce(topics, TICKET_EVENTS, [text("one", timestamp=(20_000 + day) * DAY)], transaction="commit")
    assert not garant("archive", "write", archive).error
    storage = Storage(archive)
    manifest = read_manifest(storage)
    (partition,) = (one for one in manifest.partitions if one.files)
    first, second, third = partition.files

    def verify(*files):
        write_manifest(storage, replace(manifest, partitions=(replace(partition, files=files),)))
        return garant("archive", "verify", archive).error

    assert not verify(first, replace(second, first=2), third)
    assert "no file has the records from offset 1 to 3" in verify(first, third)


def test_another_broker_is_noticed_also_where_both_end_in_a_marker(
    topics: KafkaSettings, other: Other, garant: Garant, archive: str
) -> None:
    produce(topics, TICKET_EVENTS, [text("ours")], transaction="commit")
    assert not garant("archive", "write", archive).error
    new = other()
    ensure_topics(new)
    produce(new, TICKET_EVENTS, [text("theirs")], transaction="commit")
    assert "does not have the records that the archive has" in garant("archive", "write", archive).error
