"""Billing's endpoints and response models for credits that a connector transfers to another billing
system."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText


class TransferResponse(Answer):
    """A credit that another billing system is to deduct."""

    number: int
    reference: str = Field(description="What the other system knows the credit by: its id and revision")
    account: str
    subscription: str
    credit: str
    amount: MoneyText
    currency: str
    document: str | None = Field(description="The number of the invoice or credit note that deducted it")
    problem: str | None = Field(description="Why the other system does not have it as it should")
    changed_at: TimeText


class RetriedResponse(Answer):
    transfers: int = Field(description="How many the other system is asked about in the next round")


LIST_TRANSFERS = Endpoint("GET", "/transfers", list[TransferResponse])
RETRY_TRANSFERS = Endpoint("POST", "/transfers/retry", RetriedResponse)
