"""The signed list of outages, uptime results and credits that is attached to a monthly statement. The file
has one line of JSON, followed by a line with the signature.

Customers keep these files for years, and old files must stay readable, so every new field needs a default.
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
"""The pattern for a tzdata version. It is strict because the value comes from the vendor's file, and Garant
shows it to the customer as part of a `pip install` command."""


class SignedOutage(Figures):
    """An outage in the signed list. If the outage was still ongoing, `ends_at` is the time of its last
    observation."""

    subscription: str
    starts_at: Time
    ends_at: Time
    down_ms: int
    excluded_ms: int = Field(default=0, exclude_if=not_)  # excluded downtime, not part of `down_ms`


class SignedVerdict(Figures):
    """The uptime of a closed month, quarter or year in the signed list, and whether it met the target."""

    subscription: str
    period: str
    down_ms: int
    uptime_percent: str | None
    met: bool | None
    # Omitted if false, so that the signed bytes of lists without this right do not change.
    may_terminate: bool = Field(default=False, exclude_if=not_)


class SignedCredit(Figures):
    credit: str
    total: Money
    currency: str


class MonthlyList(Figures):
    """An account's outages, uptime results and credits for one month, according to the journal entries that
    were recorded up to `through`. If `month` is None, the list covers the account's whole history."""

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
    """The version of the time zone database with which the figures were calculated. `rules` is the version of
    the calculation rules. Both are None in lists from release 0.3.0 and earlier."""
