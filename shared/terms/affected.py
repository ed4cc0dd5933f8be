"""Decides which subscriptions new terms affect. The preview and the emails share this rule."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date, timedelta
from functools import lru_cache

from garant.choices import LANGUAGES
from garant.terms import Terms
from shared.terms.plans import ByDate
from shared.terms.wording.changes import compare_sections
from shared.terms.wording.describe import describe_terms


def pair_plans(
    plans: Mapping[date, str | None], first: date, end: date, new: Terms, before: Terms
) -> list[tuple[str | None, str | None]]:
    """Returns the pairs (plan in `new`, plan in `before`) to compare, to see what changes for a subscription.
    There is a pair for each plan that it has from `first` until `end` (exclusive). `plans` maps each plan's
    first day to its name. None stands for the base terms."""
    days = sorted(plans)
    history, pairs = ByDate(days, [plans[day] for day in days]), []
    for day in (one for one in (first, *days) if first <= one < end):
        plan = plan_before = history.on(day)
        # a new plan is compared with the customer's last one
        if plan in new.plans and plan not in before.plans:
            moved_on = max((one for one in days if one <= day), default=day)
            plan_before = history.on(moved_on - timedelta(days=1))
        pairs.append((plan if plan in new.plans else None, plan_before))
    return list(dict.fromkeys(pairs))


@lru_cache(maxsize=256)
def changes_words(new: Terms, before: Terms, plan: str | None, plan_before: str | None, since: date) -> bool:
    """Whether the email about the `new` terms would list a change for `plan`, in any language."""
    return any(
        compare_sections(
            describe_terms(before, one, plan_before, since), describe_terms(new, one, plan, since), ""
        )
        for one in LANGUAGES
    )
