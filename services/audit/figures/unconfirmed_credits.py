"""Finds the credits that depend on unconfirmed downtime, by recomputing them as if that time had been up."""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from garant.events import DowntimeCorrected
from garant.time import Instant
from services.audit.figures.reported_spans import ReportedSpan, leave_out_corrected
from services.sla.projections.engine.credits import update_credits
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_copies import copy_credits
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.measures.timeline import NEVER, Timeline, add_correction
from shared.requests.status.locations import CreditTotal


def rest_on_monitors(
    histories: Mapping[int, History], spans: Sequence[ReportedSpan], credits: Sequence[CreditTotal]
) -> Iterator[bool]:
    """Yields for each credit whether its total might be smaller without the unconfirmed downtime in `spans`.

    Corrections are taken only from `histories`. When a correction removes an outage, billing keeps the old,
    higher total until the revised credit arrives. The result for that old total is still True.
    """
    reported = {span.target: span.starts_at for span in reversed(spans)}  # each target's earliest start
    shared: dict[object, tuple[Mapping[str, Timeline], dict[Any, Any]]] = {}
    for credit in credits:
        history = histories.get(credit.partition) or History()
        subscription = history.subscriptions.get(credit.subscription)
        if subscription is not None and reported.keys().isdisjoint(all_targets(subscription)):
            yield False
        elif subscription is None or history.position < credit.offset:
            yield True  # billing asks again, and the replica will have caught up
        else:
            view = SubscriptionView(copy_credits(subscription), history.targets, history.terms)
            group = credit.partition, frozenset(all_targets(subscription)), view.own_exclusions
            if group not in shared:
                own = (span for span in spans if span.target in group[1])
                doubtful = leave_out_corrected(own, view.timeline, credit.subscription)
                shared[group] = assume_up(history, list(doubtful)), {}
            view = replace(view, targets=shared[group][0], cache=shared[group][1])
            since = min(reported[one] for one in all_targets(subscription) if one in reported)
            update_credits(view, since, subscription.evaluated_at)
            earned = {
                f"{credit.subscription}/{key.cause}/{key.name}": granted.total
                for key, granted in granted_credits(view)
            }
            yield credit.total > earned.get(credit.credit, 0)


def assume_up(history: History, spans: Sequence[ReportedSpan]) -> Mapping[str, Timeline]:
    """Returns the targets' timelines as if `spans` had been up. Each span is added as the oldest possible
    imported correction, so that every other correction and all request counts overrule it."""
    changed: dict[str, Timeline] = {}
    for target, start, end, _ in spans:
        if target not in changed:
            line = history.targets.get(target) or Timeline()
            changed[target] = replace(line, corrections=list(line.corrections))
        up = DowntimeCorrected(target, Instant(start), Instant(end), "up", "", "", Instant(-NEVER), True)
        add_correction(changed[target], up)
    return ChainMap(changed, history.targets)  # type: ignore[arg-type]  # nothing is written
