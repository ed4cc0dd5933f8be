"""Saves each target's `TargetDeclared` event, in which the agents say how they probe the target.

A new instance needs this copy: it reads only the topic's last minutes, and agents declare only changes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from sqlalchemy import Engine, delete, select

from garant.events import TargetDeclared
from garant.events.codec import decode_probe_event, encode
from services.status.page.history.projection import PageProjection
from services.status.tables import declared_targets
from shared.database import read_transaction, upsert, write_transaction

_SAVE_EVERY_S = 5.0


async def keep_declared_targets(engine: Engine, projection: PageProjection, beat: Callable[[], None]) -> None:
    """Keeps the agents' `TargetDeclared` events across restarts. Loads the saved events into `projection`,
    then saves each change, until the task is cancelled or the database fails."""
    saved = await asyncio.to_thread(_read, engine)
    for event in saved.values():
        projection.note_declaration(event)
    while True:
        beat()
        declared = dict(projection.state.declared)
        changed = [event for target, event in declared.items() if saved.get(target) != event]
        removed = saved.keys() - declared.keys()
        if changed or removed:
            await asyncio.to_thread(_save, engine, changed, removed)
            saved = declared
        await asyncio.sleep(_SAVE_EVERY_S)


def _read(engine: Engine) -> dict[str, TargetDeclared]:
    with read_transaction(engine) as connection:
        rows = connection.execute(select(declared_targets.c.event)).scalars()
        events = [decode_probe_event(text.encode()) for text in rows]
        return {event.target: event for event in events if isinstance(event, TargetDeclared)}


def _save(engine: Engine, changed: list[TargetDeclared], removed: set[str]) -> None:
    with write_transaction(engine) as connection:
        for event in changed:
            upsert(connection, declared_targets, {"target": event.target, "event": encode(event).decode()})
        if removed:
            connection.execute(delete(declared_targets).where(declared_targets.c.target.in_(removed)))
