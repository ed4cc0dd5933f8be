"""Batches in the console and with the command."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec import structs
from playwright.sync_api import Browser, expect

from garant.client import BILLING
from garant.time import HOUR
from services.billing.api import build_api
from services.billing.transfers.jobs import plan_transfers
from tests.cli.kit.commands import TOKEN, garant, garant_json, run, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import CREDIT, RULES, Billing, billing_database, credit
from tests.services.console.kit.forms import Form
from tests.services.console.kit.forms import console as console
from tests.services.console.kit.running import StartConsole, find_accessibility_problems
from tests.services.console.kit.some_services import open_page, others_away

DAYS = [{"date": "2025-11-01", "price": "1200.00", "term_days": 365}]
CALCULATION = {"rule": "started-day", "down_ms": 14_400_000, "days": DAYS, "exact": "240/73"}


@pytest.fixture
def billing(tmp_path: Path) -> Iterator[Billing]:
    """Three customers with a credit each. The last credit is in its quiet period."""
    with billing_database("sqlite", tmp_path) as engine:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        rules = structs.replace(RULES, credits_only=True, quiet_minutes=15)
        with serve_api(build_api(engine, rules, TOKEN, billing.clock, list, list), "billing"):
            for number, currency in enumerate(("CHF", "EUR", "CHF"), 1):
                billing.clock.now += HOUR
                same = {"subscription": f"S-{number}", "account": f"A-{number}", "currency": currency}
                billing.start(**same)
                billing.book(credit(f"{number}00.00", **same, **CALCULATION))
                BILLING.put(f"/customers/A-{number}", {"name": f"Customer {number}"})
            plan_transfers(engine, billing.clock)
            yield billing


def test_staff_make_download_and_settle_a_batch(browser: Browser, start_console: StartConsole, billing):
    with others_away() as others:
        kafka = others["GARANT_SLA_URL"].removeprefix("http://")
        page = open_page(browser, start_console(**others, GARANT_KAFKA_BOOTSTRAP=kafka), "/batches/new")
        expect(page.get_by_text("3 credits · CHF 400.00 · EUR 200.00")).to_be_visible()
        expect(page.locator(".list :checked")).to_have_count(2)
        assert find_accessibility_problems(page) == []
        expect(page.locator("output")).to_have_text("2 · CHF 100.00 · EUR 200.00")
        page.get_by_label("Select all").check()
        expect(page.locator("output")).to_have_text("3 · CHF 400.00 · EUR 200.00")
        billing.book(credit("10.00", total="110.00", revision=2, **CALCULATION))
        page.get_by_role("button", name="Create batch").click()
        expect(page.get_by_role("alert")).to_contain_text(f"{CREDIT} has changed")
        expect(page.get_by_text("CHF 110.00")).to_be_visible()
        expect(page.locator("output")).to_have_text("3 · CHF 410.00 · EUR 200.00")
        page.get_by_role("button", name="Create batch").click()
        page.get_by_label("File for").select_option("xero")
        page.get_by_role("button", name="Download").click()
        expect(page.get_by_role("alert")).to_have_count(3)
        assert find_accessibility_problems(page) == []
        page.get_by_label("Dates and amounts").select_option("dmy")
        page.get_by_label("Tax rate").fill("No VAT")
        page.get_by_label("Account code").fill("200")
        with page.expect_download() as download:
            page.get_by_role("button", name="Download").click()
        assert ",1,-110.00,,200,No VAT," in Path(download.value.path()).read_text()
        page.goto(f"/credits/{CREDIT}")
        expect(page.locator("#settle")).to_have_count(0)
        page.get_by_role("link", name="SLA-").click()
        page.get_by_label("Customer 2").check()
        page.get_by_role("button", name="Settle batch").click()
        expect(page.get_by_text("2 credits · CHF 410.00")).to_be_visible()
        expect(page.get_by_text("Left out")).to_be_visible()
        expect(page.get_by_label("Tax rate")).to_be_hidden()
        assert [billing.open_amounts(one).popitem()[1] for one in ("S-1", "S-2")] == ["0.00", "200.00"]
        for answer, notice, left in (("deleted", "cancelled", "200.00"), ("imported", "settled", "0.00")):
            page.goto("/batches/new")
            page.get_by_role("button", name="Create batch").click()
            page.get_by_text("Cancel batch").click()
            page.get_by_label("Was the batch imported?").select_option(answer)
            page.get_by_role("button", name="Confirm").click()
            expect(page.get_by_text(f"Batch {notice}.")).to_be_visible()
            assert billing.open_amounts("S-2").popitem()[1] == left
        page.get_by_role("link", name="Batches").click()
        expect(page.locator(".list li")).to_have_count(3)
        page.close()


@pytest.fixture
def sla_away(monkeypatch) -> Iterator[None]:
    with others_away() as others:
        monkeypatch.setenv("GARANT_SLA_URL", others["GARANT_SLA_URL"])
        yield


def test_the_credits_to_deduct_lead_to_a_batch_and_the_first_batch_brings_the_tab(console, sla_away):
    billing = Billing(console.billing, SetClock("2026-01-15T12:00:00.000Z"))
    billing.start()
    billing.book(credit("30.00"))
    plan_transfers(billing.engine, billing.clock)
    page = console.get("/invoices").text
    assert ('href="/batches/new"' in page, 'href="/batches"' in page) == (True, False)
    form = Form(console.get("/batches/new"))
    assert len({form.send(console).headers["location"] for _ in range(2)}) == 1
    assert 'href="/batches"' in console.get("/invoices").text


def test_the_command_makes_downloads_cancels_and_settles(billing, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert "for this batch: 2" in garant("credit batch make --key january --dry-run")
    assert garant_json("credit batch list") == []
    for _ in range(2):
        assert "is open; credits: 2 (CHF 100.00, EUR 200.00)" in garant("credit batch make --key january")
    (batch,) = (one["batch"] for one in garant_json("credit batch list"))
    garant(f"credit batch download {batch} --format quickbooks --notation mdy")
    (file := tmp_path / f"{batch}-quickbooks.csv").unlink()
    garant(f"credit batch download {batch}")
    assert f"{batch}-002,Customer 2,01/15/2026," in file.read_text()
    assert run(f"credit batch cancel {batch}").exit_code == 2
    assert "is settled; credits: 1" in garant(f"credit batch settle {batch} --rejected {batch}-002")
    assert [one["state"] for one in garant_json(f"credit batch list {batch}")] == ["settled", "cancelled"]
    assert "It is settled: do not import it" in garant(f"credit batch download {batch}")
    assert "is in a batch already" in run(f"credit batch make {CREDIT} --key again").output
    other = garant("credit batch make S-3/uptime/2025-11 --key again").splitlines()[-1].split()[0]
    assert "is cancelled" in garant(f"credit batch cancel {other} --reason not-imported")


def test_the_command_warns_of_a_fallen_credit(billing, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    batch = garant("credit batch make --key january").splitlines()[-1].split()[0]
    billing.book(credit("-40.00", total="60.00", revision=2, **CALCULATION))
    for step in ("list", "download", "settle"):
        assert f"than on {batch}-001 (due: CHF 60.00)" in run(f"credit batch {step} {batch}").output


def test_the_page_warns_of_a_fallen_credit(console, sla_away):
    billing = Billing(console.billing, SetClock("2026-01-15T12:00:00.000Z"))
    billing.start()
    billing.book(credit("30.00"))
    plan_transfers(billing.engine, billing.clock)
    address = Form(console.get("/batches/new")).send(console).headers["location"]
    billing.book(credit("-10.00", total="20.00", revision=2))
    page = console.get(address).text
    assert (page.count("declined or held: 1."), "Due now: CHF\xa020.00" in page) == (2, True)


def test_the_lists_follow_the_ledger_at_once(console, sla_away):
    billing = Billing(console.billing, SetClock("2026-01-15T12:00:00.000Z"))
    billing.start()
    for revision, address in enumerate(("/invoices", "/batches/new"), 1):
        billing.book(credit("30.00", total=f"{30 * revision}.00", revision=revision))
        assert f"CHF\xa0{30 * revision}.00" in console.get(address).text


def test_the_lists_are_not_ready_while_billing_starts(
    start_console: StartConsole, browser: Browser, tmp_path
):
    with billing_database("sqlite", tmp_path) as engine, others_away() as others:
        (billing := Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))).start()
        billing.book(credit("30.00"))
        plan_transfers(engine, billing.clock)
        rules = structs.replace(RULES, credits_only=True)
        api = build_api(engine, rules, TOKEN, billing.clock, list, list, is_started=lambda: False)
        with serve_api(api, "billing"):
            assert "not ready" in run("credit batch make --key january").output
            kafka = others["GARANT_SLA_URL"].removeprefix("http://")
            page = open_page(browser, start_console(**others, GARANT_KAFKA_BOOTSTRAP=kafka), "/credits")
            for address in ("/invoices/next", "/batches/new"):
                page.goto(address)
                expect(page.get_by_text("This list is not ready")).to_be_visible()
                expect(page.locator(".list li, .nothing")).to_have_count(0)
            page.close()


def test_staff_filter_by_country_and_name_each_tax_rate_once(
    browser, start_console, billing, tmp_path, monkeypatch
):
    BILLING.put("/customers/A-2", {"name": "Customer 2", "country": "DE"})
    assert "to deduct: 1 (EUR 200.00)" in garant("credit batch make --key eu --country de --dry-run")
    with others_away() as others:
        kafka = others["GARANT_SLA_URL"].removeprefix("http://")
        page = open_page(browser, start_console(**others, GARANT_KAFKA_BOOTSTRAP=kafka), "/batches/new")
        for link, rows in (("DE", 1), ("CHF", 0), ("All countries", 2), ("All currencies", 3)):
            page.get_by_role("link", name=link, exact=True).click()
            expect(page.locator(".list li")).to_have_count(rows)
        expect(page.locator(".list .title").nth(1)).to_have_text("Customer 2 Uptime in November 2025 · DE")
        page.get_by_role("button", name="Create batch").click()
        expect(page.get_by_text("Credit notes dated 15 January 2026")).to_be_visible()
        page.get_by_label("File for").select_option("quickbooks")
        page.get_by_label("Dates and amounts").select_option("dmy")
        page.get_by_label("Tax rate: Switzerland").fill("8.1%")
        page.get_by_role("button", name="Download").click()
        expect(page.get_by_label("Tax rate: Germany")).to_have_attribute("aria-invalid", "true")
        page.get_by_label("Tax rate: Germany").fill("19%")
        with page.expect_download() as download:
            page.get_by_role("button", name="Download").click()
        assert re.findall(r"[\d.]+%,\w+", Path(download.value.path()).read_text()) == ["8.1%,CHF", "19%,EUR"]
        page.goto("/batches")
        page.locator(".list a").click()
        expect(page.get_by_label("Tax rate: Germany")).to_have_value("19%")
        page.close()
    (batch,) = garant_json("credit batch list")
    monkeypatch.chdir(tmp_path)
    assert "tax rate: CH=8.1%, DE=19%." in garant(f"credit batch download {batch['batch']}")


def test_the_command_takes_one_tax_rate_or_one_for_each_country(billing, tmp_path, monkeypatch):
    def rates(options=""):
        garant(f"credit batch download {batch} --format quickbooks --notation dmy {options}")
        return [row.split(",")[-2] for row in Path(f"{batch}-quickbooks.csv").read_text().splitlines()[1:]]

    monkeypatch.chdir(tmp_path)
    BILLING.put("/customers/A-2", {"name": "Customer 2", "country": "DE"})
    batch = garant("credit batch make --key january").splitlines()[-1].split()[0]
    assert rates("--tax VAT=20") == rates() == ["VAT=20"] * 2
    assert "CH, DE all get" in run(f"credit batch download {batch}").output
    assert "is named for DE" in str(run(f"credit batch download {batch} --tax CH=8.1%").exception)
    assert rates("--tax CH=8.1% --tax de=19%") == ["8.1%", "19%"]
    assert rates("--tax One") == ["One"] * 2
    assert rates() == ["8.1%", "19%"]


def test_staff_reverse_lines_of_a_settled_batch(browser, start_console, billing):
    batch = garant("credit batch make --key january").splitlines()[-1].split()[0]
    garant(f"credit batch settle {batch}")
    with others_away() as others:
        kafka = others["GARANT_SLA_URL"].removeprefix("http://")
        page = open_page(browser, start_console(**others, GARANT_KAFKA_BOOTSTRAP=kafka), f"/batches/{batch}")
        page.get_by_label("Customer 2").check()
        page.get_by_text("Cancel the batch or its ticked lines").click()
        page.get_by_role("button", name="Confirm").click()
        expect(page.get_by_role("alert")).to_be_visible()
        assert find_accessibility_problems(page) == []
        page.get_by_label("Reason").select_option("deleted")
        page.get_by_role("button", name="Confirm").click()
        expect(page.get_by_text("Lines cancelled.")).to_be_visible()
        assert [billing.open_amounts(one).popitem()[1] for one in ("S-1", "S-2")] == ["0.00", "200.00"]
        page.close()
    assert "is cancelled" in garant(f"credit batch cancel {batch} --reason deleted --line {batch}-001")


def test_an_expired_credit_is_not_preselected_as_paid_before(console, sla_away):
    billing = Billing(console.billing, SetClock("2026-01-15T12:00:00.000Z"))
    billing.start()
    billing.book(credit("30.00", claim={"until": "2025-12-31"}))
    billing.book(credit("20.00", period="2025-12"))
    page = console.get("/credits/paid-before?day=2026-01-01").text
    assert re.findall(r'value="(\S+)" data-currency="CHF"( checked)?', page) == [
        ("30.00", ""),
        ("20.00", " checked"),
    ]


def test_a_credit_that_awaits_usage_is_not_chosen(browser, start_console, billing):
    def enter(month):
        BILLING.post("/usage", {"rows": [{"subscription": "S-1", "month": month, "amount": "10"}]})

    enter("2025-10")
    listed = garant("credit batch make --key january --dry-run")
    assert (bool(re.search(f"{CREDIT} .* usage", listed)), "for this batch: 1" in listed) == (True, True)
    with others_away() as others:
        kafka = others["GARANT_SLA_URL"].removeprefix("http://")
        page = open_page(browser, start_console(**others, GARANT_KAFKA_BOOTSTRAP=kafka), "/batches/new")
        expect(
            page.locator(".list li", has_text="Awaits usage fee").get_by_role("checkbox")
        ).not_to_be_checked()
        page.close()
    enter("2025-11")
    assert " usage" in garant("credit batch make --key january --dry-run")
    billing.book(credit("1.00", total="101.00", revision=2, **CALCULATION))
    billing.clock.now += HOUR // 2
    assert "for this batch: 3" in garant("credit batch make --key january --dry-run")
