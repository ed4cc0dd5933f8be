"""An account at Stripe that remembers what was written to it.

Stripe's own `stripe-mock` checks each call against the description of the API, but keeps nothing. So this
relay stands in front of it: it passes each call on, and answers the valid ones from `StripeBooks`. It has
Stripe's pages and permissions, and treats idempotency keys as
https://docs.stripe.com/api/idempotent_requests describes. A test fails if it gets an answer that departs from
Stripe's OpenAPI file.
"""

from __future__ import annotations

import json
import re
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from tests.connectors.stripe_books import Refusal, StripeBooks
from tests.connectors.stripe_openapi import expansions_below, find_departures, read_openapi

_EMBEDDED_LINES = 10
_ON_REQUEST = {"amount_paid_off_stripe", "invoice_credit_balance"}
_NEVER_SENT = {
    "invoiceitem": {"subscription", "tax_behavior", "tax_code"},
    "line_item": {"customer", "discount", "tax_behavior", "tax_code", "tax_rates"},
}


def _error(kind: str) -> bytes:
    return json.dumps({"error": {"type": kind, "message": kind}}).encode()


def _nest(form: str) -> dict[str, Any]:
    """The parameters of a call; a list becomes a dictionary by index."""
    nested: dict[str, Any] = {}
    for name, value in parse_qsl(form, keep_blank_values=True):
        *parents, last = re.findall(r"[^\[\]]+", name)
        inner = nested
        for parent in parents:
            inner = inner.setdefault(parent, {})
        inner[last] = value
    return nested


class StripeAccount(StripeBooks):
    """Stripe's API for these books."""

    def __init__(self, mock_url: str) -> None:
        super().__init__()
        self._mock_url = mock_url
        self._valid: set[object] = set()
        self._departures: set[str] = set()
        self.reads = 0
        self.forbidden: set[str] = set()
        """The kinds of objects for which the key has no permission."""
        self.refuses: Refusal | None = None
        """The answer to every valid call."""
        self.answered: dict[str, tuple[bytes, int, bytes]] = {}
        """The body, status and answer of each idempotency key; cleared, it is a day later."""
        self.fails_with: int | None = None
        """The status of every POST that is carried out."""

    @contextmanager
    def serving(self) -> Iterator[str]:
        """Yields the address of its API."""
        account = self
        read_openapi()  # now, or the first call would wait for it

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
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
            server.server_close()
        assert not self._departures, sorted(self._departures)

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
        self.reads += method == "GET"
        if (call := (method, path, body, headers["Authorization"])) not in self._valid:
            # stripe-mock knows test keys only.
            headers = {**headers, "Authorization": headers["Authorization"].replace("rk_live", "sk_test")}
            request = urllib.request.Request(  # noqa: S310
                self._mock_url + path, body or None, headers, method=method
            )
            try:
                urllib.request.urlopen(request).close()  # noqa: S310
            except urllib.error.HTTPError as error:
                return error.code, error.read()
            self._valid.add(call)
        address = urlsplit(path)
        sent = _nest(body.decode() or address.query)
        expand = set(sent.pop("expand", {}).values())
        try:
            answer = _present(self._route(method, address.path, sent), expand)
        except Refusal as refusal:
            return refusal.status, json.dumps({"error": refusal.error}).encode()
        self._departures.update(find_departures(method, address.path, expand, answer))
        return 200, json.dumps(answer).encode()

    def _route(self, method: str, path: str, sent: dict[str, Any]) -> dict[str, Any]:
        _, _, kind, id, part, *_ = [*path.split("/"), None, None]
        if self.refuses:
            raise self.refuses
        if kind in self.forbidden:
            raise Refusal(f"the key rk_live_***123 has no permission for {kind}", 403)
        if sent.get("customer") in self.deleted:
            raise Refusal("No such customer", code="resource_missing", param="customer")
        if method == "DELETE":
            return {"id": id, "object": self.stored[kind].pop(id)["object"], "deleted": True}
        if method == "POST":
            return self.write_item(id, sent) if kind == "invoiceitems" else self.write_credit_note(sent)
        if id == "preview":
            return self.preview_credit_note(sent)
        if kind == "customers" and id:
            return self.customer(id)
        if id is None:
            return self._page(path, list(reversed(self.stored.get(kind, {}).values())), sent)
        if id not in self.stored[kind]:
            raise Refusal(f"No such object: {id}", 404, code="resource_missing")
        found = self.stored[kind][id]
        return self._page(path, found["lines"]["data"], sent) if part == "lines" else found

    def _page(self, path: str, objects: list[dict[str, Any]], sent: dict[str, Any]) -> dict[str, Any]:
        for name in sent.keys() - {"subscription", "starting_after", "limit"}:
            objects = [one for one in objects if one.get(name) == sent[name]]
        if "subscription" in sent:
            parent = {"subscription_details": {"subscription": sent["subscription"]}}
            objects = [one for one in objects if one["parent"] == parent]
        if "starting_after" in sent:
            objects = objects[[one["id"] for one in objects].index(sent["starting_after"]) + 1 :]
        limit = int(sent.get("limit", 10))
        return {"object": "list", "url": path, "data": objects[:limit], "has_more": len(objects) > limit}


def _present(found: Any, expand: set[str]) -> Any:
    """An entry of the books as the API sends it. An invoice comes with its first lines only."""
    if isinstance(found, list):
        return [_present(one, expand) for one in found]
    if not isinstance(found, dict):
        return found
    kind = found.get("object")
    hidden = _NEVER_SENT.get(kind, set()) | (_ON_REQUEST - expand)
    shown = {name: value for name, value in found.items() if name not in hidden}
    if kind == "invoice":
        lines = found["lines"]["data"]
        has_more = len(lines) > _EMBEDDED_LINES
        shown["lines"] = {"object": "list", "data": lines[:_EMBEDDED_LINES], "has_more": has_more}
    if kind == "invoiceitem" and found.get("invoice") and not expansions_below("invoice", expand):
        shown["invoice"] = found["invoice"]["id"]
    return {name: _present(value, expansions_below(name, expand)) for name, value in shown.items()}
