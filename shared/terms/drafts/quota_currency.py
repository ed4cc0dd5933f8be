"""Finds support quotas whose amount seems meant for a different currency than the subscription's.

A quota gives one hour of support for every `chf_per_hour` of the annual fee. Unlike `per_hour`, that field
ignores the currency, so 1,000 yen buy as much support as 1,000 francs.
"""

from __future__ import annotations

from decimal import Decimal
from typing import Any

from msgspec import Struct

from garant.choices import TERM_MONTHS
from garant.client import ServiceClient
from garant.client.billing.subscriptions import GET_QUOTA_MISMATCH, QuotaMismatchResponse
from garant.money import UNITS_PER_EURO
from garant.terms import QuotaTerms
from shared.web.refusals import ignore_refusal

_MIN_EUROS, _MAX_EUROS = 200, 50_000
"""A quota plausibly gives one hour of support for every 200 to 50,000 euros of the annual fee."""

QUOTA_WARNING = (
    "{currency} {annual_price} a year includes {hours} support hours, because the terms give one for each "
    "{per_hour} in any currency. If that is not intended, use terms with an amount for each currency "
    "(`per_hour`). New terms do not change a subscription year that has begun"
)


class QuotaMismatch(Struct, frozen=True):
    """A quota whose fee `per_hour` is implausible in `currency`: `annual_price` would buy `hours` hours."""

    currency: str
    annual_price: str
    per_hour: str
    hours: int


def find_quota_mismatch(
    quota: QuotaTerms | None, price: str, currency: str, term: str
) -> QuotaMismatch | None:
    """Returns a mismatch if the quota's fee per hour is implausible in `currency`, else None. `price` is for
    one billing period, whose length is `term`."""
    annual = Decimal(price) * (12 // TERM_MONTHS[term])
    if quota is None or quota.per_hour or not annual:
        return None
    units, per_hour = UNITS_PER_EURO.get(currency, 1), quota.chf_per_hour
    # A low figure in francs or euros is just generous: no more valuable currency could have been meant.
    if (units == 1 or per_hour > _MIN_EUROS * units) and per_hour < _MAX_EUROS * units:
        return None
    return QuotaMismatch(currency, f"{annual:.2f}", f"{per_hour.normalize():f}", int(annual // per_hour))


def fetch_quota_mismatch(
    billing: ServiceClient, subscription: dict[str, Any], on: str
) -> QuotaMismatchResponse | None:
    """Asks billing for the quota mismatch, if any, that `subscription` (a request body) would have from the
    date `on`. Raises RequestRefused and TokenMissing."""
    query = {name: subscription.get(name) for name in ("price", "currency", "term", "starts_on", "plan")}
    with ignore_refusal(422):  # values that saving will refuse
        return billing.call(GET_QUOTA_MISMATCH, **query, on=on)
    return None
