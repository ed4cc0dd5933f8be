"""Changing a subscription's billing period charges every day once."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec import structs
from sqlalchemy import insert

from garant.errors import Conflict, InvalidRequest
from garant.events import SubscriptionCancelled, SubscriptionChanged
from garant.money import Amount
from garant.time import HOUR, parse_instant
from services.billing.imports.store import import_rows
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.invoices.issue import issue_due_invoices, void_invoice
from services.billing.invoices.schedule import list_pending_invoices
from services.billing.invoices.store import list_invoices, read_document
from services.billing.subscriptions.store import read_subscription, read_subscriptions, record_event
from services.billing.tables import import_holds
from shared.database import write_transaction
from shared.requests.billing.imports import ImportRow
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit, lines, started
from tests.services.billing.kit.invoice_kinds import SELLER
from tests.services.billing.kit.seller import move_to, rules_with_seller

JANUARY = "S-1/uptime/2026-01"


@pytest.fixture
def monthly(billing):
    """A subscription for CHF 400 a month, on 5 March 2026, with invoices up to that month."""
    billing.clock.now = parse_instant("2026-03-05T12:00:00.000Z")
    event = started(price="400.00", term="month", starts_on="2026-01-01")
    record_event(billing.engine, structs.replace(event, targets=()), billing.clock)
    billing.issue("2026-03-01")
    return billing


def document_lines(billing, invoice):
    return [
        (one.text, " ".join(one.detail.split())) for one in billing.read(read_document, invoice.number).lines
    ]


@ON_BOTH
def test_the_first_invoice_deducts_the_unused_days_and_the_open_credits(monthly):
    monthly.book(credit("20.00", period="2026-01"))
    preview = monthly.change_period("2026-03-05", dry_run=True)
    assert list(monthly.read(read_subscriptions)) == ["S-1"]
    assert (preview.unused_days, preview.unused_amount, preview.is_deducted) == (27, "348.39", True)

    assert monthly.change_period("2026-03-05") == preview
    (invoice,) = monthly.issue("2026-03-05")

    assert (invoice.subscription, invoice.number) == ("S-1-2", "2026-000004")
    assert lines(invoice) == [("fee", "4000.00"), ("price-settlement", "-348.39"), (JANUARY, "-20.00")]
    assert preview.first_invoice.total == "3631.61"
    assert document_lines(monthly, invoice)[1] == (
        "Jours facturés d’avance non utilisés",
        "5 mars 2026 – 31 mars 2026 · S-1",
    )
    assert monthly.open_items() == monthly.unsettled() == []
    assert lines(monthly.issue("2027-03-05")[0]) == [("fee", "4000.00")]


def test_a_late_credit_of_the_predecessor_waits_for_the_next_invoice_instead_of_a_credit_note(monthly):
    monthly.change_period("2026-03-05")
    monthly.issue("2026-03-05")
    monthly.book(credit("20.00", period="2026-01", at_end="forfeited"))
    monthly.clock.now += HOUR

    assert issue_credit_notes(monthly.engine, RULES, monthly.clock) == []
    assert lines(monthly.issue("2027-03-05")[0]) == [("fee", "4000.00"), (JANUARY, "-20.00")]


def test_prepaid_days_beyond_one_invoice_are_carried_over_and_refunded_at_the_end(billing):
    billing.clock.now = parse_instant("2026-09-15T12:00:00.000Z")
    record_event(billing.engine, structs.replace(started(price="365.00"), targets=()), billing.clock)
    billing.issue("2026-01-01")
    billing.change_period("2026-07-01", term="month", price="40.00")
    billing.cancel("2026-09-01", "S-1-2")

    assert [(one.total, one.carried_over) for one in billing.issue("2026-09-01")] == [
        (0, 144_00),
        (0, 104_00),
    ]
    billing.clock.now += HOUR
    (note,) = issue_credit_notes(billing.engine, RULES, billing.clock)
    assert billing.open_items() == [(f"S-1/refund/{note}", "refund", "104.00")]


def test_a_period_that_is_not_invoiced_yet_is_in_the_preview_and_is_invoiced_first(monthly):
    preview = monthly.change_period("2026-05-17", successor="A-yearly", dry_run=True)
    monthly.change_period("2026-05-17", successor="A-yearly")

    issued = monthly.issue("2026-05-17")

    assert [one.subscription for one in issued] == ["S-1", "S-1", "A-yearly"]
    assert (preview.first_invoice.total, issued[-1].total) == ("3806.45", 3806_45)


def test_the_first_invoice_waits_for_the_predecessor_and_for_its_quiet_period(monthly):
    def issue_due():
        rules = structs.replace(RULES, quiet_minutes=15)
        pending = monthly.read(list_pending_invoices, rules, monthly.clock())
        return len(issue_due_invoices(monthly.engine, pending, rules, monthly.clock, lambda: None))

    monthly.clock.now = parse_instant("2026-05-20T12:00:00.000Z")
    monthly.change_period("2026-05-17")
    assert issue_due() == 0
    monthly.clock.now += HOUR
    assert [issue_due() for _ in range(4)] == [1, 1, 1, 0]
    assert monthly.read(list_invoices)[-1].total == 3806_45


def test_invoices_from_the_change_on_are_voided_only_if_named(monthly):
    preview = monthly.change_period("2026-02-01", dry_run=True)
    february, march = (one.number for one in preview.invoices)
    with pytest.raises(InvalidRequest, match="2026-000001 is no valid invoice for the time"):
        monthly.change_period("2026-02-01", void_invoices=["2026-000001"])

    monthly.change_period("2026-02-01", void_invoices=[february])

    assert monthly.open_items() == [
        (f"S-1/invoice/{march}", "invoice-after-end", "400.00"),
        (f"S-1/refund/{february}", "refund-if-paid", "400.00"),
    ]


def test_repeating_the_change_does_nothing_and_another_change_is_refused(monthly):
    first = monthly.change_period("2026-03-05")
    assert monthly.change_period("2026-03-05") == first
    with pytest.raises(Conflict, match="continues as S-1-2"):
        monthly.change_period("2026-03-06")
    with pytest.raises(Conflict, match="continues as S-1-2"):
        monthly.cancel("2026-04-01")
    for _ in range(2):
        record_event(
            monthly.engine, SubscriptionCancelled("A-1", "S-1", date(2026, 3, 5)), monthly.clock, "K-1"
        )
    assert monthly.read(read_subscription, "S-1").successor == "S-1-2"


def test_withdrawing_the_cancellation_undoes_the_change(monthly):
    monthly.book(credit("20.00", period="2026-01"))
    monthly.change_period("2026-03-05", key="K-1")
    (yearly,) = monthly.issue("2026-03-05")

    monthly.cancel(None)

    assert monthly.read(read_subscription, "S-1-2").ends_on == date(2026, 3, 5)
    assert monthly.invoices_after_end() == [yearly.number]
    monthly.void(yearly.number)
    assert lines(monthly.issue("2026-04-01")[0]) == [("fee", "400.00"), (JANUARY, "-20.00")]
    with pytest.raises(Conflict, match="the change to S-1-2 was undone"):
        monthly.cancel(None, "S-1-2")
    with pytest.raises(Conflict, match="key"):
        monthly.change_period("2026-03-05", key="K-1")
    assert monthly.change_period("2026-04-10").successor.subscription == "S-1-3"


def test_a_second_change_deducts_what_is_left_of_both_predecessors(monthly):
    monthly.change_period("2026-03-05", term="quarter", price="92.00")
    monthly.issue("2026-03-05")
    monthly.change_period("2026-04-05", subscription="S-1-2")
    with pytest.raises(Conflict, match="S-1-2 continues as S-1-3"):
        monthly.cancel(None)

    (invoice,) = monthly.issue("2026-04-05")

    assert [(one.predecessor, one.amount) for one in invoice.lines[1:]] == [
        ("S-1", -256_39),
        ("S-1-2", -61_00),
    ]


def test_a_replacement_invoice_deducts_the_same_days(monthly):
    monthly.change_period("2026-03-05")
    (invoice,) = monthly.issue("2026-03-05")
    assert lines(monthly.void(invoice.number, replace=True)) == lines(invoice)


def test_scheduled_changes_go_on_except_prices(monthly):
    change = SubscriptionChanged("A-1", "S-1", date(2026, 6, 1), price=Amount(500_00), targets=("T-2",))
    record_event(monthly.engine, change, monthly.clock)

    result = monthly.change_period("2026-03-05")

    assert result.dropped_prices == [date(2026, 6, 1)]
    assert [(one.targets, one.price) for one in result.successor.coming] == [(["T-2"], "4000.00")]


def test_a_cancelled_subscription_or_the_same_period_is_refused(monthly):
    with pytest.raises(InvalidRequest, match="has that billing period already"):
        monthly.change_period("2026-03-05", term="month")
    monthly.cancel("2026-12-01")
    with pytest.raises(Conflict, match="first withdraw the cancellation"):
        monthly.change_period("2026-03-05")


def test_a_later_change_of_the_predecessor_goes_on_and_its_later_price_is_refused(monthly):
    monthly.change_period("2026-07-01")
    record_event(
        monthly.engine, SubscriptionChanged("A-1", "S-1", date(2026, 4, 1), targets=("T-2",)), monthly.clock
    )

    assert monthly.read(read_subscription, "S-1-2").targets_on(date(2026, 7, 1)) == ("T-2",)
    later = SubscriptionChanged("A-1", "S-1", date(2026, 8, 1), deployment="on-premises")
    record_event(monthly.engine, later, monthly.clock)
    assert monthly.read(read_subscription, "S-1-2").deployment_on(date(2026, 8, 1)) == "on-premises"
    assert monthly.change_period("2026-07-01").successor.subscription == "S-1-2"
    with pytest.raises(Conflict, match="change that one's price"):
        monthly.change_price("2026-08-01", "500.00")


def test_a_customer_whose_successor_never_runs_leaves_and_gets_no_days_back(monthly):
    monthly.change_period("2026-03-05")
    monthly.cancel("2026-03-05", "S-1-2")

    assert monthly.read(read_subscription, "S-1").successor is None
    assert monthly.unsettled() == monthly.open_items() == []


def test_a_rise_that_the_successor_charges_cannot_be_waived_as_a_final_invoice(monthly):
    monthly.change_price("2026-02-01", "900.00")
    monthly.change_period("2026-03-05")
    with pytest.raises(InvalidRequest, match="continues as S-1-2"):
        monthly.waive()


def test_imported_periods_must_be_decided_first(billing):
    billing.start()
    with write_transaction(billing.engine) as connection:
        connection.execute(insert(import_holds).values(subscription="S-1", imported_on=date(2026, 1, 15)))
    with pytest.raises(Conflict, match="invoiced elsewhere"):
        billing.change_period("2026-02-01", term="month")


def test_an_invoice_is_not_voided_as_late_once_the_cancellation_is_withdrawn(monthly):
    with pytest.raises(Conflict, match="so that was not voided"):
        void_invoice(monthly.engine, "2026-000003", "it ends", RULES, monthly.clock, after_end=True)


def test_unused_days_carry_the_vat_and_vat_number_of_their_invoice(billing, tmp_path):
    move_to(billing, "CH")
    billing.start(price="365.00", starts_on="2026-01-01")
    billing.issue("2026-01-01", rules_with_seller(tmp_path))
    unregistered = rules_with_seller(tmp_path, SELLER.replace("CHE-107.787.577 MWST", '""'))
    billing.change_period("2026-12-01", term="month", price="40.00", rules=unregistered)

    (invoice,) = billing.issue("2026-12-01", unregistered)

    assert [(one.amount, one.vat_percent) for one in invoice.lines[:2]] == [(40_00, None), (-31_00, "8.1")]
    assert billing.read(read_document, invoice.number).seller.vat_number.startswith("CHE-107.787.577")


@pytest.mark.parametrize(
    "row",
    [{"subscription": "S-1", "targets": ["T-9"]}, {"subscription": "S-1-2", "ends_on": "2026-03-20"}],
    ids=["predecessor", "successor"],
)
def test_an_import_cannot_change_one_of_the_two_behind_the_others_back(monthly, row):
    monthly.change_period("2026-03-20")
    before = monthly.read(read_subscriptions)
    with write_transaction(monthly.engine) as connection:
        plan = import_rows(
            connection, [ImportRow(**row, on_conflict="sheet")], date(2026, 3, 5), monthly.clock
        )
    assert "on the customer's page" in str(plan.results[0].problems)
    assert monthly.read(read_subscriptions) == before
