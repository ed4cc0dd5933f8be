"""Events that had no effect, for Today: who can put each right, and where."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlencode

from msgspec import Struct

from services.console.access.people import Role
from services.console.staff.request import RequestContext
from shared.contracts.client import RequestRefused
from shared.topics import SUBSCRIPTION_EVENTS, TERMS_EVENTS, TICKET_EVENTS, UPTIME_CHANGES

ROLES = (Role.OPERATIONS, Role.BILLING, Role.SUPPORT)
"""Who may resolve rejections."""


class Remedy(Struct, frozen=True):
    """The `screen` on which an event is entered again, and the field of the event to search for there. People
    of operations see every rejection, and those with the `role` the ones of this topic."""

    screen: str
    search: str | None
    role: Role


_REMEDIES = {
    SUBSCRIPTION_EVENTS.name: Remedy("customers", "account", Role.BILLING),
    TICKET_EVENTS.name: Remedy("tickets", "ticket", Role.SUPPORT),
    TERMS_EVENTS.name: Remedy("terms", None, Role.BILLING),
    UPTIME_CHANGES.name: Remedy("targets", "target", Role.OPERATIONS),
}
_OTHERWISE = Remedy("system", None, Role.OPERATIONS)


def read_rejections(request: RequestContext, limit: int) -> list[dict[str, Any]]:
    """The oldest open rejections that this person can act on: support's rows, each with the `screen` and the
    `url` to go to. Raises RequestRefused."""
    topics: list[str | None] = [topic for topic, one in _REMEDIES.items() if request.person.has(one.role)]
    if request.person.has(Role.OPERATIONS):
        topics = [None]
    try:
        rows = [row for one in topics for row in request.support.get("/rejections", topic=one, limit=limit)]
    except RequestRefused as refusal:
        if refusal.status != 404:
            raise
        return []  # during an upgrade, from a support service that keeps none yet
    return [_add_remedy(row) for row in sorted(rows, key=lambda row: row["rejection"])[:limit]]


def _add_remedy(row: dict[str, Any]) -> dict[str, Any]:
    remedy = _REMEDIES.get(row["topic"], _OTHERWISE)
    query = {"view": "all"} if remedy.screen == "tickets" else {}  # it may be closed
    if remedy.search and row[remedy.search]:
        query["q"] = row[remedy.search]
    return {**row, "screen": remedy.screen, "url": f"/{remedy.screen}?{urlencode(query)}".removesuffix("?")}
