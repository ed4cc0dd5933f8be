"""Billing's endpoints and response models for monthly statements."""

from __future__ import annotations

from datetime import date
from typing import Any, Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.billing.portal import EarlyClaim
from garant.client.endpoint import Endpoint
from garant.client.fields import Money, Time
from garant.client.status.account_month import FirstResponse, SubscriptionMonth
from garant.client.status.late_facts import LateFact

Outcome = Literal[
    "deducted", "settled", "written-off", "open", "to-take-back", "under-review", "claimable", "expired"
]


class CreditPart(Answer):
    """A portion of a credit with one outcome, such as the amount that one invoice deducted. The parts of a
    credit add up to its total."""

    outcome: Outcome
    amount: Money
    document: str | None = Field(
        default=None, description="The number of the invoice that deducted this amount, or charged it back"
    )
    claim_until: date | None = Field(
        default=None,
        description="The last day on which the customer can claim this amount, or null if there is no such "
        "deadline",
    )
    decline_reason: str | None = Field(default=None, description="Why staff declined this part, if they did")
    settled_as: str | None = Field(
        default=None,
        description="How a `settled` part was settled: payout, waiver, offset (against another credit), or "
        "credit-note",
    )
    credit_note: str | None = Field(default=None, description="The number of Garant's own credit note")


class CreditRevision(Answer):
    revision: int
    booked_on: date
    amount: Money = Field(description="The amount by which this revision changed the credit")


class StatementCredit(Answer):
    """A credit on a monthly statement, with the state that it has in the ledger when the statement is
    created."""

    credit: str
    subscription: str
    cause: str
    period: str
    is_of_month: bool = Field(
        description="Whether the credit is for the statement's month. If false, the credit is for another "
        "period, and is listed because it was booked or revised in this month"
    )
    currency: str
    total: Money
    is_under_review: bool = Field(
        description="Whether the total is not approved yet, such as when the credit is on hold or revisions "
        "are missing"
    )
    awaits_approval: bool = Field(default=False, description="Whether staff have yet to approve the claim")
    revisions: list[CreditRevision]
    parts: list[CreditPart]
    calculation: dict[str, Any] = Field(default={}, exclude=True)


class Statement(Answer):
    """A customer's monthly statement, with uptime, response times and credits."""

    account: str
    month: str
    provisional: bool = Field(
        description="Whether the figures are provisional, because the month has not ended or is not closed "
        "yet"
    )
    zone: str
    as_of: Time
    language: Language = Field(description="The customer's language")
    subscriptions: list[SubscriptionMonth]
    responses: list[FirstResponse]
    late_facts: list[LateFact] = Field(
        default=[], description="The late facts that affect this month or were recorded in this month"
    )
    subjects: dict[str, str] | None = Field(
        description="The subject of each ticket, by ticket id. Null if the support service did not respond"
    )
    credits: list[StatementCredit]
    has_unbooked_credit: bool = Field(
        description="Whether a credit for this month contradicts the ledger, and is therefore not booked"
    )
    early_claims: list[EarlyClaim] = Field(
        default=[], description="The early claims for the month, its quarter or its year"
    )
    target_names: dict[str, str] = Field(
        default={}, description="The names of targets as the customer sees them, by id"
    )
    subscription_names: dict[str, str] = Field(
        default={}, description="The names of subscriptions as the customer sees them, by id"
    )


class ListedStatement(Answer):
    month: str
    provisional: bool = Field(
        description="Whether the figures are provisional, because the month has not ended or is not closed "
        "yet"
    )
    was_sent: bool = False


class StatementChange(Answer):
    """A figure or result that has changed since the statement was emailed, such as the amount of a credit."""

    kind: str = Field(
        description="uptime, downtime (of a month inside a quarter or year), termination, response, "
        "resolution, or a credit's cause followed by `-credit`"
    )
    subscription: str
    name: str = Field(
        description="The period, the ticket id or the start of the outage. Empty if `kind` is termination"
    )
    currency: str = Field(description="The currency, or empty unless a credit has changed")
    before: str | None = Field(
        description="The emailed result, if any: met, missed, granted, a duration or an amount"
    )
    under_review_before: bool
    after: str | None = Field(
        description="The current result, like `before`; or `waiting` if a deadline is running again"
    )
    under_review_after: bool


class OutdatedStatement(Answer):
    """A statement that has changed since it was last emailed."""

    statement: str = Field(description="The statement's id, in the form ACCOUNT/MONTH")
    account: str
    month: str
    sent_at: Time = Field(
        description="When billing handed the statement, or its latest correction, to the support service. "
        "Support's `POST /deliveries/search` says whether the emails have left"
    )
    changes: list[StatementChange]
    requested_at: Time | None = Field(
        description="When staff asked to send the correction; null unless it is waiting to be sent"
    )
    problem: str | None = Field(
        description="Why the correction was not sent: no-recipient, no-statement or refused"
    )


class DecidedStatements(Answer):
    statements: list[OutdatedStatement]


LIST_OUTDATED_STATEMENTS = Endpoint("GET", "/customer-emails/outdated-statements", list[OutdatedStatement])
SEND_CORRECTIONS = Endpoint("POST", "/customer-emails/outdated-statements/send", DecidedStatements)
DISMISS_CORRECTIONS = Endpoint("POST", "/customer-emails/outdated-statements/dismiss", DecidedStatements)
LIST_STATEMENTS = Endpoint("GET", "/accounts/{account}/statements", list[ListedStatement])
GET_STATEMENT = Endpoint("GET", "/accounts/{account}/statements/{month}", Statement)
LIST_OWN_STATEMENTS = Endpoint("GET", "/portal/accounts/{account}/statements", list[ListedStatement])
GET_OWN_STATEMENT = Endpoint("GET", "/portal/accounts/{account}/statements/{month}", Statement)
