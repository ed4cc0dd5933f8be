"""Open items, late invoices and changes of the billing period, in the console and at the command line."""

import re

import pytest
from msgspec import structs
from playwright.sync_api import expect

from services.billing.api import build_api
from shared.user_input.period_prices import convert_price, is_far_from
from tests.cli.kit.commands import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import CREDIT, RULES, Billing, billing_database, credit
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.console.kit.some_services import open_page, others_away

JANUARY, FEBRUARY = "2026-000001", "2026-000002"
YEARLY = "subscription billing-period S-1 2026-01-22 --term year --price"


@pytest.fixture
def billing(tmp_path, clean_environment):
    """A subscription of CHF 310 a month, whose January and February are invoiced."""
    with billing_database("sqlite", tmp_path) as engine, others_away() as others:
        for name, value in others.items():
            clean_environment.setenv(name, value)
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        billing.start(term="month", price="310.00", starts_on="2026-01-01")
        billing.issue("2026-02-01")
        with serve_api(build_api(engine, RULES, TOKEN, billing.clock, list, list), "billing"):
            yield billing


@pytest.fixture
def page(billing, browser, start_console):
    page = open_page(browser, start_console(), "/customers/A-1")
    yield page
    page.close()


def open_items():
    return [(one["kind"], one["amount"]) for one in garant_json("credit unsettled")["open_items"]]


def void_invoices():
    return [one["number"] for one in garant_json("invoice list") if one["voided_at"]]


def test_a_cancellation_voids_the_invoices_that_were_seen_and_the_refund_is_recorded(page):
    page.get_by_role("link", name="Cancel", exact=True).click()
    page.get_by_label("Cancellation date").fill("2026-02-01")
    page.get_by_role("button", name="Cancel subscription").click()
    expect(page.get_by_label(f"Void invoice {FEBRUARY}")).to_be_checked()
    assert garant_json("subscription show S-1")["ends_on"] is None
    assert find_accessibility_problems(page) == []
    page.get_by_role("button", name="Cancel subscription").click()
    refund = re.compile(r"If the customer paid, refund CHF\s310\.00 including any VAT")
    expect(page.get_by_role("link", name=refund)).to_be_visible()
    assert void_invoices() == [FEBRUARY]

    page.goto("/today")
    expect(page.get_by_role("link", name=refund)).to_be_visible()
    assert find_accessibility_problems(page) == []
    page.get_by_role("link", name="Whole list (1)").click()
    page.get_by_role("checkbox", name=refund).check()
    page.get_by_label("Reason").fill("PAY-17")
    assert find_accessibility_problems(page) == []
    page.get_by_role("button", name="Record").click()
    expect(page.get_by_text("Nothing to settle manually")).to_be_visible()
    page.goto("/customers/A-1")
    expect(page.get_by_text("refunded · PAY-17")).to_be_visible()
    page.get_by_role("button", name="Undo", exact=True).click()
    expect(page.get_by_role("link", name=refund)).to_be_visible()
    assert find_accessibility_problems(page) == []


def test_an_unticked_invoice_stays_on_the_list_which_leads_to_voiding_it(page):
    page.goto("/customers/subscriptions/S-1/cancel")
    page.get_by_label("Cancellation date").fill("2026-02-01")
    page.get_by_role("button", name="Cancel subscription").click()
    page.get_by_label(f"Void invoice {FEBRUARY}").uncheck()
    page.get_by_role("button", name="Cancel subscription").click()
    page.get_by_role("link", name="Record as settled").click()
    page.get_by_role("checkbox", name="Void an invoice").check()
    page.get_by_label("Reason").fill("voided")
    page.get_by_role("button", name="Record").click()
    expect(page.get_by_text("Open it and void it")).to_be_visible()
    page.get_by_role("link", name="Void an invoice").click()
    expect(page.get_by_label("Issue a replacement now")).not_to_be_checked()
    page.get_by_label("Reason").fill("cancelled")
    page.get_by_role("button", name="Void invoice").click()
    expect(page.get_by_text("Invoice voided.")).to_be_visible()


def test_a_stale_list_records_nothing_and_an_uncharged_period_gets_its_replacement(billing, page):
    billing.void(JANUARY)
    page.goto("/invoices/open-items")
    page.get_by_role("checkbox", name="Issue a replacement invoice").check()
    page.get_by_label("Reason").fill("INV-7")
    (item,) = (one for one in garant_json("credit unsettled")["open_items"] if one["kind"] == "not-invoiced")
    garant(f"credit settle-item {item['item']}=-310.00 --waive --reason goodwill --key K-1")
    page.get_by_role("button", name="Record").click()
    expect(page.get_by_text("Nothing was recorded")).to_be_visible()
    garant("credit settle-item --undo 1")
    page.reload()
    page.get_by_role("link", name="Issue a replacement invoice").click()
    page.get_by_role("button", name="Issue replacement").click()
    expect(page.get_by_text("replaced by this one")).to_be_visible()
    assert "not-invoiced" not in dict(open_items())


def test_the_billing_period_changes_after_a_preview_and_is_undone(billing, page):
    billing.book(credit("20.00"))
    page.get_by_role("link", name="Change billing period").click()
    expect(page.get_by_text(re.compile(r"CHF\s3.720\.00 per year"))).to_be_visible()
    page.get_by_label("Effective date").fill("2026-01-22")
    page.get_by_label("Price per new billing period").fill("310")
    page.get_by_role("button", name="Preview").click()
    expect(page.get_by_text("Enter the price of one new billing period")).to_be_visible()
    page.get_by_label("Price per new billing period").fill("3600")
    page.get_by_role("button", name="Change billing period").click()
    expect(page.get_by_text("Check this preview, then confirm")).to_be_visible()
    expect(
        page.get_by_text(re.compile(r"Unused days: 10\. Their CHF\s100\.00 .* is deducted"))
    ).to_be_visible()
    expect(page.get_by_text(re.compile(r"credit of CHF\s20\.00 is deducted: Uptime"))).to_be_visible()
    expect(page.get_by_text(re.compile(r"first invoice comes to CHF\s3.480\.00"))).to_be_visible()
    assert find_accessibility_problems(page) == []
    page.get_by_role("button", name="Change billing period").click()
    expect(page.get_by_role("link", name="Continues as S-1-2")).to_be_visible()
    expect(page.get_by_role("link", name="Continues S-1 ")).to_be_visible()
    assert void_invoices() == [FEBRUARY]
    assert find_accessibility_problems(page) == []

    (first,) = billing.issue("2026-01-22")
    page.get_by_role("link", name="Undo the change of billing period").click()
    expect(page.get_by_label(f"Void invoice {first.number}")).to_be_checked()
    assert find_accessibility_problems(page) == []
    page.get_by_role("button", name="Undo the change of billing period").click()
    expect(page.get_by_text("Subscription resumed.")).to_be_visible()
    expect(page.get_by_role("button", name="Undo cancellation")).to_have_count(0)  # both would run
    assert void_invoices() == [FEBRUARY, first.number]


def test_the_list_stays_when_another_system_issues_the_invoices(billing, tmp_path):
    billing.change_price("2026-02-01", "400.00")
    billing.book(credit("5.00", subscription="S-0"))
    rules = structs.replace(RULES, credits_only=True)
    with serve_api(build_api(billing.engine, rules, TOKEN, billing.clock, list, list), "billing"):
        console = new_console(tmp_path, billing.clock)
        sign_in(console, "anna")
        for path in ("/customers/A-1", "/invoices/open-items", "/today"):
            page = console.get(path).text
            assert re.search(r"Charge CHF\s90\.00 plus any VAT", page)
            assert 'name="item:' not in page
        assert 'href="/credits/S-0/uptime/2025-11"' in page
        for path in ("/invoices/open-items", "/invoices/open-items/1/undo?account=A-1"):
            assert console.post(path, data={"form": form_token(page)}).status_code == 403
        listed = garant("credit unsettled")
        assert (listed.count("-90.00"), listed.count(CREDIT.replace("S-1", "S-0"))) == (1, 1)


def test_a_script_that_cancels_voids_only_with_the_option(billing):
    assert (
        f"{FEBRUARY} stays payable without --void-invoices"
        in run("subscription cancel S-1 2026-02-01").stderr
    )
    assert open_items() == [("invoice-after-end", "310.00")]
    garant("subscription cancel S-1 2026-02-01 --void-invoices")
    assert open_items() == [("refund-if-paid", "310.00")]


def test_a_person_at_a_terminal_is_asked_about_each_invoice(billing, monkeypatch):
    monkeypatch.setattr("cli.commands.subscription.is_interactive", lambda: True)
    garant("subscription cancel S-1 2026-01-01", typed="n\ny\n")
    assert void_invoices() == [FEBRUARY]


def test_an_item_is_recorded_once_and_only_with_its_amount(billing):
    billing.cancel("2026-02-01")
    billing.void(FEBRUARY)
    (item,) = garant_json("credit unsettled")["open_items"]
    assert "refund it, including any VAT, if the invoice was paid" in garant("credit unsettled")
    settle = f"credit settle-item --reason PAY-17 --key K-1 {item['item']}"
    assert run(settle).exit_code == 2
    refusal(f"{settle}=300.00")
    assert garant(f"{settle}=310") == garant(f"{settle}=310.00")
    assert open_items() == []
    (record,) = garant_json("credit unsettled --recorded")
    garant(f"credit settle-item --undo {record['number']}")
    assert open_items() == [("refund-if-paid", "310.00")]


def test_a_command_changes_the_billing_period_and_undoes_that(billing):
    assert "equals 3720.00 per year" in run(f"{YEARLY} 310").stderr
    preview = garant(f"{YEARLY} 3600 --dry-run")
    assert re.search(rf"Unused days: 10, 100\.00 .*First invoice: 3500\.00.*{FEBRUARY}", preview, re.DOTALL)
    assert len(garant_json("subscription list")) == 1
    for _ in range(2):
        assert "S-1-2" in garant(f"{YEARLY} 3600 --void-invoices --key K-1")
    (first,) = billing.issue("2026-01-22")
    garant("subscription cancel S-1 --withdraw --void-invoices")
    assert void_invoices() == [FEBRUARY, first.number]


@pytest.mark.parametrize(
    ("term", "new_term", "typed", "is_far"),
    [
        ("month", "year", "100.00", True),
        ("month", "year", "1000.00", False),
        ("half-year", "year", "100.00", True),
        ("year", "half-year", "100.00", True),
        ("year", "month", "10.00", False),
    ],
)
def test_an_unconverted_price_is_caught_but_a_discount_is_not(term, new_term, typed, is_far):
    assert is_far_from(typed, convert_price("100.00", term, new_term)) == is_far
