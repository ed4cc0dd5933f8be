"""A trial on a subscription that pays, which is how Stripe moves a renewal or gives free months."""

import pytest

from tests.services.billing.kit.stripe_vendor import seconds


@pytest.mark.parametrize("read_by", ["events", "comparisons", "the first comparison"])
@pytest.mark.parametrize("renewal", ["10-01", "2027-04-01"])
@pytest.mark.parametrize("start", ["01-15", "01-29"])
def test_a_moved_renewal_keeps_the_price(vendor, stripe, start, renewal, read_by):
    first_trial = {} if start == "01-15" else {"trial_end": seconds(start)}
    vendor.subscribe(stripe.add_price("prod_1", 1200_00, "year"), **first_trial)
    vendor.go("02-01")
    if read_by != "the first comparison":
        vendor.follow()
    vendor.go("03-01")
    stripe.update("sub_1", trial_end=seconds(renewal))
    for day in ("03-05", "2027-02-01", "2027-04-02"):
        vendor.go(day)
        if read_by != "events":
            stripe.events.clear()
        vendor.round() if read_by == "events" else vendor.follow()
        assert (vendor.prices(), vendor.find().changes) == ({start: "1200.00"}, ())
    assert vendor.verify().differences == []


@pytest.mark.parametrize("is_following", [False, True])
def test_a_discount_that_comes_with_the_trial_leaves_the_paid_year_alone(vendor, stripe, is_following):
    vendor.subscribe(stripe.add_price("prod_1", 1200_00, "year"))
    if is_following:
        vendor.follow()
    vendor.go("03-01")
    stripe.discount("sub_1", stripe.add_coupon(percent_off=50))
    stripe.update("sub_1", trial_end=seconds("2027-04-01"))
    vendor.follow()
    assert vendor.prices() == {"01-15": "1200.00", "2027-01-15": "600.00"}


def test_free_months_follow_the_seats_and_a_pause_after_them_is_free(vendor, stripe):
    vendor.subscribe(coupons=[stripe.add_coupon(percent_off=20, duration="once")])
    vendor.follow()
    changes = {
        "01-20": {"trial_end": seconds("05-01")},
        "03-01": {"quantity": 2},
        "05-01": {"status": "paused"},
        "06-01": {"status": "active"},
    }
    for day, fields in changes.items():
        vendor.go(day)
        stripe.update("sub_1", **fields)
        vendor.round()
    prices = {"01-15": "80.00", "02-15": "100.00", "03-01": "200.00", "05-01": "0.00", "06-01": "200.00"}
    assert vendor.prices() == prices


def test_a_first_trial_that_is_extended_has_no_sla(vendor, stripe):
    vendor.subscribe(trial_end=seconds("01-29"))
    vendor.go("01-25")
    stripe.update("sub_1", trial_end=seconds("04-01"))
    vendor.go("03-01")
    vendor.follow()
    assert vendor.find() is None


@pytest.mark.parametrize(("today", "has_ended"), [("02-01", False), ("04-01", False), ("04-01", True)])
def test_a_comparison_restores_the_price_that_release_0_3_0_set_to_zero(vendor, stripe, today, has_ended):
    vendor.follow()
    vendor.go("01-15")
    vendor.subscribe()
    vendor.go("01-20")
    stripe.update("sub_1", trial_end=seconds("03-01"))
    vendor.go(today)
    if has_ended:
        stripe.cancel("sub_1")
    stripe.events.clear()
    items = [{"id": stripe.item_ids("sub_1")[0], "product": "prod_1", "months": 1, "amount": 100_00}]
    paid, moved = ({"items": items, "anchor": seconds(day)} for day in ("01-15", "03-01"))
    versions = {"01-15": paid, "01-20": moved | {"is_free": True}}
    versions |= {"03-01": moved} if today > "03-01" else {}
    vendor.store_as_released(versions, ends_at=seconds(today) if has_ended else None)
    assert vendor.prices()["01-20"] == "0.00"
    vendor.compare()
    assert (vendor.prices(), vendor.verify().differences) == ({"01-15": "100.00"}, [])


def test_a_comparison_starts_what_release_0_3_0_took_for_one_long_trial(vendor, stripe):
    vendor.follow()
    vendor.go("01-15")
    vendor.subscribe(trial_end=seconds("01-29"))
    vendor.go("02-10")
    stripe.update("sub_1", trial_end=seconds("04-01"))
    stripe.events.clear()
    items = [{"id": stripe.item_ids("sub_1")[0], "product": "prod_1", "months": 1, "amount": 100_00}]
    vendor.store_as_released({"01-15": {"items": items, "anchor": seconds("04-01"), "is_free": True}})
    vendor.compare()
    assert vendor.prices() == {"01-29": "100.00"}
