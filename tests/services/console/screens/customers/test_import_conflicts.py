"""The import's question about values that both the sheet and Garant have changed."""

import re

from playwright.sync_api import expect

from garant.client import BILLING
from tests.services.billing.kit.customer_imports import SOLD
from tests.services.console.kit.customer_import import (  # noqa: F401
    PAGE,
    bruno,
    check_look,
    send,
    vendor,
)
from tests.services.console.kit.some_services import open_page


def sheet(price):
    return "\n".join([f"{SOLD},name", *(f"S-{n},A-1,{price},month,2025-12-01,Muster AG" for n in (1, 2))])


def change_in_garant(vendor):  # noqa: F811
    vendor.run(sheet(500), "--target", "shop")
    for id in ("S-1", "S-2"):
        vendor.billing.change_price("2026-01-15", "800.00", id)


def prices():
    return [one["price"] for one in BILLING.get_all("/subscriptions")]


def test_a_person_answers_for_one_row_and_for_all_others(vendor, browser, start_console, tmp_path):  # noqa: F811
    change_in_garant(vendor)
    page, file = open_page(browser, start_console(), PAGE), tmp_path / "customers.csv"
    page.set_viewport_size({"width": 360, "height": 740})
    file.write_text(sheet(600))
    page.get_by_label("Spreadsheet").set_input_files(file)
    expect(page.locator("#questions")).to_contain_text("800.00 in Garant, but 600.00 in the sheet")
    check_look(page)
    page.get_by_label("All such rows").select_option("garant")
    page.get_by_label("Line 3").select_option("sheet")
    page.get_by_role("button", name="Preview").click()
    expect(page.locator("#warned")).to_contain_text("Garant keeps its own value (800.00)")
    page.get_by_role("button", name="Import 1 row").click()
    expect(page.get_by_role("status")).to_contain_text("1 row imported")
    assert prices() == ["800.00", "600.00"]


def test_an_answer_is_saved_although_nothing_changes_and_counts_only_for_its_file(vendor, bruno):  # noqa: F811
    change_in_garant(vendor)
    file = re.search('name="answers_of" value="([^"]+)"', send(bruno, sheet(600)).text)[1]
    answer = {"answers_of": file, "conflict-": "garant"}
    assert "but 700.00 in the sheet" in send(bruno, sheet(700), **answer).text
    seen = re.search('name="seen" value="([^"]+)">Save', send(bruno, sheet(600), **answer).text)[1]
    send(bruno, sheet(600), seen=seen, **answer)
    assert "The sheet and Garant disagree" not in send(bruno, sheet(600)).text
    assert prices() == ["800.00", "800.00"]
