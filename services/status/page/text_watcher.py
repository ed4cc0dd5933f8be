"""Keeps staff's incidents and maintenance texts available to the page, even while the database is down. The
last texts read are saved in a file, so that starting without the database removes nothing from the page."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable
from pathlib import Path

import structlog
from msgspec import DecodeError, Struct, json
from sqlalchemy import Engine, select

from garant.client.support.profile import Brand
from garant.time import DAY
from services.status import metrics
from services.status.page.content.model import Incident, MaintenanceText, PublicKey
from services.status.page.incidents.store import all_incidents_since
from services.status.page.maintenance_texts import ScopeCache, read_maintenance_texts
from services.status.page.signing_keys.signer import list_public_keys
from services.status.tables import BRANDS, FEED_REVISIONS, announced
from shared.database import Clock, WriteWatch, read_transaction
from shared.security.private_files import write_atomically

log = structlog.get_logger()

CHECK_EVERY_S = 1.0
"""How often the texts are polled, and so how soon staff's changes reach the page of every instance."""
AWAY_AFTER_S = 10.0
"""The database is reported as unreachable when the texts could not be read for this long."""
SHOWN_MS = 400 * DAY
"""How far back incidents and maintenance texts are read: about thirteen months."""


class WrittenTexts(Struct, frozen=True):
    """The page's content from the database. `incidents` are the newest first, and `maintenance` is by id."""

    incidents: tuple[Incident, ...] = ()
    maintenance: dict[str, MaintenanceText] = {}
    feed_revisions_since: int | None = None
    """Since when (ms) a maintenance gets a new feed id with each change. See `Site.feed_revisions_since`."""
    keys: tuple[PublicKey, ...] = ()
    brand: Brand = Brand()
    private_incidents: tuple[Incident, ...] = ()
    """The incidents that only the customers of their targets may see."""


class TextWatcher:
    """Polls the database for staff's texts, and caches them in the file `path`. `known` says whether this or
    an earlier process has ever read `texts`, and `is_from_database` whether this process has."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.texts = WrittenTexts()
        self.known = self.is_from_database = False
        self._read_at, self._is_resting = -math.inf, False
        metrics.DATABASE_AWAY.set_function(lambda: self.database_away)
        self._writes: WriteWatch | None = None
        try:
            self.texts = json.decode(path.read_bytes(), type=WrittenTexts)
            self.known = True
        except FileNotFoundError:
            pass
        except (OSError, DecodeError) as error:
            log.warning("status.texts.unusable", file=str(path), error=str(error))

    @property
    def database_away(self) -> bool:
        """Whether the texts could not be read lately."""
        return not self._is_resting and time.monotonic() - self._read_at > AWAY_AFTER_S

    def check_soon(self) -> None:
        """Makes the watcher read the texts at once. Call it after they have changed."""
        if self._writes is not None:
            self._writes.notify()

    def replace(self, found: WrittenTexts) -> bool:
        """Stores the texts read from the database. Returns True the first time and if they changed."""
        if self.is_from_database and found == self.texts:
            return False
        self.texts, self.known, self.is_from_database = found, True, True
        try:
            write_atomically(self._path, json.encode(found))
        except OSError as error:
            log.warning("status.texts.not-saved", file=str(self._path), error=str(error))
        return True

    async def run(
        self, engine: Engine, clock: Clock, on_change: Callable[[], None], beat: Callable[[], None]
    ) -> None:
        """Polls the texts until the task is cancelled or the database fails, and calls `on_change` whenever
        they have changed."""
        self._writes, scopes = WriteWatch(engine), ScopeCache()
        while True:
            if self.replace(await asyncio.to_thread(_read, engine, clock() - SHOWN_MS, scopes)):
                on_change()
            beat()
            self._is_resting = True
            await self._writes.wait(CHECK_EVERY_S)
            self._read_at, self._is_resting = time.monotonic(), False


def _read(engine: Engine, since_ms: int, scopes: ScopeCache | None = None) -> WrittenTexts:
    with read_transaction(engine) as connection:
        incidents = [one for one in all_incidents_since(connection, since_ms) if one.withdrawn_at is None]
        return WrittenTexts(
            tuple(one for one in incidents if not one.is_private),
            read_maintenance_texts(connection, since_ms, scopes),
            connection.scalar(select(announced.c.at).where(announced.c.key == FEED_REVISIONS)) or 0,
            list_public_keys(connection),
            BRANDS.read(connection),
            tuple(one for one in incidents if one.is_private),
        )
