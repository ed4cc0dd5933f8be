"""The status service as a process."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from email import message_from_bytes
from email.policy import default
from pathlib import Path
from typing import Any

import httpx2 as httpx
import pytest

from cli.local.ports import free_port, port_taken
from garant.events import State, TargetStateChanged
from shared.database import wall_clock
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from tests.kit.waiting import WITHIN_S, eventually
from tests.kit.webhook_receiver import WebhookReceiver
from tests.system.faults.garant_processes import GarantProcess, process_starter

GARANT = str(Path(sys.executable).with_name("garant"))
TOKEN = "token-of-the-test"  # noqa: S105
URL = "https://status.acme.example"
CONFIG = """
vendor: Acme SA
product: Acme Suite
language: en
groups:
  - components:
      - {id: api, name: API, targets: [api-target]}
"""


class StatusPage:
    """`garant run status` with its public pages and its API for staff."""

    def __init__(self, home: Path, **settings: object) -> None:
        home.mkdir(exist_ok=True)
        config = home / "page.yaml"
        config.write_text(CONFIG)
        self.home, self.port, self.api_port, self.log = home, free_port(), free_port(), home / "status.log"
        self.env = {
            **os.environ,
            "GARANT_HOME": str(home),
            "GARANT_STATUS_CONFIG": str(config),
            "GARANT_STATUS_PORT": str(self.port),
            "GARANT_STATUS_API_PORT": str(self.api_port),
            "GARANT_STATUS_TOKEN": TOKEN,
            "GARANT_STATUS_PUBLIC_URL": URL,
            "GARANT_STATUS_GATHER_S": "0.1",
            "GARANT_STATUS_SAVE_EVERY_S": "0.2",
            **{name.upper(): str(value) for name, value in settings.items()},
        }
        self.process: GarantProcess | None = None

    def start(self, failpoint: str = "") -> None:
        """Starts it; with a `failpoint` it is killed there."""
        env = {**self.env, "GARANT_FAILPOINTS": failpoint}
        if self.process is not None and "GARANT_STATUS_ORIGIN_PORT" not in env:
            eventually(lambda: not port_taken(self.port))  # its child ends a moment after it
        self.process = process_starter().start(["run", "status"], env, self.log)
        if failpoint:
            assert self.process.wait(120) == -signal.SIGKILL, self.log.read_text()
        else:
            eventually(self.answers)

    def stop(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def answers(self) -> bool:
        """Whether the service runs and has written its urgent files, of which 404.html is the last."""
        assert self.process is not None
        assert self.process.poll() is None, self.log.read_text()
        try:
            answers = self.ask("GET", "/live"), self.get("/en/"), self.get("/404.html")
            return all(answer.status_code == 200 for answer in answers)
        except httpx.HTTPError:
            return False

    def get(self, path: str) -> httpx.Response:
        return httpx.get(f"http://127.0.0.1:{self.port}{path}", timeout=60, trust_env=False)

    def post(self, path: str, form: dict[str, str] | None = None) -> httpx.Response:
        return httpx.post(f"http://127.0.0.1:{self.port}{path}", data=form, timeout=60, trust_env=False)

    def ask(self, method: str, path: str, body: Any = None) -> httpx.Response:
        """Asks the API for staff."""
        url, headers = f"http://127.0.0.1:{self.api_port}{path}", {"Authorization": f"Bearer {TOKEN}"}
        return httpx.request(method, url, json=body, headers=headers, timeout=60, trust_env=False)

    def problems(self) -> str:
        return str(self.ask("GET", "/ready").json())

    def wait_until_ready(self) -> None:
        """On a busy machine the first page is written before the events are read."""
        eventually(lambda: self.ask("GET", "/ready").status_code == 200)

    def shows(self, status: str) -> bool:
        """Whether the component has this status."""
        return f'"status":"{status}"' in self.get("/api/v2/components.json").text

    def open_incident(self, text: str) -> str:
        """Opens an incident; returns the path of its page."""
        body = {"title": {"en": text}, "text": {"en": text}, "impact": "minor"}
        opened = self.ask("POST", "/incidents", body)
        assert opened.status_code == 201, opened.text
        return str(opened.json()["url"]).removeprefix(URL)


Start = Callable[..., StatusPage]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Starts a status page; whatever still runs is killed after the test."""
    pages: list[StatusPage] = []

    def start_page(**settings: object) -> StatusPage:
        pages.append(StatusPage(tmp_path / "home", **settings))
        pages[-1].start()
        return pages[-1]

    yield start_page
    for page in pages:
        page.stop()


@pytest.fixture
def receiver(tmp_path: Path) -> Iterator[WebhookReceiver]:
    """A webhook's HTTPS server, in a thread."""
    server, loop, done = WebhookReceiver(tmp_path), asyncio.new_event_loop(), asyncio.Event()
    listening = threading.Event()

    async def serve() -> None:
        async with server.listening():
            listening.set()
            await done.wait()

    thread = threading.Thread(target=lambda: loop.run_until_complete(serve()))
    thread.start()
    assert listening.wait(WITHIN_S)
    yield server
    loop.call_soon_threadsafe(done.set)
    thread.join()
    loop.close()


def read_email(row: Any) -> Any:
    """An email in support's outbox."""
    return message_from_bytes(row.data, policy=default)


def report(kafka: KafkaSettings, state: State) -> None:
    """The target of the component has this state from now on."""
    now = wall_clock()
    asyncio.run(publish_events(kafka, [TargetStateChanged("api-target", now, state, now, ())], "/test"))
