"""Records the changes that an API accepts, so that no route has to do so itself."""

from __future__ import annotations

import asyncio
import json
import re
import secrets
from collections.abc import Mapping
from contextlib import suppress
from hashlib import sha256
from typing import Any

import structlog
from pydantic import TypeAdapter
from sqlalchemy import Connection, Engine, Table, select
from sqlalchemy.exc import SQLAlchemyError
from starlette.datastructures import Headers
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from garant.client.author import CONTACT_PREFIX
from garant.errors import Unavailable
from shared.activity.actions import ACTIONS, id_field
from shared.activity.store import activity_row
from shared.database import Clock, insert_missing, write_transaction
from shared.terms.credit_periods import split_credit_id
from shared.web.api import PORTAL_PREFIX

log = structlog.get_logger()

BODY_FIELDS = "garant.body_fields"
"""A key of the ASGI scope. A route whose bodies are too large to be kept twice sets it before it reads one,
and puts the body's fields there."""

_LISTS = {
    "POST /invoices": "issued",
    "POST /goodwill": "credits",
    "POST /goodwill/withdrawals": "credits",
    "POST /releases": "credits",
    "POST /paid-before": "credits",
    "POST /declines": "credits",
    "POST /declines/withdrawals": "credits",
    "POST /customer-emails/outdated-statements/send": "statements",
    "POST /customer-emails/outdated-statements/dismiss": "statements",
    "POST /item-settlements": "items",
    "POST /imports": "rows",
    "POST /usage": "rows",
    "POST /contact-imports": "contacts",
    "POST /imported-corrections": "corrections",
    "POST /rejections/resolve": "rejections",
    "POST /incident-tickets/replies": "answered",
}
"""Routes that change many objects, and the field that lists them."""
LENIENT_ROUTES = {"POST /hooks", "POST /signing-keys/restore", "POST /zammad"}
"""Routes that ignore unknown fields, and so make their change even if the body has `dry_run`. The activity
log ignores their bodies, so that it cannot mistake a real change for a dry run."""
_KEY_FIELDS = {"goodwill", "settlement", "release", "claim", "entry", "key"}
"""Fields of a body that are idempotency keys."""
_LONGEST_WAIT_S = 3.0
"""The longest that a response waits for its change to be logged. The status service accepts changes even
while its database is down, and its responses must not hang on the log then."""


def record_requests(
    app: ASGIApp, engine: Engine, table: Table, owners: tuple[Table, ...], clock: Clock
) -> ASGIApp:
    """Wraps `app`, so that each accepted change is in `table` before its answer is sent."""

    def store(scope: Scope, route: str, status: int, body: bytes, digest: str, answer: bytes) -> None:
        sent = {} if route in LENIENT_ROUTES else scope.get(BODY_FIELDS) or _read_object(body)
        action, now = ACTIONS[route], clock()
        changes = _list_changes(scope, route, sent, _read_object(answer))
        request = f"{route} {scope['path_params']} {digest}"
        is_known = (scope["method"], scope["route"].status_code, status) == ("POST", 201, 200)

        def rows(source: str) -> list[dict[str, Any]]:
            return [activity_row(f"{source} {name!r}", 0, now, action, one) for name, one in changes.items()]

        try:
            with write_transaction(engine) as connection:
                for one in changes.values():
                    one["account"] = one.get("account") or _find_account(connection, owners, one)
                # A repeated request is recorded only if its first attempt ended before being recorded.
                first = rows(request)
                added = set(insert_missing(connection, table, first))
                if not is_known and _KEY_FIELDS.isdisjoint(sent):
                    pairs = zip(first, rows(secrets.token_hex()), strict=True)
                    insert_missing(connection, table, [new for old, new in pairs if old["id"] not in added])
        except SQLAlchemyError, Unavailable:  # the change was made, and the caller has to learn that
            for row in rows(request):
                log.error(
                    "activity.not-recorded", action=action, subject=row["subject"], author=row["author"]
                )

    async def application(scope: Scope, receive: Receive, send: Send) -> None:
        if scope.get("method", "GET") == "GET":
            return await app(scope, receive, send)
        body: list[bytes] = []
        held: list[Message] = []
        digest = sha256()

        async def read() -> Message:
            message = await receive()
            digest.update(piece := message.get("body", b""))
            if BODY_FIELDS not in scope:
                body.append(piece)
            return message

        async def hold(message: Message) -> None:
            if held or (message.get("status", 300) < 300 and _name_route(scope) in ACTIONS):
                held.append(message)
            else:
                await send(message)

        await app(scope, read, hold)
        if held:
            answer = b"".join(one.get("body", b"") for one in held)
            storing = asyncio.to_thread(
                store,
                scope,
                _name_route(scope),
                held[0]["status"],
                b"".join(body),
                digest.hexdigest(),
                answer,
            )
            with suppress(TimeoutError):
                async with asyncio.timeout(_LONGEST_WAIT_S):
                    await asyncio.shield(storing)
            for message in held:
                await send(message)

    return application


def _name_route(scope: Scope) -> str:
    """Returns the route's key in `ACTIONS`, such as "POST /tickets/{}/close". Path parameters become "{}",
    except for `change`, which is a verb such as "close"."""
    prefix = PORTAL_PREFIX if scope["path"].startswith(f"{PORTAL_PREFIX}/") else ""
    path = getattr(scope.get("route"), "path", "").removeprefix(prefix)
    path = path.replace("{change}", scope["path_params"].get("change", ""))
    return f"{scope['method']} {prefix}{re.sub(r'{[^}]*}', '{}', path)}"


def _read_object(data: bytes) -> dict[str, Any]:
    with suppress(ValueError):
        if isinstance(value := json.loads(data), dict):
            return value
    return {}


def _list_changes(
    scope: Scope, route: str, sent: dict[str, Any], answer: dict[str, Any]
) -> dict[object, dict[str, Any]]:
    """The fields of each object that a request changed, by the object's id."""
    if (route == "POST /zammad" and not answer["events"]) or TypeAdapter(bool).validate_python(
        sent.get("dry_run", False)
    ):
        return {}
    action, fields = ACTIONS[route], sent | scope["path_params"] | answer
    # the response nests a location beside its token
    if isinstance(nested := answer.get(id_field(action)), dict):
        fields |= nested
    fields["author"] = sent.get("author") or Headers(scope=scope).get("garant-author")
    if route.startswith(f"POST {PORTAL_PREFIX}/"):
        fields["author"] = CONTACT_PREFIX + sent["contact"]
    # The reason for discarding an email may name its sender, and is erased with the email.
    fields["reason"] = None if action == "message.discarded" else sent.get("reason") or sent.get("resolution")
    name, items = id_field(action), fields[_LISTS[route]] if route in _LISTS else [{}]
    changes = (one if isinstance(one, dict) else {name: one} for one in items)
    return {one.get(name): fields | one for one in changes if _was_changed(one)}


def _was_changed(item: Mapping[str, Any]) -> bool:
    """Whether an item of a bulk request was changed. False if an import rejected it or left it as it was."""
    if "is_new" in item:
        return bool(item["is_new"] or item["changes"]) and not item["problems"]
    return item.get("outcome", "new") in ("new", "renamed", "corrected")


def _find_account(connection: Connection, owners: tuple[Table, ...], fields: Mapping[str, Any]) -> str | None:
    if credit := fields.get("credit") or fields.get("item"):
        fields = {"subscription": split_credit_id(credit)[0]}
    for table in owners:
        [key] = table.primary_key
        if (id := fields.get(key.name)) and (
            account := connection.scalar(select(table.c.account).where(key == id))
        ):
            return str(account)
    return None
