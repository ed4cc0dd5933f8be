"""Writes a `Site` into a folder of files that any web server can serve. Only changed files are written, and
each is replaced atomically."""

from __future__ import annotations

import shutil
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path

from msgspec import Struct, json

from garant.choices import Language
from garant.time import format_instant
from services.status.page.content.model import Component, Incident, Site
from services.status.page.rendering.page_files import PageFile, SiteFiles
from services.status.page.rendering.renderer import PageRenderer, renew_as_of
from services.status.page.rendering.timeline import last_edit
from services.status.page.server.served_files import write_whole

OLD_AFTER_MS = 20_000
"""A page is rewritten once its "as of" time is this old. Unless many components change at once, no page gets
older than a minute."""
FILES_AT_LEAST, _LATER_AT_LEAST = 25, 8
"""The fewest files that `write` finishes before it yields to newer data, so that no file starves: 25 changed
component pages, then 25 other files. While component pages are still waiting, 8 other files are enough."""
_FORGOTTEN_PER_S, _BUSY_OVER, _RECENT_MOST = 3, 20, 50
"""These decide when `PageFolder.is_busy`: while more than 20 recent changes of components are counted. The
count is capped at 50. It falls by 3 a second once all component pages are written, so a busy spell then ends
within ten seconds."""
_TURN_S = 1.4
"""While the status page is busy, a write continues for this many seconds even if newer data has arrived. The
next write then starts again with the front page."""
_OVERVIEW_WAITS_MS, _OTHER_WAITS_MS = 15_000, 60_000
"""While `PageFolder.is_busy`, less urgent files may wait this long between writes: 15 s for a changed feed,
group page or day page, and a minute for the rest. A page whose component changed state does not wait."""

_REMOVABLE = (
    *("??/components/*/index.html", "??/groups/*/index.html", "??/incidents/*/index.html"),
    *("??/history/*/index.html", "??/history/*/*/index.html", "badge/*.svg"),
    *("??/history/*/*/*/index.html", "??/sla/**/index.html", "brand.??????????.png"),
)
"""Patterns of the files that may be deleted when obsolete. Other files in the folder are left alone: they may
belong to somebody else, or be a stylesheet that cached pages still need."""


class _Written(Struct):
    """The values that a file showed when it was last written, and its "as of" time (ms)."""

    shows: tuple[object, ...]
    as_of: int


class PageFolder:
    """Writes the status page's files to a folder, and remembers what it has written. It is not thread-safe.
    `default` is the language of the root page, the badges and the JSON documents."""

    def __init__(self, folder: Path, default: Language = "fr") -> None:
        self._folder, self._default = folder, default
        self._renderer = PageRenderer()
        self._written: dict[str, _Written] = {}
        self._components: dict[str, Component] = {}
        self._waiting: dict[str, int] = {}
        """For each page that still shows a component's old state, when it began to wait (ms), by path."""
        self._is_cleaned = False
        self._recent_changes, self._counted_at = 0.0, 0

    @property
    def is_busy(self) -> bool:
        """Whether so many components changed lately that their pages must queue behind the front page."""
        return self._recent_changes > _BUSY_OVER

    def write(
        self,
        site: Site,
        is_outdated: Callable[[], bool] = lambda: False,
        progress: Callable[[list[str]], None] = lambda _: None,
    ) -> list[str]:
        """Updates the folder to match `site`, and returns the paths that were written or removed.

        Changed files marked `urgent` are written first, then the pages of components whose state changed,
        then the rest, oldest first. Once `is_outdated` returns True, non-urgent files may be left to the next
        call. After each file, `progress` gets the paths written so far. Raises OSError.
        """
        turn_ends = time.monotonic() + _TURN_S
        changed = {one.id for one in site.components.values() if self._has_new_status(one)}
        forgotten = 0 if self._waiting else _FORGOTTEN_PER_S * abs(site.written_at - self._counted_at) / 1_000
        self._recent_changes = min(max(self._recent_changes - forgotten, 0) + len(changed), _RECENT_MOST)
        self._counted_at = site.written_at
        language, is_busy = site.brand.default_language(self._default), self.is_busy
        files = list(SiteFiles(site, language, self._renderer, () if is_busy else changed).all())
        urgent, own, later = list[PageFile](), list[PageFile](), list[PageFile]()
        for file in files:
            is_current = self._is_current(file)
            if file.urgent and not is_current:
                urgent.append(file)
            elif not is_current and (file.component in changed or file.path in self._waiting):
                own.append(file)
            elif not is_current or self._is_old(file, site):
                later.append(file)
        self._waiting = {file.path: self._waiting.get(file.path, site.written_at) for file in own}
        own.sort(key=lambda file: (self._waiting[file.path], file.language != language))
        if is_busy and is_outdated():
            later = [file for file in later if self._has_waited(file, site)]
        later.sort(key=lambda file: self._as_of(file) + (OLD_AFTER_MS if self._is_current(file) else 0))
        paths = list[str]()
        for queue in (urgent, own, later):
            at_least = _LATER_AT_LEAST if queue is later and self._waiting else FILES_AT_LEAST
            for number, file in enumerate(queue):
                is_due = queue is urgent or number < at_least or (is_busy and time.monotonic() < turn_ends)
                if not is_due and is_outdated():
                    break
                self._write_file(file, site)
                self._waiting.pop(file.path, None)
                paths.append(file.path)
                progress(paths)
        self._components = dict(site.components)
        return paths + self._remove_others({file.path for file in files})

    def withdraw_sla(self, plans: Collection[str] | None) -> None:
        """Removes the SLA pages if they show a plan that is not among the public `plans`, or if `plans` is
        None. All SLA pages are removed, because each page names every public plan. This method is meant for
        the pages of an earlier process. Raises OSError."""
        if plans is None or any(path.name not in plans for path in self._folder.glob("??/sla/plans/*")):
            # The plan's folders are removed last, so that the next call resumes an interrupted removal.
            for page in list(self._folder.glob("??/sla/**/index.html")):
                page.unlink()
            for folder in self._folder.glob("??/sla"):
                shutil.rmtree(folder)

    def shows_retracted_text(self, incidents: Collection[Incident], since: int) -> bool:
        """Whether the folder shows an incident that staff have since edited or withdrawn. `incidents` must
        include every incident that is open or was resolved after `since` (ms)."""
        try:
            written = json.decode((self._folder / "api/v2/incidents.json").read_bytes())["incidents"]
        except OSError, ValueError:
            return False
        edits = {incident.id: format_instant(last_edit(incident)) for incident in incidents}
        return any(
            shown["id"] not in edits or edits[shown["id"]] > shown["updated_at"]
            for shown in written
            if shown["resolved_at"] is None or shown["resolved_at"] > format_instant(since)
        )

    def _has_new_status(self, component: Component) -> bool:
        before = self._components.get(component.id, component)
        return (before.status, before.since, before.maintenance_now, before.impact, before.planned) != (
            component.status,
            component.since,
            component.maintenance_now,
            component.impact,
            component.planned,
        )

    def _as_of(self, file: PageFile) -> int:
        written = self._written.get(file.path)
        return 0 if written is None else written.as_of

    def _is_current(self, file: PageFile) -> bool:
        written = self._written.get(file.path)
        return written is not None and written.shows == file.shows

    def _is_old(self, file: PageFile, site: Site) -> bool:
        return file.language is not None and site.as_of - self._as_of(file) >= OLD_AFTER_MS

    def _has_waited(self, file: PageFile, site: Site) -> bool:
        is_overview = file.component is None and not self._is_current(file)
        return site.as_of - self._as_of(file) >= (_OVERVIEW_WAITS_MS if is_overview else _OTHER_WAITS_MS)

    def _write_file(self, file: PageFile, site: Site) -> None:
        data = None
        if file.language is not None and self._is_current(file):
            try:
                data = renew_as_of((self._folder / file.path).read_bytes(), site, file.language)
            except FileNotFoundError:
                data = None
        write_whole(self._folder / file.path, data or file.render())
        self._written[file.path] = _Written(file.shows, site.as_of)

    def _remove_others(self, expected: set[str]) -> list[str]:
        """Removes the pages that are not `expected`, and their directories. Returns their paths."""
        others = self._written.keys() - expected
        if not self._is_cleaned:  # the first time, also look for files that an earlier process left
            found = (path for pattern in _REMOVABLE for path in self._folder.glob(pattern))
            others |= {str(path.relative_to(self._folder)) for path in found} - expected
        for path in sorted(others):
            (self._folder / path).unlink(missing_ok=True)
            with suppress(OSError):  # the directory may not be empty
                (self._folder / path).parent.rmdir()
            self._written.pop(path, None)
        self._is_cleaned = True
        return sorted(others)
