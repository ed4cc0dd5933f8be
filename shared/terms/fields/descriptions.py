"""The description of every field of the terms. Its type, bounds and default are those of the model."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from shared.events import TermsPublished
from shared.terms import model
from shared.terms.fields import kinds

if TYPE_CHECKING:
    from shared.terms.wording.locale import TermsLocale
    from shared.terms.wording.sections import Block, SectionKey

NOTHING = ("null", "none", "~", "no", "false")


class Description(Struct, frozen=True):
    """How people write and read a field."""

    kind: kinds.ValueKind

    # Files and commands, in English
    comment: str = ""
    """Stands beside the field in YAML."""
    example: str = ""
    """A value in YAML. The template shows it as a comment where an optional field is not used."""
    is_first_example: bool = False
    synonyms: dict[str | None, tuple[str, ...]] = {}
    """Other words for a choice, or for null."""
    if_empty: str = ""
    """Advice for a key without a value. YAML reads that as null, but more often somebody forgot it."""
    if_null: str = ""
    """What null means."""

    # The console. Texts are keys in services/console/templates/terms/*.toml.
    input_name: str = ""
    """The field's name in the form. Default: its key."""
    prefix: str = ""
    """Begins the input names of the fields inside this one."""
    input_values: dict[Any, str] = {}
    """What the form sends for a choice. Default: the choice itself."""
    label: str = ""
    """Default: the input name."""
    hint: str = ""
    heading: str = ""
    """The heading under which versions are compared. Default: that of the enclosing field."""
    words: dict[Any, str] = {}
    """The text for a choice, or for None. Default: the key and the choice, as in "fee_days"."""

    # Said where an optional field is used. Sentences that combine fields are in shared/terms/wording/.
    statement: tuple[SectionKey, Callable[[TermsLocale, Any], Block]] | None = None
    """A section of the SLA page, and what it says about the value."""
    explanation: tuple[str, Callable[[Any], str]] | None = None
    """The name and the text of a row in the explanation of a credit."""


def _promise(title: str, if_null: str) -> Description:
    advice = "fill it in, or write null for no such promise"
    return Description(
        kinds.SECTION, synonyms={None: NOTHING}, if_empty=advice, if_null=if_null, label=title, heading=title
    )


def _state_step(locale: TermsLocale, minutes: int) -> Block:
    return locale.paragraph("step", "minute" if minutes == 1 else "", length=locale.minutes(minutes))


def _state_limit(locale: TermsLocale, limit: model.MaintenanceLimit) -> Block:
    per = locale.text(f"per_{limit.per}")
    return locale.paragraph("limit", hours=locale.minutes(limit.hours * 60), per=per)


_SECTIONS = {
    "uptime": _promise("uptime", "no uptime commitment, and no credits"),
    "outage": _promise(
        "long_outages", "no credit of its own for a long outage: all downtime counts in the period"
    ),
    "support": _promise("support", "no first response times; `garant terms template plans --yaml` has some"),
    "quota": _promise("quota", "no included support hours"),
    "credits": Description(kinds.SECTION, label="credit_conditions", heading="credit_conditions"),
}

_SHARE = {"percent_of_fee": Description(kinds.PERCENT), "hours_of_fee": Description(kinds.HOURS_OF_FEE)}

DESCRIPTIONS: dict[type, dict[str, Description]] = {
    TermsPublished: {
        "version": Description(kinds.TEXT, "any name that no other version has"),
        "effective_on": Description(
            kinds.DATE, "tomorrow or later; only the first terms may begin in the past"
        ),
        "major": Description(kinds.YES_OR_NO, "true: every customer with an active subscription is emailed"),
        "terms": Description(kinds.GROUP),
        "built_in_applied": Description(kinds.YES_OR_NO),
    },
    model.Terms: {
        "zone": Description(kinds.ZONE, "of months and dates; the first terms fix it for good"),
        **_SECTIONS,
        "plans": Description(
            kinds.PLANS, "a section replaces that of the base whole; one left out is the base's"
        ),
    },
    model.Plan: _SECTIONS,
    model.UptimeTerms: {
        "target_percent": Description(kinds.PERCENT, "the uptime commitment for a calendar {period}"),
        "credit": Description(
            kinds.RULE,
            "the rule is started-day, exact, tiers or per-day; see `garant terms template --help`",
            input_name="uptime_rule",
            prefix="uptime_",
            label="credit_below",
            words={"tiers": "rule_by_tier"},
        ),
        "maintenance": Description(kinds.GROUP),
        "period": Description(
            kinds.CHOICE,
            "month or quarter",
            example="quarter",
            synonyms={"month": ("monthly", "calendar month"), "quarter": ("quarterly", "calendar quarter")},
            words={"month": "per_month", "quarter": "per_quarter"},
        ),
        "min_outage_minutes": Description(
            kinds.MINUTES,
            "a shorter outage counts as up",
            example="5",
            hint="min_outage_minutes_hint",
            statement=("downtime", lambda locale, n: locale.paragraph("minimum", length=locale.minutes(n))),
            explanation=("short outages", "count as up if shorter than {} min".format),
        ),
        "step_minutes": Description(
            kinds.MINUTES,
            "an outage counts in whole steps of this length, rounded down",
            example="5",
            hint="step_minutes_hint",
            statement=("downtime", _state_step),
            explanation=("length of an outage", "rounded down to a multiple of {} min".format),
        ),
        "measure": Description(kinds.CHOICE, "time, or requests: by the share that failed"),
        "whole_period": Description(kinds.YES_OR_NO, "true: days out of service count as up"),
        "termination": Description(kinds.TIERS, "customers may terminate after so many missed periods"),
        "close_after_hours": Description(
            kinds.HOURS,
            "how long after its end a month waits for late results",
            hint="close_after_hint",
            heading="fine_points",
        ),
        "bridge_hours": Description(
            kinds.HOURS,
            "unknown time between two outages counts as down, up to this long",
            hint="bridge_hint",
            heading="fine_points",
        ),
    },
    model.Maintenance: {
        "excluded": Description(
            kinds.YES_OR_NO,
            "true: announced maintenance is not downtime",
            input_name="maintenance",
            input_values={False: "counts", True: "excluded"},
            words={False: "maintenance_counts", True: "maintenance_not_counted"},
        ),
        "notice_hours": Description(kinds.HOURS, "if it was announced this long before"),
        "limit": Description(
            kinds.HOURS_PER_PERIOD,
            "downtime in maintenance beyond this counts; per month, quarter or year",
            example="{hours: 4, per: month}",
            synonyms={None: NOTHING},
            if_empty="write it like {hours: 4, per: month}, or null for no limit",
            prefix="limit_",
            words={None: "no_limit"},
            statement=("maintenance", _state_limit),
        ),
        "windows": Description(kinds.WEEK, "excluded every week, without an announcement"),
        "counts_as_up": Description(
            kinds.YES_OR_NO,
            "true: maintenance counts as up; false: it is left out of the period",
            example="true",
            input_values={True: "yes"},
            words={False: "excluded_left_out", True: "excluded_is_up"},
        ),
    },
    model.MaintenanceLimit: {
        "hours": Description(kinds.HOURS, label="limit_hours", hint="limit_hint"),
        "per": Description(
            kinds.CHOICE,
            synonyms={one: (f"calendar {one}",) for one in ("month", "quarter", "year")},
            label="limit_per",
        ),
    },
    model.Exact: {
        "times": Description(kinds.TIMES, "the fee for the downtime, so many times", hint="times_hint")
    },
    model.PerDay: {
        "longer_than_minutes": Description(kinds.MINUTES, "each date that a longer outage touches earns"),
        "hours_of_fee": Description(kinds.HOURS_OF_FEE, "the fee for so many hours", label="hours_per_day"),
        "percent_of_fee": Description(kinds.PERCENT, "this much of the period's fee"),
        "even_if_met": Description(kinds.YES_OR_NO, "true: also in a period that met the commitment"),
    },
    model.Tiers: {
        "tiers": Description(
            kinds.TIERS,
            "the lowest one reached counts; each has percent_of_fee or hours_of_fee",
            prefix="tier_",
            label="credit",
        )
    },
    model.Tier: {
        "below_percent": Description(kinds.PERCENT, label="tier_below"),
        **_SHARE,
    },
    model.Cap: {"per": Description(kinds.CHOICE), **_SHARE},
    model.LateCredit: {
        **_SHARE,
        "every_minutes": Description(kinds.MINUTES),
        "after": Description(kinds.GROUP),
    },
    model.RepeatedMisses: {"missed": Description(kinds.DAYS), "days": Description(kinds.DAYS)},
    model.Termination: {
        "missed": Description(kinds.DAYS),
        "of": Description(kinds.DAYS),
        "below_percent": Description(kinds.PERCENT),
    },
    model.OutageTerms: {
        "longer_than_hours": Description(
            kinds.HOURS, "a single longer outage is credited, whatever the uptime"
        ),
        "longer_than_minutes": Description(kinds.MINUTES, "added to the hours"),
        "credit": Description(
            kinds.RULE, "started-day or exact", input_name="outage_rule", prefix="outage_", label="credit"
        ),
    },
    model.SupportTerms: {
        "week": Description(
            kinds.WEEK,
            "such as 08:00-12:00, 13:00-17:00, or closed",
            hint="hours_hint",
            heading="support_hours",
        ),
        "holidays": Description(
            kinds.HOLIDAYS,
            "a date each, with hours for a half day: 2027-12-24 08:00-12:00",
            hint="holidays_hint",
        ),
        "first_response": Description(
            kinds.ALLOWANCE_TABLE,
            "in business minutes (30m), hours (4h) or days (2bd)",
            heading="first_response",
        ),
        "late_credit": Description(kinds.GROUP, "the credit for a missed first response"),
        "resolution": Description(kinds.ALLOWANCE_TABLE, "until a ticket is closed"),
        "always_open": Description(
            kinds.SEVERITY_LIST,
            "these severities run around the clock, on holidays too",
            example="[down]",
            if_empty="list severities, like [down, serious], or write all or none",
            hint="always_open_hint",
            heading="first_response",
        ),
        "zone": Description(
            kinds.ZONE,
            "of the business hours and holidays, if it is not that of the terms",
            example="America/New_York",
            if_null="that of the terms",
            input_name="support_zone",
            hint="support_zone_hint",
            heading="support_hours",
        ),
        "business_day_minutes": Description(
            kinds.DAY_LENGTH, "the length of 1bd", input_name="business_day_hours", heading="fine_points"
        ),
        "at_risk_percent": Description(
            kinds.WHOLE_PERCENT,
            "staff are warned when this much of the response time has passed",
            heading="fine_points",
        ),
        "news_grace_minutes": Description(
            kinds.GRACE_MINUTES,
            "how long after its deadline a response counts as missed",
            hint="news_grace_hint",
            heading="fine_points",
        ),
    },
    model.Week: dict.fromkeys(model.WEEKDAYS, Description(kinds.BUSINESS_HOURS)),
    model.HolidayHours: {"date": Description(kinds.DATE), "hours": Description(kinds.BUSINESS_HOURS)},
    model.FirstResponseTerms: {
        one: Description(kinds.GROUP, prefix=f"{one}-") for one in ("cloud", "on-premises")
    },
    model.Allowances: {
        one: Description(kinds.ALLOWANCE, label=f"severity_{one}")
        for one in model.Allowances.__struct_fields__
    },
    model.QuotaTerms: {
        "chf_per_hour": Description(
            kinds.PRICE,
            "an hour of support a year for each full amount of the annual fee",
            input_name="price_per_hour",
        ),
        "per_hour": Description(kinds.PLANS, "that amount by currency; others have no quota"),
        "warn_percent": Description(kinds.PERCENTAGES, "customers are warned when they have used this much"),
    },
    model.CreditTerms: {
        "claim": Description(
            kinds.CLAIM,
            "customers must ask for a credit; null: it is automatic",
            example="{within_days: 30}",
            is_first_example=True,
            synonyms={None: (*NOTHING, "automatic")},
            if_empty="write it like {within_days: 30}, or null for credits that nobody has to ask for",
            if_null="automatic",
            words={None: "claim_automatic"},
            explanation=("claim", kinds.CLAIM.format),
        ),
        "caps": Description(kinds.TIERS, "the most that is credited, for all causes together"),
        "minimum": Description(kinds.PRICE, "a credit that is not above it is 0"),
        "at_end": Description(
            kinds.CHOICE,
            "credit left when a subscription ends is owed, or forfeited",
            example="forfeited",
            explanation=("at the subscription's end", "what is left is {}".format),
        ),
        "fee": Description(
            kinds.CHOICE,
            "twelfth: a month's fee is 1/12 of a yearly price; days: by its days",
            example="twelfth",
            input_name="fee_basis",
        ),
    },
    model.Claim: {
        "within_days": Description(
            kinds.DAYS,
            "after the last day of the period or outage; null: at any time",
            synonyms={None: ("null", "none", "any time", "anytime", "at any time")},
            if_empty="write a number of days, or null for any time",
            input_name="claim_days",
            hint="claim_days_hint",
        ),
    },
}
"""By class of the model and by key, in the order of the editor."""
