"""Converts between Garant's hundredths and the amounts of Stripe's API, whose unit depends on the currency.

The lists follow https://docs.stripe.com/currencies, which differs from ISO 4217: MGA has no decimals there,
and ISK and UGX are written with two that must be zero. HUF and TWD are special only in payouts to the vendor.
Both conversions round in the customer's favour.
"""

from __future__ import annotations

from fractions import Fraction
from math import ceil, floor

from garant.money import Amount

_NO_DECIMALS = frozenset("BIF CLP DJF GNF JPY KMF KRW MGA PYG RWF VND VUV XAF XOF XPF".split())  # noqa: SIM905
_THREE_DECIMALS = frozenset(("BHD", "JOD", "KWD", "OMR", "TND"))
_STEPS = {"ISK": 100, "UGX": 100} | dict.fromkeys(_THREE_DECIMALS, 10)
"""The currencies whose amounts at Stripe must be a multiple of some number, with that number."""


def to_stripe(hundredths: Fraction | int, currency: str) -> int:
    """Converts a credit in hundredths to Stripe's unit, rounded up to an amount that Stripe accepts."""
    return round_up(hundredths * _units_per_hundredth(currency), currency)


def from_stripe(units: Fraction | int, currency: str) -> Amount:
    """Converts an amount in Stripe's unit to hundredths, rounded down."""
    return Amount(floor(units / _units_per_hundredth(currency)))


def round_up(units: Fraction | int, currency: str) -> int:
    """Rounds `units` up to an amount that Stripe accepts."""
    step = _STEPS.get(currency.upper(), 1)
    return ceil(Fraction(units, step)) * step


def round_down(units: Fraction | int, currency: str) -> int:
    """Rounds `units` down to an amount that Stripe accepts."""
    return -round_up(-units, currency)


def _units_per_hundredth(currency: str) -> Fraction:
    if currency.upper() in _NO_DECIMALS:
        return Fraction(1, 100)
    return Fraction(10 if currency.upper() in _THREE_DECIMALS else 1)
