"""The staff API for targets: listing, adding, changing and removing them, and running trial probes."""

from __future__ import annotations

import asyncio
import secrets
from collections import Counter
from collections.abc import Callable
from itertools import islice
from typing import Annotated, Any

from fastapi import APIRouter, Path, Query, Response

from garant.client.status.targets import (
    GroupResponse,
    LocationResponse,
    ProbingResponse,
    ResultResponse,
    TargetDetailsResponse,
    TargetResponse,
    TrialResponse,
    UptimeStatus,
)
from garant.errors import Conflict, InvalidRequest
from garant.events import DowntimeCorrected, TargetConfigured
from garant.time import format_instant
from services.status.page.content.config import new_id
from services.status.page.content.model import Figure, Month
from services.status.page.history.projection import PageProjection
from services.status.page.history.target_name import name_of_target
from services.status.registry.targets.checks import check_timeouts, describe_checks, merge_checks
from services.status.registry.targets.latest_results import LatestResults, Results
from services.status.registry.targets.reference_hosts import reference_routes
from services.status.registry.targets.target_locations import kafka_locations
from services.status.registry.targets.target_view import (
    TargetView,
    TargetViews,
    describe_exclusion,
    page_components,
)
from services.status.runtime.event_publisher import (
    EventPublisher,
    confirm_applied,
    request_author,
    until_applied,
)
from shared.calendar import local_date
from shared.clock import Clock
from shared.locations.monitors import MONITOR_CHECK, without_monitors
from shared.requests.status.targets import NewTarget, TargetPage, TargetSettings, Trial
from shared.targets.checks import TRIAL_PREFIX
from shared.terms.versions import TermsVersions
from shared.topics import PROBE_TARGETS
from shared.user_input.words import matches
from shared.web.paging import PAGED, CutPage

TargetId = Annotated[str, Path(min_length=1, max_length=200)]
_TrialId = Annotated[str, Path(pattern="^[0-9a-f]{1,40}$")]
_RECENT_COUNTS = 10
_TRIAL_INTERVAL_S = 120
"""The interval of a trial probe. It is long enough to allow any check timeout."""


def target_routes(
    projection: PageProjection,
    views: TargetViews,
    results: LatestResults,
    events: EventPublisher,
    clock: Clock,
    check_unused: Callable[[str, int], None] = lambda _target, _now_ms: None,
) -> APIRouter:
    """Builds the target routes. They are async, because only the event loop may read the projection.
    `check_unused` raises Conflict if subscriptions have a target."""
    routes = APIRouter(tags=["targets"])
    routes.include_router(reference_routes(projection, results, events))

    def find(target: str) -> TargetView:
        return views.get(target, clock())

    def respond(view: TargetView) -> TargetResponse:
        return TargetResponse(**_target_fields(view, views.month(view.target, clock()), projection))

    async def configure(target: str, settings: TargetSettings) -> TargetResponse:
        _check_group(projection, settings.page_group)
        if not settings.checks and (
            agents := without_monitors(projection.state.locations, settings.locations)
        ):
            raise InvalidRequest(
                f"checks: add one, with a host, for {agents[0]} to run; only monitors need none"
            )
        event = TargetConfigured(
            target=target,
            interval_s=settings.interval_s,
            confirm_down=settings.confirm_down,
            confirm_up=settings.confirm_up,
            author=request_author(),
            page_group=settings.page_group,
            **_probed_fields(settings, event_of(projection, target)),
        )
        check_timeouts(event)
        if event_of(projection, target) != event:
            await events.publish(event)
            await confirm_applied(lambda: event_of(projection, target) == event)
        return respond(find(target))

    @routes.get("/probing")
    async def probing() -> ProbingResponse:
        """Returns the locations that publish directly to Kafka, the status page's groups, and the number of
        targets by state. A new target's default locations come from this list, which is why locations that
        staff added are left out."""
        states, listed = dict.fromkeys(UptimeStatus, 0), views.list_targets(clock())
        for view in listed:
            states[view.status] += 1
        return ProbingResponse(
            locations=[
                LocationResponse(location=name, reported_at=format_instant(at))
                for name, at in sorted(kafka_locations(projection.state, results).items())
            ],
            groups=[GroupResponse(group=one.id, name=dict(one.name)) for one in projection.config.groups],
            states={status.value: count for status, count in states.items()},
            targets_by_location=Counter(name for view in listed if view.source for name in view.locations),
        )

    @routes.get("/targets", responses=PAGED)
    async def list_(
        page: Annotated[TargetPage, Query()], cut: CutPage, response: Response
    ) -> list[TargetResponse]:
        """Lists the targets that are probed, starting with those that are down. The header `Garant-Total` has
        the number of targets on all pages."""
        listing = views.list_down if page.state is UptimeStatus.DOWN else views.list_targets
        found = [
            view
            for view in (views.list_among(page.target, clock()) if page.target else listing(clock()))
            if (page.state is None or view.status == page.state)
            and (not page.q or matches(page.q, f"{view.name} {view.target} {view.host or ''}"))
        ]
        response.headers["Garant-Total"] = str(len(found))
        rows = list(enumerate(found, 1))[page.after : page.after + page.limit + 1]
        return [respond(view) for _, view in cut(rows, page, lambda row: row[0])]

    @routes.get("/targets/{target}")
    async def show(target: TargetId) -> TargetDetailsResponse:
        """A target with its uptime, outages, corrections and exclusions."""
        view, now = find(target), clock()
        history = views.history(target, now)
        known = projection.state.targets.get(target)
        counts = known.timeline.counts if known else []
        exclusions = known.timeline.exclusions if known else {}
        details = {
            "confirm_down": view.settings and view.settings.confirm_down,
            "confirm_up": view.settings and view.settings.confirm_up,
            "query": view.settings.query if isinstance(view.settings, TargetConfigured) else None,
            "name": name_of_target(projection.state, target) or target,
            "removed_at": None if view.source else projection.state.removed.get(target),
            "days": [{"day": one.day, **_uptime(one.figure)} for one in history.days],
            "months": [
                {"month": f"{one.month:%Y-%m}", "met": one.met, "promised_percent": one.target_percent}
                | _uptime(one.figure)
                for one in history.months
            ],
            "outages": history.outages,
            "corrections": known.corrections[::-1] if known else [],
            "exclusions": [
                describe_exclusion(*one) for one in sorted(exclusions.items(), key=lambda one: -one[1].at)
            ],
            "imported": known and _imported_period(known.imported),
            "failed_requests": [*islice((one for one in reversed(counts) if one.failed), _RECENT_COUNTS)],
            "measured_by_requests": _measures_requests(projection.state.terms, now),
        }
        fields = _target_fields(view, next(iter(history.months), None), projection)
        return TargetDetailsResponse.model_validate(fields | details)

    @routes.post("/targets", status_code=201, dependencies=events.in_turn(PROBE_TARGETS))
    async def add(new: NewTarget) -> TargetResponse:
        """Adds a target. About a second later, agents begin to probe it, starting at their next slot."""
        declared = [one for one in projection.state.declared if find(one).source]
        taken = {"new", *projection.state.configured, *declared}  # /targets/new is a form
        target = new.target or new_id(new.name, taken)
        for known in projection.state.configured.values():
            if known.event.target == target or known.event.name.casefold() == new.name.casefold():
                taken_part = f"id {target}" if known.event.target == target else "name"
                added = f"{known.event.author} has added {known.event.name} at {format_instant(known.at)}"
                raise Conflict(f"the {taken_part} is taken: {added}; choose another")
        _check_not_in_file(views.find(target, clock()))
        return await configure(target, new)

    @routes.put("/targets/{target}", dependencies=events.in_turn(PROBE_TARGETS))
    async def change(target: TargetId, settings: TargetSettings) -> TargetResponse:
        """Changes how a target is probed, and where the status page shows it. A check that is sent without
        `options` keeps its current options."""
        _check_not_in_file(find(target))
        return await configure(target, settings)

    @routes.delete("/targets/{target}", status_code=204, dependencies=events.in_turn(PROBE_TARGETS))
    async def remove(target: TargetId, force: bool = False) -> None:
        """Ends the probing of a target, and takes it off the status page. Its history and credits stay.

        If a subscription has the target today or later, the response is a 409. `force` skips that check, for
        a caller that has just changed the subscriptions in billing.
        """
        _check_not_in_file(find(target))
        if not force:
            await asyncio.to_thread(check_unused, target, clock())
        if target in projection.state.configured or target not in projection.state.removed:
            await events.publish_removal(PROBE_TARGETS, target, request_author())
            await until_applied(lambda: event_of(projection, target) is None)
        results.forget(target)

    @routes.post("/trials", status_code=201)
    async def begin_trial(new: Trial) -> TrialResponse:
        """Starts a trial, in which each location runs the checks once, immediately. No target is saved. Ask
        for the results after a moment. External monitors cannot run a trial, and are left out."""
        trial, agents = secrets.token_hex(8), without_monitors(projection.state.locations, new.locations)
        if not agents:
            raise InvalidRequest("locations: only agents can try a target; choose one, or save it untried")
        if not new.checks:
            raise InvalidRequest("checks: add one to try")
        await events.publish(
            TargetConfigured(
                target=TRIAL_PREFIX + trial,
                interval_s=_TRIAL_INTERVAL_S,
                confirm_down=1,
                confirm_up=1,
                author=request_author(),
                trial=True,
                **dict[str, Any](_probed_fields(new), locations=tuple(dict.fromkeys(agents))),
            )
        )
        return TrialResponse(trial=trial, results=[], locations=list(dict.fromkeys(agents)))

    @routes.get("/trials/{trial}")
    async def show_trial(trial: _TrialId) -> TrialResponse:
        """Returns the trial's results so far. If a location never reports, no agent is running there."""
        return TrialResponse(trial=trial, results=result_responses(results.of(TRIAL_PREFIX + trial)))

    return routes


def _probed_fields(trial: Trial, before: TargetConfigured | None = None) -> dict[str, Any]:
    if trial.checks and trial.host is None:
        raise InvalidRequest("host: the checks need a host name or an address")
    checks, options = merge_checks(trial.checks, before)
    return {
        "name": trial.name,
        "host": trial.host if trial.checks else MONITOR_CHECK,  # the event must have one
        "checks": checks,
        "locations": tuple(dict.fromkeys(trial.locations)),
        "options": options,
        "query": before.query if before and "query" not in trial.model_fields_set else trial.query,
    }


def _check_group(projection: PageProjection, group: str | None) -> None:
    groups = [one.id for one in projection.config.groups]
    if group is not None and group not in groups:
        raise InvalidRequest(f"page_group: there is no {group}; choose from: {', '.join(groups)}")


def _check_not_in_file(view: TargetView | None) -> None:
    if view is not None and view.source == "file":
        raise Conflict(f"{view.target} is in the configuration file of the agents: change it there")


def _imported_period(imported: list[DowntimeCorrected]) -> dict[str, Any] | None:
    if not imported:
        return None
    period = {
        "starts_at": min(one.starts_at for one in imported),
        "ends_at": max(one.ends_at for one in imported),
    }
    return period | {"author": imported[-1].author, "at": imported[-1].at}


def _measures_requests(terms: TermsVersions, now_ms: int) -> bool:
    plans = (plan for one in terms.since(local_date(now_ms, terms.zone)) for plan in one.terms.of_all_plans())
    return any(plan.uptime and plan.uptime.measure == "requests" for plan in plans)


def _uptime(figure: Figure) -> dict[str, Any]:
    return {"uptime_percent": figure.uptime_percent, "down_ms": figure.down_ms}


def event_of(projection: PageProjection, target: str) -> TargetConfigured | None:
    """Returns the event with which staff last configured the target. None if they never did, or removed
    it."""
    known = projection.state.configured.get(target)
    return known.event if known else None


def _target_fields(view: TargetView, month: Month | None, projection: PageProjection) -> dict[str, Any]:
    settings, configured = view.settings, view.configured
    own = configured if view.source == "console" else None
    checks = {one.check for one in view.checks}
    results = {
        (location, check): result
        for (location, check), result in view.results.items()
        if settings is None or (location in settings.locations and check in checks)
    }
    return {
        "target": view.target,
        "name": view.name,
        "host": view.host,
        "source": view.source,
        "state": view.status.value,
        "since": view.since,
        "outage": view.outage,
        "maintenance": view.maintenance,
        "reported_at": view.as_of,
        "uptime_percent": month and month.figure.uptime_percent,
        "promised_percent": month and month.target_percent,
        "interval_s": settings and settings.interval_s,
        "checks": describe_checks(view.checks, own.event.options if own else ()),
        "locations": view.locations,
        "results": result_responses(results),
        "components": list(page_components(projection, view.target)),
        "page_group": own and own.event.page_group,
        "author": own and own.event.author,
        "configured_at": own and own.at,
    }


def result_responses(results: Results) -> list[ResultResponse]:
    return [
        ResultResponse(
            location=location,
            check=check,
            at=format_instant(one.slot),
            outcome=one.outcome,
            rtt_ms=None if one.rtt_us is None else round(one.rtt_us / 1_000, 1),
            error=None if one.outcome == "up" else one.error,
            warning=one.error if one.outcome == "up" else None,
        )
        for (location, check), one in sorted(results.items())
    ]
