"""The customer import asks about a workbook's hidden rows, in the console and in the command."""

from playwright.sync_api import expect

from tests.cli.kit.commands import garant, run
from tests.services.billing.kit.customer_imports import SOLD
from tests.services.console.kit.customer_import import PAGE, subscriptions, vendor  # noqa: F401
from tests.services.console.kit.some_services import open_page
from tests.shared.kit.workbooks import untidy_workbook

ROWS = [[f"S-{number}", "A-1", 1200, "year", "2027-02-01", "CHF", "shop"] for number in (1, 2, 3)]
DATA = untidy_workbook([[*SOLD.split(","), "currency", "targets"], *ROWS], hidden=[2], struck=["B4"])


def test_the_command_stops_until_its_option_decides(vendor):  # noqa: F811
    assert "(2 in all): 2, 4. Add --hidden-rows" in str(run("subscription import -", typed=DATA).exception)
    garant("subscription import - --hidden-rows skip", typed=DATA)
    assert subscriptions() == ["S-2"]


def test_the_console_imports_what_the_answer_leaves(vendor, browser, start_console):  # noqa: F811
    page = open_page(browser, start_console(), PAGE)
    page.get_by_label("Spreadsheet").set_input_files(
        {"name": "a.xlsx", "mimeType": "application/zip", "buffer": DATA}
    )
    page.get_by_label("struck-through rows (2 in all)").select_option("skip")
    page.get_by_role("button", name="Show preview").click()
    page.locator("button[name=seen]").click()
    expect(page.locator("#hidden-rows")).to_have_count(0)
    assert subscriptions() == ["S-2"]
