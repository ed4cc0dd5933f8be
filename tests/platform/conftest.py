"""One Kafka with users and permissions for all tests that need it: each takes a prefix of its own."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.broker import delete_topics
from tests.platform.secure_kafka import SecureKafka, secure_kafka


@pytest.fixture(scope="session")
def secure_broker(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecureKafka]:
    with secure_kafka(tmp_path_factory.mktemp("secure")) as broker:
        yield broker


@pytest.fixture(scope="module")
def secure(secure_broker: SecureKafka) -> Iterator[SecureKafka]:
    settings = secure_broker.super_user("")
    yield secure_broker
    delete_topics(settings)
