"""Checkpoints record in the database what staff were already alerted about. They use ids and event times,
never offsets, so they stay valid for a new snapshot, another instance or restored topics."""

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
from services.status.tables import alert_checkpoints
from shared.database import insert_missing, upsert_all

_TICKETS_KEPT_MS = 30 * DAY


class Reached(Struct, frozen=True, tag=True):
    """A checkpoint which says that its subject has been handled up to `at` (ms)."""

    at: int


class TargetAlerted(Struct, frozen=True, tag=True):
    """A target's checkpoint. Outages that ended by `until` (ms) need no more alerts. `down_at` is the start
    of the last outage that staff were alerted about, or None once they were told that it is over.
    `overran_at` is the end of the last maintenance that they were told the outage has overrun."""

    until: int = 0
    down_at: int | None = None
    is_flapping: bool = False
    maintenance_until: int | None = None
    overran_at: int | None = None


class BudgetAlerted(Struct, frozen=True, tag=True):
    """A budget's checkpoint: at `at` (ms), staff were alerted that `percent` of it was used."""

    period: str
    percent: int
    at: int


class RecentAlerts(Struct, frozen=True, tag=True):
    """When the latest alerts of one sort were sent (ms)."""

    times: tuple[int, ...] = ()


Checkpoint = Reached | TargetAlerted | BudgetAlerted | RecentAlerts
Checkpoints = Mapping[tuple[str, str], Checkpoint]
"""Checkpoints keyed by cause and subject, such as ("target", "shop")."""

FIRST_START = ("first start", "")
_encoder = msgspec.json.Encoder(enc_hook=int)  # for instants
_decoder = msgspec.json.Decoder(Checkpoint)


class Finding(Struct, frozen=True):
    """An alert that is due, and the checkpoints to store with it. If `describe` is None, only the checkpoints
    are stored. Alerts of the same `sort` share a rate limit. `outage_at` is the start (ms) of the latest
    outage behind the alert. Set it if that outage will probably affect more customers soon: further alerts
    about the outage are then held back and sent together."""

    checkpoints: Checkpoints
    sort: str = ""
    describe: Callable[[], AlertSubject] | None = None
    outage_at: int | None = None


def checkpoint_of[T](checkpoints: Checkpoints, cause: str, subject: str, default: T) -> T:
    """The checkpoint for `cause` and `subject`, or `default` if it is missing or of another type."""
    found: Any = checkpoints.get((cause, subject))
    return found if isinstance(found, type(default)) else default


def first_start(checkpoints: Checkpoints) -> int:
    """When alerting first started (ms). Anything that had ended by then causes no alert."""
    return checkpoint_of(checkpoints, *FIRST_START, Reached(0)).at


def note_first_start(connection: Connection, now: int) -> None:
    """Records `now` as the time when alerting first started. Later calls change nothing."""
    insert_missing(connection, alert_checkpoints, _rows({FIRST_START: Reached(now)}, now))


def read_checkpoints(connection: Connection) -> dict[tuple[str, str], Checkpoint]:
    """All checkpoints, keyed by cause and subject."""
    c = alert_checkpoints.c
    rows = connection.execute(select(c.cause, c.subject, c.value))
    return {(cause, subject): _decoder.decode(value) for cause, subject, value in rows}


def write_checkpoints(connection: Connection, changed: Checkpoints, now: int) -> None:
    """Stores the `changed` checkpoints, and deletes tickets' checkpoints that are older than 30 days."""
    upsert_all(connection, alert_checkpoints, _rows(changed, now))
    c = alert_checkpoints.c
    connection.execute(delete(alert_checkpoints).where(c.cause == "ticket", c.at < now - _TICKETS_KEPT_MS))


def alert_id(finding: Finding) -> str:
    """An alert id derived from the finding's sort and checkpoints, so that equal findings get the same id."""
    causes = sorted(finding.checkpoints.items(), key=itemgetter(0))
    return sha256(_encoder.encode([finding.sort, causes])).hexdigest()[:20]


def _rows(checkpoints: Checkpoints, now: int) -> list[dict[str, Any]]:
    return [
        {"cause": cause, "subject": subject, "value": _encoder.encode(value).decode(), "at": now}
        for (cause, subject), value in checkpoints.items()
    ]
