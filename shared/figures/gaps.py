"""Whether an uptime credit rests on gaps in the monitoring.

Uptime is a share of the measured time, so two minutes of downtime are 0 % if nothing else was measured.
"""

from __future__ import annotations

from decimal import Decimal

from msgspec import Struct, ValidationError, convert

from shared.events import Credit
from shared.terms.rules import reaches_uptime


class UptimeBasis(Struct, frozen=True):
    """The part of a credit's calculation that decides whether it is earned, and in which tier. Under every
    rule, that is the only way in which up time changes the amount."""

    measured_ms: int
    down_ms: int
    target_percent: Decimal
    in_longer_cuts_ms: int = 0
    below_percent: Decimal | None = None

    def is_earned_by(self, down_ms: int, of_ms: int) -> bool:
        """Whether `down_ms` of downtime in `of_ms` miss the commitment, and reach the credit's tier."""
        tier, counted_ms = self.below_percent, down_ms - self.in_longer_cuts_ms
        is_in_tier = tier is None or not reaches_uptime(of_ms, counted_ms, tier)
        return is_in_tier and not reaches_uptime(of_ms, down_ms, self.target_percent)


def read_basis(credit: Credit) -> UptimeBasis | None:
    """The basis of an uptime credit; None for the credit of an outage, and for a withdrawn one."""
    if credit.cause != "uptime" or not credit.total:
        return None
    try:
        basis = convert(credit.calculation, UptimeBasis)
    except ValidationError:
        return None
    return basis if basis.is_earned_by(basis.down_ms, basis.measured_ms) else None
