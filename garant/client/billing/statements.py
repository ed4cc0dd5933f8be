"""Billing's endpoints and response models for monthly statements."""

from __future__ import annotations

from datetime import date
from typing import Any, Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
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
    document: str | None = Field(default=None, description="The invoice that deducted it, or took it back")
    claim_until: date | None = Field(default=None, description="Null where it can be claimed at any time")


class CreditRevision(Answer):
    revision: int
    booked_on: date
    amount: Money = Field(description="By how much it changed the credit")


class StatementCredit(Answer):
    """A credit on a monthly statement, with the state that it has in the ledger when the statement is
    created."""

    credit: str
    subscription: str
    cause: str
    period: str
    is_of_month: bool = Field(
        description="False: it is for other time, and was booked or revised in the month"
    )
    currency: str
    total: Money
    is_under_review: bool = Field(description="The total is not approved")
    revisions: list[CreditRevision]
    parts: list[CreditPart]
    calculation: dict[str, Any] = Field(default={}, exclude=True)


class Statement(Answer):
    """A customer's monthly statement, with uptime, response times and credits."""

    account: str
    month: str
    provisional: bool = Field(description="The month is not over, or not closed")
    zone: str
    as_of: Time
    language: Language = Field(description="The customer's")
    subscriptions: list[SubscriptionMonth]
    responses: list[FirstResponse]
    late_facts: list[LateFact] = Field(default=[], description="Those about the month, or recorded in it")
    subjects: dict[str, str] | None = Field(description="By ticket; null where support did not answer")
    credits: list[StatementCredit]
    has_unbooked_credit: bool = Field(description="A credit for the month is in the quarantine")


class ListedStatement(Answer):
    month: str
    provisional: bool = Field(description="The month is not over, or not closed")


LIST_STATEMENTS = Endpoint("GET", "/accounts/{account}/statements", list[ListedStatement])
GET_STATEMENT = Endpoint("GET", "/accounts/{account}/statements/{month}", Statement)
LIST_OWN_STATEMENTS = Endpoint("GET", "/portal/accounts/{account}/statements", list[ListedStatement])
GET_OWN_STATEMENT = Endpoint("GET", "/portal/accounts/{account}/statements/{month}", Statement)
