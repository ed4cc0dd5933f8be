"""The terms of service as a document; docs/explanation/promises.md explains what they promise."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import date
from decimal import Decimal
from functools import cache, cached_property
from typing import Annotated, Any, Literal, NamedTuple, get_args

from msgspec import UNSET, Meta, Struct, UnsetType
from msgspec.structs import asdict, fields, force_setattr, replace


class Bounds(NamedTuple):
    """The least and the greatest value of a number. msgspec's `Meta` cannot bound a Decimal."""

    least: int
    most: int


Percent = Annotated[Decimal, Bounds(0, 100)]
PercentOfFee = Annotated[Decimal, Bounds(0, 1_000)]
HoursOfFee = Annotated[Decimal, Bounds(0, 100_000)]
Hours = Annotated[int, Meta(ge=0, le=100_000)]
Minutes = Annotated[int, Meta(ge=0, le=100_000)]
ZoneKey = Annotated[str, Meta(max_length=100)]

_PLAIN = re.compile(r"[0-9]{1,10}(\.[0-9]{1,9})?\Z")


def check_range(name: str, value: Decimal, least: int, most: int) -> None:
    """Raises ValueError for a number that is out of bounds, or not written plainly."""
    # The form is checked first: an exact fraction with "1E-400000000" would need all memory.
    if not _PLAIN.match(str(value)) or not least <= value <= most:
        raise ValueError(f"{name} must be between {least} and {most}, written like 99.5")


def unpack_type(annotation: Any) -> Iterator[Any]:
    """An annotation and all that is nested in it: types, the values of a Literal, and constraints."""
    yield annotation
    for argument in get_args(annotation):
        yield from unpack_type(argument)


@cache
def _decimal_bounds(struct: type[Struct]) -> dict[str, Bounds]:
    return {
        field.name: one
        for field in fields(struct)
        for one in unpack_type(field.type)
        if isinstance(one, Bounds)
    }


class _Section(Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A part of the terms. An unknown field is refused: without it, they would promise something else."""

    def __post_init__(self) -> None:
        for name, bounds in _decimal_bounds(type(self)).items():
            if (number := getattr(self, name)) is not None:
                check_range(name, number, *bounds)
        # msgspec leaves a field out only if it is the default itself, and a decoded "1" is only equal to it.
        names, defaults = reversed(self.__struct_fields__), reversed(self.__struct_defaults__)
        for name, default in zip(names, defaults, strict=False):
            if getattr(self, name) == default:
                force_setattr(self, name, default)


class StartedDay(_Section, frozen=True, tag_field="rule", tag="started-day"):
    """Each started 24 hours earn one daily rate."""


class Exact(_Section, frozen=True, tag_field="rule", tag="exact"):
    """Each millisecond of down time earns its local date's rate divided by that date's milliseconds, so many
    `times`."""

    times: Annotated[Decimal, Bounds(0, 1_000)] = Decimal(1)


class PerDay(_Section, frozen=True, tag_field="rule", tag="per-day"):
    """Each date that an outage of more than `longer_than_minutes` touches earns `hours_of_fee`."""

    longer_than_minutes: Minutes
    hours_of_fee: HoursOfFee


class Tier(_Section, frozen=True):
    """Below an uptime of `below_percent`, either `percent_of_fee` of the period's fee is credited, or the fee
    for `hours_of_fee`."""

    below_percent: Percent
    percent_of_fee: PercentOfFee | None = None
    hours_of_fee: HoursOfFee | None = None

    def __post_init__(self) -> None:
        if (self.percent_of_fee is None) == (self.hours_of_fee is None):
            # Histories record the reason for a rejection, and a wrong threshold comes first.
            check_range("below_percent", self.below_percent, *_decimal_bounds(Tier)["below_percent"])
            raise ValueError("a tier needs either percent_of_fee or hours_of_fee")
        super().__post_init__()


class Tiers(_Section, frozen=True, tag_field="rule", tag="tiers"):
    """A part of the period's fee, by its uptime. The lowest tier that was reached counts. Without tiers, the
    promise has no credit."""

    tiers: Annotated[tuple[Tier, ...], Meta(max_length=100)]


class MaintenanceLimit(_Section, frozen=True):
    """So many hours of downtime in a calendar month, quarter or year can be excluded as maintenance."""

    hours: Hours
    per: Literal["month", "quarter", "year"]


class Maintenance(_Section, frozen=True):
    excluded: bool
    notice_hours: Hours
    counts_as_up: bool = False
    limit: MaintenanceLimit | None = None


class UptimeTerms(_Section, frozen=True):
    target_percent: Percent
    close_after_hours: Hours
    bridge_hours: Hours
    maintenance: Maintenance
    credit: StartedDay | Exact | Tiers | PerDay
    period: Literal["month", "quarter"] = "month"
    min_outage_minutes: Minutes = 0
    step_minutes: Minutes = 0


class OutageTerms(_Section, frozen=True):
    longer_than_hours: Hours
    credit: StartedDay | Exact


WEEKDAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")

LocalTime = Annotated[str, Meta(pattern=r"^(([01][0-9]|2[0-3]):[0-5][0-9]|24:00)$(?!\n)")]
Interval = tuple[LocalTime, LocalTime]
"""Opening hours on one date, for example ("08:00", "17:00")."""
Intervals = Annotated[tuple[Interval, ...], Meta(max_length=24)]


def minute_of_day(time: str) -> int:
    """How many minutes after midnight "08:00" is."""
    return int(time[:2]) * 60 + int(time[3:])


def _check_order(intervals: tuple[Interval, ...]) -> None:
    for start, end in intervals:
        if minute_of_day(end) < minute_of_day(start):
            raise ValueError(f"opening hours {start} to {end} end before they begin; split them at midnight")


class HolidayHours(_Section, frozen=True):
    """Other opening hours for one date: a half-day, or hours on a Sunday."""

    date: date
    hours: Intervals

    def __post_init__(self) -> None:
        _check_order(self.hours)


class Week(_Section, frozen=True, omit_defaults=False):
    mon: Intervals = ()
    tue: Intervals = ()
    wed: Intervals = ()
    thu: Intervals = ()
    fri: Intervals = ()
    sat: Intervals = ()
    sun: Intervals = ()

    def __post_init__(self) -> None:
        for name in WEEKDAYS:
            _check_order(getattr(self, name))


Allowance = Annotated[str, Meta(pattern=r"^[0-9]{1,4}(m|h|bd)$(?!\n)")]


class Allowances(_Section, frozen=True):
    down: Allowance
    serious: Allowance
    moderate: Allowance
    limited: Allowance


class FirstResponseTerms(_Section, frozen=True, rename={"on_premises": "on-premises"}):
    """First-response allowances by deployment and severity."""

    cloud: Allowances
    on_premises: Allowances


class SupportTerms(_Section, frozen=True):
    week: Week
    business_day_minutes: Annotated[int, Meta(ge=1, le=1_440)]
    holidays: Annotated[tuple[date | HolidayHours, ...], Meta(max_length=1_000)]
    at_risk_percent: Annotated[int, Meta(ge=1, le=100)]
    news_grace_minutes: Annotated[int, Meta(ge=0, le=100_000)]
    first_response: FirstResponseTerms
    zone: ZoneKey | None = None
    """The time zone of the opening hours and holidays; None: that of the terms."""
    always_open: Annotated[
        tuple[Literal["down", "serious", "moderate", "limited"], ...], Meta(max_length=4)
    ] = ()
    """The severities whose allowances run in elapsed time, on holidays too."""

    def __post_init__(self) -> None:
        for severity in self.always_open:
            for row in (self.first_response.cloud, self.first_response.on_premises):
                if (allowance := getattr(row, severity)).endswith("bd"):
                    raise ValueError(
                        f"always_open has {severity}, whose allowance {allowance} is in business days; "
                        "give it in hours"
                    )
        super().__post_init__()


def minutes_of_allowance(allowance: Allowance, terms: SupportTerms) -> int:
    """How many minutes "30m", "4h" or "2bd" (business days) are."""
    if allowance.endswith("bd"):
        return int(allowance[:-2]) * terms.business_day_minutes
    return int(allowance[:-1]) * (60 if allowance.endswith("h") else 1)


def weekly_minutes(terms: SupportTerms) -> int:
    """The open minutes of a week without holidays."""
    days = (getattr(terms.week, name) for name in WEEKDAYS)
    return sum(
        len({minute for start, end in day for minute in range(minute_of_day(start), minute_of_day(end))})
        for day in days
    )


class QuotaTerms(_Section, frozen=True):
    """An hour of support a year for each full `chf_per_hour` of the yearly price, whatever its currency."""

    chf_per_hour: Annotated[Decimal, Bounds(1, 1_000_000_000)]
    warn_percent: Annotated[tuple[Annotated[int, Meta(ge=1, le=1_000)], ...], Meta(max_length=20)]


class Claim(_Section, frozen=True):
    """The customer has to ask for a credit, within so many days of the last date of its period or outage;
    None: at any time."""

    within_days: Annotated[int, Meta(ge=0, le=3_660)] | None


class CreditTerms(_Section, frozen=True):
    """What the fee of a day is, whether a credit has to be claimed, and what becomes of it when the
    subscription ends."""

    fee: Literal["days", "twelfth"] = "days"
    claim: Claim | None = None
    at_end: Literal["owed", "forfeited"] = "owed"


class Plan(_Section, frozen=True):
    """The sections in which a plan differs from the base. Each replaces that of the base whole."""

    uptime: UptimeTerms | UnsetType | None = UNSET
    outage: OutageTerms | UnsetType | None = UNSET
    support: SupportTerms | UnsetType | None = UNSET
    quota: QuotaTerms | UnsetType | None = UNSET
    credits: CreditTerms | UnsetType = UNSET


PlanName = Annotated[str, Meta(min_length=1, max_length=200)]
DEFAULT_BRIDGE_HOURS = 6


class Terms(_Section, frozen=True, dict=True):
    """A complete document of terms. A section that is None makes no such promise."""

    zone: ZoneKey
    uptime: UptimeTerms | None
    outage: OutageTerms | None
    support: SupportTerms | None
    quota: QuotaTerms | None
    credits: CreditTerms = CreditTerms()
    plans: Annotated[dict[PlanName, Plan], Meta(max_length=100)] = {}

    def __post_init__(self) -> None:
        if self.outage is not None and self.uptime is None:
            raise ValueError("outage needs uptime; add an uptime promise, or set outage to null")
        for name, plan in self.plans.items():
            sections = {"uptime": self.uptime, "outage": self.outage} | _own_sections(plan)
            if sections["outage"] is not None and sections["uptime"] is None:
                raise ValueError(
                    f"outage needs uptime, which plan {name} does not have; set its outage to null, too"
                )
        super().__post_init__()

    def __hash__(self) -> int:
        return hash((self.zone, self.uptime, self.outage, self.support, self.quota, self.credits))

    @property
    def bridge_hours(self) -> int:
        """The longest unmeasured time that counts as down. It is a matter of targets, which plans share, so
        that of the base applies to all of them."""
        return DEFAULT_BRIDGE_HOURS if self.uptime is None else self.uptime.bridge_hours

    def for_plan(self, plan: str | None) -> Terms:
        """The terms of a subscription on `plan`. Those of no plan, or of an unknown one, are the base."""
        return self._by_plan[plan] if plan in self.plans else self

    @cached_property
    def _by_plan(self) -> dict[str | None, Terms]:
        return {name: replace(self, plans={}, **_own_sections(plan)) for name, plan in self.plans.items()}

    def of_all_plans(self) -> list[Terms]:
        """The base, and the terms of each plan."""
        return [self, *self._by_plan.values()] if self.plans else [self]


def _own_sections(plan: Plan) -> dict[str, Any]:
    return {name: section for name, section in asdict(plan).items() if section is not UNSET}


BUILT_IN_VERSION = "2023-02-02"

_OFFICE_HOURS: tuple[Interval, ...] = (("08:00", "17:00"),)

BUILT_IN_UPTIME = UptimeTerms(
    target_percent=Decimal("99.5"),
    close_after_hours=6,
    bridge_hours=6,
    maintenance=Maintenance(excluded=False, notice_hours=48),
    credit=StartedDay(),
)
BUILT_IN_OUTAGE = OutageTerms(longer_than_hours=24, credit=StartedDay())
BUILT_IN_SUPPORT = SupportTerms(
    week=Week(mon=_OFFICE_HOURS, tue=_OFFICE_HOURS, wed=_OFFICE_HOURS, thu=_OFFICE_HOURS, fri=_OFFICE_HOURS),
    business_day_minutes=540,
    holidays=(),
    at_risk_percent=75,
    news_grace_minutes=5,
    first_response=FirstResponseTerms(
        cloud=Allowances(down="1h", serious="4h", moderate="1bd", limited="2bd"),
        on_premises=Allowances(down="4h", serious="1bd", moderate="2bd", limited="3bd"),
    ),
)
BUILT_IN_QUOTA = QuotaTerms(chf_per_hour=Decimal("1000"), warn_percent=(75, 90, 100))
BUILT_IN = Terms("Europe/Zurich", BUILT_IN_UPTIME, BUILT_IN_OUTAGE, BUILT_IN_SUPPORT, BUILT_IN_QUOTA)
"""The terms of 2 February 2023, which apply until others are published."""
