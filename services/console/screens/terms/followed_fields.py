"""Tracks which support fields, such as the holidays, each plan follows (inherits) from the base terms.

Published terms have only values, so a plan starts out following wherever it equals the base. From then on,
the form's hidden field `follows` has the keys that each plan follows.
"""

from __future__ import annotations

from typing import Any

from services.console.screens.terms.controls import CONTROLS
from shared.terms.drafts.shorthand import FOLLOWABLE_KEYS, list_followed

FOLLOWABLE = {key: CONTROLS["support"].parts[key] for key in FOLLOWABLE_KEYS}

Followed = dict[str, list[str]]
"""The keys of the fields that each plan inherits from the base terms, by plan."""


def find_followed(terms: dict[str, Any]) -> Followed:
    """Returns, for each plan, the support fields that have the same value as in the base terms. A plan
    without its own support section matches the base in every field."""
    base = terms.get("support") or {}
    supports = {name: plan.get("support") or base for name, plan in terms.get("plans", {}).items()}
    return {name: list_followed(own, base) if base else [] for name, own in supports.items()}


def follow_base(terms: dict[str, Any], followed: Followed) -> None:
    """Copies the followed fields from the base into the plans. If the base no longer promises support, the
    plans keep the values that they had."""
    for name, plan in terms["plans"].items():
        if terms.get("support") and plan.get("support"):
            plan["support"] |= {key: terms["support"].get(key) for key in followed.get(name, ())}
