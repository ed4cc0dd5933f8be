"""A vendor outside Switzerland answers the first question, and meets no Swiss default after that."""

import re

import pytest
from PIL import Image
from playwright.sync_api import expect

from garant.choices import LANGUAGES
from services.billing.invoices.documents.document import invoice_locale
from shared.database import wall_clock
from shared.locales.locale import Locale, format_for_country
from shared.profile.region import suggest_settings
from shared.terms.drafts.public_holidays import read_region
from shared.terms.drafts.shapes import shape_terms
from shared.terms.drafts.terms_file import read_terms_file
from shared.user_input.numbers import read_amount
from tests.cli.kit.commands import garant, garant_json, refusal, run
from tests.kit.stored_terms import store_terms
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.console.kit.some_services import databases

__all__ = ["databases"]

BERLIN = "settings set --country Deutschland --currency eur --zone Europe/Berlin --language Deutsch"
START = "subscription start S-1 --account A-1 --price 1234,50 --starts-on 2026-01-01 --target shop"
START += " --allow-unknown-targets"
SWISS = r"(?i:\bchf|z[uü]ri?ch|zurigo|swiss|switz|schweiz|suisse|svizz|[ck]anton)|\bCHE?\b|\.ch\b|\d’\d|MWST"


def test_the_country_fills_in_the_first_form(databases, browser, start_console):
    with signed_in(browser, start_console(), "Ida") as page:
        page.get_by_label("Company", exact=True).fill("Lone Star Inc.")
        page.get_by_label("Country").select_option("US")
        expect(page.get_by_label("Currency")).to_have_value("USD")
        page.get_by_role("button", name="Save").click()
        expect(page.locator("#field-zone-error")).to_be_visible()
        assert find_accessibility_problems(page) == []
        page.get_by_label("Time zone").select_option("America/Chicago")
        page.get_by_role("button", name="Save").click()
        expect(page.locator("main .head")).to_contain_text("America/Chicago")
        expect(page.locator("#region, #step-terms")).to_have_count(0)


def test_the_first_form_keeps_the_language_that_the_reader_reads_or_chose(databases, browser, start_console):
    with signed_in(browser, start_console(), "Ida", locale="fr-CH") as page:
        for country, currency, language in (("CH", "CHF", "fr"), ("DE", "EUR", "it")):
            page.locator("#field-country").select_option(country)
            expect(page.locator("#field-currency")).to_have_value(currency)
            expect(page.locator("#field-language")).to_have_value(language)
            page.locator("#field-language").select_option("it")


@pytest.mark.slow
def test_nothing_on_the_screens_of_a_german_installation_is_swiss(databases, tmp_path):
    def find_swiss(*paths):
        found = set()
        for language in LANGUAGES:
            for path in paths:
                page = console.get(path, headers={"Accept-Language": language})
                assert page.status_code == 200, path
                shown = re.sub(r'<option(?![^>]*selected).*|<input type="hidden".*', "", page.text)
                found |= {(path, line) for line in shown.splitlines() if re.search(SWISS, line)}
        return found

    garant(BERLIN)
    sign_in(console := new_console(tmp_path, wall_clock), "bruno")
    forms = [f"/customers/{one}" for one in ("subscriptions/new", "subscriptions/import", "A-1/address")]
    assert not find_swiss("/today", "/terms", "/terms/new", "/settings", "/system/seller", *forms)
    (file := tmp_path / "terms.json").write_text(garant("terms template --effective-on 2026-01-01"))
    garant(f"terms publish {file}")
    store_terms(databases[0], shape_terms("built-in", "Europe/Berlin"))
    garant(START)
    garant("customer put A-1 --name Spree")
    assert "1.234,50\u00a0EUR" in console.get("/customers/A-1", headers={"Accept-Language": "de"}).text
    assert not find_swiss(
        "/today",
        "/customers",
        "/customers/A-1",
        "/invoices/next/S-1",
        "/credits",
        "/tickets",
    )


def test_support_hours_that_are_added_to_first_terms_suit_the_currency(databases, tmp_path):
    garant("settings set --country JP --currency JPY --zone Asia/Tokyo --language en")
    sign_in(console := new_console(tmp_path, wall_clock), "bruno")
    price = shape_terms("built-in", currency="JPY").quota.chf_per_hour
    assert price > 10_000
    assert f'value="{price}"' in console.get("/terms/new").text


def test_commands_and_imports_follow_the_settings_and_leave_known_customers_alone(databases, tmp_path):
    garant("customer put OLD --name Muster")
    garant(BERLIN)
    sheet, file = tmp_path / "customers.csv", tmp_path / "terms.yaml"
    rows = [f"S-{one},{one},10,year,2026-01-01,Name,Town" for one in ("OLD", "NEW")]
    sheet.write_text("\n".join(["subscription,account,price,term,starts_on,name,town", *rows]))
    for command in (START, f"subscription import {sheet}"):
        assert "publish your terms first" in refusal(command)
    for command in ("terms template --yaml", "terms show"):
        file.write_text(garant(command, "--effective-on", "2026-01-01"))
        assert not re.findall(SWISS, file.read_text())
        terms = read_terms_file(file).terms
        assert terms == shape_terms("built-in", "Europe/Berlin")
    for engine in databases:
        store_terms(engine, terms)
    assert "fixed the time zone as Europe/Berlin" in refusal("settings set --zone UTC")
    garant("contact put eva --account A-1")
    assert garant_json("contact list")[0]["language"] == "de"
    garant(START)
    answers = "--currency EUR --confirm no-targets --on-conflict sheet"
    assert "taken to be in yours: 1" in run(f"subscription import {sheet} {answers}").output
    garant("customer put A-1 --name Spree --vat-number DE136695976")
    garant("customer put OLD --name Muster --town Bern")
    assert {(one["currency"], one["language"]) for one in garant_json("subscription list")} == {("EUR", "de")}
    assert [garant_json("customer show", one)["country"] for one in ("OLD", "NEW", "A-1")] == [
        "CH",
        "DE",
        "DE",
    ]
    Image.new("RGB", (9, 9)).save(logo := tmp_path / "logo.png")
    for option in (f"--logo={logo}", "--no-logo"):
        garant("settings set", option)
        assert bool(garant_json("settings show")["logo"]) == (option != "--no-logo")


def test_a_country_suggests_only_what_is_certain():
    found = [" ".join(suggest_settings(one).values()) for one in ("DE", "GB", "US", "IN", "??")]
    assert found == ["EUR Europe/Berlin de", "GBP Europe/London en", "USD  en", "INR Asia/Kolkata en", "  en"]
    assert (read_region("NW").code, read_region("NW", "DE").code) == ("CH-NW", "DE-NW")


def test_shown_amounts_can_be_typed_back_and_issued_documents_keep_their_format():
    format_for_country("DE")
    for language in LANGUAGES:
        assert read_amount(Locale(language, {}).money("-1234.00", "EUR"), "EUR") == -123_400
    assert Locale("de", {}).percent("99.950") == "99,950\u00a0%"
    assert invoice_locale("de").decimal("12000.0050") == "12’000.0050"
    assert invoice_locale("de").money("1234.50", "CHF") == "CHF\u00a01’234.50"


def test_english_is_american_in_the_united_states_but_values_stay():
    locale = Locale("en", {"line": "Colour, Town: {organisation} cancelled"})
    assert locale.text("line", organisation="Cape Town") == "Colour, Town: Cape Town cancelled"
    format_for_country("US")
    assert locale.text("line", organisation="Cape Town") == "Color, City: Cape Town canceled"


def test_german_has_its_sharp_s_outside_switzerland_but_names_stay():
    locale = Locale("de", {"bye": "Grüsse an {name}: gemäss Schlüssel geschlossen, ausser Massenmails"})
    assert "ß" not in locale.text("bye", name="Gross")
    format_for_country("DE")
    assert (
        locale.text("bye", name="Gross") == "Grüße an Gross: gemäß Schlüssel geschlossen, außer Massenmails"
    )
    assert locale.spell("Beträge ohne MwSt.") == "Beträge ohne USt."


@pytest.mark.slow
def test_an_american_seller_learns_the_limits_first_and_needs_no_vat_or_iban(
    databases, browser, start_console
):
    console = start_console()
    with signed_in(browser, console, "Ida") as page:
        page.get_by_label("Country").select_option("US")
        expect(page.locator("#region")).to_contain_text("can’t calculate sales tax")
    with signed_in(browser, console, "Bruno") as page:
        page.goto(page.url.replace("/today", "/system/seller"))
        page.get_by_label("Company").fill("Longhorn")
        page.get_by_label("Country").select_option("US")
        expect(page.locator("#limits")).to_contain_text("can’t calculate sales tax")
        typed = {"City": "Austin", "State": "TX", "ZIP code": "78701", "Payment instructions": "ACH 1"}
        for label, value in typed.items():
            page.get_by_label(label).fill(value)
        page.get_by_role("button", name="Review").click()
        expect(page.locator("#follows")).to_contain_text("We charge no tax")
        page.get_by_label("We charge no tax").check()
        page.get_by_role("button", name="Save seller").click()
        expect(page.locator("#follows")).not_to_contain_text("will wait")
        assert not re.search("VAT|IBAN", page.inner_text("main"))
        assert find_accessibility_problems(page) == []
        page.get_by_role("button", name="Save seller").click()
        page.wait_for_url("**/today")
        page.goto("/system/seller")
        expect(page.get_by_label("We charge no tax")).to_be_checked()
    stored = garant_json("seller show")["seller"]
    assert (stored["name"], stored["state"], stored["charges_no_tax"]) == ("Longhorn", "TX", True)


def test_the_command_sets_the_languages_and_leaves_them_alone_otherwise(databases):
    garant("settings set --languages en,Deutsch")
    garant("settings set --product Cloud")
    assert garant_json("settings show")["languages"] == "de,en"
