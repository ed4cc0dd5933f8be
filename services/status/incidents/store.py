"""Incidents as staff write them: opened, updated, resolved. What is written stays as it is. Who wrote it is
for staff only: the page speaks for the vendor."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Iterable, Sequence
from typing import Any

from sqlalchemy import Connection, Row, insert, or_, select, update

from garant.client.status.incidents import Status
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.time import MINUTE
from services.status.publishing.idempotency import digest_request, find_repeated
from services.status.site.model import Incident, Update, in_every_language
from services.status.tables import incident_updates, incidents
from shared.database import Clock, lock_name
from shared.requests.status.page import NewIncident, NewUpdate

_CLOCK_SLACK_MS = 5 * MINUTE
"""How far ahead of ours the clock of a caller may be."""
_ID_LETTERS = "abcdefghjkmnpqrstuvwxyz23456789"
_ID_LENGTH = 12


def open_incident(
    connection: Connection, new: NewIncident, public: Collection[str], clock: Clock, key: str | None = None
) -> tuple[Incident, bool]:
    """Opens an incident; returns it and whether it is new: the same idempotency key again opens no second
    one.

    Raises InvalidRequest for a component that is not in `public` or a time in the future, and Conflict where
    the key was used for another request.
    """
    digest = digest_request(new)
    if (known := find_repeated(connection, incident_updates, key, digest)) is not None:
        return find_incident(connection, known.incident), False
    check_components(new.components, public)
    at, incident = _check_time(new.at, clock), new_id()
    connection.execute(
        insert(incidents).values(
            incident=incident,
            title=in_every_language(new.title),
            impact=new.impact,
            components=new.components,
            opened_at=at,
            resolved_at=at if new.status == "resolved" else None,
        )
    )
    _insert_update(connection, incident, at, new.status, new, key, digest)
    return find_incident(connection, incident), True


def update_incident(
    connection: Connection,
    incident: str,
    new: NewUpdate,
    public: Collection[str],
    clock: Clock,
    key: str | None = None,
) -> tuple[Incident, bool]:
    """Adds an update; returns the incident and whether the update is new. Any status but resolved opens a
    resolved incident again; without one, the incident stays as it was at the time of the update.

    Raises what `open_incident` raises, NotFound, and Conflict where it is resolved already.
    """
    lock_name(connection, f"incident/{incident}")
    digest, found = digest_request(new, incident), find_incident(connection, incident)
    if find_repeated(connection, incident_updates, key, digest) is not None:
        return found, False
    check_components(new.components or (), public)
    at = _check_time(new.at, clock)
    if at < found.opened_at:
        raise InvalidRequest("at: an update cannot be earlier than its incident")
    if new.status == "resolved" and found.resolved_at is not None:
        raise Conflict(f"incident {incident} is already resolved; omit the status, or open a new one")
    before = next(one for one in found.updates if one.at <= at)
    status = new.status or before.status
    statuses = sorted(
        [*((one.at, one.status) for one in reversed(found.updates)), (at, status)], key=lambda s: s[0]
    )
    values: dict[str, Any] = {"resolved_at": _resolved_at(statuses)}
    if new.impact is not None:
        values["impact"] = new.impact
    if new.components is not None:
        values["components"] = new.components
    connection.execute(update(incidents).where(incidents.c.incident == incident).values(**values))
    _insert_update(connection, incident, at, status, new, key, digest)
    return find_incident(connection, incident), True


def find_incident(connection: Connection, incident: str) -> Incident:
    """One incident with all its updates. Raises NotFound."""
    rows = connection.execute(select(incidents).where(incidents.c.incident == incident)).all()
    if not rows:
        raise NotFound(f"no incident {incident}; `garant incident list` lists them")
    return _with_updates(connection, rows)[0]


def incidents_since(connection: Connection, since_ms: int) -> tuple[Incident, ...]:
    """Those that are open, or were opened or resolved at `since_ms` or later; the newest first."""
    c = incidents.c
    recent = or_(c.resolved_at.is_(None), c.resolved_at >= since_ms, c.opened_at >= since_ms)
    rows = connection.execute(select(incidents).where(recent).order_by(c.opened_at.desc(), c.incident)).all()
    return _with_updates(connection, rows)


def read_authors(connection: Connection, incidents: Iterable[Incident]) -> dict[str, str | None]:
    """Who wrote each update of `incidents`, by the update's id."""
    c = incident_updates.c
    written = select(c.id, c.author).where(c.incident.in_([one.id for one in incidents]))
    return {row.id: row.author for row in connection.execute(written)}


def _with_updates(connection: Connection, rows: Sequence[Row[Any]]) -> tuple[Incident, ...]:
    updates: dict[str, list[Update]] = {row.incident: [] for row in rows}
    c = incident_updates.c
    found = select(incident_updates).where(c.incident.in_(updates)).order_by(c.at.desc(), c.number.desc())
    for row in connection.execute(found):
        updates[row.incident].append(Update(row.id, row.at, row.status, row.text))
    return tuple(
        Incident(
            row.incident,
            row.title,
            row.impact,
            tuple(row.components),
            row.opened_at,
            row.resolved_at,
            tuple(updates[row.incident]),
        )
        for row in rows
    )


def _insert_update(
    connection: Connection,
    incident: str,
    at: int,
    status: Status,
    request: NewIncident | NewUpdate,
    key: str | None,
    digest: str,
) -> None:
    connection.execute(
        insert(incident_updates).values(
            id=new_id(),
            incident=incident,
            at=at,
            status=status,
            text=in_every_language(request.text),
            idempotency_key=key,
            request_digest=digest,
        )
    )


def _resolved_at(statuses: Sequence[tuple[int, Status]]) -> int | None:
    """Since when the incident is resolved (ms), by its updates in order of time; None while it is open."""
    since = None
    for at, status in statuses:
        since = (since or at) if status == "resolved" else None
    return since


def check_components(components: Collection[str], public: Collection[str]) -> None:
    if unknown := [one for one in components if one not in public]:
        names = ", ".join(public) or "none"
        raise InvalidRequest(f"components: not on the page: {', '.join(unknown)}; choose from: {names}")


def _check_time(at: int | None, clock: Clock) -> int:
    now = clock()
    if at is not None and at > now + _CLOCK_SLACK_MS:
        raise InvalidRequest("at: this time is in the future")
    return now if at is None else at


def new_id() -> str:
    """An id that nobody can guess."""
    return "".join(secrets.choice(_ID_LETTERS) for _ in range(_ID_LENGTH))
