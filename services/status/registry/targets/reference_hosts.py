"""The staff API for the installation's reference hosts."""

from __future__ import annotations

from fastapi import APIRouter

from garant.client.author import current_author
from garant.client.status.targets import ReferenceHostsResponse
from garant.errors import Conflict, InvalidRequest
from garant.events import ReferenceHost, ReferenceHostsConfigured
from services.status.page.history.projection import PageProjection
from services.status.registry.targets.latest_results import LatestResults
from services.status.runtime.event_publisher import EventPublisher, confirm_applied
from shared.requests.status.targets import ReferenceHosts
from shared.targets.reference_hosts import find_own_hosts, format_reference_host, read_reference_host
from shared.topics import PROBE_TARGETS


def needs_reference_hosts(projection: PageProjection, results: LatestResults) -> bool:
    """Whether staff should be asked: nobody has answered, and not every agent has hosts in its own file."""
    state, own = projection.state, results.has_own_references
    on_kafka = own.keys() - state.locations.keys() - state.former_locations.keys()
    agents = [own[name] for name in on_kafka] + [False for one in state.locations.values() if not one.monitor]
    return state.references is None and not (agents and all(agents))


def reference_routes(projection: PageProjection, results: LatestResults, events: EventPublisher) -> APIRouter:
    """Builds the routes. They are async, because only the event loop may read the projection."""
    routes = APIRouter()

    def list_own(hosts: tuple[ReferenceHost, ...]) -> list[str]:
        targets = (one.event for one in projection.state.configured.values())
        return [*map(format_reference_host, find_own_hosts(hosts, targets))] if hosts else []

    @routes.get("/reference-hosts")
    async def show_reference_hosts() -> ReferenceHostsResponse:
        """Returns the hosts with which agents test their own network, unless their file names others."""
        saved = projection.state.references
        hosts = [*map(format_reference_host, saved.hosts)] if saved else None
        return ReferenceHostsResponse(
            hosts=hosts,
            version="" if hosts is None else " ".join(hosts) or "none",
            ignored=list_own(saved.hosts if saved else ()),
            is_needed=needs_reference_hosts(projection, results),
        )

    @routes.put("/reference-hosts", dependencies=events.in_turn(PROBE_TARGETS))
    async def set_reference_hosts(new: ReferenceHosts) -> ReferenceHostsResponse:
        """Replaces the reference hosts. Agents begin to contact them within seconds."""
        hosts, saved = tuple(dict.fromkeys(map(read_reference_host, new.hosts))), projection.state.references
        if saved is None or saved.hosts != hosts:
            if saved and new.version not in (None, chosen := (await show_reference_hosts()).version):
                raise Conflict(f"{saved.author} has already chosen the reference hosts: {chosen}")
            if own := list_own(hosts):
                raise InvalidRequest(f"hosts: {own[0]} is one of your targets; choose hosts that others run")
            event = ReferenceHostsConfigured(hosts, current_author() or "api")
            await events.publish(event)
            await confirm_applied(lambda: projection.state.references == event)
        return await show_reference_hosts()

    return routes
