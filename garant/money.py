"""Amounts of money: whole hundredths of a currency's unit. Calculations use exact fractions and round once,
at the end."""

from __future__ import annotations

import re
from fractions import Fraction
from math import gcd

from garant.unicode14 import quote

_AMOUNT = re.compile(r"(-?)(\d{1,16})(?:\.(\d{1,2}))?\Z", re.ASCII)
_DECIMALS = tuple(f"{number:02d}" for number in range(100))
_WITHOUT_MINOR_UNIT = frozenset(
    "AFN ALL BIF CLP COP DJF GNF HUF IDR IQD IRR ISK JPY KMF KPW KRW "  # noqa: SIM905
    "LAK LBP MGA MMK PYG RWF SOS SYP UGX VND VUV XAF XOF XPF YER".split()
)
"""The currencies that have no minor unit such as cents, according to Unicode's CLDR. The list is not read
from Babel, so that a library update cannot change what customers pay."""
_SMALL_UNITS = {
    10: "CZK EGP MXN NOK PHP RUB SEK THB TRY TWD UAH ZAR",
    100: "CLP HUF INR ISK JPY KES KZT PKR RSD XAF XOF",
    1_000: "ARS COP KRW NGN",
    10_000: "IDR VND",
}
UNITS_PER_EURO = {one: units for units, codes in _SMALL_UNITS.items() for one in codes.split()}
"""Roughly how many units of a currency one euro buys, such as 100 for JPY. Only currencies whose unit is
worth much less than a euro are listed. The values are powers of ten, and are not exchange rates."""


class Amount(int):
    """An amount in hundredths of the currency's unit. In JSON it is a string with two decimals, like
    "33.27"."""

    __slots__ = ()


def parse_amount(text: str) -> Amount:
    """Parses text like "33.27". Raises ValueError if it is not a number, or has more than two decimals."""
    found = _AMOUNT.match(text)
    if found is None:
        raise ValueError(f'{quote(text)} is not an amount of money; write it with two decimals, like "33.27"')
    sign, whole, hundredths = found.groups()
    value = int(whole) * 100 + int((hundredths or "0").ljust(2, "0"))
    return Amount(-value if sign else value)


def format_amount(hundredths: int) -> str:
    """Writes an amount with two decimals: "33.27", "-0.05"."""
    if hundredths < 0:
        return f"-{format_amount(-hundredths)}"
    return f"{hundredths // 100}.{_DECIMALS[hundredths % 100]}"


def format_exact(hundredths: Fraction) -> str:
    """Formats an unrounded amount as a reduced fraction of whole currency units, such as "240/73" or "12"."""
    numerator, denominator = hundredths.as_integer_ratio()
    common = gcd(numerator, 100)
    numerator, denominator = numerator // common, denominator * 100 // common
    return str(numerator) if denominator == 1 else f"{numerator}/{denominator}"


def has_minor_unit(currency: str) -> bool:
    """Whether fractions of a currency's unit can be paid: true of the euro, but not of the yen."""
    return currency not in _WITHOUT_MINOR_UNIT


def round_half_up(exact: Fraction) -> Amount:
    """Rounds an exact number of hundredths to a whole number of hundredths.

    Halves are rounded away from zero, so that a credit and its reversal differ only in their sign.
    """
    numerator, denominator = exact.as_integer_ratio()
    whole = (2 * abs(numerator) + denominator) // (2 * denominator)
    return Amount(-whole if numerator < 0 else whole)
