"""What only shows when billing reads a Stripe account over HTTP."""

import pytest

from services.billing.transfers.connectors.stripe.diagnosis import diagnose
from tests.services.billing.kit.stripe_vendor import stripe, vendor

__all__ = ["stripe", "vendor"]


@pytest.fixture
def connected(served_account):
    return served_account


def test_a_single_429_does_not_end_a_comparison(vendor, stripe):
    vendor.subscribe()
    stripe.at_read(2)
    vendor.compare()
    assert (vendor.state()["problem"], len(vendor.http.get("/stripe/pending").json())) == (None, 1)


def test_a_missing_permission_is_named_without_the_key(vendor, stripe):
    stripe.forbidden = {"events", "coupons"}
    (warning,) = [one.text for one in diagnose(stripe.settings) if one.level != "ok"]
    assert warning.endswith("read Events, Coupons")
    vendor.compare()
    assert vendor.state()["problem"].endswith("the key ... has no permission for events")
