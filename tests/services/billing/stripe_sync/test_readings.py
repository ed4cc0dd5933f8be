"""Each reading of docs/reference/stripe.md."""

from datetime import date

from garant.events import SubscriptionChanged
from garant.money import format_amount
from services.billing.customers.store import read_customer
from services.billing.subscriptions.store import record_event
from tests.services.billing.kit.stripe_vendor import seconds

TIERS = [{"up_to": 5, "unit_amount": 10_00, "flat_amount": 3_00}, {"up_to": None, "unit_amount": 8_00}]


def test_the_price_is_what_the_invoice_charges_net(vendor, stripe):
    def price(amount=None, **fields):
        return stripe.add_price("prod_1", amount, **fields)

    stripe.add_rate("txr_in", 8.1, inclusive=True)
    tenth, five = stripe.add_coupon(percent_off=10), stripe.add_coupon(amount_off=5_00)
    abroad = stripe.add_coupon(amount_off=5_00, currency_options={"eur": {"amount_off": 6_00}})
    cases = {
        "700.00": {"quantity": 7},
        "69.00": {"items": price(tiers=TIERS), "quantity": 7},
        "56.00": {"items": price(tiers=TIERS, tiers_mode="volume"), "quantity": 7},
        "40.00": {"items": price(20_00, transform_quantity={"divide_by": 5, "round": "up"}), "quantity": 7},
        "0.88": {"items": price("12.5"), "quantity": 7},
        "12.00": {"items": {price(1_00): 1 for _ in range(12)}},
        "85.00": {"coupons": [tenth, five]},
        "85.50": {"coupons": [five, tenth]},
        "0.00": {"items": price(4_00), "coupons": [five]},
        "100.00": {"default_tax_rates": ["txr_81"]},
        "92.51": {"default_tax_rates": ["txr_in"]},
        "50.00": {"items": price(60_00, tax_behavior="inclusive"), "automatic_tax": {"enabled": True}},
        "104.00": {
            "items": price(100_00, currency_options={"eur": {"unit_amount": 110_00}}),
            "currency": "eur",
            "coupons": [abroad],
        },
        "13.00": {
            "items": price(tiers=TIERS[1:], currency_options={"eur": {"tiers": TIERS}}),
            "currency": "eur",
        },
    }
    ids = {net: vendor.subscribe(id=None, **fields) for net, fields in cases.items()}
    vendor.subscribe(price(5_000, currency="jpy"))
    vendor.follow()
    for net, id in ids.items():
        invoice = stripe.stored["subscriptions"][id]["latest_invoice"]
        assert vendor.prices(id)["01-15"] == net == format_amount(invoice["total_excluding_tax"])
    assert (vendor.prices(), vendor.find().started.currency) == ({"01-15": "5000.00"}, "JPY")


def test_only_products_with_an_sla_count_each_with_its_share_of_a_discount(vendor, stripe):
    training = stripe.add_product("Training")
    items = {vendor.price: 3, stripe.add_price(training, 100_00): 1}
    vendor.subscribe(items, coupons=[stripe.add_coupon(amount_off=40_00)])
    vendor.subscribe(
        items, "sub_2", coupons=[stripe.add_coupon(percent_off=50, applies_to={"products": [training]})]
    )
    vendor.follow(plan="gold")
    assert (vendor.find(), vendor.state()["unmapped"]) == (None, {"stripe_undecided": 2})
    vendor.go("01-20")
    vendor.decide(training, has_sla=False)
    assert (vendor.prices(), vendor.prices("sub_2")) == ({"01-15": "270.00"}, {"01-15": "300.00"})
    assert (vendor.find().started.plan, vendor.find().started.targets) == ("gold", ("app",))
    assert vendor.state()["unmapped"] == {}


def test_a_discount_counts_for_the_billing_periods_whose_invoices_have_it(vendor, stripe):
    two_months = stripe.add_coupon(percent_off=50, duration_in_months=2)
    vendor.subscribe()
    vendor.subscribe(stripe.add_price("prod_1", 1200_00, "year"), "sub_year", coupons=[two_months])
    vendor.subscribe(id="sub_once", coupons=[stripe.add_coupon(percent_off=20, duration="once")])
    vendor.follow()
    vendor.go("01-20")
    stripe.discount("sub_1", two_months)
    for day in ("01-21", "02-16", "03-16", "04-16"):
        vendor.go(day)
        vendor.round()
        assert vendor.prices() == {"01-15": "100.00", "02-15": "50.00", "04-15": "100.00"}
        assert vendor.prices("sub_year") == {"01-15": "600.00", "2027-01-15": "1200.00"}
        assert vendor.prices("sub_once") == {"01-15": "80.00", "02-15": "100.00"}


def test_a_deleted_coupon_goes_on_discounting_also_if_its_id_is_reused(vendor, stripe):
    for id in ("sub_1", "sub_2", "sub_3"):
        vendor.subscribe(id=id)
    owners = {"cus_1": 10, "sub_2": 20, stripe.item_ids("sub_3")[0]: 50}
    for owner, percent in owners.items():
        stripe.discount(owner, coupon := stripe.add_coupon(percent_off=percent))
        stripe.delete_coupon(coupon)
    vendor.go("01-16")
    stripe.add_coupon(id=coupon, percent_off=99)
    vendor.follow()
    prices = [vendor.find(f"sub_{number}").price_on(date(2026, 2, 15)) for number in (1, 2, 3)]
    assert prices == [90_00, 80_00, 45_00]


def test_it_starts_when_it_is_first_invoiced(vendor, stripe):
    vendor.subscribe(id="sub_earlier", trial_end=seconds("01-17"))
    for id in ("sub_1", "sub_left"):
        vendor.subscribe(id=id, trial_end=seconds("01-29"))
    vendor.subscribe(id="sub_unpaid", status="incomplete")
    stripe.cancel(vendor.subscribe(id="sub_gone"))
    vendor.go("01-20")
    vendor.follow()
    assert vendor.find() is None
    stripe.cancel("sub_left")
    stripe.update("sub_1", trial_end=seconds("02-03"))
    vendor.go("02-10")
    stripe.events.clear()
    vendor.round()
    assert (vendor.prices(), vendor.prices("sub_earlier")) == ({"02-03": "100.00"}, {"01-17": "100.00"})
    assert [vendor.find(id) for id in ("sub_left", "sub_unpaid", "sub_gone")] == [None] * 3


def test_a_pause_makes_free_what_is_never_collected(vendor, stripe):
    for id in ("sub_1", "sub_void", "sub_keep_as_draft"):
        vendor.subscribe(id=id)
    vendor.follow()
    vendor.go("01-20")
    stripe.update("sub_1", status="paused")
    for way in ("void", "keep_as_draft"):
        stripe.update(f"sub_{way}", pause_collection={"behavior": way, "resumes_at": seconds("03-01")})
    vendor.round()
    vendor.go("03-02")
    stripe.update("sub_1", status="active")
    vendor.round()
    assert vendor.prices() == {"01-15": "100.00", "01-20": "0.00", "03-02": "100.00"}
    assert vendor.prices("sub_void") == {"01-15": "100.00", "02-15": "0.00", "03-15": "100.00"}
    assert vendor.prices("sub_keep_as_draft") == {"01-15": "100.00"}


def test_a_cancellation_has_its_local_date_and_can_be_withdrawn(vendor, stripe):
    stripe.cancel(vendor.subscribe(), at_period_end=True)
    vendor.follow()
    assert vendor.find().ends_on == date(2026, 2, 15)
    stripe.withdraw_cancellation("sub_1")
    vendor.round()
    assert vendor.find().ends_on is None
    vendor.go("02-20", "23:30")
    stripe.delete_customer("cus_1")
    vendor.go("02-25")
    vendor.round()
    vendor.compare()
    assert vendor.find().ends_on == date(2026, 2, 21)


def test_another_interval_is_converted_to_the_first_one(vendor, stripe):
    vendor.subscribe(stripe.add_price("prod_1", 300_00, "month", 3))
    vendor.follow()
    vendor.go("02-01")
    stripe.update("sub_1", price=stripe.add_price("prod_1", 1000_00, "year"))
    vendor.round()
    assert (vendor.find().started.term, vendor.prices()) == (
        "quarter",
        {"01-15": "300.00", "02-01": "250.00"},
    )


def test_without_a_product_that_has_an_sla_it_ends_and_may_return(vendor, stripe):
    free = stripe.add_price(stripe.add_product(id="prod_free"), 0)
    vendor.subscribe()
    vendor.follow()
    vendor.decide("prod_free", has_sla=False)
    vendor.go("02-01")
    stripe.update("sub_1", price=free)
    vendor.round()
    assert vendor.find().ends_on == date(2026, 2, 1)
    vendor.go("02-10")
    stripe.update("sub_1", price=vendor.price)
    vendor.round()
    assert vendor.prices() == {"01-15": "100.00", "02-01": "0.00", "02-10": "100.00"}
    assert [vendor.find().targets_on(date(2026, 2, day)) for day in (9, 10)] == [(), ("app",)]
    assert vendor.find().ends_on is None


def test_metadata_overrides_the_product_whose_changes_apply_from_today(vendor):
    own = {"garant_plan": "Silver", "garant_targets": "a, b", "Garant_Deployment": "on premises", "crm": "7"}
    vendor.subscribe()
    vendor.subscribe(id="sub_own", metadata=own)
    vendor.subscribe(id="sub_none", metadata={"garant_sla": "No"})
    vendor.follow()
    vendor.go("02-01")
    vendor.decide(plan="gold")
    started = vendor.find("sub_own").started
    assert (started.plan, started.targets, started.deployment) == ("silver", ("a", "b"), "on-premises")
    assert (vendor.find("sub_own").changes, vendor.find("sub_none")) == ((), None)
    assert [(one.effective_on, one.plan) for one in vendor.find().changes] == [(date(2026, 2, 1), "gold")]


def test_a_customer_keeps_their_own_terms_whatever_the_product_says(vendor):
    vendor.subscribe()
    vendor.follow()
    sold = vendor.find().started
    own = SubscriptionChanged(sold.account, sold.subscription, date(2026, 2, 1), plan="Custom SLA for cus_1")
    record_event(vendor.billing.engine, own, vendor.billing.clock)
    vendor.go("02-10")
    vendor.decide(plan="gold")
    assert vendor.find().changes == (own,)


def test_what_cannot_be_mapped_waits_and_then_applies_from_its_date(vendor, stripe):
    metered = stripe.add_price("prod_1", 5, usage_type="metered")
    vendor.subscribe()
    vendor.subscribe(stripe.add_price("prod_1", 10_00, "week"), "sub_weekly")
    vendor.subscribe(metered, "sub_usage")
    vendor.subscribe(id="sub_typo", metadata={"garant_target": "app"})
    vendor.subscribe(id="sub_vague", metadata={"garant_monthly_price": "1.200,5,"})
    vendor.subscribe(id="sub_plan", metadata={"garant_plan": "platinum"})
    vendor.follow()
    vendor.go("01-20")
    stripe.update("sub_1", items={vendor.price: 2, metered: 1})
    stripe.cancel("sub_1", at_period_end=True)
    vendor.round()
    assert vendor.state()["unmapped"] == {
        "stripe_usage": 2,
        "stripe_interval": 1,
        "stripe_metadata": 2,
        "stripe_plan": 1,
    }
    assert (vendor.prices(), vendor.find().ends_on) == ({"01-15": "100.00"}, date(2026, 2, 15))
    vendor.go("01-25")
    stripe.update("sub_weekly", metadata={"garant_monthly_price": "43,50"})
    vendor.decide(without_usage=True)
    assert vendor.prices() == {"01-15": "100.00", "01-20": "200.00"}
    assert (vendor.prices("sub_weekly"), vendor.find("sub_usage")) == ({"01-15": "43.50"}, None)


def test_a_subscription_that_garant_has_keeps_its_past(vendor, stripe, billing):
    for id, account in (("sub_1", "cus_1"), ("sub_ended", "cus_1"), ("sub_other", "A-1")):
        billing.start(
            vendor.subscribe(id=id), account=account, starts_on="2026-01-15", term="month", price="90.00"
        )
    vendor.go("01-20")
    stripe.cancel("sub_ended")
    vendor.go("02-01")
    vendor.follow(keeps_targets=True, targets=[])
    assert vendor.prices() == {"01-15": "90.00", "02-01": "100.00"}
    assert vendor.find().targets_on(date.max) == vendor.find().started.targets != ()
    assert vendor.find("sub_ended").ends_on == date(2026, 1, 20)
    assert vendor.state()["unmapped"] == {"stripe_conflict": 1}


def test_a_subscription_under_another_id_is_not_doubled(vendor, billing):
    billing.start(account="cus_1")
    vendor.subscribe()
    vendor.follow(targets=list(vendor.find("S-1").started.targets))
    assert (vendor.find(), vendor.state()["unmapped"]) == (None, {"stripe_duplicate": 1})
    vendor.http.post("/subscriptions/S-1/cancellation", json={"ends_on": "2026-02-01"})
    vendor.compare()
    assert vendor.prices() == {"02-01": "100.00"}


def test_billing_details_follow_and_an_invalid_one_holds_nothing_up(vendor, stripe, billing):
    address = {"line1": "1 Main St", "city": "Austin", "state": "TX", "postal_code": "78701", "country": "US"}
    stripe.update("cus_1", address=address, preferred_locales=["es", "fr-CA"])
    vendor.subscribe()
    vendor.follow()
    assert (billing.read(read_customer, "cus_1").state, vendor.find().started.language) == ("TX", "fr")
    stripe.update("cus_1", name="Acme SA", email="none", address={"city": "Lyon", "country": "FR"})
    vendor.round()
    details = billing.read(read_customer, "cus_1").model_dump(exclude_defaults=True)
    assert details == {"name": "Acme SA", "town": "Lyon", "country": "FR", "language": "fr"}


def test_the_invoice_that_begins_a_period_overrules_the_dates_of_discounts(vendor, stripe):
    yearly, half = stripe.add_price("prod_1", 1200_00, "year"), stripe.add_coupon(percent_off=50)
    vendor.subscribe(coupons=[half])
    backdated = {"start_date": seconds("01-01"), "billing_cycle_anchor": seconds("2027-01-01")}
    vendor.subscribe(yearly, "sub_backdated", coupons=[half], **backdated)
    vendor.follow()
    vendor.go("01-25")
    stripe.remove_discount(next(iter(stripe.stored["discounts"])))
    stripe.update("sub_1", price=yearly)
    vendor.round()
    assert vendor.prices() == {"01-15": "50.00", "01-25": "100.00"}
    assert vendor.prices("sub_backdated") == {"01-01": "600.00"}


def test_stripe_tax_has_a_rate_for_each_product_which_outlasts_a_free_invoice(vendor, stripe):
    books = stripe.add_product("Books", tax_code=None)
    prices = [stripe.add_price(one, 120_00, tax_behavior="inclusive") for one in ("prod_1", books)]
    vendor.subscribe(dict.fromkeys(prices, 1), automatic_tax={"enabled": True})
    vendor.follow()
    vendor.decide(books, has_sla=False)
    stripe.discount("sub_1", stripe.add_coupon(percent_off=100, duration="once"))
    vendor.go("02-16")
    vendor.round()
    assert vendor.prices() == {"01-15": "100.00", "02-15": "0.00", "03-15": "100.00"}


def test_a_pause_has_stripes_dates_without_any_event(vendor, stripe):
    vendor.subscribe()
    vendor.subscribe(id="sub_void")
    vendor.go("02-01")
    stripe.update("sub_1", status="paused")
    stripe.update("sub_void", pause_collection={"behavior": "void", "resumes_at": seconds("03-15", "12:00")})
    vendor.go("03-01")
    vendor.follow()
    assert vendor.prices() == {"01-15": "100.00", "02-01": "0.00"}
    assert vendor.prices("sub_void") == {"01-15": "100.00", "02-15": "0.00", "03-15": "100.00"}


def test_only_a_withdrawn_cancellation_revives_the_days_since_the_end(vendor, stripe):
    stripe.cancel(vendor.subscribe(), at=seconds("01-20"))
    vendor.follow()
    stripe.withdraw_cancellation("sub_1")
    for day, has_sla in (("02-01", False), ("06-01", True)):
        vendor.go(day)
        vendor.round()
        vendor.decide(has_sla=has_sla)
    assert (vendor.prices(), vendor.find().ends_on) == (
        {"01-15": "100.00", "02-01": "0.00", "06-01": "100.00"},
        None,
    )


def test_values_that_no_event_can_hold_stop_nothing(vendor, stripe):
    lifelong = stripe.add_coupon(percent_off=10, duration_in_months=999)
    vendor.subscribe(coupons=[lifelong], cancel_at=253_402_300_799)
    vendor.subscribe(stripe.add_price("prod_1", 100_00, currency="usdc"), "sub_coins")
    stripe.subscribe(stripe.add_customer(id="a b/c"), vendor.price)
    stripe.update("cus_1", address={"country": "Deutschland"})
    vendor.follow()
    assert (vendor.prices(), vendor.find().ends_on) == ({"01-15": "90.00"}, None)
    assert (vendor.find("sub_coins"), vendor.state()["unmapped"]) == (None, {"stripe_values": 2})
    assert vendor.billing.read(read_customer, "cus_1").name == "Acme AG"
