"""Explains a credit that the minimum or a cap has always kept at 0. No event tells of such a credit."""

from __future__ import annotations

import time
from contextlib import suppress

from garant.errors import OperatorError
from garant.money import format_amount
from services.sla.audit.explain.calculation import describe_limit
from services.sla.audit.explain.fee_and_cap import derive_cap
from services.sla.audit.present_history import open_histories
from services.sla.audit.recalculation import recalculate
from services.sla.projections.measures.availability import SubscriptionView
from shared.settings import KafkaSettings


def find_ungranted(settings: KafkaSettings, name: str) -> str | None:
    """Why the credit with this id is 0; None where nothing earned it, or the history cannot be read."""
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
    """The same for a credit of this subscription."""
    credit = recalculate(view, name)
    if credit is None or credit.total or not (limit := describe_limit(credit)):
        return None
    cap = derive_cap(view, credit)
    earlier = (f"  {one.credit}: {format_amount(one.total)}" for one in (cap.used_by if cap else ()))
    return "\n".join([f"Credit {name} is 0, so it was never granted. {limit}", *earlier])
