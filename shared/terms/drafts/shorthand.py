"""Shorthand in draft terms. A plan's field can say `base` to copy the value of the base terms. A quota that
has `per_hour` can leave out `chf_per_hour`.

Published terms are always complete. The functions here take terms in their JSON form.
"""

from __future__ import annotations

from itertools import islice
from typing import Any

from garant.terms import BUILT_IN_QUOTA, Plan
from shared.terms.drafts.findings import Finding
from shared.terms.fields.lookup import TermsField, field_at, fields_of
from shared.user_input.unknown_keys import KeyPath

BASE = "base"
PRICE_KEYS = ("chf_per_hour", "price_per_hour")
"""The two names that a terms file may use for the quota's fee per hour."""
_UNUSED_PRICE = str(BUILT_IN_QUOTA.chf_per_hour)
"""A placeholder for `chf_per_hour`, which the event requires even if `per_hour` replaces it."""
_FOLLOWED = {"week": ("zone", "business_day_minutes"), "holidays": ()}
"""The `support` fields to shorten to `base`. A listed field like `zone` is shortened only if its key is."""
FOLLOWABLE_KEYS = [one for key, others in _FOLLOWED.items() for one in (key, *others)]


def expand_shorthand(terms: Any) -> tuple[Any, list[Finding]]:
    """Returns a copy of `terms` with the shorthand expanded, and a finding wherever a plan says `base` but
    there is no value to copy. Malformed values are left in place for later validation to refuse."""
    if not isinstance(terms, dict):
        return terms, []
    found: list[Finding] = []
    if isinstance(plans := terms.get("plans"), dict):
        resolved = {
            name: _with_price(_resolve(plan, terms, fields_of(Plan), ("plans", name), found))
            for name, plan in islice(plans.items(), field_at("plans").max_length)
        }
        terms = terms | {"plans": plans | resolved}
    return _with_price(terms), found


def _resolve(own: Any, base: Any, fields: dict[str, TermsField], at: KeyPath, found: list[Finding]) -> Any:
    if not isinstance(own, dict):
        return own
    resolved = dict(own)
    for key, value in own.items():
        names = PRICE_KEYS if key in PRICE_KEYS else (key,)
        if (field := fields.get(names[0])) is None:
            continue
        in_base = [base[name] for name in names if isinstance(base, dict) and name in base]
        if not isinstance(value, str) or value.lower() != BASE:
            inner = in_base[0] if in_base else {} if key == "credits" else None
            resolved[key] = _resolve(value, inner, field.parts, (*at, key), found)
        elif in_base and fields is not fields_of(Plan):
            resolved[key] = in_base[0]
        elif isinstance(base, dict) and not field.is_required:
            del resolved[key]  # the base has the default, and a section that is left out is the base's
        else:
            found.append(Finding("not_in_base", (*at, key), {}, str(at[1])))
    return resolved


def _with_price(sections: Any) -> Any:
    match sections:
        case {"quota": {"per_hour": dict(prices)} as quota} if prices and quota.keys().isdisjoint(PRICE_KEYS):
            return {**sections, "quota": {**quota, "chf_per_hour": _UNUSED_PRICE}}
    return sections


def list_followed(support: dict[str, Any], base: dict[str, Any]) -> list[str]:
    """Returns the keys of a plan's `support` that match the base terms and can be written as `base`."""
    groups = ((key, *others) for key, others in _FOLLOWED.items() if support[key] == base[key])
    return [key for keys in groups for key in keys if support.get(key) == base.get(key)]


def use_shorthand(terms: dict[str, Any]) -> None:
    """Rewrites complete `terms` with shorthand, in place. Editing the base's hours or holidays then also
    changes every plan that had the same values."""
    plans, base = terms.get("plans", {}).values(), terms["support"]
    for support in filter(None, (plan.get("support") for plan in plans if base)):
        support.update(dict.fromkeys(list_followed(support, base), BASE))
    for quota in filter(None, (one.get("quota") for one in (terms, *plans))):
        if quota.get("per_hour") and quota["chf_per_hour"] == _UNUSED_PRICE:
            del quota["chf_per_hour"]
