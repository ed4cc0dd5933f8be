"""Customers → Import, and the invoices that wait after it, over billing's and support's real APIs."""

import re

import pytest
from playwright.sync_api import expect

from garant.choices import LANGUAGES
from garant.client import BILLING, SUPPORT
from services.console.rendering import read_locale
from services.console.screens.customers.import_report import explain_finding
from shared.imports.customers.findings import MESSAGES, Finding
from shared.user_input.sheets.tables import MAX_TABLE_BYTES
from tests.kit.plans import with_plans
from tests.kit.stored_terms import store_terms
from tests.repository.kit.translations import fields
from tests.services.billing.kit.customer_imports import (
    BRITISH,
    SOLD,
    TARGETS,
    id_of,
    settle_in_britain,
)
from tests.services.billing.kit.customer_imports import stored as stored_fields
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.customer_import import (
    PAGE,
    SHEET,
    bruno,
    check_look,
    read_seen,
    send,
    subscriptions,
    vendor,
)
from tests.services.console.kit.running import find_accessibility_problems, pick
from tests.services.console.kit.some_services import open_page

__all__ = ["bruno", "vendor"]


def test_a_file_is_previewed_imported_and_its_waiting_invoices_decided(
    vendor, browser, start_console, tmp_path
):
    page, file = open_page(browser, start_console(), "/customers"), tmp_path / "customers.csv"
    page.set_viewport_size({"width": 360, "height": 740})
    page.get_by_role("link", name="Import").click()
    field = page.get_by_label("Spreadsheet")
    file.write_bytes(b"x" * (MAX_TABLE_BYTES + 1))
    field.set_input_files(file)
    expect(page.get_by_role("alert")).to_contain_text("larger than 10 MB")
    file.write_bytes(b"%PDF" + b"x" * 3_000_000)  # more than other forms may send
    field.set_input_files(file)
    expect(page.get_by_role("alert")).to_contain_text("is a PDF")

    file.write_bytes(SHEET.encode("cp1252"))
    field.set_input_files(file)
    currency = page.get_by_label("Currency for prices")
    expect(currency).to_have_value("")  # the seller has accounts in two
    currency.fill("chf")
    currency.press("Enter")
    expect(page.locator("#refused tbody tr")).to_contain_text(
        ["5Muster AG S-4Price per billing period: ‘much’ is not a valid amount"]
    )
    expect(page.locator("#started")).to_contain_text("CHF 1,200.00")
    expect(page.locator("#started")).to_contain_text("<b>Bäckerei</b>")
    expect(page.locator("#ending tbody th")).to_have_text(["<b>Bäckerei</b> S-2"])
    expect(page.locator("#started")).to_contain_text("· Online store")
    expect(page.locator("#refused")).to_contain_text("Did you mean ‘shop’?")
    expect(page.get_by_text("Column ‘colour’ is unknown")).to_be_visible()
    expect(page.locator("#code-page")).to_contain_text(
        "Read as Windows-1252, it has: Zürich, <b>Bäckerei</b>"
    )
    expect(page.locator("#invoices-due summary")).to_contain_text("1 invoice · CHF 2,594.40")
    expect(page.locator("#invoices-waiting summary")).to_contain_text("4 invoices · CHF 2,162.00")
    expect(page.locator("#emails tbody th")).to_have_text(["c@societe.example"])
    expect(page.get_by_text("credits that would follow cannot be shown")).to_be_visible()  # no Kafka here
    check_look(page)
    assert subscriptions() == []

    file.write_text(SHEET.replace("S-1", "S-9"))  # what is saved after the preview is not imported
    page.get_by_role("button", name="Import 4 rows").click()
    expect(page.get_by_text("4 rows imported.")).to_be_visible()
    check_look(page)
    assert subscriptions() == ["S-1", "S-2", "S-3", "S-5"]
    assert [one["name"] for one in SUPPORT.get("/contacts")] == ["Eva Muster"]
    assert [one.subscription for one in vendor.issue_due()] == ["S-3"]

    page.get_by_role("link", name="Waiting invoices").click()
    expect(page.get_by_role("heading", name="4 invoices · CHF 2,162.00")).to_be_visible()
    check_look(page)
    questions = []
    page.on("dialog", lambda dialog: (questions.append(" ".join(dialog.message.split())), dialog.accept()))
    page.locator("#row-S-1").get_by_role("button", name="Invoiced elsewhere").click()
    expect(page.get_by_text("Marked as invoiced elsewhere: 1 invoice.")).to_be_visible()
    page.locator("#row-S-5").get_by_role("button", name="Issue").click()
    expect(page.get_by_role("heading", name="2 invoices · CHF 216.20")).to_be_visible()
    page.get_by_role("button", name="Issue all").click()
    expect(page.get_by_text("No invoices are waiting")).to_be_visible()
    assert [one.split(" for ")[0] for one in questions[:2]] == ["Mark 1 invoice", "Issue and email 1 invoice"]
    assert questions[2:] == ["Issue and email 2 invoices for CHF 216.20?"]
    assert sorted(one.subscription for one in vendor.issue_due()) == ["S-2", "S-2", "S-5"]
    page.close()


@pytest.mark.slow
def test_another_console_takes_the_confirmation_but_only_of_what_was_previewed(vendor, bruno, tmp_path):
    other = new_console(tmp_path, vendor.billing.clock)
    other.cookies = bruno.cookies
    seen = read_seen(send(bruno))
    assert "has changed since the preview" in send(other, SHEET.replace(",shop,", ",api,"), seen=seen).text
    vendor.apply(f"{SOLD},targets", "S-1,A-1,900,year,2025-04-01,shop")
    outdated = send(other, seen=seen)
    assert "has changed since the preview" in outdated.text
    assert subscriptions() == ["S-1"]

    assert "rows imported" in send(other, seen=read_seen(outdated)).text
    assert "There is nothing to import." in send(bruno).text


def test_only_billing_imports_and_decides(bruno):
    seen = read_seen(send(bruno))
    for person in ("anna", "olga", "aude"):
        sign_in(bruno, person)
        assert PAGE not in bruno.get("/customers").text
        assert send(bruno, seen=seen).status_code == 403
        assert bruno.post("/invoices/waiting/release").status_code == 403
    assert subscriptions() == []


def test_a_decision_holds_only_for_the_invoices_that_were_seen(vendor, bruno):
    vendor.apply(*SHEET.splitlines())
    sent = {"form": form_token(bruno.get("/invoices/waiting").text), "all": "yes", "terms": "3"}
    assert "The list has changed" in bruno.post("/invoices/waiting/invoiced-elsewhere", data=sent).text
    assert BILLING.get("/waiting-invoices/summary")["terms"] == 4
    assert bruno.post("/invoices/waiting/invoiced-elsewhere", data=sent | {"terms": "4"}).status_code == 303
    assert [one.subscription for one in vendor.issue_due()] == ["S-3"]


def test_a_service_that_is_away_is_named_with_what_to_do(bruno, monkeypatch):
    seen = read_seen(send(bruno))
    with monkeypatch.context() as patch:
        patch.setenv("GARANT_BILLING_URL", "http://127.0.0.1:1")
        assert re.search("Billing .*Nothing was imported", send(bruno).text)
        assert re.search("Billing .*Choose the file again to see the rest", send(bruno, seen=seen).text)


@pytest.mark.slow
def test_the_template_can_be_filled_in_and_imported_in_each_language(bruno):
    template = bruno.get(f"{PAGE}/template").content
    row = "S-1;A-1;1200;CHF;year;2025-04-01;;;shop" + ";" * (template.count(b";") - 8)
    for language in LANGUAGES:
        bruno.headers["Accept-Language"] = language
        preview = send(bruno, template + row.encode())
        assert read_locale(language, "customers").count("import_confirm", 1) in preview.text
    assert read_locale(language, "customers").count("import_done", 1) in (
        send(bruno, template + row.encode(), seen=read_seen(preview)).text
    )


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_finding_is_translated_with_the_values_that_it_has(language):
    locale = read_locale(language, "customers")
    for code, message in MESSAGES.items():
        finding = Finding(code, "price", dict.fromkeys(fields(message) - {"column"}, "x"))
        assert f"finding_{code}" in locale.translations
        assert "{" not in explain_finding(locale, finding)


def test_only_the_currency_that_was_previewed_is_imported_and_then_offered(vendor, bruno):
    vendor.rules.seller_file.unlink()
    assert '<option value="" selected>' in bruno.get("/customers/subscriptions/new").text
    assert 'name="seen"' not in send(bruno, currency="money").text
    again = send(bruno, currency="USD", seen=read_seen(send(bruno, currency="EUR")))
    assert subscriptions() == []
    send(bruno, currency="USD", seen=read_seen(again))
    assert {one["currency"] for one in BILLING.get_all("/subscriptions")} == {"USD"}
    assert '<option value="USD" selected>' in bruno.get("/customers/subscriptions/new").text


def test_columns_are_mapped_and_remembered(vendor, browser, start_console, tmp_path):
    page, file = open_page(browser, start_console(), PAGE), tmp_path / "customers.csv"
    file.write_text(
        "Who,Amount,Seats,Interval,Start,End,Targets\n<b>,,,,,\nA-1,CHF 49,25,month,2026-02-01,soon,api"
    )
    page.get_by_label("Spreadsheet").set_input_files(file)
    expect(page.get_by_role("alert")).to_contain_text("Choose the column")
    expect(page.locator("#columns")).to_contain_text("<b> · A-1")
    expect(page.locator("#columns .scroll")).to_have_css("max-height", "none")  # no column is hidden
    page.get_by_label("Who").select_option(label="Customer ID")
    page.get_by_label("End", exact=True).select_option("")
    page.get_by_role("button", name="Preview").click()
    page.get_by_label("The price is for").select_option("subscription")
    page.get_by_role("button", name="Preview").click()
    expect(page.locator("#started")).to_contain_text("CHF 49.00")
    page.get_by_label("The price is for").select_option("seat")
    page.get_by_role("button", name="Import 1 row").click()  # not what was previewed
    expect(page.locator("#started")).to_contain_text("CHF 1,225.00")
    assert subscriptions() == BILLING.get("/import-settings")["mappings"] == []
    page.get_by_role("button", name="Import 1 row").click()
    expect(page.get_by_text("1 row imported.")).to_be_visible()

    page.reload()
    page.get_by_label("Spreadsheet").set_input_files(file)
    expect(page.locator("#columns")).to_contain_text("Remembered")
    expect(page.locator("#count-unchanged")).to_have_text("1")
    page.close()


def test_the_questions_about_a_typed_sheet_are_answered_once(vendor, browser, start_console, tmp_path):
    store_terms(vendor.billing.engine, with_plans("Gold"))
    page, file = open_page(browser, start_console(), PAGE), tmp_path / "customers.csv"
    file.write_text("Customer,Plan,Worth,Billing,Signed\nAcme Inc.,Pro,$2500,Annual,3/1/2025")
    page.get_by_label("Spreadsheet").set_input_files(file)
    expect(page.locator("#columns")).to_contain_text("This column has figures such as ‘$2500’")
    page.get_by_label("Worth").select_option(label="Price per month (MRR)")
    page.get_by_label("The date 3/1/2026 means").select_option("month-first")
    page.get_by_role("button", name="Preview").click()
    page.get_by_label("Plan ‘Pro’ means").select_option(label="Base terms")
    page.get_by_role("button", name="Use all targets").click()
    expect(page.locator("#started")).to_contain_text("USD 2,500.00 per month · USD 30,000.00 per year")
    assert find_accessibility_problems(page) == []

    file.write_text("Signed,Notes,Customer,Plan,Worth,Billing\n3/1/2025,,Acme Inc.,Pro,$2000,Annual")
    page.get_by_label("Spreadsheet").set_input_files(file)
    expect(page.locator("#started")).to_contain_text("USD 24,000.00 per year")
    page.get_by_role("button", name="Import 1 row").click()
    expect(page.get_by_text("1 row imported.")).to_be_visible()
    (stored,) = BILLING.get_all("/subscriptions")
    assert (stored["starts_on"], stored["targets"]) == ("2025-03-01", list(TARGETS))
    assert vendor.run(file.read_bytes()).stdout == f"{id_of('Acme Inc.')}: unchanged\n"
    page.close()


def test_a_value_is_mapped_to_several_targets(vendor, browser, start_console, tmp_path):
    settle_in_britain(vendor)
    page, file = open_page(browser, start_console(), PAGE), tmp_path / "customers.csv"
    file.write_text(BRITISH.replace("450", "1.450"), encoding="utf-8")
    page.get_by_label("Spreadsheet").set_input_files(file)
    expect(page.get_by_label("In amounts such as 1.450")).to_be_visible()
    page.get_by_label("In amounts such as 1.450").select_option("thousands")
    for name in ("API", "Online store"):
        pick(page, "‘Both’ means", name)
    page.get_by_role("button", name="Preview").click()
    expect(page.get_by_label("Currency for prices")).to_have_value("GBP")
    page.get_by_role("button", name="Preview").click()
    expect(page.locator("#count-started")).to_have_text("3")
    assert find_accessibility_problems(page) == []
    page.get_by_role("button", name="Import 3 rows").click()
    expect(page.get_by_text("3 rows imported.")).to_be_visible()
    assert (stored_fields("price")["W02"], stored_fields("targets")["W03"]) == (
        ("4350.00",),
        (["api", "shop"],),
    )
    assert vendor.run(file.read_bytes()).stdout.count("unchanged") == 3
    page.close()


@pytest.mark.parametrize(
    ("answers", "at_start"),
    [
        ({"targets_from": "start"}, (["shop"], "100.00")),
        ({"targets_from": "month", "price_from_start": "yes"}, ([], "1200.00")),
    ],
)
def test_first_targets_and_corrected_prices_apply_from_the_chosen_date(vendor, bruno, answers, at_start):
    vendor.apply(SOLD, "S-1,A-1,100,year,2025-04-01")
    sheet, answers = "subscription,price\nS-1,1200", answers | {"picked": "shop"}
    asked = send(bruno, sheet, picked="shop").text
    assert 'name="targets_from"' in asked
    assert 'name="seen"' not in asked
    send(bruno, sheet, seen=read_seen(send(bruno, sheet, **answers)), **answers)
    first = BILLING.get("/subscriptions/S-1", on="2025-04-01")
    assert (first["targets"], first["price"]) == at_start
    assert BILLING.get("/subscriptions/S-1", on="2026-01-01")["targets"] == ["shop"]


def test_guesses_about_money_are_answered_before_the_preview(vendor, browser, start_console, tmp_path):
    header = "Company,MRR,Currency,Term,Start date,Users,Targets"
    rows = "Acme,100,CHF,month,2025-04-01,shop", "Zeta,70,CHF,month,2025-05-01,api"
    vendor.apply(header.replace("Users,", ""), *rows)
    page, file = open_page(browser, start_console(), PAGE), tmp_path / "customers.csv"
    page.set_viewport_size({"width": 360, "height": 740})
    rows = "Acme,120,CHF,month,2025-04-01,3,shop", "Omega,70,CHF,month,2025-05-01,4,api"
    file.write_text("\n".join((header, *rows, "Sakura,99000,JPY,12 months,2025-06-01,5,")))
    page.get_by_label("Spreadsheet").set_input_files(file)
    expect(page.locator("#columns")).to_contain_text("this column changes Acme from 100.00 to 120.00")
    expect(page.locator("#started")).to_have_count(0)
    check_look(page)
    page.get_by_label("MRR", exact=True).select_option(label="Price per month (MRR)")
    page.get_by_label("Users").select_option("")
    page.get_by_label("Where the file says ‘12 months’").select_option(label="Monthly")
    page.get_by_label("‘Omega’ is the existing customer").select_option(label="Zeta")
    page.get_by_label("These support hours are intended").check()
    page.get_by_label("Import them without targets").check()
    page.get_by_role("button", name="Preview").click()
    page.get_by_role("button", name="Import 3 rows").click()
    expect(page.get_by_text("3 rows imported.")).to_be_visible()
    assert stored_fields("price", "term") == {
        id_of("Acme"): ("120.00", "month"),
        id_of("Zeta"): ("70.00", "month"),
        id_of("Sakura"): ("99000.00", "month"),
    }
    assert vendor.run_unanswered(file.read_bytes()).stdout.count("unchanged") == 3
    page.close()


def test_a_confirmation_does_not_cover_another_file(bruno):
    sheet, confirmed = f"{SOLD}\nS-1,A-1,100,year,2025-04-01", {"confirm-no-targets": "yes"}
    preview = send(bruno, sheet, **confirmed).text
    assert 'name="seen"' in preview
    answers_of = re.search('name="answers_of" value="([^"]+)"', preview)[1]
    assert (
        'name="seen"' not in send(bruno, sheet.replace("-1", "-2"), answers_of=answers_of, **confirmed).text
    )


def test_a_sheet_that_would_remove_all_targets_asks_for_them(vendor, bruno):
    vendor.apply(f"{SOLD},targets", "S-1,A-1,100,year,2025-04-01,shop")
    preview = send(bruno, "subscription,targets\nS-1,").text
    assert "Which targets do these subscriptions have?" in preview
    assert 'name="seen"' not in preview
