"""Describes every field of the terms. A field's type, bounds and default come from the terms model."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, get_args

from msgspec import Struct

from garant import terms as model
from garant.choices import PeriodLength
from garant.events import TermsPublished
from shared.terms.fields import kinds

if TYPE_CHECKING:
    from shared.locales.locale import Locale
    from shared.terms.wording.locale import TermsLocale
    from shared.terms.wording.sections import Block, SectionKey

NOTHING = ("null", "none", "~", "no", "false")
WORD_KEYS = ("clauses", "severities", "binding_url")
"""The fields of the terms that hold the vendor's own words."""


class Description(Struct, frozen=True):
    """How one field of the terms is written in files and forms, and how it is shown to people."""

    kind: kinds.ValueKind

    # Files and commands, in English
    comment: str = ""
    """The comment that is written beside the field in YAML."""
    example: str = ""
    """An example value in YAML. The template shows it as a comment if the optional field is not used."""
    is_first_example: bool = False
    synonyms: dict[str | None, tuple[str, ...]] = {}
    """Maps each choice to other words that are accepted for it. The key None has the words for null."""
    if_empty: str = ""
    """The advice if the field is left blank in YAML. A blank means null, but is usually an oversight."""
    if_null: str = ""
    """The words that say what a null value means for this field, such as "no deadline"."""

    # The console. Texts are keys in services/console/templates/terms/*.toml.
    input_name: str = ""
    """The field's name in the form. Default: its key."""
    prefix: str = ""
    """The prefix for the form input names of the fields nested in this one."""
    input_values: dict[Any, str] = {}
    """The value that the form submits for each choice. Default: the choice itself."""
    label: str = ""
    """The translation key of the field's label in the console. Default: the input name."""
    hint: str = ""
    heading: str = ""
    """The field's heading in a comparison of two versions. Default: the enclosing field's heading."""
    words: dict[Any, str] = {}
    """Translation keys by choice, or for None. Default: FIELD_CHOICE, such as "fee_days"."""

    # Shown if an optional field is used. Sentences that combine fields are in shared/terms/wording/.
    statement: tuple[SectionKey, Callable[[TermsLocale, Any], Block]] | None = None
    """The section of the SLA page that mentions this field, and a function that words the value for it."""
    explanation: tuple[str, Callable[[Any], str]] | None = None
    """The field's row in the explanation of a credit: its label, and a function that words the value."""

    # The console's widgets
    preset: str = ""
    """The choice that the form preselects. Default: the first one."""
    item: str = ""
    """The word for one row of a list, such as "cap". The add button's translation key is then "add_cap"."""
    least_rows: int = 1
    describe: Callable[[Any, Locale], str] | None = None
    """Formats the value, or one row of a list, for the console. Default: `kind.describe`."""


def _promise(title: str, if_null: str) -> Description:
    advice = "fill it in, or write null for no such promise"
    return Description(
        kinds.SECTION, synonyms={None: NOTHING}, if_empty=advice, if_null=if_null, label=title, heading=title
    )


def _option(kind: kinds.ValueKind, comment: str, example: str, **others: Any) -> Description:
    """Describes an optional list or mapping. The error for a key without a value shows the `example`."""
    advice = f"write it like {example}, or remove it"
    return Description(kind, comment, example, synonyms={None: NOTHING}, if_empty=advice, **others)


def _explain_caps(caps: tuple[model.Cap, ...]) -> str:
    spans = {"term": "billing period", "12-months": "12 months"}
    return ", ".join(
        f"{kinds.format_share(one)} of the fee per {spans.get(one.per, one.per)}" for one in caps
    )


def _explain_windows(week: model.Week) -> str:
    days = {day.title(): getattr(week, day) for day in model.WEEKDAYS}
    return "; ".join(f"{day} {kinds.BUSINESS_HOURS.format(hours)}" for day, hours in days.items() if hours)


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

_SHARE = {
    "percent_of_fee": Description(kinds.PERCENT, input_name="fee", label="credit"),
    "hours_of_fee": Description(kinds.HOURS_OF_FEE),
}

DESCRIPTIONS: dict[type, dict[str, Description]] = {
    TermsPublished: {
        "version": Description(kinds.TEXT, "any name that no other version has"),
        "effective_on": Description(
            kinds.DATE, "tomorrow or later; only the first terms may begin in the past"
        ),
        "major": Description(kinds.YES_OR_NO, "true: every customer with an active subscription is emailed"),
        "terms": Description(kinds.GROUP),
        "built_in_applied": Description(kinds.YES_OR_NO),
        "only_affected": Description(kinds.YES_OR_NO, "true: only those for whom something changes"),
        "plan_changes": Description(kinds.PLAN_CHANGES),
    },
    model.Terms: {
        "zone": Description(kinds.ZONE, "of months and dates; the first terms fix it for good"),
        **_SECTIONS,
        "plans": Description(
            kinds.PLANS, "a section replaces that of the base whole; one left out is the base's"
        ),
        "clauses": _option(
            kinds.ROWS,
            "your own sections of the SLA page; they change no figure",
            '[{title: {en: "Exclusions"}, text: {en: "Force majeure is not downtime."}}]',
            item="clause",
        ),
        "severities": Description(
            kinds.GROUP,
            "your names and definitions, for the SLA page and the ticket form",
            example='{down: {name: {en: "P1"}, definition: {en: "Nobody can work."}}}',
        ),
        "binding_url": _option(
            kinds.TEXT,
            "the legally binding text, which the SLA page only summarises",
            "https://example.com/sla",
        ),
    },
    model.Clause: dict.fromkeys(("title", "text"), Description(kinds.TEXTS)),
    model.Severities: dict.fromkeys(model.Severities.__struct_fields__, Description(kinds.GROUP)),
    model.SeverityWords: dict.fromkeys(("name", "definition"), Description(kinds.TEXTS)),
    model.Texts: dict.fromkeys(model.Texts.__struct_fields__, Description(kinds.WORDS)),
    model.Plan: _SECTIONS,
    model.UptimeTerms: {
        "target_percent": Description(kinds.PERCENT, "the uptime commitment for a calendar {period}"),
        "credit": Description(
            kinds.RULE,
            "the rule is started-day, exact, tiers, per-day or blocks; see `garant terms template --help`",
            input_name="uptime_rule",
            prefix="uptime_",
            label="credit_below",
            words={"tiers": "rule_by_tier"},
        ),
        "maintenance": Description(kinds.GROUP),
        "period": Description(
            kinds.CHOICE,
            "month, quarter or year",
            example="quarter",
            synonyms={
                "month": ("monthly", "calendar month"),
                "quarter": ("quarterly", "calendar quarter"),
                "year": ("yearly", "calendar year", "annual", "annually"),
            },
            words={one: f"per_{one}" for one in get_args(PeriodLength)},
        ),
        "targets": Description(
            kinds.CHOICE,
            "together: outages of several targets add up; worst: each is judged alone",
            example="worst",
            is_first_example=True,
            synonyms={"together": ("combined",), "worst": ("separate", "separately")},
            label="targets_rule",
            hint="targets_rule_hint",
            statement=("uptime", lambda locale, _: locale.paragraph("worst_component")),
            explanation=("several targets", lambda _: "each is judged alone, and the worst counts"),
        ),
        "share_of": Description(
            kinds.CHOICE,
            "period, or month: a credit's percentage is of the mean monthly fee",
            example="month",
            synonyms={"month": ("monthly", "monthly fee")},
            hint="share_of_hint",
            explanation=("percentages", lambda _: "are of the period's mean monthly fee"),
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
        "measure": Description(
            kinds.CHOICE,
            "time, or requests: down by the share of requests that failed",
            example="requests",
            synonyms={"requests": ("error rate",)},
            hint="measure_hint",
            explanation=("measured by", lambda _: "the share of failed requests, where they were counted"),
        ),
        "whole_period": Description(
            kinds.YES_OR_NO,
            "true: days before and after a subscription count as up",
            example="true",
            explanation=("days out of service", lambda _: "count as up"),
        ),
        "termination": _option(
            kinds.ROWS,
            "customers may terminate after so many missed {period}s",
            "[{missed: 2, of: 3}]",
            prefix="termination_",
            hint="termination_hint",
            item="condition",
            describe=kinds.describe_termination,
        ),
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
            "downtime in maintenance beyond this counts; per week, month, quarter or year",
            example="{hours: 4, per: month}",
            synonyms={None: NOTHING},
            if_empty="write it like {hours: 4, per: month}, or null for no limit",
            prefix="limit_",
            words={None: "no_limit"},
            statement=("maintenance", _state_limit),
        ),
        "windows": _option(
            kinds.WEEK,
            "excluded every week, without an announcement",
            "{sun: 02:00-04:00}",
            prefix="window_",
            hint="windows_hint",
            explanation=("maintenance windows", _explain_windows),
        ),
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
            synonyms={one: (f"calendar {one}",) for one in ("week", "month", "quarter", "year")},
            label="limit_per",
            preset="month",
        ),
    },
    model.Exact: {
        "times": Description(kinds.TIMES, "the fee for the downtime, so many times", hint="times_hint")
    },
    model.PerDay: {
        "longer_than_minutes": Description(kinds.MINUTES, "each date that a longer outage touches earns"),
        "hours_of_fee": Description(kinds.HOURS_OF_FEE, "the fee for so many hours", label="credit_per_day"),
        "percent_of_fee": Description(kinds.PERCENT, "this much of the period's fee"),
        "even_if_met": Description(
            kinds.YES_OR_NO, "true: also in a period that met the commitment", example="true"
        ),
    },
    model.Blocks: {
        "minutes": Description(
            kinds.MINUTES,
            "each full block of so much downtime earns",
            input_name="block_minutes",
            label="block_minutes",
        ),
        "percent_of_fee": Description(
            kinds.PERCENT, "this much of the fee", input_name="block_fee", label="credit_per_block"
        ),
        "hours_of_fee": Description(
            kinds.HOURS_OF_FEE,
            "the fee for so many hours",
            input_name="block_hours",
            label="credit_per_block",
        ),
        "beyond_allowance": Description(
            kinds.YES_OR_NO, "true: only downtime above what the target allows counts", example="true"
        ),
    },
    model.Tiers: {
        "tiers": Description(
            kinds.TIERS,
            "the lowest one reached counts; each has percent_of_fee or hours_of_fee",
            item="tier",
            least_rows=4,
            label="credit",
        )
    },
    model.Tier: {
        "below_percent": Description(kinds.PERCENT, label="tier_below", input_name="below"),
        **_SHARE,
    },
    model.Cap: {
        "per": Description(
            kinds.CHOICE,
            synonyms={"term": ("billing period",), "12-months": ("12 months",)},
            label="cap_per",
            preset="period",
        ),
        **_SHARE,
    },
    model.LateCredit: {
        **_SHARE,
        "every_minutes": Description(
            kinds.MINUTES, "for each full span of lateness, instead of once", hint="every_minutes_hint"
        ),
        "after": _option(
            kinds.INLINE_GROUP, "only after repeated misses", "{missed: 3, days: 30}", label="after_misses"
        ),
    },
    model.RepeatedMisses: {
        "missed": Description(kinds.COUNT, label="missed_responses"),
        "days": Description(kinds.DAYS, label="within_days"),
    },
    model.Termination: {
        "missed": Description(kinds.COUNT, label="missed_periods"),
        "of": Description(kinds.COUNT, label="of_periods"),
        "below_percent": Description(kinds.PERCENT, label="tier_below"),
    },
    model.OutageTerms: {
        "longer_than_hours": Description(
            kinds.HOURS, "a single longer outage is credited, whatever the uptime"
        ),
        "longer_than_minutes": Description(
            kinds.MINUTES, "added to the hours", example="30", label="plus_minutes", hint="plus_minutes_hint"
        ),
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
            "in business minutes (30m), hours (4h) or days (2bd), or nbd, or null",
            heading="first_response",
        ),
        "out_of_hours": _option(
            kinds.ALLOWANCE_TABLE,
            "for tickets received outside support hours, around the clock; null: as usual",
            "{cloud: &night {down: 2h, serious: 8h, moderate: null, limited: null}, on-premises: *night}",
            prefix="out-of-hours-",
            hint="out_of_hours_hint",
            heading="out_of_hours",
        ),
        "late_credit": _option(
            kinds.INLINE_GROUP,
            "the credit for each missed first response",
            "{percent_of_fee: 2}",
            prefix="late_",
            heading="first_response",
            describe=kinds.describe_late_credit,
        ),
        "resolution": _option(
            kinds.ALLOWANCE_TABLE,
            "the time until a ticket is closed",
            "{cloud: &times {down: 8h, serious: 16h, moderate: null, limited: null}, on-premises: *times}",
            prefix="resolution-",
            hint="resolution_hint",
            heading="resolution",
        ),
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
            words={None: "zone_of_terms"},
        ),
        "business_day_minutes": Description(
            kinds.DAY_LENGTH,
            "the length of 1bd",
            input_name="business_day_hours",
            heading="fine_points",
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
        one: Description(
            kinds.ALLOWANCE,
            synonyms={None: ("null", "none", "no deadline", "best effort")},
            if_empty="write a time like 4h, or null for no deadline",
            if_null="no deadline",
            label=f"severity_{one}",
            words={None: "no_deadline"},
        )
        for one in model.Allowances.__struct_fields__
    },
    model.ElapsedAllowances: {
        one: Description(
            kinds.ALLOWANCE,
            synonyms={None: ("null", "none", "as usual")},
            if_empty="write a time like 4h, or null for the time in first_response",
            if_null="as usual",
            label=f"severity_{one}",
            words={None: "as_usual"},
        )
        for one in model.Allowances.__struct_fields__
    },
    model.QuotaTerms: {
        "chf_per_hour": Description(
            kinds.PRICE,
            "an hour of support a year for each full amount of the annual fee",
            input_name="price_per_hour",
        ),
        "per_hour": _option(
            kinds.PRICES,
            "the annual fee for an hour, by currency; others have no quota",
            "{EUR: 1000, USD: 1100}",
            prefix="quota_",
            hint="per_hour_hint",
            item="currency",
        ),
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
        "caps": _option(
            kinds.ROWS,
            "the most that is credited per outage, period, term or 12-months",
            "[{per: period, percent_of_fee: 50}]",
            prefix="cap_",
            hint="caps_hint",
            item="cap",
            describe=kinds.describe_cap,
            explanation=("caps", _explain_caps),
        ),
        "minimum": Description(
            kinds.PRICE,
            "a credit must be above this amount, in any currency",
            example="1",
            hint="minimum_hint",
            statement=("caps", lambda locale, n: locale.paragraph("credit_minimum", amount=locale.number(n))),
            explanation=("minimum", "a credit of {} or less is not given".format),
        ),
        "at_end": Description(
            kinds.CHOICE,
            "credit left when a subscription ends is owed, or forfeited",
            example="forfeited",
            explanation=("at the subscription's end", "what is left is {}".format),
        ),
        "fee": Description(
            kinds.CHOICE,
            "a month's fee: price (the monthly price), twelfth or days",
            example="price",
            input_name="fee_basis",
        ),
    },
    model.Claim: {
        "within_days": Description(
            kinds.CLAIM_DAYS,
            "after the last day of the period or outage; null: at any time; or within_months",
            synonyms={None: ("null", "none", "any time", "anytime", "at any time")},
            if_empty="write a number of days, or null for any time",
            input_name="claim_days",
        ),
        "within_months": Description(
            kinds.MONTHS,
            "instead of within_days: until the end of so many calendar months",
            if_empty="write a number of months, or remove it",
            input_name="claim_months",
            hint="claim_months_hint",
        ),
        "from": Description(
            kinds.CHOICE,
            "period, or outage: from the day on which the last outage ended",
            example="outage",
            synonyms={"period": ("end of period", "period end"), "outage": ("incident", "end of outage")},
            input_name="claim_from",
            hint="claim_from_hint",
        ),
    },
}
"""The description of each field, by model class and then by key, in the order of the editor."""
