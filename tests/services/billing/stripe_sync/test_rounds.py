"""The sync through lost, repeated and reordered events, failures and kills; and what verify makes of it."""

from contextlib import suppress
from datetime import date, timedelta
from itertools import count
from random import Random

import pytest

from services.billing.subscriptions.store import read_subscriptions
from shared.calendar import local_date
from tests.kit.effort import tries
from tests.services.billing.kit.basics import ON_BOTH, RULES

DATED = {"01-15": "100.00", "01-17": "200.00", "01-19": "500.00", "01-21": "300.00"}


def make_unreadable(events):
    for one in events:
        del one["data"]["object"]["items"]
    return events


@pytest.mark.parametrize(
    ("disturb", "prices"),
    [
        (lambda events: events * 40, DATED),
        (lambda events: events[::-1], DATED),
        (lambda events: events[:1], {"01-15": "100.00", "01-17": "200.00", "01-23": "300.00"}),
        (lambda _: [], {"01-15": "100.00", "01-23": "300.00"}),
        (make_unreadable, {"01-15": "100.00", "01-21": "300.00"}),
    ],
    ids=["repeated", "reordered", "some lost", "all lost", "of an unknown version"],
)
def test_changes_keep_their_dates_as_far_as_events_tell_them(vendor, stripe, disturb, prices):
    vendor.subscribe()
    vendor.follow()
    stripe.events.clear()
    for day, seats in (("01-17", 2), ("01-19", 5), ("01-21", 9), ("01-21", 3)):
        vendor.go(day)
        stripe.update("sub_1", quantity=seats)
    stripe.events = disturb(stripe.events)
    vendor.go("01-23")
    vendor.round()
    vendor.compare()
    assert (vendor.prices(), len(vendor.find().changes)) == (prices, len(prices) - 1)


def test_an_event_that_is_listed_late_corrects_the_date(vendor, stripe):
    vendor.subscribe()
    vendor.follow()
    vendor.go("01-15", "22:00")
    stripe.update("sub_1", quantity=2)
    late = stripe.events.pop()
    vendor.go("01-16", "08:00")
    stripe.update("cus_1", name="Acme SA")
    vendor.round()
    assert vendor.prices() == {"01-15": "100.00", "01-16": "200.00"}
    stripe.events.append(late)
    vendor.compare()
    assert vendor.prices() == {"01-15": "200.00"}


@pytest.mark.parametrize("seed", range(tries(12)))
def test_each_invoice_of_a_random_history_charges_the_price_of_its_day(vendor, stripe, seed):
    random, ids = Random(seed), [vendor.subscribe(id=None) for _ in range(3)]
    kinds = ({"duration": "once"}, {"duration_in_months": 2}, {})
    coupons = [
        stripe.add_coupon(**one, **off)
        for one in kinds
        for off in ({"percent_off": 15}, {"amount_off": 7_00})
    ]
    vendor.follow()
    for day in (date(2026, 1, 16) + timedelta(days) for days in range(0, 150, 6)):
        vendor.go(str(day), "09:00")  # before that day's renewal
        id, discounts = random.choice(ids), list(stripe.stored["discounts"])
        stripe.update(id, quantity=random.randint(1, 3))
        if discounts and random.random() < 0.3:
            stripe.remove_discount(random.choice(discounts))
        elif random.random() < 0.6:
            stripe.discount(random.choice([id, "cus_1", *stripe.item_ids(id)]), random.choice(coupons))
        random.shuffle(stripe.events)
        vendor.round()
    for invoice in stripe.stored["invoices"].values():
        ours = vendor.find(invoice["parent"]["subscription_details"]["subscription"])
        assert (
            ours.price_on(local_date(invoice["created"] * 1000, RULES.zone)) == invoice["total_excluding_tax"]
        )


@ON_BOTH
def test_a_round_may_be_killed_at_any_step(vendor, stripe, billing):
    vendor.follow()
    ids = [vendor.subscribe(id=None) for _ in range(101)]
    stripe.events.clear()
    vendor.go("01-17")
    stripe.update(ids[0], quantity=2)
    for steps in count():
        with suppress(KeyboardInterrupt):
            left = iter(range(steps))

            def beat(left=left):
                if next(left, None) is None:
                    raise KeyboardInterrupt

            vendor.compare(beat=beat)
            break
    assert steps > 4
    stored = billing.read(read_subscriptions)
    assert [(stored[id].started.price, stored[id].changes) for id in ids[1:]] == [(100_00, ())] * 100
    assert stored[ids[0]].price_on(date(2026, 1, 17)) == 200_00


def test_after_too_many_requests_it_says_so_and_loses_nothing(vendor, stripe):
    vendor.subscribe()
    vendor.follow()
    stripe.update("sub_1", quantity=2)
    for nth in range(2, 6):
        stripe.at_read(nth)
    vendor.round()
    assert "too many requests" in vendor.state()["problem"]
    for _ in range(5):
        vendor.round()
    assert (vendor.state()["problem"], vendor.prices()) == (None, {"01-15": "200.00"})


def test_a_quiet_day_takes_less_than_half_of_the_smallest_allowance(vendor, stripe):
    vendor.subscribe()
    vendor.follow()
    before, compared_at = stripe.reads, vendor.state()["compared_at"]
    for _ in range(24 * 6):
        vendor.round()
    assert vendor.state()["compared_at"] > compared_at
    assert stripe.reads - before == 24 * 6 + 2 < 10_000 / 2 / 30


def test_a_lasting_failure_does_not_use_up_the_allowance(vendor, stripe):
    vendor.follow()
    ids = [vendor.subscribe(id=None) for _ in range(10)]
    stripe.discount(ids[-1], stripe.add_coupon(percent_off=5))
    stripe.forbidden, before = {"coupons"}, stripe.reads
    for _ in range(24 * 6):
        vendor.round()
    assert "no permission for coupons" in vendor.state()["problem"]
    assert stripe.reads - before < 10_000 / 2 / 30


def test_nothing_is_read_until_it_is_asked_for_and_nothing_changes_before_it_follows(vendor, stripe):
    vendor.subscribe()
    vendor.round()
    assert (stripe.reads, vendor.http.post("/stripe/follow").status_code) == (0, 409)
    vendor.compare()
    vendor.decide()
    (row,) = vendor.http.get("/stripe/pending").json()
    assert (row["is_new"], row["contacts"][0]["address"], vendor.find()) == (True, "ap@acme.example", None)
    vendor.follow()
    vendor.http.delete("/stripe")
    stripe.cancel("sub_1")
    vendor.round()
    assert (vendor.state()["state"], vendor.find().ends_on) == ("off", None)


def test_a_subscription_that_vanishes_is_reported_and_not_ended(vendor, stripe):
    vendor.subscribe()
    vendor.follow()
    del stripe.stored["subscriptions"]["sub_1"]
    vendor.compare()
    assert (vendor.state()["unmapped"], vendor.find().ends_on) == ({"stripe_missing": 1}, None)


def test_verify_names_what_differs_until_a_comparison_heals_it(vendor, stripe):
    for id in ("sub_1", "sub_2", "sub_3"):
        vendor.subscribe(id=id)
    vendor.follow()
    stripe.update("sub_1", quantity=2)
    stripe.cancel("sub_2", at_period_end=True)
    vendor.subscribe(id="sub_4")
    assert (vendor.verify().differences, len(vendor.verify().left_out)) == ([], 3)
    stripe.events.clear()
    vendor.http.post("/subscriptions/sub_3/changes", json={"effective_on": "2026-01-15", "price": "1.00"})
    assert {one.id: one.detail for one in vendor.verify().differences} == {
        "changed-price:sub_1/price": "price is 100.00, by Stripe 200.00 (2026-01-15)",
        "changed-subscription:sub_2/ends_on": "ends_on is empty, by Stripe 2026-02-15",
        "changed-price:sub_3/price": "price is 1.00, by Stripe 100.00 (2026-01-15)",
        "missing-subscription:sub_4": "",
    }
    vendor.compare()
    assert (vendor.verify().differences, vendor.verify().compared) == ([], ["4 subscriptions with Stripe"])
