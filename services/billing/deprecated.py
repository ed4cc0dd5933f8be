"""Released names that billing itself no longer uses."""

from __future__ import annotations

from services.billing.customers.parties import rates_for
from services.billing.customers.vat import VatRate
from shared.contracts.billing.customers import Party
from shared.contracts.billing.seller import SWISS_RATES, RateFrom, Seller

SWISS_VAT = tuple(VatRate(one.since, one.percent) for one in map(RateFrom.model_validate, SWISS_RATES))


def seller_rates_for(self: Seller, customer: Party | None) -> tuple[VatRate, ...]:
    return rates_for(self, customer)
