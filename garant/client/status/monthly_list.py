"""The signed list that a statement carries: one line of JSON, followed by its signature line.

Customers keep these for years, so a new field needs a default.
"""

from __future__ import annotations

from operator import not_
from typing import Literal

from garant.client.answer import Field
from garant.client.fields import Money, Time
from garant.client.status.figures import Figures

ATTACHMENT = "signed-list.jsonl"
"""The list's file name inside the PDF."""
TZDATA_VERSION = r"^[0-9][0-9a-z.]{0,19}$"
"""The vendor names the version, and the customer is told to put it into a command."""


class SignedOutage(Figures):
    """An outage that was still going on ends at its last observation."""

    subscription: str
    starts_at: Time
    ends_at: Time
    down_ms: int


class SignedVerdict(Figures):
    """The result of a closed month, quarter or year."""

    subscription: str
    period: str
    down_ms: int
    uptime_percent: str | None
    met: bool | None
    may_terminate: bool = Field(default=False, exclude_if=not_)  # so that other lists keep their bytes


class SignedCredit(Figures):
    credit: str
    total: Money
    currency: str


class MonthlyList(Figures):
    """An account's month according to the journal entries recorded up to `through`. With no `month`, it
    covers the account's whole history."""

    type: Literal["MonthlyList"] = "MonthlyList"
    account: str
    month: str | None
    zone: str
    through: Time
    outages: list[SignedOutage]
    verdicts: list[SignedVerdict]
    credits: list[SignedCredit]
    rules: int | None = None
    tzdata: str | None = Field(default=None, pattern=TZDATA_VERSION)
    """The versions of the rules and of the time zones that the figures follow; None up to release 0.3.0."""
