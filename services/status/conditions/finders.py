"""Finds those conditions of the status service that no metric shows."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from sqlalchemy import Engine, select

from garant.client.conditions import ConditionCase
from garant.client.support.setup import GET_SETUP
from garant.time import MINUTE, SECOND
from services.status.history.projection import ProjectionState
from services.status.tables import webhooks
from services.status.targets.latest_results import LatestResults
from shared.calendar import local_date
from shared.conditions.declarations import Finding
from shared.database import read_transaction
from shared.terms.holidays import find_last_holiday, need_more_holidays
from shared.web.support_client import SupportAway, SupportClient

_RESULTS_LATE_MS = 2 * MINUTE
_SUPPORT_TIMEOUT_S = 2.0


def find_in_events(state: ProjectionState, results: LatestResults, now: int) -> Iterator[Finding]:
    """What the terms and the probe results show. It must run in the projection's thread."""
    intervals = [one.event.interval_s for one in state.configured.values()]
    if interval_s := min([*intervals, *(one.interval_s for one in state.declared.values())], default=0):
        latest = max(results.locations.values(), default=results.read_from)
        if now - latest > interval_s * SECOND + _RESULTS_LATE_MS:
            yield "no_probe_results", ConditionCase()
    today = local_date(now, state.terms.zone)
    current, *later = state.terms.since(today)
    coming = [(one.effective_on, one.terms) for one in later]
    for plan in (None, *current.terms.plans):
        if (last := find_last_holiday(current.terms, plan)) and need_more_holidays(last, plan, coming, today):
            yield "holidays_ending", ConditionCase(value=last.year, stage=int(today.year > last.year))


def would_nobody_be_told(engine: Engine, support: SupportClient) -> bool:
    """Whether neither a chat nor an email would get an alert. Raises DBAPIError."""
    c = webhooks.c
    with read_transaction(engine) as connection:
        if any(connection.scalars(select(c.alerts).where(c.format != "json", c.stopped.is_(None)))):
            return False
    with suppress(SupportAway):  # that is a condition of its own, and alerts wait for it
        return support.get(GET_SETUP, _SUPPORT_TIMEOUT_S).alert_recipients == []
    return False
