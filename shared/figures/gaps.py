"""Determines whether an uptime credit was only earned because of gaps in the monitoring.

Uptime is a share of the measured time, so two minutes of downtime give 0 % if nothing else was measured.
"""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction
from math import ceil

from msgspec import Struct, ValidationError, convert
from msgspec.structs import replace

from garant.events import Credit
from garant.money import round_half_up
from garant.terms import Terms, Tiers
from shared.terms.rules import exceeds_allowance, pays_even_if_met, reaches_uptime, tiers_above


class UptimeBasis(Struct, frozen=True):
    """The figures behind an uptime credit, for testing whether a different measurement would earn the same
    credit. They are the only way in which the time that a target was up affects the amount."""

    measured_ms: int
    down_ms: int
    target_percent: Decimal
    in_longer_cuts_ms: int = 0
    below_percent: Decimal | None = None
    beyond_allowance_ms: int = 0
    """If the credit is paid per block of downtime: how far downtime must exceed the allowance to earn it."""

    def is_earned_by(self, down_ms: int, of_ms: int) -> bool:
        """Whether `down_ms` of downtime out of `of_ms` measured would still earn this credit in full."""
        tier, counted_ms = self.below_percent, down_ms - self.in_longer_cuts_ms
        is_in_tier = tier is None or not reaches_uptime(of_ms, counted_ms, tier)
        has_blocks = exceeds_allowance(of_ms, down_ms, self.target_percent, self.beyond_allowance_ms)
        return is_in_tier and has_blocks and not reaches_uptime(of_ms, down_ms, self.target_percent)


def read_basis(credit: Credit, terms: Terms | None = None) -> UptimeBasis | None:
    """Extracts the UptimeBasis from a credit, given the `terms` of its plan. Returns None if the credit does
    not depend on the uptime, or was withdrawn."""
    rule = terms and terms.uptime and terms.uptime.credit
    if credit.cause != "uptime" or not credit.total or (terms and pays_even_if_met(terms.uptime)):
        return None
    try:
        basis = convert(credit.calculation, UptimeBasis)
    except ValidationError:
        return None
    if terms and isinstance(rule, Tiers) and "cap" in credit.calculation and basis.below_percent is not None:
        threshold = _highest_with_same_total(credit, rule, basis.below_percent, terms.credits.minimum)
        basis = replace(basis, below_percent=threshold)
    if "allowed_ms" in (calculation := credit.calculation):
        blocks = int(calculation["times"])
        if "cap" in calculation:  # fewer blocks reach the cap as well
            blocks = min(blocks, ceil(credit.total * blocks / (Fraction(calculation["exact"]) * 100)))
        basis = replace(basis, beyond_allowance_ms=blocks * calculation["every_ms"])
    return basis if basis.is_earned_by(basis.down_ms, basis.measured_ms) else None


def _highest_with_same_total(credit: Credit, rule: Tiers, threshold: Decimal, minimum: Decimal) -> Decimal:
    """Returns the highest tier threshold (uptime in percent) that pays this capped credit in full. Because of
    the cap, a milder tier may pay the same. Tiers pay hours or a percentage of the fee. The calculation has a
    rate only for the credit's own kind, so a tier of the other kind is assumed to pay less."""
    kind = "hours_of_fee" if "hours_of_fee" in credit.calculation else "percent_of_fee"
    rate = Fraction(credit.calculation["exact"]) * 100 / Fraction(credit.calculation[kind])
    for tier in tiers_above(rule, threshold):
        amount = round_half_up(rate * Fraction(getattr(tier, kind) or 0))
        if amount < credit.total or amount <= minimum * 100:
            break
        threshold = tier.below_percent
    return threshold
