"""Sheets of other systems: mapped columns, no subscription IDs, statuses, seats and trials."""

import pytest

from garant.client import BILLING, RequestRefused
from shared.imports.customers.mapping import ColumnsUnclear
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.customer_imports import SHEETS, SOLD, codes, open_vendor, read, stored

EXPORTED = {
    "id": "sub_1",
    "Customer ID": "cus_1",
    "Amount": "49",
    "Interval": "month",
    "Start Date (UTC)": "2026-01-15 23:30",
}
PERIOD = {"Current Period Start (UTC)": "2026-02-01 10:00", "Current Period End (UTC)": "2026-03-01 10:00"}


@pytest.fixture
def vendor(tmp_path):
    with (
        billing_database("sqlite", tmp_path) as engine,
        open_vendor(Billing(engine, SetClock()), "sqlite", tmp_path) as vendor,
    ):
        yield vendor


def export(*rows):
    return "\n".join(map(",".join, [EXPORTED | rows[0], *((EXPORTED | row).values() for row in rows)]))


@pytest.mark.parametrize(
    ("cells", "field", "value"),
    [
        ({}, "starts_on", "2026-01-16"),
        ({"Start (UTC)": "2026-06-01 10:00"}, "starts_on", "2026-01-16"),
        ({"Trial End (UTC)": "2026-01-29 23:30"}, "starts_on", "2026-01-30"),
        ({"Trial Start": "2026-05-01", "Trial End": "2026-06-01"}, "starts_on", "2026-01-16"),
        (PERIOD | {"Status": "trialing"}, "starts_on", "2026-03-01"),
        (PERIOD | {"Cancel At Period End": "TRUE", "Canceled At": "2026-02-10"}, "ends_on", "2026-03-01"),
        (PERIOD | {"Cancel At Period End": "true", "Ended At": "2026-02-20"}, "ends_on", "2026-02-20"),
        (PERIOD | {"Cancel At Period End": "false", "Status": "past_due"}, "ends_on", None),
        ({"Ended At（UTC）": "2026-02-20 23:00"}, "ends_on", "2026-02-21"),
        ({"Interval Count": "6"}, "term", "half-year"),
        (PERIOD | {"Current Period End (UTC)": "2026-05-01 10:00"}, "term", "quarter"),
        *(({"Interval": one}, "term", "quarter") for one in ("vierteljährlich", "trimestriel")),
        *(({"Interval": one}, "term", "half-year") for one in ("semiannual", "semestrale")),
        ({"Plan": "price_1"}, "plan", None),
        ({"Plan": "Gold"}, "plan", "Gold"),
        ({"State": "TX"}, "state", "TX"),
        ({"State": "active"}, "state", None),
    ],
)
def test_an_exported_row_is_read(cells, field, value):
    (row,) = read(export(cells)).rows
    assert (row.values.get(field), row.problems) == (value, ())


@pytest.mark.parametrize(
    ("cells", "code"),
    [
        ({"Status": "canceled", "End": ""}, "end_unknown"),
        ({"Status": "active", "Canceled At": "2026-02-10"}, "end_unknown"),
        ({"Status": "frozen"}, "unreadable"),
        ({"Quantity": "25"}, "price_per"),
        ({"Quantity": "1.000"}, "unreadable"),
        ({"Interval Count": "2"}, "other_period"),
        (PERIOD | {"Current Period End (UTC)": "2026-04-20 10:00"}, "longer_period"),
    ],
)
def test_an_unclear_row_is_refused(cells, code):
    assert [one.code for one in read(export(cells)).rows[0].problems] == [code]


@pytest.mark.parametrize(
    ("typed", "day"),
    [("2026-02-01 00:01", "2026-01-31"), ("2026-02-01 00:00", "2026-02-01"), ("2026-02-01", "2026-02-01")],
)
def test_only_a_time_moves_to_another_date(typed, day):
    assert read(export({"Start Date (UTC)": typed}), "America/Chicago").rows[0].values["starts_on"] == day


@pytest.mark.parametrize(("price_per", "total"), [("seat", "196.00"), ("subscription", "98.00")])
def test_the_items_of_a_subscription_are_added_up(price_per, total):
    text = export({"Plan": "price_1", "Quantity": "3"}, {"Plan": "price_2", "Quantity": "1"})
    first, second = read(text, price_per=price_per).rows
    assert (first.values["price"], first.problems, second.repeats) == (total, (), 2)


def test_an_unknown_status_can_be_mapped():
    (row,) = read("account,Status,End\nA,Left,2026-08-31", values={"status": {"Left": "cancelled"}}).rows
    assert (row.details["status"], row.problems) == ("cancelled", ())


def test_a_trial_cannot_show_whether_a_month_is_a_quarter():
    (row,) = read(export(PERIOD | {"Plan": "price_1", "Status": "trialing"})).rows
    assert (row.values["term"], [one.code for one in row.warnings]) == ("month", ["period_unchecked"])


@pytest.mark.parametrize(
    ("headers", "cells"),
    [
        ("price,Start (UTC),Seats,Status,Customer Email", "49,2026-02-01 00:00,25,VIP,a@b.example"),
        ("term,start,Status,Period end,Trial end,Interval count", "month,2026-01-01,trialing,2026-01-15,,3"),
        ("MRR (ex VAT),Billed,Customer since,SLA,Main contact", "£100,annually,2025-04-01,Gold,e@b.example"),
        ("price,Seats,State", "49,#REF!,#N/A"),
    ],
)
def test_a_sheet_is_read_in_one_way_whichever_ids_it_has(headers, cells):
    def reading(ids):
        sheet = read(f"{ids},{headers}\nX-1,{cells}", "America/Chicago")
        (row,) = sheet.rows
        values = {name: one for name, one in row.values.items() if one != "X-1"}
        return values, row.problems, row.warnings, sheet.warnings

    assert reading("subscription") == reading("account") == reading("Company")
    assert any(reading("subscription"))


@pytest.mark.parametrize(
    ("text", "columns"),
    [
        ("Our list\nWho;MRR (EUR);What\nA-1;5;Server", {"Who": "account", "MRR (EUR)": "price"}),
        ("account,price,price\nA-1,6,€5", {"price": ""}),
        ("account;price;price;\nA-1;6;7;€5", {"column 4": "price"}),
        ("account,price,subscripton\nA-1,€5,x", {"subscripton": ""}),
    ],
)
def test_a_refused_file_is_read_once_it_is_mapped(text, columns):
    with pytest.raises(ColumnsUnclear):
        read(text)
    (row,) = read(text, columns=columns).rows
    assert row.values == {"account": "A-1", "price": "5.00", "currency": "EUR"}


def test_stripes_export_is_imported_as_it_is(vendor):
    data = (SHEETS / "stripe-export.csv").read_bytes()
    assert "question: is 49.00 the price of one seat, or of all 25?" in vendor.run(data).stderr
    again = vendor.run(data, "--price-per", "seat")
    assert again.stdout == "sub_live1: started\nsub_seats: started\nsub_ended: started, ends on 2026-04-20\n"
    assert "no discounts" in again.stderr
    assert stored("price", "starts_on", "ends_on") == {
        "sub_live1": ("49.00", "2026-01-15", None),
        "sub_seats": ("1225.00", "2026-02-03", None),
        "sub_ended": ("49.00", "2026-01-20", "2026-04-20"),
    }
    assert BILLING.get("/customers/cus_A")["email"] == "a@one.test"


def test_a_trial_that_is_extended_and_then_cancelled_never_runs(vendor):
    trial = {"Currency": "chf", "Status": "trialing", "Trial End": "2026-02-01", "Ended At": ""}
    ended = trial | {"Status": "canceled", "Trial End": "2026-03-01", "Ended At": "2026-01-20"}
    unpaid = trial | {"id": "sub_2", "Status": "incomplete_expired"}
    assert vendor.run(export(trial, unpaid, ended | {"id": "sub_3"})).exit_code == 0
    assert "runs on here" in vendor.run(export(trial | {"Status": "paused"})).stderr
    assert vendor.run(export(ended)).exit_code == 0
    assert "new ID" in vendor.run(export(trial | {"Trial End": "2026-09-01", "End": ""})).stderr
    assert stored("starts_on", "ends_on") == {"sub_1": ("2026-02-01", "2026-02-01")}


def test_a_sheet_without_ids_has_one_subscription_for_each_account(vendor):
    vendor.apply(f"{SOLD},currency", "S-7,K-1002,250,month,2025-02-02,CHF")
    data = (SHEETS / "no-subscription-ids.csv").read_bytes()
    assert vendor.run(data, "--currency", "EUR").exit_code == 0
    assert stored("price", "currency") == {"K-1001": ("588.00", "EUR"), "S-7": ("290.00", "CHF")}
    assert vendor.run(data).stdout == "K-1001: unchanged\nS-7: unchanged\n"
    assert codes(vendor.apply("account,price", "K-1001,1", "K-1001,1")) == [["account_twice"]] * 2
    vendor.apply(f"{SOLD},currency", "S-8,K-1002,10,month,2025-06-01,CHF")
    assert vendor.run(data).stdout == "K-1001: unchanged\nS-7: unchanged\n"
    assert codes(vendor.apply("account,price", "K-1002,1", "S-8,1")) == [["which_subscription"]] * 2


def test_the_command_names_the_remembered_mapping_and_options_overrule_it(vendor):
    with pytest.raises(RequestRefused, match="these fields"):
        BILLING.put("/column-mappings", {"headers": ["MRR"], "columns": {"MRR": "cost"}})
    BILLING.put("/column-mappings", {"headers": [*SOLD.split(","), "MRR"], "columns": {"MRR": "price"}})
    text = f"{SOLD},MRR,Net\nS-1,A-1,CHF 1,month,2026-02-01,CHF 2,CHF 3"
    for options, price in (
        ("--column Net=", "2.00"),
        ("--no-remembered --column MRR= --column Net=", "1.00"),
        ("--column net=price --column MRR=", "3.00"),
    ):
        assert ("--column MRR=price" in vendor.run(text, *options.split()).stderr) == (price == "2.00")
        assert stored("price") == {"S-1": (price,)}
    assert "no column 'ARR'" in vendor.run(text, "--column", "ARR=price").stderr
