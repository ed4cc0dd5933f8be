"""`garant[local]` from a wheel and from a git URL works outside the checkout, on a machine without Java."""

from __future__ import annotations

import re
import shutil
import zipfile
from collections.abc import Iterator
from pathlib import Path
from zlib import crc32

import httpx2 as httpx
import psutil
import pytest
from rich.console import Console

from cli.local.jars import fetch_jars
from cli.local.local_kafka import DEPLOY
from cli.local.run_state import read_run
from garant.client import BILLING
from garant.events import SubscriptionStarted
from garant.money import parse_amount
from garant.terms import BUILT_IN
from shared.calendar import local_date, month_of, next_month
from shared.database import wall_clock
from shared.kafka.ordered_producer import partition_of
from shared.settings import KafkaSettings
from shared.topics import SUBSCRIPTION_EVENTS
from tests.kit.garant_up import garant_in, new_environment, running
from tests.kit.librdkafka import produce
from tests.kit.waiting import eventually
from tests.services.console.kit.crawler import signed_in_client
from tests.system.installed.environments import build_wheel, install_with_pip, install_with_uv, run

IMPORT_EVERYTHING = """
import importlib, importlib.metadata
for file in importlib.metadata.files("garant"):
    if file.suffix == ".py" and "migrations" not in file.parts:
        print(importlib.import_module(".".join(file.with_suffix("").parts).removesuffix(".__init__")).__file__)
"""

pytestmark = [pytest.mark.needs("git"), pytest.mark.slow, pytest.mark.deadline(900)]


@pytest.fixture(scope="module")
def from_wheel(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    folder = tmp_path_factory.mktemp("from-wheel")
    yield install_with_uv(f"garant[local] @ {wheel.as_uri()}", folder / "env")
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def from_git(sources: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    folder = tmp_path_factory.mktemp("from-git")
    yield install_with_pip(f"garant[local] @ git+file://localhost{sources}", folder / "env")
    shutil.rmtree(folder)


@pytest.fixture
def elsewhere(tmp_path: Path, clean_environment: pytest.MonkeyPatch) -> Path:
    """Commands run in an empty folder, and nothing in their environment leads to the checkout or to Java.
    Their cache begins with the jars that the other tests have downloaded."""
    jars = tmp_path / "cache" / "jars"
    jars.mkdir(parents=True)
    for lock in DEPLOY.parent.glob("*/jars.lock"):
        for jar in fetch_jars(lock, Console(quiet=True)):
            shutil.copy(jar, jars)
    clean_environment.setenv("GARANT_CACHE", str(jars.parent))
    for name in ("PYTHONPATH", "VIRTUAL_ENV", "JAVA_HOME"):
        clean_environment.delenv(name, raising=False)
    (tmp_path / "work").mkdir()
    clean_environment.chdir(tmp_path / "work")
    return tmp_path / "work"


@pytest.mark.parametrize("installation", ["from_wheel", "from_git"])
def test_an_outage_becomes_a_deduction_and_a_subscription_from_librdkafka_earns_its_credit(
    installation: str, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> None:
    programs, folder = request.getfixturevalue(installation), request.getfixturevalue("elsewhere")
    home = folder / ".garant"
    environment = new_environment(home, partitions={}) | {"GARANT_DEMO_HISTORY": "on", "PATH": str(programs)}
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    assert shutil.which("java") is None
    with running(environment, str(programs / "garant")) as garant:
        said = home.with_name(".garant.output")
        assert f"source {programs}/activate; garant demo break" in said.read_text()
        eventually(lambda: re.search(r"(done|failed) +history", said.read_text()))
        assert "created 90 days" in said.read_text()
        up = read_run(home)
        (broker,) = (one.pid for one in up.components if one.name == "kafka")
        assert Path(psutil.Process(broker).exe()).is_relative_to(programs.parent.resolve())
        outsider = publish_subscription(KafkaSettings(bootstrap=up.bootstrap))

        (since,) = re.findall(r"demo-app has been down since (\S+)", garant("demo", "break"))
        garant("demo", "mend")
        eventually(lambda: f"demo-app/outage/{since}" in garant("invoice", "next", "demo-app"))
        coming = next_month(month_of(local_date(wall_clock(), BUILT_IN.zone)))
        garant("invoice", "issue", "--through", str(coming), "--subscription", "demo-app")
        # There are two if a month has ended meanwhile.
        invoice = min(BILLING.get("/invoices", subscription="demo-app"), key=lambda one: one["number"])
        (deduction,) = (line for line in invoice["lines"] if line["kind"] == "deduction")
        assert deduction["credit"] == f"demo-app/outage/{since}"
        assert parse_amount(deduction["amount"].removeprefix("-")) > 0
        garant("invoice", "show", invoice["number"], "--pdf", "invoice.pdf")
        assert (folder / "invoice.pdf").read_bytes().startswith(b"%PDF")

        # The same price, term and outage: the same credit.
        eventually(lambda: f"{outsider}/outage/{since}" in garant("credit", "list", "--json"))
        (credit,) = BILLING.get(f"/subscriptions/{outsider}/credits")
        assert f"-{credit['granted']}" == deduction["amount"]

        with httpx.Client(headers={"Accept": "text/html"}, follow_redirects=True, trust_env=False) as browser:
            for name in ("CONSOLE", "STATUS"):
                page = browser.get(f"http://127.0.0.1:{environment[f'GARANT_{name}_PORT']}/", timeout=60)
                assert "<html" in page.raise_for_status().text
        with signed_in_client(f"http://127.0.0.1:{environment['GARANT_CONSOLE_PORT']}", "olga", "en") as olga:
            assert "Google Workspace" in olga.get("/manual/docs/how-to/mailbox.md").text
        garant("verify")


def publish_subscription(kafka: KafkaSettings) -> str:
    """One like the demonstration's, of an account that librdkafka puts on another partition than Garant."""
    count = kafka.partitions(SUBSCRIPTION_EVENTS)
    names = (f"outsider-{number}" for number in range(100))
    name = next(one for one in names if crc32(one.encode()) % count != partition_of(one.encode(), count))
    month = month_of(local_date(wall_clock(), BUILT_IN.zone))
    event = SubscriptionStarted(
        name, name, "cloud", ("demo-app",), parse_amount("290.00"), "CHF", "month", month, "en"
    )
    ((partition, _),) = produce(kafka, SUBSCRIPTION_EVENTS, [event], compression="zstd")
    assert partition != partition_of(name.encode(), count)
    return name


def test_the_wheel_has_every_file_of_the_packages(sources: Path, wheel: Path) -> None:
    files = run("git", "ls-files", "cli", "garant", "services", "shared", cwd=sources).splitlines()
    manual = run("git", "ls-files", "docs", "README.md", "CHANGELOG.md", cwd=sources).splitlines()
    with zipfile.ZipFile(wheel) as archive:
        packed = {name for name in archive.namelist() if ".dist-info/" not in name}
    assert packed == {
        *files,
        *(f"cli/manual/{name}" for name in manual),
        *(f"cli/deploy/kafka/{name}" for name in ("broker.properties", "jars.lock", "log4j2.yaml")),
        "cli/deploy/mail/jars.lock",
    }


def test_the_images_are_built_from_every_file_that_the_wheel_has(
    sources: Path, wheel: Path, tmp_path: Path
) -> None:
    """A build succeeds also where a file of `deploy` is missing."""
    stage = (sources / "deploy" / "images" / "Dockerfile").read_text().split("\nFROM ")[1]
    for *names, target in (line.split() for line in re.findall(r"^COPY (.*)", stage, re.M)):
        for name in names:
            place = tmp_path / "src" / target
            place = place / Path(name).name if target.endswith("/") else place
            place.parent.mkdir(parents=True, exist_ok=True)
            (shutil.copytree if (sources / name).is_dir() else shutil.copy)(sources / name, place)
    with zipfile.ZipFile(wheel) as whole, zipfile.ZipFile(build_wheel(tmp_path / "src", tmp_path)) as built:
        assert built.namelist() == whole.namelist()


def test_every_module_imports_without_the_packages_for_development(from_wheel: Path, elsewhere: Path) -> None:
    files = run(from_wheel / "python", "-c", IMPORT_EVERYTHING).splitlines()
    assert files
    assert all(Path(file).is_relative_to(from_wheel.parent) for file in files)


def test_generated_files_go_to_the_current_folder(from_wheel: Path, elsewhere: Path) -> None:
    garant = garant_in({}, str(from_wheel / "garant"))
    garant("platform", "strimzi")
    garant("platform", "asyncapi", "--write")
    assert "up to date" in garant("platform", "strimzi", "--check")
    assert {str(file.relative_to(elsewhere)) for file in elsewhere.rglob("*.yaml")} == {
        "deploy/kafka/strimzi/topics.yaml",
        "deploy/kafka/strimzi/users.yaml",
        "docs/reference/asyncapi.yaml",
    }


def test_an_error_gives_the_path_of_the_page_that_it_names(from_wheel: Path, elsewhere: Path) -> None:
    said = garant_in({"GARANT_BROKER_PORT": "many"}, str(from_wheel / "garant"))("up", status=1)
    (page,) = re.findall(r"see (/\S+/docs/reference/settings\.md)", said)
    assert "GARANT_BROKER_PORT" in Path(page).read_text()


def test_without_the_extra_and_without_java_it_says_what_to_install(
    wheel: Path, elsewhere: Path, tmp_path: Path
) -> None:
    programs = install_with_uv(str(wheel), tmp_path / "env")
    environment = new_environment(elsewhere / ".garant") | {"PATH": str(programs)}
    assert "`garant[local]`" in garant_in(environment, str(programs / "garant"))("up", status=1)
    shutil.rmtree(programs.parent)
