"""A subscription that is entered without a currency does not end up in CHF unnoticed."""

import pytest

from garant.client import BILLING
from services.billing.subscriptions.currencies import choose_currency
from tests.cli.kit.commands import run
from tests.services.billing.kit.customer_imports import open_vendor
from tests.services.billing.kit.invoice_kinds import SELLER
from tests.services.billing.kit.seller import rules_with_seller

IN_EUROS = SELLER.replace("  CHF: CH44 3199 9123 0008 8901 2\n", "")
START = "subscription start {} --account A-1 --price 1 --starts-on 2026-03-01 --target shop"
START += " --allow-unknown-targets"


@pytest.fixture
def vendor(billing, kind, tmp_path):
    with open_vendor(billing, kind, tmp_path) as vendor:
        yield vendor


def currencies() -> list[str]:
    return [one["currency"] for one in BILLING.get_all("/subscriptions")]


@pytest.mark.parametrize(
    ("sold", "accounts", "currency"),
    [
        ("", "", None),
        ("", "EUR", "EUR"),
        ("", "CHF EUR", None),
        ("USD", "", "USD"),
        ("CHF", "CHF EUR", "CHF"),
        ("EUR", "CHF EUR", None),
        ("CHF", "EUR", None),
        ("EUR USD", "EUR", None),
    ],
)
def test_an_installation_has_a_currency_only_where_nothing_contradicts_it(sold, accounts, currency):
    assert choose_currency(sold.split(), accounts.split()) == currency


def test_a_seller_who_is_paid_in_euros_gets_euros_from_the_command(vendor, tmp_path):
    rules_with_seller(tmp_path, IN_EUROS)
    assert "the price is in EUR" in run(START.format("S-2")).stderr
    assert currencies() == ["EUR"]


def test_the_currency_of_a_quarterly_subscription_counts_too(vendor, tmp_path):
    run(START.format("S-0"), "--currency", "CHF", "--term", "quarter")  # its event has another type
    rules_with_seller(tmp_path, IN_EUROS)
    assert BILLING.get("/seller/currencies") == {"currency": None, "in_use": ["CHF", "EUR"]}


def test_a_script_keeps_its_francs_with_a_warning_and_can_be_repeated(vendor, tmp_path):
    run(START.format("S-0"), "--currency", "EUR")
    assert "the price is in CHF" in run(START.format("S-2")).stderr
    rules_with_seller(tmp_path, IN_EUROS)
    assert run(START.format("S-2")).exit_code == 0
    assert currencies() == ["EUR", "CHF"]


def test_a_person_is_asked(vendor, monkeypatch):
    monkeypatch.setattr("cli.commands.subscription.is_interactive", lambda: True)
    run(START.format("S-2"), typed="$\n")
    assert currencies() == ["USD"]
