"""Small sites made by hand, subscribers to notify, and what is queued for them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgspec
import pytest
from sqlalchemy import Engine, select

from garant.client.status.maintenance import Phase
from garant.client.status.targets import UptimeStatus
from garant.time import HOUR, Instant, parse_instant
from services.status.page.content.model import (
    Component,
    ComponentOutage,
    Group,
    Incident,
    MaintenanceWindow,
    PostedComponent,
    Scope,
    Site,
    StatusChange,
    Update,
)
from services.status.page.subscribers.subscriptions import Limits, confirm_subscription, request_subscription
from services.status.tables import notifications, subscribers, webhook_calls
from shared.database import read_transaction, write_transaction
from tests.kit.databases import KINDS, SetClock
from tests.services.status.kit import sites
from tests.services.status.kit.sites import same

NOW = parse_instant("2026-11-24T12:00:00.000Z")
ANNA, BEAT = "anna@demo.example", "beat@demo.example"
ON_BOTH = pytest.mark.parametrize("kind", KINDS)
"""Runs a test on SQLite and on PostgreSQL."""
NO_LIMITS = Limits(per_mailbox=1_000, per_domain=100_000, in_all=100_000, per_source=100_000)


def rows(engine: Engine, table: Any) -> list[Any]:
    with read_transaction(engine) as connection:
        return list(connection.execute(select(table)).all())


def clock(at: int = NOW) -> SetClock:
    clock = SetClock()
    clock.now = Instant(at)
    return clock


def component(id: str = "api", name: str = "", **fields: Any) -> Component:
    """A component that is up, with nothing in its past but what is given."""
    usual = {"status": UptimeStatus.UP, "since": 0, "as_of": NOW, "days": (), "months": (), "outages": ()}
    return Component(id=id, name=same(name or id.upper()), description=same(""), **{**usual, **fields})


def change(
    status: UptimeStatus,
    at: int = NOW,
    of: str = "api",
    *,
    before: UptimeStatus = UptimeStatus.UP,
    corrected: bool = False,
) -> StatusChange:
    id = f"{of}{at}{status.value}"
    return StatusChange(id, of, at, status, before, confirmed_at=at + 1, corrected=corrected)


def outage(starts_at: int, ends_at: int | None, of: str = "api") -> ComponentOutage:
    return ComponentOutage(f"{of}{starts_at}", of, starts_at, ends_at, (ends_at or NOW) - starts_at)


def incident(*updates: Update, components: tuple[str, ...] = ("api",), id: str = "i1") -> Incident:
    """`updates`: the oldest first."""
    newest_first = tuple(reversed(updates))
    return Incident(id, same("Slow answers"), "minor", components, updates[0].at, None, newest_first)


def update(id: str = "u1", at: int = NOW, text: str = "We look.\n\nMore soon.") -> Update:
    return Update(id, at, "investigating", same(text))


def maintenance(
    phase: Phase = Phase.ANNOUNCED, id: str = "m1", starts_at: int = NOW + HOUR
) -> MaintenanceWindow:
    scope = Scope({"api": PostedComponent(component().name, ("api-1",))})
    return MaintenanceWindow(id, ("api",), starts_at, starts_at + HOUR, NOW, phase, False, scope=scope)


def site(
    *components: Component,
    changes: Sequence[StatusChange] = (),
    incidents: tuple[Incident, ...] = (),
    maintenance: tuple[MaintenanceWindow, ...] = (),
    url: str = "https://status.acme.example",
) -> Site:
    """A page of one group."""
    shown = list(components or (component(),))
    return sites.site(
        shown,
        (Group("g", same(""), tuple(one.id for one in shown)),),
        url=url,
        incidents=incidents,
        maintenance=maintenance,
        changes=tuple(changes),
        written_at=NOW,
        last_report_at=NOW,
    )


def subscribe(
    engine: Engine, address: str, components: list[str] | None, at: int, language: Any = "fr"
) -> str:
    """Subscribes and confirms at once; returns the subscriber's id."""
    tokens: list[str] = []

    def make_body(token: str) -> dict[str, Any]:
        tokens.append(token)
        return {}

    with write_transaction(engine) as connection:
        request_subscription(connection, address, language, components, make_body, NO_LIMITS, clock(at))
        assert confirm_subscription(connection, tokens[0], clock(at))
        connection.execute(notifications.delete().where(notifications.c.purpose == "confirm"))
    return str(next(row.subscriber for row in rows(engine, subscribers) if row.address == address))


def queued_emails(engine: Engine) -> list[tuple[str, dict[str, Any]]]:
    """Address and content of each queued email about changes."""
    addresses = {row.subscriber: row.address for row in rows(engine, subscribers)}
    emails = sorted(
        (row for row in rows(engine, notifications) if row.purpose == "change"), key=lambda r: r.id
    )
    return [(addresses[row.recipient], row.body["about"]) for row in emails]


def queued_calls(engine: Engine) -> list[dict[str, Any]]:
    """The bodies of the webhook calls that are queued."""
    calls = sorted(rows(engine, webhook_calls), key=lambda row: (row.created_at, row.call))
    return [msgspec.json.decode(row.body) for row in calls]
