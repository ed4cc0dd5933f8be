"""Turns subscriptions into the answers of the HTTP API."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Any

from msgspec import structs

from garant.client.billing.subscriptions import (
    ComingChange,
    PromiseResponse,
    SubscriptionResponse,
    SubscriptionSummary,
)
from garant.money import format_amount
from garant.terms import Terms
from services.billing.subscriptions.plans import terms_on
from services.billing.subscriptions.state import Subscription
from shared.terms.versions import TermsVersions


def describe_subscription(
    subscription: Subscription, today: date, versions: TermsVersions | None = None, product: str = ""
) -> SubscriptionResponse:
    """Describes the subscription as it is `today`, or on its first day if it has not started yet."""
    day = max(today, subscription.started.starts_on)
    later = sorted({one.effective_on for one in subscription.changes if one.effective_on > day})
    fields = structs.asdict(subscription.started)
    del fields["plan"]
    optional = {
        "product": product,
        "predecessor": fields.pop("predecessor"),
        "successor": subscription.successor,
    }
    fields |= {name: value for name, value in optional.items() if value}
    if versions is not None:
        fields |= _describe_plan(subscription, day, versions)
    return SubscriptionResponse(
        **fields | _state_on(subscription, day),
        ends_on=subscription.ends_on,
        coming=[ComingChange(effective_on=one, **_state_on(subscription, one)) for one in later],
    )


def summarize_subscription(subscription: Subscription, today: date) -> SubscriptionSummary:
    started = subscription.started
    day = max(today, started.starts_on)
    return SubscriptionSummary(
        account=started.account,
        plan=subscription.plan_on(day),
        price=format_amount(subscription.price_on(day)),
        currency=started.currency,
        term=started.term,
        starts_on=started.starts_on,
        ends_on=subscription.ends_on,
    )


def describe_promise(terms: Terms) -> PromiseResponse:
    return PromiseResponse(
        promised_percent=None if terms.uptime is None else str(terms.uptime.target_percent)
    )


def _describe_plan(subscription: Subscription, day: date, versions: TermsVersions) -> dict[str, Any]:
    """Returns the response's fields for the plan and the uptime promise. A subscription that has ended is
    described by the terms of its last day, because later terms may drop its plan."""
    if subscription.ends_on is not None and subscription.ends_on <= day:
        day = max(subscription.ends_on - timedelta(days=1), subscription.started.starts_on)
    plan, version = subscription.plan_on(day), terms_on(subscription, day, versions)
    promise = describe_promise(version.terms).model_dump()
    if subscription.has_plans or versions.on(day).terms.plans:
        return {"plan": plan, "plan_unknown": plan != version.plan, **promise}
    return promise if version.terms.uptime is None else {}


def _state_on(subscription: Subscription, day: date) -> dict[str, Any]:
    return {
        "deployment": subscription.deployment_on(day),
        "targets": list(subscription.targets_on(day)),
        "price": format_amount(subscription.price_on(day)),
    } | ({"plan": subscription.plan_on(day)} if subscription.has_plans else {})
