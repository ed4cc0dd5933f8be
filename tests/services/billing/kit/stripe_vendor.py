"""A vendor who sells through an imitated Stripe account."""

import json
from datetime import date
from types import SimpleNamespace

import pytest
from fastapi.testclient import TestClient

from cli.audit.checks.stripe_prices import compare_with_stripe
from garant.money import format_amount
from garant.time import parse_instant
from services.billing.api import build_api
from services.billing.stripe_sync.apply import apply_next
from services.billing.stripe_sync.jobs import sync_round
from services.billing.subscriptions.store import find_subscription
from services.billing.tables import stripe_subscriptions
from shared.database import upsert_all, write_transaction
from tests.kit.plans import with_plans
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import RULES


def seconds(day, time="13:00"):
    """A day of 2026 needs no year."""
    return parse_instant(f"{'2026-' if len(day) == 5 else ''}{day}T{time}:00.000Z") // 1000


class Vendor:
    """Sells `prod_1` at 100.00 a month to the customer `cus_1`. It is noon on 15 January 2026."""

    def __init__(self, billing, stripe, get, http):
        self.billing, self.stripe, self.get, self.http = billing, stripe, get, http
        stripe.now = lambda: billing.clock() // 1000
        self.price = stripe.add_price("prod_1", 100_00)
        stripe.add_customer(id="cus_1", email="ap@acme.example")

    def subscribe(self, items=None, id="sub_1", **fields):
        return self.stripe.subscribe("cus_1", items or self.price, id=id, **fields)

    def go(self, day, time="13:00"):
        self.billing.clock.now = seconds(day, time) * 1000
        self.stripe.advance()

    def round(self, **options):
        self.billing.clock.now += 600_000
        sync_round(self.billing.engine, self.get, self.billing.clock, 600, RULES.zone, **options)

    def compare(self, **options):
        self.http.post("/stripe/compare").raise_for_status()
        self.round(**options)

    def decide(self, product="prod_1", **sla):
        body = {"has_sla": True, "targets": ["app"], **sla}
        self.http.put(f"/stripe/products/{product}", json=body).raise_for_status()
        self.round()

    def follow(self, **sla):
        self.compare()
        self.decide(**sla)
        self.http.post("/stripe/follow").raise_for_status()
        self.round()

    def state(self):
        return self.http.get("/stripe").json()

    def find(self, id="sub_1"):
        return self.billing.read(find_subscription, id)

    def prices(self, id="sub_1"):
        """Each price, by its first day."""
        one, prices = self.find(id), {}
        for day in sorted({one.started.starts_on, *(change.effective_on for change in one.changes)}):
            if [price := format_amount(one.price_on(day))] != list(prices.values())[-1:]:
                prices[str(day).removeprefix("2026-")] = price
        return prices

    def end(self, day, id="sub_1"):
        """Ends a subscription in Garant only."""
        self.http.post(
            f"/subscriptions/{id}/cancellation", json={"ends_on": f"2026-{day}"}
        ).raise_for_status()

    def store_as_released(self, versions, ends_at=None, applies=True):
        """Stores and applies a copy of sub_1 in the form of release 0.3.0. `versions` are by their day."""
        versions = {seconds(day): one for day, one in versions.items()}
        both = {"account": "cus_1", "has_ended": bool(ends_at)}
        history = {"id": "sub_1", "currency": "CHF", "first_read_at": min(versions), "ends_at": ends_at}
        row = {"subscription": "sub_1", "pending_since": date.min, **both}
        row["problem"] = None if applies else "stripe_unreadable"
        row["history"] = json.dumps({**history, **both, "versions": versions})
        with write_transaction(self.billing.engine) as connection:
            upsert_all(connection, stripe_subscriptions, [row])
            apply_next(connection, RULES.zone, self.billing.clock)

    def verify(self):
        return compare_with_stripe(self.billing.engine, self.billing.clock, self.get)


@pytest.fixture
def vendor(billing, connected, monkeypatch):
    monkeypatch.setenv("GARANT_BILLING_STRIPE_KEY", "rk_live_123")
    store_terms(billing.engine, with_plans("gold", "silver", "Custom SLA for cus_1"))
    api = build_api(billing.engine, RULES, "t", billing.clock, list, list, SimpleNamespace(name="stripe"))
    with TestClient(api, headers={"Authorization": "Bearer t"}) as http:
        yield Vendor(billing, *connected, http)


@pytest.fixture
def stripe(vendor):
    return vendor.stripe
