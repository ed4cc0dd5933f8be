"""Billing's endpoints and response models for credits: the ledger, claims, holds, links and the
quarantine."""

from __future__ import annotations

from datetime import date
from types import NoneType
from typing import Annotated, Any

from garant.choices import CreditStatus
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText
from garant.client.reading import IfMissing

MAX_CREDITS_AT_ONCE = 500
"""The most credits that one request may release or decline."""


_REVIEW = "Why it is held whatever its amount, such as unmeasured: it rests on gaps in the monitoring"


class CreditResponse(Answer):
    number: int = Field(description="Later credits have higher numbers")
    booked_at: TimeText
    status: CreditStatus = Field(
        description="held: waits for a release; open: for the next invoice; deducted: nothing is left; "
        "claimable: the customer has to ask for it; expired: its last day for that is over; written-off: "
        "nothing is left, and some of it was forfeited"
    )
    account: str
    subscription: str
    credit: str
    cause: str
    period: str
    currency: str
    granted: MoneyText
    used: MoneyText
    settled: MoneyText
    open: MoneyText
    held: bool = Field(description="Whether it is not deducted until somebody releases it")
    review: str | None = Field(default=None, description=_REVIEW)
    incomplete: bool = Field(description="Not deducted, because revisions are missing or do not add up")
    claimable: MoneyText = Field(default="0.00", description="What is not open until it is claimed")
    claim_until: date | None = Field(default=None, description="The last day for the claim, if there is one")
    forfeits: bool = Field(default=False, description="Whether what is left is written off at the end")
    written_off: MoneyText = "0.00"


class LedgerEntryResponse(Answer):
    sequence: int
    kind: str
    credit: str
    amount: MoneyText
    currency: str
    booked_at: TimeText
    revision: int | None
    total: MoneyText | None
    invoice: str | None
    reverses: int | None
    note: str | None
    author: Annotated[str | None, IfMissing(None)] = Field(
        description="Who settled the credit by hand (a staff id)"
    )
    document: str | None = Field(description="The other billing system's invoice that deducted it")
    held: bool = Field(description="Whether it waits for a release, because of a daily limit")


class HeldCreditResponse(Answer):
    account: str
    subscription: str
    credit: str
    amount: MoneyText = Field(description="The open amount of the credit, which is held as a whole")
    currency: str
    because: str = Field(description="The limit that it exceeds: account-day, or day (for all accounts)")
    limit: MoneyText
    granted: MoneyText = Field(description="How much had been granted on that day before")
    day: date = Field(description="The local date of booking")
    held_at: TimeText
    review: str | None = Field(default=None, description=f"{_REVIEW}. If no limit is exceeded, `limit` is 0")


class QuarantinedCreditResponse(Answer):
    id: int
    reason: str
    account: str
    subscription: str
    credit: str
    revision: int
    amount: MoneyText
    record: str
    origin: str
    first_seen_at: TimeText
    times_seen: int


class ClaimResponse(Answer):
    credit: str
    asked_on: date
    reference: str | None
    reason: str | None
    accepted: bool = Field(
        description="false: it was recorded before the credit was granted. If it is in time, an accepted one "
        "follows with the credit"
    )
    made_for: str | None = Field(description="The credit that the claim named, where it was recorded before")
    author: str
    recorded_at: TimeText


class BookedCreditResponse(CreditResponse):
    reference: str | None = Field(
        description="Where another billing system issues the invoices: the id for its line that deducts the "
        "credit. It stays the same until the credit is settled"
    )
    quiet_until: TimeText | None = Field(
        default=None,
        description="Until when to wait before deducting it: its subscription or a credit has just changed",
    )


class ReleaseResponse(Answer):
    amount: MoneyText
    author: str
    reason: str
    released_at: TimeText


class LinkResponse(Answer):
    """A link to the page that explains a credit to the customer."""

    number: int
    credit: str
    author: str | None = Field(description="Who made it (a staff id)")
    created_at: TimeText


class CreditRecordResponse(BookedCreditResponse):
    entries: list[LedgerEntryResponse]
    releases: list[ReleaseResponse]
    claims: list[ClaimResponse] = Field(default_factory=list)
    hold: HeldCreditResponse | None = Field(description="The limit that it exceeds, if it is held")
    link: LinkResponse | None
    transfer_problem: str | None = Field(
        default=None, description="Why another billing system does not have it as it should"
    )
    event: dict[str, Any] = Field(description="The last revision, as it is on the topic sla.credits")


class ReleasedResponse(Answer):
    credits: list[str] = Field(description="The ids of the credits that this request has released")


class DeclinedResponse(Answer):
    credits: list[str]


class LimitPreviewResponse(Answer):
    held: list[str] = Field(description="The credits that would be held")
    unpublished_events: int = Field(description="Changes of subscriptions that are not on Kafka yet")
    payable: dict[str, str] = Field(
        default={},
        description="By credit, how much the `conditions` would make payable; below zero, no longer",
    )
    unclaimed: dict[str, str | None] = Field(
        default={}, description="For each of them: claimable, expired, or null if it waits for no claim"
    )
    deducted: dict[str, str] = Field(default={}, description="By lowered credit, what the customer has had")


LIST_CREDITS = Endpoint("GET", "/credits", list[BookedCreditResponse])
GET_CREDIT = Endpoint("GET", "/credits/{credit}", CreditRecordResponse)
LIST_CREDIT_STATUSES = Endpoint("GET", "/credit-statuses", list[CreditStatus])
LIST_SUBSCRIPTION_CREDITS = Endpoint("GET", "/subscriptions/{subscription}/credits", list[CreditResponse])
LIST_LEDGER_ENTRIES = Endpoint("GET", "/subscriptions/{subscription}/ledger", list[LedgerEntryResponse])
SETTLE_CREDIT = Endpoint("POST", "/subscriptions/{subscription}/settlements", list[CreditResponse])
CLAIM_CREDIT = Endpoint("POST", "/subscriptions/{subscription}/claims", list[CreditResponse])
LIST_CLAIMS = Endpoint("GET", "/subscriptions/{subscription}/claims", list[ClaimResponse])
LIST_HELD_CREDITS = Endpoint("GET", "/held", list[HeldCreditResponse])
RELEASE_CREDIT = Endpoint("POST", "/subscriptions/{subscription}/releases", list[CreditResponse])
RELEASE_CREDITS = Endpoint("POST", "/releases", ReleasedResponse)
DECLINE_CREDITS = Endpoint("POST", "/declines", DeclinedResponse)
PREVIEW_LIMITS = Endpoint("POST", "/credit-limits/preview", LimitPreviewResponse)
CREATE_CREDIT_LINK = Endpoint("PUT", "/credits/{credit}/link", LinkResponse)
END_CREDIT_LINK = Endpoint("DELETE", "/credits/{credit}/link", NoneType)
GET_CREDIT_LINK = Endpoint("GET", "/credit-links/{number}", LinkResponse)
LIST_QUARANTINED = Endpoint("GET", "/quarantine", list[QuarantinedCreditResponse])
RESOLVE_QUARANTINED = Endpoint("POST", "/quarantine/{id}/resolution", NoneType)
