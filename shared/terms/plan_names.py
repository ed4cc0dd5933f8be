"""Asks billing which plans a subscription can be given, and what they promise."""

from __future__ import annotations

from garant.client import ServiceClient
from garant.client.billing.subscriptions import GET_UPTIME_PROMISE, LIST_PLANS
from shared.terms.plans import is_own_plan


def fetch_plans(billing: ServiceClient) -> list[str]:
    """Returns the plan names in the current and future terms. Raises RequestRefused and TokenMissing."""
    return [one.plan for one in billing.call(LIST_PLANS)]


def sells_plans(billing: ServiceClient) -> bool:
    """Whether the terms have a plan that was not negotiated with one customer. Raises like `fetch_plans`."""
    return not all(map(is_own_plan, fetch_plans(billing)))


def promises_uptime(billing: ServiceClient, plan: str | None, day: str) -> bool:
    """Whether `plan` promises uptime on `day`. A `plan` of None means the base terms. Raises like
    `fetch_plans`."""
    return billing.call(GET_UPTIME_PROMISE, plan=plan, on=day).promised_percent is not None
