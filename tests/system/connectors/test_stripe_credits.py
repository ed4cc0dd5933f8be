"""What the customer gets from Stripe for a credit: in each currency, with each kind of tax, and after
leaving; and how many reads that takes."""

from datetime import date

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace
from pydantic import SecretStr
from sqlalchemy import update

from cli.audit.checks.advice import WHAT_TO_DO
from cli.audit.checks.deductions import check_deductions
from garant.money import parse_amount
from garant.time import DAY, HOUR, MINUTE, Instant, parse_instant
from services.billing.api import build_api
from services.billing.credits.ledger import read_entries
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.write_offs import write_off_credits
from services.billing.tables import credit_transfers
from services.billing.transfers.connectors.connector import CreditLine, CreditWaits, SystemUnreachable
from services.billing.transfers.connectors.csv_file.connector import CsvConnector, CsvSettings
from services.billing.transfers.connectors.stripe.diagnosis import diagnose
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from services.billing.transfers.left_behind import release_left_behind
from services.billing.transfers.schedule import retry_transfers
from services.billing.transfers.store import count_problems, list_transfers
from shared.database import write_transaction
from shared.settings import SettingsInvalid
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit
from tests.services.billing.kit.capped_credits import (
    TEXTS,
    by_amount,
    capped_terms,
    november,
)
from tests.services.billing.kit.connectors import connect
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back
from tests.system.connectors.stripe_account import StripeAccount
from tests.system.connectors.stripe_books import MONTH_S, Refusal

CREDIT = "sub_1/uptime/2025-11"
REFERENCE = f"{CREDIT}#1"


class Vendor:
    """Billing, and the account at Stripe that has the customer A-1 with the subscription sub_1."""

    def __init__(self, billing, account, url):
        self.billing, self.account, self.url, self.settings = billing, account, url, {"tax_rates": {}}
        account.now = lambda: billing.clock() // 1000

    @property
    def stripe(self):
        return connect(self.url, **self.settings)

    def grant(self, amount, currency="CHF", **fields):
        if fields.get("revision", 1) == 1 and "period" not in fields:
            self.billing.start("sub_1", currency=currency, price="100000.00")
        assert (
            self.billing.book(credit(amount, subscription="sub_1", currency=currency, **fields)) == "booked"
        )

    def leave(self):
        self.billing.cancel("2026-01-15", "sub_1")

    def run(self, ms=HOUR):
        """Lets the time pass, with a round of billing whenever a transfer is due. Returns the problem."""
        billing, stripe = self.billing, self.stripe
        end = billing.clock.now + ms
        while billing.clock.now < end:
            billing.clock.now = Instant(billing.clock.now + 1)
            plan_transfers(billing.engine, billing.clock)
            transfer_credits(billing.engine, stripe, "Europe/Zurich", billing.clock)
            plan_transfers(billing.engine, billing.clock)
            waiting = [one for one in billing.read(list_transfers, 0, 100) if one.next_attempt_at]
            billing.clock.now = Instant(min([end, *(one.next_attempt_at for one in waiting)]))
        return next((one.problem for one in waiting if one.problem), None)

    def retry(self):
        retry_transfers(self.billing.engine, self.billing.clock(), CREDIT)
        return self.run()

    def settle(self, amount, key="PAY-1"):
        """Records a payout as the console and the command do. Returns why that is refused."""
        api = build_api(self.billing.engine, RULES, "token", self.billing.clock, list, list, self.stripe)
        body = {"settlement": key, "credit": CREDIT, "amount": amount, "reason": "by transfer"}
        answer = TestClient(api).post(
            "/subscriptions/sub_1/settlements", json=body, headers={"Authorization": "Bearer token"}
        )
        return None if answer.is_success else answer.json()["detail"]

    def open(self):
        return self.billing.open_amounts("sub_1")[CREDIT]

    def items(self):
        return [one["amount"] for one in self.account.stored["invoiceitems"].values()]

    def notes(self):
        return [one["total"] for one in self.account.stored["credit_notes"].values()]

    def verify(self):
        checked = check_deductions(self.billing.engine, "stripe", date(2026, 2, 1))
        assert checked.unchecked == []
        assert {one.kind for one in checked.differences} <= WHAT_TO_DO.keys()
        return [(one.kind, one.detail) for one in checked.differences]

    def write_as_released(self, amount, currency):
        """The item as release 0.1.0 wrote it."""
        item = {"customer": "A-1", "currency": currency, "amount": amount}
        self.account.write_item(None, {**item, "metadata": {"garant_credit": REFERENCE}})

    def book_as_released(self, amount, document):
        plan_transfers(self.billing.engine, self.billing.clock)
        settlement = "sub_1", CREDIT, parse_amount(amount), REFERENCE, "deducted", self.billing.clock
        settle_credit(self.billing.engine, *settlement, document=document)
        with write_transaction(self.billing.engine) as connection:
            connection.execute(update(credit_transfers).values(system="stripe", checked_at=None))


@pytest.fixture
def account(stripe_url):
    account = StripeAccount(stripe_url)
    account.stored["subscriptions"]["sub_1"] = {"id": "sub_1", "object": "subscription"}
    with account.serving() as account.url:
        yield account


@pytest.fixture
def vendor(billing, account, monkeypatch):
    monkeypatch.setenv("GARANT_BILLING_STRIPE_URL", account.url)
    monkeypatch.setenv("GARANT_BILLING_STRIPE_KEY", "sk_test_123")
    return Vendor(billing, account, account.url)


def line(amount="10.00", currency="CHF", **fields):
    usual = CreditLine(
        REFERENCE, "A-1", "sub_1", CREDIT, "Outage", parse_amount(amount), currency, date(2025, 11, 1)
    )
    return replace(usual, **fields)


@pytest.mark.parametrize(
    ("currency", "amount", "at_stripe"),
    [
        ("JPY", "329.00", 329),
        ("JPY", "328.01", 329),
        ("KRW", "0.40", 1),
        ("MGA", "12.00", 12),
        ("KWD", "3.29", 3290),
        ("ISK", "328.77", 329_00),
        ("UGX", "5.00", 5_00),
        ("HUF", "10.45", 10_45),
        ("TWD", "10.45", 10_45),
        ("CHF", "3.29", 3_29),
    ],
)
def test_amounts_are_in_stripes_unit_and_rounded_up(account, currency, amount, at_stripe):
    stripe, credit = connect(account.url, tax_rates={}), line(amount, currency)
    account.issue_invoice("1", 1_000_000, currency=currency.lower())
    stripe.put_on_next_invoice(credit, None)
    stripe.issue_credit_note(credit)
    (item,), (note,) = account.stored["invoiceitems"].values(), account.stored["credit_notes"].values()
    assert (item["amount"], note["total"]) == (-at_stripe, at_stripe)
    assert [one.amount for one in stripe.find(credit)] == [credit.amount] * 2


def test_a_rounded_credit_is_written_once_and_settled_exactly(vendor, account):
    vendor.grant("328.77", "JPY")
    assert vendor.run(2 * DAY) is None
    assert len(account.answered) == 1
    assert account.issue_invoice("ST-1", currency="jpy")["total"] == 10_000 - 329
    vendor.grant("-28.77", "JPY", total="300.00", revision=2)
    assert vendor.run() is None
    assert (vendor.open(), vendor.items(), vendor.verify()) == ("-28.77", [-329], [])


@pytest.mark.parametrize(("currency", "mended"), [("JPY", -329), ("KWD", -329_000), ("CHF", -329_00)])
def test_a_pending_item_of_an_earlier_release_is_mended(vendor, account, currency, mended):
    vendor.grant("329.00", currency)
    vendor.write_as_released(-329_00, currency.lower())
    assert vendor.run() is None
    (item,) = account.stored["invoiceitems"].values()
    assert (item["amount"], item["tax_behavior"], len(account.answered)) == (mended, "exclusive", 1)


def test_an_invoice_with_100_times_the_credit_is_shown_to_a_person(vendor, account):
    vendor.grant("329.00", "JPY")
    vendor.write_as_released(-329_00, "jpy")
    account.issue_invoice("ST-1", currency="jpy")
    assert "ST-1 deducts JPY 32900.00, but the credit was never worth more than 329.00" in vendor.run()
    assert vendor.open() == "329.00"
    vendor.book_as_released("329.00", "ST-1")
    assert vendor.verify() == [("changed-deduction", "32900.00 on ST-1, by the ledger 329.00")]


def test_a_person_who_has_dealt_with_such_an_invoice_settles_the_credit_by_hand(vendor, account):
    vendor.grant("9.00", "JPY")
    vendor.write_as_released(-9_00, "jpy")
    account.issue_invoice("ST-1", currency="jpy")
    assert vendor.run()
    assert vendor.settle("9.00") is None
    assert (vendor.run(), vendor.open(), vendor.items()) == (None, "0.00", [-9_00])


TAXES = {
    "none": ({}, 10_00),
    "the subscription's rate": ({"default_rates": ["txr_19"]}, 11_90),
    "the item's rate": ({"rates": ["txr_19"], "default_rates": ["txr_81"]}, 11_90),
    "two rates": ({"rates": ["txr_19", "txr_81"]}, 12_71),
    "an inclusive rate": ({"rates": ["txr_25_in"]}, 12_50),
    "an inclusive default": ({"default_rates": ["txr_25_in"]}, 12_50),
    "reverse charge": ({"rates": ["txr_19"], "exempt": True}, 10_00),
    "reverse charge, inclusive": ({"rates": ["txr_25_in"], "exempt": True}, 10_00),
    "a discount": ({"rates": ["txr_19"], "discount": 30}, 11_90),
    "Stripe Tax": ({"stripe_tax": True}, 12_00),
    "Stripe Tax, inclusive": ({"stripe_tax": True, "inclusive": True}, 12_00),
    "Stripe Tax, exempt": ({"stripe_tax": True, "exempt": True}, 10_00),
    "Stripe Tax, a discount": ({"stripe_tax": True, "discount": 30}, 12_00),
}


@pytest.fixture
def taxed(account):
    account.add_rate("txr_19", 19, country="DE")
    account.add_rate("txr_25_in", 25, inclusive=True)
    return account


@pytest.mark.parametrize(("tax", "with_tax"), TAXES.values(), ids=TAXES)
def test_the_customer_gets_the_net_credit_and_the_tax_that_was_charged_on_it(taxed, tax, with_tax):
    stripe = connect(taxed.url, tax_rates={})
    usual = taxed.issue_invoice("1", **tax)["total"]
    stripe.put_on_next_invoice(line("4.00"), None)
    stripe.put_on_next_invoice(line(), stripe.find(line())[0])
    assert usual - taxed.issue_invoice("2", **tax)["total"] == with_tax
    stripe.issue_credit_note(line())
    (note,) = taxed.stored["credit_notes"].values()
    assert (note["total_excluding_tax"], note["total"]) == (10_00, with_tax)
    assert [one.amount for one in stripe.find(line())] == [10_00, 10_00]


def rates_of_new_item(account, **settings):
    account.stored["invoiceitems"].clear()
    connect(account.url, **{"tax_rates": {}, **settings}).put_on_next_invoice(line(), None)
    (item,) = account.stored["invoiceitems"].values()
    return [one["id"] for one in item.get("tax_rates", ())]


def test_the_rate_is_that_of_the_day_of_the_service_unless_it_is_archived(taxed):
    for day, rate in ((1_761_900_000, "txr_77"), (1_764_600_000, "txr_81")):  # October 31, December 1
        taxed.now = lambda day=day: day
        taxed.issue_invoice(str(day), rates=[rate])
    assert rates_of_new_item(taxed) == ["txr_77"]
    taxed.stored["tax_rates"]["txr_77"]["active"] = False
    assert rates_of_new_item(taxed) == ["txr_81"]


def test_configured_rates_win_by_country_but_stay_off_invoices_with_stripe_tax(taxed):
    everywhere, since = {date(2024, 1, 1): "txr_81"}, date(2021, 1, 1)
    taxed.issue_invoice("1", rates=["txr_77"], country="DE")
    for by_country, rate in (({}, "txr_81"), ({"de": {since: "txr_19"}}, "txr_19"), ({"DE": {}}, "txr_77")):
        assert rates_of_new_item(taxed, tax_rates=everywhere, tax_rates_by_country=by_country) == [rate]
    taxed.stored["invoiceitems"].clear()
    taxed.issue_invoice("2", stripe_tax=True)
    assert rates_of_new_item(taxed, tax_rates=everywhere) == []
    for country in ("Germany", "UK"):
        with pytest.raises(SettingsInvalid, match="TAX_RATES_BY_COUNTRY"):
            connect(taxed.url, tax_rates_by_country={country: {}})


def test_a_key_with_the_permissions_of_earlier_releases_still_works(taxed):
    taxed.forbidden = {"tax_rates", "products", "customers"}
    taxed.issue_invoice("1", rates=["txr_19"])
    assert rates_of_new_item(taxed) == ["txr_19"]
    taxed.issue_invoice("2", rates=["txr_25_in"])
    with pytest.raises(CreditWaits, match="read Tax Rates"):
        rates_of_new_item(taxed)
    taxed.issue_invoice("3", stripe_tax=True)
    assert rates_of_new_item(taxed) == []


def test_items_and_lines_beyond_the_first_page_are_found(taxed):
    stripe = connect(taxed.url, tax_rates={})
    stripe.put_on_next_invoice(line(reference="old"), None)
    for _ in range(101):
        taxed.write_item(None, {"customer": "A-1", "currency": "chf", "amount": 1})
    assert len(stripe.find(line(reference="old"))) == 1
    taxed.issue_invoice("1", rates=["txr_19"])
    assert rates_of_new_item(taxed) == ["txr_19"]


def test_a_credit_gets_onto_the_draft_that_is_there_already(vendor, account):
    draft = account.draft_invoice("ST-1")
    vendor.grant("20.00")
    assert vendor.run() is None
    assert account.finalize(draft)["total"] == 80_00
    assert (vendor.run(), vendor.open()) == (None, "0.00")


def leave_with_credit(vendor, amount="20.00", **payment):
    """The customer has paid 100.00 and 8.1 %, and leaves while an item waits for the next invoice."""
    vendor.account.pay(vendor.account.issue_invoice("ST-1", rates=["txr_81"]), **payment)
    vendor.grant(amount)
    assert vendor.run() is None
    vendor.leave()
    return vendor.run()


@ON_BOTH
def test_a_departed_customers_balance_waits_for_a_person_until_it_is_cleared(vendor, account):
    assert "pay out CHF 21.62" in leave_with_credit(vendor)
    assert (vendor.items(), vendor.notes(), account.stored["refunds"]) == ([], [21_62], {})
    assert (vendor.open(), vendor.billing.read(count_problems)) == ("20.00", 1)
    account.balances.clear()
    assert (vendor.retry(), vendor.open(), vendor.notes(), vendor.verify()) == (None, "0.00", [21_62], [])


@pytest.mark.parametrize("is_cleared", [True, False])
def test_a_payout_that_is_recorded_by_hand_is_booked_once(vendor, account, is_cleared):
    assert leave_with_credit(vendor)
    if is_cleared:
        account.balances.clear()
    assert ("CN-2 has settled" in (vendor.settle("20.00") or "")) == is_cleared
    assert (vendor.run(), vendor.open(), vendor.notes(), vendor.verify()) == (None, "0.00", [21_62], [])


@pytest.mark.parametrize(("status", "still_open"), [("succeeded", "0.00"), ("failed", "20.00")])
def test_with_refunds_a_credit_is_settled_once_the_money_is_back(vendor, account, status, still_open):
    vendor.settings["refunds"] = True
    assert (leave_with_credit(vendor), vendor.open(), vendor.notes()) == (None, "20.00", [21_62])
    (refund,) = account.stored["refunds"].values()
    refund["status"] = status
    problem = vendor.run(2 * DAY)
    assert (vendor.open(), vendor.notes(), account.balances.total()) == (still_open, [21_62], 0)
    assert ("has not reached the customer" in (problem or "")) == (status == "failed")


def test_what_was_not_paid_through_stripe_is_not_refunded_there(vendor, account):
    vendor.settings["refunds"] = True
    assert "pay out CHF 21.62" in leave_with_credit(vendor, off_stripe=True)
    assert account.stored["refunds"] == {}


@pytest.mark.parametrize("tax", [{"rates": ["txr_81"]}, {"stripe_tax": True}])
def test_a_credit_beyond_one_invoice_gets_credit_notes_for_several(vendor, account, tax):
    for number in ("ST-1", "ST-2"):
        account.issue_invoice(number, **tax)
    vendor.grant("230.00")
    vendor.leave()
    assert "no invoice of A-1 that a credit note could be for" in vendor.run(2 * HOUR)
    assert (vendor.open(), len(vendor.notes()), vendor.verify()) == ("30.00", 2, [])


@pytest.mark.parametrize(
    ("refunded", "status", "by", "tax", "notes"),
    [
        (120_00, "succeeded", "payment_intent", {"rates": ["txr_auto_saas"]}, [("in_1", 24_00)]),
        (110_00, "pending", "charge", {"stripe_tax": True}, [("in_1", 24_00)]),
        (120_00, "failed", "payment_intent", {"stripe_tax": True}, [("in_2", 24_00)]),
    ],
)
def test_a_refunded_invoice_is_passed_over(account, refunded, status, by, tax, notes):
    account.pay(account.issue_invoice("1", **tax))
    account.refund(account.pay(account.issue_invoice("2", **tax), by=by), refunded, status)
    connect(account.url, tax_rates={}).issue_credit_note(line("20.00"))
    assert [(one["invoice"], one["total"]) for one in account.stored["credit_notes"].values()] == notes


def test_refunded_money_counts_once_against_what_an_invoice_can_be_credited(account):
    stripe = connect(account.url, tax_rates={}, refunds=True)
    account.refund(account.pay(account.issue_invoice("1")), 50_00)
    stripe.issue_credit_note(line("30.00", reference="a"))
    stripe.issue_credit_note(line("30.00", reference="b"))
    assert [one["amount"] for one in account.stored["refunds"].values()] == [50_00, 30_00, 20_00]
    assert [one.amount for one in stripe.find(line(reference="b"))] == [20_00]
    with pytest.raises(CreditWaits, match="no invoice of A-1 that a credit note could be for"):
        stripe.issue_credit_note(line())


def test_only_what_is_left_of_a_charge_is_refunded(account):
    account.balances["A-1", "chf"] = 60_00
    account.refund(account.pay(account.issue_invoice("1")), 35_00)
    connect(account.url, tax_rates={}, refunds=True).issue_credit_note(line("20.00"))
    assert [one["amount"] for one in account.stored["refunds"].values()] == [35_00, 5_00]
    assert account.balances.total() == 15_00


def test_a_key_that_cannot_read_refunds_credits_what_stripe_accepts(account):
    account.forbidden, stripe = {"refunds"}, connect(account.url, tax_rates={})
    account.refund(account.pay(account.issue_invoice("1")), 85_00)
    stripe.issue_credit_note(line())
    with pytest.raises(CreditWaits, match="Stripe refuses it"):
        stripe.issue_credit_note(line(reference="b"))
    assert findings(account.url).startswith("warning: let GARANT_BILLING_STRIPE_KEY read Refunds")


def overdraw_invoice(vendor):
    vendor.grant("150.00")
    vendor.run()
    assert vendor.account.issue_invoice("ST-1")["total"] == -50_00
    assert (vendor.run(2 * DAY), vendor.open()) == (None, "150.00")


def test_what_an_invoice_had_no_room_for_is_settled_when_the_next_has_used_it(vendor, account):
    overdraw_invoice(vendor)
    account.issue_invoice("ST-2")
    assert (vendor.run(8 * DAY), vendor.open(), vendor.items()) == (None, "0.00", [-150_00])


def test_what_the_last_invoice_had_no_room_for_is_paid_out(vendor, account):
    overdraw_invoice(vendor)
    vendor.leave()
    assert "pay out CHF 50.00" in vendor.run()
    account.balances.clear()
    vendor.billing.settle(CREDIT, "50.00")
    assert (vendor.run(), vendor.open(), vendor.notes(), vendor.verify()) == (None, "0.00", [], [])


@pytest.mark.parametrize("fee", [100_00, 15_00])
def test_no_payout_is_recorded_for_what_an_invoice_out_of_turn_has_deducted(vendor, account, fee):
    account.issue_invoice("ST-1")
    vendor.grant("20.00")
    vendor.run(DAY)
    account.issue_invoice("ST-2", fee)
    assert "ST-2" in vendor.settle("20.00")
    assert (vendor.run(), vendor.open()) == (None, "0.00" if fee > 20_00 else "20.00")


@pytest.mark.parametrize("status", ["pending", "succeeded"])
def test_no_payout_is_recorded_beside_a_refund(vendor, account, status):
    vendor.settings["refunds"] = True
    leave_with_credit(vendor)
    account.stored["refunds"]["re_2"]["status"] = status
    assert "CN-2" in vendor.settle("20.00")


def test_a_payout_takes_the_place_of_a_pending_item_once_stripe_answers(vendor, account):
    vendor.grant("20.00")
    vendor.run()
    account.refuses = Refusal("Too many requests", 429, code="rate_limit")
    assert "nothing was settled" in vendor.settle("5.00")
    account.refuses = None
    assert (vendor.settle("5.00"), vendor.run(), vendor.items()) == (None, None, [-15_00])
    account.issue_invoice("ST-1")
    assert (vendor.settle("5.00"), vendor.retry(), vendor.open()) == (
        None,
        None,
        "0.00",
    )  # a repeated request


@pytest.mark.parametrize("refunds", [False, True])
def test_a_payout_of_one_credit_note_leaves_the_rest_of_the_credit_open(vendor, account, refunds):
    vendor.settings["refunds"] = refunds
    for number in ("ST-1", "ST-2"):
        account.pay(account.issue_invoice(number))
    vendor.grant("180.00")
    vendor.leave()
    vendor.run()
    for refund in account.stored["refunds"].values():
        refund["status"] = "failed"
    assert vendor.retry()
    vendor.billing.settle(CREDIT, "100.00")
    account.balances.clear()
    vendor.run()
    assert (vendor.open(), vendor.notes(), vendor.verify()) == ("80.00", [100_00, 80_00], [])


def test_a_forfeited_credit_gets_no_credit_note_and_its_item_is_removed(vendor, account):
    account.pay(account.issue_invoice("ST-1"))
    vendor.grant("20.00", at_end="forfeited")
    vendor.run()
    vendor.billing.cancel("2026-01-01", "sub_1")
    vendor.run(7 * DAY)
    assert len(account.stored["invoiceitems"]) == 1
    write_off_credits(
        vendor.billing.engine, ["sub_1"], replace(RULES, credits_only=True), vendor.billing.clock
    )
    assert vendor.run() is None
    assert (vendor.open(), vendor.notes(), account.stored["invoiceitems"]) == ("0.00", [], {})


def test_a_forfeiting_credit_that_missed_the_last_invoice_gets_a_credit_note(vendor, account):
    account.pay(account.issue_invoice("ST-1"))
    vendor.grant("20.00", at_end="forfeited")
    vendor.leave()
    assert ("pay out CHF 20.00" in vendor.run(), vendor.notes()) == (True, [20_00])


def test_a_payout_from_before_a_credit_note_is_not_taken_for_its_money(vendor, account):
    account.pay(account.issue_invoice("ST-1"))
    vendor.grant("30.00")
    assert vendor.settle("10.00") is None
    vendor.leave()
    assert "pay out CHF 20.00" in vendor.run()
    account.balances.clear()
    assert (vendor.retry(), vendor.open(), vendor.notes()) == (None, "0.00", [20_00])


def test_the_next_system_does_not_wait_for_stripes_next_read(vendor, account, tmp_path):
    account.issue_invoice("ST-1")
    vendor.grant("20.00")
    vendor.run()
    billing, file = vendor.billing, tmp_path / "credits.csv"
    transfer_credits(billing.engine, CsvConnector(CsvSettings(file=file)), "UTC", billing.clock)
    (waiting,) = billing.read(list_transfers, 0, 100, waiting=True)
    assert ("--to-new-system" in waiting.problem, file.exists()) == (True, False)
    release_left_behind(billing.engine, waiting.credit)
    retry_transfers(billing.engine, billing.clock(), waiting.credit)
    transfer_credits(billing.engine, CsvConnector(CsvSettings(file=file)), "UTC", billing.clock)
    assert REFERENCE in file.read_text()


def test_the_nightly_check_leaves_a_balance_to_the_invoices_before_a_distant_end(vendor, account):
    overdraw_invoice(vendor)
    vendor.billing.cancel("2027-01-15", "sub_1")
    vendor.book_as_released("150.00", "ST-1")
    assert vendor.verify() == []


def test_the_nightly_check_finds_the_balances_that_an_earlier_release_took_for_settled(vendor, account):
    leave_with_credit(vendor)
    (note,) = account.stored["credit_notes"].values()
    note["metadata"] = {"garant_credit": REFERENCE}
    vendor.book_as_released("20.00", note["number"])
    assert [kind for kind, _ in vendor.verify()] == ["unpaid-credit"]
    account.balances.clear()
    assert vendor.verify() == []


def test_an_item_that_no_invoice_collects_is_shown_to_a_person(vendor, account):
    account.issue_invoice("ST-1")
    vendor.grant("20.00")
    assert vendor.run(35 * DAY) is None
    assert "if the subscription has ended at Stripe, end it in Garant" in vendor.run(10 * DAY)


def test_a_last_invoice_that_stays_a_draft_is_shown_to_a_person(vendor, account):
    account.draft_invoice("ST-1")
    vendor.grant("20.00")
    vendor.run()
    vendor.leave()
    assert "in_ST-1 is still a draft" in vendor.run(15 * DAY)


def test_an_invoice_without_a_subscription_that_left_the_item_out_is_named(account):
    stripe, credit = connect(account.url), line(subscription="S-1", waiting_since=Instant(0))
    stripe.put_on_next_invoice(credit, None)
    assert stripe.next_invoice_at(credit, Instant(DAY)) is None
    account.issue_invoice("ST-1", subscription=None)
    with pytest.raises(CreditWaits, match="Stripe issued ST-1 without this credit"):
        stripe.next_invoice_at(credit, Instant(DAY))


def test_a_credit_in_another_currency_than_the_invoices_is_not_written(vendor, account):
    account.issue_invoice("ST-1", currency="eur")
    vendor.grant("20.00")
    assert "Stripe invoices A-1 in EUR, but the credit is in CHF" in vendor.run()
    assert vendor.items() == []


def test_the_credit_of_a_deleted_customer_is_finished_by_hand(vendor, account):
    vendor.grant("20.00")
    vendor.run()
    account.deleted.add("A-1")
    assert "Stripe has no customer A-1" in vendor.retry()
    assert vendor.settle("20.00") is None
    assert (vendor.run(), vendor.billing.read(list_transfers, 0, 9, waiting=True)) == (None, [])


def test_errors_say_what_is_wrong_and_never_quote_the_key(account):
    stripe = connect(account.url, "sk_test_123\n")
    account.forbidden = {"credit_notes"}
    with pytest.raises(SystemUnreachable, match=r"the key \.\.\. has no permission for credit_notes"):
        stripe.find(line())
    account.refuses = Refusal("Too many requests", 429, code="rate_limit")
    with pytest.raises(SystemUnreachable, match="accepts no more calls"):
        stripe.find(line())
    mode = "No such customer; a similar object exists in live mode"
    account.refuses = Refusal(mode, code="resource_missing", param="customer")
    with pytest.raises(CreditWaits, match="in the other mode"):
        stripe.find(line(amount="0.00"))


def test_a_month_of_waiting_takes_few_reads_and_the_invoice_is_noticed_soon(vendor, account):
    account.issue_invoice("ST-1")
    vendor.grant("20.00")
    vendor.run(MONTH_S * 1000)
    draft = account.draft_invoice("ST-2")
    vendor.run()
    account.finalize(draft)
    assert (vendor.run(), vendor.open()) == (None, "0.00")
    assert account.reads == 23  # docs/reference/stripe.md has this figure


def test_a_correction_does_not_wait_for_the_next_read(vendor, account):
    account.issue_invoice("ST-1")
    vendor.grant("20.00")
    vendor.run(DAY)
    vendor.grant("5.00", total="25.00", revision=2)
    assert (vendor.run(MINUTE), vendor.items()) == (None, [-25_00])


def test_an_end_that_was_announced_does_not_wait_for_the_next_read(vendor, account):
    account.issue_invoice("ST-1")
    vendor.grant("20.00")
    vendor.billing.cancel("2026-01-17", "sub_1")
    assert (vendor.run(2 * DAY), vendor.items(), vendor.notes()) == (None, [], [20_00])


def test_a_problem_that_lasts_is_tried_once_a_day(vendor, account):
    account.deleted.add("A-1")
    vendor.grant("20.00")
    vendor.run(3 * DAY)
    account.reads = 0
    assert vendor.run(10 * DAY)
    assert account.reads == 10


@pytest.mark.parametrize(("other_items", "reads"), [(0, 2), (250, 7)])
def test_a_comparison_reads_the_whole_account_unless_each_customer_is_cheaper(account, other_items, reads):
    stripe = connect(account.url)
    credits = [line(account=f"cus_{n % 3}", reference=f"x#{n}", amount=f"{n + 1}.00") for n in range(6)]
    for one in credits:
        stripe.put_on_next_invoice(one, None)
    for _ in range(other_items):
        account.write_item(None, {"customer": "cus_other", "currency": "chf", "amount": 1})
    account.reads, reader = 0, stripe.cached(3)
    assert [[placed.amount for placed in reader.find(one)] for one in credits] == [
        [one.amount] for one in credits
    ]
    assert account.reads == reads


def findings(url, key="rk_live_123", **settings):
    found = diagnose(StripeSettings(url=url, key=SecretStr(key), **settings))
    assert found
    assert not any(key in one.text for one in found)
    return "\n".join(f"{one.level}: {one.text}" for one in found if one.level != "ok")


def test_the_diagnosis_of_a_good_account_is_quiet_and_writes_nothing(taxed):
    taxed.issue_invoice("1", rates=["txr_81"])
    assert findings(taxed.url, tax_rates={date(2024, 1, 1): "txr_81"}, refunds=True) == ""
    assert taxed.answered == {}


def test_the_diagnosis_names_mistakes_in_the_key(account, stripe_url):
    assert findings(stripe_url, "sk_test_123").startswith(
        "warning: GARANT_BILLING_STRIPE_KEY is for test mode"
    )
    assert findings(stripe_url, "wrong").startswith("error: Stripe refuses GARANT_BILLING_STRIPE_KEY")
    assert findings(stripe_url, "pk_live_123").startswith("error: GARANT_BILLING_STRIPE_KEY is no secret key")
    assert findings(f"{stripe_url}/v1", "sk_test_123").startswith("error: GARANT_BILLING_STRIPE_URL")
    account.forbidden = {"credit_notes", "customers"}
    error, warning = findings(account.url).splitlines()
    assert error.startswith("error: let GARANT_BILLING_STRIPE_KEY write Credit Notes")
    assert warning.startswith("warning: let GARANT_BILLING_STRIPE_KEY read Customers")


def test_the_diagnosis_says_when_stripe_does_not_answer(stripe_url):
    with StripeAccount(stripe_url).serving() as url:
        pass
    assert findings(url).startswith("warning: Stripe does not answer")


def test_the_diagnosis_names_tax_rates_that_do_not_fit(taxed):
    day = date(2024, 1, 1)
    taxed.stored["tax_rates"]["txr_77"]["active"] = False
    taxed.issue_invoice("1", rates=["txr_19"], country="DE")
    taxed.issue_invoice("2", stripe_tax=True)
    by_country = {"FR": {day: "txr_19"}, "IT": {day: "txr_gone"}}
    found = findings(taxed.url, tax_rates={day: "txr_77"}, tax_rates_by_country=by_country)
    for words in (
        "error: the tax rate txr_77 in GARANT_BILLING_STRIPE_TAX_RATES is archived",
        "is for DE; FR needs its own",
        "error: Stripe has no tax rate txr_gone",
        "does not apply to invoices with Stripe Tax",
        "customers (DE) were invoiced with other tax rates",
    ):
        assert words in found


def test_a_late_and_a_capped_credit_are_items_and_after_the_end_credit_notes(vendor, account):
    november(vendor.billing, capped_terms(), "T-1", subscription="sub_1")
    for number in ("ST-1", "ST-2", "ST-3"):
        account.issue_invoice(number)
    assert vendor.run() is None
    items = account.stored["invoiceitems"].values()
    assert by_amount((-one["amount"] / 100, one["description"]) for one in items) == TEXTS
    vendor.billing.cancel("2026-12-02", "sub_1")
    assert vendor.run(3 * HOUR) is None
    assert (vendor.items(), sum(vendor.notes()), vendor.verify()) == ([], 240_00, [])


@pytest.mark.parametrize("has_ended", [False, True])
def test_a_credit_that_the_old_account_has_waits_for_a_person_after_a_move(vendor, account, has_ended):
    account.issue_invoice("1")
    vendor.grant("10.00")
    assert (vendor.run(), vendor.items()) == (None, [-10_00])
    account.move()
    account.pay(account.issue_invoice("2", subscription="sub_new"))
    if has_ended:
        vendor.leave()
    assert "another Stripe account may have deducted" in vendor.retry()
    assert vendor.settle("10.00") is None
    assert (vendor.run(), vendor.open(), vendor.items(), vendor.notes()) == (None, "0.00", [], [])


def test_a_credit_that_no_account_has_is_to_be_paid_out_after_a_move(vendor, account):
    account.move()
    vendor.grant("10.00")
    assert "No such subscription" in vendor.run()
    vendor.leave()
    assert "pay the credit out" in vendor.retry()


def test_the_items_follow_declines_and_goodwill(vendor, account, billing):
    account.issue_invoice("R-1")
    vendor.grant("10.00")
    assert (vendor.run(), vendor.items()) == (None, [-10_00])
    for decide, items in [(billing.decline, []), (billing.reinstate, [-10_00])] * 2:
        decide(CREDIT)
        assert (vendor.run(), vendor.items()) == (None, items)
    kept, mistaken = (give_goodwill(billing, reason, "sub_1") for reason in ("Sorry", "Sorry again"))
    assert (vendor.run(), vendor.items()) == (None, [-10_00, -20_00, -20_00])
    take_goodwill_back(billing, mistaken)
    assert (vendor.run(), vendor.items()) == (None, [-10_00, -20_00])
    assert account.issue_invoice("R-2")["total"] == 70_00
    billing.decline(CREDIT)  # too late, but billing has not seen the invoice yet
    assert (vendor.run(35 * DAY), vendor.verify()) == (None, [])
    assert billing.open_amounts("sub_1") == dict.fromkeys((CREDIT, kept, mistaken), "0.00")
    assert "staff-7" not in str(account.stored)


@pytest.mark.parametrize(
    ("effective_at", "day"),
    [
        (None, date(2026, 1, 15)),
        ("2025-12-31T23:30:00.000Z", date(2026, 1, 1)),
        ("2025-10-01T12:00:00.000Z", date(2025, 10, 1)),
    ],
    ids=["when finalized", "in the vendor's zone", "even before the credit"],
)
def test_a_deduction_is_booked_with_the_date_on_the_invoice(vendor, account, effective_at, day):
    vendor.grant("10.00")
    assert vendor.run() is None
    account.issue_invoice("ST-1")["effective_at"] = effective_at and parse_instant(effective_at) // 1000
    assert vendor.retry() is None
    assert vendor.billing.read(read_entries, "sub_1")[-1].document_date == day


def test_a_credit_note_has_the_date_on_which_it_was_made(vendor, account):
    account.issue_invoice("1", 1_000_000)
    vendor.stripe.issue_credit_note(line())
    assert [one.document_date for one in vendor.stripe.find(line())] == [date(2026, 1, 15)]
