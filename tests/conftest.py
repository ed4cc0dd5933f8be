"""A real Kafka for every test that asks for one: the one that GARANT_KAFKA_BOOTSTRAP names, else one in a
container where Docker has the image, else a local one.

No test is skipped for want of a broker: where none can be had, the tests that need it fail with the reason.
"""

from __future__ import annotations

import os
import shutil
import sys
import uuid
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path

import pytest
import structlog
from hypothesis import HealthCheck, settings
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from playwright.sync_api import Browser, expect, sync_playwright
from rich.console import Console

from cli.local import ports
from cli.local.local_kafka import (
    BrokerFailed,
    LocalKafka,
    fetch_kafka,
    start_local_kafka,
)
from cli.local.ports import free_port
from shared.kafka import BrokerUnreachable
from shared.settings import KafkaSettings
from shared.topic_admin import ensure_topics
from tests.broker import WITHOUT_JMX, delete_topics, running_broker
from tests.containers import ImageMissing
from tests.mail.relay import Relay
from tests.mail.servers import MailServer, mail_server
from tests.memory_folder import make_memory_folder
from tests.waiting import WITHIN_S

pytest_plugins = ["tests.overhead", "tests.scheduling"]

for _client in (KafkaAdminClient, KafkaConsumer, KafkaProducer):  # two seconds are too few on a busy machine
    _client.DEFAULT_CONFIG["api_version_auto_timeout_ms"] = 30_000
KafkaProducer.DEFAULT_CONFIG["retries"] = 300  # a new topic has no leader for a while

settings.register_profile(
    "busy machine", deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=True
)
settings.load_profile("busy machine")

if worker := os.environ.get("PYTEST_XDIST_WORKER"):  # no two of them choose the same port
    _share = (ports.HIGHEST - ports.LOWEST) // int(os.environ["PYTEST_XDIST_WORKER_COUNT"])
    ports.LOWEST += int(worker.removeprefix("gw")) * _share
    ports.HIGHEST = ports.LOWEST + _share

_console = Console(file=sys.__stderr__)
_IS_BROKER_NAMED = "bootstrap" in KafkaSettings().model_fields_set
_BROWSERS = ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable")
_DISABLED_FEATURES = (
    # Each new context would load the pages of the browser's own toolbar, and each navigation set up more.
    *("WebUIOmniboxPopup", "WebUIOmniboxAimPopup", "PreloadTopChromeWebUI", "InitialWebUI"),
    *("SpareRendererForSitePerProcess", "RenderDocument"),
    # Our list replaces Playwright's, which has these.
    *("AvoidUnnecessaryBeforeUnloadCheckSync", "DestroyProfileOnBrowserClose", "PaintHolding", "LensOverlay"),
    *("HttpsUpgrades", "HttpsFirstBalancedModeAutoEnable", "MediaRouter", "ThirdPartyStoragePartitioning"),
    *("AvoidCorsURLLoaderRestartOnRedirect", "OptimizationHints", "NetworkTimeServiceQuerying"),
    *("AimEnabled", "PreconnectToSearch"),
)
_BROWSER_OPTIONS = (
    *("--no-sandbox", "--disable-gpu", "--disable-software-rasterizer"),
    f"--disable-features={','.join(_DISABLED_FEATURES)}",
)

StartKafka = Callable[..., LocalKafka]
StartMail = Callable[..., MailServer]


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "mail: uses a mail server")
    config.addinivalue_line("markers", "scenario: takes minutes on a whole installation: make test-scenarios")


def pytest_itemcollected(item: pytest.Item) -> None:
    """`-m mail` chooses the tests that use a mail server, to run them again with the other kind."""
    if {"mail", "start_mail"} & set(getattr(item, "fixturenames", ())):
        item.add_marker("mail")


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """In CI, print each failure at once: a run that its time limit ends has no summary."""
    if report.failed and "CI" in os.environ and "PYTEST_XDIST_WORKER" not in os.environ:
        print(f"\nFAILED {report.nodeid}\n{report.longreprtext}", file=sys.__stderr__)


@pytest.fixture(autouse=True)
def default_logs() -> Iterator[None]:
    """Undoes what a command that ran in the test's process has set up for its logs."""
    yield
    structlog.reset_defaults()


@pytest.fixture(scope="session")
def kafka_broker() -> Iterator[str]:
    """The address of a broker that lives as long as the test run, e.g. "127.0.0.1:34567"."""
    if "GARANT_KAFKA_BOOTSTRAP" not in os.environ:  # ours allows it: a dead instance is noticed sooner
        os.environ.setdefault("GARANT_KAFKA_SESSION_S", "4")
    with ExitStack() as stack:
        data = make_memory_folder("garant-kafka-")
        stack.callback(shutil.rmtree, data)
        try:
            broker = running_broker(data, _console, use_docker=True, properties=WITHOUT_JMX)
            address = stack.enter_context(broker)
        except (BrokerFailed, BrokerUnreachable, ImageMissing) as error:
            pytest.fail(f"no Kafka for the tests: {error}", pytrace=False)
        yield address


@pytest.fixture(scope="module")
def kafka(kafka_broker: str) -> Iterator[str]:
    """The address of that broker. If the tests have started it, its topics are deleted after the module."""
    settings = KafkaSettings(bootstrap=kafka_broker, prefix="")
    yield kafka_broker
    if not _IS_BROKER_NAMED:
        delete_topics(settings)


@pytest.fixture
def kafka_settings(kafka: str, monkeypatch: pytest.MonkeyPatch) -> KafkaSettings:
    """Settings of an installation of its own on the shared broker: every topic and group has a prefix that
    no other test has. The environment says the same, for processes that the test starts."""
    prefix = f"t{uuid.uuid4().hex[:10]}-"
    monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", kafka)
    monkeypatch.setenv("GARANT_KAFKA_PREFIX", prefix)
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


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """A real Chromium. Its driver keeps an event loop running: no longer than one module's tests."""
    found = next((path for name in _BROWSERS if (path := shutil.which(name))), None)
    if found is None:
        pytest.fail("no Chromium here; on Debian: apt-get install chromium", pytrace=False)
    with sync_playwright() as play:
        started = play.chromium.launch(executable_path=found, args=_BROWSER_OPTIONS)
        started.on("context", lambda context: context.set_default_timeout(WITHIN_S * 1_000))
        expect.set_options(timeout=WITHIN_S * 1_000)
        yield started
        started.close()
