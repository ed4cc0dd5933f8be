"""Billing's endpoints that turn the emails to customers about statements and credits on or off."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText


class SwitchResponse(Answer):
    on: bool = False
    changed_at: TimeText | None = None
    author: str | None = None
    waiting: int = Field(description="How many accounts are queued")


class CustomerEmailsResponse(Answer):
    statements: SwitchResponse = Field(description="The statement after each month")
    credits: SwitchResponse = Field(
        description="An email when credits are approved, revised or to be claimed"
    )


GET_CUSTOMER_EMAILS = Endpoint("GET", "/customer-emails", CustomerEmailsResponse)
SWITCH_CUSTOMER_EMAILS = Endpoint("PUT", "/customer-emails", CustomerEmailsResponse)
