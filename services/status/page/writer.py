"""Keeps the pages up to date. They are written at once when something changes, and at least every minute.
Changes that come close together are written together. The pages of an earlier run are kept until the new
pages would be at least as current.

An instance that has no page and cannot read events writes a placeholder, which says that nothing is known.
Another instance may have a real page, so `has_page` is False for a placeholder, even after a restart. There
is one exception. If a real page shows a text that staff have since edited or withdrawn, a placeholder
replaces that page to remove the text, and `has_page` stays True.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from pathlib import Path

import structlog
from msgspec.structs import replace

from garant.choices import Language
from services.status import metrics
from services.status.page.content.config import public_id
from services.status.page.content.model import Incident, MaintenanceWindow, Site
from services.status.page.history.consumer import EventConsumer
from services.status.page.history.projection import PageProjection
from services.status.page.rendering.page_folder import PageFolder
from services.status.page.text_watcher import SHOWN_MS, TextWatcher
from services.status.runtime.pauses import with_pauses
from shared.clock import Clock
from shared.runtime.demonstration import read_step

log = structlog.get_logger()

GATHER_S = 0.02
"""How long the writer waits after a change, so that related changes are written together."""
BUSY_EVERY_S, _BUSY_SHARE = 1.5, 4
"""While many components change, the writer rests three times as long as it wrote, to leave time for the other
services. But the next write begins at most 1.5 s after the last one began."""
WRITE_EVERY_S = 30.0
"""How often unchanged pages are rewritten. They must never be over a minute old, and writing takes time."""
_QUICK_S, _RESTING = 1.0, 1.8
"""A refresh without changes that takes under 1 s leaves time to spare, so the next pause grows by 80 %."""
RETRY_S = 5.0
_PAUSE_S = 0.5
PATIENCE_S = 10.0
"""How long a new process waits for all events before it writes what it knows."""
_SOURCES_FILE = ".sources"
"""A file in the page folder that lists what the pages were made from: "events", "texts", both or neither. If
the file is missing, both are assumed."""


class PageWriter:
    """Writes the status page whenever it changes. `site` is the latest page, or None before the first.
    `complete_site` is the latest page with all events and texts, and the only source of notifications.
    `private_posts` are the incidents and maintenance of that moment as only their customers may see them.
    `failure` says why the last write failed. `send` gets the changed paths, or None if they are unknown."""

    def __init__(
        self,
        projection: PageProjection,
        consumer: EventConsumer,
        written: TextWatcher,
        folder: Path,
        clock: Clock,
        mark_breaches: Callable[[Site], Site] = lambda site: site,
        send: Callable[[list[str] | None], None] = lambda _: None,
    ) -> None:
        self._projection, self._consumer, self._written = projection, consumer, written
        self._folder, self._clock, self._mark_breaches = folder, clock, mark_breaches
        self._pages = PageFolder(folder, projection.config.language)
        self._wake, self._send = asyncio.Event(), send
        self._changed_at: float | None = None
        self._started_at = time.monotonic()
        self._sources = _read_sources(folder)
        self._is_retracting = False
        self.site: Site | None = None
        self.complete_site: Site | None = None
        self.private_posts: tuple[Incident | MaintenanceWindow, ...] = ()
        self.failure: str | None = None

    def request_write(self) -> None:
        if self._changed_at is None:
            self._changed_at = time.monotonic()
        self._wake.set()

    @property
    def language(self) -> Language:
        """The page's default language."""
        return self._written.texts.brand.default_language(self._projection.config.language)

    @property
    def knows_everything(self) -> bool:
        """Whether all existing events and staff's texts have been read."""
        return self._consumer.caught_up and self._written.known

    @property
    def has_page(self) -> bool:
        """Whether the folder has a page that was made from all events, by this process or an earlier one."""
        return "events" in self._sources and (self._folder / "index.html").exists()

    @property
    def has_texts(self) -> bool:
        """Whether the pages in the folder were made with staff's texts."""
        return "texts" in self._sources

    async def run(self, beat: Callable[[], None], changed: Callable[[], None] = lambda: None) -> None:
        """Writes the pages until the task is cancelled, and calls `changed` after each change of the folder.
        A failed write is retried, and the old pages stay in place meanwhile."""
        pause_s = 0.0
        await self._withdraw_sla()
        self._send(None)
        changed()
        while True:
            await self._wait(pause_s)
            beat()
            self._wake.clear()
            if not self._may_write():
                pause_s = _PAUSE_S
                continue
            changed_at, self._changed_at = self._changed_at, None
            began, texts = time.monotonic(), self._written.texts
            try:
                await self._write(beat)
            except OSError as error:
                self._report_failure(f"the pages cannot be written: {error}")
                pause_s = RETRY_S
                continue
            changed()
            is_at_rest = changed_at is None and time.monotonic() - began < _QUICK_S
            self.failure, pause_s = None, WRITE_EVERY_S * (_RESTING if is_at_rest else 1)
            if changed_at is not None:
                metrics.WRITING_SECONDS.observe(time.monotonic() - changed_at)
            if self._pages.is_busy:
                self._wake.set()  # files may be left over
                rest_ends = began + min(_BUSY_SHARE * (time.monotonic() - began), BUSY_EVERY_S)
                # A new text from staff, such as an incident, ends the pause early.
                while time.monotonic() < rest_ends and self._written.texts == texts:  # noqa: ASYNC110
                    await asyncio.sleep(0.1)

    async def _withdraw_sla(self) -> None:
        """Removes SLA pages that are no longer public, even while Kafka is down and other pages are kept."""
        config = self._projection.config
        plans = [public_id(plan) for plan in config.public_plans] if config.sla_page is not False else None
        try:
            await asyncio.to_thread(self._pages.withdraw_sla, plans)
        except OSError as error:
            self._report_failure(f"the SLA page cannot be withdrawn: {error}")

    async def _wait(self, pause_s: float) -> None:
        if self._wake.is_set():
            return
        try:
            async with asyncio.timeout(pause_s):
                await self._wake.wait()
            await asyncio.sleep(GATHER_S)
        except TimeoutError:
            return

    def _may_write(self) -> bool:
        """Whether new pages would be at least as current as those in the folder."""
        if read_step() and self.has_page:
            return False  # half-loaded demo history would show a past incident as open
        if self.knows_everything:
            return True
        if time.monotonic() - self._started_at < PATIENCE_S:
            return False
        if self._written.known and self._consumer.problems() and not self._known_sources() >= self._sources:
            incidents = self._written.texts.incidents
            self._is_retracting = self._pages.shows_retracted_text(incidents, self._clock() - SHOWN_MS)
        return self._known_sources() >= self._sources or not (self._folder / "index.html").exists()

    def _known_sources(self) -> frozenset[str]:
        """Which inputs are loaded: "events" or "texts". If Kafka is down, a snapshot supplies the events."""
        state = self._projection.state
        has_snapshot = bool(state.positions) and not state.partial and bool(self._consumer.problems())
        has_events = self._consumer.caught_up or has_snapshot
        has_events |= self._is_retracting and bool(self._consumer.problems())
        known = {"events": has_events, "texts": self._written.known}
        return frozenset(name for name, is_known in known.items() if is_known)

    async def _write(self, beat: Callable[[], None]) -> None:
        """Builds the current page and writes its files. New changes can interrupt it. Raises OSError."""
        loop = asyncio.get_running_loop()

        def note_progress(paths: list[str]) -> None:
            beat()  # thousands of pages can take longer than /live waits for progress
            if paths[-1] == "index.html":  # the front pages do not wait for the others
                loop.call_soon_threadsafe(self._send, paths.copy())

        async for _ in with_pauses(self._projection.refresh(self._clock())):
            beat()
        # Texts saved by an earlier process may include posts that a restored database has lost. The record
        # that they were announced is then lost too.
        has_everything = self.knows_everything and self._written.is_from_database
        sources = self._known_sources()
        texts = self._written.texts
        language = texts.brand.default_language(self._projection.config.language)
        site = self._projection.site(self._clock(), texts.incidents, texts.maintenance, language)
        site = self._mark_breaches(site).with_brand(texts.brand)
        if texts.brand.zone and not self._projection.state.terms.accepted:
            site = replace(site, zone=texts.brand.zone)  # the figures use this zone once terms are published
        self.site = replace(site, feed_revisions_since=texts.feed_revisions_since, keys=texts.keys)
        if has_everything:  # subscribers wait neither for a slow disk nor for a full one
            private = self._projection.private_maintenance(self._clock(), texts.maintenance)
            self.complete_site, self.private_posts = self.site, (*texts.private_incidents, *private)
        # Record this first, so that after a crash a placeholder page does not count as a real one.
        if not sources >= self._sources:
            self._note_sources(sources)
        paths = await asyncio.to_thread(
            self._pages.write, self.site, lambda: self._wake.is_set() or self._pages.is_busy, note_progress
        )
        self._send(None if self.failure else paths)  # after a failed write, the changed files are unknown
        if sources != self._sources:
            self._note_sources(sources)
        metrics.FILES_WRITTEN.inc(len(paths))
        metrics.WRITTEN_AT.set(self.site.as_of / 1_000)
        metrics.SILENT.set(self.site.silent)

    def _note_sources(self, sources: frozenset[str]) -> None:
        self._folder.mkdir(parents=True, exist_ok=True)
        (self._folder / _SOURCES_FILE).write_text(" ".join(sorted(sources)))
        self._sources = sources

    def _report_failure(self, why: str) -> None:
        metrics.WRITING_FAILURES.inc()
        if why != self.failure:
            log.error("status.pages.failed", error=why)
        self.failure = why


def _read_sources(folder: Path) -> frozenset[str]:
    """Returns which of "events" and "texts" the pages in `folder` were made from."""
    try:
        return frozenset((folder / _SOURCES_FILE).read_text().split())
    except OSError, UnicodeDecodeError:
        return frozenset({"events", "texts"})
