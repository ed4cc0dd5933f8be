"""A console of a test's own, without services or Kafka unless the test has them."""

from __future__ import annotations

import atexit
import os
import re
import socket
from pathlib import Path
from typing import Any

import lxml.html
from fastapi import FastAPI, Request
from fastapi.testclient import TestClient

from services.console.app import build_app
from services.console.settings import ConsoleSettings
from shared.settings import KafkaSettings
from tests.kit.databases import SetClock

OWN = {"Sec-Fetch-Site": "same-origin", "Accept": "text/html"}
"""What browsers send with the console's own forms."""


_CLOSED = socket.socket()  # it does not listen, so calls are refused at once
_CLOSED.bind(("127.0.0.1", 0))
atexit.register(_CLOSED.close)
CLOSED_PORT = _CLOSED.getsockname()[1]


def own_kafka() -> KafkaSettings:
    """Kafka settings with the broker in GARANT_KAFKA_BOOTSTRAP, or else with a port that refuses connections.
    The default address is avoided, because a developer's own installation may be listening there."""
    closed = f"127.0.0.1:{CLOSED_PORT}"
    return KafkaSettings(bootstrap=os.environ.get("GARANT_KAFKA_BOOTSTRAP", closed))


def new_console(home: Path, clock: SetClock, **settings: Any) -> TestClient:
    """A browser at a new console; its tasks do not run."""
    app = build_app(ConsoleSettings(**settings), home, clock)
    return TestClient(app, "http://127.0.0.1", follow_redirects=False, headers=OWN)


def sign_in(browser: TestClient, person: str = "anna") -> None:
    """Signs in with one click."""
    assert browser.post("/sign-in", data={"person": person}).status_code == 303


def form_token(page: str) -> str:
    """What the forms of a page send along."""
    found = re.search(r'name="form" value="([^"]+)"', page)
    assert found
    return found[1]


def submitted_fields(page: str, id: str) -> dict[str, str]:
    """What a browser would submit of the form `id`."""
    return dict(lxml.html.fromstring(page).get_element_by_id(id).form_values())


def open_form(browser: TestClient, path: str, id: str) -> dict[str, str]:
    """Opens a page, and returns the `submitted_fields` of its form `id`."""
    return submitted_fields(browser.get(path).text, id)


def answer_batches(api: FastAPI) -> FastAPI:
    """Gives a made-up service the batch route. The real one serves only routes that declare their answer."""

    @api.get("/batch")
    def batch(request: Request):
        http = TestClient(api, headers={"Authorization": request.headers["authorization"]})
        answers = map(http.get, request.query_params.getlist("get"))
        return [
            {"status": one.status_code, "headers": dict(one.headers), "body": one.json()} for one in answers
        ]

    return api
