"""The status service's endpoint for the credits that are earned so far, but not granted yet."""

from __future__ import annotations

from garant.client.answer import Answer
from garant.client.endpoint import Endpoint
from garant.client.fields import Money


class ExpectedCredit(Answer):
    account: str
    subscription: str
    credit: str
    period: str
    currency: str
    amount: Money


LIST_EXPECTED_CREDITS = Endpoint("GET", "/expected-credits", list[ExpectedCredit])
