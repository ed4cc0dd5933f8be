"""Explains the calculation of a credit, step by step: in exact fractions of the currency unit, rounded only
at the end."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from typing import Any

from garant.client.status.explanations import CalculationStep
from garant.errors import OperatorError
from garant.events import Credit
from garant.money import format_amount, round_half_up
from shared.locales.durations import format_duration
from shared.terms.credit_periods import period_length

_CAP_SCOPES = {
    "outage": "one outage",
    "period": "the period from {}",
    "term": "the billing period from {}",
    "12-months": "the 12 months from {}",
}


class UnknownRule(OperatorError):
    """A credit was calculated by a rule that this version does not know."""


def calculation_steps(credit: Credit) -> tuple[CalculationStep, ...]:
    """Returns the steps of the calculation in a credit. Their exact amounts add up to its total before
    the minimum and the caps."""
    calculation = credit.calculation
    match calculation["rule"]:
        case "started-day":
            return tuple(
                _started_day(credit, number, day) for number, day in enumerate(calculation["days"], 1)
            )
        case "exact":
            return tuple(_part_of_day(credit, day) for day in calculation["days"])
        case "late-response" | "blocks":
            return (_repeated_share(credit),)
        case "per-day" if "fee" in calculation:
            return tuple(_percent(credit, f"an outage on {day}") for day in calculation["dates"])
        case "per-day":
            return tuple(_hours(credit, f"an outage on {day['date']}", day) for day in calculation["days"])
        case "tiers" if "hours_of_fee" in calculation:
            (day,) = calculation["days"]
            uptime = calculation["uptime_without_longer_cuts_percent"]
            return (_hours(credit, f"uptime {uptime} %, at the rate of {day['date']}", day),)
        case "tiers":
            fee, percent = Fraction(calculation["fee"]), Fraction(calculation["percent_of_fee"])
            what = f"{calculation['percent_of_fee']} % of {_name_fee(credit)}"
            uptime = calculation["uptime_without_longer_cuts_percent"]
            how = f"uptime {uptime} %, fee {credit.currency} {fee}"
            if calculation.get("fee_basis") == "twelfth":
                how += " (a month is a twelfth of the annual price)"
            return (CalculationStep(what, how, str(fee * percent / 100)),)
        case "none":
            return (CalculationStep("no credit is due any more", "the earlier amount is taken back", "0"),)
        case rule:
            raise UnknownRule(
                f"Credit {credit.credit} was calculated by the rule {rule!r}, which this version does not "
                "know. Use the same version of garant as the SLA service."
            )


def _started_day(credit: Credit, number: int, day: dict[str, Any]) -> CalculationStep:
    """Explains the credit for one started 24 hours of downtime, which is a day's price. An outage credit uses
    the price on the date when those hours begin. A monthly credit uses the price on the month's first day."""
    date = f"begun on {day['date']}" if credit.cause == "outage" else f"at the rate of {day['date']}"
    return CalculationStep(f"24 hours no. {number}, {date}", _describe_rate(credit, day), str(_rate(day)))


def _part_of_day(credit: Credit, day: dict[str, Any]) -> CalculationStep:
    down_ms, of_ms = day["down_ms"], day["of_ms"]
    times = credit.calculation.get("times")
    return CalculationStep(
        f"down {format_duration(down_ms)} on {day['date']}, a day of {format_duration(of_ms)}",
        f"{_describe_rate(credit, day)} x {down_ms} / {of_ms} ms" + (f" x {times}" if times else ""),
        str(_rate(day) * Fraction(down_ms, of_ms) * Fraction(times or 1)),
    )


def _hours(credit: Credit, reason: str, day: dict[str, Any]) -> CalculationStep:
    hours = credit.calculation["hours_of_fee"]
    return CalculationStep(
        f"{hours} h of the fee for {reason}",
        f"{_describe_rate(credit, day)} x {hours} / 24 h",
        str(_rate(day) * Fraction(hours) / 24),
    )


def _percent(credit: Credit, reason: str) -> CalculationStep:
    fee, percent = Fraction(credit.calculation["fee"]), credit.calculation["percent_of_fee"]
    return CalculationStep(
        f"{percent} % of {_name_fee(credit)} for {reason}",
        f"fee {credit.currency} {fee} x {percent} %",
        str(fee * Fraction(percent) / 100),
    )


def _name_fee(credit: Credit) -> str:
    mean = "mean monthly " if "mean_of_months" in credit.calculation else ""
    return f"the {period_length(credit.period)}'s {mean}fee"


def _repeated_share(credit: Credit) -> CalculationStep:
    """Explains a credit that pays a share of the fee for a late response, or for each block of downtime."""
    calculation, every_ms = credit.calculation, credit.calculation.get("every_ms")
    reason = f"each full {format_duration(every_ms)} late" if every_ms else "the late response"
    if (down_ms := calculation.get("in_blocks_ms")) is not None:
        allowed_ms = calculation.get("allowed_ms")
        beyond = "" if allowed_ms is None else f" beyond the {format_duration(allowed_ms)} allowed"
        reason = (
            f"each full {format_duration(every_ms or 0)} in {format_duration(down_ms)} of downtime{beyond}"
        )
    once = _percent(credit, reason) if "fee" in calculation else _hours(credit, reason, *calculation["days"])
    times = f" x {calculation['times']}" if every_ms else ""
    return CalculationStep(once.what, once.how + times, calculation["exact"])


def earned_amount(credit: Credit) -> str:
    """The rounded amount before the minimum and the caps, like "12.50"."""
    return format_amount(round_half_up(Fraction(credit.calculation.get("exact", "0")) * 100))


def describe_limit(credit: Credit) -> str:
    """Returns a sentence on how the minimum or a cap has lowered a credit, or "" if neither has."""
    currency, earned = credit.currency, f"It earns {credit.currency} {earned_amount(credit)}"
    if minimum := credit.calculation.get("minimum"):
        return f"{earned}, which is not above the minimum of {currency} {minimum}."
    if (cap := credit.calculation.get("cap")) is None:
        return ""
    if "fee" in cap:
        times = f" x {cap['times']}" if "times" in cap else ""
        how = f"{cap['percent_of_fee']} % of a fee of {format_fraction(Fraction(cap['fee']))}{times}"
        how += ", the mean of the months in service" if times and cap["per"] == "12-months" else ""
    else:
        how = f"{_describe_rate(credit, *cap['days'])} x {cap['hours_of_fee']} / 24 h"
    scope = _CAP_SCOPES[cap["per"]].format(cap["from"])
    used = f" Earlier credits use {currency} {cap['used']} of it." if Fraction(cap["used"]) else ""
    return f"{earned}, but the cap for {scope} is {currency} {cap['limit']} ({how}).{used}"


def word_rate(day: dict[str, Any], word: Callable[[str, int, bool], str]) -> str:
    """Formats a daily rate for a formula. A rate with two parts gets brackets, "(fixed + usage)", because a
    factor may follow. `word(amount, days, is_usage)` formats each part."""
    fixed = word(day["price"], day["term_days"], False)
    if "usage" not in day:
        return fixed
    usage = word(day["usage"], day["usage_days"], True)
    return f"({fixed} + {usage})" if Fraction(day["price"]) else usage


def _describe_rate(credit: Credit, day: dict[str, Any]) -> str:
    return word_rate(
        day,
        lambda amount, days, is_usage: f"{credit.currency} {amount}{' of usage' * is_usage} / {days} days",
    )


def _rate(day: dict[str, Any]) -> Fraction:
    usage = Fraction(day.get("usage", 0)) / int(day.get("usage_days", 1))
    return Fraction(day["price"]) / int(day["term_days"]) + usage


def format_fraction(exact: Fraction) -> str:
    """Returns a fraction rounded to four decimals, like "3.2877", or to two if that is exact: "50.00"."""
    step = Decimal("0.0001" if 100 % exact.denominator else "0.01")
    return str((Decimal(exact.numerator) / Decimal(exact.denominator)).quantize(step))
