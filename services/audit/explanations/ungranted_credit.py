"""Explains a credit that was never published because the minimum, a cap or an exclusion kept it at 0."""

from __future__ import annotations

import time
from contextlib import suppress

from msgspec.structs import replace

from garant.errors import OperatorError
from garant.money import format_amount
from garant.time import parse_instant
from services.audit.explanations.fee_and_cap import derive_cap
from services.audit.explanations.recalculation import recalculate
from services.audit.figures.excluded_downtime import find_excluded
from services.audit.figures.format_values import describe_excluded
from services.audit.replay.present_history import open_histories
from services.sla.projections.measures.availability import SubscriptionView
from shared.calendar import day_start
from shared.figures.credit_calculation import describe_limit
from shared.settings import KafkaSettings
from shared.terms.credit_periods import period_dates


def find_ungranted(settings: KafkaSettings, name: str) -> str | None:
    """Returns why the credit `name` is 0, or None if nothing earned it or the history cannot be read."""
    with suppress(OperatorError), open_histories(settings) as histories:
        for partition, subscription in histories.owners_of(name):
            history = histories.read(partition, time.time_ns() // 1_000_000)[0].history
            own = history.subscriptions.get(subscription)
            if own and (
                why := describe_ungranted(SubscriptionView(own, history.targets, history.terms), name)
            ):
                return why
    return None


def describe_ungranted(view: SubscriptionView, name: str) -> str | None:
    """Returns why the subscription's credit `name` is 0, or None if no limit or exclusion keeps it at 0."""
    credit = recalculate(view, name)
    if credit is None or credit.total:
        return None
    if not (why := "\n".join(filter(None, [*_describe_exclusions(view, name), describe_limit(credit)]))):
        return None
    cap = derive_cap(view, credit)
    earlier = (f"  {one.credit}: {format_amount(one.total)}" for one in (cap.used_by if cap else ()))
    return "\n".join([f"Credit {name} is 0, so it was never granted. {why}", *earlier])


def _describe_exclusions(view: SubscriptionView, name: str) -> list[str]:
    measured = {target: replace(one, exclusions={}) for target, one in view.targets.items()}
    credit = recalculate(SubscriptionView(view.subscription, measured, view.terms), name)
    if credit is None or not credit.total or credit.cause == "response":
        return []
    span = [day_start(day, view.zone) for day in period_dates(credit.period) or ()]
    span = span or [parse_instant(credit.period), parse_instant(credit.calculation["ends_at"])]
    lines = (f"  {line}" for one in find_excluded(view, *span) for line in describe_excluded(one, view.zone))
    return [f"Without exclusions it would be {credit.currency} {format_amount(credit.total)}.", *lines]
