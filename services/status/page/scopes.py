"""Stores the scopes that no request to the API has stored: those of maintenance from other producers, and of
posts that are older than scopes. It also notes in each scope when one of its targets is removed."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection

from sqlalchemy import Engine

from services.status.page.content.config import ComponentConfig, GroupConfig, PageConfig, new_id, public_id
from services.status.page.content.model import Scope, in_every_language
from services.status.page.content.scope import complete_maintenance, note_removals
from services.status.page.history.maintenance import find_announced
from services.status.page.history.projection import PageProjection, ProjectionState
from services.status.page.history.target_name import name_of_target
from services.status.page.incidents.store import all_incidents_since, find_scope, keep_scope
from services.status.page.maintenance_texts import read_scopes, store_scope
from services.status.page.text_watcher import TextWatcher
from shared.database import lock_name, write_transaction

_CHECK_EVERY_S = 0.25


async def keep_scopes(
    engine: Engine,
    projection: PageProjection,
    written: TextWatcher,
    is_up_to_date: Callable[[], bool],
    beat: Callable[[], None],
) -> None:
    """Completes the scopes after each change, until cancelled or the database fails."""
    seen: object = None
    while True:
        beat()
        if is_up_to_date() and (version := (projection.scope_changes, written.texts)) != seen:
            await store_scopes(engine, projection)
            written.check_soon()
            seen = version
        await asyncio.sleep(_CHECK_EVERY_S)


async def store_scopes(engine: Engine, projection: PageProjection) -> None:
    """Completes the stored scope of every incident and maintenance. Call it in the projection's thread."""
    config, state = projection.config, projection.state
    removed, targets = dict(state.removed), {*state.configured, *state.removed}
    announced = {
        name: (histories.keys(), min(one.announced_at[name] for one in histories.values()))
        for name, histories in find_announced(state.targets).items()
    }

    def write() -> None:
        with write_transaction(engine) as connection:
            lock_name(connection, "scopes")
            scopes = read_scopes(connection)
            for name, (own, since) in announced.items():
                kept = scopes.get(name, Scope())
                scope = note_removals(complete_maintenance(config, kept, own), (), removed, since)
                if scope != kept:
                    store_scope(connection, name, scope)
            incidents = all_incidents_since(connection, 0)
            missing = {id for one in incidents for id in one.all_components if id not in one.scope.components}
            known = _add_former_components(config, state, targets, missing) if missing else config
            for incident in incidents:
                if find_scope(incident, known, removed) != incident.scope:
                    keep_scope(connection, incident.id, known, removed)

    await asyncio.to_thread(write)


def _add_former_components(
    config: PageConfig, state: ProjectionState, targets: Collection[str], ids: set[str]
) -> PageConfig:
    """Returns `config` plus those components of `ids` that have left the page. A component that staff added
    in the console has the id of its target. The target's name may have changed since it was public, so it is
    used only if it spells that id."""
    shown, former = {one.id for one in config.components}, []
    by_id = {public_id(target, shown): target for target in targets}
    for id in ids - shown:
        name = name_of_target(state, by_id[id]) if id in by_id else ""
        names = in_every_language({"en": name if name and new_id(name, ()) == id else id})
        own = (by_id[id],) if id in by_id else ()
        former.append(ComponentConfig.model_construct(id=id, name=names, targets=own))
    return config.model_copy(
        update={"groups": (*config.groups, GroupConfig.model_construct(components=(*former,)))}
    )
