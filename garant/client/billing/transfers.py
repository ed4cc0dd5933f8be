"""Billing's endpoints and response models for credits that a connector transfers to another billing
system."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText, TimeText


class TransferResponse(Answer):
    """A credit that another billing system is to deduct."""

    number: int
    reference: str = Field(
        description="The id under which the other billing system stores the credit. It consists of the "
        "credit's id and revision"
    )
    account: str
    subscription: str
    credit: str
    amount: MoneyText
    currency: str
    document: str | None = Field(
        description="The number of the invoice or credit note that deducted the credit"
    )
    problem: str | None = Field(
        description="What went wrong in transferring the credit to the other billing system, if anything"
    )
    changed_at: TimeText


LEFT_BEHIND = "the previous billing system may deduct this credit: "
"""How the `problem` of a credit begins that waits for a person after a switch of billing systems."""


class RetriedResponse(Answer):
    transfers: int = Field(
        description="The number of transfers that billing will check with the other billing system in its "
        "next run"
    )


LIST_TRANSFERS = Endpoint("GET", "/transfers", list[TransferResponse])
RETRY_TRANSFERS = Endpoint("POST", "/transfers/retry", RetriedResponse)
