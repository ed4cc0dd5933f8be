"""An account at Stripe that remembers what was written to it.

Stripe's own `stripe-mock` checks each call against the description of the API, but keeps nothing. So this
relay stands in front of it: it passes each call on, and puts what was written before into the answers. It
treats idempotency keys as https://docs.stripe.com/api/idempotent_requests describes.
"""

from __future__ import annotations

import json
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count
from typing import Any
from urllib.parse import parse_qsl, urlsplit


def _error(kind: str) -> bytes:
    return json.dumps({"error": {"type": kind, "message": kind}}).encode()


class StripeAccount:
    """`stored` has the objects by kind and id, as Stripe's API answers with them."""

    def __init__(self, mock_url: str) -> None:
        self._mock_url, self._numbers = mock_url, count(1)
        self.stored: dict[str, dict[str, Any]] = {"invoices": {}, "invoiceitems": {}, "credit_notes": {}}
        self.answered: dict[str, tuple[bytes, int, bytes]] = {}
        """The body, status and answer of each idempotency key; cleared, it is a day later."""
        self.fails_with: int | None = None
        """The status of every POST that is carried out."""

    @contextmanager
    def serving(self) -> Iterator[str]:
        """Yields the address of its API."""
        account = self

        class Handler(BaseHTTPRequestHandler):
            def relay(self) -> None:
                body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
                status, answer, is_replayed = account._answer(
                    self.command, self.path, body, dict(self.headers)
                )
                self.send_response(status)
                self.send_header("Stripe-Should-Retry", "false")
                if is_replayed:
                    self.send_header("Idempotent-Replayed", "true")
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(answer)))
                self.end_headers()
                self.wfile.write(answer)

            do_GET = do_POST = do_DELETE = relay  # noqa: N815

            def log_message(self, *arguments: object) -> None:
                """Says nothing."""

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
            server.server_close()

    def issue_invoice(self, number: str) -> None:
        """Does what Stripe does when a term begins: an invoice with every item that waits for one."""
        invoice = {"id": f"in_{number}", "object": "invoice", "status": "open", "number": number}
        self.stored["invoices"][invoice["id"]] = {**invoice, "currency": "chf"}
        for item in self.stored["invoiceitems"].values():
            item["invoice"] = item["invoice"] or invoice

    def _answer(
        self, method: str, path: str, body: bytes, headers: dict[str, str]
    ) -> tuple[int, bytes, bool]:
        """Also returns whether the answer is an earlier one."""
        if method != "POST":
            return *self._call(method, path, body, headers), False
        key = headers["Idempotency-Key"]
        if key in self.answered:
            first_body, status, answer = self.answered[key]
            return (status, answer, True) if body == first_body else (400, _error("idempotency_error"), False)
        if self.fails_with is None:
            status, answer = self._call(method, path, body, headers)
        else:
            status = self.fails_with
            answer = _error("api_error" if status >= 500 else "invalid_request_error")
        self.answered[key] = body, status, answer
        return status, answer, False

    def _call(self, method: str, path: str, body: bytes, headers: dict[str, str]) -> tuple[int, bytes]:
        request = urllib.request.Request(  # noqa: S310
            self._mock_url + path, body or None, headers, method=method
        )
        try:
            with urllib.request.urlopen(request) as response:  # noqa: S310
                answer = json.load(response)
        except urllib.error.HTTPError as error:
            return error.code, error.read()
        _, _, kind, *rest = urlsplit(path).path.split("/")
        if method == "GET" and not rest:
            answer |= {"data": list(self.stored[kind].values()), "has_more": False}
        elif method == "DELETE":
            del self.stored[kind][rest[0]]
        elif method == "POST":
            id = rest[0] if rest else f"{kind}_{next(self._numbers)}"
            answer |= self._write(kind, id, dict(parse_qsl(body.decode())))
            self.stored[kind][answer["id"]] = answer
        return 200, json.dumps(answer).encode()

    def _write(self, kind: str, id: str, sent: dict[str, str]) -> dict[str, Any]:
        """The object with what was sent."""
        written: dict[str, Any] = self.stored[kind].get(id, {"id": id})
        if "metadata[garant_credit]" in sent:
            written["metadata"] = {"garant_credit": sent["metadata[garant_credit]"]}
        if kind == "invoiceitems":
            return {"invoice": None, **written, "amount": int(sent["amount"])}
        amount = int(sent["lines[0][unit_amount]"])
        return {**written, "number": f"CN-{written['id']}", "status": "issued", "subtotal": amount}
