"""Writes the pages, and reads their text."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from html import unescape
from pathlib import Path

from garant.time import HOUR
from services.status.page.content.config import load
from services.status.page.content.model import Site
from services.status.page.history.consumer import EventConsumer
from services.status.page.history.projection import PageProjection
from services.status.page.text_watcher import TextWatcher
from services.status.page.writer import PageWriter
from shared.database import wall_clock
from shared.settings import KafkaSettings
from tests.kit.waiting import until
from tests.services.status.kit.sites import render


def search(folder: Path, text: str) -> list[str]:
    """The files whose name or content has the text."""
    files = (path for path in folder.rglob("*") if path.is_file())
    return [
        str(path.relative_to(folder)) for path in files if text.encode() in bytes(path) + path.read_bytes()
    ]


def text_of(site: Site, path: str = "en") -> str:
    """A page as plain text."""
    html = render(site, f"{path}/index.html")
    html = re.sub(r"<title>.*?</title>|<svg.*?</svg>|<style.*?</style>", " ", html, flags=re.DOTALL)
    return re.sub(r"\s+", " ", unescape(re.sub(r"<[^>]+>", " ", html)).replace("\xa0", " "))


class Pages:
    """The pages of a folder and all that they are made from, without a broker."""

    def __init__(self, home: Path) -> None:
        self.folder = home / "status"
        self.folder.mkdir(exist_ok=True)
        self.written = TextWatcher(home / "status.texts")
        projection = PageProjection(load(None), wall_clock(), HOUR)
        self.consumer = EventConsumer(KafkaSettings(), projection, home / "snapshot", 60.0, wall_clock)
        self.writer = PageWriter(projection, self.consumer, self.written, self.folder, wall_clock)
        self.site_on_disk, self.beats = None, []

    def catch_up(self) -> None:
        """All events and incidents are read."""
        self.consumer.caught_up = True
        self.written.replace(self.written.texts)
        self.writer.request_write()

    async def request_writes(self) -> None:
        """Asks three times, and waits each time until the writer has considered it."""
        for _ in range(3):
            self.beats.clear()
            self.writer.request_write()
            await until(lambda: self.beats)

    def front(self) -> str:
        return (self.folder / "index.html").read_text()

    @asynccontextmanager
    async def writing(self) -> AsyncIterator[None]:
        def note_written() -> None:
            self.site_on_disk = self.writer.complete_site

        task = asyncio.create_task(self.writer.run(lambda: self.beats.append(None), note_written))
        yield
        task.cancel()
        await asyncio.wait({task})
