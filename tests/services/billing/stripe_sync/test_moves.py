"""Subscriptions that are created anew, as after a move to another Stripe account."""

from contextlib import suppress
from datetime import date, timedelta

import pytest

from services.billing.subscriptions.store import read_subscriptions
from tests.services.billing.kit.stripe_vendor import seconds

BACKDATED = {"start_date": seconds("01-15"), "billing_cycle_anchor": seconds("02-15")}
WAYS = {
    "from today": {},
    "backdated": BACKDATED,
    "with a trial": {"trial_end": seconds("02-15")},
    "backdated with a trial": {"start_date": seconds("01-15"), "trial_end": seconds("02-15")},
}


def assert_each_day_is_covered_once(vendor):
    stored = vendor.billing.read(read_subscriptions).values()
    for day in (date(2026, 1, 15) + timedelta(days) for days in range(70)):
        covering = [(one.price_on(day), one.targets_on(day)) for one in stored if one.runs_on(day)]
        assert covering == [(100_00, ("app",))], day


@pytest.mark.parametrize("read_by", ["round", "compare"])
@pytest.mark.parametrize("way", WAYS)
def test_a_new_subscription_waits_until_a_person_ends_the_one_left_behind(vendor, stripe, way, read_by):
    vendor.subscribe()
    vendor.follow()
    vendor.go("02-01", "09:00")
    vendor.compare()
    stripe.move()
    vendor.subscribe(id="sub_new", **WAYS[way])
    getattr(vendor, read_by)()
    assert vendor.state()["unmapped"] == {"stripe_missing": 1, "stripe_duplicate": 1}
    assert_each_day_is_covered_once(vendor)
    vendor.end("02-03")
    for day in ("02-06", "02-16"):
        vendor.go(day)
        vendor.compare()
        assert_each_day_is_covered_once(vendor)
    assert (vendor.prices("sub_new"), vendor.state()["unmapped"]) == ({"02-03": "100.00"}, {})
    assert vendor.verify().differences == []


@pytest.mark.parametrize("old_one", ["ends with its period", "has ended", "has ended in the same account"])
@pytest.mark.parametrize("way", WAYS)
def test_a_new_subscription_starts_when_the_cancelled_one_ends(vendor, stripe, way, old_one):
    vendor.subscribe()
    vendor.follow()
    vendor.go("02-01")
    stripe.cancel("sub_1", at_period_end=True)
    vendor.round()
    if old_one != "ends with its period":
        stripe.cancel("sub_1")
    if old_one != "has ended in the same account":
        vendor.round()
        stripe.move()
    vendor.subscribe(id="sub_new", **WAYS[way])
    for day in ("02-01", "02-16"):
        vendor.go(day, "14:00")
        vendor.round()
        assert_each_day_is_covered_once(vendor)
    assert (vendor.state()["unmapped"], vendor.verify().differences) == ({}, [])


@pytest.mark.parametrize("steps", range(1, 5))
def test_a_comparison_that_dies_after_a_move_doubles_nothing(vendor, stripe, steps, monkeypatch):
    monkeypatch.setattr("services.billing.stripe_sync.jobs.PAGE", 1)
    vendor.subscribe()
    vendor.follow()
    stripe.move()
    vendor.subscribe(id="sub_new", **BACKDATED)
    stripe.events.clear()
    left = iter(range(steps))
    with suppress(StopIteration, RuntimeError):
        vendor.compare(beat=lambda: next(left))
    stripe.forbidden = {"events"}  # so the next round only applies what is stored
    vendor.round()
    assert vendor.find("sub_new") is None


def test_a_second_subscription_or_a_later_return_is_no_move(vendor, stripe):
    vendor.subscribe()
    vendor.follow()
    vendor.go("01-20")
    vendor.subscribe(id="sub_second")
    vendor.round()
    for id in ("sub_1", "sub_second"):
        stripe.cancel(id, at=seconds("02-01"))
    vendor.go("02-21")
    vendor.subscribe(id="sub_back", trial_end=seconds("03-15"))
    vendor.compare()
    assert (vendor.prices("sub_second"), vendor.find("sub_back")) == ({"01-20": "100.00"}, None)
    assert vendor.verify().differences == []


def test_a_new_subscription_costs_one_more_read_however_many_its_customer_has(vendor, stripe):
    for _ in range(5):
        vendor.subscribe(id=None)
    vendor.follow()
    stripe.events.clear()
    vendor.subscribe()
    before = stripe.reads
    vendor.round()
    assert stripe.reads - before == 3  # the events, the new subscription, and one of the others


def test_a_person_decides_where_two_that_were_left_behind_end_on_different_dates(vendor, stripe):
    for id, day in (("sub_1", "02-15"), ("sub_2", "06-15")):
        stripe.cancel(vendor.subscribe(id=id), at=seconds(day))
    vendor.follow()
    stripe.move()
    ids = [vendor.subscribe(id=None) for _ in range(2)]
    vendor.round()
    assert vendor.state()["unmapped"] == {"stripe_duplicate": 2}
    vendor.end("02-15", "sub_2")
    vendor.compare()
    assert [vendor.prices(id) for id in ids] == [{"02-15": "100.00"}] * 2


def test_targets_that_are_kept_in_garant_pass_to_the_new_subscription(vendor, stripe):
    stripe.cancel(vendor.subscribe(), at_period_end=True)
    vendor.follow()
    vendor.decide(keeps_targets=True, targets=[])
    stripe.move()
    vendor.subscribe(id="sub_new")
    vendor.round()
    assert_each_day_is_covered_once(vendor)


def test_what_was_left_behind_costs_no_reads_and_follows_again_when_it_is_back(vendor, stripe):
    vendor.subscribe()
    vendor.follow()
    subscription = stripe.stored["subscriptions"].pop("sub_1")
    vendor.compare()
    before = stripe.reads
    vendor.compare()
    assert (stripe.reads - before, vendor.state()["unmapped"]) == (3, {"stripe_missing": 1})  # the lists
    stripe.stored["subscriptions"]["sub_1"] = subscription
    vendor.compare()
    assert vendor.state()["unmapped"] == {}


def test_verify_names_the_days_that_release_0_3_0_covered_twice(vendor, stripe, billing):
    vendor.subscribe()
    vendor.follow()
    vendor.go("02-01")
    stripe.move()
    vendor.subscribe(id="sub_new", **BACKDATED)
    billing.start("sub_new", account="cus_1", starts_on="2026-01-15", term="month")
    change = {"effective_on": "2026-01-15", "targets": ["app"]}
    vendor.http.post("/subscriptions/sub_new/changes", json=change).raise_for_status()
    vendor.end("02-01")
    vendor.compare()
    (found,) = vendor.verify().differences
    assert (found.kind, found.detail) == ("doubled-subscription", "sub_1 covers it too from 2026-01-15")
    vendor.end("01-15")
    assert vendor.verify().differences == []
