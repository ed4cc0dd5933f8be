"""Finds the times in which a subscription's targets were unmeasured, according to the present history."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date

from garant.errors import OperatorError
from services.audit.replay.present_history import open_histories
from services.sla.projections.measures.availability import SubscriptionView, target_periods
from services.sla.projections.measures.failed_requests import apply_counts, counts_between
from services.sla.projections.measures.timeline import TimelineSpan, TimelineState, spans_between
from shared.calendar import day_start
from shared.imports.outages.spans import ObservedSpan
from shared.settings import KafkaSettings


def find_gaps(
    kafka: KafkaSettings, account: str, subscription: str, dates: tuple[date, date], now: int
) -> Iterator[list[ObservedSpan]]:
    """Yields one list: the unmeasured spans between the two local `dates`, the longest first. Unlike the
    replica, it counts a correction that the journal has not recorded yet. Run it with `run_tasks`.
    Raises OperatorError if the journal cannot be read or lacks the subscription."""
    with open_histories(kafka) as histories:
        history = histories.read(histories.partition_of(account), now)[0].history
    if subscription not in history.subscriptions:
        raise OperatorError(f"The journal has no subscription {subscription}; run `garant verify`.")
    view = SubscriptionView(history.subscriptions[subscription], history.targets, history.terms)
    first, last = (day_start(day, view.zone) for day in dates)
    gaps = [
        ObservedSpan(target, begins, ends, "unmeasured")
        for start, end, targets in target_periods(
            view, max(first, view.window_start), min(last, view.window_end)
        )
        for target in targets
        for begins, ends, state in _states(view, target, start, end)
        if state not in (TimelineState.UP, TimelineState.DOWN, TimelineState.FAILING)
    ]
    yield sorted(gaps, key=lambda gap: gap.starts_at - gap.ends_at)


def _states(view: SubscriptionView, target: str, start: int, end: int) -> list[TimelineSpan]:
    """Returns the target's states from `start` to `end`. Time with request counts is taken as measured."""
    timeline = view.timeline(target)
    counts = counts_between(timeline, start, end, view.zone, view.terms_of)
    return apply_counts([spans_between(timeline, start, end, view.bridge_ms)], [counts], [])[0]
