"""How written pages reach the public process, and that writing them counts as progress."""

import asyncio
from contextlib import aclosing

import msgspec
import pytest

from services.status.page import writer as page_writer
from services.status.page.origin import PageFeed
from services.status.page.server.protocol import File, UpToDate
from tests.kit.waiting import until
from tests.services.status.kit.pages import Pages

NAMED = {"/a.html": b"newer", "/b.html": None}
ALL = NAMED | {"/c.html": b"newer"}


@pytest.mark.parametrize(
    ("notes", "expected"),
    [
        ([["a.html", ".hidden"], ["b.html"]], NAMED),
        ([[]], {}),
        ([None, ["a.html"]], ALL),
        ([["c.html"], *[["a.html"]] * 20], ALL),
    ],
)
async def test_the_folder_is_searched_only_where_the_changed_files_are_unknown(tmp_path, notes, expected):
    for name in "abcd":
        (tmp_path / f"{name}.html").write_text("old")
    feed = PageFeed(tmp_path, lambda: True)
    async with aclosing(feed.response().body_iterator) as stream:
        await anext(stream)
        for name in ("a.html", "c.html", ".hidden"):
            (tmp_path / name).write_text("newer")
        (tmp_path / "b.html").unlink()
        for paths in notes:
            feed.note_change(paths)
        *files, _ = msgspec.json.Decoder(File | UpToDate).decode_lines(await anext(stream))
    assert {one.path: one.content for one in files} == expected


@pytest.mark.parametrize("fails_first", [False, True])
async def test_the_writer_names_its_files_and_shows_progress_between_them(tmp_path, monkeypatch, fails_first):
    monkeypatch.setattr(page_writer, "RETRY_S", 0.1)
    pages, progress, named = Pages(tmp_path), set(), []
    if fails_first:
        (pages.folder / "en").write_text("a file where a folder has to be")
    pages.catch_up()
    monkeypatch.setattr(pages.writer, "_send", named.append)
    task = asyncio.create_task(pages.writer.run(lambda: progress.add(len([*pages.folder.rglob("*.html")]))))
    if fails_first:
        await until(lambda: pages.writer.failure)
        (pages.folder / "en").unlink()
    await until(lambda: len(named) == 3)
    task.cancel()
    await asyncio.wait({task})
    at_start, front_pages, at_end = named
    assert (at_start, "en/index.html" in front_pages, "404.html" in front_pages) == (None, True, False)
    assert at_end is None if fails_first else "404.html" in at_end
    assert len(progress) > 5
