"""The status page as a process: everybody is notified once whatever is killed, and pages stay whatever is
away."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from email import message_from_bytes
from email.policy import default
from pathlib import Path
from typing import Any

import httpx2 as httpx
import pytest

from cli.local.ports import free_port, port_taken
from garant.events import State, TargetStateChanged
from services.support.tables import outgoing_emails
from shared.database import wall_clock
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.web.webhook_signature import signed_headers
from tests.kit.logos import BRAND
from tests.kit.postgres_server import PostgresServer
from tests.kit.waiting import WITHIN_S, eventually
from tests.kit.webhook_receiver import WebhookReceiver
from tests.services.status.kit.basics import ANNA, rows
from tests.services.support.kit.basics import TOKEN as SUPPORT_TOKEN
from tests.services.support.kit.basics import api_client, serve_api, support_database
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


def test_subscriber_and_webhook_are_notified_once_wherever_the_process_is_killed(
    topics: KafkaSettings, start: Start, receiver: WebhookReceiver, tmp_path: Path
) -> None:
    with support_database("sqlite", tmp_path) as support, serve_api(support, wall_clock) as support_url:  # type: ignore[arg-type]
        page = start(
            garant_status_support_url=support_url,
            garant_status_support_token=SUPPORT_TOKEN,
            garant_status_webhook_allow_private=True,
            garant_status_webhook_ca_file=receiver.ca_file,
        )
        report(topics, "up")
        eventually(lambda: page.shows("operational"))
        assert page.post("/en/subscribe/", {"email": ANNA}).status_code == 200
        (confirmation,) = eventually(lambda: rows(support, outgoing_emails))
        text = read_email(confirmation).get_body(("plain",)).get_content()
        (link,) = re.findall(rf"{URL}(/en/confirm/[\w-]+)", text)
        assert page.post(link).status_code == 200
        webhook = page.ask("POST", "/hooks", {"url": f"https://localhost:{receiver.port}/in"}).json()

        failpoints = (
            *("status.dispatch.queued", "status.notifications.handed-over", "status.notifications.noting"),
            "status.webhooks.posted",
        )
        page.stop()
        for number, failpoint in enumerate(failpoints):
            report(topics, "up" if number % 2 else "down")
            page.start(failpoint)
        page.start()
        eventually(lambda: len({one.headers["webhook-id"] for one in receiver.received}) == 4)
        # Changes that one start finds together are one email, about the last of them.
        eventually(lambda: 3 <= len(rows(support, outgoing_emails)) <= 5)
        announced = re.findall(r'"announcement": "(change/\w+)"', page.log.read_text())
        assert len(announced) == len(set(announced))
        for call in receiver.received:
            headers = call.headers
            call_id, seconds = headers["webhook-id"], int(headers["webhook-timestamp"])
            signed = signed_headers(webhook["secret"], call_id, seconds, call.body)
            assert headers["webhook-signature"] == signed["webhook-signature"]

        last = read_email(max(rows(support, outgoing_emails), key=lambda row: row.created_at))
        path = last["List-Unsubscribe"].strip("<>").removeprefix(URL)
        assert page.get(path).status_code == 200  # a program that opens every link unsubscribes nobody
        assert all(row.recipient == ANNA for row in rows(support, outgoing_emails))
        assert page.post(path, {"List-Unsubscribe": "One-Click"}).status_code == 200
        eventually(lambda: all(row.recipient is None for row in rows(support, outgoing_emails)))
    assert ANNA not in page.log.read_text()


@pytest.mark.needs("initdb")
def test_pages_stay_while_kafka_database_or_the_service_itself_is_away(
    topics: KafkaSettings, start: Start
) -> None:
    with closing(PostgresServer()) as database:
        page = start(garant_status_database_url=database.url)
        report(topics, "up")
        eventually(lambda: page.shows("operational"))
        incident = page.open_incident("We look into it.")
        eventually(lambda: page.get(incident).status_code == 200)

        database.kill()
        report(topics, "down")
        eventually(lambda: page.shows("major_outage"))
        eventually(lambda: "database" in page.problems())
        assert page.ask("GET", "/serving").status_code == 200
        assert page.ask("POST", "/incidents", {}).status_code in (422, 503)

        assert page.process is not None
        page.process.terminate()
        assert page.process.wait(60) == 0, page.log.read_text()
        port = free_port()  # the folder can be served without the service
        command = [GARANT, "run", "status-web", "--port", str(port)]
        web = subprocess.Popen(command, env=page.env, stdout=subprocess.DEVNULL)

        def is_served() -> bool:
            try:
                return httpx.get(f"http://127.0.0.1:{port}{incident}", trust_env=False).is_success
            except httpx.HTTPError:
                return False

        try:
            eventually(is_served)
        finally:
            web.terminate()
            web.wait()

        page.env["GARANT_KAFKA_BOOTSTRAP"] = f"127.0.0.1:{free_port()}"
        page.start()  # with neither Kafka nor database
        assert "We look into it." in page.get(incident).text
        assert "Kafka" in page.problems()
        assert page.ask("GET", "/serving").status_code == 200
        assert page.ask("GET", "/targets").status_code == 503
        database.start()
        other = eventually(lambda: "database" not in page.problems() and page.open_incident("Again."))
        eventually(lambda: page.get(other).status_code == 200)
        assert page.shows("major_outage")  # as of when events were last read


def test_a_new_pod_shows_the_brand_while_support_is_away(topics, start, tmp_path):
    with support_database("sqlite", tmp_path) as support, serve_api(support, wall_clock) as url:
        with api_client(url) as http:
            http.patch("/profile", json={"company": "Zeta", "logo_file": BRAND.png})
        page = start(garant_status_support_url=url, garant_status_support_token=SUPPORT_TOKEN)
        eventually(lambda: "Zeta" in page.get("/en/").text)
    page.stop()
    shutil.rmtree(page.home / "status")
    (page.home / "status.texts").unlink()
    page.start()
    [logo] = re.findall(r"/brand\.\w+\.png", page.get("/en/").text)
    assert page.get(logo).headers["content-type"] == "image/png"
