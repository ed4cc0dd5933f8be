"""The seller's page."""

import re

from services.billing.api import build_api
from services.billing.tables import BILLING_DATABASE
from tests.cli.kit.commands import TOKEN, garant_json, serve_api
from tests.kit.databases import migrated_database
from tests.services.billing.kit.basics import DEFAULT_RULES
from tests.services.billing.kit.seller import QR_IBAN
from tests.services.billing.kit.seller_abroad import BARE
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.status.kit.basics import clock


def test_a_qr_iban_is_refused_beside_its_field_for_other_currencies_than_chf(tmp_path, clean_environment):
    seller = {"name": "A", "postal_code": "8001", "town": "Zürich", "country": "CH", "payment_days": "30"}
    with (
        migrated_database("sqlite", tmp_path, BILLING_DATABASE) as engine,
        serve_api(build_api(engine, DEFAULT_RULES, TOKEN, clock(), list, list), "billing"),
    ):
        browser = new_console(tmp_path, clock())
        sign_in(browser, "bruno")
        form = {**seller, "iban_CHF": QR_IBAN, "form": form_token(browser.get("/system/seller").text)}
        for field, more in (("iban_EUR", {}), ("other_iban", {"other_currency": "USD"})):
            page = browser.post("/system/seller", data={**form, **more, field: QR_IBAN}).text
            assert "A QR-IBAN is for CHF only" in page.partition(f'id="field-{field}-error"')[2][:200]
            assert "field-iban_CHF-error" not in page


def test_the_form_stores_the_issuer_and_rates_without_a_bank_account(tmp_path, clean_environment):
    with (
        migrated_database("sqlite", tmp_path, BILLING_DATABASE) as engine,
        serve_api(build_api(engine, DEFAULT_RULES, TOKEN, clock(), list, list), "billing"),
    ):
        browser = new_console(tmp_path, clock())
        sign_in(browser, "bruno")
        form = BARE | {"payment_days": "30", "form": form_token(browser.get("/system/seller").text)}
        for rates in ({"rate_0": "19 %"}, {"rate_1": "20,5", "since_1": "2027-01-01"}):
            form |= rates
            page = browser.post("/system/seller", data=form).text
            assert "Invoices will wait: Customers need payment instructions" in page
            seen = re.findall(r'name="seen" value="(\w+)"', page)
            browser.post("/system/seller", data=form | {"seen": seen}, follow_redirects=False)
        assert "field-since_2-error" in browser.post("/system/seller", data=form | {"rate_2": "7"}).text
        browser.post("/system/seller/issuer", data=form | {"issuer": "other"})
        found = garant_json("seller show")
    assert [one["percent"] for one in found["seller"]["vat_rates"]] == ["19", "20.5"]
    assert not found["invoiced_here"]
