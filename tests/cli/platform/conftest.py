"""One Kafka with users and permissions for all tests that need it: each takes a prefix of its own."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.cli.kit.secure_kafka import SecureKafka, secure_kafka
from tests.kit.broker import delete_topics


@pytest.fixture(scope="session")
def secure_broker(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecureKafka]:
    with secure_kafka(tmp_path_factory.mktemp("secure")) as broker:
        yield broker


@pytest.fixture(scope="module")
def secure(secure_broker: SecureKafka) -> Iterator[SecureKafka]:
    settings = secure_broker.super_user("")
    yield secure_broker
    delete_topics(settings)
