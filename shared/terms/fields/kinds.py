"""The kinds of value in the terms: how people type each, and how it is shown to staff."""

from __future__ import annotations

import re
from collections.abc import Callable
from decimal import Decimal
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from garant.terms import (
    NEXT_BUSINESS_DAY,
    Blocks,
    Cap,
    Claim,
    Exact,
    Interval,
    LateCredit,
    PerDay,
    Share,
    Termination,
    Tier,
    Tiers,
    UptimeRule,
)
from shared.user_input import terms_values as values
from shared.user_input.numbers import read_percent, read_whole_number
from shared.user_input.terms_values import format_decimal, format_hours
from shared.user_input.words import read_choice

if TYPE_CHECKING:
    from shared.locales.locale import Locale

LIMIT = re.compile(r"(?P<hours>[^/]+?)(?: per | an? | ?/ ?)(?P<per>[a-z ]+)")
OPEN_TIME = re.compile(r"(?i)\b(?:business|working) (?=hour|minute)")
"""Matches "business" in "4 business hours". Response and resolution times count business hours anyway, so the
parser drops the word. For a deadline that runs around the clock, the word is refused as a mistake."""
_YES_OR_NO = {"true": ("yes", "on", "ja", "oui", "sì"), "false": ("no", "off", "nein", "non")}


def _format_value(value: object) -> str:
    match value:
        case Decimal():
            return format_decimal(value)
        case bool():
            return str(value).lower()
        case tuple():
            return ", ".join(map(str, value)) or "none"
    return str(value)


class ValueKind(Struct, frozen=True, eq=False):
    """How one kind of value in the terms, such as a percentage, is read and displayed."""

    read: Callable[[str], Any] | None = None
    """Reads a single value in a file or a form. Raises UnreadableValue."""
    expand: Callable[[str], Any] = str
    """Turns the short form of a mapping, such as "4 hours a month", into that mapping."""
    format: Callable[[Any], str] = _format_value
    """Formats the value in English, for commands."""
    describe: Callable[[Any, Locale], str] = lambda value, _: _format_value(value)
    """Formats the value for the console, in the user's language."""
    form_most: int | None = None
    """The largest value that the editor accepts, if that is lower than the model's limit."""
    is_amount: bool = False
    """Whether input may have thousands separators. If so, files get 1.1250, as 1.125 could mean 1,125."""
    is_group: bool = False
    """The value is a mapping that is shown field by field."""
    is_inline: bool = False
    """Whether the value is a mapping that is written on one line in YAML."""
    is_rows: bool = False
    """Whether the value is a list of mappings, each written on its own line in YAML."""


def describe_hours(hours: tuple[Interval, ...] | None, locale: Locale) -> str:
    """Formats a date's business hours for the console. None means that the date is not a holiday."""
    if hours is None:
        return locale.text("no_holiday")
    return format_hours(hours).replace("-", "–") or locale.text("closed")


def describe_allowance(allowance: str, locale: Locale) -> str:
    """Formats a response or resolution time for the console: "30 min", "4 h" or "2 business days"."""
    if allowance == NEXT_BUSINESS_DAY:
        return locale.text("next_business_day")
    if allowance.endswith("bd"):
        return locale.count("business_days", int(allowance[:-2]))
    return f"{allowance[:-1]}\u00a0{'h' if allowance.endswith('h') else 'min'}"


def _format_rule(rule: UptimeRule) -> str:
    match rule:
        case Tiers():
            return f"tiers: {', '.join(map(_format_tier, rule.tiers))}" if rule.tiers else "none"
        case PerDay():
            always = ", even if the commitment is met" if rule.even_if_met else ""
            return f"per-day: {format_share(rule)} of the fee, beyond {rule.longer_than_minutes} min{always}"
        case Blocks():
            beyond = " beyond the allowed downtime" if rule.beyond_allowance else ""
            return f"blocks: {format_share(rule)} of the fee for each full {rule.minutes} min{beyond}"
        case Exact() if rule.times != 1:
            return f"exact, {format_decimal(rule.times)} times"
    return str(rule.__struct_config__.tag)


def _describe_rule(rule: UptimeRule, locale: Locale) -> str:
    match rule:
        case Tiers():
            tiers = [_describe_tier(one, locale) for one in rule.tiers]
            return ", ".join([locale.text("rule_tiers"), *tiers]) if tiers else locale.text("rule_none")
        case PerDay():
            text = locale.text(
                "per_day_credit", fee=_describe_share(rule, locale), minutes=rule.longer_than_minutes
            )
            return f"{text}, {locale.text('even_if_met_true')}" if rule.even_if_met else text
        case Blocks():
            key = "block_credit_beyond" if rule.beyond_allowance else "block_credit"
            return locale.text(key, fee=_describe_share(rule, locale), minutes=rule.minutes)
        case Exact() if rule.times != 1:
            return f"{locale.text('rule_exact')} ×\u00a0{format_decimal(rule.times)}"
    return locale.text(f"rule_{rule.__struct_config__.tag}")


def format_share(share: Share) -> str:
    """Formats a credit's size as a percentage of the fee ("10 %") or as hours' worth of the fee ("24 h")."""
    return f"{share.hours_of_fee} h" if share.percent_of_fee is None else f"{share.percent_of_fee} %"


def _format_tier(tier: Tier) -> str:
    return f"{format_share(tier)} below {tier.below_percent} %"


def _describe_tier(tier: Tier, locale: Locale) -> str:
    if tier.hours_of_fee is None:
        fee = locale.percent(str(tier.percent_of_fee))
    else:
        fee = _describe_share(tier, locale)
    return locale.text("tier", below=locale.percent(str(tier.below_percent)), fee=fee)


def _describe_share(share: Share, locale: Locale) -> str:
    if share.hours_of_fee is None:
        return locale.text("share_of_fee", percent=locale.percent(str(share.percent_of_fee)))
    return locale.text("fee_for_hours", hours=format_decimal(share.hours_of_fee))


def describe_cap(cap: Cap, locale: Locale) -> str:
    """A cap as "50% of the fee per billing period"."""
    return f"{_describe_share(cap, locale)} {locale.text(f'per_{cap.per}')}"


def describe_termination(rule: Termination, locale: Locale) -> str:
    """Formats a termination rule for the console, such as "below 99% in 2 of the last 3 periods"."""
    below = (
        locale.text("the_commitment")
        if rule.below_percent is None
        else locale.percent(str(rule.below_percent))
    )
    return locale.text(
        "below_once" if rule.of == 1 else "below_often", below=below, n=rule.missed, of=rule.of
    )


def describe_late_credit(credit: LateCredit, locale: Locale) -> str:
    """The credit for late responses as "2% of the fee for each late response"."""
    fee = _describe_share(credit, locale)
    if (after := credit.after) and after.missed > 1:
        return locale.text("late_after", fee=fee, n=after.missed, days=after.days)
    return locale.text("late_every" if credit.every_minutes else "late_once", fee=fee, n=credit.every_minutes)


def _describe_claim(claim: Claim, locale: Locale) -> str:
    if (length := claim_length(claim)) is None:
        return locale.text("claim_any_time")
    text = locale.count(f"claim_within_{length[0]}", length[1])
    return locale.text("claim_of_outage", within=text) if claim.runs_from == "outage" else text


def _format_claim(claim: Claim) -> str:
    if (length := claim_length(claim)) is None:
        return "at any time"
    return f"within {length[1]} {length[0]}{' from the outage' if claim.runs_from == 'outage' else ''}"


def _expand_claim(text: str) -> dict[str, str]:
    """Reads a short form such as "within 2 months" or "30 days from the outage"."""
    length, *start = re.split(" (?:from|after|of) (?:the )?", text.removeprefix("within "), maxsplit=1)
    key = "within_months" if values.MONTHS_UNIT.search(length) else "within_days"
    return {key: length} | ({"from": start[0]} if start else {})


def claim_length(claim: Claim) -> tuple[str, int] | None:
    """Returns the time allowed to claim a credit, like ("days", 30) or ("months", 2). None is no limit."""
    if claim.within_months is not None:
        return "months", claim.within_months
    return ("days", claim.within_days) if isinstance(claim.within_days, int) else None


# Single values
TEXT = ValueKind(str)
WORDS = ValueKind()
"""The vendor's own text in one language. It may be longer than other values, and have several lines."""
CURRENCY = ValueKind(str)
ZONE = ValueKind(str)
DATE = ValueKind(values.read_day)
YES_OR_NO = ValueKind(lambda text: read_choice(text, _YES_OR_NO) == "true")
CHOICE = ValueKind()
PERCENT = ValueKind(read_percent)
WHOLE_PERCENT = ValueKind(values.read_whole_percent)
MINUTES = ValueKind(values.read_minutes)
HOURS = ValueKind(values.read_hours, form_most=8_760)
DAYS = ValueKind(values.read_days)
CLAIM_DAYS = ValueKind(values.read_days)
MONTHS = ValueKind(values.read_months)
COUNT = ValueKind(read_whole_number)
GRACE_MINUTES = ValueKind(values.read_minutes, form_most=1_440)
DAY_LENGTH = ValueKind(
    values.read_minutes, describe=lambda minutes, _: format_decimal(round(Decimal(minutes) / 60, 2))
)
HOURS_OF_FEE = ValueKind(values.read_hours_of_fee, is_amount=True)
TIMES = ValueKind(values.read_times, is_amount=True)
PRICE = ValueKind(values.read_price, form_most=1_000_000, is_amount=True)
ALLOWANCE = ValueKind(
    lambda text: values.read_allowance(OPEN_TIME.sub("", text)), describe=describe_allowance
)

# Lists
ROWS = ValueKind(is_rows=True)
TIERS = ValueKind(is_rows=True)
HOLIDAYS = ValueKind(describe=lambda holidays, locale: locale.count("holiday_count", len(holidays)))
BUSINESS_HOURS = ValueKind(format=lambda hours: format_hours(hours) or "closed", describe=describe_hours)
PERCENTAGES = ValueKind(describe=lambda percentages, _: ", ".join(map(str, percentages)))
SEVERITY_LIST = ValueKind(
    describe=lambda names, locale: locale.listing([locale.text(f"severity_{one}") for one in names])
)

# Mappings
GROUP = ValueKind(is_group=True)
INLINE_GROUP = ValueKind(is_group=True, is_inline=True)
SECTION = ValueKind(
    is_group=True,
    format=lambda is_promised: "promised" if is_promised else "no promise",
    describe=lambda is_promised, locale: locale.text("promised" if is_promised else "not_promised"),
)
WEEK = ValueKind(is_group=True)
ALLOWANCE_TABLE = ValueKind(is_group=True, describe=describe_allowance)
PLANS = ValueKind()
PLAN_CHANGES = ValueKind()
TEXTS = ValueKind()
"""The vendor's own text in several languages: a mapping from language to text."""
PRICES = ValueKind(
    format=lambda prices: values.format_prices(prices) or "none",
    describe=lambda prices, _: values.format_prices(prices),
    is_amount=True,
    is_inline=True,
)
RULE = ValueKind(format=_format_rule, describe=_describe_rule)
HOURS_PER_PERIOD = ValueKind(
    expand=lambda text: found.groupdict() if (found := LIMIT.fullmatch(text[:1_000])) else text,
    format=lambda limit: f"{limit.hours} h a {limit.per}",
    describe=lambda limit, locale: f"{limit.hours}\u00a0h {locale.text(f'per_{limit.per}')}",
    is_inline=True,
)
CLAIM = ValueKind(expand=_expand_claim, format=_format_claim, describe=_describe_claim)
