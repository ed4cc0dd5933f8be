"""The terms of service as a document; docs/explanation/promises.md explains what they promise."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import date
from decimal import Decimal
from functools import cache, cached_property
from typing import Annotated, Any, Literal, NamedTuple, get_args

from msgspec import UNSET, Meta, Struct, UnsetType
from msgspec.structs import asdict, astuple, fields, force_setattr, replace

from garant.choices import PeriodLength
from garant.time import HOUR, MINUTE


class Bounds(NamedTuple):
    """The least and the greatest value of a number. msgspec's `Meta` cannot bound a Decimal."""

    least: int
    most: int


class Since(NamedTuple):
    """Marks a field that the terms have from this `form` on, or that had a narrower type `before` it."""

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
            if (value := getattr(self, name)) is not None:
                for number in value.values() if isinstance(value, dict) else (value,):
                    check_range(name, number, *bounds)
        # msgspec leaves a field out only if it is the default itself, and a decoded "1" is only equal to it.
        names, defaults = reversed(self.__struct_fields__), reversed(self.__struct_defaults__)
        for name, default in zip(names, defaults, strict=False):
            if getattr(self, name) == default:
                force_setattr(self, name, default)


class _WithShare(_Section, frozen=True):
    """A part of the terms that names a share of the fee."""

    def __post_init__(self) -> None:
        if [getattr(self, name) for name in ("percent_of_fee", "hours_of_fee")].count(None) != 1:
            raise ValueError("give either percent_of_fee or hours_of_fee")
        super().__post_init__()


class StartedDay(_Section, frozen=True, tag_field="rule", tag="started-day"):
    """Each started 24 hours earn one daily rate."""


class Exact(_Section, frozen=True, tag_field="rule", tag="exact"):
    """Each millisecond of down time earns its local date's rate divided by that date's milliseconds, so many
    `times`."""

    times: Annotated[Decimal, Bounds(0, 1_000)] = Decimal(1)


class PerDay(_WithShare, frozen=True, tag_field="rule", tag="per-day"):
    """Each date that an outage of more than `longer_than_minutes` touches earns a share of the fee."""

    longer_than_minutes: Minutes
    hours_of_fee: Annotated[HoursOfFee | None, Since(3, HoursOfFee, was_required=True)] = None
    percent_of_fee: Annotated[PercentOfFee | None, Since(3)] = None
    even_if_met: Annotated[bool, Since(3)] = False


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


class Blocks(_WithShare, frozen=True, tag_field="rule", tag="blocks"):
    """Each full block of `minutes` in the period's downtime earns a share of the fee."""

    minutes: Annotated[int, Meta(ge=1, le=100_000)]
    percent_of_fee: PercentOfFee | None = None
    hours_of_fee: HoursOfFee | None = None
    beyond_allowance: bool = False
    """Whether only the downtime above what the target allows counts."""


UptimeRule = StartedDay | Exact | Tiers | PerDay | Blocks


class MaintenanceLimit(_Section, frozen=True):
    """So many hours of downtime in a calendar week, month, quarter or year can be excluded."""

    hours: Hours
    per: Annotated[Literal["week", "month", "quarter", "year"], Since(3, Literal["month", "quarter", "year"])]


class Maintenance(_Section, frozen=True):
    excluded: bool
    notice_hours: Hours
    counts_as_up: bool = False
    limit: MaintenanceLimit | None = None
    windows: Annotated[Week | None, Since(3)] = None
    """Weekly hours, in the time zone of the terms, that are excluded without an announcement."""

    def __post_init__(self) -> None:
        if self.windows is not None and not self.excluded:
            raise ValueError("windows need excluded: true; set it, or remove them")
        super().__post_init__()


class Termination(_Section, frozen=True):
    """The customer may terminate when `missed` of the last `of` periods were below `below_percent`; None:
    below their target."""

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
    """Whether a period's days out of service count as up."""
    share_of: Annotated[Literal["period", "month"], Since(4)] = "period"
    """Whether the percentages of `credit` are of the period's fee, or of its mean monthly fee."""

    @property
    def shares(self) -> tuple[Share, ...]:
        """The shares of the fee that `credit` names: its tiers, or the rule itself if it has a share."""
        rule = self.credit
        return rule.tiers if isinstance(rule, Tiers) else (rule,) if isinstance(rule, PerDay | Blocks) else ()

    @property
    def has_percentage(self) -> bool:
        """Whether any share of `credit` is a percentage of the fee."""
        return any(one.percent_of_fee is not None for one in self.shares)

    @property
    def fee_period(self) -> PeriodLength:
        """The length of time whose fee the percentages of `credit` are a share of."""
        return "month" if self.share_of == "month" else self.period

    def __post_init__(self) -> None:
        if self.measure == "requests":
            # Histories record the reason for a rejection, so it cannot name the rules that came later.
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
    """Is added to the hours."""

    @property
    def longer_than_ms(self) -> int:
        return self.longer_than_hours * HOUR + self.longer_than_minutes * MINUTE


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
NEXT_BUSINESS_DAY = "nbd"
AnyAllowance = Annotated[
    Annotated[str, Meta(pattern=r"^([0-9]{1,4}(m|h|bd)|nbd)$(?!\n)")] | None, Since(3, Allowance)
]
"""A length of time, the closing time of the next business day, or None for no deadline."""


class Allowances(_Section, frozen=True):
    down: AnyAllowance
    serious: AnyAllowance
    moderate: AnyAllowance
    limited: AnyAllowance


class FirstResponseTerms(_Section, frozen=True, rename={"on_premises": "on-premises"}):
    """Allowances by deployment and severity, for the first response or for the resolution."""

    cloud: Allowances
    on_premises: Allowances


class ElapsedAllowances(Allowances, frozen=True):
    """Allowances that run around the clock. None leaves the ordinary allowance in force."""

    def __post_init__(self) -> None:
        if any(allowance and allowance.endswith("bd") for allowance in astuple(self)):
            raise ValueError("these times run around the clock, so give them in hours, not in business days")


class OutOfHours(FirstResponseTerms, frozen=True):
    """The allowances for the first response to a ticket that is received outside support hours."""

    cloud: ElapsedAllowances
    on_premises: ElapsedAllowances


class RepeatedMisses(_Section, frozen=True):
    """So many missed first responses whose deadlines lie within so many dates."""

    missed: Annotated[int, Meta(ge=1, le=1_000)]
    days: Annotated[int, Meta(ge=1, le=3_660)]


class LateCredit(_WithShare, frozen=True):
    """A share of the month's fee for a missed first response: once, for each full `every_minutes` that it is
    late, or only `after` repeated misses."""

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
    """The time zone of the opening hours and holidays; None: that of the terms."""
    always_open: Annotated[
        tuple[Literal["down", "serious", "moderate", "limited"], ...], Meta(max_length=4)
    ] = ()
    """The severities whose allowances run in elapsed time, on holidays too."""
    late_credit: Annotated[LateCredit | None, Since(3)] = None
    resolution: Annotated[FirstResponseTerms | None, Since(3)] = None
    out_of_hours: Annotated[OutOfHours | None, Since(4)] = None

    @property
    def uses_hours(self) -> bool:
        """Whether any deadline depends on the support hours and holidays."""
        return self.out_of_hours is not None or set(self.always_open) != set(Allowances.__struct_fields__)

    def allowances(self, severity: str) -> list[str]:
        """The allowances of this severity in `first_response` and `resolution`."""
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
    """How many minutes "30m", "4h" or "2bd" (business days) are. "nbd" has no fixed length, and counts as
    one business day."""
    if allowance == NEXT_BUSINESS_DAY:
        return terms.business_day_minutes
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


HourPrice = Annotated[Decimal, Bounds(1, 1_000_000_000)]
CurrencyCode = Annotated[str, Meta(pattern=r"^[A-Z]{3}$(?!\n)")]


class QuotaTerms(_Section, frozen=True):
    """An hour of support a year for each full `chf_per_hour` of the yearly price, whatever its currency."""

    chf_per_hour: HourPrice
    warn_percent: Annotated[tuple[Annotated[int, Meta(ge=1, le=1_000)], ...], Meta(max_length=20)]
    per_hour: Annotated[dict[CurrencyCode, HourPrice], Meta(max_length=200), Since(3)] = {}
    """Replaces `chf_per_hour` with an amount for each currency. One that is not listed has no quota."""

    def __hash__(self) -> int:
        return hash((self.chf_per_hour, self.warn_percent))

    def price_of_hour(self, currency: str) -> Decimal | None:
        """The yearly price that buys an hour; None where the currency has no quota."""
        return self.per_hour.get(currency) if self.per_hour else self.chf_per_hour


class Claim(_Section, frozen=True):
    """The customer has to ask for a credit, within so many days of the last date of its period or outage;
    None: at any time."""

    within_days: Annotated[int, Meta(ge=0, le=3_660)] | None


class Cap(_WithShare, frozen=True):
    """The most that is credited for one outage, in a period, in a billing period (`term`) or in 12 months."""

    per: Literal["outage", "period", "term", "12-months"]
    percent_of_fee: Annotated[Decimal, Bounds(0, 10_000)] | None = None
    hours_of_fee: HoursOfFee | None = None


Share = Tier | PerDay | Blocks | LateCredit | Cap
"""Each has either `percent_of_fee` or `hours_of_fee`."""
FeeBasis = Literal["days", "twelfth", "price"]


class CreditTerms(_Section, frozen=True):
    """What the fee of a day is, how small and how large credits can be, whether they have to be claimed, and
    what becomes of them when the subscription ends."""

    fee: Annotated[FeeBasis, Since(3, Literal["days", "twelfth"])] = "days"
    claim: Claim | None = None
    at_end: Literal["owed", "forfeited"] = "owed"
    caps: Annotated[tuple[Cap, ...], Meta(max_length=4), Since(3)] = ()
    minimum: Annotated[Decimal, Bounds(0, 1_000_000), Since(3)] = Decimal(0)
    """A credit that is not above it is 0."""

    def __post_init__(self) -> None:
        if len({cap.per for cap in self.caps}) < len(self.caps):
            raise ValueError("two caps have the same `per`; keep the lower one")
        super().__post_init__()


class Plan(_Section, frozen=True):
    """The sections in which a plan differs from the base. Each replaces that of the base whole."""

    uptime: UptimeTerms | UnsetType | None = UNSET
    outage: OutageTerms | UnsetType | None = UNSET
    support: SupportTerms | UnsetType | None = UNSET
    quota: QuotaTerms | UnsetType | None = UNSET
    credits: CreditTerms | UnsetType = UNSET


_LINE_END = re.compile("\r\n|[\r\x0b\x0c\x85\u2028\u2029]")
_CONTROL = re.compile("[\0-\t\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff\ufeff\ufffe\uffff]")
"""The characters that become spaces in the vendor's texts: tabs, and those that could steer a terminal or
reverse the direction of a page. They are listed by number, so that every Python reads terms alike."""
LONGEST_WORDS = {"title": 200, "text": 10_000, "name": 60, "definition": 1_000}
"""The most characters that each kind of the vendor's texts can have in one language."""
ALL_WORDS_MOST = 60_000
"""The most characters of all texts together. The review's form sends them twice, in up to 12 bytes each."""
BINDING_URL = re.compile(r"https?://[\w.-]+(:[0-9]+)?([/?#][\w.~:/?#@!$&'()*+,;=%\[\]-]*)?\Z", re.ASCII)


class Texts(_Section, frozen=True):
    """Plain text that the vendor wrote, by language; "" where there is none. Line ends become line feeds,
    control characters become spaces, and spaces at the ends go, so every editor gives the same text."""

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
        """The text in the first of `languages` that has one, or else in any: an exclusion must not vanish."""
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
    """A section of the SLA page that the vendor wrote, such as its exclusions. It changes no figure."""

    title: Texts
    text: Texts


class SeverityWords(_Words, frozen=True):
    """What the vendor calls a severity, and which tickets have it."""

    name: Texts = Texts()
    definition: Texts = Texts()


class Severities(_Section, frozen=True):
    """The vendor's names and definitions of the four severities."""

    down: SeverityWords = SeverityWords()
    serious: SeverityWords = SeverityWords()
    moderate: SeverityWords = SeverityWords()
    limited: SeverityWords = SeverityWords()

    def pick(self, part: Literal["name", "definition"], *languages: str) -> dict[str, str]:
        """The names or the definitions that the vendor gave, by severity, as `Texts.pick` chooses them."""
        picked = {severity: getattr(one, part).pick(*languages) for severity, one in asdict(self).items()}
        return {severity: text for severity, text in picked.items() if text}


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
    clauses: Annotated[tuple[Clause, ...], Meta(max_length=30), Since(4)] = ()
    severities: Annotated[Severities, Since(4)] = Severities()
    binding_url: Annotated[Annotated[str, Meta(max_length=1_000)] | None, Since(4)] = None
    """The address of the legally binding text, which the SLA page only summarises."""

    def __post_init__(self) -> None:
        self._check_words()
        if self.outage is not None and self.uptime is None:
            raise ValueError("outage needs uptime; add an uptime promise, or set outage to null")
        _check_measure(self.uptime, self.outage, "outage")
        for name, plan in self.plans.items():
            sections = {"uptime": self.uptime, "outage": self.outage} | _own_sections(plan)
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


def _check_measure(uptime: UptimeTerms | None, outage: OutageTerms | None, name: str) -> None:
    if uptime is not None and outage is not None and uptime.measure == "requests":
        raise ValueError(f"measure: requests has no outages; set {name} to null")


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
