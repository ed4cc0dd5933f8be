"""Whether an uptime credit rests on gaps in the monitoring.

Uptime is a share of the measured time, so two minutes of downtime are 0 % if nothing else was measured.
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
    """The part of a credit's calculation that decides whether it is earned, in which tier, and for how
    much downtime beyond the allowance. Up time changes the amount in no other way."""

    measured_ms: int
    down_ms: int
    target_percent: Decimal
    in_longer_cuts_ms: int = 0
    below_percent: Decimal | None = None
    beyond_allowance_ms: int = 0
    """The downtime above what the target allows that the credit's blocks need."""

    def is_earned_by(self, down_ms: int, of_ms: int) -> bool:
        """Whether `down_ms` of downtime in `of_ms` miss the commitment and reach the tier or the blocks."""
        tier, counted_ms = self.below_percent, down_ms - self.in_longer_cuts_ms
        is_in_tier = tier is None or not reaches_uptime(of_ms, counted_ms, tier)
        has_blocks = exceeds_allowance(of_ms, down_ms, self.target_percent, self.beyond_allowance_ms)
        return is_in_tier and has_blocks and not reaches_uptime(of_ms, down_ms, self.target_percent)


def read_basis(credit: Credit, terms: Terms | None = None) -> UptimeBasis | None:
    """The basis of an uptime credit under the `terms` of its plan; None for a credit that does not depend on
    the uptime, and for a withdrawn one."""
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
    """Up to which threshold every tier reaches the cap of a capped credit. The calculation has the rate of
    one kind of share only, so a tier of the other kind is taken to pay less."""
    kind = "hours_of_fee" if "hours_of_fee" in credit.calculation else "percent_of_fee"
    rate = Fraction(credit.calculation["exact"]) * 100 / Fraction(credit.calculation[kind])
    for tier in tiers_above(rule, threshold):
        amount = round_half_up(rate * Fraction(getattr(tier, kind) or 0))
        if amount < credit.total or amount <= minimum * 100:
            break
        threshold = tier.below_percent
    return threshold
