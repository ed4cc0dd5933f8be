"""Billing's endpoints that turn the emails to customers about statements and credits on or off."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText


class SwitchResponse(Answer):
    on: bool = False
    changed_at: TimeText | None = None
    author: str | None = None
    waiting: int = Field(description="The number of accounts that are queued for this kind of email")


class CustomerEmailsResponse(Answer):
    statements: SwitchResponse = Field(
        description="Whether customers are emailed their statement after each month"
    )
    credits: SwitchResponse = Field(
        description="Whether customers are emailed when a credit is approved, is revised or must be claimed"
    )


GET_CUSTOMER_EMAILS = Endpoint("GET", "/customer-emails", CustomerEmailsResponse)
SWITCH_CUSTOMER_EMAILS = Endpoint("PUT", "/customer-emails", CustomerEmailsResponse)
