"""A support quota has no currency, so one that does not suit a subscription's is warned of."""

from __future__ import annotations

from datetime import date
from decimal import Decimal

import pytest
from fastapi import FastAPI
from msgspec.structs import replace

from garant.client import BILLING, STATUS, SUPPORT
from garant.events import TermsPublishedV2
from garant.terms import BUILT_IN, Plan, QuotaTerms
from shared.terms.drafts.preview import preview_terms
from shared.terms.drafts.quota_currency import find_quota_mismatch
from tests.cli.kit.commands import serve_api


@pytest.mark.parametrize(
    ("per_hour", "price", "currency", "hours"),
    [
        (1_000, "1234567", "JPY", 1_234),
        (1_000, "12000", "SEK", 12),
        (150_000, "15000000", "KRW", 100),
        (150_000, "12000", "USD", 0),
        (150_000, "1234567", "JPY", None),
        (1_000, "1234567", "EUR", None),
        (50, "1200", "CHF", None),
        (1_000, "0", "JPY", None),
    ],
)
def test_only_a_figure_for_another_currency_is_a_mismatch(
    per_hour: int, price: str, currency: str, hours: int | None
) -> None:
    mismatch = find_quota_mismatch(QuotaTerms(Decimal(per_hour), ()), price, currency, "year")
    assert (mismatch and mismatch.hours) == hours


def test_the_review_of_terms_counts_the_subscriptions_that_a_quota_does_not_suit() -> None:
    day, api = date(2027, 1, 1), FastAPI()
    sold = {"price": "1234567.00", "currency": "JPY", "term": "year", "starts_on": "2026-01-01"}
    differences: list[dict[str, object]] = [
        {},
        {"plan": "unknown"},
        {"plan": "japan"},
        {"plan": "japan", "currency": "USD"},
        {"ends_on": "2027-01-01"},
        {"coming": [{"effective_on": "2027-01-01", "plan": "japan", "price": sold["price"]}]},
    ]
    listed = [
        {**sold, "subscription": f"S-{n}", "ends_on": None, "coming": [], **one}
        for n, one in enumerate(differences)
    ]
    api.get("/{path}")(lambda path: listed if path == "subscriptions" else [])
    terms = replace(BUILT_IN, plans={"japan": Plan(quota=QuotaTerms(Decimal(150_000), ()))})
    draft = TermsPublishedV2(version="1", effective_on=day, major=False, terms=terms)
    with serve_api(api, "status"), serve_api(api, "billing"):
        warnings = preview_terms(draft, day, STATUS, BILLING, SUPPORT).warnings
    yen, dollars = (one for one in warnings if one.code == "quota_in_other_currency")
    assert yen.message.startswith("subscriptions in JPY: 2, such as S-0. JPY 1234567.00 a year includes 1234")
    assert (dollars.path, dollars.values["hours"]) == (("plans", "japan", "quota", "chf_per_hour"), 8)
