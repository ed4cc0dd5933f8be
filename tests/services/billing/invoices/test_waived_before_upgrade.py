"""Price rises that release 0.1.0 waived stay waived."""

from __future__ import annotations

from datetime import date
from pathlib import Path

import pytest
from alembic.migration import MigrationContext
from alembic.operations import Operations

from garant.money import format_amount
from services.billing.invoices.price_waivers import list_waivers
from services.billing.invoices.schedule import list_pending_invoices
from services.billing.migrations.versions import v20261225_price_rises
from services.billing.subscriptions.store import set_invoice_from
from shared.database import write_transaction
from tests.services.billing.kit.basics import ON_BOTH, RULES, Billing, credit, lines
from tests.services.billing.kit.released_database import upgraded_billing

FAR = "2027-12-01"


def upgrade(billing: Billing) -> None:
    """The migration changes no table, and without final invoices the rows are those of that release."""
    with (
        write_transaction(billing.engine) as connection,
        Operations.context(MigrationContext.configure(connection)),
    ):
        v20261225_price_rises.upgrade()


@pytest.mark.slow
@ON_BOTH
def test_the_database_of_that_release_has_no_final_invoice_to_come(kind: str, tmp_path: Path) -> None:
    with upgraded_billing(kind, tmp_path) as billing:
        assert billing.read(list_pending_invoices, RULES, billing.clock(), only_final=True) == []
        ids = ("rise-then-ended", "rise-then-ending", "rise-running", "fall-then-ended")
        assert [len(billing.read(list_waivers, id)) for id in ids] == [1, 1, 0, 0]


@ON_BOTH
def test_an_upgrade_sends_no_final_invoice_for_an_old_cancellation(billing: Billing) -> None:
    prices = {
        "rise": "1800.00",
        "fall": "600.00",
        "runs-on": "1800.00",
        "half": "1800.00",
        "other": "1800.00",
    }
    for id in prices:
        billing.start(id)
    billing.issue("2025-01-01")
    for id, price in prices.items():
        billing.change_price("2025-06-01", "5000.00", id)
        billing.change_price("2025-06-01", price, id)
        billing.cancel("2027-01-01" if id == "other" else "2026-01-01", id)
    billing.cancel(None, "runs-on")
    billing.settle("half/price/2025-01-01", "-100.00")
    set_invoice_from(billing.engine, "other", date(2027, 1, 1), billing.clock)
    billing.book(credit("33.27", subscription="rise"))
    upgrade(billing)
    waived = {id: [format_amount(one.amount) for one in billing.read(list_waivers, id)] for id in prices}
    assert waived == {
        "rise": ["351.78"],
        "fall": [],
        "runs-on": [],
        "half": ["100.00", "251.78"],
        "other": ["351.78"],
    }
    assert {one.subscription for one in billing.issue(FAR)} == {"runs-on"}
    assert [one[:2] for one in billing.unsettled()] == [
        ("fall/price/2025-01-01", "351.78"),
        ("rise/uptime/2025-11", "33.27"),
    ]


def test_a_rise_that_the_next_invoice_was_to_charge_is_charged(billing: Billing) -> None:
    billing.start()
    billing.issue("2025-01-01")
    billing.change_price("2025-06-01", "1800.00")
    billing.cancel("2027-01-01")
    upgrade(billing)
    assert lines(*billing.issue(FAR))[1:] == [("price-settlement", "351.78")]


def test_a_rise_on_an_invoice_after_the_end_is_waived_once_that_is_voided(billing: Billing) -> None:
    billing.start()
    billing.issue("2025-01-01")
    billing.change_price("2025-06-01", "1800.00")
    (after_end,) = billing.issue("2026-01-01")
    billing.cancel("2026-01-01")
    upgrade(billing)
    assert billing.unsettled() == []
    billing.void(after_end.number)
    assert (billing.issue(FAR), billing.unsettled()) == ([], [])


def test_a_rise_after_the_upgrade_is_charged(billing: Billing) -> None:
    billing.start()
    billing.issue("2025-01-01")
    billing.change_price("2025-06-01", "1800.00")
    billing.cancel("2026-01-01")
    upgrade(billing)
    billing.change_price("2025-12-01", "2165.00")
    assert lines(*billing.issue(FAR)) == [("price-settlement", "31.00")]
