"""A service's own copy of the vendor's brand, so that even a new pod has it while support is unreachable.
Every version is kept, because an invoice keeps the look that it was issued with."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress

from msgspec import json
from sqlalchemy import Column, Connection, Engine, Integer, MetaData, Table, Text, func, select

from garant.client.support.profile import GET_BRAND, Brand
from shared.database import insert_missing, read_transaction, write_transaction
from shared.database.recovery import PARTLY_REBUILT
from shared.locales.locale import format_for_country
from shared.profile.reader import ASK_EVERY_S
from shared.web.peer_client import PeerAway, PeerClient


class BrandStore:
    """The table `brands` of a service. Version 0 is the empty brand."""

    def __init__(self, metadata: MetaData) -> None:
        self._version = Column("version", Integer, primary_key=True, autoincrement=False)
        brand = Column("brand", Text, nullable=False)
        self._table = Table("brands", metadata, self._version, brand, info=PARTLY_REBUILT)
        self._newest = select(self._table.c.brand).order_by(self._version.desc()).limit(1)

    def current_version(self, connection: Connection) -> int:
        return connection.scalar(select(func.max(self._version))) or 0

    def read(self, connection: Connection, version: int | None = None) -> Brand:
        """Reads a version of the brand, by default the current one. Reading the current one also makes this
        process format numbers and dates for the brand's country."""
        query = self._newest if version is None else self._newest.where(self._version == version)
        brand = json.decode(connection.scalar(query) or "{}", type=Brand)
        if version is None:
            format_for_country(brand.country)
        return brand

    def save(self, engine: Engine, brand: Brand) -> None:
        """Adds a version if `brand` differs from the current one."""
        with read_transaction(engine) as connection:
            if self.read(connection) == brand:
                return
        with write_transaction(engine) as connection:
            row = {"version": self.current_version(connection) + 1, "brand": json.encode(brand).decode()}
            insert_missing(connection, self._table, [row])

    def copy(self, engine: Engine, support: PeerClient) -> None:
        with suppress(PeerAway):
            self.save(engine, support.get(GET_BRAND, 3.0).plain())

    async def follow(self, engine: Engine, support: PeerClient, beat: Callable[[], None]) -> None:
        """Periodically copies the brand from the support service, until the task is cancelled."""
        while True:
            await asyncio.to_thread(self.copy, engine, support)
            beat()
            await asyncio.sleep(ASK_EVERY_S)
