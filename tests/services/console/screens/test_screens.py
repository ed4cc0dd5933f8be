"""Every screen in a real browser: accessible, in light and dark, narrow, in each language, and up to date."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Browser, Page, expect

from cli.local.ports import free_port
from garant.choices import LANGUAGES
from garant.client import STATUS, SUPPORT
from services.console.staff.screen import find_screens
from tests.kit.databases import SetClock
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.crawler import list_main_buttons
from tests.services.console.kit.running import find_accessibility_problems, follow_main_action, signed_in

SCREENS = [*(screen.name for screen in find_screens()), "locations/new"]
_LIST_FILLED = """buttons => {
  const main = getComputedStyle(document.querySelector("#help .button")).backgroundColor;
  return buttons.filter(one => getComputedStyle(one).backgroundColor === main).map(one => one.innerText);
}"""


@pytest.fixture
def address(address: str) -> str:
    """The console, with a ticket that waits."""
    open_ticket("Nobody can log in", key="first")
    return address


def open_ticket(subject: str, key: str) -> None:
    body = {"account": "demo", "subscription": "demo-app", "severity": "serious", "subject": subject}
    SUPPORT.post("/tickets", {**body, "acknowledge": False}, key=key)


@pytest.fixture
def page(browser: Browser, address: str) -> Iterator[Page]:
    """Anna's browser, with animations."""
    with signed_in(browser, address, reduced_motion="no-preference") as page:
        yield page


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_every_screen_is_accessible(browser: Browser, address: str, scheme: Any) -> None:
    with signed_in(browser, address, color_scheme=scheme) as page:
        for screen in SCREENS:
            page.goto(f"/{screen}")
            assert find_accessibility_problems(page) == [], screen


def test_every_screen_fits_a_phone_in_each_language(browser: Browser, address: str) -> None:
    for language in LANGUAGES:
        with signed_in(
            browser, address, locale=f"{language}-CH", viewport={"width": 360, "height": 740}
        ) as page:
            for screen in SCREENS:
                page.goto(f"/{screen}")
                assert page.locator("html").get_attribute("lang") in (language, f"{language}-CH")
                assert page.evaluate("document.documentElement.scrollWidth") <= 360, (screen, language)


def test_a_phone_reaches_tabs_manual_and_languages_through_the_menu(page: Page) -> None:
    page.set_viewport_size({"width": 390, "height": 844})
    menu = page.get_by_role("button", name="Menu")
    menu.click()
    expect(page.locator("#menu").get_by_role("listitem")).to_have_count(8)
    page.locator("#menu").get_by_role("link", name="Settings").click()
    page.get_by_role("navigation", name="Tabs").get_by_role("link", name="Mail and access").click()
    page.wait_for_url("**/system/mailbox")
    menu.click()
    page.get_by_role("button", name="Help").click()
    page.get_by_role("dialog").get_by_role("link", name="Manual").click()
    page.wait_for_url("**/manual/**")
    menu.click()
    page.get_by_role("button", name="Language").click()
    page.get_by_role("button", name="Deutsch").click()
    expect(page.get_by_role("button", name="Menü")).to_be_visible()


def test_main_actions_are_on_the_first_screen_of_a_phone(browser: Browser, address: str) -> None:
    ticket = SUPPORT.get("/tickets", q="Nobody can log in")[0]["ticket"]
    for person, paths in {
        "Anna": ["/tickets", f"/tickets/{ticket}", "/status-page"],
        "Bruno": ["/customers", "/customers/demo", "/terms"],
        "Olga": ["/targets"],
        "Ida": ["/locations"],
    }.items():
        phone = {"width": 390, "height": 844}
        with signed_in(browser, address, person, locale="de-CH", viewport=phone) as page:
            for path in paths:
                page.goto(path)
                expect(page.locator("main > .head .button:not(.plain)"), path).to_be_in_viewport(ratio=0.99)


def test_every_screen_has_at_most_one_main_button(page: Page) -> None:
    """The crawler asks the same of every page of the demonstration, and must see what the browser sees."""
    ticket = SUPPORT.get("/tickets", q="Nobody can log in")[0]["ticket"]
    for screen in (*SCREENS, f"tickets/{ticket}", "tickets/new"):
        page.goto(f"/{screen}")
        filled = page.locator(":is(button, .button):visible").evaluate_all(_LIST_FILLED)
        assert len(filled) == len(list_main_buttons(page.content())) <= 1, (screen, filled)


def test_a_target_that_is_down_leads_with_its_incident(olga: Page) -> None:
    checks = [{"check": f"tcp:{free_port()}", "required": True}]
    body = {"name": "Closed", "host": "127.0.0.1", "checks": checks, "locations": ["zurich"]}
    target = STATUS.post("/targets", body | {"confirm_down": 1, "page_group": "demo"})["target"]
    olga.goto(f"/targets/{target}")
    expect(olga.locator("#outage .button:not(.plain)")).to_have_text("Create incident")
    follow_main_action(olga, "Create incident")
    expect(olga.get_by_label("Closed")).to_be_checked()
    STATUS.delete(f"/targets/{target}")


def test_the_first_view_is_small(tmp_path: Path) -> None:
    visitor = new_console(tmp_path, SetClock())
    sign_in(visitor)
    assets = re.findall(r'"(/static/[^"]+)"', visitor.get("/system").text)
    size = 0
    for address in ("/system", *assets):
        with visitor.stream("GET", address) as response:
            size += sum(map(len, response.iter_raw()))

    assert len(assets) == 7
    assert size < 100_000


def test_what_changes_elsewhere_appears_by_itself(page: Page) -> None:
    page.get_by_text("Nobody can log in").first.wait_for()
    page.evaluate("window.stayed = true")
    subject = f"Printing fails {time.time_ns()}"
    open_ticket(subject, key=subject)

    page.get_by_text(subject).wait_for()
    assert page.evaluate("window.stayed")


def test_the_keyboard_leads_everywhere(page: Page) -> None:
    page.keyboard.press("g")
    page.keyboard.press("y")
    page.wait_for_url("**/system")

    page.keyboard.press("Control+k")
    page.keyboard.type("tod")
    page.locator("#matches [aria-selected]", has_text="Today").wait_for()
    page.keyboard.press("Enter")
    page.wait_for_url("**/today")

    page.keyboard.press("j")
    assert page.evaluate("document.activeElement.closest('[data-list]') !== null")
    page.keyboard.press("?")
    assert "System" in page.get_by_role("dialog", name="Help").inner_text()


def test_a_person_chooses_the_language(page: Page) -> None:
    titles = {"Deutsch": "Heute", "Français": "Aujourd’hui", "Italiano": "Oggi", "English": "Today"}
    for language, title in titles.items():
        page.locator("[popovertarget=choose-language]").click()
        page.get_by_role("button", name=language).click()
        page.get_by_role("heading", name=title, level=1).wait_for()
