"""The pages in a real browser: accessible (axe, WCAG 2.2 AA), narrow, by keyboard, under a strict policy."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

import msgspec
from playwright.sync_api import Browser, Page, expect

from services.status.page.rendering.page_folder import PageFolder
from tests.kit.accessibility import find_violations
from tests.services.status.kit import sites

KINDS = {
    "front": "one-down/{}/",
    "component": "one-down/{}/components/api/",
    "history": "one-down/{}/history/2026-11/",
    "incident": "one-down/{}/incidents/i-2/",
    "keys": "all-up/{}/keys/",
    "subscribe": "one-down/{}/subscribe/",
    "answer": "one-down/{}/answer.html",
}
OTHERS = (
    *("all-up/en/", "unmeasured/en/", "unmeasured/en/components/mail/", "silent/en/", "maintenance/en/"),
    *("maintenance/en/components/base/", "corrected/en/components/web/", "corrected/en/history/2026-11/"),
    *("nothing/en/", "hostile/en/", "hostile/en/components/h4/", "hostile/en/incidents/x6/"),
    *("many/en/", "many/en/groups/g3/", "all-up/index.html", "all-up/404.html"),
    *("sla/de/sla/", "sla/it/sla/2027-01-01/"),
)
TAGS = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"]


def violations(page: Page, rules: dict[str, Any]) -> list[tuple[str, Any]]:
    """What axe finds. The single bars are removed: they are parts of an image that has a text."""
    page.locator("svg.bars g").evaluate_all("bars => bars.forEach(bar => bar.remove())")
    return find_violations(page, rules)


def every_detail_open(page: Page) -> None:
    page.locator("summary").evaluate_all("summaries => summaries.forEach(one => one.click())")


def test_every_page_is_accessible(browser: Browser, served: str) -> None:
    page = browser.new_page(reduced_motion="reduce")
    for path in (*(kind.format("fr") for kind in KINDS.values()), *OTHERS):
        page.emulate_media(color_scheme="light")
        page.goto(f"{served}/{path}")
        every_detail_open(page)
        assert violations(page, {"type": "tag", "values": TAGS}) == [], path
        page.emulate_media(color_scheme="dark")
        assert violations(page, {"type": "rule", "values": ["color-contrast"]}) == [], f"{path}, dark"
    page.close()


def test_every_detail_opens_by_mouse(browser: Browser, served: str) -> None:
    page = browser.new_page(reduced_motion="reduce")
    for kind in ("front", "component"):
        page.goto(f"{served}/{KINDS[kind].format('en')}")
        for summary in page.locator("details:not([open]) > summary").element_handles():
            summary.click()
        expect(page.locator("details[open]").first).to_be_visible()
        expect(page.locator("details:not([open])")).to_have_count(0)
    page.close()


def test_the_accessibility_check_finds_what_was_added_since_its_last_run(
    browser: Browser, served: str
) -> None:
    page, rules = browser.new_page(), {"type": "tag", "values": TAGS}
    page.goto(f"{served}/all-up/404.html")
    assert violations(page, rules) == []
    page.locator("main").evaluate("main => main.append(document.createElement('button'))")
    assert ("button-name", ["<button></button>"]) in violations(page, rules)
    page.close()


def test_no_page_is_wider_than_a_small_phone(browser: Browser, served: str) -> None:
    width = 320
    page = browser.new_page(viewport={"width": width, "height": 700}, reduced_motion="reduce")
    paths = [kind.format(language) for kind in KINDS.values() for language in ("fr", "de")]
    for path in (*paths, *OTHERS):
        page.goto(f"{served}/{path}")
        every_detail_open(page)
        assert page.evaluate("document.documentElement.scrollWidth") <= width, path
    page.close()


def test_no_request_leaves_the_site_and_the_policy_blocks_nothing(browser: Browser, served: str) -> None:
    page = browser.new_page()
    requests: list[str] = []
    complaints: list[str] = []
    page.on("request", lambda request: requests.append(request.url))
    page.on("console", lambda message: complaints.append(message.text))
    for path in (*(kind.format("fr") for kind in KINDS.values()), *OTHERS):
        page.goto(f"{served}/{path}")
    page.close()

    assert [url for url in requests if not url.startswith(served)] == []
    assert [text for text in complaints if "favicon.ico" not in text] == []
    assert any(url.endswith(".css") for url in requests)


def test_hostile_names_run_nothing_and_are_shown_as_text(browser: Browser, served: str) -> None:
    page = browser.new_page()
    dialogs: list[str] = []
    page.on("dialog", lambda dialog: dialogs.append(dialog.message))
    page.goto(f"{served}/hostile/en/")

    assert dialogs == []
    assert page.locator("script:not([src]), main img").count() == 0
    assert page.get_by_role("heading", name="<script>alert(1)</script>").count() > 0
    # A name of ten thousand letters takes its place among others, and no more.
    assert max(line.bounding_box()["height"] for line in page.locator(".line").all()) < 330  # type: ignore[index]
    page.close()


def test_direction_marks_in_a_name_do_not_move_what_follows(browser: Browser, served: str) -> None:
    page = browser.new_page()
    page.goto(f"{served}/hostile/en/")
    line = page.locator(".line").nth(2)
    name, state = line.locator("h3").bounding_box(), line.locator(".state").bounding_box()

    assert name
    assert state
    assert name["x"] < state["x"]
    assert "\u202e" not in page.content()
    page.close()


def test_times_are_local_or_utc_without_a_script(browser: Browser, served: str) -> None:
    context = browser.new_context(java_script_enabled=False)
    page = context.new_page()
    page.goto(f"{served}/one-down/en/history/2026-11/#c-b1")
    entry = page.locator(".entry").first

    assert "28 Nov 2026, 18:05:10" in entry.inner_text().replace("\xa0", " ")
    assert "UTC" not in entry.inner_text()

    page.get_by_label("UTC").check()

    assert "28 Nov 2026, 17:05:10 UTC" in entry.inner_text().replace("\xa0", " ")
    assert "18:05:10" not in entry.inner_text()
    context.close()


def test_the_keyboard_reaches_every_link_in_order_and_the_focus_is_seen(
    browser: Browser, served: str
) -> None:
    page = browser.new_page()
    page.goto(f"{served}/one-down/en/")
    reached = []
    for _ in range(60):
        page.keyboard.press("Tab")
        seen = page.evaluate(
            "(() => { const e = document.activeElement, s = getComputedStyle(e);"
            " return [e.tagName, e.textContent.trim(), s.outlineStyle, parseFloat(s.outlineWidth)] })()"
        )
        if seen[0] == "BODY":
            break
        reached.append(seen)

    assert reached[0][1] == "Skip to content"
    assert [one for one in reached if one[2] == "none" or one[3] < 2] == []
    texts = [text for _, text, _, _ in reached]
    for expected in (
        "History",
        "Subscribe",
        "API",
        "Web application",
        "2\xa0updates (The API refuses connections)",
    ):
        assert expected in texts
    page.close()


def test_each_bar_has_the_figure_of_its_day(browser: Browser, served: str) -> None:
    page = browser.new_page()
    page.goto(f"{served}/one-down/en/components/api/")
    bars = page.locator("svg.bars")
    titles = [title.replace("\xa0", " ") for title in bars.locator("title").all_text_contents()]

    assert len(titles) == 90
    assert titles[-1] == "28 Nov 2026: 97.837% uptime, down for 24 minutes, so far"
    assert titles[28] == "28 Sep 2026: 79.166% uptime, down for 5 hours"
    assert bars.get_attribute("aria-label") == "Last 90\xa0days: 2 with downtime, 0 with missing data."
    page.close()


def test_printed_pages_show_both_times_and_no_controls(browser: Browser, served: str) -> None:
    page = browser.new_page()
    page.emulate_media(media="print")
    page.goto(f"{served}/one-down/en/history/2026-11/#c-b1")

    entry = page.locator(".entry").first
    expect(entry).to_contain_text("17:05:10 UTC", use_inner_text=True)
    expect(entry).to_contain_text("18:05:10", use_inner_text=True)
    expect(page.locator(".zones")).to_be_hidden()
    expect(page.locator("nav.pages")).to_be_hidden()
    page.close()


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def test_an_open_page_updates_itself_and_keeps_what_was_chosen(
    browser: Browser, written: Path, served: str
) -> None:
    pages = PageFolder(written / "open")
    pages.write(sites.site(sites.usual(), written_at=now_ms() - 50_000))
    page = browser.new_page()
    page.clock.install()
    page.goto(f"{served}/open/en/")
    heading = page.locator("h1").inner_text()
    page.locator("details.legend summary").click()
    page.get_by_label("UTC").check()
    page.evaluate("scrollTo(0, 300); window.stayed = true")
    pages.write(msgspec.structs.replace(sites.one_down(), written_at=now_ms()))
    page.clock.run_for(61_000)

    page.wait_for_function("before => document.querySelector('h1').innerText !== before", arg=heading)
    assert "API" in page.locator("h1").inner_text()
    # The browser may scroll on by what grew above, so that what is being read stays in its place.
    assert page.evaluate("[window.stayed, scrollY >= 300]") == [True, True]
    assert page.locator("details.legend").get_attribute("open") is not None
    assert page.get_by_label("UTC").is_checked()
    assert page.locator("#old").is_hidden()
    page.close()


def test_an_outdated_page_says_so(browser: Browser, written: Path, served: str) -> None:
    PageFolder(written / "aged").write(sites.site(sites.usual(), written_at=now_ms()))
    page = browser.new_page()
    page.clock.install()
    page.goto(f"{served}/aged/en/")
    page.clock.run_for(61_000)
    assert page.locator("#old").is_hidden()
    page.context.set_offline(True)
    page.clock.run_for(240_000)
    page.locator("#old").wait_for(state="visible")
    page.context.set_offline(False)
    page.clock.run_for(61_000)
    page.locator("#old").wait_for(state="hidden")

    PageFolder(written / "stopped").write(sites.site(sites.usual(), written_at=now_ms() - 3_600_000))
    page.goto(f"{served}/stopped/en/")
    page.locator("#old").wait_for(state="visible")
    page.close()
