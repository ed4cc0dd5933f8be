"""Bookmarks record in the database what staff and subscribers were already told. They use ids and event
times, never offsets, so they stay valid for a new snapshot, another instance or restored topics."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from hashlib import sha256
from operator import itemgetter
from typing import Any

import msgspec
from msgspec import Struct
from sqlalchemy import Connection, delete, select

from garant.client.support.staff_alerts import AlertSubject
from garant.time import DAY
from services.status.tables import alert_bookmarks
from shared.database import insert_missing, upsert_all

_TICKETS_KEPT_MS = 30 * DAY


class Reached(Struct, frozen=True, tag=True):
    """A bookmark which says that its subject has been handled up to `at` (ms)."""

    at: int


class TargetAlerted(Struct, frozen=True, tag=True):
    """A target's bookmark. Outages that ended by `until` (ms) need no more alerts. `down_at` is the start
    of the last outage that staff were alerted about, or None once they were told that it is over.
    `overran_at` is the end of the last maintenance that they were told the outage has overrun."""

    until: int = 0
    down_at: int | None = None
    is_flapping: bool = False
    maintenance_until: int | None = None
    overran_at: int | None = None


class BudgetAlerted(Struct, frozen=True, tag=True):
    """A budget's bookmark: at `at` (ms), staff were alerted that `percent` of it was used."""

    period: str
    percent: int
    at: int


class RecentAlerts(Struct, frozen=True, tag=True):
    """When the latest alerts of one sort were sent (ms)."""

    times: tuple[int, ...] = ()


Bookmark = Reached | TargetAlerted | BudgetAlerted | RecentAlerts
Bookmarks = Mapping[tuple[str, str], Bookmark]
"""Bookmarks keyed by cause and subject, such as ("target", "shop")."""

FIRST_START = ("first start", "")
_encoder = msgspec.json.Encoder(enc_hook=int)  # for instants
_decoder = msgspec.json.Decoder(Bookmark)


class Finding(Struct, frozen=True):
    """An alert that is due, and the bookmarks to store with it. If `describe` is None, only the bookmarks
    are stored. Alerts of the same `sort` share a rate limit. `outage_at` is the start (ms) of the latest
    outage behind the alert. Set it if that outage will probably affect more customers soon: further alerts
    about the outage are then held back and sent together."""

    bookmarks: Bookmarks
    sort: str = ""
    describe: Callable[[], AlertSubject] | None = None
    outage_at: int | None = None


def bookmark_of[T](bookmarks: Bookmarks, cause: str, subject: str, default: T) -> T:
    """The bookmark for `cause` and `subject`, or `default` if it is missing or of another type."""
    found: Any = bookmarks.get((cause, subject))
    return found if isinstance(found, type(default)) else default


def first_start(bookmarks: Bookmarks) -> int:
    """When alerting first started (ms). Anything that had ended by then causes no alert."""
    return bookmark_of(bookmarks, *FIRST_START, Reached(0)).at


def note_first_start(connection: Connection, now: int) -> None:
    """Records `now` as the time when alerting first started. Later calls change nothing."""
    insert_missing(connection, alert_bookmarks, _rows({FIRST_START: Reached(now)}, now))


def read_bookmarks(connection: Connection) -> dict[tuple[str, str], Bookmark]:
    """All bookmarks, keyed by cause and subject."""
    c = alert_bookmarks.c
    rows = connection.execute(select(c.cause, c.subject, c.value))
    return {(cause, subject): _decoder.decode(value) for cause, subject, value in rows}


def write_bookmarks(connection: Connection, changed: Bookmarks, now: int) -> None:
    """Stores the `changed` bookmarks, and deletes tickets' bookmarks that are older than 30 days."""
    upsert_all(connection, alert_bookmarks, _rows(changed, now))
    c = alert_bookmarks.c
    connection.execute(delete(alert_bookmarks).where(c.cause == "ticket", c.at < now - _TICKETS_KEPT_MS))


def alert_id(finding: Finding) -> str:
    """An alert id derived from the finding's sort and bookmarks, so that equal findings get the same id."""
    causes = sorted(finding.bookmarks.items(), key=itemgetter(0))
    return sha256(_encoder.encode([finding.sort, causes])).hexdigest()[:20]


def _rows(bookmarks: Bookmarks, now: int) -> list[dict[str, Any]]:
    return [
        {"cause": cause, "subject": subject, "value": _encoder.encode(value).decode(), "at": now}
        for (cause, subject), value in bookmarks.items()
    ]
