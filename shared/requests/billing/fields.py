"""Field types that several requests to billing share."""

from __future__ import annotations

from datetime import date
from typing import Annotated

from pydantic import AfterValidator, Field, StringConstraints

from garant.client.fields import Id
from garant.events import MAX_TARGETS
from garant.events.subscriptions import MAX_PLAN
from garant.time import FIRST_YEAR, LAST_YEAR
from shared.web.api import Text


def _check_distinct(targets: list[str]) -> list[str]:
    if len(set(targets)) != len(targets):
        raise ValueError("a target is named twice")
    return targets


Targets = Annotated[list[Id], Field(max_length=MAX_TARGETS), AfterValidator(_check_distinct)]
Money = Annotated[str, StringConstraints(pattern=r"^[0-9]{1,12}(\.[0-9]{1,2})?$")]
SignedMoney = Annotated[str, StringConstraints(pattern=r"^-?[0-9]{1,12}(\.[0-9]{1,2})?$")]
PlanName = Annotated[Text, StringConstraints(max_length=MAX_PLAN)]
"""The name of a plan in the terms, or "" for the base terms."""
Reason = Annotated[Text, StringConstraints(strip_whitespace=True, min_length=3)]
Line = Annotated[Text, StringConstraints(strip_whitespace=True, min_length=1, max_length=200)]
ProductName = Annotated[
    Text, StringConstraints(max_length=100), AfterValidator(lambda name: " ".join(name.split()))
]
"""The name by which a customer knows a subscription, on one line; empty for none."""
Day = Annotated[date, Field(ge=date(FIRST_YEAR, 1, 1), le=date(LAST_YEAR, 12, 31))]
"""A local date. The limits catch typing errors, which would lead to invoices for centuries."""
