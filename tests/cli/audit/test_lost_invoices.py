"""`garant verify` names an invoice that was recorded after a restore without its deduction."""

from datetime import date

from cli.audit.checks.deductions import check_deductions
from garant.money import Amount
from services.billing.restore.lost_invoices import LostInvoice, record_lost_invoice
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, Billing, credit
from tests.services.sla.kit.checkpoints import garant


def test_verify_names_the_invoice_and_says_where_to_look(topics, billing):
    Billing(billing, SetClock()).start()
    dates = date(2026, 1, 15), date(2025, 1, 1)
    lost = LostInvoice("2026-000001", "S-1", *dates, Amount(1200_00), {}, Amount(850_00), accept_total=True)
    record_lost_invoice(billing, lost, RULES.zone)
    status, text = garant("verify")
    assert (status, "recover.md" in text) == (1, True)
    assert (
        "unexplained-invoice:2026-000001 invoice 2026-000001 of S-1 total is 850.00, by the ledger 1200.00"
        in text
    )


def test_the_deduction_of_a_recorded_invoice_is_not_taken_for_another_systems(billing):
    helper = Billing(billing, SetClock())
    helper.start()
    helper.book(credit("350.00"))
    dates = date(2026, 1, 15), date(2025, 1, 1)
    record_lost_invoice(
        billing, LostInvoice("2026-000001", "S-1", *dates, Amount(1200_00), {}, Amount(850_00)), RULES.zone
    )
    assert set(helper.open_amounts().values()) == {"0.00"}
    assert check_deductions(billing, "garant").unchecked == []
