"""Real servers of other billing systems: Stripe's own imitation of its API, and Tryton."""

from __future__ import annotations

import os
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from pydantic import SecretStr

from cli.local.ports import free_port
from services.billing.transfers.connectors.tryton.connector import TrytonConnector, TrytonSettings
from tests.kit.plugins.selection import find_program
from tests.kit.waiting import eventually
from tests.services.billing.conftest import billing, http, kind

__all__ = ["billing", "http", "kind"]

PASSWORD = "Kq7-wjXz9_plumb"  # noqa: S105
TRYTON_SERIES = os.environ.get("GARANT_TEST_TRYTON", "8.2")
TRYTON = [f"{name}=={TRYTON_SERIES}.*" for name in ("trytond", "trytond-account-invoice", "proteus")]


def pytest_itemcollected(item: pytest.Item) -> None:
    fixtures = getattr(item, "fixturenames", ())
    if "stripe_url" in fixtures:
        item.add_marker(pytest.mark.needs("stripe-mock", "go"))
    if "tryton_settings" in fixtures:  # whichever runs first installs Tryton and makes its database
        item.add_marker(pytest.mark.slow)
        item.add_marker(pytest.mark.deadline(600))


@contextmanager
def running(url: str, *command: str | Path) -> Iterator[None]:
    """Runs a server until the block ends, which begins when it answers."""
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        eventually(lambda: process.poll() is not None or _answers(url))
        assert process.poll() is None, f"{command[0]} ended"
        yield
    finally:
        process.kill()
        process.wait()


def _answers(url: str) -> bool:
    try:
        urllib.request.urlopen(url, timeout=5).close()  # noqa: S310
    except urllib.error.HTTPError as answer:
        answer.close()
        return True
    except OSError:
        return False
    return True


@pytest.fixture(scope="session")
def stripe_url() -> Iterator[str]:
    """Stripe's `stripe-mock`, which checks each call against the description of the API."""
    program = find_program("stripe-mock")
    url = f"http://127.0.0.1:{free_port()}"
    unused = f"127.0.0.1:{free_port()}"  # or the mocks of two workers take the same port for HTTPS
    with running(url, program, "-http-addr", url.removeprefix("http://"), "-https-addr", unused):
        yield url


@pytest.fixture(scope="session")
def tryton_settings(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TrytonSettings]:
    """A Tryton server in an environment of its own, with the database of `tryton_data.py`."""
    folder = tmp_path_factory.mktemp("tryton")
    programs, port = folder / "venv" / "bin", free_port()
    uv = Path(sys.executable).with_name("uv")
    subprocess.run([uv, "venv", "--quiet", "--python", sys.executable, folder / "venv"], check=True)
    python = programs / "python"
    subprocess.run([uv, "pip", "install", "--quiet", "--python", python, *TRYTON], check=True)
    config = folder / "trytond.conf"
    config.write_text(
        f"[database]\nuri = sqlite://\npath = {folder}\n[web]\nlisten = 127.0.0.1:{port}\n", "utf-8"
    )
    (folder / "garant.sqlite").touch()
    (folder / "password").write_text(PASSWORD)
    create = [programs / "trytond-admin", "-c", config, "-d", "garant", "--all", "--email", "a@example.com"]
    subprocess.run(create, check=True, env={**os.environ, "TRYTONPASSFILE": str(folder / "password")})
    data = Path(__file__).with_name("tryton_data.py")
    for_test_tools = {**os.environ, "DB_NAME": "garant"}  # Tryton 6.0 cannot import them without it
    subprocess.run([python, data, "garant", config, PASSWORD], check=True, env=for_test_tools)
    url = f"http://127.0.0.1:{port}"
    with running(url, programs / "trytond", "-c", config, "-d", "garant"):
        yield TrytonSettings(url=f"{url}/garant", password=SecretStr(PASSWORD))


@pytest.fixture
def tryton(tryton_settings: TrytonSettings) -> TrytonConnector:
    return TrytonConnector(tryton_settings)
