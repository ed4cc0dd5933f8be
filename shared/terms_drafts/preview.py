"""What publishing terms would change, and who would be emailed. The console and the command both show it."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from typing import Any

import msgspec
from msgspec import Struct, structs

from shared.api_client import RequestRefused, ServiceClient
from shared.errors import OperatorError
from shared.events import TermsPublished
from shared.terms import BUILT_IN, Interval, Terms
from shared.terms_drafts.holiday_lines import date_and_hours

_TIMEOUT_S = 10


class Row(Struct, frozen=True):
    """A field of the terms, such as "uptime.target_percent", with its old and its new value."""

    path: str
    old: Any
    new: Any

    @property
    def is_changed(self) -> bool:
        return bool(self.old != self.new)


class HolidayChange(Struct, frozen=True):
    """The old and the new hours of a date: none on a holiday, None on an ordinary day."""

    day: date
    old: tuple[Interval, ...] | None
    new: tuple[Interval, ...] | None


class Customer(Struct, frozen=True):
    """An account with an active subscription, and the addresses of its contacts who are notified."""

    account: str
    addresses: tuple[str, ...]


class Preview(Struct, frozen=True):
    """`old` and `following` are versions as the status API lists them: the one that would apply on the new
    terms' first day without them, and the next one that is published already. `customers` are those who are
    emailed; None where billing or support could not tell."""

    old: dict[str, Any]
    following: dict[str, Any] | None
    replaces_old: bool
    is_retroactive: bool
    rows: list[Row]
    holidays: list[HolidayChange]
    years_without_holidays: list[int]
    """The years from the first day until today's, or the first day's, for which the list has no date."""
    customers: list[Customer] | None

    @property
    def changes(self) -> int:
        """How many fields and holidays differ."""
        return sum(row.is_changed for row in self.rows) + len(self.holidays)

    @property
    def emails(self) -> int:
        """How many emails are sent at once."""
        return sum(len(one.addresses) for one in self.customers or ())


def preview_terms(
    draft: TermsPublished, today: date, status: ServiceClient, billing: ServiceClient, support: ServiceClient
) -> Preview:
    """Compares a draft with the published terms. Raises RequestRefused where the status service is away."""
    day = str(draft.effective_on)
    versions = [one for one in status.get("/terms") if one["state"] != "replaced"]  # the latest first
    built_in = {"version": "built-in", "effective_on": None, "terms": msgspec.to_builtins(BUILT_IN)}
    old = next((one for one in versions if (one["effective_on"] or "") <= day), built_in)
    old_terms = msgspec.convert(old["terms"], Terms)
    before, after = (dict(map(date_and_hours, one.support.holidays)) for one in (old_terms, draft.terms))
    years = range(max(draft.effective_on.year, today.year - 10), max(draft.effective_on, today).year + 1)
    return Preview(
        old=old,
        following=next((one for one in versions[::-1] if (one["effective_on"] or "") > day), None),
        replaces_old=old["effective_on"] == day,
        is_retroactive=draft.effective_on <= today,
        rows=list(_compare_fields(old_terms, draft.terms, "")),
        holidays=[
            HolidayChange(one, before.get(one), after.get(one))
            for one in sorted(before | after)
            if before.get(one) != after.get(one)
        ],
        years_without_holidays=sorted(set(years) - {one.year for one in after}),
        customers=_find_customers(today, billing, support) if draft.major else [],
    )


def check_terms(draft: TermsPublished, status: ServiceClient) -> None:
    """Raises RequestRefused with the reason for which the status service would refuse to publish a draft."""
    try:
        status.post("/terms/check", request_body(draft))
    except RequestRefused as refusal:
        if refusal.status not in (404, 405):  # an older service checks only when it publishes
            raise


def request_body(draft: TermsPublished) -> dict[str, Any]:
    """A draft as the status API takes it."""
    return {name: value for name, value in msgspec.to_builtins(draft).items() if name != "type"}


def _compare_fields(old: Struct, new: Struct, prefix: str) -> Iterator[Row]:
    for field in structs.fields(old):
        path, before, after = prefix + field.encode_name, getattr(old, field.name), getattr(new, field.name)
        if isinstance(before, Struct) and field.name != "credit":
            yield from _compare_fields(before, after, f"{path}.")
        elif field.name != "holidays":
            yield Row(path, before, after)


def _find_customers(today: date, billing: ServiceClient, support: ServiceClient) -> list[Customer] | None:
    try:
        subscriptions = billing._replace(timeout_s=_TIMEOUT_S).get_all("/subscriptions")
        contacts = support._replace(timeout_s=_TIMEOUT_S).get("/contacts")
    except OperatorError:  # publishing needs neither service, nor their tokens
        return None
    addresses: dict[str, list[str]] = {
        one["account"]: []
        for one in subscriptions
        if one["starts_on"] <= str(today) < (one["ends_on"] or "9")
    }
    for contact in contacts:
        if contact["account"] in addresses and contact["notifications"]:
            addresses[contact["account"]] += contact["addresses"][:1]
    return [Customer(account, tuple(addresses[account])) for account in sorted(addresses)]
