"""The data model of the terms of service (the SLA). docs/explanation/promises.md explains how Garant
calculates with them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import date, timedelta
from decimal import Decimal
from functools import cache, cached_property
from typing import Annotated, Any, Literal, NamedTuple, get_args

import msgspec
from msgspec import UNSET, Meta, Struct, UnsetType
from msgspec.structs import asdict, astuple, fields, force_setattr, replace

from garant.choices import PeriodLength
from garant.time import HOUR, MINUTE


class Bounds(NamedTuple):
    """The least and the greatest value of a number. msgspec's `Meta` cannot bound a Decimal."""

    least: int
    most: int


class Since(NamedTuple):
    """Marks a field of the terms that was added or widened in the schema version `form`.

    `before` is the narrower type that the field had in earlier versions, or None if the field did not exist.
    `was_required` is true if the field had no default in those versions.
    """

    form: int
    before: Any = None
    was_required: bool = False


Percent = Annotated[Decimal, Bounds(0, 100)]
PercentOfFee = Annotated[Decimal, Bounds(0, 1_000)]
HoursOfFee = Annotated[Decimal, Bounds(0, 100_000)]
Hours = Annotated[int, Meta(ge=0, le=100_000)]
Minutes = Annotated[int, Meta(ge=0, le=100_000)]
ZoneKey = Annotated[str, Meta(max_length=100)]

_PLAIN = re.compile(r"[0-9]{1,10}(\.[0-9]{1,9})?\Z")


def check_range(name: str, value: Decimal, least: int, most: int) -> None:
    """Raises ValueError if `value` is outside `least` to `most`, or is not a plain decimal such as 99.5."""
    # The form is checked first: an exact fraction with "1E-400000000" would need all memory.
    if not _PLAIN.match(str(value)) or not least <= value <= most:
        raise ValueError(f"{name} must be between {least} and {most}, written like 99.5")


def unpack_type(annotation: Any) -> Iterator[Any]:
    """Yields `annotation` and everything that is nested in it: types, the values of a Literal, and
    constraints."""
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
    """The base class of all parts of the terms. An unknown field is rejected, because ignoring it would
    silently change what the vendor promises."""

    def __post_init__(self) -> None:
        for name, bounds in _decimal_bounds(type(self)).items():
            if (value := getattr(self, name)) is not None:
                for number in value.values() if isinstance(value, dict) else (value,):
                    check_range(name, number, *bounds)
        # msgspec omits a default by identity, so replace a decoded value that equals it with the default.
        names, defaults = reversed(self.__struct_fields__), reversed(self.__struct_defaults__)
        for name, default in zip(names, defaults, strict=False):
            if getattr(self, name) == default:
                force_setattr(self, name, default)


class _WithShare(_Section, frozen=True):
    """A part of the terms that sets the size of a credit or cap, with exactly one of `percent_of_fee` and
    `hours_of_fee`."""

    def __post_init__(self) -> None:
        if [getattr(self, name) for name in ("percent_of_fee", "hours_of_fee")].count(None) != 1:
            raise ValueError("give either percent_of_fee or hours_of_fee")
        super().__post_init__()


class StartedDay(_Section, frozen=True, tag_field="rule", tag="started-day"):
    """A credit rule: the customer gets one day's fee for each started 24 hours of downtime."""


class Exact(_Section, frozen=True, tag_field="rule", tag="exact"):
    """A credit rule: the customer gets the fee for the exact length of the downtime, multiplied by `times`.

    Downtime is priced as a share of the daily fee for its local date. For example, one hour on a date with 24
    hours earns 1/24 of that date's fee.
    """

    times: Annotated[Decimal, Bounds(0, 1_000)] = Decimal(1)


class PerDay(_WithShare, frozen=True, tag_field="rule", tag="per-day"):
    """A credit rule: the customer gets a share of the fee for each local date that is touched by an outage of
    more than `longer_than_minutes`."""

    longer_than_minutes: Minutes
    hours_of_fee: Annotated[HoursOfFee | None, Since(3, HoursOfFee, was_required=True)] = None
    percent_of_fee: Annotated[PercentOfFee | None, Since(3)] = None
    even_if_met: Annotated[bool, Since(3)] = False


class Tier(_Section, frozen=True):
    """One tier of a credit table, which applies when uptime is below `below_percent`.

    The credit is either `percent_of_fee` percent of the period's fee, or the fee for `hours_of_fee` hours.
    """

    below_percent: Percent
    percent_of_fee: PercentOfFee | None = None
    hours_of_fee: HoursOfFee | None = None

    def __post_init__(self) -> None:
        if (self.percent_of_fee is None) == (self.hours_of_fee is None):
            # Check the threshold first, so that a replay gives the rejection reason that was recorded.
            check_range("below_percent", self.below_percent, *_decimal_bounds(Tier)["below_percent"])
            raise ValueError("a tier needs either percent_of_fee or hours_of_fee")
        super().__post_init__()


class Tiers(_Section, frozen=True, tag_field="rule", tag="tiers"):
    """A credit rule: the uptime of the period selects a tier, and that tier sets the credit.

    If the uptime is below several tiers, only the tier with the lowest threshold is paid. With an empty list
    of tiers, uptime is promised but no credit is paid.
    """

    tiers: Annotated[tuple[Tier, ...], Meta(max_length=100)]


class Blocks(_WithShare, frozen=True, tag_field="rule", tag="blocks"):
    """A credit rule: the customer gets a share of the fee for each full block of `minutes` in the period's
    total downtime."""

    minutes: Annotated[int, Meta(ge=1, le=100_000)]
    percent_of_fee: PercentOfFee | None = None
    hours_of_fee: HoursOfFee | None = None
    beyond_allowance: bool = False
    """If true, only the downtime in excess of what the uptime target allows is divided into blocks."""


UptimeRule = StartedDay | Exact | Tiers | PerDay | Blocks


class MaintenanceLimit(_Section, frozen=True):
    """At most `hours` of downtime can be excluded as maintenance in each calendar week, month, quarter or
    year."""

    hours: Hours
    per: Annotated[Literal["week", "month", "quarter", "year"], Since(3, Literal["month", "quarter", "year"])]


class Maintenance(_Section, frozen=True):
    excluded: bool
    notice_hours: Hours
    counts_as_up: bool = False
    limit: MaintenanceLimit | None = None
    windows: Annotated[Week | None, Since(3)] = None
    """Weekly maintenance windows, in the time zone of the terms. They are excluded from downtime without an
    announcement."""

    def __post_init__(self) -> None:
        if self.windows is not None and not self.excluded:
            raise ValueError("windows need excluded: true; set it, or remove them")
        super().__post_init__()


class Termination(_Section, frozen=True):
    """The customer may terminate the subscription when uptime was too low in `missed` of the last `of`
    periods.

    Too low means below `below_percent`, or below the period's uptime target if `below_percent` is None.
    """

    missed: Annotated[int, Meta(ge=1, le=24)]
    of: Annotated[int, Meta(ge=1, le=24)]
    below_percent: Percent | None = None

    def __post_init__(self) -> None:
        if self.missed > self.of:
            raise ValueError(f"{self.missed} of {self.of} periods can never be missed; swap the numbers")
        super().__post_init__()


class UptimeTerms(_Section, frozen=True):
    target_percent: Percent
    close_after_hours: Hours
    bridge_hours: Hours
    maintenance: Maintenance
    credit: Annotated[UptimeRule, Since(4, StartedDay | Exact | Tiers | PerDay, was_required=True)]
    period: Annotated[PeriodLength, Since(4, Literal["month", "quarter"])] = "month"
    min_outage_minutes: Minutes = 0
    step_minutes: Minutes = 0
    termination: Annotated[tuple[Termination, ...], Meta(max_length=10), Since(3)] = ()
    measure: Annotated[Literal["time", "requests"], Since(3)] = "time"
    whole_period: Annotated[bool, Since(3)] = False
    """If true, the days of a period before the subscription starts or after it ends count as uptime."""
    share_of: Annotated[Literal["period", "month"], Since(4)] = "period"
    """The fee that the percentages in `credit` are taken of: the whole period's, or an average month's."""
    targets: Annotated[Literal["together", "worst"], Since(5)] = "together"
    """With `together`, the outages of a subscription's targets add up. With `worst`, each target is judged
    alone, and the target that earns the highest credit decides the period."""

    @property
    def shares(self) -> tuple[Share, ...]:
        """The objects in the credit rule that set a share of the fee: the tiers of a `Tiers` rule, or a
        `PerDay` or `Blocks` rule itself. Empty for other rules."""
        rule = self.credit
        return rule.tiers if isinstance(rule, Tiers) else (rule,) if isinstance(rule, PerDay | Blocks) else ()

    @property
    def has_percentage(self) -> bool:
        """Whether the credit rule pays a percentage of the fee anywhere, rather than only hours or days of
        the fee."""
        return any(one.percent_of_fee is not None for one in self.shares)

    @property
    def fee_period(self) -> PeriodLength:
        """The period whose fee the credit rule's percentages refer to: a month, a quarter or a year."""
        return "month" if self.share_of == "month" else self.period

    def __post_init__(self) -> None:
        if self.measure == "requests":
            # Replays must reproduce this message, so it cannot name the rules that were added later.
            if not isinstance(self.credit, Tiers | Exact | Blocks):
                raise ValueError("measure: requests needs the rule tiers or exact")
            if self.min_outage_minutes or self.step_minutes:
                raise ValueError(
                    "measure: requests has no outages; remove min_outage_minutes and step_minutes"
                )
        super().__post_init__()


class OutageTerms(_Section, frozen=True):
    longer_than_hours: Hours
    credit: StartedDay | Exact
    longer_than_minutes: Annotated[Minutes, Since(3)] = 0
    """An outage earns its own credit if it lasts longer than `longer_than_hours` plus this number of
    minutes."""

    @property
    def longer_than_ms(self) -> int:
        return self.longer_than_hours * HOUR + self.longer_than_minutes * MINUTE


WEEKDAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")

LocalTime = Annotated[str, Meta(pattern=r"^(([01][0-9]|2[0-3]):[0-5][0-9]|24:00)$(?!\n)")]
Interval = tuple[LocalTime, LocalTime]
"""Opening hours on one date, for example ("08:00", "17:00")."""
Intervals = Annotated[tuple[Interval, ...], Meta(max_length=24)]


def minute_of_day(time: str) -> int:
    """Converts a local time such as "08:00" to the number of minutes after midnight."""
    return int(time[:2]) * 60 + int(time[3:])


def _check_order(intervals: tuple[Interval, ...]) -> None:
    for start, end in intervals:
        if minute_of_day(end) < minute_of_day(start):
            raise ValueError(f"opening hours {start} to {end} end before they begin; split them at midnight")


class HolidayHours(_Section, frozen=True):
    """Support hours for one date that replace the hours of its weekday, such as for a half-day or an open
    Sunday."""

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
NEXT_BUSINESS_DAY = "nbd"
AnyAllowance = Annotated[
    Annotated[str, Meta(pattern=r"^([0-9]{1,4}(m|h|bd)|nbd)$(?!\n)")] | None, Since(3, Allowance)
]
"""The time allowed for a response or resolution: a duration such as "30m", "4h" or "2bd" (business days),
"nbd" for the close of the next business day, or None for no deadline."""


class Allowances(_Section, frozen=True):
    down: AnyAllowance
    serious: AnyAllowance
    moderate: AnyAllowance
    limited: AnyAllowance


class FirstResponseTerms(_Section, frozen=True, rename={"on_premises": "on-premises"}):
    """The time allowed for a ticket's first response, by deployment and severity. The same class holds the
    times allowed for a resolution."""

    cloud: Allowances
    on_premises: Allowances


class ElapsedAllowances(Allowances, frozen=True):
    """The time allowed for each severity, counted around the clock and not in support hours. For a severity
    that is None, the ordinary time in `first_response` applies."""

    def __post_init__(self) -> None:
        if any(allowance and allowance.endswith("bd") for allowance in astuple(self)):
            raise ValueError("these times run around the clock, so give them in hours, not in business days")


class OutOfHours(FirstResponseTerms, frozen=True):
    """The times allowed for the first response to a ticket that is received outside support hours."""

    cloud: ElapsedAllowances
    on_premises: ElapsedAllowances


class RepeatedMisses(_Section, frozen=True):
    """A threshold for the credit for late responses: the credit is paid only if `missed` first-response
    deadlines were missed within `days` calendar days."""

    missed: Annotated[int, Meta(ge=1, le=1_000)]
    days: Annotated[int, Meta(ge=1, le=3_660)]


class LateCredit(_WithShare, frozen=True):
    """The credit for a missed first response, as a share of the month's fee.

    By default it is paid once for each miss. With `every_minutes`, it is paid for each full interval of that
    length by which the response is late. With `after`, it is paid only after repeated misses.
    """

    percent_of_fee: PercentOfFee | None = None
    hours_of_fee: HoursOfFee | None = None
    every_minutes: Annotated[int, Meta(ge=1, le=100_000)] | None = None
    after: RepeatedMisses | None = None

    def __post_init__(self) -> None:
        if self.after is not None and self.every_minutes is not None:
            raise ValueError("after excludes every_minutes; remove one of them")
        super().__post_init__()


class SupportTerms(_Section, frozen=True):
    week: Week
    business_day_minutes: Annotated[int, Meta(ge=1, le=1_440)]
    holidays: Annotated[tuple[date | HolidayHours, ...], Meta(max_length=1_000)]
    at_risk_percent: Annotated[int, Meta(ge=1, le=100)]
    news_grace_minutes: Annotated[int, Meta(ge=0, le=100_000)]
    first_response: FirstResponseTerms
    zone: ZoneKey | None = None
    """The time zone of the support hours and holidays. None means the time zone of the terms."""
    always_open: Annotated[
        tuple[Literal["down", "serious", "moderate", "limited"], ...], Meta(max_length=4)
    ] = ()
    """The severities whose deadlines run around the clock, including on weekends and holidays."""
    late_credit: Annotated[LateCredit | None, Since(3)] = None
    resolution: Annotated[FirstResponseTerms | None, Since(3)] = None
    out_of_hours: Annotated[OutOfHours | None, Since(4)] = None

    @property
    def uses_hours(self) -> bool:
        """Whether any deadline depends on the support hours and holidays."""
        return self.out_of_hours is not None or set(self.always_open) != set(Allowances.__struct_fields__)

    def allowances(self, severity: str) -> list[str]:
        """Returns every time, such as "4h", that `first_response` and `resolution` allow for this
        severity."""
        tables = filter(None, (self.first_response, self.resolution))
        found = (getattr(row, severity) for table in tables for row in (table.cloud, table.on_premises))
        return [*filter(None, found)]

    def __post_init__(self) -> None:
        for severity in self.always_open:
            for allowance in self.allowances(severity):
                if allowance.endswith("bd"):
                    raise ValueError(
                        f"always_open has {severity}, whose allowance {allowance} is in business days; "
                        "give it in hours"
                    )
        super().__post_init__()


def minutes_of_allowance(allowance: Allowance, terms: SupportTerms) -> int:
    """Converts an allowed time such as "30m", "4h" or "2bd" (business days) to minutes.

    "nbd" (next business day) has no fixed length, and is counted as one business day.
    """
    if allowance == NEXT_BUSINESS_DAY:
        return terms.business_day_minutes
    if allowance.endswith("bd"):
        return int(allowance[:-2]) * terms.business_day_minutes
    return int(allowance[:-1]) * (60 if allowance.endswith("h") else 1)


def weekly_minutes(terms: SupportTerms) -> int:
    """Returns how many minutes support is open in a week without holidays."""
    days = (getattr(terms.week, name) for name in WEEKDAYS)
    return sum(
        len({minute for start, end in day for minute in range(minute_of_day(start), minute_of_day(end))})
        for day in days
    )


HourPrice = Annotated[Decimal, Bounds(1, 1_000_000_000)]
CurrencyCode = Annotated[str, Meta(pattern=r"^[A-Z]{3}$(?!\n)")]


class QuotaTerms(_Section, frozen=True):
    """The support hours that a subscription includes: one hour a year for each full `chf_per_hour` of its
    annual price. Despite its name, `chf_per_hour` is read in the subscription's currency."""

    chf_per_hour: HourPrice
    warn_percent: Annotated[tuple[Annotated[int, Meta(ge=1, le=1_000)], ...], Meta(max_length=20)]
    per_hour: Annotated[dict[CurrencyCode, HourPrice], Meta(max_length=200), Since(3)] = {}
    """For each currency, the amount of the annual price that buys one support hour. If this is not empty,
    `chf_per_hour` is ignored, and a subscription in an unlisted currency has no support quota."""

    def __hash__(self) -> int:
        return hash((self.chf_per_hour, self.warn_percent))

    def price_of_hour(self, currency: str) -> Decimal | None:
        """Returns the amount of the annual price that buys one support hour, or None if subscriptions in this
        currency have no support quota."""
        return self.per_hour.get(currency) if self.per_hour else self.chf_per_hour


ClaimDays = Annotated[int, Meta(ge=0, le=3_660)]


class Claim(_Section, frozen=True):
    """Requires the customer to claim each credit.

    The deadline is counted from the last date of the credit's period or outage. `within_days: 30` allows 30
    more days. `within_months: 1` allows until the end of the following month. If `within_days` is None, the
    customer may claim at any time.
    """

    within_days: Annotated[ClaimDays | UnsetType | None, Since(5, ClaimDays | None, was_required=True)] = (
        UNSET
    )
    within_months: Annotated[Annotated[int, Meta(ge=0, le=120)] | None, Since(5)] = None
    runs_from: Annotated[Literal["period", "outage"], Since(5)] = msgspec.field(default="period", name="from")
    """With `outage`, the time to claim a period's credit runs from the end of the period's last outage."""

    def __post_init__(self) -> None:
        if (self.within_days is UNSET) == (self.within_months is None):
            raise ValueError("give either within_days or within_months")
        if self.within_days is None and self.runs_from == "outage":
            raise ValueError("from: outage needs a deadline; give a number of days, or remove from")
        super().__post_init__()

    def deadline(self, last_day: date) -> date | None:
        """Returns the last date for a claim whose time runs from `last_day`, or None if there is no limit."""
        if self.within_months is not None:
            years, month = divmod(last_day.month + self.within_months, 12)
            return date(last_day.year + years, month + 1, 1) - timedelta(days=1)
        return last_day + timedelta(days=self.within_days) if isinstance(self.within_days, int) else None


class Cap(_WithShare, frozen=True):
    """An upper limit on credits, as a share of the fee.

    `per` says what is limited: the credit for one `outage`, or the sum of the credits in an uptime `period`,
    in a billing period (`term`), or in `12-months`.
    """

    per: Literal["outage", "period", "term", "12-months"]
    percent_of_fee: Annotated[Decimal, Bounds(0, 10_000)] | None = None
    hours_of_fee: HoursOfFee | None = None


Share = Tier | PerDay | Blocks | LateCredit | Cap
"""A part of the terms that sets a share of the fee, with either `percent_of_fee` or `hours_of_fee`."""
FeeBasis = Literal["days", "twelfth", "price"]


class CreditTerms(_Section, frozen=True):
    """The rules that apply to all credits: how the fee is calculated, the minimum and the caps, whether
    the customer must claim a credit, and whether unused credit is forfeited when the subscription ends."""

    fee: Annotated[FeeBasis, Since(3, Literal["days", "twelfth"])] = "days"
    claim: Claim | None = None
    at_end: Literal["owed", "forfeited"] = "owed"
    caps: Annotated[tuple[Cap, ...], Meta(max_length=4), Since(3)] = ()
    minimum: Annotated[Decimal, Bounds(0, 1_000_000), Since(3)] = Decimal(0)
    """A credit of this amount or less is reduced to 0. The amount is in the subscription's currency."""

    def __post_init__(self) -> None:
        if len({cap.per for cap in self.caps}) < len(self.caps):
            raise ValueError("two caps have the same `per`; keep the lower one")
        super().__post_init__()


class Plan(_Section, frozen=True):
    """The sections in which a plan differs from the base terms. A section that is set here completely
    replaces the same section of the base terms."""

    uptime: UptimeTerms | UnsetType | None = UNSET
    outage: OutageTerms | UnsetType | None = UNSET
    support: SupportTerms | UnsetType | None = UNSET
    quota: QuotaTerms | UnsetType | None = UNSET
    credits: CreditTerms | UnsetType = UNSET


_LINE_END = re.compile("\r\n|[\r\x0b\x0c\x85\u2028\u2029]")
_CONTROL = re.compile("[\0-\t\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff\ufeff\ufffe\uffff]")
"""Matches the characters that are replaced by spaces in the vendor's texts: tabs, terminal control codes and
characters that reverse the text direction. They are listed by code point, so that the result does not depend
on the Python version."""
LONGEST_WORDS = {"title": 200, "text": 10_000, "name": 60, "definition": 1_000}
"""The most characters that each kind of the vendor's texts can have in one language."""
ALL_WORDS_MOST = 60_000
"""The maximum number of characters in all clauses and severity texts together. The limit keeps the console's
form for reviewing terms small enough to submit: the form contains each text twice, and one character can take
12 bytes."""
BINDING_URL = re.compile(r"https?://[\w.-]+(:[0-9]+)?([/?#][\w.~:/?#@!$&'()*+,;=%\[\]-]*)?\Z", re.ASCII)


class Texts(_Section, frozen=True):
    """One plain text that the vendor wrote, in each language. A missing translation is "".

    The text is normalised so that it does not depend on the editor: line ends become line feeds, control
    characters become spaces, and surrounding white space is removed.
    """

    en: str = ""
    de: str = ""
    fr: str = ""
    it: str = ""

    def __post_init__(self) -> None:
        for language, text in asdict(self).items():
            lines = _CONTROL.sub(" ", _LINE_END.sub("\n", text)).split("\n")
            force_setattr(self, language, "\n".join(line.rstrip(" ") for line in lines).strip(" \n"))
        super().__post_init__()

    def pick(self, *languages: str) -> str:
        """Returns the text in the first of `languages` that has a translation, or else in any other language.

        The fallback ensures that a reader sees every clause, such as an exclusion, even if it is not
        translated.
        """
        texts = asdict(self)
        return next(filter(None, map(texts.get, (*languages, *texts))), "")


class _Words(_Section, frozen=True):
    """A part of the terms whose fields are `Texts`."""

    def __post_init__(self) -> None:
        for name, texts in asdict(self).items():
            if name in ("title", "text") and not texts.pick():
                raise ValueError(f"{name} must be given in at least one language, like {{en: ...}}")
            for language, text in asdict(texts).items():
                if len(text) > (most := LONGEST_WORDS[name]):
                    raise ValueError(f"{name} must have at most {most:,} characters in {language}")
                if name in ("title", "name") and "\n" in text:
                    raise ValueError(f"{name} must be one line; join its lines in {language}")
        super().__post_init__()


class Clause(_Words, frozen=True):
    """A section of the SLA page that the vendor wrote, such as its exclusions. It does not affect any
    calculation."""

    title: Texts
    text: Texts


class SeverityWords(_Words, frozen=True):
    """The vendor's name for a ticket severity, and its definition of which tickets have that severity."""

    name: Texts = Texts()
    definition: Texts = Texts()


class Severities(_Section, frozen=True):
    """The vendor's names and definitions of the four severities."""

    down: SeverityWords = SeverityWords()
    serious: SeverityWords = SeverityWords()
    moderate: SeverityWords = SeverityWords()
    limited: SeverityWords = SeverityWords()

    def pick(self, part: Literal["name", "definition"], *languages: str) -> dict[str, str]:
        """Returns the vendor's name or definition for each severity that has one. `Texts.pick` chooses the
        language."""
        picked = {severity: getattr(one, part).pick(*languages) for severity, one in asdict(self).items()}
        return {severity: text for severity, text in picked.items() if text}


PlanName = Annotated[str, Meta(min_length=1, max_length=200)]
DEFAULT_BRIDGE_HOURS = 6


class Terms(_Section, frozen=True, dict=True):
    """A complete version of the terms of service. If a section such as `uptime` is None, the vendor makes no
    promise on that subject."""

    zone: ZoneKey
    uptime: UptimeTerms | None
    outage: OutageTerms | None
    support: SupportTerms | None
    quota: QuotaTerms | None
    credits: CreditTerms = CreditTerms()
    plans: Annotated[dict[PlanName, Plan], Meta(max_length=100)] = {}
    clauses: Annotated[tuple[Clause, ...], Meta(max_length=30), Since(4)] = ()
    severities: Annotated[Severities, Since(4)] = Severities()
    binding_url: Annotated[Annotated[str, Meta(max_length=1_000)] | None, Since(4)] = None
    """The URL of the legally binding contract, which the SLA page only summarises."""

    def __post_init__(self) -> None:
        self._check_words()
        if self.outage is not None and self.uptime is None:
            raise ValueError("outage needs uptime; add an uptime promise, or set outage to null")
        _check_measure(self.uptime, self.outage, "outage")
        for name, plan in self.plans.items():
            sections: dict[str, Any] = {"uptime": self.uptime, "outage": self.outage} | _own_sections(plan)
            if sections["outage"] is not None and sections["uptime"] is None:
                raise ValueError(
                    f"outage needs uptime, which plan {name} does not have; set its outage to null, too"
                )
            _check_measure(sections["uptime"], sections["outage"], f"the outage of plan {name}")
        super().__post_init__()

    def _check_words(self) -> None:
        if self.binding_url is not None and not BINDING_URL.match(self.binding_url):
            raise ValueError("binding_url must be like https://example.com/sla; copy it from your browser")
        parts = (*self.clauses, *astuple(self.severities))
        length = sum(len(text) for part in parts for texts in astuple(part) for text in astuple(texts))
        if length > ALL_WORDS_MOST:
            raise ValueError(
                f"clauses must have at most {ALL_WORDS_MOST:,} characters in all languages, with the "
                f"severities, not {length:,}; shorten them, and link to the whole text with binding_url"
            )

    def __hash__(self) -> int:
        return hash((self.zone, self.uptime, self.outage, self.support, self.quota, self.credits))

    @property
    def bridge_hours(self) -> int:
        """The longest gap in the measurements, in hours, that counts as downtime if the target was down
        before and after the gap.

        Subscriptions on different plans can share a target, so the value of the base terms applies to every
        plan.
        """
        return DEFAULT_BRIDGE_HOURS if self.uptime is None else self.uptime.bridge_hours

    def for_plan(self, plan: str | None) -> Terms:
        """Returns the terms that apply to a subscription on `plan`. If `plan` is None or unknown, returns the
        base terms."""
        return self._by_plan[plan] if plan in self.plans else self

    @cached_property
    def _by_plan(self) -> dict[str | None, Terms]:
        return {name: replace(self, plans={}, **_own_sections(plan)) for name, plan in self.plans.items()}

    def of_all_plans(self) -> list[Terms]:
        """Returns the base terms, followed by the complete terms of each plan."""
        return [self, *self._by_plan.values()] if self.plans else [self]


def _check_measure(uptime: UptimeTerms | None, outage: OutageTerms | None, name: str) -> None:
    if uptime is not None and outage is not None and uptime.measure == "requests":
        raise ValueError(f"measure: requests has no outages; set {name} to null")
    if uptime is not None and outage is not None and uptime.targets == "worst":
        raise ValueError(f"targets: worst allows no credit for a single outage; set {name} to null")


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
"""The built-in terms, dated 2 February 2023. They apply until the vendor's own terms take effect."""
