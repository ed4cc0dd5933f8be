"""Puts each field of an import's row beside Garant's value, both as text. "" means that there is no value.

This module reads no clock and no database.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from datetime import date
from typing import Any, NamedTuple

from msgspec import Struct
from pydantic import ValidationError

from garant.choices import LANGUAGES
from garant.client.billing.customers import Customer
from garant.money import format_amount, parse_amount
from services.billing.subscriptions.plans import match_plan
from services.billing.subscriptions.state import Subscription
from shared.imports.customers.columns import ADDRESS_COLUMNS
from shared.requests.billing.imports import ImportRow
from shared.terms.plans import is_own_plan

_DATED: dict[str, Callable[[Subscription, date], str]] = {
    "price": lambda subscription, day: format_amount(subscription.price_on(day)),
    "deployment": Subscription.deployment_on,
    "targets": lambda subscription, day: " ".join(sorted(subscription.targets_on(day))),
    "plan": lambda subscription, day: subscription.plan_on(day) or "",
}


class Key(NamedTuple):
    """Names a field of an `owner`, such as "subscription S-1" or "account A-1". The field "contacts" is the
    name of the contact with the email `address`."""

    owner: str
    field: str
    address: str = ""


class GarantValue(NamedTuple):
    """A field's value today, followed in `values` by those that are dated later, on the `days`.
    `is_untouched` means that Garant's own records show that no person has set the field."""

    values: tuple[str, ...]
    is_untouched: bool
    days: tuple[date, ...] = ()

    def describe(self) -> str:
        """Returns a text like "500.00 → 800.00 (2027-03-01)"."""
        later = [f"{value or '–'} ({day})" for day, value in zip(self.days, self.values[1:], strict=True)]
        return " → ".join([self.values[0] or "–", *later]) if later else self.values[0]


class Cell(NamedTuple):
    """A field that a row gives. `garant` is None if billing does not know the value. `agreed` is the value in
    Garant that means the same as the `sheet`'s, if there is one."""

    key: Key
    sheet: str
    garant: GarantValue | None
    agreed: str | None = None


class Stored(Struct, frozen=True):
    """What billing has for a row. `was_imported` means that an import is known to have started the
    subscription, and `was_forgotten` that the account's billing `details` were once deleted. `is_restored`
    means that a restore has lost `invoice_from`."""

    account: str
    subscription: Subscription | None = None
    details: dict[str, str] = {}
    product: str = ""
    invoice_from: date | None = None
    is_restored: bool = False
    was_imported: bool = False
    was_cancelled: bool = False
    was_forgotten: bool = False


def name_owners(subscription: str, account: str) -> tuple[str, str]:
    return f"subscription {subscription}", f"account {account}"


def list_values(id: str, stored: Stored, today: date) -> dict[Key, GarantValue]:
    """Returns Garant's value of every field that an import of the subscription `id` can change."""
    (own, account), details, current = name_owners(id, stored.account), stored.details, stored.subscription
    shown, is_deleted = {"country": "CH"} | details if details else {}, stored.was_forgotten and not details
    values = {
        Key(account, name): GarantValue((shown.get(name, ""),), not (details.get(name) or is_deleted))
        for name in ADDRESS_COLUMNS
    }
    if language := details.get("language"):
        values[Key(own, "language")] = GarantValue((language,), False)
    if current is None:
        return values
    values.setdefault(Key(own, "language"), GarantValue((current.started.language,), stored.was_imported))
    day, first = max(today, current.started.starts_on), Subscription(current.started)
    days = sorted({change.effective_on for change in current.changes})
    for name, read in _DATED.items():
        original, timeline, later = read(first, day), [read(current, day)], []
        history = {one: read(current, one) for one in days}
        for one, value in history.items():
            if one > day and value != timeline[-1]:
                timeline.append(value)
                later.append(one)
        is_untouched = set(history.values()) <= {original} and (stored.was_imported or not original)
        values[Key(own, name)] = GarantValue(tuple(timeline), is_untouched, tuple(later))
    return values | {
        Key(own, "default_targets"): values[Key(own, "targets")],
        Key(own, "ends_on"): GarantValue((str(current.ends_on or ""),), not stored.was_cancelled),
        Key(own, "product"): GarantValue((stored.product,), not stored.product),
        Key(own, "invoice_from"): GarantValue((str(stored.invoice_from or ""),), not stored.invoice_from),
    }


def list_cells(
    row: ImportRow, stored: Stored, values: Mapping[Key, GarantValue], plans: Collection[str]
) -> Iterator[Cell]:
    """Yields the fields that the row gives. `values` are those of `list_values`, and `plans` the terms'."""
    own, account = name_owners(row.subscription, stored.account)
    now = {key.field: value.values[0] for key, value in values.items()}
    defaults = " ".join(sorted(row.default_targets))
    may_be_cloud = {row.deployment, now.get("deployment")} - {None} != {"on-premises"}
    takes_defaults = defaults and may_be_cloud and not (row.targets or now.get("targets"))
    given = {
        "price": row.price and format_amount(parse_amount(row.price)),
        "ends_on": row.ends_on or ("" if row.continues else None),
        "deployment": row.deployment,
        "targets": None if row.targets is None else " ".join(sorted(set(row.targets))),
        "default_targets": defaults if takes_defaults else None,
        "plan": row.plan and (match_plan(row.plan, plans) or row.plan),
        "product": row.product,
        "language": row.language,
        "invoice_from": row.invoice_from,
    }
    # No answer could change these two: planning keeps a customer's own terms, and refuses a restored row.
    if is_own_plan(now.get("plan")) and not is_own_plan(row.plan):
        del given["plan"]
    if stored.is_restored:
        del given["invoice_from"]
    for name, value in given.items():
        if value is not None:
            garant, sheet = values.get(key := Key(own, name)), str(value)
            meant = (sheet, defaults) if name == "targets" and not sheet else (sheet,)
            agreed = next((one for one in meant if garant and one in garant.values), None)
            yield Cell(key, sheet, garant, agreed)
    for name, sheet in row.customer.items():
        if sheet:
            key, is_same = Key(account, name), _is_same_detail(name, sheet, now[name], stored.details)
            yield Cell(key, sheet, values[key], now[name] if is_same else None)
    for contact in row.contacts:
        key, current = Key(account, "contacts", contact.address.lower()), contact.current_name
        in_support = None if current is None else GarantValue((current,), not current)
        is_same = contact.is_missing or contact.name == current
        yield Cell(key, contact.name, in_support, contact.name if is_same else None)


def _is_same_detail(name: str, sheet: str, garant: str, details: dict[str, str]) -> bool:
    """Whether a cell is stored as `garant`, like the VAT number "DE 136695976" as "DE136695976"."""
    if sheet == garant or (name == "postal_code" and f"0{sheet}" == garant):
        return True
    try:
        return bool(garant) and getattr(Customer.model_validate(details | {name: sheet}), name) == garant
    except ValidationError:
        return False


def leave_alone(row: ImportRow, cells: Collection[Cell]) -> ImportRow:
    """Returns a row that does not change the fields of these `cells`."""
    update, customer, addresses = dict[str, Any](), dict(row.customer), set[str]()
    for cell in cells:
        name, now = cell.key.field, cell.garant.values[0] if cell.garant else ""
        if name == "contacts":
            addresses.add(cell.key.address)
        elif name in customer:
            # Garant's value takes the cell's place, because the parts of an address are checked together.
            customer[name] = now
            if not now:
                del customer[name]
        elif name == "language":
            update[name] = now if now in LANGUAGES else None  # new contacts get the row's language
        elif name == "ends_on":
            update |= {"ends_on": None, "continues": False}
        elif name == "default_targets":
            update[name] = []
        elif name == "targets" and cell.sheet:
            update |= {"targets": None, "default_targets": []}
        else:
            update[name] = None
    contacts = [one for one in row.contacts if one.is_missing or one.address.lower() not in addresses]
    return row.model_copy(update=update | {"customer": customer, "contacts": contacts})
