"""A receiver whose answers a test chooses, for the answers that the real one never gives."""

from __future__ import annotations

import json
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from garant.events.codec import encode
from shared.locations.protocol import Assignment

TOKEN = "basel_" + "5f" * 24


class ScriptedReceiver(ThreadingHTTPServer):
    """Gives the `next_answers` first, then `refusal` if there is one, and otherwise the receiver's own."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/receiver"
        self.assignment = Assignment(1, ())
        self.next_answers: list[tuple[int, bytes] | None] = []
        self.refusal: tuple[int, bytes] | None = None
        self.check_ins: list[dict[str, Any]] = []
        self.accepted: list[list[dict[str, Any]]] = []
        self.callers: list[tuple[int, str]] = []
        self.files: dict[str, bytes] = {}

    def list_results(self, target: str) -> list[dict[str, Any]]:
        slots = [slot for body in self.accepted for slot in body]
        return [one | {"slot": s["slot"]} for s in slots for one in s["results"] if one["target"] == target]


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: ScriptedReceiver

    def do_GET(self) -> None:
        body = self.server.files.get(self.path)
        self._answer(404 if body is None else 200, body or b"")

    def do_POST(self) -> None:
        server, body = self.server, json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        server.callers.append((self.client_address[1], self.headers["Authorization"]))
        if scripted := server.next_answers.pop(0) if server.next_answers else server.refusal:
            self._answer(*scripted)
        elif self.path == "/receiver/agent/check-in":
            server.check_ins.append(body)
            self._answer(200, encode(server.assignment))
        else:
            server.accepted.append(body)
            self._answer(200, b'{"published": 1, "left_out": 0}')

    def _answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Location", self.path)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


@contextmanager
def serve_receiver(tls: ssl.SSLContext | None = None) -> Iterator[ScriptedReceiver]:
    with ScriptedReceiver() as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
            server.url = server.url.replace("http:", "https:")
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
