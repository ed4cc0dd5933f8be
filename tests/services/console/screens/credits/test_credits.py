"""What people do with credits, in a real browser: understand one, release it, settle it, and show it to the
customer. Each credit follows from probe results, as for real customers."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Browser, Page, expect

from garant.client import BILLING, quote_path
from garant.events import DowntimeCorrected
from garant.events.codec import encode
from garant.time import DAY, HOUR, Instant, parse_instant
from shared.calendar import add_months, day_start, month_of
from tests.kit.garant_up import garant_in
from tests.kit.waiting import eventually
from tests.services.console.kit.credits import GrantCredit, grant_credit
from tests.services.console.kit.running import find_accessibility_problems, follow_main_action, signed_in
from tests.services.sla.kit.story import corrected

__all__ = ["grant_credit"]

VERIFIED = re.compile(r"Verified( from a checkpoint)?\.")
"""Which one depends on how long other tests have made the journal."""
HELD = "12000000.00"
"""A yearly price of which two days are more than a customer may get on one day."""


@pytest.fixture
def page(browser: Browser, address: str) -> Iterator[Page]:
    """Bruno's browser: he is in billing."""
    with signed_in(browser, address, "Bruno") as page:
        yield page


def open_credit(page: Page, credit: dict[str, Any]) -> None:
    page.goto(f"/credits/{quote_path(credit['credit'])}")


def test_a_held_credit_is_understood_and_released_by_mouse(page: Page, grant_credit: GrantCredit) -> None:
    credit = grant_credit(HELD)
    page.locator(f"a[href*='{credit['account']}%2Foutage']").click()
    page.get_by_text("What this is based on").click()
    expect(page.get_by_text("For every outage of more than 24 hours")).to_be_visible()
    expect(page.get_by_text("1 day 6 h", exact=True)).to_be_visible()
    expect(page.locator("svg.location rect.down")).to_have_count(2)
    expect(page.get_by_text("Day 2, starting")).to_be_visible()
    expect(page.get_by_text(VERIFIED)).to_be_visible()
    page.get_by_text("Supporting probe results").click()
    expect(page.get_by_text("refused")).to_be_visible()
    assert find_accessibility_problems(page) == []

    page.get_by_role("button", name="Release CHF").click()
    expect(page.get_by_text("This field is required.")).to_be_visible()
    page.get_by_label("Reason for release").fill("The data centre had no power.")
    page.get_by_role("button", name="Release CHF").click()
    expect(page.get_by_text("Credit released.")).to_be_visible()
    expect(page.get_by_text("The data centre had no power.")).to_be_visible()
    (release,) = BILLING.get(f"/credits/{credit['credit']}")["releases"]
    assert release["author"] == "bruno"


def test_today_leads_from_a_credit_for_a_mistyped_target_to_its_correction(page, installation, tmp_path):
    account, month = f"typo-{time.time_ns()}", add_months(month_of(datetime.now(UTC).date()), -2)
    start, end = (day_start(day, "Europe/Zurich") for day in (month, add_months(month, 1)))
    history = [
        corrected(start, end, "up", at=end, target=account),
        corrected(start + DAY, start + DAY + 120_000, "down", at=end, target=account),
    ]
    (tmp_path / "history.jsonl").write_bytes(b"\n".join(map(encode, history)))
    garant_in(installation)("publish", str(tmp_path / "history.jsonl"))
    sold = {
        "deployment": "cloud",
        "price": "1200.00",
        "term": "year",
        "starts_on": str(month),
        "language": "en",
    }
    ids = {"account": account, "subscription": account, "targets": [account, "shpo"]}
    BILLING.post("/subscriptions", sold | ids)
    eventually(lambda: BILLING.get("/credits", account=account, status="held"))
    page.reload()
    page.locator("li", has_text=f"{account} · Gaps in monitoring").get_by_role("link").click()
    expect(page.get_by_role("heading", name="shpo No such target")).to_be_visible()
    assert find_accessibility_problems(page) == []
    page.get_by_role("link", name="Change the subscription").click()
    page.get_by_role("button", name="shpo").click()
    page.get_by_role("button", name="Save").click()
    eventually(lambda: [one["granted"] for one in BILLING.get("/credits", account=account)] == ["0.00"])


def test_a_shorter_outage_with_the_same_credit_is_shown_with_both_lengths(
    page: Page, grant_credit: GrantCredit, installation: dict[str, str], tmp_path: Path
) -> None:
    credit = grant_credit()
    start, account = parse_instant(credit["period"]), credit["account"]
    end = start + 54 * HOUR
    # In a closed month, an outage is credited before its last results are read. A third day makes the
    # credit's last calculation the same on any date.
    longer = corrected(start, end, "down", at=end, target=account)
    shorter = corrected(end - 4 * HOUR, end, "up", at=end + HOUR, target=account)
    (tmp_path / "corrections.jsonl").write_bytes(b"\n".join(map(encode, [longer, shorter])))
    garant_in(installation)("publish", str(tmp_path / "corrections.jsonl"))
    eventually(lambda: BILLING.get(f"/credits/{credit['credit']}")["granted"] != credit["granted"])
    eventually(lambda: "Changed since" in garant_in(installation)("explain", credit["credit"]))
    open_credit(page, credit)
    expect(page.get_by_text("2 days 2 h", exact=True)).to_be_visible()
    expect(page.get_by_text("Downtime was 2 days 6 h then.")).to_be_visible()
    expect(page.get_by_text(VERIFIED)).to_be_visible()


def test_staff_download_the_evidence_and_see_which_time_was_corrected(
    page: Page, grant_credit: GrantCredit, installation: dict[str, str], tmp_path: Path
) -> None:
    credit = grant_credit()
    account, end = credit["account"], parse_instant(credit["period"]) + 30 * HOUR
    longer = DowntimeCorrected(
        account, Instant(end), Instant(end + DAY), "down", "Cable", "bruno", Instant(end)
    )
    (tmp_path / "correction.jsonl").write_bytes(encode(longer))
    garant_in(installation)("publish", str(tmp_path / "correction.jsonl"))
    eventually(lambda: BILLING.get(f"/credits/{credit['credit']}")["granted"] != credit["granted"])
    open_credit(page, credit)
    expect(page.get_by_text("Corrected by us: down")).to_be_visible()
    expect(page.locator(".timeline span.stated")).to_have_text("Corrected")
    with page.expect_download() as download:
        page.locator("#evidence-file summary").click()
        page.get_by_role("link", name="Download evidence file").click()
    totals = garant_in(installation)("replay", str(download.value.path()), "--credits")
    total = BILLING.get(f"/credits/{credit['credit']}")["granted"]
    assert re.search(f"{credit['credit']} .* CHF +{total}\n", totals)


def test_the_held_credits_of_the_list_are_released_together(page: Page, grant_credit: GrantCredit) -> None:
    credits = [grant_credit(HELD) for _ in range(2)]
    page.goto("/credits?status=held&q=muster-")
    page.locator("#release-all summary").click()
    page.get_by_label("Reason for release").fill("The data centre had no power.")
    page.get_by_role("button", name="Release CHF").click()
    expect(page.get_by_text("credits released.")).to_be_visible()
    for one in credits:
        (release,) = BILLING.get(f"/credits/{one['credit']}")["releases"]
        assert release["author"] == "bruno"


def test_a_page_that_is_reloaded_in_place_while_a_credit_is_being_proved_stays_whole(
    page: Page, grant_credit: GrantCredit
) -> None:
    page.route("**/explanation?*", lambda route: route.abort())  # only the reload brings the proof
    open_credit(page, grant_credit())
    expect(page.get_by_role("heading", name="Outage on")).to_be_visible()

    def is_proved() -> bool:
        page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")  # as if one came back to it
        return page.get_by_text(VERIFIED).is_visible()

    eventually(is_proved)
    page.unroute("**/explanation?*")
    page.wait_for_timeout(7_000)  # the page would have asked for more of the explanation by now
    expect(page.get_by_text(VERIFIED)).to_be_visible()
    expect(page.locator("#settle")).to_be_visible()


def test_a_credit_is_settled_by_keyboard_and_who_comes_later_hears_of_it(
    page: Page, browser: Browser, address: str, grant_credit: GrantCredit
) -> None:
    credit = grant_credit()
    page.keyboard.press("g")
    page.keyboard.press("r")
    page.wait_for_url("**/credits")
    page.keyboard.press("/")
    page.keyboard.type(f"{credit['account']}/outage")
    expect(page.locator(".list li")).to_have_count(1)
    page.locator("[type=search]").first.blur()
    page.keyboard.press("j")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", name="Outage on")).to_be_visible()

    with signed_in(browser, address, "Bruno") as other:
        open_credit(other, credit)
        follow_main_action(other, "Settle manually")
        other.get_by_label("Reference").fill("PAY-8")
        page.keyboard.press("b")
        expect(page.get_by_label("Reference")).to_be_focused()
        page.keyboard.type("PAY-7")
        page.keyboard.press("Enter")
        expect(page.get_by_text("Settlement recorded.")).to_be_visible()
        other.get_by_role("button", name="Record settlement").click()
        expect(other.get_by_text("Already done by")).to_be_visible()
    assert BILLING.get(f"/credits/{credit['credit']}")["status"] == "deducted"


def test_a_customer_sees_the_credit_without_signing_in_until_the_link_is_off(
    page: Page, browser: Browser, grant_credit: GrantCredit
) -> None:
    credit = grant_credit()
    open_credit(page, credit)
    page.get_by_role("button", name="Create link").click()
    link = page.get_by_role("link", name="/credits/shared/").inner_text()

    visitor = browser.new_context(locale="fr-CH").new_page()
    visitor.goto(link)
    visitor.get_by_text("Base du calcul").click()
    expect(visitor.get_by_text("Pour chaque coupure excédant les 24 heures")).to_be_visible()
    expect(visitor.get_by_text("Calcul vérifié")).to_be_visible()
    expect(visitor.get_by_text("Composant 1")).to_be_visible()
    assert "Bruno" not in visitor.content()
    assert find_accessibility_problems(visitor) == []
    assert visitor.goto(link[:-1] + ("A" if link[-1] != "A" else "B")).status == 404  # type: ignore[union-attr]

    page.get_by_role("button", name="Disable link").click()
    expect(page.get_by_text("Link disabled.")).to_be_visible()
    assert visitor.goto(link).status == 404  # type: ignore[union-attr]
    visitor.context.close()
