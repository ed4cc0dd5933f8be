"""Reads the restrictions that the terms put on a credit: whether the customer must claim it, and whether it
is forfeited when the subscription ends.

The SLA service writes them into the credit's calculation, so billing does not look them up in the terms.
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


def read_restrictions(credit: Credit) -> dict[str, Any]:
    """Returns a revision's restrictions as the `LedgerEntry` fields `needs_claim`, `claim_until` and
    `forfeits`, or an empty dict if it has none. Raises ValidationError if they are malformed."""
    calculation = convert(credit.calculation, _Calculation)
    claim, forfeits = calculation.claim, calculation.at_end == "forfeited"
    if not credit.total or (claim is None and not forfeits):
        return {}
    return {"needs_claim": claim is not None, "claim_until": claim and claim.until, "forfeits": forfeits}
