"""Finds the status service's conditions (problems that need a person) that cannot be read from a metric."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from sqlalchemy import Connection, Engine, Row, func, select

from garant.client.conditions import ConditionCase
from garant.client.support.setup import GET_SETUP
from garant.time import MINUTE, SECOND
from services.status.page.history.projection import ProjectionState
from services.status.registry.targets.latest_results import LatestResults
from services.status.tables import alerts, webhook_calls, webhooks
from shared.calendar import local_date
from shared.conditions.declarations import Finding
from shared.database import read_transaction
from shared.locations.monitors import without_monitors
from shared.terms.holidays import find_last_holiday, need_more_holidays
from shared.web.peer_client import PeerAway, PeerClient

_RESULTS_LATE_MS = 2 * MINUTE
_DELIVERY_LATE_MS = 15 * MINUTE
_NOT_TAKEN = ("waiting", "given up", "refused")
_SUPPORT_TIMEOUT_S = 2.0


def find_in_events(state: ProjectionState, results: LatestResults, now: int) -> Iterator[Finding]:
    """Finds two problems: probe results have stopped arriving, or the terms' list of holidays is about to
    end. It must run in the projection's thread."""
    targets = state.declared | {name: one.event for name, one in state.configured.items()}
    # Other monitors run none of Garant's checks, so their votes say nothing about the agents.
    intervals = (
        one.interval_s for one in targets.values() if without_monitors(state.locations, one.locations)
    )
    if interval_s := min(intervals, default=0):
        agents = without_monitors(state.locations, results.locations)
        latest = max((results.locations[one] for one in agents), default=results.read_from)
        if now - latest > interval_s * SECOND + _RESULTS_LATE_MS:
            yield "no_probe_results", ConditionCase()
    today = local_date(now, state.terms.zone)
    current, *later = state.terms.since(today)
    coming = [(one.effective_on, one.terms) for one in later]
    for plan in (None, *current.terms.plans):
        if (last := find_last_holiday(current.terms, plan)) and need_more_holidays(last, plan, coming, today):
            yield "holidays_ending", ConditionCase(value=last.year, stage=int(today.year > last.year))


def find_in_alerts(engine: Engine, now: int) -> list[Finding]:
    """Finds failing alert delivery: to a webhook, or to the support service, which emails the alerts. A
    problem lasts until an alert gets through, even if retries have stopped. Raises DBAPIError."""
    with read_transaction(engine) as connection:
        hooks = _check_webhooks(connection, now)
        found = [
            ("webhook_failing", ConditionCase(subject=one.hook, detail=why)) for one, why in hooks if why
        ]
        c = alerts.c
        taken_at = connection.scalar(select(func.max(c.at)).where(c.email.not_in(_NOT_TAKEN))) or 0
        stuck = select(c.reason).where(c.at > taken_at, c.at < now - _DELIVERY_LATE_MS).order_by(c.at)
        if (reason := connection.scalar(stuck.limit(1))) is not None:
            found.append(("alerts_not_emailed", ConditionCase(detail=reason)))
    return found


def _check_webhooks(connection: Connection, now: int) -> Iterator[tuple[Row[Any], str]]:
    """Yields each webhook that gets alerts, with the reason why delivery fails, or "" if it works."""
    c = webhook_calls.c
    for hook in connection.execute(select(webhooks)).all():
        if hook.alerts:
            own = c.hook == hook.hook
            delivered_at = connection.scalar(
                select(func.max(c.created_at)).where(own, c.state == "delivered")
            )
            stuck = select(c.reason).where(
                own, c.created_at > (delivered_at or 0), c.created_at < now - _DELIVERY_LATE_MS
            )
            failed = stuck.where(c.reason != "")  # in Teams, an older call may wait behind the one that fails
            yield hook, hook.stopped or connection.scalar(failed.order_by(c.created_at).limit(1)) or ""


def would_nobody_be_told(engine: Engine, support: PeerClient, now: int, last_known: bool = False) -> bool:
    """Whether an alert would reach nobody, because no chat webhook works and no email recipient is set.
    Returns `last_known` if no chat works and the support service does not answer. Raises DBAPIError."""
    with read_transaction(engine) as connection:
        if any(one.format != "json" and not why for one, why in _check_webhooks(connection, now)):
            return False
    # An unreachable support service is a separate condition, and alerts wait until it is back.
    with suppress(PeerAway):
        return support.get(GET_SETUP, _SUPPORT_TIMEOUT_S).alert_recipients == []
    return last_known
