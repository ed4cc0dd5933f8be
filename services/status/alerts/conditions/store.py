"""Queues staff alerts about operational problems ("conditions"), and stores which were already reported."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Sequence

import structlog
from sqlalchemy import Connection, delete, select

from garant.client.conditions import ActiveCondition, ConditionKind
from garant.client.support.staff_alerts import MAX_LISTED, ConditionChanged, StaffAlert
from services.status.alerts.conditions.news import TrackedCondition
from services.status.alerts.store import queue_alert
from services.status.tables import conditions
from shared.conditions.collect import UNWELL
from shared.database import lock_name, upsert

log = structlog.get_logger()


def record_round(
    connection: Connection,
    found: Sequence[ActiveCondition],
    is_wanted: Callable[[ConditionKind], bool],
    now: int,
    zone: str,
    console_url: str,
) -> None:
    """Queues an alert for each condition that has begun, got worse or ended, in the caller's transaction. A
    condition that `is_wanted` rejects stays unreported until `is_wanted` accepts it."""
    lock_name(connection, "conditions")  # instances take turns
    stored = dict(connection.execute(select(conditions.c.name, conditions.c.cases)).all())
    active = {one.name: one for one in found if not one.has_own_alert}
    unwell = {case.subject for one in found if one.name in UNWELL for case in one.cases}
    for name in {**active, **stored}:
        tracked = TrackedCondition.model_validate_json(stored[name]) if name in stored else None
        tracked = tracked or TrackedCondition(kind=active[name])
        tracked.kind = active.get(name, tracked.kind)
        over = tracked.note_round(active.get(name), unwell)
        news = tracked.take_news(now) if is_wanted(tracked.kind) else []
        for change, cases in (("condition.ended", over), ("condition.began", news)):
            if cases:
                values = {"condition": tracked.kind, "count": len(cases), "cases": cases[:MAX_LISTED]}
                about = ConditionChanged.model_validate({"type": change, **values})
                alert = StaffAlert(alert=secrets.token_hex(10), at=now, zone=zone, about=about)
                queue_alert(connection, alert, console_url)
                log.warning(f"status.{change}", condition=name, alert=alert.alert)
        if not tracked.cases:
            connection.execute(delete(conditions).filter_by(name=name))
        elif (text := tracked.model_dump_json()) != stored.get(name):
            upsert(connection, conditions, {"name": name, "cases": text})
