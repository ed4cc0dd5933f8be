"""After a switch to another billing system, what is open of the terms that Garant invoiced stays in sight."""

from __future__ import annotations

import pytest
from msgspec import structs

from services.billing import metrics
from services.billing.api import build_api
from services.billing.app import issue_and_update_gauges
from services.billing.restore.hold import begin_restore, hold_invoicing
from services.billing.restore.invoices import is_restore_unconfirmed
from services.billing.transfers.jobs import plan_transfers
from shared.database import write_transaction
from tests.cli.kit.commands import TOKEN, garant, garant_json, serve_api
from tests.services.billing.kit.basics import CREDIT, credit, lines, raise_and_cancel
from tests.services.billing.kit.credits_only import CREDITS_ONLY

PRICE = "S-1/price/2025-01-01"


@pytest.fixture
def switched(billing):
    with serve_api(build_api(billing.engine, CREDITS_ONLY, TOKEN, billing.clock, list, list), "billing"):
        yield billing


def unsettled():
    return [
        (one["credit"], one["amount"], one["reason"]) for one in garant_json("credit unsettled")["credits"]
    ]


def test_a_rise_is_listed_beside_the_credit_that_is_left(switched):
    raise_and_cancel(switched)
    switched.book(credit("33.27"))
    assert unsettled() == [(CREDIT, "33.27", "subscription-ended"), (PRICE, "-351.78", "price-changed")]
    issue_and_update_gauges(switched.engine, CREDITS_ONLY, switched.clock)
    assert metrics.REGISTRY.get_sample_value("garant_billing_unsettled") == 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "after_undoing"),
    [
        ("invoice waive S-1 --reason goodwill --by anna", []),
        (
            f"credit settle {PRICE} --key P-1 --document INV-7 -- -351.78",
            [(PRICE, "351.78", "price-changed")],
        ),
    ],
)
def test_a_rise_of_a_running_subscription_is_refunded_only_if_it_was_charged(
    switched, command, after_undoing
):
    switched.start()
    switched.issue("2025-01-01")
    switched.change_price("2025-06-01", "1800.00")
    assert unsettled() == [(PRICE, "-351.78", "price-changed")]
    garant(command)
    assert unsettled() == []
    switched.change_price("2025-06-01", "1200.00")
    assert unsettled() == after_undoing


def test_a_fall_is_listed_until_the_other_system_has_refunded_it(switched):
    switched.start()
    switched.issue("2025-01-01")
    switched.change_price("2025-06-01", "600.00")
    assert unsettled() == [(PRICE, "351.78", "price-changed")]
    garant(f"credit settle {PRICE} 300.00 --key P-1 --document INV-7")
    assert unsettled() == [(PRICE, "51.78", "price-changed")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("price", "amount", "undone"), [("600.00", "351.78", "-351.78"), ("1800.00", "-351.78", "351.78")]
)
def test_it_is_open_again_when_the_document_is_voided(switched, price, amount, undone):
    switched.start()
    switched.issue("2025-01-01")
    switched.change_price("2025-06-01", price)
    garant(f"credit settle {PRICE} --key P-1 --document INV-7 -- {amount}")
    garant(f"credit settle {PRICE} --key VOID-1 --document INV-7 -- {undone}")
    assert unsettled() == [(PRICE, amount, "price-changed")]


def test_a_replacement_leaves_out_the_credits_that_the_other_system_has(billing):
    billing.start()
    billing.book(credit("350.00"))
    (invoice,) = billing.issue("2025-01-01")
    billing.book(credit("70.00", period="2025-12"))
    plan_transfers(billing.engine, billing.clock)
    rules = structs.replace(CREDITS_ONLY, is_issuer_fixed=True)
    replacement = billing.void(invoice.number, replace=True, rules=rules)
    assert lines(replacement) == [("fee", "1200.00"), (CREDIT, "-350.00")]


def test_a_restore_asks_for_the_last_number_once_garant_has_issued_one(billing, tmp_path, monkeypatch):
    monkeypatch.setenv("GARANT_BILLING_DATABASE_URL", str(billing.engine.url))
    monkeypatch.setenv("GARANT_BILLING_INVOICED_BY", "api")
    billing.start()
    assert hold_invoicing(tmp_path, billing.clock()) is False
    billing.issue("2025-01-01")
    assert hold_invoicing(tmp_path, billing.clock()) is True


def test_a_restore_stops_documents_after_a_switch_because_an_old_invoice_can_be_voided(billing):
    billing.start()
    with write_transaction(billing.engine) as connection:
        begin_restore(connection, CREDITS_ONLY, billing.clock())
        assert not is_restore_unconfirmed(connection)
    billing.issue("2025-01-01")
    with write_transaction(billing.engine) as connection:
        for _ in range(2):
            begin_restore(connection, CREDITS_ONLY, billing.clock())
        assert is_restore_unconfirmed(connection)


def test_a_second_void_says_that_the_replacement_stands(switched):
    switched.start()
    (invoice,) = switched.issue("2025-01-01")
    replacement = switched.void(invoice.number, replace=True)
    assert f"{replacement.number} replaces it" in garant(f"invoice void {invoice.number} --reason twice")
