"""Checks a price that is entered or imported against the support quota of the terms."""

from __future__ import annotations

from datetime import date

from shared.calendar import term_of
from shared.requests.billing.subscriptions import PricedSubscription
from shared.terms.drafts.quota_currency import QuotaMismatch, find_quota_mismatch
from shared.terms.versions import TermsVersions


def check_quota(sold: PricedSubscription, versions: TermsVersions, today: date) -> QuotaMismatch | None:
    """Returns the mismatch if the support quota in the terms seems meant for another currency, or else None.
    Checks the current subscription year, and then the next year, which may have other terms."""
    for first_day in term_of(max(today, sold.on, sold.starts_on), sold.starts_on, 12):
        quota = versions.as_promised().on(first_day).for_plan(sold.plan).terms.quota
        if mismatch := find_quota_mismatch(quota, sold.price, sold.currency, sold.term):
            return mismatch
    return None
