"""Checkpoints on a real broker: they grow linearly, and what no catalog can list any more is deleted."""

from __future__ import annotations

from hashlib import sha256
from itertools import count

import msgspec
import pytest
from msgspec.structs import replace

from garant.events import TargetsObserved
from garant.time import DAY, HOUR, Instant, format_instant, parse_instant
from services.audit.explanations.credit_proof import explain_from_checkpoints
from services.sla.checkpoints import keeper, store, writer
from services.sla.checkpoints.store import CheckpointStore, Listed, Reach, Stored, open_store
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.runtime.fetching.range_reader import RangeReader, open_range_reader
from shared.kafka.blocking_reader import read_topic
from shared.kafka.topic_reader import TopicReader
from shared.topics import CREDITS, JOURNAL, SLA_STATE
from tests.services.audit.kit.example_journal import OUTAGE, changed, journal, started
from tests.services.sla.kit.checkpoints import (
    RECORDS,
    catalog_of,
    kept_pieces,
    listed_keys,
    record,
    send,
)

SNAPSHOT = b"a piece of a snapshot"


class Killed(BaseException):
    """Like a signal, it lets the writer clean up nothing."""


def kill():
    raise Killed


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    monkeypatch.setattr(store, "INTERVAL", 10)


@pytest.fixture
def behind(topics):
    """An installation whose writer has a round to do."""
    record(topics, RECORDS[:60])
    update_checkpoints(topics, 0)
    record(topics, RECORDS, 60)
    return topics


def interrupt(monkeypatch, method, work, call=0):
    """Does `work` just before that `call` of a method of the store."""
    original, calls = getattr(CheckpointStore, method), count()

    def interrupted(*arguments, **options):
        if next(calls) == call:
            work()
        return original(*arguments, **options)

    monkeypatch.setattr(CheckpointStore, method, interrupted)


def assert_whole_and_tidy(settings):
    assert set(kept_pieces(settings)) == listed_keys(settings)
    assert explain_from_checkpoints(settings, OUTAGE).replay_agrees


def test_later_years_add_no_more_than_the_first(topics):
    """An outage every ten days earns a credit each month."""
    start = parse_instant("2026-09-30T22:00:00.000Z")
    events = [
        (format_instant(start), started()),
        (format_instant(start), changed(format_instant(start), "up")),
    ]
    for day in range(1, 6 * 365, 10):
        down, up, seen = (format_instant(start + day * DAY + hours * HOUR) for hours in (0, 5, 6))
        events += [(down, changed(down, "down")), (up, changed(up, "up"))]
        events.append((seen, TargetsObserved(("shop",), Instant(parse_instant(seen)))))
    records, sizes = journal(events), []
    third = len(records) // 3
    for end in (third, 2 * third, 3 * third):
        record(topics, records[:end], end - third)
        update_checkpoints(topics, 0)
        sizes.append(sum(map(len, kept_pieces(topics).values())))
    assert len(catalog_of(topics).checkpoints) > 60
    assert sizes[2] - sizes[1] < 1.1 * sizes[0]
    assert len(catalog_of(topics).deltas) == 1


@pytest.mark.parametrize(("method", "call"), [("save_catalog", 0), ("delete_keys", 0), ("save_catalog", 1)])
def test_what_a_killed_writer_leaves_is_deleted_by_the_next(behind, monkeypatch, method, call):
    interrupt(monkeypatch, method, kill, call)
    with pytest.raises(Killed):
        update_checkpoints(behind, 0)
    assert keeper.find_due(behind, [0]) == [0]
    update_checkpoints(behind, 0)
    assert_whole_and_tidy(behind)


@pytest.mark.parametrize(("method", "call"), [("save", 2), ("save_catalog", 0), ("delete_keys", 0)])
def test_a_writer_that_is_overtaken_never_spoils_the_catalog(behind, monkeypatch, method, call):
    """The second writer deletes all that the first began from, even after the first has last looked."""
    save_catalog = CheckpointStore.save_catalog

    def save_and_check(*arguments, **options):
        counts = save_catalog(*arguments, **options)
        assert listed_keys(behind) <= set(kept_pieces(behind))
        return counts

    monkeypatch.setattr(CheckpointStore, "save_catalog", save_and_check)
    interrupt(monkeypatch, method, lambda: update_checkpoints(behind, 0, rewrite=True), call)
    update_checkpoints(behind, 0)
    assert_whole_and_tidy(behind)


def test_a_repeated_catalog_does_not_replace_a_newer_one(behind, monkeypatch):
    update_checkpoints(behind, 0)
    send(behind, SLA_STATE, [SNAPSHOT] * 20)
    interrupt(monkeypatch, "save_catalog", lambda: update_checkpoints(behind, 0, rewrite=True))
    keeper.find_due(behind, [0])
    assert_whole_and_tidy(behind)


def test_snapshots_and_a_repeated_catalog_cost_a_rewrite_no_round(behind, monkeypatch):
    def repeat():
        with open_store(behind, 0) as saving:
            saving.save_catalog(catalog_of(behind))

    rounds, write_round = [], writer._write_round
    monkeypatch.setattr(writer, "_write_round", lambda *given: rounds.append(1) or write_round(*given))
    interrupt(monkeypatch, "save", repeat)
    interrupt(monkeypatch, "save_catalog", lambda: send(behind, SLA_STATE, [SNAPSHOT]), 1)
    update_checkpoints(behind, 0, rewrite=True)
    assert len(rounds) == 1
    assert_whole_and_tidy(behind)


def test_pieces_of_an_earlier_version_are_deleted_listed_or_not(topics):
    record(topics, RECORDS)
    with open_store(topics, 0) as saving:
        saving.save(b"left over long ago")
        send(topics, SLA_STATE, [SNAPSHOT])
        piece = saving.save(b"listed")
        released = msgspec.msgpack.encode([(3, 4, 1), Reach(0, b""), [], piece, piece, -1, None, piece])
        saving._send(store.CATALOG_KEY, sha256(released).digest() + released)
    update_checkpoints(topics, 0)
    assert_whole_and_tidy(topics)
    assert [one.value for one in read_topic(topics, SLA_STATE) if one.key == b"A-1"] == [SNAPSHOT]


def test_an_earlier_release_reads_the_catalog_as_one_of_another_version(behind):
    class Released(msgspec.Struct, array_like=True):
        version: tuple[int, int, int]
        journal: Reach
        checkpoints: tuple[Listed, ...]
        target_events: Stored
        history: Stored
        credits_end: int
        credits: tuple[Reach, Stored] | None

    value = list(read_topic(behind, SLA_STATE))[-1].value
    assert msgspec.msgpack.decode(value[sha256().digest_size :], type=Released).version[0] > 3


def test_a_round_does_not_read_what_an_earlier_one_has_searched(topics, monkeypatch):
    send(topics, SLA_STATE, [SNAPSHOT] * 50)
    record(topics, RECORDS)
    update_checkpoints(topics, 0)
    read, values = RangeReader.read, []

    def noting(*arguments):
        for one in read(*arguments):
            values.append(one.value)
            yield one

    monkeypatch.setattr(RangeReader, "read", noting)
    update_checkpoints(topics, 0)
    assert values
    assert SNAPSHOT not in values


def test_records_behind_a_short_range_are_neither_decoded_nor_taken_for_the_next(topics, monkeypatch):
    record(topics, RECORDS)
    fetch, fetched = TopicReader.fetch, []

    async def noting(*arguments, **options):
        fetched.extend(batch := await fetch(*arguments, **options))
        return batch

    monkeypatch.setattr(TopicReader, "fetch", noting)
    with open_range_reader(topics) as reader:
        for topic, start in ((JOURNAL, 5), (CREDITS, 0), (JOURNAL, 2)):
            assert [one.offset for one in reader.read(topic, 0, start, start + 2)] == [start, start + 1]
    assert len(fetched) == 6


def test_a_catalog_with_the_wrong_offset_does_not_count(behind):
    catalog = catalog_of(behind)
    with open_store(behind, 0) as saving:
        assert not saving.save_catalog(replace(catalog, checkpoints=()), only_at=0)
    assert catalog_of(behind) == catalog
