"""Released names that billing itself no longer uses."""

from __future__ import annotations

from services.billing.customers.vat import VatRate
from shared.contracts.billing.seller import SWISS_RATES, RateFrom

SWISS_VAT = tuple(VatRate(one.since, one.percent) for one in map(RateFrom.model_validate, SWISS_RATES))
