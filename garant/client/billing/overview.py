"""Billing's summary of all subscriptions, which the console shows on its Today screen."""

from __future__ import annotations

from datetime import date
from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.billing.stripe_sync import StripeSync
from garant.client.endpoint import Endpoint

Reason = Literal["no-seller", "seller", "no-iban", "no-address", "restored", "other"]


class Dependents(Answer):
    target: str | None = Field(description="null: these cloud subscriptions have no target")
    subscriptions: int = Field(description="How many run today with a promise of uptime")
    account: str = Field(description="That of the first one")


class BlockedInvoices(Answer):
    reason: Reason = Field(
        description="seller: it has a mistake. no-iban: the seller has none for `currency`"
    )
    message: str = Field(description="What is missing, for the first one")
    invoices: int = Field(description="How many subscriptions wait for their next invoice")
    account: str | None = Field(description="null: they are of several accounts")
    currency: str


class ImportedInvoices(Answer):
    invoices: int = Field(description="How many wait for a person after an import")
    totals: dict[str, str] = Field(description="What they come to in each currency")


class Overview(Answer):
    subscriptions: int = Field(description="How many there are, also those that have ended or not begun")
    targets: list[Dependents]
    only_changed_targets: bool = Field(
        default=False,
        exclude_if=lambda only: not only,
        description="`targets` has only what differs from the request's `targets_version`; one that is gone "
        "has 0 subscriptions",
    )
    targets_version: str | None = Field(
        default=None,
        exclude_if=lambda version: version is None,
        description="Only if the request has this parameter. It changes when `targets` do",
    )
    first_starts_on: date | None = Field(default=None, description="When the oldest subscription began")
    blocked: list[BlockedInvoices]
    imported: ImportedInvoices
    stripe: StripeSync | None = Field(
        default=None,
        exclude_if=lambda sync: sync is None,
        description="Only where Stripe issues the invoices",
    )


GET_OVERVIEW = Endpoint("GET", "/overview", Overview)
