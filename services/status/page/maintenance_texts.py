"""What staff write about planned maintenance, and who planned, changed or cancelled it. Its times are events
on `uptime.changes`."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from msgspec import convert, to_builtins
from msgspec.structs import replace
from sqlalchemy import Connection, Row, Text, cast, func, insert, select

from garant.client.status.maintenance import Action
from services.status.page.content.model import MaintenanceText, Scope
from services.status.page.history.maintenance import NO_TEXT
from services.status.page.incidents.store import new_id
from services.status.page.subscribers.posts import find_audience
from services.status.runtime.idempotency import digest_request, find_repeated
from services.status.tables import maintenance_changes, maintenance_scopes
from shared.database import upsert
from shared.requests.status.page import MaintenancePlan, Post

ScopeCache = dict[str, tuple[int, Scope]]
"""The scopes read so far, each with its stored length. A scope only grows, so each change lengthens it."""


def plan_maintenance(
    connection: Connection, plan: MaintenancePlan, now: int, key: str | None, scope: Scope = NO_TEXT.scope
) -> tuple[str, int, bool]:
    """Stores a plan under a new id. Returns the id, when the plan was stored (ms), and whether it is new. A
    repeated idempotency key returns the existing plan. So does an identical request, unless that plan was
    changed or cancelled since. Raises Conflict if the key was used for another request."""
    digest = digest_request(plan)
    known = find_repeated(connection, maintenance_changes, key, digest) or _find_unchanged(connection, digest)
    if known is not None:
        return known.maintenance, known.at, False
    maintenance = new_id()
    store_change(
        connection, maintenance, "planned", now, plan, plan, idempotency_key=key, request_digest=digest
    )
    store_scope(connection, maintenance, scope)
    return maintenance, now, True


def store_scope(connection: Connection, maintenance: str, scope: Scope) -> None:
    upsert(connection, maintenance_scopes, {"maintenance": maintenance, "scope": to_builtins(scope)})


def read_scopes(connection: Connection, cache: ScopeCache | None = None) -> dict[str, Scope]:
    """What each maintenance concerns, by its id. Scopes that are up to date in `cache` are not read."""
    c, cache = maintenance_scopes.c, {} if cache is None else cache
    sizes = dict(connection.execute(select(c.maintenance, func.length(cast(c.scope, Text)))).all())
    if changed := [name for name, size in sizes.items() if name not in cache or cache[name][0] != size]:
        for name, scope in connection.execute(select(maintenance_scopes).where(c.maintenance.in_(changed))):
            cache[name] = sizes[name], convert(scope, Scope)
    return {name: cache[name][1] for name in sizes}


def _find_unchanged(connection: Connection, digest: str) -> Row[Any] | None:
    """The stored plan with this request digest, unless it was changed or cancelled since."""
    c = maintenance_changes.c
    changed = select(c.maintenance).where(c.action != "planned")
    same = select(maintenance_changes).where(c.request_digest == digest, c.maintenance.not_in(changed))
    return connection.execute(same.order_by(c.number)).first()


def store_change(
    connection: Connection,
    maintenance: str,
    action: Action,
    now: int,
    plan: MaintenancePlan | None = None,
    audience: Post | None = None,
    **more: str | None,
) -> None:
    """Records that a maintenance was planned, changed or cancelled. Without `plan`, its title and text remain
    unchanged. Without `audience`, the same people as before are notified of its start and end."""
    audience = audience or find_audience(read_changes(connection, [maintenance])[maintenance])
    texts = {"title": plan.title, "text": plan.text, "ends_at": plan.ends_at} if plan else {}
    change = {"maintenance": maintenance, "action": action, "at": now, **texts, **more}
    change |= {name: getattr(audience, name) for name in Post.model_fields}
    connection.execute(insert(maintenance_changes).values(**change))


def read_maintenance_texts(
    connection: Connection, since_ms: int, cache: ScopeCache | None = None
) -> dict[str, MaintenanceText]:
    """The scope of every maintenance by its id, with its texts if it ends at `since_ms` or later."""
    c = maintenance_changes.c
    texts: dict[str, MaintenanceText] = {}
    rows = select(maintenance_changes).where(c.ends_at >= since_ms).order_by(c.number)
    for row in connection.execute(rows):
        known = texts.setdefault(row.maintenance, MaintenanceText(row.title, row.text, row.at))
        if (known.title, known.text) != (row.title, row.text):
            texts[row.maintenance] = MaintenanceText(row.title, row.text, known.announced_at, row.at)
    for name, scope in read_scopes(connection, cache).items():
        texts[name] = replace(texts.get(name, NO_TEXT), scope=scope)
    return texts


def read_changes(connection: Connection, maintenance: Collection[str]) -> dict[str, list[Row[Any]]]:
    """The rows of `maintenance_changes` for each maintenance id, the newest first."""
    c = maintenance_changes.c
    found: dict[str, list[Row[Any]]] = {one: [] for one in maintenance}
    rows = select(maintenance_changes).where(c.maintenance.in_(found)).order_by(c.number.desc())
    for row in connection.execute(rows):
        found[row.maintenance].append(row)
    return found
