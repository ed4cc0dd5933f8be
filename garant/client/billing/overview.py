"""Billing's summary of all subscriptions, which the console shows on its Today screen."""

from __future__ import annotations

from datetime import date
from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.billing.stripe_sync import StripeSync
from garant.client.endpoint import Endpoint

Reason = Literal["no-seller", "seller", "no-iban", "no-address", "restored", "other"]


class Dependents(Answer):
    target: str | None = Field(
        description="The id of the target, or null for the entry that counts cloud subscriptions without a "
        "target"
    )
    subscriptions: int = Field(
        description="The number of subscriptions that depend on the target, are active today and have an "
        "uptime promise"
    )
    account: str = Field(description="The account of the first subscription that depends on the target")


class BlockedInvoices(Answer):
    reason: Reason = Field(
        description="Why the invoices cannot be issued. seller: the seller's details have an error. "
        "no-iban: the seller has no IBAN for `currency`"
    )
    message: str = Field(description="A description of what is missing for the first blocked invoice")
    code: str | None = Field(default=None, description="A code for `message`. New codes may be added")
    invoices: int = Field(
        description="The number of subscriptions whose next invoice is blocked for this reason"
    )
    account: str | None = Field(
        description="The account of the blocked invoices, or null if they belong to several accounts"
    )
    currency: str


class ImportedInvoices(Answer):
    invoices: int = Field(
        description="The number of invoices for imported subscriptions that wait for approval by staff"
    )
    totals: dict[str, str] = Field(description="The sum of the waiting invoices in each currency")


class Overview(Answer):
    subscriptions: int = Field(
        description="The number of all subscriptions, including those that have ended or have not started"
    )
    targets: list[Dependents]
    only_changed_targets: bool = Field(
        default=False,
        exclude_if=lambda only: not only,
        description="Whether `targets` lists only the targets that have changed since the `targets_version` "
        "in the request. A target that was removed is then listed with 0 subscriptions",
    )
    targets_version: str | None = Field(
        default=None,
        exclude_if=lambda version: version is None,
        description="A version that changes whenever `targets` changes. Present only if the request has the "
        "parameter `targets_version`",
    )
    first_starts_on: date | None = Field(default=None, description="When the oldest subscription began")
    blocked: list[BlockedInvoices]
    imported: ImportedInvoices
    stripe: StripeSync | None = Field(
        default=None,
        exclude_if=lambda sync: sync is None,
        description="The state of the synchronisation with Stripe. Present only if Stripe issues the "
        "invoices",
    )


GET_OVERVIEW = Endpoint("GET", "/overview", Overview)
