"""Objects that Stripe has deleted, and subscriptions that cannot be read for a while."""

import pytest

from tests.services.billing.kit.stripe_vendor import seconds


def unreadable(stripe):
    """What release 0.3.0 stored for a subscription whose latest invoice had a deleted discount."""
    item = {"id": stripe.item_ids("sub_1")[0], "product": "prod_1", "unpriced": "unreadable"}
    return {"items": [item], "anchor": seconds("01-15")}


def readable(stripe):
    item = {"id": stripe.item_ids("sub_1")[0], "product": "prod_1", "months": 1, "amount": 100_00}
    return {"items": [item], "anchor": seconds("01-15")}


@pytest.mark.parametrize("is_following", [False, True])
@pytest.mark.parametrize("coupon_is", ["kept", "deleted", "unnamed"])
@pytest.mark.parametrize("owner", ["customer", "subscription", "item"])
def test_a_used_up_discount_lowers_the_period_of_its_invoice(vendor, stripe, owner, coupon_is, is_following):
    vendor.subscribe()
    if is_following:
        vendor.follow()
    vendor.go("02-14")
    coupon = stripe.add_coupon(percent_off=20, duration="once")
    owners = {"customer": "cus_1", "subscription": "sub_1", "item": stripe.item_ids("sub_1")[0]}
    discount = stripe.stored["discounts"][stripe.discount(owners[owner], coupon)]
    vendor.go("02-16")
    assert discount["deleted"]
    if coupon_is != "kept":
        stripe.delete_coupon(coupon)
    if coupon_is == "unnamed":
        discount["source"]["coupon"] = None
    vendor.round() if is_following else vendor.follow()
    assert vendor.prices() == {"01-15": "100.00", "02-15": "80.00", "03-15": "100.00"}
    assert (vendor.state()["unmapped"], vendor.verify().differences) == ({}, [])


def test_a_deleted_customer_or_product_holds_nothing_up(vendor, stripe):
    vendor.follow()
    vendor.subscribe(coupons=[stripe.add_coupon(percent_off=10)])
    vendor.go("01-20")
    stripe.delete_customer("cus_1")
    del stripe.stored["products"]["prod_1"]
    for read in (vendor.round, vendor.compare):
        read()
        assert (vendor.prices(), str(vendor.find().ends_on)) == ({"01-15": "90.00"}, "2026-01-20")
        assert (vendor.state()["problem"], vendor.state()["unmapped"]) == (None, {})


def test_a_price_that_is_gone_is_reported_and_a_trial_stays_one(vendor, stripe):
    tiered = stripe.add_price("prod_1", tiers=[{"up_to": None, "unit_amount": 8_00}])
    vendor.subscribe(tiered)
    vendor.subscribe(tiered, "sub_trial", trial_end=seconds("03-01"))
    price = stripe.stored["prices"].pop(tiered)
    vendor.follow()
    assert (vendor.find(), vendor.state()["unmapped"]) == (None, {"stripe_unreadable": 1})
    vendor.go("02-01")
    stripe.stored["prices"][tiered] = price
    vendor.compare()
    assert (vendor.prices(), vendor.find("sub_trial")) == ({"01-15": "8.00"}, None)


def test_a_new_subscription_loses_no_day_where_its_problem_goes_away_at_stripe(vendor, stripe):
    vendor.subscribe({vendor.price: 1, stripe.add_price("prod_1", 5, usage_type="metered"): 1})
    vendor.follow()
    vendor.go("02-01")
    stripe.update("sub_1", items={vendor.price: 1})
    vendor.round()
    assert (vendor.prices(), vendor.state()["unmapped"]) == ({"01-15": "100.00"}, {})


@pytest.mark.parametrize("had_event", [False, True])
def test_a_comparison_starts_what_release_0_3_0_could_not_read(vendor, stripe, had_event):
    vendor.follow()
    vendor.go("01-15")
    vendor.subscribe(coupons=[stripe.add_coupon(percent_off=20, duration="once")])
    stripe.events.clear()
    later = {"01-20": readable(stripe), "01-21": unreadable(stripe)} if had_event else {}
    vendor.store_as_released({"01-15": unreadable(stripe), **later}, applies=False)
    vendor.go("02-01")
    vendor.compare()
    assert vendor.prices() == {"01-15": "80.00", "02-15": "100.00"}
    assert (vendor.state()["unmapped"], vendor.verify().differences) == ({}, [])


def test_verify_names_the_days_that_release_0_3_0_left_without_an_sla(vendor, stripe, billing):
    vendor.follow()
    vendor.go("01-15")
    vendor.subscribe()
    vendor.go("02-15")
    stripe.events.clear()
    billing.start("sub_1", account="cus_1", starts_on="2026-02-15", term="month", price="100.00")
    vendor.store_as_released({"01-15": unreadable(stripe), "02-15": readable(stripe)})
    vendor.compare()
    (found,) = vendor.verify().differences
    assert (found.kind, found.detail) == ("late-subscription", "no SLA from 2026-01-15 until 2026-02-15")
    billing.start("by-hand", account="cus_1", starts_on="2026-01-15")
    vendor.end("02-15", "by-hand")
    assert vendor.verify().differences == []
