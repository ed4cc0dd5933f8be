"""Every call to Stripe is valid by the official description of its API, which `stripe-mock` checks."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace

from garant.money import Amount
from services.billing.transfers.connectors.connector import (
    CreditLine,
    CreditWaits,
    PlacedCredit,
    SystemFailed,
    SystemUnreachable,
)
from services.billing.transfers.connectors.stripe.connector import StripeConnector
from tests.services.billing.kit.basics import Billing
from tests.services.billing.kit.connectors import check_with, connect, transfer
from tests.services.billing.kit.customer_year import bill_year
from tests.system.connectors.stripe_account import StripeAccount
from tests.system.connectors.stripe_openapi import find_departures


@pytest.fixture
def line() -> CreditLine:
    day = date(2023, 12, 3)
    return CreditLine("S/x#1", "cus_1", "sub_1", "S/x", "Outage", Amount(10_00), "USD", day)


def test_every_call_about_an_invoice_item_is_valid(stripe_url: str, line: CreditLine) -> None:
    stripe = connect(stripe_url)
    placed = PlacedCredit("ii_1", Amount(5_00))
    assert stripe.find(line) == []
    stripe.put_on_next_invoice(line, None)
    stripe.put_on_next_invoice(line, placed)
    stripe.put_on_next_invoice(replace(line, amount=Amount(0)), placed)


def test_what_stripe_says_is_why_a_credit_waits(stripe_url: str, line: CreditLine) -> None:
    with pytest.raises(SystemUnreachable, match="GARANT_BILLING_STRIPE_KEY"):
        connect(stripe_url, "wrong").find(line)
    with pytest.raises(SystemUnreachable, match="does not answer"):
        connect("http://127.0.0.1:9").find(line)
    with pytest.raises(CreditWaits, match="Stripe has no invoice of cus_1"):
        connect(stripe_url).issue_credit_note(replace(line, currency="XXX"))


@pytest.fixture
def account(stripe_url):
    account = StripeAccount(stripe_url)
    with account.serving() as account.url:
        yield account


@pytest.mark.needs("go")
@pytest.mark.parametrize(
    ("fields", "expand", "departure"),
    [
        ({"amount_paid_off_stripe": 0}, set(), ".amount_paid_off_stripe comes only on request"),
        ({"customer": {"id": "cus_1"}}, set(), ".customer is an object if expanded"),
        ({"customer": "cus_1"}, {"customer"}, ".customer is an object if expanded"),
        ({}, {"charge"}, ".charge cannot be expanded"),
        ({"lines": {"data": [{"tax_rates": []}]}}, set(), ".lines.data.tax_rates is no field"),
        ({"total": "1"}, set(), ".total cannot be '1'"),
        ({"status": "refunded"}, set(), ".status cannot be 'refunded'"),
        ({"default_margins": []}, {"default_margins"}, "Invoice.default_margins is not in version"),
    ],
)
def test_an_answer_that_stripe_would_not_send_is_noticed(fields, expand, departure):
    (found,) = find_departures("GET", "/v1/invoices/in_1", expand, {"object": "invoice", **fields})
    assert found.startswith(departure)


def amounts(account, line):
    return [one.amount for one in connect(account.url).find(line)]


@pytest.mark.parametrize("other_amount", [10_00, 12_00])
@pytest.mark.parametrize("is_note", [False, True], ids=["item", "credit note"])
def test_two_instances_that_both_found_nothing_give_the_credit_once(account, line, other_amount, is_note):
    account.issue_invoice("1", customer="cus_1", currency="usd")
    for each in (line, replace(line, amount=Amount(other_amount))):
        if is_note:
            connect(account.url).issue_credit_note(each)
        else:
            connect(account.url).put_on_next_invoice(each, None)
    assert amounts(account, line) == [10_00]


def test_what_was_deleted_or_changed_at_stripe_is_written_again_on_the_same_day(account, line):
    stripe = connect(account.url)
    for amount in (10_00, 10_00, 7_00):
        account.stored["invoiceitems"].clear()
        for _ in range(2):
            stripe.put_on_next_invoice(replace(line, amount=Amount(amount)), None)
        assert amounts(account, line) == [amount]
    for amount in (10_00, 7_00, 10_00):
        stripe.put_on_next_invoice(replace(line, amount=Amount(amount)), stripe.find(line)[0])
        assert amounts(account, line) == [amount]


def test_a_refusal_is_not_repeated_once_its_reason_is_gone(account, line):
    account.fails_with = 400
    for _ in range(2):
        with pytest.raises(CreditWaits, match="Stripe refuses it"):
            connect(account.url).put_on_next_invoice(line, None)
    account.fails_with = None
    connect(account.url).put_on_next_invoice(line, None)
    assert amounts(account, line) == [10_00]


def test_a_call_at_which_stripe_failed_keeps_its_key_because_it_may_still_take_effect(account, line):
    for account.fails_with in (500, None):
        with pytest.raises(SystemFailed):
            connect(account.url).put_on_next_invoice(line, None)
    account.answered.clear()
    connect(account.url).put_on_next_invoice(line, None)
    assert amounts(account, line) == [10_00]


class Bookkeeping:
    """A vendor whose invoices Stripe issues."""

    def __init__(self, billing: Billing, account: StripeAccount, connector: StripeConnector) -> None:
        self.billing, self.account, self.connector = billing, account, connector

    def issue_invoice(self, day: date) -> None:
        assert transfer(self.billing, self.connector) is None
        self.account.issue_invoice(f"ST-{day}", term_s=27 * 86_400)
        assert transfer(self.billing, self.connector) is None

    def settle_rest(self) -> None:
        for _ in range(2):  # it is asked for a credit note, and then whether that was issued
            assert transfer(self.billing, self.connector) is None

    def deducted(self) -> int:
        items, notes = (self.account.stored[kind].values() for kind in ("invoiceitems", "credit_notes"))
        return sum(int(one["subtotal"]) for one in notes) - sum(int(one["amount"]) for one in items)


def test_a_year_with_stripe(billing: Billing, stripe_url: str) -> None:
    account = StripeAccount(stripe_url)
    account.now = lambda: billing.clock() // 1000
    with account.serving() as url:
        stripe = connect(url)
        bill_year(billing, Bookkeeping(billing, account, stripe))
        assert len(account.stored["credit_notes"]) == 1
        checked = check_with(billing, stripe)
        assert (checked.differences, checked.unchecked) == ([], [])
