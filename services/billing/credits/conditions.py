"""The conditions that the terms put on a credit: that it is claimed, and that it ends with the subscription.

The SLA service writes them into the credit's calculation, so billing never reads the terms for them.
"""

from __future__ import annotations

from datetime import date
from typing import Any, Literal

from msgspec import Struct, convert

from garant.decoding import decoded_in_threads
from garant.events import Credit


class _Claim(Struct):
    until: date | None


@decoded_in_threads
class _Calculation(Struct):
    claim: _Claim | None = None
    at_end: Literal["owed", "forfeited"] = "owed"


def read_conditions(credit: Credit) -> dict[str, Any]:
    """The conditions of a revision as fields of its ledger entry; empty where it has none. Raises
    ValidationError."""
    calculation = convert(credit.calculation, _Calculation)
    claim, forfeits = calculation.claim, calculation.at_end == "forfeited"
    if not credit.total or (claim is None and not forfeits):
        return {}
    return {"needs_claim": claim is not None, "claim_until": claim and claim.until, "forfeits": forfeits}
