"""The fixtures that tests of every folder use, and the plugins that run them."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest
import structlog
from hypothesis import HealthCheck, settings
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from rich.console import Console

from cli.local import ports
from cli.local.local_kafka import LocalKafka, fetch_kafka, start_local_kafka
from cli.local.ports import free_port
from shared.kafka.topic_admin import ensure_topics
from shared.locales.locale import format_for_country
from shared.settings import KafkaSettings
from tests.kit.broken_steps import retry_set_aside
from tests.kit.broker import (
    FEW_PARTITIONS,
    OUR_PREFIXES,
    broker_for_tests,
    delete_topics,
    new_prefix,
    refuse_open_clients,
)
from tests.kit.fixture_types import StartKafka, StartMail
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import MailServer, mail_server
from tests.kit.plugins.shared_servers import shared_server
from tests.kit.waiting import NO_QUIET_PERIOD

pytest_plugins = [
    f"tests.kit.plugins.{name}"
    for name in (
        "selection",
        "shared_caches",
        "shared_servers",
        "browser",
        "deadlines",
        "leftovers",
        "overhead",
        "patience",
        "scheduling",
    )
]

_SERVICES = ("audit", "billing", "console", "portal", "probe", "sla", "status", "support")
pytest.register_assert_rewrite("tests.cli.kit", *(f"tests.services.{name}.kit" for name in _SERVICES))

for _client in (KafkaAdminClient, KafkaConsumer, KafkaProducer):  # two seconds are too few on a busy machine
    _client.DEFAULT_CONFIG["api_version_auto_timeout_ms"] = 30_000
KafkaProducer.DEFAULT_CONFIG["retries"] = 300  # a new topic has no leader for a while

settings.register_profile(
    "busy machine", deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=True
)
settings.load_profile("busy machine")

# A port is chosen long before it is opened. Meanwhile neither another worker may take it, nor a `garant up`.
_worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw-1").removeprefix("gw"))
ports.LOWEST = ports.HIGHEST + (_worker + 1) % 9 * 1_500
ports.HIGHEST = ports.LOWEST + 1_500

os.environ.update(NO_QUIET_PERIOD)

_console = Console(file=sys.__stderr__)


@pytest.fixture(autouse=True)
def default_number_format() -> None:
    """Undoes what a vendor's profile has set in an earlier test."""
    format_for_country("")


@pytest.fixture(autouse=True)
def default_logs() -> Iterator[None]:
    """Undoes what a command that ran in the test's process has set up for its logs."""
    yield
    structlog.reset_defaults()


@pytest.fixture(autouse=True)
def nothing_set_aside() -> None:
    """Forgets the rows that an earlier test's queues have set aside."""
    retry_set_aside()


@pytest.fixture(scope="session")
def kafka_broker() -> str:
    """The address of a broker that all workers share until the run ends, e.g. "127.0.0.1:34567"."""
    if "GARANT_KAFKA_BOOTSTRAP" not in os.environ:  # ours allows it: a dead instance is noticed sooner
        os.environ.setdefault("GARANT_KAFKA_SESSION_S", "4")
    return shared_server(broker_for_tests)


@pytest.fixture(scope="module")
def kafka(kafka_broker: str) -> Iterator[str]:
    """The address of that broker. After the module no client may be open, and the topics with a
    `new_prefix` are deleted."""
    with refuse_open_clients(kafka_broker):
        yield kafka_broker
    delete_topics(KafkaSettings(bootstrap=kafka_broker, prefix=OUR_PREFIXES))


@pytest.fixture
def kafka_settings(
    kafka: str, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> KafkaSettings:
    """Settings of an installation of its own on the shared broker: every topic and group has a prefix that
    no other test has. The environment says the same, for processes that the test starts."""
    monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", kafka)
    monkeypatch.setenv("GARANT_KAFKA_PREFIX", new_prefix())
    if not request.node.get_closest_marker("default_partitions"):
        for name, count in FEW_PARTITIONS.items():
            monkeypatch.setenv(name, count)
    return KafkaSettings()


@pytest.fixture
def topics(kafka_settings: KafkaSettings) -> Iterator[KafkaSettings]:
    """`kafka_settings` with all topics of the registry made, empty; they are deleted after the test."""
    ensure_topics(kafka_settings)
    yield kafka_settings
    delete_topics(kafka_settings)


@pytest.fixture
def start_kafka(tmp_path: Path) -> Iterator[StartKafka]:
    """`start_kafka(data=None, port=None, properties=None)`: a broker process of the test's own, to stop, kill
    and start again on the same data; whatever still runs is stopped after the test."""
    started: list[LocalKafka] = []
    jars = fetch_kafka(_console)

    def start(
        data: Path | None = None, port: int | None = None, properties: Mapping[str, str] | None = None
    ) -> LocalKafka:
        broker = start_local_kafka(data or tmp_path / "kafka", port or free_port(), jars, properties)
        started.append(broker)
        return broker

    yield start
    for broker in started:
        broker.stop()


@pytest.fixture
def clean_environment(monkeypatch: pytest.MonkeyPatch) -> pytest.MonkeyPatch:
    """No GARANT_ variable of the shell that runs the tests is seen by the test, but for those that choose
    the tests' servers and cache."""
    for name in list(os.environ):
        if name.startswith("GARANT_") and not name.startswith(("GARANT_CACHE", "GARANT_TEST_")):
            monkeypatch.delenv(name)
    return monkeypatch


@pytest.fixture(scope="session")
def mail(tmp_path_factory: pytest.TempPathFactory) -> Iterator[MailServer]:
    """A mail server that lives as long as the test run: Postfix and Dovecot where they can run, else
    GreenMail; `GARANT_TEST_MAIL` chooses one. Take addresses of your own: `new_user`."""
    server = mail_server(tmp_path_factory.mktemp("mail"))
    try:
        server.start()
        yield server
    finally:
        server.remove()


@pytest.fixture
def bounces(mail: MailServer) -> Iterator[None]:
    """During the test, emails to `BOUNCING_DOMAIN` come back from `mail` to their sender."""
    with mail.bouncing():
        yield


@pytest.fixture
def start_mail(tmp_path_factory: pytest.TempPathFactory) -> Iterator[StartMail]:
    """`start_mail()`: a mail server of the test's own, to stop and to start again. It is stopped after the
    test."""
    started: list[MailServer] = []

    def start() -> MailServer:
        server = mail_server(tmp_path_factory.mktemp("mail"))
        started.append(server)
        server.start()
        return server

    yield start
    for server in started:
        server.remove()


@pytest.fixture
def relay() -> Iterator[Relay]:
    """An SMTP server that can be told to answer, wait or hang up; it runs."""
    server = Relay()
    server.start()
    yield server
    server.stop()


@pytest.fixture
def other_project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """New processes start in, and have on their path, a folder whose packages have the names of Garant's."""
    folder = tmp_path / "other-project"
    for name in ("cli", "services", "shared"):
        (folder / name).mkdir(parents=True)
        (folder / name / "__init__.py").write_text("raise SystemExit('another program was imported')")
    monkeypatch.setenv("PYTHONPATH", str(folder))
    monkeypatch.chdir(folder)
