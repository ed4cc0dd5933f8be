"""Real servers of other billing systems: Stripe's own imitation of its API, and Tryton."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from pydantic import SecretStr

from cli.local.ports import free_port
from services.billing.transfers.connectors.tryton.connector import TrytonConnector, TrytonSettings
from tests.services.billing.kit.connectors import TRYTON_SERIES
from tests.services.billing.kit.fixtures import billing, http, kind
from tests.services.billing.kit.stripe_mock import running, served_account, stripe_url

__all__ = ["billing", "http", "kind", "served_account", "stripe_url"]

PASSWORD = "Kq7-wjXz9_plumb"  # noqa: S105
TRYTON = [f"{name}=={TRYTON_SERIES}.*" for name in ("trytond", "trytond-account-invoice", "proteus")]


def pytest_itemcollected(item: pytest.Item) -> None:
    fixtures = getattr(item, "fixturenames", ())
    if "stripe_url" in fixtures:
        item.add_marker(pytest.mark.needs("stripe-mock", "go"))
    if "tryton_settings" in fixtures:  # whichever runs first installs Tryton and makes its database
        item.add_marker(pytest.mark.slow)
        item.add_marker(pytest.mark.deadline(600))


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
