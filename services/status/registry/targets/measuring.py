"""The routes that report, for all targets at once, whether each is being measured."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Annotated

from fastapi import APIRouter, Query

from garant.client.status.targets import Measuring, MeasuringProblems, UptimeStatus
from garant.time import format_instant
from services.status.page.history.projection import PageProjection
from services.status.registry.targets.target_view import TargetView, TargetViews
from shared.clock import Clock
from shared.web.api import AnyId, Text


def measuring_routes(
    projection: PageProjection,
    views: TargetViews,
    clock: Clock,
    needs_references: Callable[[], bool] = lambda: False,
) -> APIRouter:
    """Builds the measuring routes. They are async, because only the event loop may read the projection."""
    routes = APIRouter(tags=["targets"])

    def judge(names: Collection[str], now: int) -> dict[str, Measuring]:
        state = projection.state
        removed = {name for name in names if name in state.removed and name not in state.configured}
        found = (views.find(name, now) for name in names)
        known = {view.target: _judge(view, is_removed=view.target in removed) for view in found if view}
        return {**dict.fromkeys(removed, "removed"), **known}

    def judge_doubtful(now: int) -> dict[str, Measuring]:
        return judge(views.perhaps_unmeasured(now).union(projection.state.removed), now)

    @routes.get("/measuring")
    async def measuring(target: Annotated[list[AnyId] | None, Query()] = None) -> dict[str, Measuring]:
        """Says for each known target, by id, whether it is being measured. `target` limits the response to
        the given targets. `silent` means that no location reports whether the target is up or down."""
        now = clock()
        if target:
            return judge(target, now)
        return {**dict.fromkeys(views.surely_measured(now), "measured"), **judge_doubtful(now)}

    @routes.get("/removed-targets")
    async def removed_targets() -> dict[str, str]:
        """Shows the last name of each removed target, by id."""
        state = projection.state
        return {id: state.former_names.get(id) or id for id in state.removed if id not in state.configured}

    @routes.get("/measuring-problems")
    async def measuring_problems(reported_version: Text = "") -> MeasuringProblems:
        """A compact form of `/measuring` for frequent polling. Send the `reported_version` of the last
        response, and the measured targets are left out until their list changes."""
        judged = judge_doubtful(clock())
        problems = {name: judged[name] for name in judged if judged[name] != "measured"}
        version, reported = projection.watch.list_reported()
        listed = [] if version == reported_version else sorted(reported)
        histories = projection.state.targets.values()
        first = min([clock(), *(one.first_known for one in histories)])  # a new target has no state yet
        is_unknown = not (histories or projection.state.configured) or any(one.imported for one in histories)
        since = None if is_unknown else format_instant(first)
        return MeasuringProblems(
            problems=problems,
            reported=listed,
            reported_version=version,
            monitored_since=since,
            needs_reference_hosts=needs_references(),
        )

    return routes


def _judge(view: TargetView, *, is_removed: bool) -> Measuring:
    # A removed target keeps its last state for a while, but is probed only if an agent's file lists it.
    if is_removed and view.source is None:
        return "removed"
    return "measured" if view.status in (UptimeStatus.UP, UptimeStatus.DOWN) else "silent"
