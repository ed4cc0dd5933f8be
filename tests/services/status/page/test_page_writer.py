"""When pages are written: soon after a change, regularly without one, and never a step back."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from garant.client.support.profile import Brand
from services.status.page import writer as page_writer
from services.status.page.rendering.locale import LOCALES
from services.status.page.rendering.page_folder import PageFolder
from services.status.page.text_watcher import WrittenTexts
from shared.database import wall_clock
from tests.kit.logos import BRAND
from tests.kit.waiting import until
from tests.services.status.kit import sites
from tests.services.status.kit.basics import incident, update
from tests.services.status.kit.pages import Pages


@pytest.fixture
def pages(tmp_path: Path) -> Pages:
    return Pages(tmp_path)


async def test_earlier_pages_stay_until_all_events_are_read(pages: Pages) -> None:
    (pages.folder / "index.html").write_text("earlier")
    async with pages.writing():
        await pages.request_writes()
        assert (pages.front(), pages.writer.complete_site) == ("earlier", None)
        pages.catch_up()
        await until(lambda: pages.site_on_disk)
    assert pages.front() != "earlier"


async def test_only_a_first_page_is_written_while_the_demonstration_is_prepared(pages, monkeypatch):
    monkeypatch.setattr(page_writer, "read_step", lambda: "incident")
    async with pages.writing():
        pages.catch_up()
        await until(lambda: pages.site_on_disk)
        first = pages.site_on_disk
        await pages.request_writes()
        assert pages.writer.site is first
        monkeypatch.setattr(page_writer, "read_step", lambda: "")
        await until(lambda: pages.writer.site is not first)


async def test_a_plan_that_is_no_longer_public_goes_although_no_event_can_be_read(pages):
    PageFolder(pages.folder).write(sites.with_sla())
    async with pages.writing():
        await until(lambda: not list(pages.folder.glob("*/sla")))
    assert pages.writer.site is None
    assert not [path for path in pages.folder.rglob("*.*") if "gold" in f"{path}{path.read_text()}".lower()]


async def test_an_empty_folder_gets_pages_although_no_event_can_be_read(
    pages: Pages, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(page_writer, "PATIENCE_S", 0.2)
    async with pages.writing():
        await until((pages.folder / "index.html").exists)
        await until(lambda: pages.writer.site is not None)
    assert pages.writer.complete_site is None


async def test_a_page_without_events_does_not_count_as_one_also_after_a_restart(
    pages: Pages, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(page_writer, "PATIENCE_S", 0.0)
    async with pages.writing():
        await until((pages.folder / "index.html").exists)
        assert not pages.writer.has_page
        assert not Pages(pages.folder.parent).writer.has_page

        pages.consumer.caught_up = True  # the database has never answered
        pages.writer.request_write()
        await until(lambda: pages.writer.has_page)
    restarted, front = Pages(pages.folder.parent), pages.front()
    async with restarted.writing():
        restarted.written.replace(WrittenTexts((incident(update(at=int(wall_clock())), components=()),)))
        await restarted.request_writes()
        assert (restarted.writer.has_page, restarted.writer.site, pages.front()) == (True, None, front)


async def test_pages_are_renewed_without_a_change_and_show_a_new_incident_at_once(
    pages: Pages, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(page_writer, "WRITE_EVERY_S", 0.2)
    pages.catch_up()
    async with pages.writing():
        first = await until(lambda: pages.writer.site)
        renewed = await until(lambda: pages.writer.site is not first and pages.writer.site)
        assert renewed.as_of > first.as_of
        monkeypatch.setattr(page_writer, "WRITE_EVERY_S", 60.0)
        pages.written.replace(WrittenTexts((incident(update(at=int(wall_clock())), components=()),)))
        pages.writer.request_write()
        await until(lambda: "Slow answers" in pages.front())


async def test_a_busy_writer_rests_until_staff_write_and_then_finishes_unasked(pages, monkeypatch):
    monkeypatch.setattr(PageFolder, "is_busy", True)
    monkeypatch.setattr("services.status.page.rendering.page_folder.FILES_AT_LEAST", 1)
    monkeypatch.setattr("services.status.page.rendering.page_folder._TURN_S", 0)
    monkeypatch.setattr(page_writer, "_BUSY_SHARE", 1e9)
    monkeypatch.setattr(page_writer, "BUSY_EVERY_S", 3_600.0)
    monkeypatch.setattr(page_writer, "WRITE_EVERY_S", 3_600.0)
    pages.catch_up()
    async with pages.writing():
        await until((pages.folder / "index.html").exists)
        first = pages.writer.site
        pages.writer.request_write()
        await asyncio.sleep(0.5)
        assert pages.writer.site is first

        pages.written.replace(WrittenTexts((incident(update(at=int(wall_clock())), components=()),)))
        await until(lambda: list(pages.folder.glob("it/incidents/*/index.html")))
        assert not (pages.folder / "it/subscribe").exists()
        monkeypatch.setattr(page_writer, "BUSY_EVERY_S", 0.0)
        pages.written.replace(WrittenTexts())  # ends the rest, but requests no write
        await until((pages.folder / "it/subscribe").exists)


async def test_a_folder_that_cannot_be_written_is_reported_and_tried_again(
    pages: Pages, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(page_writer, "RETRY_S", 0.1)
    (pages.folder / "en").write_text("a file where a folder has to be")
    pages.catch_up()
    async with pages.writing():
        await until(lambda: pages.writer.failure)
        assert pages.writer.complete_site is not None  # subscribers are notified all the same
        (pages.folder / "en").unlink()
        await until(lambda: pages.writer.failure is None and pages.writer.complete_site)
    assert (pages.folder / "en" / "index.html").exists()


async def test_the_page_shows_the_chosen_zone_before_the_first_terms(pages: Pages) -> None:
    async with pages.writing():
        pages.written.replace(WrittenTexts(brand=Brand(zone="America/Chicago")))
        pages.catch_up()
        await until(lambda: pages.site_on_disk)
    assert LOCALES["fr"].name_zone("America/Chicago") in pages.front().lower()


async def test_the_page_follows_the_brand_and_says_equal_names_once(pages: Pages) -> None:
    async with pages.writing():
        pages.catch_up()
        await until(lambda: pages.site_on_disk)
        pages.written.replace(WrittenTexts(brand=BRAND))
        pages.writer.request_write()
        await until(lambda: 'alt="Acme"></a>' in pages.front())
    assert '<html lang="it' in pages.front()
    assert [one.name in pages.front() for one in pages.folder.glob("brand.*")] == [True, True]


async def test_nothing_is_announced_from_saved_texts_that_a_restored_database_may_have_lost(
    pages: Pages,
) -> None:
    pages.written.replace(WrittenTexts((incident(update(at=int(wall_clock())), components=()),)))
    restarted = Pages(pages.folder.parent)
    restarted.consumer.caught_up = True
    async with restarted.writing():
        restarted.writer.request_write()
        await until(lambda: restarted.writer.site)
        assert restarted.writer.complete_site is None
        assert restarted.written.replace(restarted.written.texts)  # even if they are the same
        restarted.writer.request_write()
        await until(lambda: restarted.writer.complete_site)
