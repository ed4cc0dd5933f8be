"""Importing a former monitor's outages, and the cost of a correction, in a real browser."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta
from queue import Queue

from fastapi import FastAPI, Response
from playwright.sync_api import Page, expect

from garant.client import BILLING, STATUS
from shared.user_input.sheets.tables import MAX_TABLE_BYTES
from tests.cli.kit.commands import serve_api
from tests.kit.waiting import eventually
from tests.services.audit.kit.previews import add_previews
from tests.services.console.kit.running import find_accessibility_problems
from tests.shared.kit.outage_tables import MIXED, incident, update


def list_targets(status: FastAPI, **names: str) -> None:
    """Lets a made-up status service list the targets with these names, by id, and no removed ones."""
    listed = [{"target": id, "name": name, "host": None, "source": None} for id, name in names.items()]
    status.get("/targets")(lambda: listed)
    status.get("/removed-targets")(lambda: {})


def test_outages_are_checked_previewed_and_imported(olga: Page) -> None:
    month = (datetime.now(UTC).date() - timedelta(days=70)).replace(day=1)
    target = {
        "name": "Archive",
        "host": "127.0.0.1",
        "checks": [{"check": "tcp:1"}],
        "locations": ["nowhere"],
    }
    STATUS.post("/targets", target)
    subscription = {"account": "archivists", "subscription": "archivists", "targets": ["archive"]}
    terms = {"price": "1200.00", "currency": "CHF", "term": "year", "deployment": "cloud", "language": "en"}
    dates = {"starts_on": str(month), "invoice_from": str(month + timedelta(days=300))}
    BILLING.post("/subscriptions", subscription | terms | dates)
    day = month + timedelta(days=9)

    olga.goto(f"/targets/archive/correct?start={day}T09:00:00Z&end={day}T09:05:00Z")
    olga.get_by_label("Actual status").select_option("down")
    olga.get_by_label("Reason").fill("Restart")
    olga.get_by_role("button", name="Preview credits").click()
    expect(olga.get_by_text("Gaps in monitoring cause 1 of these credits")).to_be_visible()
    olga.get_by_role("link", name="Import the outages with the whole observed period").click()

    assert BILLING.get("/overview")["first_starts_on"] <= str(month)
    table = f"Monitor;From;Duration\nArchiv;{day} 09:00;5 min\nArchiv;{day} 12:00;96 h\n"
    olga.get_by_label("File", exact=True).set_input_files(
        {"name": "outages.csv", "mimeType": "text/csv", "buffer": table.encode()}
    )
    olga.get_by_label("Observed from").fill(str(month))
    olga.get_by_label("Observed until").fill(str(month + timedelta(days=31)))
    olga.get_by_role("button", name="Preview credits").click()
    expect(olga.locator("#problems li")).to_contain_text(["enter Archiv=archive", "has no time zone"])

    olga.get_by_label("Time zone of the outages").fill("utc")
    olga.get_by_label("Additional targets").fill("Archiv=archive")
    olga.get_by_role("button", name="Preview credits").click()
    expect(olga.locator("#credit-preview tbody tr")).to_have_count(2)
    expect(olga.locator("#import-plan")).to_contain_text("Archive was down for 4 days")
    assert find_accessibility_problems(olga) == []
    assert STATUS.get("/targets/archive")["outages"] == []

    olga.get_by_label("File", exact=True).set_input_files(
        {"name": "other.csv", "mimeType": "text/csv", "buffer": table.encode()}
    )
    expect(olga.get_by_role("button", name="Import history")).to_have_count(0)
    expect(olga.locator("#credit-preview")).to_have_count(0)
    olga.get_by_role("button", name="Preview credits").click()
    expect(olga.get_by_text("Credits from imported history: 2.")).to_be_visible()

    olga.get_by_label("Time zone of the outages").fill("Europe/Zurich")
    olga.get_by_role("button", name="Import history").click()
    expect(olga.get_by_text("Something has changed since the last preview")).to_be_visible()
    shown = olga.locator("#credit-preview tbody td:last-child").all_inner_texts()
    olga.get_by_role("button", name="Import history").click()
    expect(olga.get_by_text("History imported.")).to_be_visible()

    def granted() -> list[str]:
        return [one["granted"] for one in BILLING.get("/subscriptions/archivists/credits")]

    eventually(lambda: sorted(granted()) == sorted(text.split()[-1] for text in shown))
    assert {one["review"] for one in BILLING.get("/subscriptions/archivists/credits")} == {"imported"}
    expect(olga.get_by_role("heading", name="Have you already paid these credits?")).to_be_visible()
    olga.get_by_role("link", name="already paid, or still owed?").click()
    expect(olga.locator("#paid-before label", has_text="archivists")).to_have_count(2)
    olga.goto("/today")
    expect(olga.locator('main a[href="/credits/paid-before"]')).to_have_count(1)
    assert STATUS.get("/measuring-problems")["monitored_since"] is None
    olga.goto("/targets/archive")
    expect(olga.get_by_text("history from a former monitor, imported by Olga")).to_be_visible()
    STATUS.delete("/targets/archive?force=true")
    BILLING.post("/subscriptions/archivists/cancellation", {"ends_on": str(month + timedelta(days=31))})


def test_a_progress_bar_follows_the_import_across_a_reload_to_its_end(browser, start_console, topics):
    """The status service answers each request when the test lets it."""
    status, answers = FastAPI(), Queue()
    list_targets(status, slow="Slow")
    status.add_api_route(
        "/imported-corrections", lambda: Response(status_code=answers.get(timeout=60)), methods=["POST"]
    )
    days = (datetime(2025, 1, 1, 9, tzinfo=UTC) + timedelta(days=day) for day in range(119))
    table = "target,start,duration\n" + "".join(f"slow,{day.isoformat()},5 min\n" for day in days)

    def start_import(page):
        file = {"name": "outages.csv", "mimeType": "text/csv", "buffer": table.encode()}
        page.get_by_label("File", exact=True).set_input_files(file)
        page.get_by_label("Observed from").fill("2025-01-01")
        page.get_by_label("Observed until").fill("2025-12-31")
        page.get_by_role("button", name="Preview credits").click()
        page.get_by_role("button", name="Import history").click()
        expect(page.get_by_text("0 of 120 periods imported")).to_be_visible()

    with (
        serve_api(add_previews(status, topics), "status"),
        browser.new_page(base_url=start_console(), locale="en-GB") as page,
    ):
        state, bar = page.locator("#import-state"), page.get_by_role("progressbar", name="Import outages")
        page.goto("/sign-in?after=/targets/outages/import")
        page.get_by_role("button", name="Olga").click()
        start_import(page)
        answers.put(204)
        expect(bar).to_have_attribute("value", "50")
        page.reload()
        expect(bar).to_have_attribute("value", "50")
        assert find_accessibility_problems(page) == []
        answers.put(409)
        expect(state).to_contain_text("Import the same file again")

        page.get_by_role("link", name="Choose the file again").click()
        start_import(page)
        for _ in range(3):
            answers.put(204)
        expect(state).to_contain_text("Outages: 119. Targets: 1.")
        expect(bar).to_have_count(0)
        page.goto("/targets/outages/import/before-a-restart")
        expect(state).to_contain_text("Preview the same file again")


def test_a_large_file_stays_in_the_form_as_it_was_chosen(browser, start_console, tmp_path):
    status, file = FastAPI(), tmp_path / "outages.csv"
    list_targets(status)
    with serve_api(status, "status"), browser.new_page(base_url=start_console(), locale="en-GB") as page:
        page.goto("/sign-in?after=/targets/outages/import")
        page.get_by_role("button", name="Olga").click()
        field = page.get_by_label("File", exact=True)
        file.write_bytes(b"x" * (MAX_TABLE_BYTES + 1))
        field.set_input_files(file)
        expect(page.get_by_role("alert")).to_contain_text("larger than 10 MB")

        file.write_text("target,start,end,note\n" + f"shpo,2025-03-04 09:00Z,,{'x' * 900}\n" * 2_000)
        field.set_input_files(file)
        page.get_by_role("button", name="Preview credits").click()
        expect(page.locator("#field-observed_from-error")).to_be_visible()
        file.write_text("saved later")
        page.get_by_label("Observed from").fill("2025-01-01")
        page.get_by_label("Observed until").fill("2025-12-31")
        page.get_by_role("button", name="Preview credits").click()
        expect(page.locator("#problems")).to_contain_text("shpo")


def test_an_incident_that_is_still_open_today_is_pointed_out_and_imported(browser, start_console, topics):
    status, today = FastAPI(), datetime.now(UTC)
    list_targets(status, open="Shop")
    status.add_api_route("/imported-corrections", lambda: Response(status_code=204), methods=["POST"])
    start = (today - timedelta(hours=5)).isoformat()
    table = f"service_name,created_at,resolved_at,urgency\nShop,{start},,high\nShop,{start},,low"
    with (
        serve_api(add_previews(status, topics), "status"),
        browser.new_page(base_url=start_console(), locale="en-GB") as page,
    ):
        page.goto("/sign-in?after=/targets/outages/import")
        page.get_by_role("button", name="Olga").click()
        page.get_by_label("Or type").fill(table)
        page.get_by_label("Observed from").fill(str(today.date() - timedelta(days=9)))
        page.get_by_label("Observed until").fill(str(today.date()))
        page.get_by_label("Time zone").fill("UTC")
        page.get_by_role("button", name="Preview credits").click()
        expect(page.locator("#import-plan .note")).to_contain_text(["still open", "marked ‘low’"])
        page.get_by_role("button", name="Import history").click()
        expect(page.get_by_text("History imported.")).to_be_visible()


def test_statuspages_json_asks_about_partial_outages_and_lists_what_it_skips(browser, start_console, topics):
    status = FastAPI()
    list_targets(status, moved="Shop")
    status.add_api_route("/imported-corrections", lambda: Response(status_code=204), methods=["POST"])
    content = json.dumps({"incidents": [MIXED, incident(update("08:00"), name="<b>Logins</b> fail")]})
    with (
        serve_api(add_previews(status, topics), "status"),
        browser.new_page(base_url=start_console(), locale="en-GB") as page,
    ):
        page.goto("/sign-in?after=/targets/outages/import")
        page.get_by_role("button", name="Olga").click()
        file = {"name": "incidents.json", "mimeType": "application/json", "buffer": content.encode()}
        page.get_by_label("File", exact=True).set_input_files(file)
        page.get_by_label("Observed from").fill("2025-01-01")
        page.get_by_label("Observed until").fill("2025-12-31")
        page.get_by_role("button", name="Preview credits").click()
        expect(page.locator("#import-partial label")).to_contain_text(["outages: 2 h", "outages: 3 h"])
        expect(page.get_by_role("button", name="Import history")).to_have_count(0)
        page.get_by_text("Skipped, because no Statuspage component is named (1)").click()
        expect(page.get_by_text("<b>Logins</b> fail")).to_be_visible()
        for answer, downtime in (("Yes, major and partial", "3 h"), ("No, only major", "2 h")):
            page.get_by_label(answer).check()
            page.get_by_role("button", name="Preview with this answer").click()
            expect(page.locator("#import-plan tbody")).to_contain_text(downtime)
        assert find_accessibility_problems(page) == []
        page.get_by_role("button", name="Import history").click()
        expect(page.get_by_text("History imported.")).to_be_visible()


def test_outages_can_be_typed_instead_of_a_file(browser, start_console, topics):
    status = FastAPI()
    list_targets(status, typed="Shop")
    with (
        serve_api(add_previews(status, topics), "status"),
        browser.new_page(base_url=start_console(), locale="en-GB") as page,
    ):
        page.goto("/sign-in?after=/targets/outages/import")
        page.get_by_role("button", name="Olga").click()
        field, preview = page.get_by_label("Or type"), page.get_by_role("button", name="Preview credits")
        page.get_by_label("Observed from").fill("2025-01-01")
        page.get_by_label("Observed until").fill("2025-12-31")
        page.get_by_label("Time zone").fill("UTC")
        preview.click()
        expect(page.get_by_text("Choose a file, or type")).to_be_visible()
        field.fill(field.input_value() + "Shop; 2025-03-14 09:00; 2025-03-14 09:45; Disk full, again")
        preview.click()
        expect(page.locator("#import-plan")).to_contain_text("45")
        file = {"name": "outages.csv", "mimeType": "text/csv", "buffer": b"target"}
        page.get_by_label("File", exact=True).set_input_files(file)
        preview.click()
        expect(page.get_by_text("A file is chosen too")).to_be_visible()


def test_a_history_without_any_outage_needs_only_its_targets(browser, start_console, topics):
    status = FastAPI()
    list_targets(status, calm="Calm")
    status.add_api_route("/imported-corrections", lambda: Response(status_code=204), methods=["POST"])
    with (
        serve_api(add_previews(status, topics), "status"),
        browser.new_page(base_url=start_console(), locale="fr-CH") as page,
    ):
        page.goto("/sign-in?after=/targets/outages/import")
        page.get_by_role("button", name="Olga").click()
        page.locator("#field-observed_from").fill("2025-01-01")
        page.locator("#field-observed_until").fill("2025-12-31")
        page.get_by_label("Autres serveurs").fill("Calm")
        table, preview = page.locator("#field-table"), page.locator("#import-fields .actions button")
        header = table.input_value()
        table.fill("Calm; 14.03.2025 09:00; 14.03.2025 09:45")  # it must not pass for the header
        preview.click()
        expect(page.locator("#field-file-error")).to_be_visible()
        table.fill(header)
        preview.click()
        expect(page.locator("#import-plan tbody td").first).to_have_text("0")
        page.locator("button[name=confirmed]").click()
        expect(page.locator("#import-state")).to_contain_text("Historique importé")
