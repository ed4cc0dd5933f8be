"""Lists rejected events for the Today screen, and says who can correct each event and where."""

from __future__ import annotations

from collections.abc import Callable
from urllib.parse import urlencode

from msgspec import Struct

from garant.choices import Role
from garant.client.reading import read
from garant.client.support.rejections import LIST_REJECTIONS, Rejection
from services.console.lookups.batch import Batch
from services.console.staff.request import RequestContext
from shared.topics import SUBSCRIPTION_EVENTS, TERMS_EVENTS, TICKET_EVENTS, UPTIME_CHANGES

ROLES = (Role.OPERATIONS, Role.BILLING, Role.SUPPORT)
"""Who may resolve rejections."""


class Remedy(Struct, frozen=True):
    """Where to correct a topic's rejected event: the `screen`, and the event's field to `search` for there.
    Staff with the `role` see this topic's rejections. Operations staff see those of every topic."""

    screen: str
    search: str | None
    role: Role


class RejectionWithRemedy(Rejection):
    screen: str
    url: str


_REMEDIES = {
    SUBSCRIPTION_EVENTS.name: Remedy("customers", "account", Role.BILLING),
    TICKET_EVENTS.name: Remedy("tickets", "ticket", Role.SUPPORT),
    TERMS_EVENTS.name: Remedy("terms", None, Role.BILLING),
    UPTIME_CHANGES.name: Remedy("targets", "target", Role.OPERATIONS),
}
_OTHERWISE = Remedy("system", None, Role.OPERATIONS)


def ask_for_rejections(
    request: RequestContext, support: Batch, limit: int
) -> Callable[[], list[RejectionWithRemedy]]:
    """Asks, in the batch `support`, for the oldest open rejections that this person can act on. Returns a
    function that waits for them."""
    topics: list[str | None] = [topic for topic, one in _REMEDIES.items() if request.person.has(one.role)]
    if request.person.has(Role.OPERATIONS):
        topics = [None]
    asked = [support.call(LIST_REJECTIONS, topic=one, limit=limit) for one in topics]

    def wait() -> list[RejectionWithRemedy]:
        rows = sorted((row for one in asked for row in one() or ()), key=lambda row: row.rejection)
        return [_add_remedy(row) for row in rows[:limit]]

    return wait


def _add_remedy(row: Rejection) -> RejectionWithRemedy:
    remedy = _REMEDIES.get(row.topic or "", _OTHERWISE)
    query = {"view": "all"} if remedy.screen == "tickets" else {}  # the ticket may be closed
    ids = {"account": row.account, "ticket": row.ticket, "target": row.target}
    if remedy.search and (id := ids[remedy.search]):
        query["q"] = id
    url = f"/{remedy.screen}?{urlencode(query)}".removesuffix("?")
    return read(RejectionWithRemedy, dict(row, screen=remedy.screen, url=url))
