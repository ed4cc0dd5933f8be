"""Which Kafka and PostgreSQL the tests choose where no Docker answers. tests/deploy/images has the rest."""

import pytest

from cli.local.local_kafka import DEPLOY
from tests.kit.containers import KAFKA_IMAGE, ImageMissing, choose_image


@pytest.fixture(autouse=True)
def no_docker(monkeypatch, tmp_path):
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no.sock")
    monkeypatch.delenv("GARANT_TEST_KAFKA_IMAGE", raising=False)


def test_without_docker_the_local_server_is_used():
    assert choose_image("GARANT_TEST_KAFKA_IMAGE", KAFKA_IMAGE) is None


def test_an_image_that_was_asked_for_is_not_replaced_by_the_local_server(monkeypatch):
    monkeypatch.setenv("GARANT_TEST_KAFKA_IMAGE", "localhost/kafka:1")
    with pytest.raises(ImageMissing, match="docker pull localhost/kafka:1"):
        choose_image("GARANT_TEST_KAFKA_IMAGE", KAFKA_IMAGE)


def test_the_image_has_the_version_of_the_local_kafka():
    version = KAFKA_IMAGE.partition(":")[2]
    assert f"\norg.apache.kafka:kafka_2.13:{version} " in (DEPLOY / "jars.lock").read_text()
