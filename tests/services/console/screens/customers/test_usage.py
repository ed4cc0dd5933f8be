"""Usage fees and product names in the console."""

from datetime import date

import pytest
from fastapi import FastAPI
from playwright.sync_api import expect

from garant.client import BILLING
from services.audit.figures.account_month import read_account_month
from tests.cli.kit.commands import serve_api
from tests.services.audit.kit.months import close, two_outages
from tests.services.billing.kit.missed_months import miss
from tests.services.console.kit.console import answer_batches, form_token, sign_in
from tests.services.console.kit.customer_import import check_look, read_seen
from tests.services.console.kit.plans import NEW, billing, console, send  # noqa: F401
from tests.services.console.kit.some_services import open_page
from tests.shared.kit.workbooks import untidy_workbook

# ruff: noqa: F811

USAGE = "/customers/subscriptions/usage"


def amounts():
    return [one["amount"] for one in BILLING.get("/usage")]


@pytest.mark.slow
def test_a_product_without_a_fixed_price_is_started_renamed_and_given_usage(billing, console):
    new = {"account": "A-1", "subscription": "S-1", "currency": "CHF", "term": "year", "language": "en"}
    send(console, NEW, **new, picked="", starts_on="2025-06-01", price="0", product="<b>API")
    assert "&lt;b&gt;API" in console.get("/customers/A-1").text
    send(console, "/customers/subscriptions/S-1/rename", product="Maps")

    def enter(month="Nov 2025", **fields):
        return send(console, f"{USAGE}?account=A-1", subscription="S-1", month=month, **fields).text

    assert "does not run in this month" in enter("2025-05", amount="5")
    assert "Enter a month" in enter("soon", amount="5")
    assert "Enter an amount" in enter(amount="-5")
    enter(amount="1’200")
    assert "already has" in enter(amount="0")
    assert amounts() == ["1200.00"]
    page = console.get("/customers/A-1").text
    for text in ("Maps", "November", "do not charge", "/terms/new?account=A-1"):
        assert text in page


@pytest.mark.slow
def test_a_sheet_is_imported_only_as_it_was_previewed(billing, console):
    def upload(amount, **fields):
        fields["form"] = form_token(console.get(USAGE).text)
        file = ("usage.csv", f"Customer;Month;Amount\nA-1;2025-11;{amount}".encode())
        return console.post(f"{USAGE}/import", data=fields, files={"file": file})

    billing.start()
    assert "changed since the preview" in upload("6", seen=read_seen(upload("5"))).text
    assert amounts() == []


@pytest.mark.slow
def test_a_missed_month_names_the_target_that_decided_it(billing, console):
    close(served := two_outages(1, 60))
    billing.start()
    miss(billing, "2026-11")
    billing.clock.now, status = served.story.now, FastAPI()
    sign_in(console, "bruno")

    @status.get("/accounts/A-1/months/{month}")
    def show(month: str):
        first = None if month == "current" else date.fromisoformat(f"{month}-01")
        return read_account_month(served.replica, "A-1", first, served.story.now).model_dump(mode="json")

    status.get("/measuring")(lambda: {})
    status.get("/targets")(lambda: [])
    with serve_api(answer_batches(status), "status"):
        assert "db (November" in console.get("/customers/A-1").text


def test_a_sheet_is_imported_and_a_missing_month_entered(billing, browser, start_console, tmp_path):
    billing.start()
    miss(billing, "2025-12")
    page, file = open_page(browser, start_console(), USAGE), tmp_path / "usage.csv"
    page.set_viewport_size({"width": 360, "height": 740})
    file.write_text("Customer;Month;Fee;Overage\nA-1;2025-10;9;1.5012\nA-1;2025-11;9;8.000\n")
    page.get_by_label("Spreadsheet").set_input_files(file)
    page.get_by_label("Overage").select_option(label="Net amount")
    page.evaluate("reload()")  # as the page does by itself while it waits for the services' conditions
    page.get_by_role("button", name="Preview").click()
    page.locator("[name=separator]").select_option("thousands")
    check_look(page)
    page.get_by_role("button", name="Preview").click()
    expect(page.locator("#outcome")).to_contain_text("Rounded from 1.5012")
    expect(page.locator("#outcome")).to_contain_text("read: Fee")
    page.get_by_role("button", name="Import usage fees").click()
    expect(page.locator("#outcome")).to_contain_text("Imported.")
    check_look(page)
    page.get_by_role("link", name="December 2025").click()
    page.get_by_label("Net amount").fill("0")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#subscription-S-1")).to_contain_text("December 2025")
    check_look(page)
    assert amounts() == ["1.50", "8000.00", "0.00"]


def test_hidden_rows_are_asked_about_for_each_file(billing, browser, start_console, tmp_path):
    billing.start()
    page, file = open_page(browser, start_console(), USAGE), tmp_path / "usage.xlsx"
    page.set_viewport_size({"width": 360, "height": 740})
    rows = [["Customer", "Month", "Amount"], ["A-1", "2025-10", 5], ["A-1", "2025-11", 6]]
    for hidden in (2, 3):
        file.write_bytes(untidy_workbook(rows, hidden=[hidden]))
        page.get_by_label("Spreadsheet").set_input_files(file)
        expect(page.locator("#hidden-rows")).to_contain_text(f"Row numbers: {hidden}")
        expect(page.get_by_role("button", name="Import usage fees")).to_have_count(0)
        check_look(page)
        page.get_by_label("struck-through rows (1 in all)").select_option(label="Leave them out")
        page.get_by_role("button", name="Show preview").click()
        expect(page.get_by_role("button", name="Import usage fees")).to_be_visible()
    page.get_by_role("button", name="Import usage fees").click()
    expect(page.locator("#outcome")).to_contain_text("Imported.")
    assert amounts() == ["5.00"]
