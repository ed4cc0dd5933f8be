"""Whatever must be settled by hand is listed with its amount, until somebody records that it was done."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from datetime import date

import pytest
from msgspec import structs
from sqlalchemy import insert

from garant.errors import Conflict, InvalidRequest
from garant.events import SubscriptionCancelled
from garant.time import HOUR, parse_instant
from services.billing.customers.seller.issuer_times import note_issuer
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.open_items.store import undo_item_settlement
from services.billing.subscriptions.store import record_event, set_invoice_from
from services.billing.tables import import_holds
from services.billing.transfers.switch_issuer import switch_issuer
from shared.clock import wall_clock
from shared.database import write_transaction
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit, lines, started
from tests.services.billing.kit.service import run_service, wait_for

OTHER_SYSTEM = structs.replace(RULES, credits_only=True)
TWICE = ("S-1/charged-twice/2026-03-01", "charged-twice", "348.39")


def start(billing, id="S-1", invoice_from=None, **fields):
    event = structs.replace(started(id, **fields), targets=())
    record_event(
        billing.engine, event, billing.clock, invoice_from=invoice_from and date.fromisoformat(invoice_from)
    )


def switch(billing, *, invoiced_here):
    billing.clock.now += HOUR
    switch_issuer(billing.engine, RULES, billing.clock, invoiced_here=invoiced_here)
    billing.clock.now += HOUR


@pytest.fixture
def monthly(billing):
    """A subscription for CHF 400 a month, on 5 March 2026, with invoices up to that month."""
    billing.clock.now = parse_instant("2026-03-05T12:00:00.000Z")
    start(billing, price="400.00", term="month", starts_on="2026-01-01")
    billing.issue("2026-03-01")
    return billing


@ON_BOTH
def test_days_that_two_steps_charge_twice_are_listed_until_they_are_refunded(monthly):
    monthly.cancel("2026-03-05")
    assert monthly.open_items() == []
    start(monthly, "S-2", starts_on="2026-03-05")
    assert monthly.open_items() == [TWICE]

    (record,) = monthly.settle_items(TWICE, key="K-1")
    assert monthly.settle_items(TWICE, key="K-1") == [record]
    assert monthly.open_items() == []
    with pytest.raises(Conflict, match="is not open"):
        monthly.settle_items(TWICE, key="K-2")

    undo_item_settlement(monthly.engine, record.number, "ben", monthly.clock)
    assert monthly.open_items() == [TWICE]


def test_a_successor_that_starts_on_the_last_day_of_service_charges_that_day_twice(monthly):
    monthly.cancel("2026-03-06")
    start(monthly, "S-2", starts_on="2026-03-05")
    assert monthly.open_items() == [TWICE]


@pytest.mark.parametrize(("outcome", "left"), [("done", ["-348.39"]), ("waived", [])])
def test_if_the_cause_is_undone_only_money_that_moved_must_come_back(monthly, outcome, left):
    monthly.cancel("2026-03-05")
    start(monthly, "S-2", starts_on="2026-03-05")
    monthly.settle_items(TWICE, outcome=outcome)

    monthly.cancel("2026-03-05", "S-2")
    monthly.cancel(None)

    assert [amount for _, _, amount in monthly.open_items()] == left


def test_an_amount_that_has_changed_is_not_recorded(monthly):
    monthly.cancel("2026-03-05")
    start(monthly, "S-2", starts_on="2026-03-05")
    monthly.void("2026-000003", replace=True)
    monthly.change_price("2026-03-01", "620.00")
    monthly.void("2026-000004", replace=True)
    with pytest.raises(Conflict, match=r"is 540\.00 by now"):
        monthly.settle_items(TWICE)


def test_an_invoice_after_the_end_is_listed_until_it_is_voided_and_then_its_refund(monthly):
    monthly.cancel("2026-03-01")
    (item,) = monthly.open_items()
    assert item == ("S-1/invoice/2026-000003", "invoice-after-end", "400.00")
    with pytest.raises(InvalidRequest, match="void 2026-000003"):
        monthly.settle_items(item)

    monthly.void("2026-000003")
    assert monthly.open_items() == [("S-1/refund/2026-000003", "refund-if-paid", "400.00")]
    monthly.settle_items(*monthly.open_items(), outcome="waived")

    monthly.cancel(None)
    assert monthly.open_items() == []  # Garant invoices March again
    switch(monthly, invoiced_here=False)
    assert monthly.open_items(OTHER_SYSTEM) == [("S-1/not-invoiced/2026-03-01", "not-invoiced", "-400.00")]


def test_a_period_whose_invoice_is_void_is_listed_until_it_is_invoiced_again(monthly):
    monthly.void("2026-000002")
    monthly.change_price("2026-02-15", "428.00")
    assert monthly.open_items()[0] == ("S-1/not-invoiced/2026-02-01", "not-invoiced", "-414.00")
    monthly.void("2026-000002", replace=True)
    assert monthly.open_items() == []


def test_what_exceeds_a_replacement_is_to_be_refunded_if_it_was_paid(monthly):
    monthly.book(credit("20.00"))
    monthly.void("2026-000003", replace=True)
    assert monthly.open_items() == [("S-1/refund/2026-000003", "refund-if-paid", "20.00")]


@ON_BOTH
def test_periods_that_had_begun_without_an_invoice_stay_listed_after_a_switch_and_back(monthly):
    monthly.clock.now = parse_instant("2026-04-01T06:00:00.000Z")
    switch(monthly, invoiced_here=False)
    monthly.clock.now = parse_instant("2026-05-10T06:00:00.000Z")
    start(monthly, "S-2", account="A-2")  # the other system invoices its past
    april = [("S-1/not-invoiced/2026-04-01", "not-invoiced", "-400.00")]
    assert monthly.open_items(OTHER_SYSTEM) == april
    switch(monthly, invoiced_here=True)
    assert monthly.open_items() == april


def test_the_refund_that_a_credit_note_promises_is_listed(monthly):
    monthly.book(credit("20.00", period="2026-02"))
    monthly.cancel("2026-03-04")
    monthly.clock.now += HOUR
    (number,) = issue_credit_notes(monthly.engine, RULES, monthly.clock)
    assert monthly.open_items() == [(f"S-1/refund/{number}", "refund", "20.00")]


def test_a_credit_that_cannot_be_taken_back_is_listed_and_settled_as_a_credit(monthly):
    monthly.book(credit("20.00"))
    monthly.issue("2026-04-01")
    monthly.book(credit("-5.00", total="15.00", revision=2))
    assert monthly.open_items() == [("S-1/uptime/2025-11", "credit", "-5.00")]
    with pytest.raises(InvalidRequest, match="garant credit settle"):
        monthly.settle_items(*monthly.open_items())
    monthly.settle("S-1/uptime/2025-11", "-5.00")
    assert monthly.open_items() == []


@pytest.mark.parametrize(("day", "amount"), [("2026-07-01", "-184.00"), ("2026-01-01", "-365.00")])
def test_a_price_change_in_a_period_that_was_invoiced_elsewhere_is_listed(billing, day, amount):
    start(billing, price="365.00", invoice_from="2027-01-01")
    billing.change_price(day, "730.00")
    assert billing.open_items() == [("S-1/invoiced-elsewhere/2026-01-01", "invoiced-elsewhere", amount)]
    assert lines(billing.issue("2027-01-01")[0]) == [("fee", "730.00")]

    switch(billing, invoiced_here=False)
    billing.change_price("2026-12-01", "1000.00")  # this is the other system's to charge
    assert billing.open_items(OTHER_SYSTEM)[0] == (
        "S-1/invoiced-elsewhere/2026-01-01",
        "invoiced-elsewhere",
        amount,
    )


def test_price_changes_from_before_the_cutover_were_charged_by_the_other_system(billing):
    start(billing, price="365.00")
    billing.change_price("2025-07-01", "730.00")
    billing.clock.now += HOUR
    set_invoice_from(billing.engine, "S-1", date(2027, 1, 1), billing.clock)
    assert billing.open_items() == []


def test_unused_days_that_were_invoiced_elsewhere_are_listed_instead_of_deducted(billing):
    start(billing, price="365.00", invoice_from="2027-01-01")
    result = billing.change_period("2026-07-01", term="month", price="40.00")
    assert (result.unused_amount, result.is_deducted, result.first_invoice.total) == (
        "184.00",
        False,
        "40.00",
    )
    assert billing.open_items() == [("S-1/charged-twice/2026-01-01", "charged-twice", "184.00")]


def test_a_move_that_the_other_system_invoiced_is_not_listed(billing):
    start(billing, invoice_from="2026-02-01")
    billing.cancel("2025-07-01")
    start(billing, "S-2", starts_on="2025-07-01", term="month", invoice_from="2026-02-01")
    assert billing.open_items() == []


@ON_BOTH
@pytest.mark.parametrize("outcome", ["done", "waived"])
@pytest.mark.parametrize(("price", "amount"), [("710.00", "-270.00"), ("90.00", "270.00")])
def test_switching_the_issuer_lists_pending_adjustments_and_they_are_settled_once(
    monthly, outcome, price, amount
):
    monthly.change_price("2026-03-05", price)
    assert monthly.open_items() == []
    switch(monthly, invoiced_here=False)
    (item,) = monthly.open_items(OTHER_SYSTEM)
    assert item == ("S-1/price/2026-03-01", "price-changed", amount)

    monthly.settle_items(item, outcome=outcome)

    assert monthly.open_items(OTHER_SYSTEM) == []
    switch(monthly, invoiced_here=True)
    assert lines(monthly.issue("2026-04-01")[0]) == [("fee", price)]


def test_a_switch_by_a_setting_keeps_what_was_listed(billing):
    for credits_only in (False, True):  # as each start of billing does
        billing.clock.now += HOUR
        with write_transaction(billing.engine) as connection:
            note_issuer(connection, billing.clock(), credits_only=credits_only)
        if not credits_only:
            start(billing, price="365.00", invoice_from="2027-01-01")
            billing.change_price("2026-07-01", "730.00")
    assert [amount for _, _, amount in billing.open_items(OTHER_SYSTEM)] == ["-184.00"]


def test_a_price_change_from_the_other_systems_time_stays_its_task_after_a_switch_back(billing):
    start(billing, price="365.00", invoice_from="2027-01-01")
    switch(billing, invoiced_here=False)
    billing.change_price("2026-07-01", "730.00")
    switch(billing, invoiced_here=True)
    assert billing.open_items() == []
    billing.change_price("2026-12-01", "1095.00")
    assert [amount for _, _, amount in billing.open_items()] == ["-31.00"]


def test_a_switch_invents_no_refund_for_a_period_that_nobody_invoiced(monthly):
    monthly.clock.now = parse_instant("2026-04-01T12:00:00.000Z")
    monthly.change_period("2026-04-01")
    switch(monthly, invoiced_here=False)
    assert monthly.open_items(OTHER_SYSTEM) == [("S-1-2/not-invoiced/2026-04-01", "not-invoiced", "-4000.00")]


def test_repeating_a_cancellation_months_later_changes_no_amount(monthly):
    switch(monthly, invoiced_here=False)
    monthly.clock.now = parse_instant("2026-04-05T12:00:00.000Z")
    monthly.change_period("2026-04-05", rules=OTHER_SYSTEM)
    monthly.clock.now = parse_instant("2026-07-05T12:00:00.000Z")
    record_event(monthly.engine, SubscriptionCancelled("A-1", "S-1", date(2026, 4, 5)), monthly.clock, "K-9")
    assert monthly.open_items(OTHER_SYSTEM) == [("S-1/charged-twice/2026-04-01", "charged-twice", "346.67")]


def test_a_waiver_does_not_hide_the_days_of_another_period(monthly):
    monthly.cancel("2026-03-05")
    start(monthly, "S-2", starts_on="2026-03-05")
    monthly.settle_items(TWICE, outcome="waived")
    monthly.cancel("2026-03-05", "S-2")
    monthly.cancel("2026-09-10")
    monthly.issue("2026-09-01")
    start(monthly, "S-3", starts_on="2026-09-10")
    assert monthly.open_items() == [("S-1/charged-twice/2026-09-01", "charged-twice", "280.00")]


@pytest.mark.slow
async def test_each_start_of_billing_notes_who_issues_the_invoices(topics, tmp_path):
    url, began_at = f"sqlite:///{tmp_path / 'billing.db'}", wall_clock()
    for invoiced_by in ("garant", "api"):
        async with run_service(topics, url, tmp_path, invoiced_by=invoiced_by) as service:
            await wait_for(service.is_ready)
    with closing(sqlite3.connect(tmp_path / "billing.db")) as database:
        rows = database.execute("SELECT credits_only, since >= ? FROM issuer_times", [began_at]).fetchall()
    assert rows == [(False, False), (True, True)]


def test_choosing_another_system_before_any_invoice_leaves_no_period_behind(billing):
    start(billing, term="month")
    switch(billing, invoiced_here=False)
    assert billing.open_items(OTHER_SYSTEM) == []


def test_a_late_replacement_does_not_date_a_switch_that_is_not_on_record(monthly):
    monthly.clock.now = parse_instant("2026-10-05T12:00:00.000Z")
    monthly.void("2026-000003", replace=True, rules=structs.replace(OTHER_SYSTEM, is_issuer_fixed=True))
    assert monthly.open_items(OTHER_SYSTEM) == []


def test_an_imported_customers_later_period_stays_listed_after_a_switch_and_back(monthly):
    start(monthly, "S-2", price="50.00", term="month")
    with write_transaction(monthly.engine) as connection:
        connection.execute(insert(import_holds).values(subscription="S-2", imported_on=date(2026, 2, 15)))
    monthly.clock.now = parse_instant("2026-03-10T12:00:00.000Z")
    for invoiced_here in (False, True):
        switch(monthly, invoiced_here=invoiced_here)
        items = monthly.open_items(RULES if invoiced_here else OTHER_SYSTEM)
        assert items == [("S-2/not-invoiced/2026-03-01", "not-invoiced", "-50.00")]
