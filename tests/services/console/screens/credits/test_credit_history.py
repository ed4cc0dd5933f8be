"""A credit's page says what happened to it, for staff and for the customer."""

import re

import pytest

from garant.client.billing.credits import RESTORED_REASON
from garant.client.billing.customers import Customer
from garant.money import Amount
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.offsets import offset_credits
from services.billing.customers.store import put_customer
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.invoices.settlements import settle_credit
from shared.database import write_transaction
from tests.services.billing.kit.basics import RULES, credit
from tests.services.billing.kit.seller import rules_with_seller
from tests.services.console.kit.console import new_console, sign_in
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import CLAIMABLE, portal_services

LOWERED, OFFSET = "S-4/uptime/2026-10", "S-4/uptime/2026-11"


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    with portal_services(tmp_path_factory.mktemp("history")) as running:
        yield running


@pytest.fixture
def read(services, tmp_path):
    """`read(credit, account)`: the words of the credit's page in the console, and in the portal."""
    console = new_console(tmp_path, services.clock)
    sign_in(console, "aude")

    def read_pages(name, account):
        pages = (
            site.get(f"/credits/{name}") for site in (console, new_portal(account, clock=services.clock))
        )
        return [" ".join(re.sub(r"<[^>]*>", " ", page.text).split()) for page in pages]

    return read_pages


def test_an_offset_is_nobodys_settlement_and_another_systems_document_need_not_be_an_invoice(services, read):
    billing, own = services.billing, {"subscription": "S-4", "account": "basic", "rule": "none"}
    billing.book(credit("50.00", period="2026-10", **own))
    settle_credit(billing.engine, "S-4", LOWERED, Amount(50_00), "K", "-", billing.clock, document="CN-7")
    billing.book(credit("-30.00", total="20.00", revision=2, period="2026-10", **own))
    billing.book(credit("30.00", period="2026-11", **own))
    with write_transaction(billing.engine) as connection:
        offset_credits(connection, "S-4", billing.clock())
    for page in read(LOWERED, "basic"):
        assert "CHF 50.00 deducted on document CN-7" in page
        assert "Excess of CHF 30.00 offset against another credit" in page
    for page in read(OFFSET, "basic"):
        assert "CHF 30.00 offset against a credit that was lowered after its deduction" in page
        assert "settled manually" not in page
    assert "All or part of it was offset" in read(OFFSET, "basic")[1]
    lowered = (
        "Deducted or paid out CHF 20.00 CHF 50.00 deducted on document CN-7. "
        "That is CHF 30.00 more than the revised"
    )
    assert lowered in read(LOWERED, "basic")[1]
    for path in "/credits", "/months/2026-10":
        assert "deducted on document CN-7." in new_portal("basic", clock=services.clock).get(path).text


def test_garants_own_credit_note_is_not_shown_as_a_manual_settlement(services, read, tmp_path):
    billing, rules = services.billing, rules_with_seller(tmp_path)
    with write_transaction(billing.engine) as connection:
        details = Customer(name="Ended SA", postal_code="1204", town="Genève", country="CH")
        put_customer(connection, "ended", details, billing.clock)
    billing.issue("2026-12-15", rules)
    billing.book(credit("10.00", period="2026-09", subscription="S-5", account="ended", rule="none"))
    (number,) = issue_credit_notes(billing.engine, rules, billing.clock)
    for page in read("S-5/uptime/2026-09", "ended"):
        assert f"CHF 10.00 settled by credit note {number}" in page
        assert "manually" not in page


def test_a_typed_reason_is_not_taken_for_garants_own_credit_note(services, read):
    billing, name = services.billing, "S-3/uptime/2026-09"
    billing.book(credit("10.00", period="2026-09", subscription="S-3", rule="none"))
    settle_credit(billing.engine, "S-3", name, Amount(10_00), "PAY-7", "credit note 7", billing.clock)
    for_staff, for_customer = read(name, "A-1")
    assert "CHF 10.00 settled manually: credit note 7" in for_staff
    assert "CHF 10.00 paid out" in for_customer
    assert "paid out or offset" not in for_customer


def test_the_day_of_a_restored_claim_is_not_shown_as_the_customers(services, read):
    record_claim(
        services.billing.engine,
        "S-1",
        Claim(CLAIMABLE, "anna", reason=RESTORED_REASON),
        "C",
        RULES.zone,
        services.clock,
    )
    for page in read(CLAIMABLE, "A-1"):
        assert ("the day of the request is no longer known" in page, "Claimed on" in page) == (True, False)
