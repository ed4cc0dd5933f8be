"""The rule for what screens show: a feature is in use if the terms or the setup call for it, or if it has
data. A feature that is not in use is only left out of sight, and works all the same."""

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
"""`invoicing` means that Garant issues the invoices now, and `invoices` that there are or will be any.
With a `connector`, another billing system reports its deductions itself."""


def list_features(terms: Iterable[Terms], **reasons: object) -> list[str]:
    """Returns the features that a plan of the `terms` calls for, and those with a true value in `reasons`."""
    found = [*reasons.items()]
    for plan in (plan for one in terms for plan in one.of_all_plans()):
        found += [("uptime", plan.uptime), ("claims", plan.credits.claim), ("quotas", plan.quota)]
        found += [("tickets", plan.support or plan.quota), ("plans", plan.plans)]
        if support := plan.support:
            tables = filter(None, (support.first_response, support.resolution, support.out_of_hours))
            found += [("on_premises", one.on_premises != one.cloud) for one in tables]
    return sorted({feature for feature, reason in found if reason})
