"""Consoles that run as processes, and what a person does in their pages."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any
from urllib.request import urlopen

from playwright.sync_api import Browser, ConsoleMessage, Error, Page, expect

from garant.client import send_request
from tests.kit.accessibility import find_violations
from tests.kit.waiting import WITHIN_S

_ACCESSIBILITY_RULES = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"]
_HARMLESS = (
    "422",  # a form came back with a mistake
    "503",  # a service was away
    "Transition was",  # the next page came before the last one had appeared
    "htmx:afterRequest",
    "htmx:send",  # the person left while a request was on its way
    "net::ERR_",
)
"""What browsers log although nothing is wrong."""
StartConsole = Callable[..., str]


def is_ready(url: str) -> bool:
    """Whether a server answers at `url`."""
    try:
        return send_request("GET", url, timeout_s=WITHIN_S).status == 200
    except OSError:
        return False


def console_address(environment: dict[str, str]) -> str:
    """Where the console of an installation is."""
    return f"http://127.0.0.1:{environment['GARANT_CONSOLE_PORT']}"


@contextmanager
def signed_in(browser: Browser, address: str, person: str = "Anna", **options: Any) -> Iterator[Page]:
    """The page of somebody who has signed in. Fails where the browser complains: of a script that failed, or
    of something that the policy forbids."""
    complaints: list[str] = []
    # Without a graphics card, the fade from one page to the next takes a third of the browser's time.
    usual = {"locale": "en-GB", "base_url": address, "reduced_motion": "reduce"}
    context = browser.new_context(**{**usual, **options})
    page = context.new_page()

    def note_complaint(text: str) -> None:
        if not any(harmless in text for harmless in _HARMLESS):
            complaints.append(text)

    def read_message(message: ConsoleMessage) -> None:
        if message.type == "error":
            note_complaint(message.text)

    page.on("pageerror", lambda error: note_complaint(str(error)))
    page.on("console", read_message)
    page.goto("/")
    page.get_by_role("button", name=person).click()
    page.wait_for_url("**/today")
    try:
        yield page
    except Exception as error:
        with suppress(Error):
            error.add_note(f"{page.url} showed:\n{page.locator('main').inner_text(timeout=5_000)}")
        raise
    context.close()
    assert complaints == []


def follow_main_action(page: Page, name: str) -> None:
    """Clicks the link `name`, which must be on the first screen of a phone."""
    size = page.viewport_size
    page.set_viewport_size({"width": 390, "height": 844})
    page.evaluate("scrollTo(0, 0)")
    action = page.locator("main > :is(.head, .outage)").get_by_role("link", name=name)
    expect(action).to_be_in_viewport(ratio=0.99)
    action.click()
    page.set_viewport_size(size)


def pick(page: Page, label: str, name: str) -> None:
    """Chooses `name` in the `ui.picker` with this label."""
    page.get_by_role("combobox", name=label).fill(name)
    page.locator(".picker").get_by_role("option", name=name).first.click()


def find_accessibility_problems(page: Page) -> list[tuple[str, list[str]]]:
    """What axe finds on the page: the rule, and some of the elements."""
    return find_violations(page, {"type": "tag", "values": _ACCESSIBILITY_RULES})


def public_page(installation: dict[str, str]) -> str:
    """The front page that visitors see, in English."""
    with urlopen(f"http://127.0.0.1:{installation['GARANT_STATUS_PORT']}/en/") as response:
        return str(response.read().decode())
