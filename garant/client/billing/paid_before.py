"""Billing's endpoints and response models for credits that the vendor paid before it used Garant."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.billing.credits import CreditResponse
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText


class UnpaidCredit(CreditResponse):
    unpaid: MoneyText = Field(description="The amount that is open or unclaimed")


class UnpaidCredits(Answer):
    credits: list[UnpaidCredit]
    totals: dict[str, MoneyText] = Field(description="The sum of the unpaid amounts in each currency")


class MarkedAsPaid(Answer):
    credits: list[str] = Field(description="The ids of the credits that were marked as paid")
    skipped: dict[str, str] = Field(description="For each skipped credit's id, why it was not marked")


LIST_UNPAID_BEFORE = Endpoint("GET", "/paid-before", UnpaidCredits)
MARK_PAID_BEFORE = Endpoint("POST", "/paid-before", MarkedAsPaid)
