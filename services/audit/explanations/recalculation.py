"""Calculates a credit again from the history. The result may be more current than the credit's last revision,
because a change that leaves the amount as it is causes no event."""

from __future__ import annotations

from datetime import date

from msgspec import to_builtins
from msgspec.structs import replace

from garant.events import Credit
from garant.money import Amount
from garant.time import parse_instant
from services.sla.projections.engine.credits import update_credits
from services.sla.projections.engine.verdicts import judge_month
from services.sla.projections.measures import credit_keys
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_copies import copy_credits
from services.sla.projections.measures.credit_keys import CreditKey
from services.sla.projections.measures.periods import ends_period
from services.sla.projections.measures.sorted_dict import set_by_key
from services.sla.projections.measures.subscriptions import GrantedCredit
from shared.calendar import day_start
from shared.terms.credit_periods import credit_day, period_dates, read_period

_ALWAYS_REVISED = GrantedCredit(0, Amount(-1))
"""A placeholder with an impossible total, which forces the projection to emit a revision, even one of 0."""


def recalculate(view: SubscriptionView, credit: str) -> Credit | None:
    """Recalculates the credit with this id. Returns None if the history leads to no such credit. Only the
    total and the calculation of the result are meaningful."""
    if (key := key_of(view, credit)) is None:
        return None
    subscription, dates = copy_credits(view.subscription), period_dates(key.period)
    granted = credit_keys.granted_like(subscription, key)
    claim_until = granted.get(key.entry, _ALWAYS_REVISED).claim_until
    set_by_key(granted, key.entry, replace(_ALWAYS_REVISED, claim_until=claim_until))
    since = key.at if dates is None else day_start(dates[0], view.zone)
    for event in update_credits(replace(view, subscription=subscription), since, subscription.evaluated_at):
        if isinstance(event, Credit) and event.credit == credit:
            return replace(event, calculation=to_builtins(event.calculation))
    return None


def judge_period(view: SubscriptionView, period: str) -> tuple[str | None, date | None]:
    """Returns a closed period's worst target, and the date from which its claim deadline is counted. The
    target is None unless the terms say `targets: worst`, and the date unless they say `from: outage`."""
    for month in view.subscription.months:
        if view.period(month).name == period and ends_period(view, month):
            target, _, shortfall = judge_month(view, month, view.subscription.evaluated_at)
            return target, shortfall.claim_from if shortfall else None
    return None, None


def key_of(view: SubscriptionView, credit: str) -> CreditKey | None:
    """Returns the key of the credit with this id, or None if the subscription cannot have such a credit."""
    cause, _, name = credit.removeprefix(f"{view.subscription.subscription}/").partition("/")
    if cause == "response":
        ticket = (view.subscription.late_tickets or {}).get(name)
        return credit_keys.response_key(name, ticket.due_at) if ticket else None
    if (period := read_period(name)) is not None:
        return credit_keys.uptime_key(view, period)
    return credit_keys.outage_key(parse_instant(name)) if credit_day(name, view.zone) else None
