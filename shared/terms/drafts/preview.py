"""What publishing terms would change, and who would be emailed. The console and the command both show it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import date
from typing import Any

import msgspec
from msgspec import UNSET, Struct, structs

from garant.client import ServiceClient
from garant.client.billing.subscriptions import LIST_SUBSCRIPTIONS, SubscriptionResponse
from garant.client.reading import read
from garant.client.status.terms import CHECK_TERMS, LIST_TERMS, TermsResponse
from garant.client.support.contacts import LIST_CONTACTS
from garant.client.support.profile import GET_BRAND
from garant.errors import OperatorError
from garant.events import TermsPublished
from garant.terms import BUILT_IN, Interval, Plan, Terms
from shared.terms.affected import changes_words, pair_plans
from shared.terms.drafts.findings import Finding
from shared.terms.drafts.own_words import compare_words, list_texts
from shared.terms.drafts.traps import find_currency_traps, find_date_traps, find_traps
from shared.terms.fields import kinds
from shared.terms.fields.lookup import fields_along, fields_of
from shared.terms.versions import no_terms
from shared.user_input.holiday_lines import date_and_hours

_TIMEOUT_S = 10


class Row(Struct, frozen=True):
    """One row in the comparison of two versions of the terms: the old and new value of a field such as
    "uptime.target_percent". `plan` is None for the base terms. Optional fields that neither uses have no row.

    If either version lacks a section such as "outage", an extra row says which version has it, and the
    missing values are UNSET. A row with the path "plan" says that a plan is added or dropped. The rows for
    the vendor's own texts come from `compare_words`.
    """

    path: str
    old: Any
    new: Any
    plan: str | None = None

    @property
    def is_changed(self) -> bool:
        its_kinds = [field.kind for field in fields_along(self.path)]
        if kinds.ALLOWANCE_TABLE in its_kinds:
            return _in_minutes(self.old) != _in_minutes(self.new)
        if kinds.SEVERITY_LIST in its_kinds and UNSET not in (self.old, self.new):
            return set(self.old) != set(self.new)
        return bool(self.old != self.new)


def _in_minutes(allowance: object) -> object:
    """Converts support time limits to minutes, so that 120m from a form or the API equals 2h in a file."""
    if isinstance(allowance, Struct):
        return [*map(_in_minutes, structs.astuple(allowance))]
    if isinstance(allowance, str) and allowance[-1] in "mh":
        return int(allowance[:-1]) * (60 if allowance[-1] == "h" else 1)
    return allowance


class HolidayChange(Struct, frozen=True):
    """A date whose support hours change. `old` and `new` are () for a holiday, None for an ordinary day."""

    day: date
    old: tuple[Interval, ...] | None
    new: tuple[Interval, ...] | None
    plan: str | None = None


class Customer(Struct, frozen=True):
    """An account with an active subscription, and the addresses of its contacts who are notified."""

    account: str
    addresses: tuple[str, ...]


class Preview(Struct, frozen=True):
    """The effect of publishing a draft. `old` is the version that would otherwise apply on the draft's first
    day, and `following` is the next version that is already published. `customers` are the customers who
    would be emailed, or None if billing or support could not be asked."""

    old: TermsResponse
    following: TermsResponse | None
    replaces_old: bool
    is_retroactive: bool
    rows: list[Row]
    holidays: list[HolidayChange]
    years_without_holidays: list[int]
    """The years for which the draft lists no holiday. The check covers the year in which the draft begins.
    For a backdated draft, it covers every year since then, going back ten years at most."""
    customers: list[Customer] | None
    warnings: list[Finding] = []
    is_first: bool = False
    plans_without_holidays: list[str] = []
    """The plans that list no holiday for a checked year. Empty if the base terms have such a gap too."""

    @property
    def changes(self) -> int:
        """How many fields and holidays differ. A section that is gone counts once."""
        return sum(row.is_changed and row.new is not UNSET for row in self.rows) + len(self.holidays)

    @property
    def emails(self) -> int:
        """How many emails publishing the draft would send immediately."""
        return sum(len(one.addresses) for one in self.customers or ())


def preview_terms(
    draft: TermsPublished, today: date, status: ServiceClient, billing: ServiceClient, support: ServiceClient
) -> Preview:
    """Compares a draft with the published terms. Raises RequestRefused if the status service is down."""
    day = draft.effective_on
    versions = [one for one in status.call(LIST_TERMS) if one.state != "replaced"]  # the latest first
    old = find_version_on(versions, day) or _unpublished("built-in", BUILT_IN)
    is_first = all(one.effective_on is None for one in versions)
    if is_first and not draft.built_in_applied:
        nothing = no_terms(draft.terms.zone)
        old = _unpublished(nothing.version, nothing.terms)
    before, moves = terms_in(old), draft.plan_changes or {}
    has_quota = any(one.quota for one in draft.terms.of_all_plans())
    subscriptions = list_subscriptions(billing) if draft.major or is_first or has_quota or moves else None
    # A plan that was negotiated with one customer is compared with the plan that the customer leaves.
    left = {
        moves[one.subscription]: before.plans.get(plan_on(one, day) or "", Plan())
        for one in reversed(subscriptions or [])
        if one.subscription in moves
    }
    rows, holidays = compare_terms(structs.replace(before, plans=left | before.plans), draft.terms)
    customers = _find_customers(today, subscriptions, support) if draft.major else []
    if customers and draft.only_affected:
        affected = {one.account for one in subscriptions or () if _is_affected(one, draft, before, today)}
        customers = [one for one in customers if one.account in affected]
    since = min([today, *(one.starts_on for one in subscriptions or ())])
    years = range(max(draft.effective_on.year, today.year - 10), max(draft.effective_on, today).year + 1)
    lacking = {
        plan: _years_without_holidays(draft.terms.for_plan(plan), years)
        for plan in (None, *draft.terms.plans)
    }
    return Preview(
        old=old,
        following=next((one for one in versions[::-1] if one.first_day > day), None),
        replaces_old=old.effective_on == day,
        is_retroactive=draft.effective_on <= today,
        rows=rows,
        holidays=holidays,
        years_without_holidays=sorted({year for some in lacking.values() for year in some}),
        plans_without_holidays=[] if lacking[None] else [name for name in draft.terms.plans if lacking[name]],
        customers=customers,
        warnings=find_traps(draft.terms, [terms_in(one) for one in versions], _ask_languages(draft, support))
        + find_currency_traps(draft.terms, max(today, draft.effective_on), subscriptions or ())
        + find_date_traps(
            draft.terms, draft.effective_on, since if is_first else None, draft.built_in_applied
        ),
        is_first=is_first,
    )


def plan_on(subscription: SubscriptionResponse, day: date) -> str | None:
    """The plan that a subscription has on `day`, which is today or later."""
    return next((one.plan for one in subscription.coming[::-1] if one.effective_on <= day), subscription.plan)


def _is_affected(one: SubscriptionResponse, draft: TermsPublished, before: Terms, today: date) -> bool:
    day, plans = draft.effective_on, {one.starts_on: one.plan}
    for change in one.coming:
        if change.plan != plans[max(plans)]:
            plans[change.effective_on] = change.plan
    if plan := (draft.plan_changes or {}).get(one.subscription):
        plans[max(day, one.starts_on)] = plan
    pairs = pair_plans(plans, max(day, today), one.ends_on or date.max, draft.terms, before)
    return any(changes_words(draft.terms, before, *pair, day) for pair in pairs)


def _ask_languages(draft: TermsPublished, support: ServiceClient) -> tuple[str, ...]:
    """Asks support for the vendor's languages. Returns () if that fails, or if nothing needs translating."""
    if list_texts(draft.terms):
        with suppress(OperatorError):
            return support.call(GET_BRAND, timeout_s=_TIMEOUT_S).offered_languages()
    return ()


def find_version_on(versions: Iterable[TermsResponse], day: date) -> TermsResponse | None:
    """Returns the version in force on `day`, if any. `versions` must be sorted latest first."""
    return next((one for one in versions if one.state != "replaced" and one.first_day <= day), None)


def terms_in(version: TermsResponse) -> Terms:
    return msgspec.convert(version.terms, Terms)


def _unpublished(version: str, terms: Terms) -> TermsResponse:
    fields = {"version": version, "state": "in force", "terms": msgspec.to_builtins(terms)}
    return read(TermsResponse, fields | dict.fromkeys(("effective_on", "published_at", "author")))


def compare_terms(old: Terms, new: Terms) -> tuple[list[Row], list[HolidayChange]]:
    """Returns the rows that compare two versions of the terms, and the holidays that differ. The rows of the
    base terms come first. Each plan then has rows for the sections that it overrides in either version. If a
    version lacks the plan, its base terms are compared instead."""
    rows, holidays = [Row("zone", old.zone, new.zone)], list[HolidayChange]()
    for plan in (None, *(new.plans | old.plans)):
        before, after = old.for_plan(plan), new.for_plan(plan)
        own = [one.plans[plan] for one in (old, new) if plan in one.plans]
        if len(own) == 1:
            rows.append(Row("plan", plan in old.plans, plan in new.plans, plan))
        for name in Plan.__struct_fields__:
            if plan is None or any(getattr(one, name) is not UNSET for one in own):
                rows += _compare_section(name, getattr(before, name), getattr(after, name), plan)
                if name == "support":
                    holidays += _compare_holidays(before, after, plan)
    return rows + [Row(*one) for one in compare_words(old, new)], holidays


def check_terms(draft: TermsPublished, status: ServiceClient) -> None:
    """Raises RequestRefused, with the reason, if the status service would refuse to publish the draft."""
    status.call(CHECK_TERMS, body=request_body(draft))


def request_body(draft: TermsPublished) -> dict[str, Any]:
    """The request that publishes `draft`. Unlike the event, it states `built_in_applied` even if true."""
    fields = msgspec.to_builtins(draft) | {"built_in_applied": draft.built_in_applied}
    return {name: value for name, value in fields.items() if name not in ("type", "form")}


def _compare_section(name: str, old: Struct | None, new: Struct | None, plan: str | None) -> Iterator[Row]:
    if old is None or new is None:
        yield Row(name, old is not None, new is not None, plan)
    if old is not None or new is not None:
        yield from _compare_fields(old or UNSET, new or UNSET, f"{name}.", plan)


def _compare_fields(old: Any, new: Any, prefix: str, plan: str | None) -> Iterator[Row]:
    struct: type[Struct] = type(old or new)
    for key, field in fields_of(struct).items():
        path = prefix + key
        before, after = (_value_in_effect(one, field.attribute) for one in (old, new))
        is_unused = struct.__struct_config__.omit_defaults and all(
            one in (field.default, UNSET) for one in (before, after)
        )
        if field.kind.is_group and field.is_required:
            yield from _compare_fields(before, after, f"{path}.", plan)
        elif field.kind is not kinds.HOLIDAYS and not is_unused:
            yield Row(path, before, after, plan)


def _value_in_effect(part: object, attribute: str) -> Any:
    is_replaced = attribute == "chf_per_hour" and getattr(part, "per_hour", None)
    return UNSET if is_replaced else getattr(part, attribute, UNSET)


def _compare_holidays(old: Terms, new: Terms, plan: str | None) -> Iterator[HolidayChange]:
    if new.support is not None:
        before = dict(map(date_and_hours, old.support.holidays if old.support else ()))
        after = dict(map(date_and_hours, new.support.holidays))
        for day in sorted(before | after):
            if before.get(day) != after.get(day):
                yield HolidayChange(day, before.get(day), after.get(day), plan)


def _years_without_holidays(terms: Terms, years: range) -> set[int]:
    """Returns the `years` with no listed holiday, or none if no support deadline depends on holidays."""
    if terms.support is None or not terms.support.uses_hours:
        return set()
    return set(years) - {date_and_hours(holiday)[0].year for holiday in terms.support.holidays}


def list_subscriptions(billing: ServiceClient) -> list[SubscriptionResponse] | None:
    """Fetches all subscriptions from billing, or returns None if the request fails."""
    try:
        return billing._replace(timeout_s=_TIMEOUT_S).read_all(LIST_SUBSCRIPTIONS)
    except OperatorError:  # publishing needs neither billing nor support, nor their tokens
        return None


def _find_customers(
    today: date, subscriptions: list[SubscriptionResponse] | None, support: ServiceClient
) -> list[Customer] | None:
    if subscriptions is None:
        return None
    try:
        contacts = support.call(LIST_CONTACTS, timeout_s=_TIMEOUT_S)
    except OperatorError:
        return None
    addresses: dict[str, list[str]] = {
        one.account: [] for one in subscriptions if one.starts_on <= today < (one.ends_on or date.max)
    }
    for contact in contacts:
        if contact.account in addresses and contact.notifications:
            addresses[contact.account] += contact.addresses[:1]
    return [Customer(account, tuple(addresses[account])) for account in sorted(addresses)]
