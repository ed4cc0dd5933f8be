"""After a switch of billing systems, each deduction is compared with the system that made it."""

import pytest
from sqlalchemy import update

from cli.audit.checks.deductions import DeductionCheck, check_deductions
from garant.money import Amount
from services.billing.invoices.settlements import settle_credit
from services.billing.tables import credit_transfers
from services.billing.transfers.connectors.connector import SystemUnreachable
from services.billing.transfers.jobs import plan_transfers
from shared.database import write_transaction
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, credit
from tests.services.billing.kit.connectors import Spreadsheet, connect, transfer
from tests.system.connectors.stripe_account import StripeAccount


@pytest.fixture
def sheet(billing, tmp_path, monkeypatch):
    monkeypatch.setenv("GARANT_BILLING_CSV_FILE", str(tmp_path / "credits.csv"))
    billing.start()
    billing.book(credit("20.00"))
    return Spreadsheet(billing, tmp_path / "credits.csv")


@pytest.fixture
def stripe(stripe_url, monkeypatch):
    """An account whose settings are in the environment."""
    account = StripeAccount(stripe_url)
    with account.serving() as url:
        monkeypatch.setenv("GARANT_BILLING_STRIPE_URL", url)
        monkeypatch.setenv("GARANT_BILLING_STRIPE_KEY", "sk_test_123")
        account.connector = connect(url)
        yield account


def deduct_at_stripe(billing, stripe):
    assert transfer(billing, stripe.connector) is None
    stripe.issue_invoice("ST-1")
    assert transfer(billing, stripe.connector) is None


def forget_systems(billing):
    with write_transaction(billing.engine) as connection:
        connection.execute(update(credit_transfers).values(system=None))


@ON_BOTH
def test_deductions_of_an_earlier_system_are_not_missed_in_the_new_one(billing, sheet, stripe):
    sheet.issue_invoice("2026-01-15")
    billing.book(credit("5.00", period="2025-12"))
    deduct_at_stripe(billing, stripe)
    assert check_deductions(billing.engine, "stripe") == DeductionCheck([], {"csv": 1, "stripe": 1}, [])
    sheet.file.unlink()
    checked = check_deductions(billing.engine, "stripe")
    assert (checked.differences, checked.compared) == ([], {"stripe": 1})
    assert checked.unchecked[0].startswith("1 deduction was not compared: the file")


@pytest.mark.parametrize("is_recorded", [True, False])
def test_the_earlier_system_is_still_asked_or_verify_says_that_it_cannot(
    billing, sheet, stripe, monkeypatch, is_recorded
):
    deduct_at_stripe(billing, stripe)
    if not is_recorded:
        forget_systems(billing)
    assert check_deductions(billing.engine, "garant") == DeductionCheck([], {"stripe": 1}, [])
    (item,) = stripe.stored["invoiceitems"].values()
    item["amount"] = -19_00
    assert [one.kind for one in check_deductions(billing.engine, "garant").differences] == [
        "changed-deduction"
    ]
    stripe.stored["invoiceitems"].clear()
    (missing,) = check_deductions(billing.engine, "stripe").differences
    assert missing.id == f"missing-deduction:{CREDIT}#1"

    monkeypatch.delenv("GARANT_BILLING_STRIPE_KEY")
    (sentence,) = check_deductions(billing.engine, "garant").unchecked
    assert ("GARANT_BILLING_STRIPE_KEY" if is_recorded else "not recorded which system") in sentence
    monkeypatch.setenv("GARANT_BILLING_STRIPE_KEY", "wrong")
    with pytest.raises(SystemUnreachable):
        check_deductions(billing.engine, "stripe")


def test_a_credit_that_was_left_behind_in_the_earlier_system_is_named(
    billing, http, sheet, stripe, monkeypatch
):
    def found(invoiced_by):
        return [(one.id, one.detail) for one in check_deductions(billing.engine, invoiced_by).differences]

    transfer(billing, stripe.connector)
    stranded = [(f"stranded-deduction:stripe:{CREDIT}#1", f"stripe has 20.00 on a draft as {CREDIT}#1")]
    assert (found("stripe"), found("garant"), found("csv")) == ([], stranded, stranded)
    with monkeypatch.context() as environment:
        environment.delenv("GARANT_BILLING_STRIPE_KEY")
        assert "stripe may still deduct" in check_deductions(billing.engine, "garant").unchecked[0]
    transfer(billing, sheet.connector)
    http.post("/transfers/retry", json={"credit": CREDIT, "to_new_system": True})
    sheet.issue_invoice("2026-01-15")
    assert found("csv") == stranded
    stripe.stored["invoiceitems"].clear()
    assert found("csv") == []


def test_deductions_that_came_through_the_api_are_counted_as_not_compared(billing, sheet):
    billing.book(credit("5.00", period="2025-12"))
    plan_transfers(billing.engine, billing.clock)
    for id, amount, key in ((CREDIT, 20_00, f"{CREDIT}#1"), ("S-1/uptime/2025-12", 5_00, "own key")):
        settle_credit(
            billing.engine, "S-1", id, Amount(amount), key, "deducted", billing.clock, document="X-1"
        )
    checked = check_deductions(billing.engine, "api")
    assert (checked.differences, checked.compared) == ([], {})
    assert [one.split(":")[0] for one in checked.unchecked] == ["1 deduction was not compared"] * 2
