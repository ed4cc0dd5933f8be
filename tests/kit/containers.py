"""Containers for tests, run by testcontainers. Only images that Docker has are used, and nothing is pulled:
where no registry is within reach, a pull hangs."""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

from docker.errors import DockerException, ImageNotFound
from testcontainers.community.postgres import PostgresContainer
from testcontainers.core.config import ConnectionMode, testcontainers_config
from testcontainers.core.container import DockerContainer
from testcontainers.core.docker_client import DockerClient

from cli.local.local_kafka import BrokerFailed, broker_properties
from cli.local.ports import HOST, free_port
from shared.kafka.blocking_reader import BrokerUnreachable
from shared.kafka.wait import wait_for_broker
from shared.settings import KafkaSettings
from tests.kit.waiting import eventually

KAFKA_IMAGE = "apache/kafka:4.3.1"
"""The version of deploy/kafka/jars.lock."""
POSTGRES_IMAGE = "postgres:16"
_ANSWERS_WITHIN_S = 20
_CONTROLLER = f"{HOST}:9093"


class ImageMissing(Exception):
    """An image that was asked for by name cannot be run."""


def choose_image(variable: str, usual: str) -> str | None:
    """The image that the environment `variable` names, else the `usual` one if Docker has it. None: use no
    container, also where the variable is "none". Raises ImageMissing."""
    named = os.environ.get(variable)
    if named == "none":
        return None
    if has_image(named or usual):
        return named or usual
    if named:
        raise ImageMissing(
            f"{variable} names {named}, but no Docker on this machine has that image. Start Docker and run "
            f"`docker pull {named}`, or unset {variable}."
        )
    return None


def has_image(image: str) -> bool:
    """Whether a Docker answers that has the image, and whose ports are on this machine's loopback."""
    try:
        docker = DockerClient(timeout=_ANSWERS_WITHIN_S)
        with closing(docker.client):
            docker.client.images.get(testcontainers_config.hub_image_name_prefix + image)
            is_beside_us = docker.get_connection_mode() is ConnectionMode.bridge_ip
            return docker.host() in ("localhost", HOST) and not is_beside_us
    except DockerException, OSError:
        return False


@contextmanager
def started(container: DockerContainer) -> Iterator[DockerContainer]:
    """Runs the container, and removes it afterwards. Raises ImageMissing."""
    try:
        container.get_docker_client().client.images.get(container.image)
    except ImageNotFound:
        container.stop()
        raise ImageMissing(f"Docker has no image {container.image}: build it or pull it.") from None
    # Ryuk, which removes what a killed test run leaves behind, would be pulled, too.
    if not has_image(testcontainers_config.ryuk_image):
        testcontainers_config.ryuk_disabled = True
    with container:
        yield container


def run_to_end(image: str, *command: str, **options: Any) -> str:
    """What the command prints in a new container; it must succeed. `options` are those of docker-py."""
    with started(DockerContainer(image).with_command(list(command)).with_kwargs(**options)) as container:
        status = container.wait()
        printed, errors = container.get_logs()
    assert status == 0, f"{image} {' '.join(command)} ended with {status}: {errors.decode()}"
    return printed.decode()


@contextmanager
def kafka_container(image: str) -> Iterator[str]:
    """Yields the address of a broker with the properties of the local one. `image` is configured as
    apache/kafka is: testcontainers' own KafkaContainer only fits Confluent's. Raises BrokerFailed."""
    # The same port inside and outside: the broker connects to the address that it advertises, too, to end a
    # transaction.
    port = free_port()
    address = f"{HOST}:{port}"
    properties = broker_properties() | {
        "listeners": f"PLAINTEXT://:{port},CONTROLLER://{_CONTROLLER}",
        "advertised.listeners": f"PLAINTEXT://{address}",
        "controller.quorum.voters": f"1@{_CONTROLLER}",
        "log.dirs": "/tmp/kafka-logs",  # noqa: S108 - in the container
    }
    environment = {f"KAFKA_{name.upper().replace('.', '_')}": value for name, value in properties.items()}
    container = DockerContainer(image, env=environment | {"KAFKA_HEAP_OPTS": "-Xmx256m"})
    _publish_on_loopback(container, port, port)

    def answers() -> bool:
        container.reload()
        if container.status == "exited":
            log = b"".join(container.get_logs()).decode(errors="replace")
            raise BrokerFailed(f"Kafka in {image} ended while it was starting:\n{log[-2_000:]}")
        try:
            wait_for_broker(KafkaSettings(bootstrap=address, wait_s=0))
        except BrokerUnreachable:
            return False
        return True

    with started(container):
        eventually(answers)
        yield address


@contextmanager
def postgres_container(image: str) -> Iterator[str]:
    """Yields the URL of the database `postgres` of a server that is set up as the local one is. `image` is
    configured as the official one is."""
    container = PostgresContainer(
        image, username="postgres", password=secrets.token_hex(16), dbname="postgres", driver="psycopg"
    )
    container.with_env("POSTGRES_INITDB_ARGS", "--encoding=UTF8 --locale=C.UTF-8 --no-sync")
    container.with_command(["postgres", "-c", "fsync=off", "-c", "full_page_writes=off"])
    _publish_on_loopback(container, container.port, free_port())
    with started(container):
        yield container.get_connection_url(host=HOST)


def _publish_on_loopback(container: DockerContainer, inside: int, outside: int) -> None:
    """Not `with_bind_ports`, which opens the port to the whole network."""
    container.ports[str(inside)] = (HOST, outside)
