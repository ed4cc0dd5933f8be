"""Shows the errors and warnings about draft terms in the person's language, each beside its field."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from datetime import date
from decimal import Decimal
from typing import Any

import msgspec

from garant.client import RequestRefused
from garant.terms import Plan
from services.console.screens.terms.plan_switch import show_part
from services.console.screens.terms.section_fields import SECTIONS, find_field
from services.console.screens.terms.terms_fields import find_open_plan, name_open_plan, read_terms
from services.console.screens.terms.wording import find_label, name_plans
from shared.locales.locale import Locale
from shared.pages.forms import Form
from shared.terms.drafts.draft_json import DraftInvalid, Mistake, read_draft
from shared.terms.drafts.findings import MONEY, Finding
from shared.terms.fields.kinds import describe_allowance
from shared.user_input.terms_values import format_decimal
from shared.user_input.unknown_keys import KeyPath

_NO_PROMISES = {"zone": "UTC", "uptime": None, "outage": None, "support": None, "quota": None}


def show_mistakes(form: Form, terms: dict[str, Any], mistakes: Sequence[Mistake], locale: Locale) -> None:
    """Adds a form error for each mistake, beside its field. The form shows the base terms or one plan at a
    time. If that part has no mistake, the form switches to the first part that has one."""
    shown, places = name_open_plan(form.values, terms), [_split(one.path) for one in mistakes]
    parts = [plan for plan, path in places if plan is not None or path[:1] in [(one,) for one in SECTIONS]]
    if parts and shown not in parts:
        show_part(form, terms, shown := parts[0])
    for mistake, (plan, path) in zip(mistakes, places, strict=True):
        text = describe_finding(mistake.finding, locale) if mistake.finding else str(mistake)
        if mistake.finding and mistake.finding.plan not in (None, plan):
            text = f"{locale.text('plan_named', name=mistake.finding.plan)}: {text}"
        is_in_section = bool(path) and path[0] in SECTIONS
        if plan is None and not is_in_section:
            form.errors.setdefault(str(path[0]) if path and path[0] in form.values else "", text)
        elif plan == shown:
            form.errors.setdefault(find_field(form, path) if is_in_section else "plan_name", text)


def check_open_part(form: Form, locale: Locale) -> None:
    """Checks the part that the form shows, which is the base terms or a plan. Adds form errors only for
    mistakes that prevent switching to another part. All other mistakes wait for the review."""
    terms = read_terms(form, "")
    if form.errors:
        return
    plan = name_open_plan(form.values, terms)
    part = terms if plan is None else terms["plans"][plan]
    for section in ({name: part[name]} for name in SECTIONS if name in part):
        for one in _find_invalid_fields(section):
            text = describe_finding(one.finding, locale) if one.finding else one.reason
            form.errors.setdefault(find_field(form, one.path[1:]), text)


def _find_invalid_fields(section: dict[str, Any]) -> list[Mistake]:
    with suppress(msgspec.ValidationError):
        msgspec.convert(section, Plan)
        return []
    try:
        read_draft(
            {"version": "1", "effective_on": date.max, "major": False, "terms": _NO_PROMISES | section}
        )
    except DraftInvalid as error:
        return error.mistakes
    return []


def show_refusal(form: Form, terms: dict[str, Any], refusal: RequestRefused) -> bool:
    """Shows the status service's objection to the terms' zone or plans. Returns whether `form` has errors."""
    if "zone" in refusal.fields and "zone" in form.values:
        form.refuse("zone", "zone_refused", reason=refusal.fields["zone"])
    elif "plans" in refusal.fields:
        if find_open_plan(form.values) is not None:
            show_part(form, terms, None)
        form.refuse("plans", "plans_refused", reason=refusal.fields["plans"])
    return bool(form.errors)


def describe_warnings(warnings: Sequence[Finding], locale: Locale) -> list[str]:
    """Returns each warning as "field label: text". A warning that several plans share is listed once."""
    plans = defaultdict[str, list[str | None]](list)
    for one in warnings:
        text, (_, path) = describe_finding(one, locale), _split(one.draft_path)
        if path:
            text = f"{find_label('.'.join(map(str, path)), locale)[1]}: {text}"
        plans[text].append(one.plan)
    return [name_plans(names, text, locale) for text, names in plans.items()]


def group_warnings(warnings: Sequence[Finding], locale: Locale) -> list[list[str]]:
    """Returns the texts of the warnings, with one list for each warning code."""
    codes = dict.fromkeys(one.code for one in warnings)
    return [describe_warnings([one for one in warnings if one.code == code], locale) for code in codes]


def describe_finding(finding: Finding, locale: Locale) -> str:
    """Returns the translated message of an error or warning, with advice on what to do."""
    if f"finding_{finding.code}" not in locale.translations:
        return finding.message
    values = {name: _describe(name, value, locale) for name, value in finding.values.items()}
    values.pop("key", None)  # names the field in a file; the console has its label
    return locale.text(f"finding_{finding.code}", **values)


def _describe(name: str, value: Any, locale: Locale) -> object:
    if name in ("severity", "milder"):
        return locale.text(f"severity_{value}")
    if name.endswith("allowance"):
        return describe_allowance(value, locale)
    if isinstance(value, date):
        return locale.day(value)
    if isinstance(value, Decimal) and name not in MONEY:
        return locale.percent(format_decimal(value)) if name.endswith("percent") else format_decimal(value)
    return value


def _split(path: KeyPath) -> tuple[str | None, KeyPath]:
    """Splits a path in a draft into the plan's name (None outside any plan) and the rest of the path."""
    match path:
        case ("terms", "plans", str(plan), *rest):
            return plan, tuple(rest)
        case ("terms", *rest):
            return None, tuple(rest)
    return None, path
