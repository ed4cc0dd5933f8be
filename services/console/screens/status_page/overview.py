"""The overview of current, planned and past incidents and maintenance."""

from __future__ import annotations

from collections.abc import Iterator

from fastapi.responses import Response
from msgspec import Struct

from garant.client import quote_path
from garant.client.status.incidents import LIST_INCIDENTS, IncidentResponse
from garant.client.status.maintenance import LIST_MAINTENANCE, MaintenanceResponse
from garant.client.status.page import GET_PAGE, ComponentResponse
from garant.time import parse_instant
from services.console.screens.status_page.screen import SCREEN, address_of, pick
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match
from shared.user_input.words import matches

_PAST_MOST = 50


class Entry(Struct, frozen=True):
    """An incident or a maintenance. `group`: now, planned or past. `at` is when it began or begins (ms)."""

    kind: str
    group: str
    title: str
    url: str
    state: str
    components: str
    at: int
    tone: str = ""


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    """Lists the incidents and maintenance, grouped as current, planned and past."""
    page = request.status.call(GET_PAGE)
    entries = list(_read_entries(request))
    groups = {name: [one for one in entries if one.group == name] for name in ("now", "planned", "past")}
    groups["now"].sort(key=lambda one: one.kind == "clock")  # incidents before maintenance
    groups["planned"].reverse()  # the next first
    groups["past"] = groups["past"][:_PAST_MOST]
    return request.render("overview.html", page=page, groups=groups)


@SCREEN.search
def find_texts(request: RequestContext, text: str) -> Iterator[Match]:
    """Finds incidents and maintenance by title."""
    for entry in _read_entries(request):
        if matches(text, entry.title):
            yield Match(entry.title, entry.url, entry.state)


def _read_entries(request: RequestContext) -> Iterator[Entry]:
    incidents = request.start(lambda: request.status.call(LIST_INCIDENTS, withdrawn=True, private=True))
    maintenance = request.start(lambda: request.status.call(LIST_MAINTENANCE))
    entries = [_incident(request, one) for one in incidents() or ()]
    entries += [_maintenance(request, one) for one in maintenance() or ()]
    yield from sorted(entries, key=lambda one: -one.at)


def _incident(request: RequestContext, one: IncidentResponse) -> Entry:
    is_open = one.resolved_at is None and one.withdrawn_at is None
    state = "withdrawn" if one.withdrawn_at else f"status_{one.status}"
    return Entry(
        "alert" if is_open else "check",
        "now" if is_open else "past",
        pick(request, one.title),
        address_of(one.incident),
        request.locale.text(state),
        request.locale.text("private") if one.is_private else _list_names(request, one.component_details),
        parse_instant(one.opened_at),
        "down" if is_open else "grey",
    )


def _maintenance(request: RequestContext, one: MaintenanceResponse) -> Entry:
    group = {"running": "now", "overrunning": "now", "announced": "planned"}.get(one.shown_phase, "past")
    return Entry(
        "clock",
        group,
        pick(request, one.title) or request.locale.text("maintenance"),
        f"/status-page/maintenance/{quote_path(one.maintenance)}",
        request.locale.text(f"phase_{one.shown_phase}"),
        _list_names(request, one.component_details) or request.locale.text("private"),
        parse_instant(one.starts_at),
        {"now": "warn", "planned": "blue"}.get(group, "grey"),
    )


def _list_names(request: RequestContext, components: list[ComponentResponse]) -> str:
    return request.locale.listing([pick(request, one.name) for one in components])
