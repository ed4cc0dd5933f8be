"""The status service's endpoint for the credits that are earned so far, but not granted yet."""

from __future__ import annotations

from contextlib import suppress

from garant.client import RequestRefused, ServiceClient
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


def fetch_expected_total(status: ServiceClient, subscription: str) -> int:
    """Returns the total of the credits that a subscription has earned but that are not granted yet, in
    hundredths of the currency's unit. Returns 0 if the request to the status service fails."""
    with suppress(RequestRefused):
        return sum(
            one.amount for one in status.call(LIST_EXPECTED_CREDITS) if one.subscription == subscription
        )
    return 0
