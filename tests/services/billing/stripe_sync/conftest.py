"""Billing beside an imitated Stripe account. With GARANT_TEST_STRIPE=http it reads the account over HTTP,
where each request and answer is checked against Stripe's OpenAPI file."""

import os

import pytest

from services.billing.transfers.connectors.connector import SystemUnreachable
from tests.services.billing.kit.stripe_mock import served_account, stripe_url
from tests.services.billing.kit.stripe_vendor import stripe, vendor
from tests.system.connectors.stripe_account import StripeAccount
from tests.system.connectors.stripe_books import Refusal

__all__ = ["served_account", "stripe", "stripe_url", "vendor"]


@pytest.fixture
def connected(request):
    """The account, and the function that reads it."""
    if os.environ.get("GARANT_TEST_STRIPE") == "http":
        return request.getfixturevalue("served_account")
    account = StripeAccount()

    def get(path, query):
        try:
            return account.get(path, query)
        except Refusal as refusal:
            if refusal.status != 404:
                raise SystemUnreachable(refusal.error["message"]) from None
            return {}

    return account, get
