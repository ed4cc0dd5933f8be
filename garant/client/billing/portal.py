"""Billing's endpoints and response models for the customer portal.

These models do not inherit from the models for staff. Each lists its fields explicitly, so that staff ids and
internal notes cannot reach a customer.
"""

from __future__ import annotations

from datetime import date
from typing import Any, Literal

from garant.choices import CreditStatus
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText


class OwnSubscription(Answer):
    subscription: str
    plan: str | None
    price: str
    currency: str
    term: str
    starts_on: date
    ends_on: date | None = Field(
        description="The first date after the subscription, or null if it has no end date"
    )
    product: str = Field(default="", description="The product name, or empty if there is none")


class EarlyClaim(Answer):
    """A claim that was made for a month, quarter or year before any credit existed for that period."""

    subscription: str
    credit: str
    period: str
    asked_on: date


class OwnAccount(Answer):
    account: str
    name: str | None = Field(description="The customer's name, or null if the account has no billing details")
    seller: str | None = Field(description="The seller's name, or null if no seller is set up")
    zone: str
    issues_invoices: bool = Field(
        description="Whether Garant issues the invoices. If false, the customer gets them from another system"
    )
    subscriptions: list[OwnSubscription]
    features: list[str] = Field(
        description="The features in use, as in `GET /features` but for this account only"
    )
    early_claims: list[EarlyClaim] = Field(default=[])


class OwnInvoice(Answer):
    """An invoice or a credit note, as the portal shows it to the customer."""

    number: str
    kind: Literal["invoice", "credit-note"]
    subscription: str
    issued_on: date
    currency: str
    total: MoneyText
    due_on: date | None = None
    term_start: date | None = None
    term_end: date | None = Field(default=None, description="The first date after the billing period")
    is_void: bool = False
    replaced_by: str | None = None
    invoice: str | None = Field(default=None, description="The voided invoice that a credit note is for")


class OwnCredit(Answer):
    number: int
    credit: str
    subscription: str
    cause: str
    period: str
    booked_at: TimeText
    status: CreditStatus
    currency: str
    granted: MoneyText
    open: MoneyText
    incomplete: bool
    claim_until: date | None
    forfeits: bool
    needs_release: bool = Field(default=False, description="Whether staff must still approve the credit")
    awaits_approval: bool = Field(default=False, description="Whether staff have yet to approve the claim")
    declined: MoneyText = "0.00"
    payable: MoneyText = Field(description="`granted` minus `declined`")
    decline_reason: str | None = Field(default=None, description="Why the credit is declined, if it is")


class OwnEntry(Answer):
    """A ledger entry of a credit as the customer sees it, such as a revision or a deduction on an invoice."""

    kind: str
    amount: MoneyText
    booked_at: TimeText
    revision: int | None
    total: MoneyText | None
    invoice: str | None = Field(
        description="The number of the invoice that the entry belongs to. Null unless the portal has a PDF "
        "of that invoice"
    )
    document: str | None = Field(
        description="The number of the invoice on which another billing system deducted the amount"
    )
    undo_reason: str | None = Field(default=None, description="Why a manual settlement was undone, or null")
    is_offset: bool = Field(default=False, description="Whether the entry offsets another credit")
    credit_note: str | None = Field(default=None, description="The number of Garant's own credit note")
    decline_reason: str | None = Field(
        default=None,
        description="The reason, if the entry is a decline. Empty if the entry takes a decline back",
    )


class OwnCreditRecord(OwnCredit):
    owed: MoneyText = Field(
        default="0.00",
        description="If the credit `forfeits`, the unpaid part that is still owed because an invoice could "
        "have deducted it. It is 0 while the subscription has no end",
    )
    entries: list[OwnEntry]
    claimed_on: date | None
    is_claim_restored: bool = Field(default=False, description="Whether `claimed_on` is only an estimate")
    claimed_at: TimeText | None = Field(description="When the claim was recorded")
    event: dict[str, Any] = Field(
        description="The event of the credit's latest revision, as published on the topic sla.credits"
    )


GET_OWN_ACCOUNT = Endpoint("GET", "/portal/accounts/{account}", OwnAccount)
LIST_OWN_INVOICES = Endpoint("GET", "/portal/accounts/{account}/invoices", list[OwnInvoice])
LIST_OWN_CREDITS = Endpoint("GET", "/portal/accounts/{account}/credits", list[OwnCredit])
GET_OWN_CREDIT = Endpoint("GET", "/portal/accounts/{account}/credits/{credit}", OwnCreditRecord)
CLAIM_OWN_CREDIT = Endpoint("POST", "/portal/accounts/{account}/credits/{credit}/claim", OwnCreditRecord)
CLAIM_OWN_PERIOD = Endpoint("POST", "/portal/accounts/{account}/early-claims/{credit}", list[EarlyClaim])
