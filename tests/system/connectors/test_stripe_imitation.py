"""The imitation of Stripe bills subscriptions as Stripe's documents say, in answers that fit its API."""

import pytest
import stripe

from tests.system.connectors.stripe_account import StripeAccount
from tests.system.connectors.stripe_books import Refusal
from tests.system.connectors.stripe_openapi import find_departures
from tests.system.connectors.stripe_subscriptions import add_intervals

TIERS = [{"up_to": 5, "unit_amount": 10_00}, {"up_to": None, "unit_amount": 8_00, "flat_amount": 1_00}]


@pytest.mark.parametrize(
    ("price", "coupons", "totals"),
    [
        ({"tiers": TIERS}, [], [67_00] * 3),
        ({"tiers": TIERS, "tiers_mode": "volume"}, [], [57_00] * 3),
        ({"unit_amount": "10.5", "transform_quantity": {"divide_by": 5, "round": "up"}}, [], [21] * 3),
        (
            {"unit_amount": 100},
            [{"amount_off": 100, "duration": "once"}, {"percent_off": 50}],
            [300, 350, 350],
        ),
        ({"unit_amount": 100}, [{"percent_off": 50, "duration_in_months": 2}], [350, 350, 700]),
        ({"unit_amount": 100}, [{"percent_off": 50, "applies_to": {"products": ["other"]}}], [700] * 3),
    ],
)
def test_seven_seats_are_invoiced_each_month(price, coupons, totals):
    account = StripeAccount()
    coupons = [account.add_coupon(**one) for one in coupons]
    account.subscribe(account.add_customer(), account.add_price("prod_1", **price), 7, coupons=coupons)
    account.advance(add_intervals(account.now(), 2))
    assert [one["total"] for one in reversed(account.get("/v1/invoices")["data"])] == totals


def test_a_read_is_refused_at_the_chosen_time_or_if_it_expands_too_deeply():
    account = StripeAccount()
    account.at_read(1)
    for reason in ("too many requests", "more than 4 levels"):
        with pytest.raises(Refusal, match=reason):
            account.get("/v1/subscriptions", {"expand": ["data.items.data.price.product"]})


@pytest.mark.needs("go")
def test_a_payload_that_stripe_would_not_send_is_noticed():
    event = {"object": "event", "data": {"object": {"object": "subscription", "seats": 1}}}
    in_file, in_library = find_departures("GET", "/v1/events/evt_1", set(), event)
    assert in_file == ".data.object.seats is no field"
    assert in_library.startswith("Subscription.seats is not in version")


def test_the_life_of_a_subscription_fits_the_api(stripe_url):
    account = StripeAccount(stripe_url)
    customer = account.add_customer(address={"country": "DE"}, tax_ids={"eu_vat": "DE123456789"})
    product, options = account.add_product(), {"eur": {"tiers": TIERS}}
    monthly, yearly = (
        account.add_price(product, None, one, tiers=TIERS, currency_options=options)
        for one in ("month", "year")
    )
    items = {monthly: 1, account.add_price(product, 1, usage_type="metered"): None}
    id = account.subscribe(customer, items, trial_end=account.now() + 60, default_tax_rates=["txr_81"])
    coupon = account.add_coupon(percent_off=50, applies_to={"products": [product]})
    for holder in (customer, customer, id, account.item_ids(id)[0]):
        account.discount(holder, coupon)
    account.delete_coupon(coupon)
    account.update(id, quantity=4, metadata={"plan": "gold"})
    assert account.events[-1]["data"]["previous_attributes"]["items"]["data"][0]["quantity"] == 1
    with account.serving() as url:
        api = stripe.StripeClient("sk_test_123", base_addresses={"api": url}).v1
        api.invoice_items.create({"customer": customer, "amount": -1_00, "currency": "chf"})
        assert account.next_invoice(id)["total_excluding_tax"] == 9_00
        expand = ["customer.tax_ids", "discounts.source.coupon.applies_to", "latest_invoice.discounts"]
        found = api.subscriptions.retrieve(id, {"expand": expand})
        assert (found.status, found.discounts[0].source.coupon.applies_to.products) == ("active", [product])
        assert len(api.subscription_items.list({"subscription": id, "expand": ["data.price.product"]})) == 2
        price = api.prices.retrieve(monthly, {"expand": ["tiers", "currency_options.eur.tiers"]})
        assert price.currency_options["eur"].tiers[0].up_to == 5

        account.update(id, status="paused")
        account.update(id, status="active", pause_collection={"behavior": "void"})
        account.cancel(id, at_period_end=True)
        account.withdraw_cancellation(id)
        account.advance(changed_at := account.now() + 60)
        account.update(id, items={yearly: 1})
        account.cancel(id, at=changed_at + 5)
        account.advance(changed_at + 60)
        account.delete_customer(customer)
        assert not api.subscriptions.list().data
        (found,) = api.subscriptions.list({"status": "all", "expand": ["data.customer.tax_ids"]})
        assert (found.billing_cycle_anchor, found.ended_at) == (changed_at, changed_at + 5)
        assert found.customer.deleted

        account.events *= 2
        served = api.events.list({"limit": 25}).auto_paging_iter()
        assert [one.id for one in served] == [one["id"] for one in reversed(account.events)]
        query = {"types": ["customer.subscription.updated"], "created": {"gte": changed_at}}
        assert len(api.events.list(query)) == 4
        account.at_read(1, lambda: account.advance(add_intervals(changed_at, 2)))
        assert not api.events.list().data
