"""Billing's endpoints and response models for credits: the ledger, claims, holds, links and conflicting
credits."""

from __future__ import annotations

from datetime import date
from types import NoneType
from typing import Any

from garant.choices import CreditStatus
from garant.client.answer import Answer, Field
from garant.client.billing.portal import EarlyClaim
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText

MAX_CREDITS_AT_ONCE = 500
"""The most credits that one request may release or decline."""


_REVIEW = (
    "Why the credit is held for review whatever its amount. For example, `unmeasured` means that the credit "
    "is based on gaps in the monitoring"
)


class CreditResponse(Answer):
    number: int = Field(description="The credit's number; later credits have higher numbers")
    booked_at: TimeText
    status: CreditStatus = Field(
        description="held: staff must release the credit. open: the next invoice deducts it. deducted: no "
        "amount remains. claimable: the customer must claim it first. expired: the last day for the claim "
        "has passed. written-off: no amount remains, and some or all of the credit was forfeited or declined"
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
    held: bool = Field(
        description="Whether the credit is on hold, so that invoices do not deduct it until staff release it"
    )
    review: str | None = Field(default=None, description=_REVIEW)
    incomplete: bool = Field(
        description="Whether revisions of the credit are missing or do not add up. Invoices do not deduct "
        "such a credit"
    )
    claimable: MoneyText = Field(
        default="0.00",
        description="The amount that invoices will deduct only after the customer has claimed the credit",
    )
    claim_until: date | None = Field(
        default=None,
        description="The last day on which the customer can claim the credit, or null if there is no such "
        "deadline",
    )
    forfeits: bool = Field(
        default=False,
        description="Whether the unused part of the credit is written off when the subscription ends",
    )
    written_off: MoneyText = "0.00"
    declined: MoneyText = Field(default="0.00", description="The part of `written_off` that staff declined")
    decline_reason: str | None = Field(default=None, description="Why the credit is declined, if it is")
    awaits_approval: bool = Field(default=False, description="Whether staff have yet to approve the claim")
    invoices: list[str] = Field(
        default=[],
        description="The numbers of the invoices, credit notes and other systems' documents on which the "
        "credit stands as deducted. A voided invoice is left out",
    )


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
    author: str | None = Field(description="Who settled the credit by hand (a staff id)")
    document: str | None = Field(
        description="The number of the invoice on which another billing system deducted the amount"
    )
    held: bool = Field(
        description="Whether the entry is on hold until staff release it, such as for exceeding a daily limit"
    )
    undo_reason: str | None = Field(default=None, description="Why a manual settlement was undone, or null")
    is_offset: bool = Field(default=False, description="Whether the entry offsets another credit")
    credit_note: str | None = Field(default=None, description="The number of Garant's own credit note")
    decline_reason: str | None = Field(
        default=None,
        description="The reason, if the entry is a decline. Empty if the entry takes a decline back",
    )
    document_date: date | None = Field(default=None, description="The date on `document`, if it is known")


class HeldCreditResponse(Answer):
    account: str
    subscription: str
    credit: str
    amount: MoneyText = Field(description="The open amount of the credit, which is held as a whole")
    currency: str
    because: str = Field(
        description="The daily limit that the credit exceeds: account-day (for one account) or day (for all "
        "accounts)"
    )
    limit: MoneyText
    granted: MoneyText = Field(
        description="The amount that had already been granted on `day` and counted towards the limit"
    )
    day: date = Field(description="The local date on which the credit was booked")
    held_at: TimeText
    review: str | None = Field(default=None, description=f"{_REVIEW}. If no limit is exceeded, `limit` is 0")


class CreditReviews(Answer):
    """The ids of an account's credits that were held because their downtime was in doubt. The status service
    takes both lists as query parameters, to decide which of the account's figures are under review."""

    held: list[str] = Field(
        default=[], description="The credits held because of unmeasured time or unconfirmed outages"
    )
    released: list[str] = Field(
        default=[], description="The credits that staff released despite unconfirmed outages"
    )


class QuarantinedCreditResponse(Answer):
    """A conflicting credit, which contradicts the ledger. The API calls it quarantined."""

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


RESTORED_REASON = "approved before the database was restored"
"""The `reason` of a release or claim that billing recreated after its database was restored from a backup.
The date of a recreated claim is only an estimate."""


class ClaimResponse(Answer):
    credit: str
    asked_on: date
    reference: str | None
    reason: str | None
    accepted: bool = Field(
        description="False if the claim was recorded before the credit was granted. If such a claim is in "
        "time, billing adds an accepted copy of it when the credit is granted"
    )
    made_for: str | None = Field(
        description="For the accepted copy of a claim that was recorded before its credit, the credit id "
        "that the original claim named"
    )
    author: str
    recorded_at: TimeText

    @property
    def is_restored(self) -> bool:
        """Whether the claim was recreated after a database restore. If so, `asked_on` is only an estimate."""
        return self.reason == RESTORED_REASON


class BookedCreditResponse(CreditResponse):
    reference: str | None = Field(
        description="If another billing system issues the invoices, the id to use for its invoice line that "
        "deducts the credit. The id stays the same until the credit is settled"
    )
    quiet_until: TimeText | None = Field(
        default=None,
        description="Do not deduct the credit before this time, because its subscription or one of the "
        "subscription's credits has just changed",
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
    author: str | None = Field(description="The staff id of the person who created the link")
    created_at: TimeText


class MismatchResponse(Answer):
    """A value of a subscription that another producer has published, and that billing does not have."""

    field: str = Field(description="`price`, `term`, `starts_on` or `ends_on`")
    since: date = Field(description="The first day for which the values differ")
    billing: str = Field(description="The value in billing. It is empty for a missing end date")
    sla: str = Field(description="The value with which the SLA service has calculated the credit")


class CreditRecordResponse(BookedCreditResponse):
    owed: MoneyText = Field(
        default="0.00",
        description="If the credit `forfeits`, the unpaid part that is still owed because an invoice could "
        "have deducted it. It is 0 while the subscription has no end",
    )
    entries: list[LedgerEntryResponse]
    undoable: list[LedgerEntryResponse] = Field(default=[], description="The settlements that can be undone")
    emails_on: bool = Field(default=False, description="Whether customers get emails about credits")
    releases: list[ReleaseResponse]
    claims: list[ClaimResponse] = Field(default_factory=list)
    hold: HeldCreditResponse | None = Field(
        description="The reason why the credit is on hold, or null if it is not on hold"
    )
    mismatch: MismatchResponse | None = None
    link: LinkResponse | None
    batch: str | None = Field(default=None, description="The id of the open batch that contains the credit")
    transfer_problem: str | None = Field(
        default=None,
        description="What went wrong in transferring the credit to another billing system, if anything",
    )
    event: dict[str, Any] = Field(
        description="The event of the credit's latest revision, as published on the topic sla.credits. "
        "Goodwill has a `GoodwillRevision`, with its reason in `calculation`"
    )


class ReleasedResponse(Answer):
    credits: list[str] = Field(description="The ids of the credits that this request has released")


class DeclinedResponse(Answer):
    credits: list[str]


class GoodwillCredit(Answer):
    account: str
    subscription: str
    credit: str
    amount: MoneyText
    currency: str
    held: bool = Field(default=False, description="Whether a daily limit puts the credit on hold")
    earlier: MoneyText = Field(default="0.00", description="The subscription's other recent goodwill")
    received: MoneyText = Field(
        default="0.00", description="In a withdrawal, the amount that was already deducted or paid"
    )


class GoodwillResponse(Answer):
    credits: list[GoodwillCredit]
    totals: dict[str, MoneyText] = Field(description="The sum of the credits in each currency")
    is_first: bool = Field(default=False, description="Whether this is the first goodwill ever given")
    is_repeat: bool = Field(description="Whether an earlier request already had the same effect")


class GoodwillSums(Answer):
    """The sums of goodwill in each currency: in total, by the month in which it was given, and by account."""

    total: dict[str, MoneyText]
    months: dict[str, dict[str, MoneyText]]
    accounts: dict[str, dict[str, MoneyText]]


class ProposedDeadline(Answer):
    """The last day on which the customer could claim a credit, if the credit were booked now."""

    credit: str
    claim_until: date
    is_over: bool


class LimitPreviewResponse(Answer):
    held: list[str] = Field(
        description="The ids of the credits that the request's `revisions` would put on hold"
    )
    unpublished_events: int = Field(
        description="The number of subscription changes that billing has not published to Kafka yet"
    )
    payable: dict[str, str] = Field(
        default={},
        description="For each credit id, the amount that the request's `conditions` would make payable. A "
        "negative amount would no longer be payable",
    )
    unclaimed: dict[str, str | None] = Field(
        default={},
        description="The claim status that each credit in `payable` would have: claimable, expired, or null "
        "if the credit would not wait for a claim",
    )
    deducted: dict[str, str] = Field(
        default={},
        description="For each credit that the request would lower, the amount that the customer has already "
        "received",
    )
    released: dict[str, str] = Field(default={}, description="The total that staff have released, by credit")


LIST_CREDITS = Endpoint("GET", "/credits", list[BookedCreditResponse])
GET_CREDIT = Endpoint("GET", "/credits/{credit}", CreditRecordResponse)
LIST_CREDIT_STATUSES = Endpoint("GET", "/credit-statuses", list[CreditStatus])
LIST_SUBSCRIPTION_CREDITS = Endpoint("GET", "/subscriptions/{subscription}/credits", list[CreditResponse])
LIST_LEDGER_ENTRIES = Endpoint("GET", "/subscriptions/{subscription}/ledger", list[LedgerEntryResponse])
SETTLE_CREDIT = Endpoint("POST", "/subscriptions/{subscription}/settlements", list[CreditResponse])
UNDO_SETTLEMENT = Endpoint("POST", "/settlements/undo", NoneType)
CLAIM_CREDIT = Endpoint("POST", "/subscriptions/{subscription}/claims", list[CreditResponse])
LIST_EARLY_CLAIMS = Endpoint("GET", "/accounts/{account}/early-claims", list[EarlyClaim])
LIST_CLAIMS = Endpoint("GET", "/subscriptions/{subscription}/claims", list[ClaimResponse])
LIST_HELD_CREDITS = Endpoint("GET", "/held", list[HeldCreditResponse])
GET_CREDIT_REVIEWS = Endpoint("GET", "/accounts/{account}/credit-reviews", CreditReviews)
GET_OWN_REVIEWS = Endpoint("GET", "/portal/accounts/{account}/credit-reviews", CreditReviews)
RELEASE_CREDIT = Endpoint("POST", "/subscriptions/{subscription}/releases", list[CreditResponse])
RELEASE_CREDITS = Endpoint("POST", "/releases", ReleasedResponse)
DECLINE_CREDITS = Endpoint("POST", "/declines", DeclinedResponse)
GIVE_GOODWILL = Endpoint("POST", "/goodwill", GoodwillResponse)
WITHDRAW_GOODWILL = Endpoint("POST", "/goodwill/withdrawals", GoodwillResponse)
SUM_GOODWILL = Endpoint("GET", "/goodwill", GoodwillSums)
WITHDRAW_DECLINES = Endpoint("POST", "/declines/withdrawals", DeclinedResponse)
PREVIEW_LIMITS = Endpoint("POST", "/credit-limits/preview", LimitPreviewResponse)
PREVIEW_DEADLINES = Endpoint("POST", "/claim-deadlines/preview", list[ProposedDeadline])
CREATE_CREDIT_LINK = Endpoint("PUT", "/credits/{credit}/link", LinkResponse)
END_CREDIT_LINK = Endpoint("DELETE", "/credits/{credit}/link", NoneType)
GET_CREDIT_LINK = Endpoint("GET", "/credit-links/{number}", LinkResponse)
LIST_QUARANTINED = Endpoint("GET", "/quarantine", list[QuarantinedCreditResponse])
RESOLVE_QUARANTINED = Endpoint("POST", "/quarantine/{id}/resolution", NoneType)
