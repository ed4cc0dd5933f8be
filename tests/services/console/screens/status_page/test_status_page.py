"""Writing on the status page, and publishing terms, in a real browser: from the form to the public page, the
emails and the log."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx2 as httpx
from playwright.sync_api import Page, expect

from garant.client import STATUS
from garant.events import MaintenanceAnnounced, MaintenanceCancelled, TermsPublished
from garant.events.codec import decode_event
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES, Topic
from tests.kit.waiting import eventually
from tests.services.console.kit.browsing import read_emails
from tests.services.console.kit.running import find_accessibility_problems, pick, public_page

READER = "reader@status.example"


def subscribe(installation: dict[str, str]) -> None:
    """Has somebody notified of what is on the status page."""
    page = f"http://127.0.0.1:{installation['GARANT_STATUS_PORT']}"
    httpx.post(f"{page}/en/subscribe/", data={"email": READER}, trust_env=False, timeout=60)
    (email,) = eventually(lambda: read_emails("status-confirm"))
    (path,) = re.findall(r"/en/confirm/[\w-]+", email["text"])
    assert httpx.post(f"{page}{path}", trust_env=False, timeout=60).status_code == 200


def read_events(installation: dict[str, str], topic: Topic) -> list[Any]:
    settings = KafkaSettings(bootstrap=f"127.0.0.1:{installation['GARANT_BROKER_PORT']}")
    return [decode_event(record.value or b"") for record in read_topic(settings, topic)]


def write(page: Page, title: str, text: str) -> None:
    """Types in English."""
    page.locator("main").get_by_text("English", exact=True).click()
    english = page.locator("[data-language=en]")
    if title:
        english.get_by_label("Title").fill(title)
    english.get_by_label("Message").fill(text)


def test_an_incident_is_written_and_resolved_by_mouse(olga: Page, installation: dict[str, str]) -> None:
    subscribe(installation)
    olga.get_by_role("link", name="Incidents").click()
    olga.get_by_role("link", name="Create incident").click()
    english, french = olga.locator("#field-text-en"), olga.locator("#field-text-fr")
    status = olga.get_by_label("Status", exact=True)
    status.select_option("identified")
    expect(french).to_have_value(re.compile("^Nous avons identifié la cause"))
    english.focus()
    olga.keyboard.type("We are looking for the cause.")
    status.select_option("investigating")
    expect(french).to_be_empty()
    olga.reload()  # the draft is back, without the sentences beside it
    expect(english).to_have_value("We are looking for the cause.")
    expect(french).to_be_empty()
    olga.get_by_role("button", name="Publish").click()
    expect(olga.get_by_text("This field is required.")).to_be_visible()
    write(olga, "Slow logins", "We are looking for the cause.")
    pick(olga, "Other affected targets", STATUS.get("/targets/demo-app")["name"])
    expect(olga.get_by_text("Private: this")).to_be_visible()
    olga.locator(".picker button").click()
    olga.get_by_role("checkbox", name="Application").check()
    visitors = olga.frame_locator("#preview-incident iframe")
    expect(visitors.get_by_role("heading", name="Slow logins", include_hidden=True)).to_be_attached()
    assert find_accessibility_problems(olga) == []

    olga.get_by_role("button", name="Publish").click()
    expect(olga.get_by_role("heading", name="Slow logins")).to_be_visible()
    eventually(lambda: "Slow logins" in public_page(installation))
    (incident,) = STATUS.get("/incidents", open=True)
    assert (incident["components"], incident["updates"][0]["author"]) == (["app"], "olga")

    colleague = STATUS._replace(author="anna")
    olga.get_by_label(
        "Impact"
    ).focus()  # an untouched field follows a live update, even with the cursor in it
    colleague.post(
        f"/incidents/{incident['incident']}/updates", {"text": {"en": "Worse."}, "impact": "critical"}
    )
    olga.evaluate("reload()")
    expect(olga.get_by_label("Impact")).to_have_value("critical")

    olga.get_by_label("Application").uncheck()
    write(olga, "", "It works again.")
    body = {"text": {"en": "A disk was full."}, "status": "identified", "impact": "major"}
    colleague.post(f"/incidents/{incident['incident']}/updates", body)
    olga.get_by_role("button", name="Publish and resolve").click()
    expect(olga.get_by_text("Anna posted an update while you were writing")).to_be_visible()
    expect(olga.get_by_text("A disk was full.").first).to_be_visible()
    expect(olga.get_by_label("Impact")).to_have_value("major")
    olga.get_by_role("button", name="Publish and resolve").click()
    expect(olga.get_by_text("Published.")).to_be_visible()
    assert STATUS.get("/incidents", open=True) == []
    assert STATUS.get(f"/incidents/{incident['incident']}")["components"] == []
    eventually(lambda: any("It works again." in one["text"] for one in read_emails("status-incident")))

    olga.get_by_text("Post an update", exact=True).click()
    write(olga, "", "We have added disks.")
    olga.get_by_role("button", name="Publish").click()
    expect(olga.locator("article", has_text="We have added disks.")).to_contain_text("Follow-up")
    assert STATUS.get("/incidents", open=True) == []


def test_maintenance_of_a_hidden_target_is_planned_from_its_page_and_stays_private(
    olga: Page, installation: dict[str, str]
) -> None:
    checks = [{"check": f"tcp:{installation['GARANT_STATUS_PORT']}"}]
    server = {"name": "Own server of Keller", "host": "127.0.0.1", "checks": checks}
    locations = STATUS.get("/targets/demo-app")["locations"]
    target = STATUS.post("/targets", server | {"locations": locations})["target"]
    olga.goto(f"/targets/{target}")
    olga.keyboard.press("m")
    write(olga, "More memory", "It restarts once.")
    expect(olga.get_by_text("Private: this")).to_be_visible()
    olga.keyboard.press("Control+Enter")
    expect(olga.get_by_text("Scheduled by Olga")).to_be_visible()
    expect(olga.locator("main")).to_contain_text("Own server of Keller")
    STATUS.request("DELETE", f"/targets/{target}")
    olga.get_by_role("button", name="Cancel maintenance").click()
    olga.locator("#cancel-it").get_by_role("button", name="Cancel maintenance").click()
    expect(olga.get_by_text("Ended or cancelled by Olga")).to_be_visible()
    assert "More memory" not in public_page(installation)


def test_maintenance_is_planned_by_keyboard_and_cancelled(olga: Page, installation: dict[str, str]) -> None:
    olga.goto("/targets/demo-app")
    olga.keyboard.press("m")
    olga.wait_for_url("**/maintenance/new?component=app")
    write(olga, "New disks", "Logins may fail for a minute.")
    expect(olga.get_by_label("Application")).to_be_checked()
    olga.get_by_label("Ends").fill("2020-01-01T10:00")
    olga.keyboard.press("Control+Enter")
    expect(olga.get_by_text("The end must be after the start.")).to_be_visible()
    olga.get_by_label("Ends").fill("2099-01-01T10:00")
    olga.keyboard.press("Control+Enter")
    olga.get_by_label("Yes, it lasts").check()  # the year may be a slip
    olga.keyboard.press("Control+Enter")
    expect(olga.get_by_text("Scheduled by Olga")).to_be_visible()
    eventually(lambda: "Logins may fail for a minute." in public_page(installation))
    assert find_accessibility_problems(olga) == []

    (planned,) = (one for one in STATUS.get("/maintenance") if one["title"]["en"] == "New disks")
    assert planned["notify_customers"]
    olga.locator("#maintenance").get_by_role("checkbox", name="Affected customers").uncheck()
    olga.get_by_role("button", name="Save").click()
    expect(olga.get_by_text("Saved.")).to_be_visible()
    assert not STATUS.get(f"/maintenance/{planned['maintenance']}")["notify_customers"]
    olga.get_by_role("button", name="Cancel maintenance").click()
    expect(olga.locator("#cancel-it").get_by_role("checkbox", name="Affected customers")).not_to_be_checked()
    olga.locator("#cancel-it").get_by_role("button", name="Cancel maintenance").click()
    expect(olga.get_by_text("Ended or cancelled by Olga")).to_be_visible()
    events = read_events(installation, UPTIME_CHANGES)
    about = [one for one in events if getattr(one, "maintenance", None) == planned["maintenance"]]
    assert [type(one) for one in about] == [MaintenanceAnnounced, MaintenanceCancelled]


def test_terms_are_compared_and_published(olga: Page, installation: dict[str, str]) -> None:
    olga.get_by_role("link", name="Settings", exact=True).click()
    olga.get_by_role("link", name="Terms", exact=True).click()
    olga.get_by_role("link", name="New terms").click()
    olga.get_by_label("Uptime commitment").fill("101")
    olga.get_by_role("textbox", name="Saturday").fill("morning")
    olga.get_by_role("button", name="Calculate").click()
    expect(olga.get_by_text("Enter a number from 0 to 100.")).to_be_visible()
    expect(olga.get_by_text("Enter hours such as 08:00-17:00.")).to_be_visible()
    expect(olga.get_by_role("textbox", name="Saturday")).to_have_value("morning")
    olga.get_by_label("Uptime commitment").fill("99.9")
    olga.get_by_role("textbox", name="Saturday").fill("8:00 - 12:00")
    olga.get_by_role("button", name="Calculate").click()
    result = olga.get_by_text("No credits or late responses").or_(olga.get_by_text("Late first responses"))
    expect(result.first).to_be_visible()
    expect(olga.get_by_role("textbox", name="Saturday")).to_have_value("8:00 - 12:00")
    assert find_accessibility_problems(olga) == []
    olga.get_by_label("Uptime commitment").fill("99.90")
    expect(result.first).to_be_hidden()
    olga.locator("[name=compare_to]").fill("2020-01-31")
    olga.get_by_role("button", name="Calculate").click()
    expect(olga.get_by_text("This is before the first day.")).to_be_visible()
    olga.locator("[name=compare_from]").fill("2020-01-01")
    olga.get_by_label("Uptime commitment").fill("99.9")
    olga.get_by_role("button", name="Calculate").click()
    expect(olga.get_by_text("No credits or late responses in this range")).to_be_visible()
    expect(olga.get_by_text("From 1 January 2020 to 31 January 2020:")).to_be_visible()

    olga.get_by_text("Plans", exact=True).click()
    olga.get_by_label("Name of a new plan").fill("gold")
    olga.get_by_role("button", name="Add plan").click()
    olga.get_by_role("button", name="as if everyone had this plan").click()
    expect(olga.get_by_text("If every subscription had had plan ‘gold’")).to_be_visible()
    olga.get_by_role("button", name="Remove plan").click()
    expect(olga.get_by_role("textbox", name="Saturday")).to_be_visible()

    olga.get_by_label("Effective date").fill("2099-01-01")
    olga.get_by_role("button", name="Review changes").click()
    emails = int(olga.get_by_role("region", name="Recipients").locator(".total").inner_text().split()[0])
    olga.get_by_role("button", name="Publish").click()
    expect(olga.get_by_text("effective 1 January 2099")).to_be_visible()
    (published,) = (one for one in read_events(installation, TERMS_EVENTS) if one.version == "2099-01-01")
    assert isinstance(published, TermsPublished)
    assert (str(published.terms.uptime.target_percent), published.major) == ("99.9", True)
    assert published.terms.support.week.sat == (("08:00", "12:00"),)
    eventually(lambda: len(read_emails("terms")) == emails > 0)


def test_a_new_title_keeps_the_exact_times_of_a_maintenance_that_was_moved(olga: Page) -> None:
    day = datetime.now(UTC).date() + timedelta(days=40)
    plan = {"title": {"en": "Disks"}, "text": {"en": "New disks."}, "starts_at": f"{day}T20:00:30Z"}
    planned = STATUS.post("/maintenance", plan | {"ends_at": f"{day}T21:00:00Z", "components": ["app"]})
    path = f"/maintenance/{planned['maintenance']}"
    olga.goto(f"/status-page{path}")
    moved = STATUS.put(path, plan | {"ends_at": f"{day}T22:00:30Z"})

    olga.locator("#field-title-en").fill("Storage")
    olga.get_by_role("button", name="Save").click()
    expect(olga.get_by_role("heading", name="Storage")).to_be_visible()
    saved = STATUS.get(path)
    assert (saved["starts_at"], saved["ends_at"]) == (planned["starts_at"], moved["ends_at"])
    STATUS.request("DELETE", path)
