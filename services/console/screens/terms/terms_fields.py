"""Converts the terms to form fields, and back. An invalid value gets an error beside its field.

The form shows either the base terms or one plan, and uses the same field names for both. Each part that is
not shown is kept in a single hidden field, so that 100 plans stay within a form's limit on fields.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any

import msgspec

from garant.client import RequestRefused
from garant.terms import BUILT_IN, Plan, Terms
from services.console.screens.terms.field_values import NAME, read_field, write_field
from services.console.screens.terms.followed_fields import FOLLOWABLE, Followed, find_followed, follow_base
from services.console.screens.terms.section_fields import SECTIONS, read_section, write_section
from services.console.screens.terms.word_fields import read_words, write_words
from shared.pages.forms import Form
from shared.terms.fields.descriptions import WORD_KEYS
from shared.terms.fields.lookup import field_at

PLANS_MOST = field_at("plans").max_length
_HIDDEN = re.compile(r"base|follows|open_plan|own_account|own_plan|plan-\d+|.*_exact")


def write_fields(
    terms: dict[str, Any], plan: str | None = None, followed: Followed | None = None, spare: Terms = BUILT_IN
) -> dict[str, str]:
    """Fills the form with the base terms, or with `plan`. `terms` is JSON as the API sends it. An unused
    section is prefilled from the base or else from `spare`, in case the person adds that section."""
    base = {name: terms.get(name, {}) for name in SECTIONS}
    plans, spare_sections = terms.get("plans", {}), msgspec.to_builtins(spare)
    shown = base if plan is None else plans[plan]
    fields = {f"plan-{number}": json.dumps(one) for number, one in enumerate(plans.items(), 1)}
    followed = find_followed(terms) | (followed or {})
    fields["follows"] = json.dumps(followed)
    if plan is not None:
        fields |= {
            f"follows-{one.name}": "on"
            for key, one in FOLLOWABLE.items()
            if key in followed[plan] and base["support"]
        }
        fields |= {"base": json.dumps(base), "open_plan": str(list(plans).index(plan) + 1)}
        fields |= write_field("plan_name", NAME, plan)
    for name in WORD_KEYS:
        fields |= write_words(terms.get(name), name)
    for name in SECTIONS:
        fields[f"has-{name}"] = "base" if name not in shown else "none" if shown[name] is None else "own"
        candidates = (shown.get(name), base[name], spare_sections.get(name, {}))
        fields |= write_section(name, next(one for one in candidates if one is not None))
    return fields


def read_terms(form: Form, zone: str) -> dict[str, Any]:
    """Reads the terms from the form. The result is meaningless if the form has errors. Raises RequestRefused
    if a hidden field is damaged."""
    plans, open_plan = read_plans(form.values), find_open_plan(form.values)
    typed = _read_sections(form, is_plan=open_plan is not None)
    terms: dict[str, Any] = {"zone": zone, **typed, "plans": plans}
    if open_plan is not None:
        name = read_field(form, "plan_name", NAME)
        if name != open_plan and name in plans:
            form.refuse("plan_name", "plan_exists")
        renamed = dict((name, typed) if one == open_plan else (one, plans[one]) for one in plans)
        terms = {"zone": zone, **read_base(form.values), "plans": renamed}
    terms |= read_words(form)
    if not form.errors:
        follow_base(terms, read_followed(form.values, terms))
    return terms


def read_followed(fields: Mapping[str, str], terms: dict[str, Any]) -> Followed:
    """Returns the support fields that each plan inherits from the base. Plans without their own support
    section are left out. `terms` must have been read from `fields`."""
    followed: Followed = _decode(fields.get("follows", "{}"), Followed)
    if (plan := name_open_plan(fields, terms)) is not None:
        followed[plan] = [key for key, one in FOLLOWABLE.items() if one.follows_base(fields)]
    return {name: keys for name, keys in followed.items() if terms["plans"].get(name, {}).get("support")}


def read_base(fields: Mapping[str, str]) -> dict[str, Any]:
    """Returns the base terms' sections while the form shows a plan. A hidden field carries them."""
    return dict(msgspec.to_builtins(_decode(fields.get("base", ""), Plan)))


def read_plans(fields: Mapping[str, str]) -> dict[str, dict[str, Any]]:
    """Returns each plan's sections from the hidden fields, without the current edits to the shown plan."""
    names = (f"plan-{number}" for number in range(1, PLANS_MOST + 1))
    plans = (_decode(fields[name], tuple[str, Plan]) for name in names if name in fields)
    return {name: msgspec.to_builtins(plan) for name, plan in plans}


def find_open_plan(fields: Mapping[str, str]) -> str | None:
    """Returns the name that the form's plan had when it was opened, or None if the form shows the base."""
    if "open_plan" not in fields:
        return None
    return str(_decode(fields.get(f"plan-{fields['open_plan']}", ""), tuple[str, Plan])[0])


def name_open_plan(fields: Mapping[str, str], terms: dict[str, Any]) -> str | None:
    """Returns the current name of the plan in the form, which may just have been renamed. Returns None if the
    form shows the base. `terms` must have been read from `fields`."""
    if (plan := find_open_plan(fields)) is None:
        return None
    return str(list(terms["plans"])[list(read_plans(fields)).index(plan)])


def list_hidden_fields(fields: Mapping[str, str]) -> dict[str, str]:
    """Returns the fields that the form must carry unseen. On a plan's form, these include the clauses."""
    words = WORD_KEYS if "open_plan" in fields else ()
    return {name: text for name, text in fields.items() if _HIDDEN.fullmatch(name) or name.startswith(words)}


def _read_sections(form: Form, *, is_plan: bool) -> dict[str, Any]:
    sections: dict[str, Any] = {}
    for name in SECTIONS:
        use = form.values.get(f"has-{name}", "own")
        if use == "none" and name != "credits":
            sections[name] = None
        elif use != "base" or not is_plan:
            sections[name] = read_section(form, name)
    return sections


def _decode(hidden: str, kind: Any) -> Any:
    try:
        return msgspec.json.decode(hidden, type=kind)
    except msgspec.DecodeError as error:
        raise RequestRefused(f"The form is damaged ({error}). Open it again.") from None
