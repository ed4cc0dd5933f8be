"""Catches a price that was typed for the wrong billing period, such as a monthly price for a year."""

from __future__ import annotations

from fractions import Fraction

from garant.choices import TERM_MONTHS
from garant.money import format_amount, parse_amount, round_half_up


def convert_price(price: str, term: str, new_term: str) -> str:
    """Returns what `price` per billing period `term` comes to per `new_term`: 100 a month is 1200 a year."""
    exact = Fraction(parse_amount(price) * TERM_MONTHS[new_term], TERM_MONTHS[term])
    return format_amount(round_half_up(exact))


def is_far_from(price: str, equivalent: str) -> bool:
    """Whether one amount exceeds the other by half or more. Billing periods differ by a factor of at least
    two, so this catches an unconverted price, and lets a usual discount pass."""
    low, high = sorted(map(parse_amount, (price, equivalent)))
    return parse_amount(equivalent) > 0 and 2 * high >= 3 * low
