"""Staff give goodwill and take it back, in a real browser and by command."""

from __future__ import annotations

import time

import pytest
from playwright.sync_api import Browser, expect

from garant.client import BILLING
from garant.time import DAY, format_instant
from services.console.screens.status_page.impact import _read_goodwill
from tests.cli.kit.commands import garant
from tests.services.console.kit.running import find_accessibility_problems, signed_in


@pytest.fixture
def account(address: str) -> str:
    """A new customer, whose subscription and target have the same id."""
    del address
    id, starts_on = f"muster-{time.time_ns()}", format_instant(time.time_ns() // 10**6 - 2 * DAY)[:10]
    ids = {"account": id, "subscription": id, "targets": [id], "starts_on": starts_on}
    BILLING.post(
        "/subscriptions", ids | {"deployment": "cloud", "price": "1200", "term": "year", "language": "en"}
    )
    return id


def test_goodwill_is_previewed_given_shared_and_taken_back(
    browser: Browser, address: str, account: str
) -> None:
    with signed_in(browser, address, "Bruno") as page:
        page.goto(f"/customers/{account}")
        page.get_by_role("link", name="Give goodwill").click()
        page.get_by_label("Credit for each").fill("20000")
        page.get_by_label("Reason").fill("Sorry for <b>Monday</b>")
        page.get_by_role("button", name="Preview").click()
        expect(page.get_by_text("A daily limit would hold 1")).to_be_visible()
        assert not find_accessibility_problems(page)
        page.get_by_label("Credit for each").fill("12,5 %")
        page.get_by_role("button", name="Give goodwill").click()
        expect(page.get_by_text("changed since the last preview")).to_be_visible()
        expect(page.get_by_label("Unit")).to_have_value("percent")
        assert BILLING.get("/credits", account=account) == []
        page.get_by_role("button", name="Give goodwill").dblclick()
        expect(page.locator("#explanation")).to_contain_text("Sorry for <b>Monday</b>")
        assert [one["granted"] for one in BILLING.get("/credits", account=account)] == ["12.50"]

        page.get_by_role("link", name="Take goodwill back").click()
        page.get_by_label("Reason").fill("Wrong customer")
        page.get_by_role("button", name="Preview").click()
        page.get_by_role("button", name="Take goodwill back").click()
        page.locator("button[name=link]").click()
        page.goto(page.locator("a.long").inner_text())
        expect(page.locator("#explanation")).to_contain_text("Taken back: Wrong customer")
        assert not any(word in page.content().lower() for word in ("bruno", "recalculation"))


def test_a_link_fills_the_form_in_for_all_who_used_a_target(
    browser: Browser, address: str, account: str
) -> None:
    at = format_instant(time.time_ns() // 10**6)
    with signed_in(browser, address, "Bruno") as page:
        page.goto(f"/credits/goodwill?target={account}&at={at}&amount=5&reason=Sorry")
        expect(page.get_by_label("At this time")).not_to_have_value("")
        page.get_by_role("button", name="Preview").click()
        expect(page.locator("#goodwill-preview")).to_contain_text(account)
        page.locator("#field-subscriptions").fill(account)
        page.get_by_role("button", name="Preview").click()
        expect(page.get_by_text("either customers or a target")).to_be_visible()
        page.locator(".pair .chip").click()
        page.locator("#field-subscriptions").fill("nobody")
        page.get_by_role("button", name="Preview").click()
        expect(page.get_by_text("Nothing matches ‘nobody’")).to_be_visible()


def test_the_commands_give_explain_and_take_back(account: str) -> None:
    give = f"credit give --target {account} --percent 10 --key {account} --reason Sorry"
    assert "10.00" in garant(f"{give} --dry-run")
    assert "given: 1" in garant(give)
    assert "nothing changed" in garant(give)
    (credit,) = (one["credit"] for one in BILLING.get("/credits", account=account))
    garant(f"credit decline {credit} --reason Overdue")
    assert "10.00 is declined: Overdue" in garant(f"explain {credit}")
    assert "taken back: 1" in garant(f"credit take-back {credit} --reason Mistake")
    assert "10.00 taken back: Mistake" in garant(f"explain {credit}")


def test_an_incidents_goodwill_is_read_beyond_the_first_page(account, monkeypatch):
    for number in (1, 2, 3):
        garant(f"credit give {account} --amount {number}.00 --key {account}-{number} --reason Sorry")
    since = min(one["booked_at"] for one in BILLING.get("/credits", account=account))
    monkeypatch.setattr("garant.client._PAGE", 1)
    gifts = [one.granted for one in _read_goodwill(BILLING, since) if one.account == account]
    assert gifts == ["3.00", "2.00", "1.00"]
