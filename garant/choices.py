"""The fixed sets of values, such as languages and severities, that events, locales and HTTP APIs share.

They have their own module so that a command can import an API's models without loading msgspec or the
locales.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Literal, get_args

Language = Literal["fr", "de", "it", "en"]
LANGUAGES: tuple[Language, ...] = get_args(Language)
Severity = Literal["down", "serious", "moderate", "limited"]
State = Literal["up", "down", "unmeasured"]
Term = Literal["year", "half-year", "quarter", "month"]
"""A subscription's billing period."""
TERM_MONTHS: dict[str, int] = {"year": 12, "half-year": 6, "quarter": 3, "month": 1}
PeriodLength = Literal["month", "quarter", "year"]
"""The length of the calendar period for which uptime is compared with the promised percentage."""
V2_TERMS = ("half-year", "quarter")
"""The billing periods whose subscriptions start with `SubscriptionStartedV2`."""
AlertKind = Literal["target", "ticket", "budget", "outage"]
DocumentKind = Literal["invoice", "credit_note", "document"]
"""What can settle a credit: an invoice or a credit note of Garant's own, or another system's document."""
CreditStatus = Literal["claimable", "expired", "held", "open", "deducted", "written-off"]
"""The status of a credit:

- claimable: nothing is deducted until the customer claims the credit.
- expired: the customer had to claim the credit, and the last day for the claim has passed.
- held: the credit exceeds a daily limit or is under review. Nothing is deducted until staff release it.
- open: the next invoice deducts the credit, or charges back an amount that was deducted in excess.
- deducted: invoices have deducted the whole credit, or staff have settled it by hand.
- written-off: no amount remains open, and some or all of the credit was forfeited.
"""


class Role(StrEnum):
    """The role of a member of staff, which decides what that person may change.

    Every role may read everything. An auditor may only read.
    """

    SUPPORT = "support"
    BILLING = "billing"
    OPERATIONS = "operations"
    AUDITOR = "auditor"
    ADMIN = "admin"
