"""An edit form changes only what its user changed."""

import re

import pytest

from garant.client import BILLING, ServiceClient
from garant.client.billing.stripe_sync import LIST_STRIPE_PRODUCTS
from garant.client.billing.subscriptions import GET_REGION
from services.console.staff.request import RequestContext
from shared.pages.form_merge import FormFields, merge_fields
from tests.kit.source_files import TEMPLATE_ROOTS
from tests.services.console.kit.console import open_form, submitted_fields
from tests.services.console.kit.picker import console  # noqa: F401


@pytest.mark.parametrize(
    ("name", "opened", "sent", "current", "merged", "is_conflict"),
    [
        ("text", "a", "a", "b", "b", False),
        ("text", "a", "b", "a", "b", False),
        ("text", "a", "b", "b", "b", False),
        ("text", "a", "b", "c", "b", True),
        ("text", "a", "", "c", "", True),
        ("text", "a", "a", "", "", False),
        ("text", "\na\nb", "a\r\nb", "c", "c", False),
        ("box", None, None, "on", "on", False),
        ("box", "on", "on", None, None, False),
        ("box", "on", None, "on", None, False),
        ("box", None, "on", None, "on", False),
        ("picked", "a b c", "a c d e", "a b e f", "a e f d", False),
    ],
)
def test_a_field_gets_the_change_of_either_side(name, opened, sent, current, merged, is_conflict):
    *sides, expected = ({} if one is None else {name: one} for one in (opened, sent, current, merged))
    assert merge_fields(*sides) == (expected, [name] * is_conflict)


def test_the_opened_values_are_what_a_browser_submits_without_passwords():
    fields = FormFields("""
        <input name="line" value="a &amp; b"><textarea name="text">1 &lt; 2\n3</textarea>
        <input type="checkbox" name="on" checked><input type="checkbox" name="off">
        <input type="radio" name="radio" value="1" checked><input type="radio" name="radio" value="2">
        <select name="first"><option value="1">One</option><option value="2">Two</option></select>
        <select name="last"><option value="1">One</option><option value="2" selected>Two</option></select>
        <input type="password" name="secret" value="x"><input name="zone" value="x" disabled>
        <input type="hidden" name="seen" value="x" data-no-merge>""")
    expected = {"line": "a & b", "text": "1 < 2\n3", "on": "on", "radio": "1", "first": "1", "last": "2"}
    assert (fields.values, fields.labels) == (expected, {"first": "One", "last": "Two"})


def test_a_form_that_was_shown_again_still_keeps_the_changes_of_others(console):  # noqa: F811
    path, id = "/customers/c/address", "address-c"
    form = open_form(console, path, id)
    BILLING.put("/customers/c", {"name": "Twin AG", "town": "Nyon"})
    form = submitted_fields(console.post(path, data=form | {"town": "Bern", "email": "?"}).text, id)
    BILLING.put("/customers/c", {"name": "Twin GmbH", "town": "Sion"})

    page = console.post(path, data=form | {"email": ""}).text
    assert ("Saved in the meantime: Sion" in page, BILLING.get("/customers/c")["town"]) == (True, "Sion")
    console.post(path, data=submitted_fields(page, id))
    assert {"name": "Twin GmbH", "town": "Bern"}.items() <= BILLING.get("/customers/c").items()


@pytest.mark.parametrize("is_scheduled", [False, True])
def test_a_subscription_keeps_the_price_and_targets_that_a_colleague_set(console, is_scheduled):  # noqa: F811
    path, id, stored = "/customers/subscriptions/S-2/change", "change-S-2", "/subscriptions/S-2"
    BILLING.post(f"{stored}/changes", {"targets": ["a"], "effective_on": "2025-01-01"})
    form = open_form(console, path, id)
    day = form["effective_on"] if is_scheduled else "2026-01-01"
    BILLING.post(f"{stored}/changes", {"targets": ["a", "b"], "price": "1500", "effective_on": day})

    page = console.post(path, data=form | {"picked": "a c"}).text
    assert "updated this subscription" in page
    console.post(path, data=submitted_fields(page, id))
    saved = BILLING.get(stored, on=form["effective_on"])
    assert (saved["price"], saved["targets"]) == ("1500.00", ["a", "b", "c"])


def test_a_suggested_country_is_not_taken_for_a_stored_one(console, monkeypatch):  # noqa: F811
    path = "/customers/new-one/address"
    monkeypatch.setattr(RequestContext, "region", GET_REGION.read({"country": "DE"}))
    form = open_form(console, path, "address-new-one")
    monkeypatch.setattr(RequestContext, "region", GET_REGION.read({}))  # as if billing had not answered

    console.post(path, data=form | {"name": "Neu GmbH"})
    assert BILLING.get("/customers/new-one")["country"] == "DE"


def test_a_stripe_product_keeps_a_plan_that_the_terms_lack(console, monkeypatch):  # noqa: F811
    sla = {"has_sla": True, "plan": "gold", "deployment": "cloud", "targets": []}
    product = {"product": "p", "name": "Shop", "subscriptions": 1}
    product["sla"] = sla | {"keeps_targets": True, "without_usage": False}
    call, products = ServiceClient.call, LIST_STRIPE_PRODUCTS.read([product])

    def answer(client, endpoint, *args, **more):
        return products if endpoint is LIST_STRIPE_PRODUCTS else call(client, endpoint, *args, **more)

    monkeypatch.setattr(ServiceClient, "call", answer)
    assert open_form(console, "/customers/subscriptions/stripe/product?id=p", "product")["plan"] == "gold"


def test_every_form_that_is_prefilled_from_a_record_says_that_it_edits():
    found = {
        re.search(r'\bid="?(\w+)', call)[1]
        for root in TEMPLATE_ROOTS
        for path in root.glob("*/*.html")
        for call, fields in re.findall(r"call ui\.form\((.*?)%\}(.*?)\{% endcall", path.read_text(), re.S)
        if "edits=" not in call and re.search(r"\bvalue=\w+\.\w+\b(?!\()", fields)
    }
    # These record a decision, send an email, or have only the field that their user came to change.
    assert found == {"decline", "reply", "signature", "new"}
