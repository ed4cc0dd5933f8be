"""Customers read names where there are any, and learn none of another customer's."""

import re

import pytest

from garant.client import STATUS, SUPPORT
from garant.client.status.account_month import GET_ACCOUNT_MONTH
from garant.client.support.profile import UPDATE_PROFILE
from services.billing.tables import BRANDS
from services.support.mail.writing.brand_email import read_brand
from shared.profile.subscription_names import name_subscriptions
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import CLAIMABLE, portal_services

NAMES = {"app": "Patient <app>", "shop": "Online shop", "other": "Other SA’s server"}


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    with portal_services(tmp_path_factory.mktemp("portal"), NAMES) as running:
        SUPPORT.call(UPDATE_PROFILE, body={"company": "Longhorn, Inc.", "product": "Longhorn"})
        with running.inbox.engine.connect() as connection:
            BRANDS.save(running.billing.engine, read_brand(connection))
        yield running


@pytest.mark.parametrize(
    ("plans", "product", "names"),
    [
        ({"a": "Pro", "b": None}, "Longhorn", ["Longhorn Pro", "Longhorn"]),
        ({"a": "Longhorn Plus"}, "Longhorn", ["Longhorn Plus"]),
        ({"a": "Pro", "b": "Pro"}, "Longhorn", ["Longhorn Pro (a)", "Longhorn Pro (b)"]),
        ({"a": "Pro", "b": None, "c": None}, "", ["Pro", "b", "c"]),
    ],
)
def test_a_subscription_shows_its_id_only_to_tell_it_from_another(plans, product, names):
    assert list(name_subscriptions(plans, product).values()) == names


def test_a_product_name_is_left_out_only_if_it_is_a_word_of_the_plan():
    names = name_subscriptions({"a": "Capital", "b": "API Pro"}, "Longhorn", {"a": "API", "b": "API"})
    assert names == {"a": "API Capital", "b": "API Pro"}


def test_an_account_gets_the_names_of_its_own_targets_only(services):
    def names_of(account):
        return STATUS.call(GET_ACCOUNT_MONTH, account, "current").target_names

    assert names_of("A-1") == {"app": "Patient <app>", "shop": "Online shop"}
    assert names_of("ended") == {"app": "Patient <app>"}


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("/", "Patient &lt;app&gt; Down db Up"),
        ("/months/2026-11", "Longhorn Quarterly Assessed"),
        ("/credits", "Uptime in November 2026 Longhorn (S-1) Claim by"),
        (f"/credits/{CLAIMABLE}", "Uptime in November 2026 Longhorn (S-1) Ready"),
        ("/invoices", "· Longhorn (S-3)"),
        ("/tickets", "Muster &amp; Söhne AG"),
    ],
)
def test_pages_have_names_instead_of_ids(services, path, expected):
    """Billing knows no plans here, so its pages need the ids to tell the two subscriptions apart."""
    html = new_portal("A-1", clock=services.clock).get(path).text
    words = " ".join(re.sub(r"<[^>]*>", " ", html).split())

    assert expected in words
    assert not re.search(r" (S-\d|A-1)\b", words)


def test_a_statement_has_them_too(services):
    text = text_of(new_portal("A-1", clock=services.clock).get("/statements/2026-11.pdf").content)

    assert "Longhorn Patient <app>, db" in text
    assert "Longhorn Quarterly Online shop" in text
    assert not re.search(r"\bS-\d\b", text)
