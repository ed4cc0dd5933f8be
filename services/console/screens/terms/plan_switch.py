"""Switches the terms form between the base terms and a plan, and adds and removes plans."""

from __future__ import annotations

from typing import Any

from services.console.screens.terms.field_values import NAME, read_field
from services.console.screens.terms.terms_fields import (
    PLANS_MOST,
    find_open_plan,
    read_base,
    read_followed,
    read_plans,
    read_terms,
    write_fields,
)
from shared.pages.forms import Form
from shared.terms.fields.descriptions import WORD_KEYS
from shared.user_input.words import fold_text

_OF_ALL_PARTS = ("form", "sent", "key", "effective_on", "major", "zone", "built_in_applied", *WORD_KEYS)
_OF_OWN_TERMS = ("own_account", "own_plan")
_OF_COMPARISON = ("compare_from", "compare_to")


def wants_other_part(form: Form) -> bool:
    """Whether the person asked to open the base terms, or to open, add or remove a plan."""
    then = form.values.get("then", "")
    has_name = bool(form.values.get("new_plan", "").strip())
    return has_name or then in ("base", "add_plan", "remove_plan") or then.startswith("open-")


def go_to_other_part(form: Form) -> None:
    """Opens the base terms or a plan, or adds or removes a plan. While the form has errors, the person can
    remove the open plan but cannot switch to another part."""
    then, plan = form.values.get("then", ""), None
    if then == "remove_plan" and (removed := find_open_plan(form.values)) is not None:
        kept = {name: one for name, one in read_plans(form.values).items() if name != removed}
        form.values = {name: value for name, value in form.values.items() if name != "open_plan"}
        show_part(form, read_base(form.values) | {"plans": kept}, None)
        return
    terms = read_terms(form, "")
    if then.startswith("open-"):
        plan = {f"open-{number}": name for number, name in enumerate(terms["plans"], 1)}.get(then)
    elif then != "base":
        plan = read_field(form, "new_plan", NAME)
        if plan is not None and fold_text(plan) in map(fold_text, terms["plans"]):
            form.refuse("new_plan", "plan_exists")
        if len(terms["plans"]) >= PLANS_MOST:
            form.refuse("new_plan", "too_many_plans", most=PLANS_MOST)
        terms["plans"][plan] = {}
    if not form.errors:
        left = (
            form.values.get("open_plan", "") if plan is None else ""
        )  # this plan gets the focus in the list
        show_part(form, terms, plan)
        form.values = {**form.values, "left_plan": left}


def show_part(form: Form, terms: dict[str, Any], plan: str | None) -> None:
    """Loads `plan` into the form, or the base terms if it is None. Shared input, such as clauses, is kept."""
    keys = _OF_ALL_PARTS + _OF_OWN_TERMS + _OF_COMPARISON
    kept = {name: text for name, text in form.values.items() if name.partition(".")[0] in keys}
    terms = {"plans": {}} | terms | dict.fromkeys(WORD_KEYS)
    form.values = {**write_fields(terms, plan, read_followed(form.values, terms)), **kept, "then": "moved"}
