"""Whatever an import could only guess about money stops it until a person answers."""

import json
import re
import shlex

import pytest

from garant.client import BILLING
from garant.client.support.profile import Brand
from services.billing.tables import BRANDS
from shared.imports.customers.customer_names import generate_id
from tests.cli.kit.commands import garant
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.customer_imports import SOLD, codes, id_of, open_vendor, read, stored

HEADER = "Company,Price,Currency,Billing period,Start date,Targets"
PLAIN = "Zeta AG,70,CHF,month,2025-09-01,shop"


@pytest.fixture
def vendor(tmp_path):
    with (
        billing_database("sqlite", tmp_path) as engine,
        open_vendor(Billing(engine, SetClock()), "sqlite", tmp_path) as vendor,
    ):
        yield vendor


def answer(vendor, sheet, options):
    """Checks that the sheet stops with one question that names `options`, and imports it with them."""
    before = stored("price", "targets")
    stopped = vendor.run_unanswered(sheet)
    (question,) = re.findall("^question: .*", stopped.stderr, re.MULTILINE)
    assert options in question
    assert (stopped.exit_code, stopped.stdout, stored("price", "targets")) == (1, "", before)
    answered = vendor.run_unanswered(sheet, *shlex.split(options))
    assert answered.exit_code == 0, answered.stderr
    assert "question" not in answered.stderr


@pytest.mark.parametrize(
    ("header", "row", "options", "expected"),
    [
        (f"{HEADER},Users", "100,CHF,month,2025-04-01,shop,10", "--column 'Users='", "100.00 CHF month"),
        (f"{HEADER},Seats", "100,CHF,month,2025-04-01,shop,10", "--price-per seat", "1000.00 CHF month"),
        (HEADER, "100,,month,2025-04-01,shop", "--currency EUR", "100.00 EUR month"),
        (HEADER, "1234567,JPY,year,2025-04-01,shop", "--confirm quota", "1234567.00 JPY year"),
        (HEADER, "100,CHF,month,2025-04-01,", "--confirm no-targets", "100.00 CHF month"),
        (
            HEADER.replace("Billing period", "Term"),
            "100,CHF,12 months,2025-04-01,shop",
            "--value 'term:12 months=month'",
            "100.00 CHF month",
        ),
    ],
)
def test_a_guess_stops_every_row_until_its_question_is_answered(vendor, header, row, options, expected):
    BRANDS.save(vendor.billing.engine, Brand(currency="CHF"))  # the vendor's own currency is no answer
    plain = PLAIN + ",1" * (header.count(",") - HEADER.count(","))
    answer(vendor, f"{header}\n{plain}\nAcme,{row}", options)
    found = stored("price", "currency", "term")
    assert (len(found), " ".join(found[id_of("Acme")])) == (2, expected)


def test_all_questions_are_asked_at_once_and_each_only_once(vendor):
    rows = "".join(f"\nS-{n},A-{n},100,month,2025-04-01,{n}0 %" for n in range(1, 4))
    printed = json.loads(vendor.run_unanswered(f"{SOLD},Discount{rows}", "--json").stdout)
    asked = [one["code"] for one in printed["questions"]]
    assert (printed["applied"], asked) == (False, ["unread_figures", "which_currency", "which_targets"])


def test_the_api_refuses_what_it_would_have_to_guess(vendor):
    row = {"subscription": "S-1", "account": "A", "price": "9000", "term": "year", "starts_on": "2025-04-01"}

    def problems(**more):
        (result,) = BILLING.post("/imports", {"rows": [row | more]})["rows"]
        return [one["code"] for one in result["problems"]]

    assert problems() == ["which_currency", "which_targets"]
    assert problems(currency="JPY", targets=["shop"]) == ["quota_currency"]
    assert stored() == {}
    assert problems(default_currency="JPY", confirmed=["quota", "no-targets"]) == []


@pytest.mark.parametrize(
    ("header", "cells", "is_asked"),
    [
        ("Nutzer", "10|25|unlimited", True),
        ("Size", "10 seats|3 Benutzer", True),
        ("Setup", "1’200.–|300.50", True),
        ("Extras", "$99/mo|CHF 20", True),
        ("Rabatt", "10%|", True),
        ("ARR (old)", "12000", True),
        ("#", "1|2", False),
        ("Nr.", "1|2", False),
        ("Phone", "044 123 45 67|+41441234567|3125550199", False),
        ("Last call", "1/15/2026|3.2.26", False),
        ("Notes", "pays by card|since 2019|50", False),
        ("Empty", "|", False),
    ],
)
def test_only_an_unread_column_of_figures_is_a_question(header, cells, is_asked):
    rows = "".join(f"\nA-{n};5;{cell}" for n, cell in enumerate(cells.split("|")))
    assert [one.is_question for one in read(f"account;price;{header}{rows}").warnings] == [is_asked]


@pytest.mark.parametrize(
    ("ids", "cells"), [("subscription,account", "S,A"), ("account", "A"), ("Company", "A")]
)
def test_a_guessed_column_sets_a_first_price_and_changes_it_once_it_is_confirmed(vendor, ids, cells):
    sheet = f"{ids},MRR,Billing,Since,Targets\n{cells},$100,annual,2025-04-01,shop"
    for _ in range(2):
        assert vendor.run_unanswered(sheet).exit_code == 0
    assert list(stored("price").values()) == [("1200.00",)]
    answer(vendor, sheet.replace("$100", "$150"), "--column 'MRR=monthly_price'")
    assert list(stored("price").values()) == [("1800.00",)]


def test_a_guessed_column_replaces_targets_only_once_it_is_confirmed(vendor):
    vendor.run_unanswered(f"{HEADER}\n{PLAIN}")
    answer(vendor, "Company,Products\nZeta AG,API", "--column 'Products=targets'")
    assert list(stored("targets").values()) == [(["api"],)]


@pytest.mark.parametrize("header", [HEADER, HEADER.replace("Company", "Customer")])
@pytest.mark.parametrize("name", ["Nordwind SA", "Mùller AG"])
def test_a_renamed_company_stays_one_customer(vendor, header, name):
    sheet = f"{header}\n{PLAIN}\nMüller AG,100,CHF,month,2025-04-01,shop"
    vendor.run_unanswered(sheet)
    renamed = sheet.replace("Müller AG,100", f"{name},120")
    stopped = vendor.run_unanswered(renamed)
    assert f"Müller AG ({id_of('Müller AG')})" in stopped.stderr
    assert vendor.run_unanswered(renamed, "--renamed", f"{name}=nobody").exit_code == 1
    assert vendor.run_unanswered(renamed, "--renamed", f"{name}={id_of('Müller AG')}").exit_code == 0
    assert stored("price") == {id_of("Zeta AG"): ("70.00",), id_of("Müller AG"): ("120.00",)}
    assert vendor.run_unanswered(renamed).stdout.count("unchanged") == 2


def test_a_new_customer_is_asked_about_only_beside_a_missing_one_that_it_resembles(vendor):
    vendor.run_unanswered(f"{HEADER}\n{PLAIN}")
    twin = PLAIN.replace("Zeta", "Beta")
    assert codes(vendor.preview(HEADER, PLAIN, twin)) == [[], []]
    assert codes(vendor.preview(HEADER, twin.replace("09-01", "10-01"))) == [[]]
    answer(vendor, f"{HEADER}\n{twin}", "--confirm new-customers")
    assert len(stored()) == 2


def test_a_customer_whom_staff_renamed_is_found_by_the_old_name(vendor):
    vendor.run_unanswered(f"{HEADER}\n{PLAIN}")
    BILLING.put(f"/customers/{id_of('Zeta AG')}", {"name": "Omega AG"})
    (row,) = vendor.preview(HEADER, PLAIN).rows
    assert (row.subscription, row.is_new, row.problems) == (id_of("Zeta AG"), False, [])


@pytest.mark.parametrize("name", ["Zeta AG", "Omega Group"])
def test_a_sheet_without_ids_finds_the_customers_of_an_earlier_release(vendor, name):
    vendor.apply(f"{SOLD},name,targets", "zeta-ag,zeta-ag,70,month,2025-09-01,Zeta AG,shop")
    BILLING.put("/customers/zeta-ag", {"name": name})
    assert vendor.run_unanswered(f"{HEADER}\n{PLAIN}").stdout == "zeta-ag: unchanged\n"


def test_a_sheet_that_gains_customer_ids_doubles_nobody(vendor):
    vendor.run_unanswered(f"{HEADER}\n{PLAIN}")
    sheet = f"Customer ID,{HEADER}", f"K-7,{PLAIN}"
    assert vendor.apply(*sheet).counts == {"unchanged": 1}
    BILLING.put(f"/customers/{id_of('Zeta AG')}", {"name": "Omega AG"})
    assert vendor.apply(*sheet).counts == {"unchanged": 1}
    answer(vendor, "\n".join(sheet).replace("Zeta", "Beta"), "--confirm new-customers")
    assert set(stored()) == {id_of("Zeta AG"), "K-7"}


def test_a_sheet_that_gains_subscription_ids_doubles_nothing_unasked(vendor):
    vendor.run_unanswered(f"{HEADER}\n{PLAIN}")
    sheet = f"Contract no,{HEADER}\nV-1,{PLAIN}"
    assert vendor.run_unanswered(sheet, "--column", "Contract no=").stdout.endswith(": unchanged\n")
    answer(vendor, sheet, "--confirm new-subscriptions")


@pytest.mark.parametrize("price", ["Price", "Monthly price"])
def test_a_price_per_seat_needs_its_number_of_seats(price):
    (row,) = read(f"account,{price},Seats\nA,70,", price_per="seat").rows
    assert [(one.code, one.column) for one in row.problems] == [("empty_cell", "quantity")]


def test_a_renamed_product_is_found_by_its_old_name(vendor):
    sheet = f"{HEADER},Product", f"{PLAIN},Basic"
    (row,) = vendor.apply(*sheet).rows
    garant("subscription product", row.subscription, "Starter")
    assert vendor.apply(*sheet).counts == {"unchanged": 1}


def test_a_new_price_does_not_go_to_a_subscription_that_has_a_successor(vendor):
    vendor.apply(HEADER, PLAIN)
    garant("subscription cancel", id := id_of("Zeta AG"), "2026-01-01")
    garant(f"subscription start next --account {id} --price 800 --starts-on 2026-01-01 --target shop")
    assert vendor.apply(HEADER, PLAIN).counts == {"unchanged": 1}
    assert codes(vendor.apply(HEADER, PLAIN.replace("70", "90")))[0][0] == "price_of_ended"
    assert stored("price") == {id: ("70.00",), "next": ("800.00",)}


def test_a_sheet_may_go_on_naming_a_target_that_staff_have_replaced(vendor):
    sheet = f"{HEADER}\n{PLAIN.replace('shop', 'legacy')}"
    vendor.run_unanswered(sheet, "--allow-unknown-targets")
    garant("subscription change", id_of("Zeta AG"), "2026-01-15", "--target", "api")
    assert vendor.run_unanswered(sheet.replace("70", "90").replace("legacy", "Old server")).exit_code == 0
    assert list(stored("price", "targets").values()) == [("90.00", ["api"])]


def test_a_move_to_the_cloud_needs_a_target(vendor):
    sheet = f"{SOLD},deployment\nS-1,A,€5,month,2025-04-01,"
    vendor.run_unanswered(f"{sheet}on-prem")
    answer(vendor, f"{sheet}cloud", "--confirm no-targets")


def test_one_rows_answer_for_the_sheet_changes_the_accounts_details(vendor):
    rows = (f"S-{n},A,€5,month,2025-04-01,shop,Acme,old@acme.example" for n in (1, 2))
    sheet = "\n".join((f"{SOLD},targets,name,email", *rows))
    vendor.run_unanswered(sheet)
    BILLING.put("/customers/A", {"name": "Acme", "email": "staff@acme.example"})
    vendor.run(sheet.replace("old@", "new@"), "--on-conflict", "S-1=sheet", "--on-conflict", "garant")
    assert BILLING.get("/customers/A")["email"] == "new@acme.example"


def test_no_event_contains_the_name_of_a_new_customer(vendor):
    report = vendor.preview(f"{HEADER},Product", "Hans Hürlimann,70,CHF,month,2025-09-01,shop,API")
    assert report.events
    assert not re.search("hans|rlimann", str(report.events), re.IGNORECASE)
    assert generate_id("Hans Hürlimann", "another installation's key") != report.rows[0].account


def test_a_mistyped_target_refuses_its_row_unless_it_is_to_be_added_later(vendor):
    sheet = f"{HEADER}\n{PLAIN}\nAcme,5,CHF,month,2025-04-01,shpo\nBeta,5,CHF,month,2025-04-01,legacy"
    refused = vendor.run_unanswered(sheet)
    assert "did you mean 'shop'? If you add it later, give --allow-unknown-targets" in refused.stderr
    assert (refused.exit_code, list(stored())) == (1, [id_of("Zeta AG")])
    assert vendor.run_unanswered(sheet, "--allow-unknown-targets").exit_code == 0
    assert stored("targets")[id_of("Acme")] == (["shpo"],)


def test_a_sheet_cannot_take_the_last_target_away_unasked(vendor):
    vendor.run_unanswered(f"{HEADER}\n{PLAIN}")
    answer(vendor, f"{HEADER}\n{PLAIN.removesuffix('shop')}", "--confirm no-targets")
    assert list(stored("targets").values()) == [([],)]


def test_a_subscription_without_a_target_gets_the_only_public_one(vendor, monkeypatch):
    monkeypatch.setattr("tests.services.billing.kit.customer_imports.TARGETS", {"api": "API"})
    sheet = f"{SOLD},deployment\nS-1,A,€5,month,2025-04-01,\nS-2,A,€5,month,2025-04-01,on-prem"
    vendor.run_unanswered(sheet.replace("S-", "T-").replace(",A,", ",B,"), "--confirm", "no-targets")
    for again in (sheet, sheet, sheet.replace("S-", "T-").replace(",A,", ",B,")):
        assert vendor.run_unanswered(again).exit_code == 0
    assert stored("targets") == {"S-1": (["api"],), "S-2": ([],), "T-1": ([],), "T-2": ([],)}


@pytest.mark.parametrize(
    ("start", "options", "first_day"),
    [
        ("2026-01-05", "", "2026-01-05"),
        ("2025-04-01", "--targets-from-start", "2025-04-01"),
        ("2025-04-01", "--targets-from 2026-01-01", "2026-01-01"),
    ],
)
def test_first_targets_apply_from_the_start_unless_a_past_month_needs_an_answer(
    vendor, start, options, first_day
):
    vendor.apply(SOLD, f"S-1,A,5,month,{start}")
    if options:
        answer(vendor, "subscription,targets\nS-1,shop", options)
    assert vendor.run_unanswered("subscription,targets\nS-1,shop").exit_code == 0
    vendor.run("subscription,targets\nS-1,api", "--targets-from-start")  # only first targets reach back
    days = (start, first_day, None)
    targets = [BILLING.get("/subscriptions/S-1", on=day)["targets"] for day in days]
    assert targets == [["shop"] if start == first_day else [], ["shop"], ["api"]]
