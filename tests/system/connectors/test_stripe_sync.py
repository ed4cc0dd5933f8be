"""The tests of tests/services/billing/stripe_sync over HTTP, where requests and answers must fit the OpenAPI
file."""

import pytest
from pydantic import SecretStr

from services.billing.stripe_sync.account import connect
from services.billing.transfers.connectors.stripe.diagnosis import diagnose
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from tests.services.billing.stripe_sync.conftest import stripe, vendor
from tests.services.billing.stripe_sync.test_deleted_objects import *  # noqa: F403
from tests.services.billing.stripe_sync.test_readings import *  # noqa: F403
from tests.services.billing.stripe_sync.test_rounds import *  # noqa: F403
from tests.services.billing.stripe_sync.test_trials import (
    test_a_comparison_starts_what_release_0_3_0_took_for_one_long_trial,
)
from tests.system.connectors.stripe_account import StripeAccount

__all__ = ["stripe", "test_a_comparison_starts_what_release_0_3_0_took_for_one_long_trial", "vendor"]


@pytest.fixture
def connected(stripe_url, monkeypatch):
    monkeypatch.setattr("services.billing.stripe_sync.account._WAITS_S", (0, 0, 0))
    account = StripeAccount(stripe_url)
    with account.serving() as url:
        account.settings = StripeSettings(url=url, key=SecretStr("rk_live_123"))
        yield account, connect(account.settings)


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
