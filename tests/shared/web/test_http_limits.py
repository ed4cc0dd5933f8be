"""Strangers cannot keep others out: a server reads no body of theirs, and closes connections that only
wait."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import uvicorn
from fastapi import FastAPI
from sqlalchemy import Engine

from services.billing.tables import BILLING_DATABASE
from shared.database import open_engine
from shared.service.health import Server
from shared.web import limits as http_limits
from shared.web.limits import MAX_BODY_BYTES, limit_bodies
from tests.shared.kit.apis import APIS, TOKEN, build_billing_api

READ = "it reads"
CHUNKED = ("transfer-encoding", "chunked")
AUTHORIZED = ("authorization", f"Bearer {TOKEN}")
REQUEST = b"GET /live HTTP/1.1\r\nHost: x\r\n\r\n"


@pytest.fixture
def engine(tmp_path: Path) -> Iterator[Engine]:
    """An empty database without tables: no request of these tests gets that far."""
    engine = open_engine(f"sqlite:///{tmp_path / 'x.db'}", BILLING_DATABASE)
    yield engine
    engine.dispose()


# Bodies


def send_endless_body(app: Any, method: str, path: str, *headers: tuple[str, str]) -> list[object]:
    """What the application does with a request whose body never ends: `READ` for each read, and the
    status."""
    actions: list[object] = []

    async def receive() -> Any:
        actions.append(READ)
        return {"type": "http.request", "body": b"x" * 1_000_000, "more_body": actions.count(READ) < 70}

    async def send(message: Any) -> None:
        if message["type"] == "http.response.start":
            actions.append(message["status"])

    scope = {
        "type": "http",
        "asgi": {"version": "3.0"},
        "http_version": "1.1",
        "method": method,
        "path": path,
        "raw_path": path.encode(),
        "query_string": b"",
        "headers": [(name.encode(), value.encode()) for name, value in headers],
    }
    asyncio.run(app(scope, receive, send))
    return actions


@pytest.mark.slow
@pytest.mark.parametrize("service", APIS)
def test_no_route_reads_a_body_without_the_token(service: str, engine: Engine) -> None:
    api = APIS[service](engine)
    paths = api.openapi()["paths"].items()
    routes = [(method.upper(), path) for path, methods in paths for method in methods if method != "get"]
    assert routes
    for method, path in routes:
        if path != "/zammad":  # its requests are signed instead
            path = path.replace("{message}", "1").replace("{", "").replace("}", "")
            for value in ("", "Bearer", "Bearer x", "Basic Ongx"):
                actions = send_endless_body(api, method, path, CHUNKED, ("authorization", value))
                assert actions[0] == 401, (method, path, value)


@pytest.mark.parametrize("value", ["", "Bearer", "Bearer "])
def test_a_service_with_an_empty_token_lets_nobody_in(value: str, engine: Engine) -> None:
    api = build_billing_api(engine, token="")
    assert send_endless_body(api, "GET", "/subscriptions", ("authorization", value)) == [401]
    assert send_endless_body(api, "POST", "/subscriptions", CHUNKED, ("authorization", value))[0] == 401


@pytest.mark.parametrize(
    ("service", "path"),
    [("billing", "/subscriptions"), ("support", "/tickets/T-1/work"), ("status", "/incidents")],
)
def test_a_body_beyond_the_limit_is_not_read_to_its_end(service: str, path: str, engine: Engine) -> None:
    api, too_long = APIS[service](engine), ("content-length", str(MAX_BODY_BYTES + 1))
    assert send_endless_body(api, "POST", path, AUTHORIZED, too_long)[0] == 413
    assert send_endless_body(api, "POST", path, AUTHORIZED, CHUNKED)[:4] == [READ, READ, READ, 413]


def test_a_webhook_reads_a_body_without_signature_up_to_its_own_limit(engine: Engine) -> None:
    actions = send_endless_body(APIS["support"](engine), "POST", "/zammad", CHUNKED)
    assert actions[:7] == [READ] * 6 + [413]


def test_a_body_that_takes_too_long_is_given_up() -> None:
    api = FastAPI()

    @api.post("/")
    async def read(_body: dict[str, str]) -> None: ...

    api.add_middleware(limit_bodies, within_s=0.01)
    statuses: list[int] = []

    async def receive_slowly() -> Any:
        if statuses:
            return {"type": "http.disconnect"}
        await asyncio.sleep(0.001)
        return {"type": "http.request", "body": b" ", "more_body": True}

    async def send(message: Any) -> None:
        statuses.extend([message["status"]] if "status" in message else [])

    scope = {
        "type": "http",
        "method": "POST",
        "path": "/",
        "query_string": b"",
        "headers": [(b"transfer-encoding", b"chunked")],
    }
    asyncio.run(api(scope, receive_slowly, send))
    assert statuses == [408]


# Connections


@pytest.fixture
def port(engine: Engine) -> Iterator[int]:
    """The port of a server."""
    listener = socket.create_server(("127.0.0.1", 0), backlog=2_048)
    server = Server(
        uvicorn.Config(build_billing_api(engine), log_config=None, lifespan="off", timeout_keep_alive=0)
    )
    thread = threading.Thread(target=server.run, kwargs={"sockets": [listener]})
    thread.start()
    while not server.started:
        time.sleep(0.01)
    yield listener.getsockname()[1]
    server.should_exit = True
    thread.join()


def connect(port: int, data: bytes) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port), timeout=60)
    connection.sendall(data)
    return connection


def read_until_closed(connection: socket.socket) -> bytes:
    data = b""
    with contextlib.suppress(ConnectionResetError):
        while received := connection.recv(65_536):
            data += received
    return data


def send_until_closed(connection: socket.socket, data: bytes, pause_s: float = 0.0) -> None:
    """Sends `data` for ever. Raises OSError once the server closes the connection."""
    while True:
        connection.sendall(data)
        time.sleep(pause_s)


def test_a_client_that_still_sends_gets_the_response_that_refuses_it(port: int) -> None:
    body = b"POST /subscriptions HTTP/1.1\r\nHost: x\r\nContent-Length: 5000000\r\n\r\n" + b"x" * 5_000_000
    with connect(port, body) as connection:
        response = read_until_closed(connection)
    assert response.startswith(b"HTTP/1.1 401")
    assert b"GARANT_BILLING_TOKEN" in response


@pytest.mark.slow
@pytest.mark.parametrize("data", [b"", b"GET / HT", REQUEST + b"\r\n", REQUEST + b"GET / HTTP/1.1\r\nHost"])
def test_a_connection_that_sends_no_request_in_time_is_closed(
    port: int, data: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(http_limits, "HEADERS_S", 0.2)
    with connect(port, data) as connection:
        read_until_closed(connection)


def test_headers_that_trickle_in_or_never_end_close_the_connection(
    port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    with connect(port, b"GET / HTTP/1.1\r\n") as connection, pytest.raises(OSError, match=r"reset|pipe"):
        send_until_closed(connection, b"a: " + b"b" * 1_000 + b"\r\n")
    monkeypatch.setattr(http_limits, "HEADERS_S", 0.3)
    with connect(port, b"GET / HTTP/1.1\r\n") as connection, pytest.raises(OSError, match=r"reset|pipe"):
        send_until_closed(connection, b"a: b\r\n", 0.05)


def test_a_request_is_served_however_many_connections_only_wait(
    port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(http_limits, "max_connections", lambda: 50)
    waiting = []
    for _ in range(200):
        waiting.append(connect(port, b"GET / HTTP/1.1\r\nHost: "))
        if len(waiting) % 50 == 0:
            with connect(port, REQUEST) as connection:
                assert connection.recv(65_536).startswith(b"HTTP/1.1 200")
    read_until_closed(waiting[0])
    for connection in waiting:
        connection.close()
