"""The events that billing publishes when a subscription starts, changes, is cancelled or has usage."""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING, Annotated, Any, Literal

from msgspec import UNSET, Meta, Struct, UnsetType
from msgspec.structs import force_setattr

from garant.choices import V2_TERMS, Term
from garant.events.fields import Currency, Deployment, Id, Link, check_year, read_name
from garant.money import Amount, format_amount
from garant.time import Instant

MAX_TARGETS = 1_000
"""The maximum number of targets in one subscription."""
MAX_PRICE = 10**14
"""A price must be below this limit, which is in hundredths of the currency's unit. The limit ensures that
even a hundred years of a subscription's credits fit into a database column for amounts."""
Targets = Annotated[tuple[Id, ...], Meta(max_length=MAX_TARGETS)]

MAX_PLAN = 200
"""The maximum number of characters in the name of a plan."""

if TYPE_CHECKING:
    _Plan = str | None
    _YearOrMonth = Term
else:
    # Earlier releases ignored `plan`, so old events may have a value of any type. They must stay valid.
    _Plan = Annotated[Any, Meta(extra_json_schema={"type": ["string", "null"], "maxLength": MAX_PLAN})]
    # An old `SubscriptionStarted` with another billing period was rejected, and must stay rejected.
    _YearOrMonth = Literal["year", "month"]


def _read_plan(plan: object) -> str | None:
    """Returns `plan` as a plan name, also if it is an integer. Otherwise None selects the base terms."""
    return read_name(str(plan) if type(plan) is int else plan, MAX_PLAN)


def _check_price(price: Amount) -> None:
    if price >= MAX_PRICE:
        raise ValueError(f"a price is less than {format_amount(MAX_PRICE)}; correct it")


class SubscriptionStarted(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    deployment: Deployment
    targets: Targets
    price: Amount
    currency: Currency
    term: _YearOrMonth
    starts_on: date
    language: Annotated[str, Meta(max_length=35)]
    plan: _Plan = None
    """The name of the subscription's plan. None means that the base terms apply."""
    predecessor: Link = None
    """The subscription that this one continues with another billing period."""

    def __post_init__(self) -> None:
        check_year(self.starts_on)
        _check_price(self.price)
        force_setattr(self, "plan", _read_plan(self.plan))
        force_setattr(self, "predecessor", read_name(self.predecessor))


class SubscriptionStartedV2(SubscriptionStarted, frozen=True, tag=True, tag_field="type"):
    """The start of a subscription that may also be billed by the quarter or half-year."""

    term: Term


def start_event_type(term: Term) -> type[SubscriptionStarted]:
    """Returns the event class that starts a subscription with the billing period `term`.

    Earlier releases reject `SubscriptionStartedV2`, so it is used only for quarterly and half-yearly billing.
    """
    return SubscriptionStartedV2 if term in V2_TERMS else SubscriptionStarted


class SubscriptionChanged(Struct, frozen=True, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    effective_on: date
    price: Amount | UnsetType | None = UNSET
    deployment: Deployment | UnsetType | None = UNSET
    targets: Targets | UnsetType | None = UNSET
    plan: _Plan | UnsetType = UNSET
    """The new plan. None moves the subscription back to the base terms, whereas None in the other fields
    means no change."""

    def __post_init__(self) -> None:
        check_year(self.effective_on)
        if isinstance(self.price, Amount):
            _check_price(self.price)
        if self.plan is not UNSET:
            force_setattr(self, "plan", _read_plan(self.plan))


class SubscriptionCancelled(Struct, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """The subscription ends at 00:00 local time on `ends_on`, so that date is not included. If `ends_on` is
    null, the event withdraws an earlier cancellation."""

    account: Id
    subscription: Id
    ends_on: date | None
    successor: Link = None
    """The subscription that continues this one from `ends_on`, with another billing period. It applies until
    the next cancellation or withdrawal."""

    def __post_init__(self) -> None:
        if self.ends_on is not None:
            check_year(self.ends_on)
        force_setattr(self, "successor", read_name(self.successor))


class UsageCharged(Struct, frozen=True, tag=True, tag_field="type"):
    """The whole usage fee of a subscription for a calendar `month`, such as "2027-01", in the subscription's
    currency. Of several events for one month, the event with the latest `at` applies."""

    account: Id
    subscription: Id
    month: Annotated[str, Meta(pattern=r"^[0-9]{4}-(0[1-9]|1[0-2])$(?!\n)")]
    amount: Amount
    at: Instant

    def __post_init__(self) -> None:
        check_year(self.first_day)
        if not 0 <= self.amount < MAX_PRICE:
            raise ValueError(
                f"a usage fee is at least 0 and less than {format_amount(MAX_PRICE)}; correct it"
            )

    @property
    def first_day(self) -> date:
        return date.fromisoformat(f"{self.month}-01")


# `UsageCharged` is left out, because released programs rely on this union having exactly these four types.
SubscriptionEvent = SubscriptionStarted | SubscriptionStartedV2 | SubscriptionChanged | SubscriptionCancelled
