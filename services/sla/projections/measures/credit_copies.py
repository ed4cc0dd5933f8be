"""Copies a subscription's history, so that its credits can be recomputed under other assumptions."""

from __future__ import annotations

from copy import copy

from msgspec.structs import replace

from services.sla.projections.measures.subscriptions import SubscriptionHistory


def copy_credits(subscription: SubscriptionHistory) -> SubscriptionHistory:
    """A copy whose months and credits can be updated without changing the original."""
    return replace(
        subscription,
        months={month: copy(closed) for month, closed in subscription.months.items()},
        uptime_credits=dict(subscription.uptime_credits),
        outage_credits=dict(subscription.outage_credits),
        quarter_credits=dict(subscription.quarter_credits or {}),
        year_credits=dict(subscription.year_credits or {}),
        response_credits=dict(subscription.response_credits or {}),
    )
