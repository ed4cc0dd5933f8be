"""The part of the staff's API that adds, shows, changes and removes the locations that report over HTTPS."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Annotated

from fastapi import APIRouter, Path
from msgspec.structs import replace

from garant.client.status.locations import (
    LocationToken,
    ReceiverStatus,
    RemoteLocation,
    RemoteLocationDetails,
)
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import LocationConfigured, TargetConfigured
from garant.time import Instant
from services.status.page.history.projection import PageProjection
from services.status.registry.locations.changes import apply_change, assign_target, unassign_targets
from services.status.registry.locations.location_view import LocationViews
from services.status.registry.targets.api import event_of
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.target_locations import kafka_locations
from services.status.registry.targets.target_view import TargetViews
from services.status.runtime.event_publisher import EventPublisher, confirm_applied, request_author
from shared.clock import Clock
from shared.locations.formats import FORMATS
from shared.locations.protocol import digest_token, new_token
from shared.locations.setup import describe_setup
from shared.requests.status.locations import LocationChange, NewLocation
from shared.topics import LOCATION_KEY_PREFIX, PROBE_TARGETS

_Name = Annotated[str, Path(min_length=1, max_length=200)]
_RECEIVER_OFF = (
    "the receiver is switched off, so no location could report; run it (`garant run receiver`), and give the "
    "status service its public address as GARANT_STATUS_RECEIVER_URL"
)


def location_routes(
    projection: PageProjection,
    views: LocationViews,
    targets: TargetViews,
    results: LatestResults,
    events: EventPublisher,
    receiver_url: str,
    clock: Clock,
) -> APIRouter:
    """The routes for locations. They are coroutines, because the projection belongs to the event loop."""
    routes, in_turn, url = (
        APIRouter(tags=["locations"]),
        events.in_turn(PROBE_TARGETS),
        receiver_url.rstrip("/"),
    )

    def find(name: str) -> LocationConfigured:
        if name not in projection.state.locations:
            raise NotFound(f"no location {name}; `garant location list` lists those that were added")
        return projection.state.locations[name]

    def reassign(location: LocationConfigured, wanted: Collection[str]) -> list[TargetConfigured]:
        """Returns the target configurations to publish, so that the location has exactly `wanted`."""
        before, state = views.targets_of(location.location), projection.state
        added = [assign_target(location, one, targets, clock()) for one in sorted({*wanted} - before.keys())]
        dropped = [event for one, event in before.items() if one not in wanted]
        working = {*state.locations, *kafka_locations(state, results)}
        return added + unassign_targets(location.location, dropped, working)

    async def save(
        location: LocationConfigured, changed: Sequence[TargetConfigured] = ()
    ) -> LocationConfigured:
        """Publishes the location before its targets, so no consumer mistakes a monitor for an agent."""
        location, author = replace(location, author=request_author()), request_author()
        if projection.state.locations.get(location.location) != location:
            await events.publish(location)
        for event in changed:
            await events.publish(replace(event, author=author))
        await confirm_applied(
            lambda: (
                projection.state.locations.get(location.location) == location
                and all(
                    event_of(projection, one.target) == replace(one, author=author) for one in changed[-1:]
                )
            )
        )
        return location

    async def issue_token(
        location: LocationConfigured, changed: Sequence[TargetConfigured] = ()
    ) -> LocationToken:
        if not url:
            raise Conflict(_RECEIVER_OFF)
        token = new_token(location.location)
        shown = views.describe(
            await save(replace(location, token_sha256=digest_token(token)), changed), clock()
        )
        setup, sign_of_life = describe_setup(location.monitor, url, token, shown.repeats_every_minutes)
        return LocationToken(
            location=shown, token=token, receiver_url=url, setup=setup, sign_of_life=sign_of_life
        )

    @routes.get("/receiver")
    async def show_receiver() -> ReceiverStatus:
        """The URL at which locations reach the receiver."""
        return ReceiverStatus(url=url or None)

    @routes.get("/locations")
    async def list_locations() -> list[RemoteLocation]:
        """The locations that were added, by name. Agents on Kafka are in `/probing`."""
        return [views.describe(one, clock()) for _, one in sorted(projection.state.locations.items())]

    @routes.get("/locations/{location}")
    async def show_location(location: _Name) -> RemoteLocationDetails:
        """Shows a location. For a monitor, includes its reports and suggested corrections of downtime."""
        return views.describe_fully(find(location), clock())

    @routes.post("/locations", status_code=201, dependencies=in_turn)
    async def add_location(new: NewLocation) -> LocationToken:
        """Adds an agent or another monitor. Its token is shown only in this response."""
        name, state, now = new.location, projection.state, clock()
        if new.monitor is not None and new.monitor not in FORMATS:
            raise InvalidRequest(
                f"monitor: there is no format {new.monitor}; choose from: {', '.join(FORMATS)}"
            )
        if name in state.locations:
            raise Conflict(f"location: {name} exists already; choose another name, or give it a new token")
        probed = (one.settings for one in targets.list_targets(now) if one.source)
        named = {each for one in probed if one for each in one.locations}
        if name in {"new", *named, *kafka_locations(state, results)}:  # /locations/new is a form
            raise Conflict(
                f"location: {name} is reserved, or an agent or a target uses it; choose another name"
            )
        location = LocationConfigured(name, "", Instant(now), "", new.monitor)
        usual = {"repeats_every_minutes": FORMATS[new.monitor].repeats_every_minutes} if new.monitor else {}
        given = new.model_dump(exclude_unset=True, exclude={"location", "monitor"})
        options = LocationChange.model_validate(usual | given)
        location = apply_change(location, options, (), views.heard, now)
        return await issue_token(location, reassign(location, new.targets))

    @routes.patch("/locations/{location}", dependencies=in_turn)
    async def change_location(location: _Name, change: LocationChange) -> RemoteLocationDetails:
        """Changes a location's targets, and how a monitor's reports count."""
        before = find(location)
        kept = change.targets if "targets" in change.model_fields_set else views.targets_of(location)
        wanted = {*kept, *filter(None, change.names.values())}
        after = apply_change(before, change, wanted, views.heard, clock())
        return views.describe_fully(await save(after, reassign(after, wanted)), clock())

    @routes.post("/locations/{location}/token", dependencies=in_turn)
    async def replace_location_token(location: _Name) -> LocationToken:
        """Gives a location a new token. The old one stops working at once."""
        return await issue_token(find(location))

    @routes.delete("/locations/{location}", status_code=204, dependencies=in_turn)
    async def remove_location(location: _Name) -> None:
        """Takes a location off its targets and removes it. Its token stops working; its past votes stay."""
        await save(find(location), reassign(find(location), ()))
        await events.publish_removal(PROBE_TARGETS, LOCATION_KEY_PREFIX + location, request_author())
        await confirm_applied(lambda: location not in projection.state.locations)

    return routes
