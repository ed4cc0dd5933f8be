"""The report as people get it: on the screen, from the command, and in a spreadsheet."""

from __future__ import annotations

import json
import os
import re
from decimal import Decimal
from html import unescape

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.commands.report import report as command
from cli.local.ports import HOST, free_port
from garant.choices import LANGUAGES
from garant.client import BILLING
from services.billing.credits.api.goodwill import goodwill_routes
from services.billing.customers.api import customer_routes
from services.console.screens.reports.chart_layout import Column, lay_out_chart
from tests.kit.databases import SetClock
from tests.services.audit.kit.reported_story import Reported, strict_november
from tests.services.audit.kit.reports import NAME, rows_of
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.console.kit.console import new_console, sign_in
from tests.services.sla.kit.story import Story, close_month, november, started
from tests.services.sla.kit.support_story import answered, logged, opened, subscribed
from tests.services.status.kit.served_routes import serve_status


@pytest.fixture(scope="module")
def reported():
    """A-1 with a breach and a late response, 007 in euros, and thirty others."""
    story = november(("2026-11-10 10:00", "2026-11-10 15:00"))
    story.record(replace(started("S-2", "007", (), "365.00"), currency="EUR"))
    story.record(*(started(f"S-c{number}", f"c{number:02d}", ()) for number in range(30)))
    story.record(opened("2026-11-02 09:00"), answered("2026-11-20 09:00"), logged(90, "2026-11-20 09:00"))
    close_month(story)
    return Reported(story).follow()


@pytest.fixture(scope="module")
def engine(tmp_path_factory):
    with billing_database("sqlite", tmp_path_factory.mktemp("billing")) as engine:
        yield engine


@pytest.fixture
def services(reported, engine):
    billing = Billing(engine, SetClock())
    goodwill = goodwill_routes(engine, billing.limits, billing.clock)
    with serve_status(reported.routes(), customer_routes(engine, billing.clock), goodwill):
        os.environ["GARANT_BILLING_URL"] = os.environ["GARANT_STATUS_URL"]
        BILLING.put("/customers/A-1", {"name": NAME, "postal_code": "3000", "town": "Bern", "country": "CH"})
        yield


@pytest.fixture
def console(tmp_path):
    browser = new_console(tmp_path, SetClock())
    sign_in(browser, "aude")
    return browser


def run(*arguments):
    return CliRunner().invoke(command, arguments)


def listed(page):
    return re.findall(r'<tr id="customer-([^"]+)"', page)


def test_the_screen_lists_customers_by_need_in_pages_and_finds_them_by_name(services, console):
    page = console.get("/reports").text
    assert listed(page)[:2] == ["A-1", "007"]
    assert all(text in page for text in ("99.305%", "CHF\u00a03.29", "EUR\u00a00.00", "&lt;b&gt;"))
    following = console.get(unescape(re.search(r'href="([^"]+)">Next page', page)[1])).text
    assert (len(set(listed(page) + listed(following))), "Next page" in following) == (32, False)
    assert listed(console.get("/reports?q=backerei").text) == ["A-1"]
    assert listed(console.get("/reports?q=C29").text) == ["c29"]
    assert "No matching customers" in console.get("/reports?q=zebra").text


def test_a_customers_report_has_only_the_promises_that_it_was_made(services, console):
    assert 'id="uptime"' in console.get("/reports?account=A-1").text
    page = console.get("/reports?account=007&from=Dez 2026&to=11.2026").text
    assert re.findall('class="card" id="([^"]+)"', page) == ["credits-EUR"]
    assert "Not closed yet: December\u00a02026" in page
    for language in LANGUAGES:
        assert console.get("/reports?to=2026-12", headers={"Accept-Language": language}).status_code == 200


@pytest.mark.parametrize(
    ("query", "said"),
    [
        ("from=soon", "can’t be shown"),
        ("from=1990-01", "ten years at most"),
        ("account=nobody", "No figures for this customer"),
        ("to=2020-01", "Show all months"),
    ],
)
def test_the_screen_says_why_it_has_nothing_to_show(services, console, query, said):
    assert said in console.get(f"/reports?{query}").text


@pytest.mark.parametrize(
    ("story", "on_screen", "printed"),
    [
        (lambda: Story().at("2026-11-01 00:00"), "Nothing to report yet", "garant subscription start"),
        (subscribed, "Show this month so far", "--from 2026-11 --to 2026-11"),
    ],
)
def test_a_new_installation_is_told_what_to_do(console, story, on_screen, printed):
    with serve_status(Reported(story()).routes()):
        assert on_screen in console.get("/reports").text
        assert printed in run().stdout


def test_the_command_prints_months_or_customers_with_one_total(services):
    by_month, by_customer = run("--to", "Dec 2026").stdout, run("--to", "2026-12", "--by", "customer").stdout
    assert re.search(r"2026-11 +99.305% +99.500% +99.305% +0 of 1 +CHF 3.29 \(0.11%\), EUR 0.00", by_month)
    assert "2026-12*" in by_month
    assert NAME in by_customer
    assert re.search("total.*", by_month)[0].split() == re.search("total.*", by_customer)[0].split()
    found = json.loads(run("--json").stdout)
    assert (len(found["months"]), len(found["customers"]), found["customers"][0]["name"]) == (12, 32, NAME)


def test_without_billing_the_report_has_no_names(reported, console):
    with serve_status(reported.routes()):
        result = run("--by", "customer", "--csv")
        assert console.get("/reports/csv?by=customer").content == result.stdout_bytes
    assert "names are missing" in result.stderr
    assert [row["name"] for row in rows_of(result.stdout_bytes)] == [""] * 32


def test_in_a_spreadsheet_names_stay_text_and_each_currency_has_its_columns(services, console):
    first, second, *_ = customers = rows_of(run("--by", "customer", "--csv").stdout_bytes)
    assert (first["name"], first["credits_CHF"], first["fees_EUR"]) == (f"'{NAME}", "3.29", "")
    assert (second["account"], second["fees_EUR"]) == ("'007", "30.00")
    months = rows_of(console.get("/reports/csv").content)
    for column in ("fees_CHF", "credits_CHF", "periods_missed", "responses_down_late", "quota_used_minutes"):
        assert sum(Decimal(row[column] or 0) for row in customers) == Decimal(months[-1][column]) > 0


@pytest.mark.parametrize(
    ("language", "delimiter", "uptime"),
    [("en-GB", ",", "99.305"), ("de-CH,de", ";", "99.305"), ("fr", ";", "99,305")],
)
def test_the_download_has_the_separators_of_the_browsers_region(
    services, console, language, delimiter, uptime
):
    download = console.get("/reports/csv?account=A-1", headers={"Accept-Language": language})
    assert rows_of(download.content, delimiter)[-1]["uptime_percent"] == uptime
    assert "report-A-1-2025-12-to-2026-11.csv" in download.headers["content-disposition"]


@pytest.mark.parametrize("lowest", ["100", "99.999", "99.5", "61.3", "0"])
def test_every_mark_lies_within_its_chart(lowest):
    points = [Column("", "", point=Decimal(each), limit=Decimal(100)) for each in (lowest, "100")]
    bars = [Column("", "", Decimal(lowest) * 1_000, 7), Column("", "")]
    for columns in (points, bars):
        chart = lay_out_chart(columns, str, Decimal("0.01"))
        heights = [y for one in chart.columns for y in one[2:6] if y is not None]
        assert 0 <= min(heights) < max(heights) <= 100
        assert (chart.ticks[0][0], chart.ticks[-1][0], len(chart.ticks) <= 6) == (0, 100, True)


def test_late_credits_resolutions_and_rights_to_terminate_come_last(console):
    with serve_status(Reported(strict_november()).routes()):
        head, *_, last = run("--csv").stdout.splitlines()
        table, page = " ".join(run().stdout.split()), " ".join(console.get("/reports").text.split())
    assert head.endswith("resolutions_late,resolutions_unanswered,resolutions_waiting,late_credits_CHF")
    assert last.endswith(",1,0,1,0,0,300.00")
    assert "0 of 1 0 of 1 CHF 300.00 1 total" in table
    for words in ("Rights to terminate: 1", "CHF 300.00 for late responses", "Resolved on time"):
        assert words in page


def test_goodwill_stands_apart_from_earned_credits_also_for_a_former_customer(reported, console, tmp_path):
    with billing_database("sqlite", tmp_path) as engine:
        billing = Billing(engine, SetClock("2026-11-15T12:00:00.000Z"))
        billing.start()
        billing.start("S-gone", account="gone")
        with serve_status(reported.routes(), goodwill_routes(engine, billing.limits, billing.clock)):
            os.environ["GARANT_BILLING_URL"] = os.environ["GARANT_STATUS_URL"]
            gift = {"goodwill": "G-1", "amount": "20", "reason": "Sorry", "author": "anna"}
            BILLING.post("/goodwill", gift | {"subscriptions": ["S-1", "S-gone"]})
            page = console.get("/reports?account=A-1").text
            assert page.count("+ CHF\u00a020.00 · Goodwill") == 2  # in its month and in the total
            month = rows_of(run("--csv").stdout_bytes)[-1]
            assert (month["credits_CHF"], month["goodwill_CHF"]) == ("3.29", "40.00")
            rows = rows_of(console.get("/reports/csv?by=customer").content)
            assert [row["account"] for row in rows if row["goodwill_CHF"] == "20.00"] == ["A-1", "gone"]
            assert "not among these credits: CHF 40.00" in run().stdout
            assert json.loads(run("--json").stdout)["goodwill"]["total"] == {"CHF": "40.00"}
            assert "goodwill" not in run("--csv", "--to", "2026-10").stdout


def test_the_name_of_a_download_says_if_billing_was_away(services, console):
    os.environ["GARANT_BILLING_URL"] = f"http://{HOST}:{free_port()}"
    assert "-without-goodwill.csv" in console.get("/reports/csv").headers["content-disposition"]
