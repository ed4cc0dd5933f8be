"""The import of outages asks about a workbook's hidden rows, in the console and in the command."""

from datetime import UTC, datetime, timedelta

from playwright.sync_api import Page, expect

from garant.client import STATUS
from tests.cli.kit.commands import run
from tests.shared.kit.workbooks import untidy_workbook


def test_a_struck_outage_counts_only_if_somebody_says_so(olga: Page) -> None:
    day = datetime.now(UTC).date() - timedelta(days=70)
    rows = [["Attic", f"{day} {hour}:00 UTC", "5 min"] for hour in (10, 12)]
    data = untidy_workbook([["Target", "Start", "Duration"], *rows], struck=["A2"])
    command = f"outage import - --observed-from {day} --observed-until {day + timedelta(days=2)} --zone UTC"
    assert "(1 in all): 2. Add --hidden-rows" in str(run(command, typed=data).exception)
    assert "line 3: there is no target" in str(run(f"{command} --hidden-rows skip", typed=data).exception)

    checks = [{"check": "tcp:1"}]
    STATUS.post(
        "/targets", {"name": "Attic", "host": "127.0.0.1", "checks": checks, "locations": ["nowhere"]}
    )
    olga.goto("/targets/outages/import")
    olga.get_by_label("File", exact=True).set_input_files(
        {"name": "outages.xlsx", "mimeType": "application/zip", "buffer": data}
    )
    olga.get_by_label("Observed from").fill(str(day))
    olga.get_by_label("Observed until").fill(str(day + timedelta(days=2)))
    olga.get_by_role("button", name="Preview credits").click()
    expect(olga.locator("#hidden-rows")).to_be_in_viewport()
    for answer, outages in (("skip", "1"), ("import", "2")):
        olga.get_by_label("struck-through rows (1 in all)").select_option(answer)
        olga.get_by_role("button", name="Show preview").click()
        expect(olga.locator("#import-plan tbody td").first).to_have_text(outages)
    STATUS.delete("/targets/attic")
