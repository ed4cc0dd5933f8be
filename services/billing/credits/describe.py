"""Converts credit balances into responses of the HTTP API."""

from __future__ import annotations

from datetime import date
from typing import Any

from garant.client.billing.credits import CreditResponse
from services.billing.credits.balances import CreditBalance


def credit_fields(balance: CreditBalance, today: date) -> dict[str, Any]:
    """The fields of a `CreditResponse` on the local date `today`."""
    fields = {name: getattr(balance, name) for name in CreditResponse.model_fields}
    fields["written_off"] += balance.declined  # so that the amounts add up for programs of earlier releases
    return fields | {"status": balance.status_on(today)}
