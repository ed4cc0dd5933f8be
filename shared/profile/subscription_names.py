"""What customers call their subscriptions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping


def name_subscriptions(
    plans: Mapping[str, str | None], product: str, products: Mapping[str, str] | None = None
) -> dict[str, str]:
    """Builds a display name such as "Longhorn Pro" for each subscription in `plans` (plan names by id).

    The id is appended to duplicate names, and is used alone if there is neither a product nor a plan.
    `products` has the product names of individual subscriptions, which override the vendor's `product`.
    """
    names = {}
    for id, plan in plans.items():
        own = (products or {}).get(id)
        # A short name such as "API" occurs in "Capital" by chance, so it must match a whole word of the plan.
        is_in_plan = (f" {own} " if own else product).casefold() in f" {plan} ".casefold()
        names[id] = plan if plan and is_in_plan else f"{own or product} {plan or ''}".strip()
    uses = Counter(names.values())
    return {id: f"{name} ({id})" if name and uses[name] > 1 else name or id for id, name in names.items()}
