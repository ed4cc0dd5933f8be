"""Headers that are recognised by their words, lists of targets, and one row for each customer and product."""

import pytest

from garant.client import SUPPORT
from shared.imports.customers.header_words import guess_by_words
from shared.imports.customers.targets import find_targets
from shared.targets.names import TargetNames
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.customer_imports import (
    BRITISH,
    NAMED,
    SOLD,
    address,
    codes,
    id_of,
    open_vendor,
    read,
    settle_in_britain,
    stored,
)

BOTH = ("--currency", "GBP", "--value", "targets:Both=api,shop")
KNOWN = TargetNames({"api": "API", "dash": "Dashboard", "sr": "Search & Rescue", "pp": "Pick and Pack"})


@pytest.fixture
def vendor(tmp_path):
    with (
        billing_database("sqlite", tmp_path) as engine,
        open_vendor(Billing(engine, SetClock()), "sqlite", tmp_path) as vendor,
    ):
        settle_in_britain(vendor)
        yield vendor


def sell(vendor, *rows, header="Company,Product,MRR"):
    return vendor.apply(f"{header},Billed,Start", *(f"{row},Annually,2025-04-01" for row in rows))


@pytest.mark.parametrize(
    ("field", "value", "headers"),
    [
        ("monthly_price", "5", "MRR (ex VAT);Current MRR;Monthly fee + VAT;Monatspreis (exkl. MwSt.)"),
        ("price", "5", "Price (ex. VAT);Agreed fee (£, net of VAT)"),
        (
            "",
            "5",
            "MRR (inc VAT);MRR (£k);Previous MRR;Setup fee (ex VAT);Bank account no.;Xero account code",
        ),
        ("account", "W01", "Xero account no.;Sage account ref"),
        ("", "yes", "Key account;Invoiced"),
        ("", "12 months", "Current term"),
        ("contact_name", "Asha Test", "Main contact;Primary contact name"),
        ("contacts", "asha@wren.example", "Key contact;Main contact email"),
    ],
)
def test_a_header_is_recognised_only_if_none_of_its_words_changes_its_meaning(field, value, headers):
    assert [one for one in headers.split(";") if guess_by_words(one, [value]) != field] == []


def test_a_worded_header_keeps_its_currency():
    assert read("account;Price (SEK, ex VAT)\nA;5").rows[0].values["currency"] == "SEK"


def test_the_currency_of_its_row_decides_an_amount():
    rows = read("account;price;currency\nA;8.500;EUR\nB;8.500;KWD", country="DE").rows
    assert [row.values.get("price") for row in rows] == ["8500.00", None]


@pytest.mark.parametrize(
    ("cells", "ids"),
    [
        ("API + Dashboard|API & Dashboard|API and Dashboard|api+dash|API, and Dashboard", ["api", "dash"]),
        ("Search & Rescue and Pick and Pack|Search & Rescue, pp", ["sr", "pp"]),
    ],
)
def test_targets_are_joined_as_people_join_them(cells, ids):
    assert [one for one in cells.split("|") if find_targets(one, KNOWN) != (ids, [], [])] == []


@pytest.mark.parametrize("cell", ["API and Dashbord", "Search and Rescue", "n/a", "+"])
def test_a_joined_name_that_is_unknown_refuses_its_row(cell):
    assert [one.code for one in find_targets(cell, KNOWN).problems] == ["unknown_in_list"]


def test_a_british_list_needs_only_both_to_be_mapped(vendor):
    first = vendor.run(BRITISH, "--currency", "GBP")
    assert (first.exit_code, first.stdout) == (1, "W01: started\nW02: started\n")
    assert "line 6: no target 'Both'" in first.stderr
    assert "--value 'targets:Both=" in first.stderr
    assert vendor.run(BRITISH, *BOTH).exit_code == 0
    assert stored("price", "currency", "starts_on", "plan", "targets") == {
        "W01": ("84000.00", "GBP", "2025-02-01", None, ["api", "shop"]),
        "W02": ("1350.00", "GBP", "2025-03-17", None, ["api", "shop"]),
        "W03": ("300.00", "GBP", "2025-06-05", None, ["api", "shop"]),
    }
    assert address("W01", "name", "email") == ("Wrenfield Mutual plc", "accounts@wren.example")
    contacts = {one["addresses"][0]: one["name"] for one in SUPPORT.get("/contacts", account="W01")}
    assert (len(contacts), contacts["asha@wren.example"]) == (2, "Asha Test")
    again = vendor.run(BRITISH.replace("450", "460"), *BOTH, "--column", "MRR (ex VAT)=monthly_price")
    assert again.stdout == "W01: unchanged\nW02: changed price\nW03: unchanged\n"


def test_guessed_ids_do_not_double_a_customer_who_was_imported_by_name(vendor):
    vendor.apply(NAMED, "Kestrel Freight,£300,month,2025-06-05")
    assert vendor.run(BRITISH, *BOTH, "--targets-from-start", "--column", "Products=targets").exit_code == 0
    assert set(stored()) == {"W01", "W02", id_of("Kestrel Freight")}


def test_a_sheet_never_takes_a_customers_own_terms_away(vendor):
    sell(vendor, "Acme,10,Custom SLA for acme", header="Company,MRR,plan")
    for sold in ("Gold", ""):
        assert codes(sell(vendor, f"Acme,10,{sold}", header="Company,MRR,plan")) == [["own_plan_kept"]]
    assert stored("plan") == {id_of("Acme"): ("Custom SLA for acme",)}


def test_a_value_in_a_guessed_column_can_be_mapped(vendor):
    vendor.run(f"{NAMED},Products\nAcme,5,month,2025-04-01,Both\nZeta,5,month,2025-04-01,API", *BOTH)
    assert stored("targets") == {id_of("Acme"): (["api", "shop"],), id_of("Zeta"): (["api"],)}


def test_an_unclear_amount_is_asked_about_once(vendor):
    sheet = f"{NAMED}\nA,8.000,year,2025-04-01\nB,9.500,year,2025-04-01"
    assert vendor.run(sheet).stderr.count("--amount-separator thousands") == 1
    vendor.run(sheet, "--amount-separator", "thousands")
    assert stored("price") == {id_of("A"): ("8000.00",), id_of("B"): ("9500.00",)}


def test_a_customers_second_product_leaves_the_others_unchanged(vendor):
    sheet = f"{NAMED},Service,SLA\nAcme,5,month,2025-04-01,API,Gold\nZeta,5,month,2025-04-01,API,Gold"
    vendor.run(sheet)
    outcomes = vendor.run(f"{sheet}\nZeta,7,month,2025-05-01,Shop,Gold").stdout.split()[1::2]
    assert outcomes == ["unchanged", "unchanged", "started"]
    assert sorted(stored("product", "plan").values()) == [("API", "Gold"), ("API", "Gold"), ("Shop", "Gold")]


def test_the_column_of_the_template_names_and_renames_products(vendor):
    for name in ("Shop", "Store"):
        vendor.apply(f"{SOLD},product", "S-1,A,1,year,2025-04-01,API", f"S-2,A,1,year,2025-04-01,{name}")
        assert stored("product") == {"S-1": ("API",), "S-2": (name,)}


@pytest.mark.parametrize("header", ["Company,Product,Price", "account,Products,Price"])
def test_each_product_is_a_subscription_that_is_found_again(vendor, header):
    sell(vendor, "acme,API,10", "acme,Online store,20", "zeta,API,30", header=header)
    rows = ("zeta,Training,5", "acme,Online store,25", "zeta,API,30", "acme,API,10")
    outcomes = [row.outcome for row in sell(vendor, *rows, header=header).rows]
    assert outcomes == ["started", "changed", "unchanged", "unchanged"]
    assert sell(vendor, "acme,API,10", header=header).counts == {"unchanged": 1}
    acme, zeta = ("acme", "zeta") if "account" in header else (id_of("acme"), id_of("zeta"))
    assert stored("account", "product", "price", "targets") == {
        f"{acme}-api": (acme, "API", "10.00", ["api"]),
        f"{acme}-online-store": (acme, "Online store", "25.00", ["shop"]),
        f"{zeta}-api": (zeta, "API", "30.00", ["api"]),
        f"{zeta}-training": (zeta, "Training", "5.00", []),
    }


def test_a_subscription_without_a_product_goes_to_the_row_that_continues_it(vendor):
    sell(vendor, "acme,db-1,10", "beta,api,20", "zeta,api shop,30", header="account,targets,Price")
    rows = [f"{name},{sold}" for name in ("acme", "beta", "zeta") for sold in ("Shop,20", "API,10")]
    assert codes(sell(vendor, *rows, header="account,Product,Price"))[4:] == [["which_product"]] * 2
    named = {id: product for id, (product,) in stored("product").items()}
    assert named == {"acme": "API", "acme-shop": "Shop", "beta": "API", "beta-shop": "Shop", "zeta": None}


def test_a_renamed_or_repeated_product_starts_no_second_subscription(vendor):
    assert sell(vendor, "Acme,C,10", "Acme,C++,20").counts == {"started": 2}
    assert codes(sell(vendor, "Acme,ANSI C,11", "Acme,C++,20")) == [["which_product"], []]
    assert codes(sell(vendor, "Acme,C,10", "Acme,c,10")) == [["product_twice"]] * 2
    assert codes(vendor.apply(f"{NAMED},Product", "Acme,30,month,2026-02-01,Rust")) == [["product_added"]]


def test_a_full_stop_hides_neither_a_target_nor_the_base_terms(vendor):
    sell(vendor, "Acme,API.,10,Standard.", "Acme,Shop,20,Gold", header="Company,Product,MRR,SLA")
    assert list(stored("targets", "plan").values()) == [(["api"], None), (["shop"], "Gold")]
