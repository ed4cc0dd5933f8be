"""Forms, steps and warnings leave out what a vendor does not use, and lose nothing by that."""

import re

import pytest

from garant.client import SUPPORT
from garant.client.support.backups import REPORT_BACKUP, RestoreReview
from shared.database import wall_clock
from tests.cli.kit.commands import garant, garant_json, run
from tests.services.billing.kit.basics import Billing, credit
from tests.services.console.kit.forms import Form, console

__all__ = ["console"]

NEW = "/customers/subscriptions/new"
ANSWERS = "--currency EUR --confirm no-targets"
START = "subscription start S-1 --account A-1 --price 100 --starts-on 2026-01-01 --target shop"
START += " --allow-unknown-targets"
REGION = {"company": "Acme", "country": "GB", "currency": "GBP", "zone": "Europe/London", "language": "en"}


@pytest.mark.parametrize(
    ("console", "typed", "is_asked", "invoiced_here"),
    [
        ({}, {"issuer": "other"}, True, False),
        ({}, {}, True, True),
        ({"is_issuer_fixed": True}, {"issuer": "other"}, False, True),
    ],
    indirect=["console"],
)
def test_the_first_form_asks_who_invoices_unless_a_setting_says(console, typed, is_asked, invoiced_here):
    page = console.get("/today")
    assert ('name="issuer"' in page.text) == is_asked
    assert console.post("/today/region", data=Form(page).values | REGION | typed).status_code == 303
    assert garant_json("seller show")["invoiced_here"] == invoiced_here
    assert ("Enter your name and address" in console.get("/today").text) != invoiced_here


@pytest.mark.parametrize("console", [{}], indirect=True)
def test_with_customers_only_the_seller_page_switches_and_old_invoices_stay(console):
    garant(START, "--currency", "CHF")
    values = Form(console.get("/today")).values | {"issuer": "other"}
    console.post("/today/region", data=values | REGION)
    assert garant_json("seller show")["invoiced_here"]
    invoice = "/invoices/" + Billing(console.billing, wall_clock).issue("2026-01-01")[0].number
    assert console.post("/system/seller/issuer", data=values).status_code == 303
    for path in ("/invoices", "/customers/A-1"):
        assert f'href="{invoice}"' in console.get(path).text


def test_only_credits_to_deduct_and_outgoing_mail_are_shown(console, tmp_path):
    (file := tmp_path / "terms.json").write_text(garant("terms template --effective-on 2026-01-01"))
    garant(f"terms publish {file}")
    assert "No credits to deduct" in console.get("/invoices").text
    for path in ("/today", "/system/mailbox"):
        page = console.get(path).text
        assert "outgoing mail" in page.lower()
        assert not re.search("IMAP|your mailbox|New ticket", page)


def test_the_address_can_ask_for_the_deployment_field(console):
    assert not Form(console.get(NEW)).shown & {"deployment", "language"}
    form = Form(console.get(f"{NEW}?deployment=on-premises"))
    assert "deployment" in Form(form.send(console, deployment="cloud")).shown
    again = Form(form.send(console))
    assert again.send(console, account="A-1", subscription="S-1", price="5").status_code == 303
    [started] = garant_json("subscription list")
    assert (started["deployment"], started["language"]) == ("on-premises", "en")
    assert "deployment" in Form(console.get(NEW)).shown


@pytest.mark.parametrize(
    ("options", "shown"),
    [
        ("", set()),
        ("--language en", set()),
        ("--language fr --email a@b.example --vat-number DE136695976", {"language", "email", "vat_number"}),
    ],
)
def test_saving_an_address_keeps_what_is_stored(console, options, shown):
    garant(f"customer put A-1 --name Spree --country DE {options}")
    before, form = garant_json("customer show A-1"), Form(console.get("/customers/A-1/address"))
    assert form.shown & {"language", "email", "vat_number"} == shown
    assert form.send(console).status_code == 303
    assert garant_json("customer show A-1") == before


@pytest.mark.parametrize(
    "more", [{}, {"iban_CHF": "CH9300762011623852957", "invoice_prefix": "R-", "rate_0": "5"}]
)
def test_a_seller_who_invoices_elsewhere_saves_at_once_and_keeps_what_is_stored(console, more):
    form = Form(console.get("/system/seller"))
    assert not re.search("iban|vat|tax|rate|payment|prefix", " ".join(form.shown))
    form.send(console, name="Acme", country="CH", postal_code="3000", town="Bern", payment_days="9", **more)
    before = garant_json("seller show")["seller"]
    Form(console.get("/system/seller")).send(console, name="Apex")
    assert garant_json("seller show")["seller"] == before | {"name": "Apex"}


def test_nobody_is_warned_of_addresses_or_earlier_releases(console, tmp_path):
    (sheet := tmp_path / "customers.csv").write_text("name,price,term,starts_on\nSpree,9,quarter,2026-01-01")
    said = run(f"subscription import {sheet} {ANSWERS}").output + run(START, "--term", "quarter").output
    assert len(garant_json("subscription list")) == 2
    assert not re.search("complete address|upgrading", said + console.get(NEW).text)


def test_no_invoice_goes_out_before_the_seller_was_asked_about_vat(console):
    address, iban = "--name Acme --postal-code N1 --town London", "--iban GB82WEST12345698765432"
    assert "--vat-number" in run(f"seller set {address} {iban}").output.partition("Also give")[2]
    garant(f"seller set {address}")
    garant("seller issuer garant")
    assert "Invoices will wait" in run("seller set --name Apex").output
    page = Form(console.get("/system/seller")).send(console, payment_instructions="By cheque")
    assert "have no VAT" in page.text
    assert "have no VAT" not in run(f"seller set {iban} --no-tax --dry-run").output
    assert "have no VAT" in run(f"seller set {iban}").output


@pytest.mark.parametrize(("header", "warnings"), [("Email", 1), ("Contacts", 0)])
def test_an_import_says_once_that_a_billing_email_gets_no_statement(console, tmp_path, header, warnings):
    rows = "".join(f"{name},9,month,2026-01-01,it@{name}.example\n" for name in ("spree", "havel"))
    (sheet := tmp_path / "customers.csv").write_text(f"name,price,term,starts_on,{header}\n{rows}")
    said = run(f"subscription import {sheet} {ANSWERS} --dry-run")
    assert (said.exit_code, said.output.count("statements go only to contacts")) == (0, warnings)


def test_the_credits_to_deduct_go_on_after_the_first_page(console):
    for number in range(52):
        Billing(console.billing, wall_clock).book(credit("1.00", subscription=f"S-{number}"))
    first = console.get("/invoices").text
    second = console.get(re.search(r'"(/invoices/next\?.+?)"', first)[1]).text
    assert re.findall(r'id="transfer-(\d+)"', first + second) == [str(number) for number in range(1, 53)]


@pytest.mark.parametrize(
    ("console", "words"), [({"credits_only": True}, []), ({}, ["Your bank details"])], indirect=["console"]
)
def test_the_checklist_after_a_restore_names_only_what_is_used(console, monkeypatch, words):
    review = RestoreReview(since=None, is_portal_paused=False, tickets=[], signed_in=[])
    monkeypatch.setattr("services.support.installation.backups.api.read_review", lambda *_: review)
    checklist = console.get("/today/restore").text.partition("<main")[2].partition("</main>")[0]
    assert "Erasures" in checklist
    assert re.findall("IBAN|Your bank details|ticket", checklist) == words


def test_the_system_page_names_the_interval_of_backups_only_while_they_are_slow(console, monkeypatch):
    monkeypatch.setenv("GARANT_SLA_URL", SUPPORT.url)  # the page asks every service
    for body, is_slow in (({"every_hours": 3}, True), (None, True), ({"every_hours": 1}, False)):
        SUPPORT.call(REPORT_BACKUP, body=body)
        assert ("only every 3 hours" in console.get("/system").text) == is_slow
