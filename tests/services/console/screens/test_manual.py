"""The manual in the console: its pages, their links, and the links that lead to it."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from urllib.parse import unquote, urldefrag, urljoin

import pytest
from fastapi.testclient import TestClient
from playwright.sync_api import Browser, expect

from services.console.screens.manual import _render_markdown
from tests.kit.databases import SetClock
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.crawler import Page
from tests.services.console.kit.running import StartConsole, find_accessibility_problems, signed_in

ROOT = Path(__file__).resolve().parents[4]


@pytest.fixture
def console(tmp_path: Path, clean_environment: pytest.MonkeyPatch) -> TestClient:
    for name in ("SLA", "BILLING", "SUPPORT", "STATUS"):
        clean_environment.setenv(f"GARANT_{name}_URL", "http://127.0.0.1:1")
    return new_console(tmp_path, SetClock())


def product_files() -> Iterator[Path]:
    for folder in ("cli", "garant", "services", "shared", "deploy/observability", "deploy/chart/templates"):
        files = (ROOT / folder).rglob("*")
        yield from (one for one in files if one.suffix in (".py", ".html", ".toml", ".yaml", ".json"))


@pytest.mark.slow
def test_every_link_within_and_into_the_manual_leads_to_its_page_and_heading(console: TestClient) -> None:
    sign_in(console)
    texts = [one.read_text() for one in product_files()]
    into = {link for text in texts for link in re.findall(r"/manual/docs/[\w/-]+\.md[#\w-]*", text)}
    assert {"/manual/docs/how-to/mailbox.md", "/manual/docs/operations/runbooks/GarantTargetDown.md"} <= into
    assert not any("github.com/garant" in text for text in texts)
    get, waiting, seen = cache(console.get), [console.get("/manual").headers["location"], *into], set()
    while waiting:
        if (link := waiting.pop()) in seen:
            continue
        seen.add(link)
        path, anchor = urldefrag(link)
        assert get(path).status_code == 200, link
        assert not anchor or get(path).text.count(f' id="{unquote(anchor)}"') == 1, link
        if path.endswith(".md") and anchor:
            waiting.append(path)
        elif path.endswith(".md"):
            article = get(path).text.partition("<article")[2].partition("</article>")[0]
            waiting += [urljoin(path, one) for one in Page(article).links if not one.startswith("http")]
    assert {f"/manual/{one.relative_to(ROOT)}" for one in (ROOT / "docs").rglob("*.md")} <= seen


def test_the_manual_is_for_staff(console: TestClient) -> None:
    for name in ("docs/README.md", "docs/images/status-page.png"):
        assert console.get(f"/manual/{name}").headers["location"].startswith("/sign-in")


@pytest.mark.parametrize(
    "name", ["pyproject.toml", "docs", "docs/%2e%2e/CONTRIBUTING.md", f"{ROOT}/README.md", "docs/%00.md"]
)
def test_no_address_leads_out_of_the_manual(console: TestClient, name: str) -> None:
    sign_in(console)
    assert console.get(f"/manual/{name}").status_code == 404


def test_headings_have_the_anchors_that_github_gives_them() -> None:
    title, html = _render_markdown(
        "docs/a.md", "# The `up` command\n## 1. Go: now\n## 1. Go: now\n## [Zürich](#x)"
    )
    assert title == "The up command"
    assert re.findall('id="(.*?)"', html) == ["the-up-command", "1-go-now", "1-go-now-1", "zürich"]


def test_html_is_shown_as_text_and_tables_have_no_inline_style() -> None:
    _, html = _render_markdown("docs/a.md", "<b>bold</b>\n\n| a |\n| --: |\n| 1 |\n\n    <code>")
    assert "&lt;b&gt;bold" in html
    assert "<td>1</td>" in html
    assert "<pre><code>&lt;code&gt;" in html


def test_a_link_to_source_code_becomes_text_that_names_the_file() -> None:
    _, html = _render_markdown("docs/a.md", "[topics](../shared/topics.py), [words](glossary.md#a)")
    assert '<span title="shared/topics.py">topics</span>, <a href="glossary.md#a">words</a>' in html


def test_pages_and_pictures_show_under_the_security_policy(
    browser: Browser, start_console: StartConsole
) -> None:
    with signed_in(browser, start_console()) as page:
        page.get_by_role("button", name="Help").click()
        page.get_by_role("link", name="Manual").click()
        page.locator('article a[href="how-to/console.md"]').first.click()
        expect(page.locator("article img").first).not_to_have_js_property("naturalWidth", 0)
        assert find_accessibility_problems(page) == []
