"""The status page's subscribers in a real browser: imported, found, exported, removed and erased."""

from __future__ import annotations

import re
from pathlib import Path

from playwright.sync_api import Browser, expect

from garant.client import STATUS, SUPPORT
from tests.cli.kit.commands import garant, run
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.shared.kit.workbooks import untidy_workbook

FILE = b"""mode,email,state,components,city
email,eva@imported.example,active,,Bern
email,max@imported.example,active,Old <b>API</b>,Bern
webhook,hook@imported.example,active,,
email,full@imported.example,quarantined,,
"""


def test_subscribers_are_imported_found_exported_removed_and_erased(browser: Browser, address: str) -> None:
    component = STATUS.get("/page")["components"][0]["component"]
    with signed_in(browser, address) as page:
        page.on("dialog", lambda dialog: dialog.accept())
        page.goto("/status-page/subscribers/import")
        page.get_by_label("CSV or Excel file").set_input_files(
            {"name": "a.csv", "mimeType": "text/csv", "buffer": FILE}
        )
        expect(page.locator("#outcome")).to_contain_text("New: 1. Already subscribed: 0. Skipped: 3.")
        page.get_by_label("Old <b>API</b>").select_option(component)
        expect(page.locator("#outcome")).to_contain_text("New: 2.")
        assert find_accessibility_problems(page) == []
        page.get_by_role("button", name="Import 2").click()
        expect(page.locator("#outcome")).to_contain_text("Imported: 2.")

        page.goto("/status-page/subscribers")
        assert find_accessibility_problems(page) == []
        with page.expect_download() as download:
            page.get_by_role("button", name="Export CSV").click()
        assert f",{component}," in Path(download.value.path()).read_text()
        page.get_by_label("Search by address").fill("EVA@imported")
        expect(page.locator("#results li")).to_have_count(1)
        assert page.url.endswith("/status-page/subscribers")
        page.get_by_role("button", name="Remove").click()
        expect(page.get_by_text("Subscriber removed.")).to_be_visible()

        page.get_by_role("link", name="Erase a person").click()
        page.get_by_label("Email address").fill("max@imported.example")
        page.get_by_role("button", name="Review the erasure").click()
        page.get_by_role("button", name="Erase permanently").click()
        expect(page.get_by_text("data has been erased")).to_be_visible()
        assert find_accessibility_problems(page) == []
    assert "imported.example" not in str(STATUS.get("/subscribers"))


def test_an_unknown_column_is_asked_about_for_each_file(browser: Browser, address: str) -> None:
    file = b'Courriel;Est "parti";\neva@asked.example;non;x\nbob@asked.example;oui;\n'
    with signed_in(browser, address) as page:
        page.goto("/status-page/subscribers/import")
        outcome = page.locator("#outcome")
        for data in (file, file + b"max@asked.example;oui;\n"):
            page.get_by_label("CSV or Excel file").set_input_files(
                {"name": "a.csv", "mimeType": "text/csv", "buffer": data}
            )
            expect(outcome).to_contain_text("non · oui")
            assert find_accessibility_problems(page) == []
            page.get_by_label("parti").select_option('Est "parti"=unsubscribed_at')
            expect(outcome).not_to_contain_text("non · oui")
            page.get_by_label("column 3").select_option(label="Ignore this column")
            expect(outcome).to_contain_text("New: 1.")
        page.get_by_role("button", name="Import 1").click()
        expect(outcome).to_contain_text("Imported: 1.")
        expect(outcome).to_contain_text("read: column 3")


def test_contacts_whom_a_file_marks_as_gone_are_named(browser: Browser, address: str) -> None:
    for name, wants_emails in (("ueli", True), ("vera", False)):
        contact = {"account": "gone", "addresses": [f"{name}@gone.example"], "language": "en"}
        SUPPORT.request("PUT", f"/contacts/{name}", contact | {"incident_emails": wants_emails})
    file = "email;unsubscribed\nUeli@gone.example;yes\nvera@gone.example;yes\nwalo@gone.example;yes\n"
    assert "turn that off: ueli@gone.example\n" in garant("subscriber import - --dry-run", typed=file)
    with signed_in(browser, address) as page:
        page.goto("/status-page/subscribers/import")
        page.get_by_label("CSV or Excel file").set_input_files(
            {"name": "a.csv", "mimeType": "text/csv", "buffer": file.encode()}
        )
        expect(page.locator("#outcome .warn")).to_have_text(re.compile(r"page: ueli@gone\.example$"))


def test_console_and_command_ask_about_hidden_rows_even_in_a_bare_list(
    browser: Browser, address: str
) -> None:
    data = untidy_workbook([[f"{name}@hidden.example"] for name in "abc"], hidden=[1], struck=["A3"])
    assert "(2 in all): 1, 3. Add --hidden-rows" in str(run("subscriber import -", typed=data).exception)
    assert "New: 3," in garant("subscriber import - --dry-run --hidden-rows import", typed=data)
    with signed_in(browser, address) as page:
        page.goto("/status-page/subscribers/import")
        page.get_by_label("CSV or Excel file").set_input_files(
            {"name": "a.xlsx", "mimeType": "application/zip", "buffer": data}
        )
        page.get_by_label("struck-through rows (2 in all)").select_option("skip")
        page.get_by_role("button", name="Import 1").click()
        expect(page.locator("#outcome")).to_contain_text("Imported: 1.")
    assert re.findall(r"\w@hidden", str(STATUS.get("/subscribers"))) == ["b@hidden"]
