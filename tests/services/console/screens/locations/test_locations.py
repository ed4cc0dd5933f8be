"""Adding and looking after locations in a real browser, with the real receiver behind their addresses."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx2 as httpx
import pytest
from playwright.sync_api import Browser, Page, expect

from garant.choices import LANGUAGES
from garant.client import STATUS, ServiceClient
from garant.client.status.locations import GET_RECEIVER
from garant.time import HOUR, MINUTE, format_instant
from services.console.people import LOCAL_PEOPLE
from shared.clock import wall_clock
from shared.kafka.publish import publish_events
from shared.locations.formats import FORMATS
from shared.settings import KafkaSettings
from tests.kit.databases import SetClock
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.crawler import signed_in_client
from tests.services.console.kit.running import (
    find_accessibility_problems,
    follow_main_action,
    pick,
    signed_in,
)
from tests.services.probe.kit.receiver import location as configured_location

ODD_NAME = '<img src=x> "Shop" & {co}'


@pytest.fixture
def ida(browser: Browser, address: str) -> Iterator[Page]:
    """An admin's browser. The locations of a test are removed after it, with their targets."""
    with signed_in(browser, address, "Ida", permissions=["clipboard-read", "clipboard-write"]) as page:
        yield page
    for location in STATUS.get("/locations"):
        for target in STATUS.get(f"/locations/{location['location']}")["targets"]:
            STATUS.delete(f"/targets/{target}?force=true")
        STATUS.delete(f"/locations/{location['location']}")


def add_monitor(name: str, **settings: object) -> str:
    """The address of a new monitor that sends plain JSON."""
    answer = STATUS.post("/locations", {"location": name, "monitor": "json", **settings})
    return f"{answer['receiver_url']}/monitor/{answer['token']}"


def add_target(name: str, *locations: str) -> str:
    settings = {"host": "127.0.0.1", "checks": [{"check": "tcp:1"}], "interval_s": 1}
    return str(STATUS.post("/targets", {"name": name, "locations": locations, **settings})["target"])


def import_uptime(target: str, start: int, end: int) -> None:
    times = {"starts_at": format_instant(start), "ends_at": format_instant(end)}
    STATUS.post("/imported-corrections", {"corrections": [{"target": target, "state": "up", **times}]})


def report(address: str, status: int = 200, **call: str) -> None:
    """Calls until the receiver runs and knows the token."""

    def is_answered() -> bool:
        try:
            return httpx.post(address, json=call, timeout=WITHIN_S).status_code == status
        except httpx.TransportError:
            return False

    eventually(is_answered)


def test_a_monitor_is_connected_and_a_name_of_its_becomes_a_target(ida: Page) -> None:
    ida.goto("/targets")
    ida.get_by_role("link", name="Locations").click()
    expect(ida.locator("#kafka-zurich")).to_contain_text("reporting")
    ida.get_by_role("link", name="Add a location").click()
    expect(ida.get_by_text("Only programs on Garant’s own machine")).to_be_visible()
    ida.get_by_label("Another monitor").check()
    ida.get_by_label("Name").fill("our monitor")
    ida.get_by_role("button", name="Add a location").click()
    expect(ida.get_by_text("without spaces")).to_be_visible()
    ida.get_by_label("Name").fill("ours")
    ida.get_by_role("button", name="Add a location").click()
    ida.get_by_role("button", name="Copy").first.click()
    expect(ida.get_by_role("button", name="Copied")).to_be_visible()
    address = ida.evaluate("navigator.clipboard.readText()")
    assert find_accessibility_problems(ida) == []
    ida.evaluate("reload()")  # as after a lost connection
    expect(ida.locator("#sign-of-life")).to_contain_text(address)
    added = STATUS.get("/locations/ours")
    assert (added["trusted"], added["silent_after_minutes"], added["targets"]) == (False, 10, [])

    ida.reload()
    expect(ida.get_by_role("link", name="Lost the token?")).to_be_visible()
    expect(ida.locator("#setup")).to_contain_text("/monitor/•••")
    report(address, 400, name="shop", state="broken")
    expect(ida.get_by_text("is unknown; send")).to_be_visible()
    report(address, name=ODD_NAME, state="down")
    expect(ida.get_by_role("region", name="Names without a target")).to_contain_text(ODD_NAME)
    ida.get_by_role("button", name="Add as new target").click()
    expect(ida.get_by_role("region", name="Latest reports")).to_contain_text("down since")
    assert find_accessibility_problems(ida) == []
    ida.get_by_role("link", name=ODD_NAME).first.click()
    expect(ida.locator("#now-found td")).to_have_text("outage reported")
    ida.get_by_role("link", name="ours").click()
    ida.get_by_role("button", name="This outage is over").click()
    expect(ida.get_by_role("region", name="Latest reports")).to_contain_text("up since")


def test_a_misspelt_name_is_seen_and_its_late_outage_leads_to_a_correction(ida: Page, olga: Page) -> None:
    address = add_monitor("late", silent_after_minutes=10)
    STATUS.post("/targets", {"name": "Depot", "locations": ["late"]})
    import_uptime("depot", wall_clock() - HOUR, wall_clock())
    start, end = (format_instant(wall_clock() - minutes * MINUTE) for minutes in (50, 20))
    report(address, name="Deopt", state="up", since=start, at=end)
    eventually(lambda: STATUS.get("/locations/late")["names"])
    ida.goto("/locations/late")
    expect(ida.get_by_role("region", name="Untested targets")).to_contain_text("Depot")
    ida.get_by_label("Existing target for Deopt").fill("nothing")
    ida.get_by_role("button", name="Assign").click()
    expect(ida.get_by_text("Nothing matches ‘nothing’")).to_be_visible()
    ida.get_by_label("Existing target for Deopt").fill("depot")
    ida.get_by_role("button", name="Assign").click()
    expect(ida.get_by_role("region", name="Suggested corrections")).to_contain_text("Depot")
    expect(ida.get_by_role("region", name="Untested targets")).to_have_count(0)

    olga.goto("/targets/depot")
    outage = olga.locator(".reports li", has=olga.locator(".tag.down"))
    outage.get_by_role("link", name="Review correction").click()
    expect(olga.get_by_label("Reason")).to_have_value("Reported late by the monitor late")
    olga.get_by_role("button", name="Preview credits").click()
    olga.get_by_role("button", name="Correct").click()
    expect(olga.get_by_text("Correction saved")).to_be_visible()
    (made,) = STATUS.get("/targets/depot")["corrections"]
    assert (made["starts_at"], made["ends_at"], made["state"]) == (start, end, "down")
    expect(outage).to_have_count(0)

    import_uptime("depot", wall_clock() - 15 * MINUTE, wall_clock() + MINUTE)
    report(address, name="Depot", state="up")  # the end of an outage whose start never arrived
    eventually(lambda: any(not one["starts_at"] for one in STATUS.get("/locations/late")["suggestions"]))
    olga.reload()
    outage.get_by_role("link", name="Review correction").click()
    expect(olga.get_by_text("The start is unknown")).to_be_visible()
    expect(olga.get_by_label("From")).to_have_value("")
    olga.go_back()
    outage.get_by_role("button", name="Dismiss").click()
    expect(olga.get_by_text("Location saved")).to_be_visible()
    expect(outage).to_have_count(0)
    ida.get_by_role("button", name="Unassign").click()
    expect(ida.get_by_role("region", name="Names without a target")).to_contain_text("Deopt")


def test_an_agent_is_added_and_removed_after_a_question(ida: Page) -> None:
    target = add_target("Warehouse", "zurich")
    for _ in range(2):  # the second time as if the first answer had been lost
        ida.goto("/locations/new")
        ida.get_by_label("Garant’s agent").check()
        expect(ida.get_by_label("Trust this monitor")).to_be_hidden()
        ida.get_by_label("Name").fill("branch")
        pick(ida, "Targets", "Warehouse")
        ida.get_by_role("button", name="Add a location").click()
        expect(ida.get_by_text(re.compile("GARANT_AGENT_TOKEN=branch_|already exists"))).to_be_visible()
    ida.get_by_role("link", name="Open branch").click()
    ida.get_by_role("link", name="Replace token").click()
    ida.get_by_role("button", name="Replace token").click()
    expect(ida.locator("#setup")).to_contain_text("GARANT_AGENT_TOKEN=branch_")
    ida.get_by_role("link", name="Continue").click()
    ida.get_by_role("link", name="Remove").click()
    expect(ida.get_by_text("loses this location’s vote")).to_be_visible()
    ida.get_by_role("button", name="Remove").click()
    expect(ida.get_by_text("branch has been removed")).to_be_visible()
    assert STATUS.get(f"/targets/{target}")["locations"] == ["zurich"]
    STATUS.delete(f"/targets/{target}?force=true")


def test_the_form_of_a_target_offers_monitors_and_needs_no_host_for_them(ida: Page, olga: Page) -> None:
    report(add_monitor("quiet"), name="Kiosk", state="up")
    olga.goto("/targets/new")
    expect(olga.get_by_label("quiet")).not_to_be_checked()
    for box in olga.locator("[name^=from-]").all():
        box.set_checked(box.get_attribute("name") == "from-quiet")
    olga.get_by_label("Name").fill("Kiosk")
    olga.get_by_role("button", name="Run test").click()
    expect(olga.get_by_text("Only agents can run a test")).to_be_visible()
    olga.get_by_role("button", name="Add target").click()
    expect(olga.locator("#now-found td")).to_have_text("up")

    olga.get_by_role("link", name="Edit", exact=True).click()
    olga.get_by_label("zurich").check()
    olga.get_by_label("Host", exact=True).fill("127.0.0.1")
    olga.get_by_label("Ports").fill("1")
    olga.get_by_role("button", name="Run test").click()
    expect(olga.get_by_text("Checks failed from 1 of 1 locations")).to_be_visible()
    olga.get_by_role("button", name="Save").click()
    expect(olga.locator("#now-found td .grey", has_text="no outage reported")).to_be_visible()
    assert sorted(STATUS.get("/targets/kiosk")["locations"]) == ["quiet", "zurich"]

    ida.goto("/locations/quiet")
    expect(ida.get_by_text("This monitor sends no sign of life")).to_be_visible()
    follow_main_action(ida, "Edit")
    ida.get_by_label("The monitor sends a sign of life").check()
    ida.get_by_label("Trust this monitor").check()
    ida.get_by_role("button", name="Save").click()
    expect(ida.get_by_text("granted without confirmation")).to_be_visible()
    changed = STATUS.get("/locations/quiet")
    assert (changed["silent_after_minutes"], changed["targets"]) == (10, ["kiosk"])
    follow_main_action(ida, "Edit")
    ida.get_by_label("The monitor sends a sign of life").uncheck()
    ida.get_by_role("button", name="Save").click()
    expect(ida.get_by_text("This monitor sends no sign of life")).to_be_visible()


@pytest.mark.usefixtures("ida")
def test_everybody_sees_each_kind_of_location_and_only_an_admin_changes_it(address: str) -> None:
    for kind in FORMATS:
        STATUS.post("/locations", {"location": kind, "monitor": kind, "silent_after_minutes": 10})
    pages = ["", *(f"/{kind}" for kind in FORMATS), "/json/change", "/json/token", "/json/remove"]
    for person, language in zip(LOCAL_PEOPLE, LANGUAGES * 2, strict=False):
        with signed_in_client(address, person.id, language) as client:
            assert {client.get(f"/locations{page}").status_code for page in pages} == {200}
            sent = {"form": form_token(client.get("/locations").text)}
            forms = ["new", "json/change", "json/names", "json/token", "json/remove"]
            if person.id != "ida":
                assert {client.post(f"/locations/{one}", data=sent).status_code for one in forms} == {403}


def test_without_a_receiver_the_page_says_how_to_switch_it_on(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    real = ServiceClient.call

    def call(client, endpoint, *ids, **more):
        is_asked = endpoint is GET_RECEIVER
        return GET_RECEIVER.read({"url": None}) if is_asked else real(client, endpoint, *ids, **more)

    for name in ("STATUS", "SUPPORT", "BILLING"):
        clean_environment.setenv(f"GARANT_{name}_URL", "http://127.0.0.1:1")
        clean_environment.setenv(f"GARANT_{name}_TOKEN", "t" * 32)
    clean_environment.setattr(ServiceClient, "call", call)
    console = new_console(tmp_path, SetClock())
    sign_in(console, "ida")
    page = console.get("/locations/new").text
    assert "<code>garant run receiver</code>" in page
    assert 'name="location"' not in page


def test_expired_outages_end_together_and_wait_for_a_decision(ida, olga, installation):
    address, names = add_monitor("muted", trusted=True), ("till", "gate")
    for name in names:
        STATUS.post("/targets", {"name": name, "locations": ["muted"], "interval_s": 1})
        report(address, name=name, state="down")
    eventually(lambda: all(STATUS.get(f"/targets/{name}")["state"] == "down" for name in names))
    hasty = configured_location("muted", "json", trusted=True, repeats_every_s=1)  # the form takes minutes
    kafka = KafkaSettings(bootstrap=f"127.0.0.1:{installation['GARANT_BROKER_PORT']}")
    with ThreadPoolExecutor() as other_thread:  # the browser has this thread's event loop
        other_thread.submit(asyncio.run, publish_events(kafka, [hasty], "/test")).result()
    eventually(lambda: all(STATUS.get("/unconfirmed-outages", target=name) for name in names))

    olga.goto("/targets/till")
    expect(olga.get_by_role("region", name="Unconfirmed outages").get_by_role("checkbox")).not_to_be_checked()
    olga.get_by_role("link", name="first end it on the location’s page").click()
    expect(olga.get_by_role("region", name="Latest reports").get_by_text("outage no longer")).to_have_count(2)
    assert find_accessibility_problems(olga) == []
    olga.get_by_role("button", name="End all that are no longer repeated").click()
    eventually(lambda: all(STATUS.get(f"/targets/{name}")["state"] == "up" for name in names))
    for name in names:
        olga.goto(f"/targets/{name}")
        olga.get_by_role("region", name="Unconfirmed outages").get_by_role("checkbox").check()
        olga.get_by_role("button", name="Confirm the selected outages").click()
        expect(olga.get_by_text("Outages confirmed: 1.")).to_be_visible()
        assert STATUS.get("/unconfirmed-outages", target=name) == []

    ida.goto("/locations/muted/change")
    ida.get_by_label("Repeats an outage every").fill("7")
    ida.get_by_role("button", name="Save").click()
    expect(ida.get_by_text("at least every 7")).to_be_visible()


@pytest.mark.usefixtures("ida")
def test_untested_targets_are_tested_or_dismissed(olga: Page) -> None:
    address = add_monitor("fresh", silent_after_minutes=10)
    for name in ("Barn", "Mill", "Shed", "Silo"):
        STATUS.post("/targets", {"name": name, "locations": ["fresh"]})
    olga.goto("/targets/barn")
    olga.get_by_role("link", name="Test or dismiss").click()
    untested = olga.get_by_role("region", name="Untested targets")
    expect(untested.locator("pre")).to_contain_text("garant-test-")
    report(address, name="garant-test-barn", state="down")
    expect(untested.get_by_role("link")).to_have_text(["Mill", "Shed", "Silo"])
    assert find_accessibility_problems(olga) == []
    expect(olga.get_by_text("This test alert has arrived")).to_be_visible()
    olga.get_by_role("button", name="This outage is over").click()
    expect(olga.get_by_role("region", name="Names without a target")).to_have_count(0)
    untested.get_by_role("button", name="Dismiss").first.click()
    expect(untested.get_by_role("link")).to_have_text(["Shed", "Silo"])
    untested.get_by_role("button", name="Dismiss all").click()
    expect(untested).to_have_count(0)
    olga.goto("/targets/silo")
    expect(olga.get_by_role("link", name="Test or dismiss")).to_have_count(0)


def test_a_test_alert_with_an_unknown_name_lets_staff_assign_the_real_name(ida: Page) -> None:
    address = add_monitor("renamed")
    STATUS.post("/targets", {"name": "Dairy", "locations": ["renamed"]})
    ida.goto("/locations/renamed")
    report(address, name="garant-test-Milk", state="down")
    expect(ida.get_by_text("matches no target")).to_be_visible()
    ida.locator("[name=target]").fill("dairy")
    ida.get_by_role("button", name="Assign").click()
    expect(ida.get_by_text("This test alert has arrived")).to_be_visible()
    shown = STATUS.get("/locations/renamed")
    assert (shown["untested_targets"], [one["target"] for one in shown["names"]]) == ([], [None])
