"""Excluding downtime and withdrawing the exclusion, in a real browser."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from unittest.mock import MagicMock, Mock

from markupsafe import Markup
from msgspec import to_builtins
from playwright.sync_api import Page, expect

from garant.client import BILLING, STATUS
from garant.terms import Clause, Texts
from services.console.rendering import RENDERER, read_locale
from services.console.screens.targets.exclusions import begin_exclusion
from shared.previews.credit_preview import CreditChange, CreditPreview
from tests.services.console.kit.running import find_accessibility_problems


def test_an_exclusion_is_previewed_stated_and_withdrawn(olga: Page) -> None:
    month = (datetime.now(UTC).date() - timedelta(days=70)).replace(day=1)
    probing = {"host": "127.0.0.1", "checks": [{"check": "tcp:1"}], "locations": ["nowhere"]}
    STATUS.post("/targets", {"name": "Cellar", **probing})
    terms = {"price": "1200.00", "currency": "CHF", "term": "year", "deployment": "cloud", "language": "en"}
    terms |= {"starts_on": str(month), "invoice_from": str(month + timedelta(days=300))}
    for name in ("brewers", "vintners"):
        BILLING.post(
            "/subscriptions", {"account": name, "subscription": name, "targets": ["cellar"], **terms}
        )
    for state, first, last in ("up", 1, 28), ("down", 10, 12):
        times = {
            "starts_at": f"{month:%Y-%m}-{first:02}T09:00:00Z",
            "ends_at": f"{month:%Y-%m}-{last}T09:00:00Z",
        }
        STATUS.post("/targets/cellar/corrections", {"state": state, "reason": "From the log", **times})

    olga.goto("/targets/cellar")
    olga.get_by_role("link", name="Correct", exact=True).click()
    olga.wait_for_url("**/decide*")
    olga.get_by_role("link", name="Exclude downtime").click()
    olga.get_by_label("Cause", exact=True).fill("Flood <b>")
    olga.get_by_role("button", name="Preview credits").click()
    expect(olga.get_by_text("All affected customers")).to_be_visible()
    expect(olga.locator("#credit-preview")).to_contain_text("vintners")

    confirm = olga.get_by_role("button", name="Exclude downtime")
    olga.get_by_label("Only for some customers").check()
    olga.locator("#field-subscriptions").click()
    olga.get_by_role("option", name="brewers").click()
    confirm.click()
    expect(olga.get_by_text("changed since the last preview")).to_be_visible()
    expect(olga.get_by_text("Only brewers")).to_be_visible()
    expect(olga.locator("#credit-preview")).not_to_contain_text("vintners")
    assert find_accessibility_problems(olga) == []
    confirm.click()
    expect(olga.locator("li", has_text="brewers · Olga")).to_contain_text("Flood <b>")
    expect(olga.get_by_text("Has an exclusion")).to_be_visible()

    olga.get_by_role("button", name="Withdraw exclusion").click()
    expect(olga.locator("#credit-preview")).to_contain_text("brewers")
    olga.get_by_role("button", name="Withdraw exclusion").click()
    expect(olga.get_by_text("Withdrawn by Olga")).to_be_visible()
    expect(olga.get_by_text("Has an exclusion")).to_have_count(0)

    olga.goto(f"/targets/cellar/exclude?start={times['starts_at']}&cause=Fire&subscription=vintners")
    expect(olga.get_by_label("Cause", exact=True)).to_have_value("Fire")
    olga.get_by_role("button", name="vintners Remove").click()
    olga.get_by_role("button", name="Preview credits").click()
    expect(olga.get_by_text("Choose at least one customer")).to_be_visible()

    BILLING.post("/subscriptions", {"account": "bakers", "subscription": "bakers", "targets": [], **terms})
    query = f"start={times['starts_at']}&end={times['ends_at']}&cause=Fire&subscription=bakers"
    olga.goto(f"/targets/cellar/exclude?{query}")
    olga.get_by_role("button", name="Preview credits").click()
    expect(olga.get_by_text("‘bakers’ has never covered this target")).to_be_visible()

    olga.goto("/activity")
    expect(olga.locator("td[title=cellar] .id").first).to_have_text("Cellar")


def test_each_clause_is_offered_once_in_the_vendors_language() -> None:
    terms = {"clauses": [to_builtins(Clause(Texts("Force majeure", "Höhere Gewalt"), Texts("Floods")))]}
    request = Mock(profile=Mock(language="de"), start=lambda _: list)
    request.request.query_params.getlist.return_value = []
    request.status.call.return_value = [Mock(terms=one) for one in ({}, terms, terms)]
    begin_exclusion(request, "cellar")
    assert request.render.call_args.kwargs["clauses"] == [("Höhere Gewalt", "Höhere Gewalt")]


IDS = "A-1", "S-1", "S-1/uptime/2027-06", "uptime", "2027-06", "2027-06"


def read_preview(change: CreditChange) -> str:
    locale = read_locale("en", "targets")
    values = {"request": MagicMock(), "locale": locale, "t": locale.text, "credit_name": Mock()}
    values["customer_name"] = str
    macros = RENDERER.environment.get_template("targets/credit_preview.html").make_module(values)
    return Markup(macros.credits(CreditPreview([change]))).striptags()  # noqa: S704


def test_a_preview_says_how_much_of_a_decrease_was_already_deducted() -> None:
    words = read_preview(CreditChange(*IDS, "CHF", 60_00, 10_00, 60_00, "changed", deducted=40_00))
    assert "CHF 30.00 was already deducted or paid out, and will be" in words
    assert "CHF 40.00 was already deducted or paid out, so this change overpays CHF 30.00" in words


def test_a_preview_for_the_open_month_is_headed_by_the_expected_change() -> None:
    words = read_preview(CreditChange(*IDS, "CHF", 60_00, 0, 60_00, "expected"))
    assert "CHF 60.00 less in credits" in words
    assert "CHF 0.00 more" not in words
