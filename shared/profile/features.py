"""Decides which features the screens show. A feature is in use if the terms or the setup need it, or if it
has data. An unused feature is only hidden, and still works."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from garant.terms import Terms

Feature = Literal[
    "uptime",
    "claims",
    "tickets",
    "quotas",
    "on_premises",
    "plans",
    "invoicing",
    "invoices",
    "connector",
    "batches",
]
"""A feature that screens can hide. `invoicing`: Garant currently issues the invoices. `invoices`: invoices
exist or will exist. `connector`: another billing system reports its deductions itself."""


def list_features(terms: Iterable[Terms], **reasons: object) -> list[str]:
    """Returns the features that the `terms` or their plans need. A keyword like `claims=True` adds one."""
    found = [*reasons.items()]
    for plan in (plan for one in terms for plan in one.of_all_plans()):
        found += [("uptime", plan.uptime), ("claims", plan.credits.claim), ("quotas", plan.quota)]
        found += [("tickets", plan.support or plan.quota), ("plans", plan.plans)]
        if support := plan.support:
            tables = filter(None, (support.first_response, support.resolution, support.out_of_hours))
            found += [("on_premises", one.on_premises != one.cloud) for one in tables]
    return sorted({feature for feature, reason in found if reason})
