"""The schema of the terms in `TermsPublished`: all sections are required, there are no plans, and unknown
fields are ignored.

Do not change anything here, not even a regular expression. A replay must accept and reject the same terms as
the original run, with the same error messages. `TermsPublished` converts these classes to
`garant.terms.Terms`, which all other code uses.
"""

from __future__ import annotations

from datetime import date
from decimal import Decimal
from typing import Annotated

from msgspec import Meta, Struct

from garant import terms
from garant.terms import Hours, ZoneKey


class StartedDayV1(Struct, frozen=True, tag_field="rule", tag="started-day"):
    pass


class ExactV1(Struct, frozen=True, tag_field="rule", tag="exact"):
    pass


class TierV1(Struct, frozen=True):
    below_percent: Decimal
    percent_of_fee: Decimal

    def __post_init__(self) -> None:
        terms.Tier(self.below_percent, self.percent_of_fee)  # checks the bounds


class TiersV1(Struct, frozen=True, tag_field="rule", tag="tiers"):
    tiers: Annotated[tuple[TierV1, ...], Meta(max_length=100)]


class MaintenanceV1(Struct, frozen=True):
    excluded: bool
    notice_hours: Hours


class UptimeTermsV1(Struct, frozen=True):
    target_percent: Decimal
    close_after_hours: Hours
    bridge_hours: Hours
    maintenance: MaintenanceV1
    credit: StartedDayV1 | ExactV1 | TiersV1

    def __post_init__(self) -> None:
        terms.check_range("target_percent", self.target_percent, 0, 100)


class OutageTermsV1(Struct, frozen=True):
    longer_than_hours: Hours
    credit: StartedDayV1 | ExactV1


class HolidayHoursV1(terms.HolidayHours, frozen=True, forbid_unknown_fields=False):
    pass


class WeekV1(terms.Week, frozen=True, forbid_unknown_fields=False):
    pass


_Allowance = Annotated[str, Meta(pattern=r"^[0-9]{1,4}(h|bd)$(?!\n)")]


class AllowancesV1(Struct, frozen=True):
    down: _Allowance
    serious: _Allowance
    moderate: _Allowance
    limited: _Allowance


class FirstResponseTermsV1(Struct, frozen=True, rename={"on_premises": "on-premises"}):
    cloud: AllowancesV1
    on_premises: AllowancesV1


class SupportTermsV1(Struct, frozen=True):
    week: WeekV1
    business_day_minutes: Annotated[int, Meta(ge=1, le=1_440)]
    holidays: Annotated[tuple[date | HolidayHoursV1, ...], Meta(max_length=1_000)]
    at_risk_percent: Annotated[int, Meta(ge=1, le=100)]
    news_grace_minutes: Annotated[int, Meta(ge=0, le=100_000)]
    first_response: FirstResponseTermsV1


class QuotaTermsV1(Struct, frozen=True):
    chf_per_hour: Decimal
    warn_percent: Annotated[tuple[Annotated[int, Meta(ge=1, le=1_000)], ...], Meta(max_length=20)]

    def __post_init__(self) -> None:
        terms.QuotaTerms(self.chf_per_hour, self.warn_percent)  # checks the bounds


class TermsV1(Struct, frozen=True):
    """A complete document of terms. Every field is required."""

    zone: ZoneKey
    uptime: UptimeTermsV1
    outage: OutageTermsV1
    support: SupportTermsV1
    quota: QuotaTermsV1
