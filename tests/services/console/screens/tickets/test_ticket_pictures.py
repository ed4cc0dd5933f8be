"""Pictures in a ticket's thread, as mail programs send them, in a real browser."""

import base64
import os
import struct
import zlib
from email.message import EmailMessage

import pytest
from playwright.sync_api import expect

from garant.client import SUPPORT
from services.support.api import build_api
from tests.cli.kit.commands import TOKEN, serve_api
from tests.services.console.kit.console import new_console
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.support.kit.basics import (
    ANNA,
    FRIDAY,
    Inbox,
    SetClock,
    add_customers,
    email,
    support_database,
)

SVG = b'<svg xmlns="http://www.w3.org/2000/svg" width="90" height="90"><script>alert(1)</script></svg>'


def png(width, height):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    head = chunk(b"IHDR", struct.pack(">IIBBBBB", width, height, 8, 0, 0, 0, 0))
    pixels = chunk(b"IDAT", zlib.compress((b"\0" + b"\x99" * width) * height))
    return b"\x89PNG\r\n\x1a\n" + head + pixels + chunk(b"IEND", b"")


def write_email():
    message, pasted = EmailMessage(), base64.b64encode(png(300, 100)).decode()
    message.set_content("See the screenshot.")
    sources = ("cid:shot@x", "cid:logo@x", f"data:image/png;base64,{pasted}", "https://remote.invalid/a.png")
    message.add_alternative("See the screenshot." + "".join(f'<img src="{one}">' for one in sources), "html")
    for name, content in (("shot", png(3000, 1500)), ("logo", png(60, 30))):
        message.get_payload()[1].add_related(
            content, "image", "png", cid=f"<{name}@x>", filename=f"{name}.png", disposition="inline"
        )
    for name, kind, content in (
        ("untyped.PNG", "application/octet-stream", png(200, 100)),
        ("mistyped", "image/jpg", png(210, 100)),
        ("drawing.svg", "image/svg+xml", SVG),
        ("drawing.png", "image/png", SVG),
        ("page.png", "image/png", b"<html><script>alert(1)</script>"),
    ):
        message.add_attachment(content, *kind.split("/"), filename=name)
    return email(sender=ANNA).partition(b"\r\n\r\n")[0] + b"\r\n" + message.as_bytes().replace(b"\n", b"\r\n")


@pytest.fixture
def page(browser, tmp_path):
    """The ticket of that email, in a window that is high enough for all its pictures to load."""
    clock = SetClock(FRIDAY)
    with support_database("sqlite", tmp_path) as engine:
        add_customers(engine, clock)
        inbox = Inbox(engine, clock)
        inbox.receive(write_email())
        with (
            serve_api(build_api(engine, inbox.settings, TOKEN, clock, list, list), "support"),
            serve_api(new_console(tmp_path, clock).app, "console"),
            signed_in(browser, os.environ["GARANT_CONSOLE_URL"]) as page,
        ):
            page.set_viewport_size({"width": 1280, "height": 1400})
            page.goto("/tickets/T-000001")
            page.wait_for_function("() => [...document.images].every((image) => image.complete)")
            yield page


@pytest.fixture(autouse=True)
def _other_services_are_away(monkeypatch):
    for name in ("SLA", "BILLING", "STATUS"):
        monkeypatch.setenv(f"GARANT_{name}_URL", "http://127.0.0.1:1")
        monkeypatch.setenv(f"GARANT_{name}_TOKEN", TOKEN)


def read_widths(page):
    """How wide each picture is shown, by name."""
    return {
        one.get_attribute("alt"): one.bounding_box()["width"] for one in page.locator("img:visible").all()
    }


def test_raster_pictures_are_shown_and_other_files_can_only_be_saved(page):
    widths = read_widths(page)
    assert 500 < widths.pop("shot.png") < 1000
    assert widths == {"logo.png": 60, "untyped.PNG": 200, "mistyped": 210, "pasted-1.png": 300}
    assert "remote.invalid" not in page.evaluate("[...document.images].map((image) => image.src).join()")
    assert find_accessibility_problems(page) == []

    for name in ("drawing.svg", "drawing.png", "page.png"):
        link = page.get_by_role("link", name=name)
        expect(link).to_be_visible()
        headers = page.request.get(link.get_attribute("href")).headers
        assert headers["content-type"] == "application/octet-stream"
        assert headers["content-disposition"] == f"attachment; filename*=utf-8''{name}"


def test_a_picture_opens_larger_and_at_full_size_and_can_be_saved(page):
    opener, dialog = page.get_by_role("button", name="shot.png"), page.get_by_role("dialog", name="shot.png")
    opener.press("Enter")
    expect(dialog.get_by_role("img")).to_have_js_property("naturalWidth", 3000)
    assert 1200 < dialog.get_by_role("img").bounding_box()["width"] < 1280
    assert find_accessibility_problems(page) == []
    dialog.get_by_label("100 %").check()
    assert dialog.get_by_role("img").bounding_box()["width"] == 3000
    with page.expect_download() as download:
        dialog.get_by_role("link", name="Save").click()
    assert download.value.suggested_filename == "shot.png"
    assert download.value.path().read_bytes() == png(3000, 1500)
    page.keyboard.press("Escape")
    expect(opener).to_be_focused()

    page.set_viewport_size({"width": 360, "height": 740})
    assert page.evaluate("document.documentElement.scrollWidth") <= 360
    for close in (lambda: page.mouse.click(180, 400), dialog.get_by_role("button", name="Close").click):
        opener.click()
        expect(dialog).to_be_visible()
        close()
        expect(dialog).to_have_count(0)


def test_a_live_update_neither_closes_a_picture_nor_fetches_one_again(page):
    before = read_widths(page)
    page.get_by_role("button", name="shot.png").click()
    expect(page.get_by_role("dialog").get_by_role("img")).to_have_js_property("naturalWidth", 3000)
    fetched = []
    page.on("request", lambda request: "/attachments/" in request.url and fetched.append(request.url))

    SUPPORT.post("/tickets/T-000001/notes", {"text": "She called first.", "at": "2026-11-27T09:00:00Z"})
    page.evaluate("reload()")
    expect(page.get_by_text("She called first.")).to_be_attached()
    expect(page.locator("dialog:modal")).to_be_visible()
    page.keyboard.press("Escape")
    expect(page.get_by_role("dialog")).to_have_count(0)
    assert (read_widths(page), fetched) == (before, [])
