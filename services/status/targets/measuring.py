"""Which targets are measured now, for whoever must know it of all of them at once."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query

from services.status.history.projection import PageProjection
from services.status.targets.target_view import TargetView, TargetViews
from shared.clock import Clock
from shared.contracts.status.targets import Condition, Measuring
from shared.web.api import AnyId


def measuring_routes(projection: PageProjection, views: TargetViews, clock: Clock) -> APIRouter:
    """The route. It is a coroutine, because the projection belongs to the event loop."""
    routes = APIRouter(tags=["targets"])

    @routes.get("/measuring")
    async def measuring(target: Annotated[list[AnyId] | None, Query()] = None) -> dict[str, Measuring]:
        """Every target that is known, by id, or those of them that `target` names. `silent`: no location says
        whether it is up or down."""
        state, now = projection.state, clock()
        names = set(target or (*state.targets, *state.configured, *state.declared, *state.removed))
        removed = {name for name in state.removed if name in names and name not in state.configured}
        # Thousands, which need no closer look.
        sure: dict[str, Measuring] = {} if target else dict.fromkeys(views.surely_measured(now), "measured")
        found = (views.find(name, now) for name in names.difference(sure) | removed)
        known = {view.target: _judge(view, is_removed=view.target in removed) for view in found if view}
        return {**sure, **dict.fromkeys(removed, "removed"), **known}

    return routes


def _judge(view: TargetView, *, is_removed: bool) -> Measuring:
    # After a removal the last state stands for a while, but only an agent's file can still have it probed.
    if is_removed and view.source is None:
        return "removed"
    return "measured" if view.condition in (Condition.UP, Condition.DOWN) else "silent"
