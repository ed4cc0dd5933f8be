"""Billing's endpoints and response models for the usage fees of subscriptions."""

from __future__ import annotations

from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import MoneyText

USAGE_NOTE = "Usage fees count for credits and caps. Garant's own invoices do not charge them"
USAGE_PROBLEMS = {
    "unknown": "there is no such subscription; check the subscription, customer and product",
    "several": "several subscriptions fit; name the product or the subscription",
    "twice": "another row has the same subscription and month; give the month's total in one row",
    "outside": "the subscription has no day of service in this month; correct the month",
    "future": "this month has not begun; correct the month",
    "final": "the stored amount has the latest possible `at`; publish the new amount with the same `at`",
}


class UsageMonth(Answer):
    account: str
    subscription: str
    month: str = Field(description='For example "2027-01"')


class UsageFee(UsageMonth):
    """A subscription's total usage fee for one month, in the subscription's currency."""

    amount: MoneyText


class EnteredFee(UsageFee):
    outcome: Literal["new", "corrected", "unchanged", "refused"]
    currency: str
    previous: MoneyText | None = Field(description="The amount that applied before, if any")
    problem: str | None = Field(description=f"Why a dry run refuses the row: {', '.join(USAGE_PROBLEMS)}")


class EnteredUsage(Answer):
    rows: list[EnteredFee] = Field(description="The result for each row, in the order of the request")


ENTER_USAGE = Endpoint("POST", "/usage", EnteredUsage)
LIST_USAGE = Endpoint("GET", "/usage", list[UsageFee])
LIST_MISSING_USAGE = Endpoint("GET", "/missing-usage", list[UsageMonth])
