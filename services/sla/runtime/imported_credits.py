"""Finds the credits that rest on imported history, which the vendor may have paid before it used Garant.

Billing learns of them from a Kafka header, because replaying an old journal must give the same events byte
for byte. The header arrives with the credit, so billing can hold the credit without asking any service.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from datetime import date
from functools import cache
from typing import Any

import structlog
from msgspec.structs import replace

from garant.events import Credit, EmittedEvent, MonthClosed
from garant.time import parse_instant
from services.sla.projections.engine.credits import update_credits
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_copies import copy_credits
from services.sla.projections.measures.credit_keys import CreditKey, granted_like, outage_key, uptime_key
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.measures.timeline import NEVER, Timeline
from shared.calendar import day_start
from shared.terms.credit_periods import read_period

log = structlog.get_logger()


def find_imported(history: History, emitted: Iterable[EmittedEvent]) -> Iterator[Credit | MonthClosed]:
    """Yields the events among `emitted` whose credit would be smaller if the imported downtime had been up.

    A restated period counts too. An import can fill the gaps for which billing held the period's credit, and
    leave the credit's amount as it is.
    """
    by_subscription = defaultdict[str, list[Credit | MonthClosed]](list)
    for event in emitted:
        if (isinstance(event, Credit) and event.cause != "response" and event.total > 0) or (
            isinstance(event, MonthClosed) and event.revision > 1 and (event.longer or event).met is False
        ):
            by_subscription[event.subscription].append(event)
    if not by_subscription:
        return
    cleared: dict[str, Timeline] = {}
    results: dict[Any, Any] = {}

    @cache
    def imported_until(target: str) -> int:
        """Returns when the target's imported downtime ended (ms), and puts its timeline without that downtime
        into `cleared`."""
        cleared[target] = line = history.targets.get(target) or Timeline()
        ends = [one.ends_at for one in line.corrections if one.imported and one.state == "down"]
        if ends:
            ups = [replace(one, state="up") if one.imported else one for one in line.corrections]
            cleared[target] = replace(line, corrections=ups)
        return max(ends, default=-NEVER)

    for name, events in by_subscription.items():
        subscription = history.subscriptions[name]
        until = max(map(imported_until, all_targets(subscription)), default=-NEVER)
        if until == -NEVER:
            continue
        view = SubscriptionView(subscription, cleared, history.terms, results)
        try:
            yield from _rest_on_imports(view, events, until)
        except Exception:  # every replay would fail here again, and stop all credits of the partition
            log.exception("sla.imported.unchecked", subscription=name)
            yield from events


def _rest_on_imports(
    view: SubscriptionView, events: list[Credit | MonthClosed], until: int
) -> list[Credit | MonthClosed]:
    """Recomputes one subscription's credits on the timelines of `view`, which lack the imported downtime, and
    returns the `events` whose credit shrinks. That downtime ended at `until` (ms)."""
    view = replace(view, subscription=copy_credits(view.subscription))

    def total(key: CreditKey) -> int:
        granted = granted_like(view.subscription, key).get(key.entry)
        return granted.total if granted else 0

    located = [(event, *_locate(view, event)) for event in events]
    if (since := min(start for _, _, start in located)) >= until:
        return []
    before = [event.total if isinstance(event, Credit) else total(key) for event, key, _ in located]
    update_credits(view, since, view.subscription.evaluated_at)
    return [event for (event, key, _), was in zip(located, before, strict=True) if total(key) < was]


def _locate(view: SubscriptionView, event: Credit | MonthClosed) -> tuple[CreditKey, int]:
    """Returns the key of the event's credit, and when its period or outage began (ms)."""
    if isinstance(event, MonthClosed):
        period = view.period(date.fromisoformat(f"{event.month}-01"))
    elif (named := read_period(event.period)) is None:
        return outage_key(start := parse_instant(event.period)), start
    else:
        period = named
    return uptime_key(view, period), day_start(period.first, view.zone)
