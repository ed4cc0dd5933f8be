"""Keeps the pages up to date: written at once when something changes, and at least every minute when nothing
does.

Changes that come close together are written together. The pages of an earlier run stay as they are until the
new pages would be at least as current.

An instance that cannot read events writes a page that says that nothing is known. It is better than none, but
worse than that of any other instance: `has_page` tells the two apart, also after a restart. Only to take
back a text that staff have edited or withdrawn does such a page replace a better one, and count as one.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from pathlib import Path

import structlog
from msgspec.structs import replace

from services.status import metrics
from services.status.history.consumer import EventConsumer
from services.status.history.projection import PageProjection
from services.status.pages.page_folder import PageFolder
from services.status.runtime.pauses import with_pauses
from services.status.site.config import public_id
from services.status.site.model import Site
from services.status.writing.text_watcher import SHOWN_MS, TextWatcher
from shared.clock import Clock
from shared.locales.locale import Language
from shared.runtime.demonstration import read_step

log = structlog.get_logger()

GATHER_S = 0.02
"""How long a change waits for those that come with it."""
BUSY_EVERY_S, _BUSY_SHARE = 1.5, 4
"""While many components change, the writer rests three times as long as it wrote, to leave time for the other
services. But the next write begins at most 1.5 s after the last one began."""
WRITE_EVERY_S = 30.0
"""Half of what the page promises, so that writing may take its time."""
_QUICK_S, _RESTING = 1.0, 1.8
"""Once all pages have been renewed this quickly, the next renewal can wait this much longer."""
RETRY_S = 5.0
_PAUSE_S = 0.5
PATIENCE_S = 10.0
"""How long a new process waits for all events before it writes what it knows."""
_SOURCES_FILE = ".sources"
"""In the folder: what its pages were made from, "events" and "texts". A folder without it may have both."""


class PageWriter:
    """`site` is the latest page, None before the first. `complete_site` is the latest that has all events and
    texts; subscribers are notified of that only. `failure`: why the pages could not be written the last
    time. `send` gets the paths of the files that have changed, or None if they are unknown."""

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
        self.failure: str | None = None

    def request_write(self) -> None:
        """Has the pages written soon."""
        if self._changed_at is None:
            self._changed_at = time.monotonic()
        self._wake.set()

    @property
    def language(self) -> Language:
        """The page's default language."""
        return self._written.texts.brand.default_language(self._projection.config.language)

    @property
    def knows_everything(self) -> bool:
        """Whether all events and texts that there are have been read."""
        return self._consumer.caught_up and self._written.known

    @property
    def has_page(self) -> bool:
        """Whether the folder has a page that was made from all events, by this process or an earlier one."""
        return "events" in self._sources and (self._folder / "index.html").exists()

    async def run(self, beat: Callable[[], None], changed: Callable[[], None] = lambda: None) -> None:
        """Writes until it is cancelled. A folder that cannot be written is tried again; the old pages
        stay. It calls `changed` after each change of the folder."""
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
                # What staff write, such as an incident, ends the rest.
                while time.monotonic() < rest_ends and self._written.texts == texts:  # noqa: ASYNC110
                    await asyncio.sleep(0.1)

    async def _withdraw_sla(self) -> None:
        """What is no longer public goes at once, even while Kafka is away and the other pages stay."""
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
            return False  # half of the demonstration's history would show a past incident as open
        if self.knows_everything:
            return True
        if time.monotonic() - self._started_at < PATIENCE_S:
            return False
        if self._written.known and self._consumer.problems() and not self._known_sources() >= self._sources:
            incidents = self._written.texts.incidents
            self._is_retracting = self._pages.shows_retracted_text(incidents, self._clock() - SHOWN_MS)
        return self._known_sources() >= self._sources or not (self._folder / "index.html").exists()

    def _known_sources(self) -> frozenset[str]:
        """What new pages would be made from. While Kafka is away, a snapshot stands for the events."""
        state = self._projection.state
        has_snapshot = bool(state.positions) and not state.partial and bool(self._consumer.problems())
        has_events = self._consumer.caught_up or has_snapshot
        has_events |= self._is_retracting and bool(self._consumer.problems())
        known = {"events": has_events, "texts": self._written.known}
        return frozenset(name for name, is_known in known.items() if is_known)

    async def _write(self, beat: Callable[[], None]) -> None:
        """Writes the page as it is now, unless it changes meanwhile. Raises OSError."""
        loop = asyncio.get_running_loop()

        def note_progress(paths: list[str]) -> None:
            beat()  # thousands of pages can take longer than /live waits for progress
            if paths[-1] == "index.html":  # the front pages do not wait for the others
                loop.call_soon_threadsafe(self._send, paths.copy())

        async for _ in with_pauses(self._projection.refresh(self._clock())):
            beat()
        # The texts that an earlier process saved may have posts that a restored database has lost, together
        # with its record that they were announced.
        has_everything = self.knows_everything and self._written.is_from_database
        sources = self._known_sources()
        texts = self._written.texts
        language = texts.brand.default_language(self._projection.config.language)
        site = self._projection.site(self._clock(), texts.incidents, texts.maintenance, language)
        site = self._mark_breaches(site).with_brand(texts.brand)
        if texts.brand.zone and not self._projection.state.terms.accepted:
            site = replace(site, zone=texts.brand.zone)  # figures follow with the first terms
        self.site = replace(site, feed_revisions_since=texts.feed_revisions_since, keys=texts.keys)
        if has_everything:  # subscribers wait neither for a slow disk nor for a full one
            self.complete_site = self.site
        if not sources >= self._sources:  # noted first, so that a crash leaves no empty page that counts
            self._note_sources(sources)
        paths = await asyncio.to_thread(
            self._pages.write, self.site, lambda: self._wake.is_set() or self._pages.is_busy, note_progress
        )
        self._send(None if self.failure else paths)  # a write that failed has not named its files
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
    """What the pages that are in `folder` were made from."""
    try:
        return frozenset((folder / _SOURCES_FILE).read_text().split())
    except (OSError, UnicodeDecodeError):
        return frozenset({"events", "texts"})
