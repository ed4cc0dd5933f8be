"""Makes the pictures of the console and the portal in docs/images anew, from the demonstration's history.

.venv/bin/python -m tests.services.console.kit.screenshots
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from playwright.sync_api import Page, expect, sync_playwright

from cli.local.ports import HOST
from garant.client import BILLING, STATUS, SUPPORT, quote_path
from services.console.staff.screen import find_screens
from tests.kit.garant_up import running_with_history
from tests.kit.plugins.selection import find_browser
from tests.services.console.kit.demonstration import ask_for_link
from tests.services.console.kit.running import console_address

IMAGES = Path(__file__).parents[4] / "docs" / "images"
WINDOW = {"viewport": {"width": 1280, "height": 800}, "locale": "en-GB"}
LOADING = ".htmx-request, [aria-busy=true]"


def list_pages() -> dict[str, str]:
    """The address of each picture: every screen, and one of the things that it lists."""
    (ticket,) = SUPPORT.get("/tickets", q="Unterschrift")
    (held,) = BILLING.get("/held")
    invoice = BILLING.get_all("/invoices", account="clinique-du-lac")[0]
    return {screen.name: f"/{screen.name}" for screen in find_screens() if screen.name != "manual"} | {
        "ticket": f"/tickets/{ticket['ticket']}",
        "customer": "/customers/clinique-du-lac",
        "credit": f"/credits/{quote_path(held['credit'])}",
        "invoice": f"/invoices/{invoice['number']}",
        "incident": f"/status-page/incidents/{STATUS.get('/incidents')[0]['incident']}",
        "target": "/targets/cloud-geneva",
    }


def take_pictures(address: str, folder: Path, **options: Any) -> None:
    """Signs in at the console at `address`, and writes a picture of each page to `folder`. `options` are for
    the browser's window."""
    with _open_page(base_url=address, **options) as page:
        page.goto("/")
        page.get_by_role("button", name="Anna").click()
        page.wait_for_url("**/today")
        for name, path in list_pages().items():
            page.goto(path)
            expect(page.locator(LOADING)).to_have_count(0, timeout=30_000)
            page.screenshot(path=folder / f"{name}.png")


def take_portal_pictures(link: str, folder: Path, **options: Any) -> None:
    """Signs in with `link`, and writes pictures of the overview and of the credit to claim to `folder`."""
    with _open_page(**options) as page:
        page.goto(link)
        page.get_by_role("button", name="Sign in").click()
        claim = page.locator("[id^=claim-] a")
        claim.wait_for()
        page.screenshot(path=folder / "overview.png", full_page=True)
        claim.click()
        page.wait_for_url("**/credits/**")
        expect(page.locator(LOADING)).to_have_count(0, timeout=30_000)
        page.screenshot(path=folder / "credit.png")


@contextmanager
def _open_page(**options: Any) -> Iterator[Page]:
    with sync_playwright() as play:
        browser = play.chromium.launch(executable_path=find_browser(), args=["--no-sandbox"])
        yield browser.new_context(**{**WINDOW, **options}).new_page()
        browser.close()


def main() -> None:
    """Runs an installation of its own."""
    with tempfile.TemporaryDirectory() as home, running_with_history(Path(home) / "home") as environment:
        take_pictures(console_address(environment), IMAGES / "console")
        take_portal_pictures(ask_for_link(environment), IMAGES / "portal")
        with _open_page() as page:
            page.goto(f"http://{HOST}:{environment['GARANT_STATUS_PORT']}/en/")
            page.screenshot(path=IMAGES / "status-page.png", full_page=True)


if __name__ == "__main__":
    main()
