"""The bodies and queries of requests about credits and their transfers."""

from __future__ import annotations

from datetime import date
from typing import Annotated

from pydantic import Field, StringConstraints, model_validator

from garant.choices import CreditStatus
from garant.client.billing.credits import MAX_CREDITS_AT_ONCE
from garant.client.fields import Id
from garant.client.support.fields import RequestTime
from shared.requests.billing.fields import Day, Line, Money, Reason, SignedMoney
from shared.requests.request_body import RequestBody
from shared.web.api import AnyId, ShortText, Text
from shared.web.paging import PageByNumber

_WordedReason = Annotated[Reason, Field(pattern=r"^[^\x00]*\w[^\x00]*$")]
Revision = tuple[AnyId, AnyId, AnyId, SignedMoney]
NewRestrictions = tuple[SignedMoney, bool, date | None, bool]


class CreditQuery(PageByNumber):
    """Filters for the list of credits. A credit must match all of them."""

    after: int = Field(default=0, ge=0, lt=2**63, description="Only credits with lower numbers than this")
    status: CreditStatus | None = None
    account: AnyId | None = None
    search: Text | None = Field(
        default=None, description="A part of an account, its customer's name or a credit's id"
    )


class SettleCredit(RequestBody):
    """Settles a credit without an invoice from Garant. Without a `document`, a `reason` is needed: a positive
    `amount` is then a payout to the customer, and a negative one waives the customer's debt. `settlement` is
    an idempotency key that the caller chooses."""

    settlement: Annotated[Text, StringConstraints(min_length=1, max_length=600)]
    credit: AnyId
    amount: SignedMoney
    reason: Reason | None = None
    document: Line | None = Field(
        default=None,
        description="The number of the invoice or credit note with which another billing system deducted "
        "the amount. An amount below zero says that it was voided",
    )
    document_date: Day | None = Field(
        default=None,
        description="The date on that document, for the roll-forward. With the amount 0, it corrects the "
        "date of a document that is booked already",
    )

    @model_validator(mode="after")
    def _check_reason(self) -> SettleCredit:
        if self.reason is None and self.document is None:
            raise ValueError("give the document that deducted the credit, or a reason")
        if self.document_date and self.document is None:
            raise ValueError("give the number of the document whose date this is")
        return self


class MarkAsPaid(RequestBody):
    """Marks credits that were paid before you began to use Garant. `settlement` is an idempotency key."""

    settlement: Line
    credits: dict[AnyId, Money] = Field(max_length=MAX_CREDITS_AT_ONCE, description="What is unpaid, by id")


class UndoSettlement(RequestBody):
    credit: AnyId
    entry: int = Field(description="The `sequence` of the settlement's ledger entry")
    author: Line
    reason: Reason = Field(description="The customer reads it")


class ReleaseCredit(RequestBody):
    """Releases a held credit, recording who decided that (`author`) and why.

    `release` is an idempotency key that the caller chooses. If `amount` is given and differs from the amount
    that is currently held, nothing is released.
    """

    release: Id
    credit: AnyId
    author: Line
    reason: Reason
    amount: Money | None = None


class ReleaseCredits(RequestBody):
    """Releases several held credits, recording who decided that (`author`) and why.

    `release` is an idempotency key that the caller chooses.
    """

    release: Id
    credits: dict[AnyId, Money] = Field(
        max_length=MAX_CREDITS_AT_ONCE,
        description="The amount that is held of each credit, by the credit's id",
    )
    author: Line
    reason: Reason


class ResolveConflicting(RequestBody):
    """Records the decision on a conflicting credit."""

    resolution: Reason
    book: bool = Field(default=False, description="Book the total of a credit that was restated")


class WithdrawDeclines(RequestBody):
    credits: list[AnyId] = Field(max_length=MAX_CREDITS_AT_ONCE)
    author: ShortText = Field(min_length=1)


class DeclineCredits(WithdrawDeclines):
    reason: _WordedReason | None = Field(default=None, description="The customer reads it")
    amounts: dict[AnyId, Money] = Field(default={}, description="What you expect to be unpaid, by credit")


class _GoodwillDecision(RequestBody):
    reason: _WordedReason = Field(description="The customer reads it")
    author: Line
    dry_run: bool = Field(default=False, description="Only show what would happen")


class GiveGoodwill(_GoodwillDecision):
    """Gives a goodwill credit of an `amount`, or of a `percent` of the monthly fee, to each of the
    `subscriptions` or to all that used `target`. `goodwill` is an idempotency key that the caller chooses."""

    goodwill: Line
    subscriptions: list[AnyId] = Field(default=[], max_length=MAX_CREDITS_AT_ONCE)
    target: AnyId | None = None
    at: RequestTime | None = Field(default=None, description="When targets and fees count; by default now")
    amount: Money | None = None
    percent: str | None = Field(default=None, pattern=r"^[0-9]{1,4}(\.[0-9]{1,4})?$")

    @model_validator(mode="after")
    def _check_choices(self) -> GiveGoodwill:
        if bool(self.subscriptions) == bool(self.target) or bool(self.amount) == bool(self.percent):
            raise ValueError("give either subscriptions or a target, and either an amount or a percentage")
        return self


class WithdrawGoodwill(_GoodwillDecision):
    credit: AnyId
    all: bool = Field(default=False, description="Also the credits that were given together with it")


class ClaimCredit(RequestBody):
    """Records that the customer has asked for a credit. `author` is the person who records the claim.

    `claim` is an idempotency key that the caller chooses.
    """

    claim: Id
    credit: AnyId = Field(description="That of a month, quarter or year need not be granted yet")
    author: Line
    asked_on: Day | None = Field(default=None, description="The local date of the request; by default today")
    reference: Line | None = Field(default=None, description="Where the request is, such as a ticket")
    reason: Reason | None = Field(default=None, description="Why it is accepted even if it is late")


class OwnClaim(RequestBody):
    contact: Id = Field(description="Who claims")


class ProposedRenewals(RequestBody):
    revisions: list[tuple[str, date | None]] = Field(
        max_length=5_000,
        description="The value and the header `claim_until` of each record of sla.credits, in order",
    )


class ProposedRevisions(RequestBody):
    revisions: list[Revision] = Field(description="Each with account, credit, currency and amount, in order")
    conditions: dict[AnyId, NewRestrictions] = Field(
        default={},
        description="By the id of a booked credit: its new total and its restrictions, which are whether it "
        "needs a claim, by which day, and whether it is forfeited at the end",
    )


class TransferQuery(PageByNumber):
    """The transfers to list."""

    waiting: bool | None = Field(default=None, description="true: only what no invoice or batch has yet")
    only_problems: bool = Field(default=False, description="true: only what is hindered now")


class RetryTransfers(RequestBody):
    """Retries the transfer of one `credit`, or by default all transfers that have a problem.
    `to_new_system` also lets that credit go to the new billing system after a switch."""

    credit: AnyId | None = None
    to_new_system: bool = False
