"""Checks a price that is entered or imported against the support quota of the terms."""

from __future__ import annotations

from datetime import date
from typing import Annotated

from fastapi import APIRouter, Query
from sqlalchemy import Engine

from services.billing.customers.parties import InvoicingRules
from services.billing.subscriptions.accepted_terms import accepted_terms
from shared.calendar import local_date, term_of
from shared.contracts.billing.requests.subscriptions import PricedSubscription
from shared.contracts.billing.subscriptions import QuotaMismatchResponse
from shared.database import Clock, read_transaction
from shared.terms.drafts.quota_currency import QuotaMismatch, find_quota_mismatch
from shared.terms.versions import TermsVersions


def check_quota(sold: PricedSubscription, versions: TermsVersions, today: date) -> QuotaMismatch | None:
    """The mismatch in the current subscription year, or else in the next, which may have other terms."""
    for first_day in term_of(max(today, sold.on, sold.starts_on), sold.starts_on, 12):
        quota = versions.as_promised().on(first_day).for_plan(sold.plan).terms.quota
        if mismatch := find_quota_mismatch(quota, sold.price, sold.currency, sold.term):
            return mismatch
    return None


def quota_check_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["subscriptions"])

    @routes.get("/quota-mismatch", response_model=QuotaMismatchResponse | None)
    def quota_mismatch(sold: Annotated[PricedSubscription, Query()]) -> QuotaMismatch | None:
        """Shows `currency`, `annual_price`, `per_hour` and the resulting `hours` where the support quota of
        the terms seems meant for another currency; else null."""
        with read_transaction(engine) as connection:
            return check_quota(sold, accepted_terms(connection), local_date(clock(), rules.zone))

    return routes
