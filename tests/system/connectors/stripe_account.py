"""An account at Stripe that remembers what was written to it.

Stripe's own `stripe-mock` checks each call against the description of the API, but keeps nothing. So this
relay stands in front of it: it passes each call on, and answers the valid ones from `StripeBooks`. It has
Stripe's pages and permissions, and treats idempotency keys as
https://docs.stripe.com/api/idempotent_requests describes. A test fails if it gets an answer that departs from
Stripe's OpenAPI file.
"""

from __future__ import annotations

import json
import operator
import re
import threading
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from fnmatch import fnmatchcase
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from tests.system.connectors.stripe_books import Refusal
from tests.system.connectors.stripe_expand import check_depth, present
from tests.system.connectors.stripe_openapi import find_departures, read_openapi
from tests.system.connectors.stripe_subscriptions import ENDED, StripeSubscriptions

_EVENTS_KEPT_S = 30 * 86_400
_MAX_TYPES = 20
_MAX_LIMIT = 100
_BOUNDS = {"gt": operator.gt, "gte": operator.ge, "lt": operator.lt, "lte": operator.le}


def _error(kind: str) -> bytes:
    return json.dumps({"error": {"type": kind, "message": kind}}).encode()


def _nest(form: str) -> dict[str, Any]:
    """The parameters of a call; a list becomes a dictionary by index."""
    nested: dict[str, Any] = {}
    for index, (name, value) in enumerate(parse_qsl(form, keep_blank_values=True)):
        *parents, last = re.findall(r"[^\[\]]+", name.replace("[]", f"[{index}]"))
        inner = nested
        for parent in parents:
            inner = inner.setdefault(parent, {})
        inner[last] = value
    return nested


class StripeAccount(StripeSubscriptions):
    """Stripe's API for these books. Only `serving` needs stripe-mock."""

    def __init__(self, mock_url: str = "") -> None:
        super().__init__()
        self._mock_url = mock_url
        self._valid: set[object] = set()
        self._departures: set[str] = set()
        self._hooks: dict[int, Callable[[], object] | None] = {}
        self._cursors: dict[str, int] = {}
        self.reads = 0
        self.forbidden: set[str] = set()
        """The kinds of objects for which the key has no permission."""
        self.refuses: Refusal | None = None
        """The answer to every valid call."""
        self.answered: dict[str, tuple[bytes, int, bytes]] = {}
        """The body, status and answer of each idempotency key; cleared, it is a day later."""
        self.fails_with: int | None = None
        """The status of every POST that is carried out."""

    def at_read(self, nth: int, run: Callable[[], object] | None = None) -> None:
        """Answers the nth read from now with 429, or calls `run` before it. The next read is the first."""
        self._hooks[self.reads + nth] = run

    def get(self, path: str, params: dict[str, Any] | None = None) -> dict[str, Any]:
        """Reads without HTTP or the OpenAPI file. `params` are as for the library. Raises `Refusal`."""
        self.reads += 1
        sent = {
            name: dict(enumerate(value)) if isinstance(value, list | tuple) else value
            for name, value in (params or {}).items()
            if value is not None
        }
        expand = set(sent.pop("expand", {}).values())
        return self._carry_out("GET", path, sent, expand)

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

    def move(self) -> None:
        super().move()
        self.answered.clear()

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
            answer = self._carry_out(method, address.path, sent, expand)
        except Refusal as refusal:
            return refusal.status, json.dumps({"error": refusal.error}).encode()
        self._departures.update(find_departures(method, address.path, expand, answer))
        return 200, json.dumps(answer).encode()

    def _carry_out(self, method: str, path: str, sent: dict[str, Any], expand: set[str]) -> dict[str, Any]:
        if method == "GET" and self.reads in self._hooks:
            if not (run := self._hooks.pop(self.reads)):
                raise Refusal("too many requests", 429, code="rate_limit")
            run()
        check_depth(expand)
        return present(self._route(method, path, sent), expand, self.forbidden)

    def _route(self, method: str, path: str, sent: dict[str, Any]) -> dict[str, Any]:
        _, _, kind, id, part, *_ = [*path.split("/"), None, None]
        if self.refuses:
            raise self.refuses
        if kind in self.forbidden:
            raise Refusal(f"the key rk_live_***123 has no permission for {kind}", 403)
        if sent.get("customer") in self.deleted:
            raise Refusal("No such customer", code="resource_missing", param="customer")
        if method == "POST" and sent.get("subscription") in self.left_behind:
            raise Refusal("No such subscription", code="resource_missing", param="subscription")
        if method == "DELETE":
            return {"id": id, "object": self.stored[kind].pop(id)["object"], "deleted": True}
        if method == "POST":
            return self.write_item(id, sent) if kind == "invoiceitems" else self.write_credit_note(sent)
        if id == "preview":
            return self.preview_credit_note(sent)
        if kind == "customers" and id:
            return self.customer(id)
        if id is None:
            return self._list(kind, path, sent)
        if id not in self.stored[kind]:
            raise Refusal(f"No such object: {id}", 404, code="resource_missing")
        found = self.stored[kind][id]
        return self._page(path, found["lines"]["data"], sent) if part == "lines" else found

    def _list(self, kind: str, path: str, sent: dict[str, Any]) -> dict[str, Any]:
        objects = list(reversed(self.stored.get(kind, {}).values()))
        if kind == "events":
            if len(sent.get("types", ())) > _MAX_TYPES or {"type", "types"} <= sent.keys():
                raise Refusal(f"pass either type or up to {_MAX_TYPES} types")
            objects = [one for one in reversed(self.events) if one["created"] >= self.now() - _EVENTS_KEPT_S]
        elif kind == "subscription_items":
            objects = self._route("GET", f"/v1/subscriptions/{sent.pop('subscription')}", {})["items"]["data"]
        elif kind == "subscriptions":
            sent = {"status": None, **({} if "customer" in sent else {"test_clock": None}), **sent}
        return self._page(path, objects, sent)

    def _page(self, path: str, objects: list[dict[str, Any]], sent: dict[str, Any]) -> dict[str, Any]:
        ids, start = [one["id"] for one in objects], 0
        limit = min(int(sent.pop("limit", 10)), _MAX_LIMIT)
        assert "ending_before" not in sent, "only starting_after is imitated"
        if after := sent.pop("starting_after", None):
            if not (places := [at for at, id in enumerate(ids) if id == after]):
                raise Refusal(f"No such object: {after}", code="resource_missing", param="starting_after")
            start = places[: self._cursors.get(after, 1)][-1] + 1
        found = [
            at for at in range(start, len(ids)) if all(_matches(objects[at], *one) for one in sent.items())
        ]
        if has_more := len(found) > limit:
            # A repeated event has several places, so remember at which of them this page ends.
            last = found[limit - 1]
            self._cursors[ids[last]] = ids[: last + 1].count(ids[last])
        return {
            "object": "list",
            "url": path,
            "data": [objects[at] for at in found[:limit]],
            "has_more": has_more,
        }


def _matches(found: dict[str, Any], name: str, wanted: Any) -> bool:
    """Whether an object passes one filter of a list."""
    value = found.get(name)
    if name == "subscription":
        return found["parent"] == {"subscription_details": {"subscription": wanted}}
    if name == "status" and found["object"] == "subscription":
        return {None: value != "canceled", "all": True, "ended": value in ENDED}.get(wanted, value == wanted)
    if name in ("types", "ids"):
        return found[name[:-1]] in wanted.values()
    if name == "type":
        return fnmatchcase(value, wanted)
    if isinstance(wanted, dict):
        return all(_BOUNDS[bound](value, int(at)) for bound, at in wanted.items())
    if isinstance(value, int):
        return json.dumps(value) == str(wanted).lower()
    return (value["id"] if isinstance(value, dict) else value) == wanted
