"""Sheets as people type them: amounts per month, names for IDs, no targets, and words of their own."""

from functools import partial

import pytest

from garant.client import BILLING
from garant.client.support.profile import Brand
from garant.terms import BUILT_IN
from services.billing.tables import BRANDS
from shared.imports.customers.period_prices import find_period, guess_period_price
from tests.kit.databases import SetClock
from tests.kit.plans import with_plans
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.customer_imports import (
    NAMED,
    SHEETS,
    SOLD,
    address,
    codes,
    id_of,
    open_vendor,
    read,
    stored,
)

WRONG = f"{SOLD}\nS-1,A-1,$2500,year,2025-04-01"
CORRECTED = ("subscription,MRR\nS-1,2500", "--column", "MRR=monthly_price")


@pytest.fixture
def vendor(tmp_path):
    with (
        billing_database("sqlite", tmp_path) as engine,
        open_vendor(Billing(engine, SetClock()), "sqlite", tmp_path) as vendor,
    ):
        yield vendor


def settle(vendor, country, terms=BUILT_IN):
    store_terms(vendor.billing.engine, terms)
    BRANDS.save(vendor.billing.engine, Brand(country=country))


def import_names(vendor, *names):
    return vendor.apply(NAMED, *(f'"{name}",$10,monthly,2025-01-01' for name in names))


def on(day, field):
    return BILLING.get("/subscriptions/S-1", on=day)[field]


@pytest.mark.parametrize(
    ("column", "headers"),
    [
        ("monthly_price", "MRR;MRR (USD);Monthly price;$/mo;Monatsbetrag;Preis/Monat;mtl. Gebühr;pro Monat"),
        ("monthly_price", "Monatlicher Preis netto;Prix mensuel HT;par mois;Canone mensile;Prezzo al mese"),
        (
            "yearly_price",
            "ARR;Annual fee;Annual contract value;Jahresbetrag;pro Jahr;Preis p.a.;Jahrespreis in €",
        ),
        ("yearly_price", "Montant annuel;Prix par an;Importo annuo;Prezzo per anno"),
        ("", "Month;Jahr;Annual revenue;Monthly price (gross);Hours per month;Price;Carrier;Rechnung an"),
    ],
)
def test_a_header_shows_whether_an_amount_is_per_month_or_year(column, headers):
    assert {one: guess_period_price(one) for one in headers.split(";")} == dict.fromkeys(
        headers.split(";"), column
    )


@pytest.mark.slow
def test_an_american_list_is_imported_as_it_is(vendor):
    settle(vendor, "US", with_plans("Gold"))
    run = partial(vendor.run, (SHEETS / "american-list.csv").read_bytes(), "--target", "Online store")
    assert "no plan 'Team'" in run("--all-or-nothing").stderr
    result = run("--value", "plan:team=", "--value", "plan:Corporate=Gold")
    assert result.exit_code == 0
    assert stored("price", "term", "starts_on", "plan", "targets") == {
        id_of("Pecan Street Clinic, PLLC"): ("349.00", "month", "2025-04-01", None, ["shop"]),
        id_of("O'Neil & Sons Inc."): ("14400.00", "year", "2025-02-17", "Gold", ["shop"]),
        id_of("Birch Cargo Ltd"): ("2251.50", "quarter", "2025-09-03", None, ["shop"]),
    }
    assert address(id_of("O'Neil & Sons Inc."), "street", "postal_code", "country") == (
        "7 Water St",
        "02109",
        "US",
    )
    assert address(id_of("Birch Cargo Ltd"), "state", "country") == ("BC", "CA")
    assert "line 4: country: V6C 3E1 shows that it is CA" in result.stderr
    assert run("--column", "Plan=").stdout.count("unchanged") == 3


def test_a_german_list_keeps_its_streets(vendor):
    settle(vendor, "DE")
    result = vendor.run((SHEETS / "german-list.csv").read_bytes())
    assert stored("price", "currency", "starts_on") == {
        id_of("Grötzner & Söhne GmbH"): ("14814.00", "EUR", "2025-03-01"),
        id_of("Elbe Druck KG"): ("89.90", "EUR", "2025-07-01"),
        id_of("Donau Werk GmbH"): ("600.00", "EUR", "2025-10-01"),
    }
    assert address(id_of("Grötzner & Söhne GmbH"), "street", "vat_number") == (
        "Große Straße 4",
        "DE136695976",
    )
    assert address(id_of("Elbe Druck KG"), "postal_code") == ("01067",)
    assert "line 4: postal_code: 1020 is not a postal code in DE" in result.stderr
    assert "line 5 is a total" in result.stderr


@pytest.mark.parametrize(("country", "is_warned"), [("DE", True), ("US", False)])
def test_a_german_vendor_is_warned_of_a_missing_street(vendor, country, is_warned):
    settle(vendor, country)
    report = vendor.preview(f"{NAMED},ZIP,City", "Leezen KG,$10,monthly,2025-01-01,48143,Münster")
    assert ("address_needed" in [one.code for one in report.warnings]) == is_warned


def test_each_row_takes_the_amount_that_is_exact_for_its_billing_period(vendor):
    rows = ("A,833.33,10000,year", "B,100,1203,month", "C,,1000,month", "D,50,,half-year", "E,,,year")
    report = vendor.preview("account,MRR,ARR,term,start", *(f"{row},2026-02-01" for row in rows))
    assert [row.price and row.price.amount for row in report.rows] == [
        "10000.00",
        "100.00",
        "83.33",
        "300.00",
        None,
    ]
    assert codes(report) == [[], [], ["price_rounded"], [], ["empty_cell"]]


def test_a_monthly_amount_that_is_mapped_to_the_price_refuses_other_billing_periods(vendor):
    sheet = "account,Our MRR,term,start\nA,$2500,year,2026-02-01\nB,$99,month,2026-02-01"
    result = vendor.run(sheet, "--column", "Our MRR=price")
    assert (result.exit_code, result.stdout) == (1, "B: started\n")
    assert "would cost 30000.00, not 2500.00; give --column 'Our MRR=monthly_price'" in result.stderr


def test_a_wrong_price_is_corrected_from_the_start_only_on_request(vendor, monkeypatch):
    monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", "127.0.0.1:1")
    vendor.run(WRONG)
    preview = vendor.run(*CORRECTED, "--dry-run")
    assert "USD 2500.00 per month, USD 30000.00 per year" in preview.stdout
    assert "--prices-from-start" in preview.stderr
    result = vendor.run(*CORRECTED, "--prices-from-start")
    assert result.stdout == "S-1: changed price\n"
    assert "the next invoice charges or refunds the difference" in result.stderr
    assert on("2025-04-01", "price") == "30000.00"


def test_a_price_that_has_changed_keeps_its_history(vendor):
    vendor.run(WRONG)
    vendor.billing.change_price("2025-10-01", "2600.00")
    vendor.run(*CORRECTED, "--prices-from-start", "--on-conflict", "sheet")
    assert [on(day, "price") for day in ("2025-04-01", "2025-10-01", None)] == [
        "2500.00",
        "2600.00",
        "30000.00",
    ]


def test_default_targets_go_only_to_cloud_subscriptions_that_have_none(vendor):
    rows = ("A,cloud,", "B,cloud,api", "C,on-prem,")
    sheet = "\n".join(
        ("account,deployment,targets,price,term,start", *(f"{one},$1,year,2025-01-01" for one in rows))
    )
    assert "No monitored target is called 'shpo'" in str(vendor.run(sheet, "--target", "shpo").exception)
    assert "without targets" not in vendor.run(sheet, "--target", "shop").stderr
    vendor.run("account,price\nA,1\nB,1", "--target", "db-1")
    assert stored("targets") == {"A": (["shop"],), "B": (["api"],), "C": ([],)}


def test_names_find_the_same_customers_again(vendor):
    names = ("Acme Inc.", "Total Care LLC", "株式会社さくら", "株式会社もみじ")
    first = [row.account for row in import_names(vendor, *names).rows]
    assert (first[:2], len(set(first))) == ([id_of("Acme Inc."), id_of("Total Care LLC")], 4)
    again = import_names(vendor, "Zeta", *names[:0:-1], " ACME  inc. ")
    assert [row.account for row in again.rows] == [id_of("Zeta"), *first[::-1]]
    assert (again.counts["started"], codes(again)) == (1, [[]] * 5)


def test_companies_with_similar_names_neither_merge_nor_split_silently(vendor):
    assert codes(import_names(vendor, "C++ Labs", "C Labs", "Twin", "twin", "Acme Inc.")) == [
        *[["which_customer"]] * 2,
        *[["account_twice"]] * 2,
        [],
    ]
    rows = ("Acme Inc,1,month,2025-02-01", "Acme LLC,1,month,2025-02-01")
    assert codes(vendor.apply(NAMED, *rows)) == [["renamed_or_new"]] * 2
    rows = ("cpp,C++ Labs,1,month,2025-03-01", ",Other,1,month,2025-03-01")
    assert [row.account for row in vendor.apply(f"Customer ID,{NAMED}", *rows).rows] == [
        "cpp",
        id_of("Other"),
    ]


def test_a_name_finds_a_customer_who_has_another_id(vendor):
    rows = ("S-1,K-1,Acme Inc.", "S-2,globex,", "S-3,K-3,Twin", "S-4,K-4,Twin")
    vendor.apply(
        "subscription,account,name,price,term,start", *(f"{one},$10,month,2025-01-01" for one in rows)
    )
    report = import_names(vendor, "acme inc.", "Globex", "Twin")
    assert [row.subscription for row in report.rows] == ["S-1", "S-2", ""]
    assert codes(report) == [[], ["known_customer"], ["which_customer"]]


def test_one_mistyped_id_does_not_make_a_column_of_names():
    rows = read("customer,price\nA-1,1\nA 2,1\nA-3,1").rows
    assert [row.values.get("account") for row in rows] == ["A-1", None, "A-3"]


def test_values_and_the_order_of_dates_can_be_given():
    text = 'account,Billing period,targets,start\nA,upfront,"Web app, api, Phone",3/1/2026'
    assert [one.code for one in read(text).rows[0].problems] == ["unreadable", "ambiguous"]
    values = {"term": {"Upfront": "year"}, "targets": {"web app": "shop", "Phone": ""}}
    (row,) = read(text, values=values, date_order="month-first").rows
    assert row.values == {"account": "A", "term": "year", "targets": "shop, api", "starts_on": "2026-03-01"}


def test_the_length_of_a_contract_gives_way_to_a_loosely_named_billing_period():
    (row,) = read("Firma;Laufzeit;Zahlweise\nElbe KG;24 Monate;jährlich").rows
    assert (row.values["term"], row.problems) == ("year", ())


def test_seats_that_are_no_number_matter_only_to_a_price_per_seat():
    assert read("account,MRR,Seats\nA,5,unlimited").rows[0].problems == ()
    assert read("account,Monthly price,Seats\nA,5,unlimited").rows[0].problems[0].column == "quantity"


@pytest.mark.parametrize("ids", ["account", "subscription"])
@pytest.mark.parametrize(
    ("headers", "cells", "price_per", "expected"),
    [
        ("Seats,Monthly price,ARR", "10,20,2400,month", "", "price_per"),
        ("Seats,Monthly price,ARR", "10,20,2400,month", "seat", "200.00"),
        ("Seats,Monthly price,ARR", "10,20,2400,year", "seat", "2400.00"),
        ("Seats,Monthly price,ARR", "10,20,2400,month", "subscription", "amounts_disagree"),
        ("Seats,Monthly price,ARR", "100,8.33,10000,year", "seat", "10000.00"),
        ("Seats,Monthly price,ARR", "10,,2400,year", "", "2400.00"),
        ("Seats,Annual price,MRR", "10,240,200,year", "seat", "2400.00"),
        ("MRR,Annual fee", "2500,500,year", "", "amounts_disagree"),
        ("MRR,ARR", "100,0,year", "", "amounts_disagree"),
        ("MRR,ARR", "833,10000,year", "", "10000.00"),
        ("MRR,ARR", "$100,€1200,year", "", "currency_disagrees"),
    ],
)
def test_two_amounts_have_to_agree_after_seats(ids, headers, cells, price_per, expected):
    (row,) = read(f"{ids},{headers},term\nA,{cells}", price_per=price_per).rows
    assert ([one.code for one in row.problems] or [row.values["price"]]) == [expected]


def test_other_periods_are_neither_a_month_nor_a_year():
    headers = "Semi-annual fee;Half-yearly;Halbjahrespreis;vierteljährlich;Fee for 3 months;Price (12 months)"
    headers += ";Bi-monthly fee;Dreimonatspreis;Prix 6 mois;Price for two years"
    assert list(filter(find_period, headers.split(";"))) == []


@pytest.mark.parametrize(
    ("currency", "headers"),
    [
        ("EUR", "EUR/Monat;€ pro Monat;Preis (EUR/Monat);Euro pro Jahr"),
        ("USD", "USD per month;Price ($/mo)"),
        ("CAD", "$ CAD per month"),
        (None, "MTL. PREIS"),
    ],
)
def test_the_header_of_an_amount_per_month_or_year_names_its_currency(currency, headers):
    for header in headers.split(";"):
        (row,) = read(f"account;term;{header}\nA;month;2500").rows
        assert (row.values["price"], row.values.get("currency")) == ("2500.00", currency), header


def test_a_guessed_name_never_replaces_a_stored_one(vendor):
    vendor.apply(f"{SOLD},name", "S-1,Acme,$10,month,2025-04-01,Acme Holdings Inc.")
    rows = (f"{one},$10,month,2025-04-01" for one in ("S-1,Acme", "S-2,Acme", "S-3,Big Co"))
    sheet = "\n".join(("subscription,Customer,price,term,start", *rows))
    assert "keeps the name 'Acme Holdings Inc.'" in vendor.run(sheet).stderr
    assert stored("account") == {"S-1": ("Acme",), "S-2": ("Acme",), "S-3": (id_of("Big Co"),)}
    assert address("Acme", "name") == ("Acme Holdings Inc.",)
    vendor.run(sheet, "--column", "Customer=name")
    assert address("Acme", "name") == ("Acme",)


def test_a_contact_without_an_address_is_not_dropped_in_silence():
    header = "Firma;Ansprechpartner;AP Email;PO #;Betrag netto;Abrechnung;Beginn"
    sheet = read(f"{header}\nWeiß KG;Anja Weiß;ap@weiss.example;PO-1;89,90;monatlich;15.06.2026")
    values = sheet.rows[0].values
    assert (values["price"], values["email"], values["reference"]) == ("89.90", "ap@weiss.example", "PO-1")
    assert [(one.code, one.values["count"]) for one in sheet.warnings] == [("contact_without_email", "1")]
