"""Keeps a local copy of the status service's pages. The copy is still served while that service is
unreachable, even after a restart."""

from __future__ import annotations

import time
from collections.abc import Iterable
from pathlib import Path

import msgspec
import structlog

from services.status.page.server.origin_client import Origin
from services.status.page.server.page_cache import SAFE_PATH
from services.status.page.server.protocol import FEED_PATH, File, UpToDate
from services.status.page.server.served_files import list_files, write_whole

log = structlog.get_logger()

_RETRY_S = 1.0
_LINES: msgspec.json.Decoder[File | UpToDate] = msgspec.json.Decoder(File | UpToDate)


class PageCopy:
    """Mirrors the status service's pages in `folder`, and deletes files that the service lacks."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._marker = folder, folder / ".copied"
        self._problem = ""

    def copied_at(self) -> float:
        """When the copy was last up to date (seconds since 1970); 0 if it has never been complete."""
        try:
            return self._marker.stat().st_mtime
        except OSError:
            return 0.0

    def follow(self, origin: Origin) -> None:
        """Keeps the copy up to date from `origin`, reconnecting after errors. It never returns."""
        while True:
            try:
                with origin.request("GET", FEED_PATH) as feed:
                    if feed.status == 200:
                        self.apply(feed)
                    elif feed.status == 503:
                        self._report("the status service has no page yet: see its /ready")
                    else:
                        self._report(f"status {feed.status}: --origin must name GARANT_STATUS_ORIGIN_PORT")
            except (OSError, ValueError) as error:
                self._report(str(error))
            time.sleep(_RETRY_S)

    def apply(self, feed: Iterable[bytes]) -> None:
        """Applies the status service's stream of files to the folder. `feed` must start at the stream's first
        line. Raises OSError, and ValueError for a truncated line or an invalid path."""
        unconfirmed = set(list_files(self._folder))
        for message in map(_LINES.decode, feed):
            if isinstance(message, File):
                self._store(message)
                unconfirmed.discard(message.path)
                continue
            while unconfirmed:
                self._store(File(unconfirmed.pop(), None))
            write_whole(self._marker, b"")
            if self._problem:
                log.info("status.copy.resumed")
                self._problem = ""

    def _store(self, file: File) -> None:
        if file.path.endswith("/") or not SAFE_PATH.fullmatch(file.path):
            raise ValueError(f"the origin sent {file.path!r}, which is no path of a page")
        path = self._folder / file.path[1:]
        if file.content is None:
            path.unlink(missing_ok=True)
        else:
            write_whole(path, file.content)

    def _report(self, problem: str) -> None:
        if problem != self._problem:
            log.warning("status.copy.failed", error=problem)
        self._problem = problem
