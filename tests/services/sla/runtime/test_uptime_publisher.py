"""Events are published beside the worker. No state is saved before they are acknowledged."""

import asyncio

import pytest
from aiokafka import TopicPartition
from aiokafka.errors import KafkaTimeoutError

from garant.time import MINUTE
from services.sla.runtime import partition_ownership, uptime_publisher
from services.sla.runtime.consumer_group import RulesAwareBroker
from services.sla.runtime.partition_ownership import MembershipLost
from services.sla.runtime.uptime_worker import UptimeWorker
from shared.kafka.publish import publish_events, service_broker
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES, UPTIME_STATE
from tests.kit.waiting import WITHIN_S
from tests.services.sla.kit.probe_story import T0, declared, result
from tests.services.sla.kit.service import values


@pytest.mark.parametrize("failure", [None, KafkaTimeoutError, MembershipLost])
async def test_nothing_is_saved_or_committed_before_its_events_are_acknowledged(topics, monkeypatch, failure):
    reached, answer, stopped = asyncio.Event(), asyncio.Event(), []
    append = uptime_publisher.append_to_partitions

    async def append_late(*arguments):
        reached.set()
        await answer.wait()
        if failure:
            raise failure
        return await append(*arguments)

    async def stored():
        places = [TopicPartition(topics.topic(PROBE_RESULTS), number) for number in worker.partitions]
        committed = [await ownership.subscriber.consumer.committed(place) for place in places]
        saved, changes = [
            await asyncio.to_thread(values, topics, one) for one in (UPTIME_STATE, UPTIME_CHANGES)
        ]
        return bool(changes), bool(saved), any(committed)

    monkeypatch.setattr(uptime_publisher, "append_to_partitions", append_late)
    monkeypatch.setattr(partition_ownership, "stop_process", lambda _, error: stopped.append(type(error)))
    await publish_events(topics, [declared(), result(T0, "down"), result(T0 + MINUTE, "down")], "/test")
    settings = topics.model_copy(update={"session_s": 60.0})
    broker = service_broker(settings, "sla", RulesAwareBroker)
    worker = UptimeWorker(broker, settings, 3_600)
    ownership = worker.ownership
    await broker.start()
    try:
        async with asyncio.timeout(WITHIN_S):
            await reached.wait()
            ownership._save_every_s = 0
            saving = asyncio.create_task(ownership.run_between_batches())
            assert await stored() == (False, False, False)
            answer.set()
            await saving
            await ownership.run_between_batches()  # a failure holds for later rounds, too
            assert await stored() == (not failure,) * 3
        assert set(stopped) == ({KafkaTimeoutError} if failure is KafkaTimeoutError else set())
        assert ownership.assigned == (failure is not MembershipLost)
    finally:
        await broker.stop()
