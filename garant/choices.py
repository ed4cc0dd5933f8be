"""The fixed sets of values that events, locales and HTTP contracts share.

They stand apart so that a command can read a contract without loading msgspec or the locales.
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
"""The calendar period in which uptime is judged."""
V2_TERMS = ("half-year", "quarter")
"""The billing periods that need the event `SubscriptionStartedV2`, which earlier releases reject."""
COUNTS_WARNING = (
    "Garant 0.2.0 and earlier reject RequestsCounted: upgrade all services, and your own consumers of "
    "uptime.changes and sla.journal"
)
V2_TERMS_WARNING = (
    "Only if you are upgrading Garant: finish that first, including your own programs that read "
    "subscriptions. Earlier releases permanently reject quarterly and half-yearly subscriptions"
)
AlertKind = Literal["target", "ticket", "budget", "outage"]
CreditStatus = Literal["claimable", "expired", "held", "open", "deducted", "written-off"]
"""What became of a credit:

- claimable: nothing is deducted until the customer asks for it.
- expired: the same, but its last day is over.
- held: beyond a daily limit or under review, so nothing is deducted until somebody releases it.
- open: the next invoice deducts it, or takes it back.
- deducted: nothing is left; invoices deducted it, or somebody settled it by hand.
- written-off: nothing is left, and some or all of it was forfeited.
"""


class Role(StrEnum):
    """What a person does all day. Everybody with a role may read everything; an auditor does no more."""

    SUPPORT = "support"
    BILLING = "billing"
    OPERATIONS = "operations"
    AUDITOR = "auditor"
    ADMIN = "admin"
