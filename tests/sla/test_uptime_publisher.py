"""The uptime worker goes on while events wait for the broker, but saves no state that is ahead of them."""

import asyncio
from collections import deque

import pytest

from cli.publish import publish_events
from services.sla import partition_ownership, uptime_publisher
from services.sla.projections.uptime_projection import apply_probe_event
from services.sla.state_store import read_manifest
from services.sla.uptime_worker import MAX_BYTES, UptimeWorker, _take_run
from shared.codec import decode_probe_event, encode
from shared.kafka import read_topic, service_broker
from shared.ordered_producer import partition_of
from shared.record_runs import RecordRun
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES, UPTIME_STATE
from tests.sla.service import october, values
from tests.waiting import until

EVENTS = list(october())[:100]
PARTITION = partition_of(b"shop", 12)


@pytest.fixture
async def worker(topics):
    broker = service_broker(topics, "sla")
    worker = UptimeWorker(broker, topics.model_copy(update={"session_s": 60.0}), 3_600)
    await broker.start()
    await until(lambda: worker.ownership.assigned)
    yield worker
    await broker.stop()


async def apply(worker, settings, events):
    end = worker.partitions[PARTITION].position + len(events)
    await publish_events(settings, events, "/test")
    await until(lambda: worker.partitions[PARTITION].position == end)


async def test_a_state_is_saved_only_after_its_events_which_keep_their_order(topics, worker, monkeypatch):
    answers, append = asyncio.Event(), uptime_publisher.append_to_partitions

    async def append_late(*arguments):
        await answers.wait()
        assert await read_manifest(topics, UPTIME_STATE, PARTITION) is None
        await append(*arguments)

    monkeypatch.setattr(uptime_publisher, "append_to_partitions", append_late)
    await apply(worker, topics, EVENTS[:50])
    await apply(worker, topics, EVENTS[50:])
    saving = asyncio.create_task(worker.ownership._save_changed())
    answers.set()
    await saving
    states = {}
    assert values(topics, UPTIME_CHANGES) == [
        encode(event)
        for record in read_topic(topics, PROBE_RESULTS)
        for event in apply_probe_event(states, decode_probe_event(record.value), record.timestamp_ms)
    ]
    assert (await read_manifest(topics, UPTIME_STATE, PARTITION)).position == len(EVENTS) - 1


async def test_events_that_the_broker_refuses_stop_the_worker_unsaved(topics, worker, monkeypatch):
    async def refuse(*_):
        raise ConnectionError

    stopped = []
    monkeypatch.setattr(uptime_publisher, "append_to_partitions", refuse)
    monkeypatch.setattr(partition_ownership, "stop_process", lambda _, error: stopped.append(type(error)))
    await apply(worker, topics, EVENTS[:5])
    await asyncio.gather(worker._publisher.flush(), return_exceptions=True)
    await worker.ownership.run_between_batches()
    assert set(stopped) == {ConnectionError}
    with pytest.raises(ConnectionError):
        await worker.ownership._save_changed()
    assert await read_manifest(topics, UPTIME_STATE, PARTITION) is None


async def test_events_of_a_lost_partition_are_published_once_it_is_back(topics, worker, monkeypatch):
    async def no_member(_):
        return False

    ownership = worker.ownership
    with monkeypatch.context() as patch:
        patch.setattr(partition_ownership, "is_member", no_member)
        await apply(worker, topics, EVENTS[:5])
        await asyncio.gather(worker._publisher.flush(), return_exceptions=True)
        await ownership.run_between_batches()
    assert not ownership.assigned
    assigned = ownership.subscriber.consumer.assignment()
    await ownership.on_partitions_revoked(assigned)
    assert values(topics, UPTIME_CHANGES) == []
    assert await read_manifest(topics, UPTIME_STATE, PARTITION) is None
    await ownership.on_partitions_assigned(assigned)
    await until(lambda: values(topics, UPTIME_CHANGES))


def test_a_run_of_long_records_is_taken_in_parts():
    offsets = [*range(7)]
    whole = RecordRun(0, offsets, offsets, [bytes([one]) * MAX_BYTES for one in offsets], 7 * MAX_BYTES, None)
    waiting, parts = deque([whole]), []
    while waiting:
        parts.append(_take_run(waiting))
    assert max(part.size for part in parts) == 2 * MAX_BYTES
    for field in ("offsets", "timestamps", "values"):
        assert [one for part in parts for one in getattr(part, field)] == getattr(whole, field)
