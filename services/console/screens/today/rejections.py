"""Events that had no effect, for Today: who can put each right, and where."""

from __future__ import annotations

from urllib.parse import urlencode

from msgspec import Struct

from services.console.access.people import Role
from services.console.staff.request import RequestContext
from shared.contracts.client import RequestRefused
from shared.contracts.reading import read
from shared.contracts.support.rejections import LIST_REJECTIONS, Rejection
from shared.topics import SUBSCRIPTION_EVENTS, TERMS_EVENTS, TICKET_EVENTS, UPTIME_CHANGES

ROLES = (Role.OPERATIONS, Role.BILLING, Role.SUPPORT)
"""Who may resolve rejections."""


class Remedy(Struct, frozen=True):
    """The `screen` on which an event is entered again, and the field of the event to search for there. People
    of operations see every rejection, and those with the `role` the ones of this topic."""

    screen: str
    search: str | None
    role: Role


class RejectionWithRemedy(Rejection):
    """A rejection, with the screen on which to put it right and the link that leads there."""

    screen: str
    url: str


_REMEDIES = {
    SUBSCRIPTION_EVENTS.name: Remedy("customers", "account", Role.BILLING),
    TICKET_EVENTS.name: Remedy("tickets", "ticket", Role.SUPPORT),
    TERMS_EVENTS.name: Remedy("terms", None, Role.BILLING),
    UPTIME_CHANGES.name: Remedy("targets", "target", Role.OPERATIONS),
}
_OTHERWISE = Remedy("system", None, Role.OPERATIONS)


def read_rejections(request: RequestContext, limit: int) -> list[RejectionWithRemedy]:
    """The oldest open rejections that this person can act on. Raises RequestRefused."""
    topics: list[str | None] = [topic for topic, one in _REMEDIES.items() if request.person.has(one.role)]
    if request.person.has(Role.OPERATIONS):
        topics = [None]
    try:
        rows = [
            row for one in topics for row in request.support.call(LIST_REJECTIONS, topic=one, limit=limit)
        ]
    except RequestRefused as refusal:
        if refusal.status != 404:
            raise
        return []  # during an upgrade, from a support service that keeps none yet
    return [_add_remedy(row) for row in sorted(rows, key=lambda row: row.rejection)[:limit]]


def _add_remedy(row: Rejection) -> RejectionWithRemedy:
    remedy = _REMEDIES.get(row.topic or "", _OTHERWISE)
    query = {"view": "all"} if remedy.screen == "tickets" else {}  # it may be closed
    ids = {"account": row.account, "ticket": row.ticket, "target": row.target}
    if remedy.search and (id := ids[remedy.search]):
        query["q"] = id
    url = f"/{remedy.screen}?{urlencode(query)}".removesuffix("?")
    return read(RejectionWithRemedy, dict(row, screen=remedy.screen, url=url))
