"""The loop that tries Kafka again."""

import pytest

from shared.kafka.reconnect import Reconnector
from shared.settings import KafkaSettings


async def test_each_problem_is_reported_once_until_the_follower_has_recovered():
    errors = [OSError("refused"), OSError("refused"), TimeoutError(), TimeoutError()]
    warnings, failures = [], []
    reconnector = Reconnector(KafkaSettings(), 0, warnings.append)

    async def follow():
        if len(failures) == 3:
            reconnector.recovered()
        if failures != errors:
            raise errors[len(failures)]
        return "read"

    assert await reconnector.run(follow, failures.append) == "read"
    assert warnings == ["refused", "TimeoutError", "TimeoutError"]


async def test_a_fault_of_the_follower_is_not_taken_for_one_of_kafka():
    async def follow():
        raise KeyError("target")

    with pytest.raises(KeyError):
        await Reconnector(KafkaSettings(), 0).run(follow)
