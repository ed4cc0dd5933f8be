"""The status page as a process: everybody is notified once whatever is killed, and pages stay whatever is
away."""

from __future__ import annotations

import re
import shutil
import subprocess
from contextlib import closing
from pathlib import Path

import httpx2 as httpx
import pytest

from cli.local.ports import free_port
from services.support.tables import outgoing_emails
from shared.database import wall_clock
from shared.settings import KafkaSettings
from shared.web.webhook_signature import signed_headers
from tests.kit.logos import BRAND
from tests.kit.postgres_server import PostgresServer
from tests.kit.waiting import eventually
from tests.kit.webhook_receiver import WebhookReceiver
from tests.services.status.kit.basics import ANNA, rows
from tests.services.status.kit.service import (
    GARANT,
    URL,
    Start,
    read_email,
    receiver,
    report,
    start,
)
from tests.services.support.kit.basics import TOKEN as SUPPORT_TOKEN
from tests.services.support.kit.basics import api_client, serve_api, support_database

__all__ = ["receiver", "start"]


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
            *("status.dispatch.queued", "status.notifications.submitted", "status.notifications.noting"),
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
