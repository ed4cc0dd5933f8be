"""An empty database, a real browser, an HTML checker, and pages that are written once."""

from __future__ import annotations

import shutil
import sys
import threading
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import msgspec
import pytest
from rich.console import Console
from sqlalchemy import Engine

from cli.local.jars import fetch_jars
from garant.choices import LANGUAGES
from services.status.page.rendering.page_folder import PageFolder
from services.status.page.rendering.renderer import PageRenderer, asset_name
from services.status.settings import DATABASE
from tests.kit.databases import migrated_database
from tests.services.status.kit import sites

POLICY = (
    "default-src 'none'; script-src 'self'; connect-src 'self'; style-src 'self'; img-src 'self'; "
    "form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
)


class _Handler(SimpleHTTPRequestHandler):
    """The files of a folder under the policy that the service sends."""

    def do_GET(self) -> None:
        del self.headers["If-Modified-Since"]  # it counts whole seconds, and a test writes twice in one
        super().do_GET()

    def end_headers(self) -> None:
        self.send_header("Content-Security-Policy", POLICY)
        super().end_headers()

    def log_message(self, *arguments: object) -> None:
        """Says nothing."""


@pytest.fixture
def kind() -> str:
    """The kind of the database."""
    return "sqlite"


@pytest.fixture
def engine(kind: str, tmp_path: Path) -> Iterator[Engine]:
    """An empty status database, on SQLite. Tests whose SQL or locks matter run on PostgreSQL, too:
    `ON_BOTH`."""
    with migrated_database(kind, tmp_path, DATABASE) as engine:
        yield engine


@pytest.fixture(scope="session")
def written(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with a folder for each Site of `sites.ALL`, its pages in it; and the answer to a form."""
    folder = tmp_path_factory.mktemp("pages")
    for name, make in sites.ALL.items():
        PageFolder(folder / name).write(make())
    for language in LANGUAGES:
        site = msgspec.structs.replace(sites.all_up(), url="https://status.fjord.example/one-down")
        answer = PageRenderer().message(
            site, language, "Please confirm", ["Press the button."], "Confirm", "./"
        )
        (folder / f"one-down/{language}/answer.html").write_bytes(answer)
    # 404.html is served for any address: its links begin at the root.
    shutil.copy(folder / "all-up" / asset_name("style.css"), folder)
    shutil.copy(folder / "all-up/favicon.svg", folder)
    return folder


@pytest.fixture(scope="session")
def served(written: Path) -> Iterator[str]:
    """The address at which those pages are served."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), partial(_Handler, directory=str(written)))
    thread = threading.Thread(target=server.serve_forever, daemon=True)
    thread.start()
    yield f"http://127.0.0.1:{server.server_port}"
    server.shutdown()
    thread.join()


@pytest.fixture(scope="session")
def nu() -> list[Path]:
    """The jars of the Nu Html Checker."""
    return fetch_jars(Path(__file__).with_name("nu.lock"), Console(file=sys.__stderr__))
