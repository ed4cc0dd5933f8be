"""What programs read: the documents of Statuspage's API, and badges."""

from __future__ import annotations

from datetime import date, datetime
from typing import Annotated, Any, Literal

import msgspec
import pytest
from msgspec.structs import replace

from garant.client.status.targets import UptimeStatus
from services.status.page.content.model import Site
from services.status.page.rendering.locale import LOCALES
from services.status.page.rendering.statuspage_api import statuspage_documents
from tests.services.status.kit import sites
from tests.services.status.kit.sites import render

ComponentStatus = Literal[
    "operational", "degraded_performance", "partial_outage", "major_outage", "under_maintenance"
]


class Strict(msgspec.Struct, forbid_unknown_fields=True):
    """Each shape as real pages have it, for clients that refuse other fields, or null where it never is."""


class PageShape(Strict):
    id: Annotated[str, msgspec.Meta(min_length=1)]
    name: Annotated[str, msgspec.Meta(min_length=1)]
    url: Annotated[str, msgspec.Meta(pattern="^https?://.")]
    time_zone: Annotated[str, msgspec.Meta(min_length=1)]
    updated_at: datetime


class StatusShape(Strict):
    indicator: Literal["none", "minor", "major", "critical", "maintenance"]
    description: str


class ComponentShape(Strict):
    id: Annotated[str, msgspec.Meta(min_length=1)]
    name: Annotated[str, msgspec.Meta(min_length=1)]
    status: ComponentStatus
    created_at: datetime
    updated_at: datetime
    position: int
    description: str | None
    showcase: bool
    start_date: date | None
    group_id: str | None
    page_id: str
    group: bool
    only_show_if_degraded: bool
    components: Annotated[list[str], msgspec.Meta(min_length=1)] | msgspec.UnsetType = msgspec.UNSET
    """Groups have it, and nothing else does."""


class UpdateShape(Strict):
    id: str
    status: str
    body: str
    incident_id: str
    created_at: datetime
    updated_at: datetime
    display_at: datetime
    affected_components: None
    deliver_notifications: bool
    custom_tweet: str | None
    tweet_id: int | None


class IncidentShape(Strict):
    id: str
    name: str
    status: Literal["investigating", "identified", "monitoring", "resolved"]
    created_at: datetime
    updated_at: datetime
    monitoring_at: datetime | None
    resolved_at: datetime | None
    impact: Literal["none", "minor", "major", "critical"]
    shortlink: Annotated[str, msgspec.Meta(pattern="^https?://.")]
    started_at: datetime
    page_id: str
    incident_updates: Annotated[list[UpdateShape], msgspec.Meta(min_length=1)]
    components: list[ComponentShape]
    reminder_intervals: None


class MaintenanceShape(Strict):
    id: str
    name: str
    status: Literal["scheduled", "in_progress", "verifying", "completed"]
    created_at: datetime
    updated_at: datetime
    monitoring_at: datetime | None
    resolved_at: datetime | None
    impact: Literal["maintenance"]
    shortlink: Annotated[str, msgspec.Meta(pattern="^https?://.")]
    started_at: datetime
    page_id: str
    incident_updates: Annotated[list[UpdateShape], msgspec.Meta(min_length=1)]
    components: list[ComponentShape]
    scheduled_for: datetime
    scheduled_until: datetime


class Summary(Strict):
    page: PageShape
    status: StatusShape
    components: list[ComponentShape]
    incidents: list[IncidentShape]
    scheduled_maintenances: list[MaintenanceShape]


class Status(Strict):
    page: PageShape
    status: StatusShape


class Components(Strict):
    page: PageShape
    components: list[ComponentShape]


class Incidents(Strict):
    page: PageShape
    incidents: list[IncidentShape]


class Maintenances(Strict):
    page: PageShape
    scheduled_maintenances: list[MaintenanceShape]


DOCUMENTS = {
    "summary": Summary,
    "status": Status,
    "components": Components,
    "incidents": Incidents,
    "incidents/unresolved": Incidents,
    "scheduled-maintenances": Maintenances,
    "scheduled-maintenances/upcoming": Maintenances,
    "scheduled-maintenances/active": Maintenances,
}


def before_any_report() -> Site:
    """A page that was set up just now: it has no address yet, and no report has come."""
    unknown: dict[str, Any] = {"since": None, "as_of": None, "known_since": None}
    every = [
        replace(one, status=UptimeStatus.SILENT, days=(), months=(), outages=(), **unknown)
        for one in sites.usual()
    ]
    return sites.site(every, url="", silent=True, last_report_at=None)


STATES = {**sites.ALL, "before any report": before_any_report}


def documents(site: Site) -> dict[str, bytes]:
    """Each document by its path below api/v2."""
    return {path.removesuffix(".json"): data for path, data in statuspage_documents(site, LOCALES["en"])}


def summary(site: Site) -> Summary:
    return msgspec.json.decode(documents(site)["summary"], type=Summary)


@pytest.mark.parametrize("name", STATES)
def test_every_document_has_exactly_the_shape_that_strict_clients_read(name: str) -> None:
    found = documents(STATES[name]())
    assert found.keys() == DOCUMENTS.keys()
    for path, shape in DOCUMENTS.items():
        msgspec.json.decode(found[path], type=shape)
    made = msgspec.json.decode(found["summary"], type=Summary)
    assert [one.position for one in made.components] == list(range(1, len(made.components) + 1))
    groups = {one.id for one in made.components if one.group}
    assert {one.group_id for one in made.components if one.group_id} <= groups
    for one in made.components:
        assert one.created_at <= one.updated_at <= made.page.updated_at
        assert one.group is (one.components is not msgspec.UNSET)


@pytest.mark.parametrize(
    ("name", "indicator", "description"),
    [
        ("all-up", "none", "All Systems Operational"),
        ("one-down", "major", "Partial System Outage"),
        ("unmeasured", "minor", "Status Unknown"),
        ("silent", "minor", "Status Unknown"),
        ("maintenance", "maintenance", "Service Under Maintenance"),
    ],
)
def test_the_overall_status_has_statuspage_s_words(name: str, indicator: str, description: str) -> None:
    status = summary(sites.ALL[name]()).status
    assert (status.indicator, status.description) == (indicator, description)


def test_everything_down_is_critical() -> None:
    every = [replace(one, status=UptimeStatus.DOWN) for one in sites.usual()]
    assert summary(sites.site(every)).status.indicator == "critical"


def test_an_unmeasured_component_is_neither_operational_nor_an_outage() -> None:
    statuses = {one.id: one.status for one in summary(sites.unmeasured()).components}
    assert (statuses["mail"], statuses["web"]) == ("degraded_performance", "operational")
    uptime = msgspec.json.decode(render(sites.unmeasured(), "api/uptime.json"))
    assert [one["condition"] for one in uptime["components"] if one["id"] == "mail"] == ["unmeasured"]


def test_the_figures_of_this_month_are_in_a_document_of_their_own() -> None:
    uptime = msgspec.json.decode(render(sites.one_down(), "api/uptime.json"))
    assert uptime["updated_at"] == "2026-11-28T17:30:10.000Z"
    assert next(one for one in uptime["components"] if one["id"] == "api") == {
        "id": "api",
        "name": "API",
        "condition": "down",
        "since": "2026-11-28T17:05:10.000Z",
        "as_of": "2026-11-28T17:29:50.000Z",
        "maintenance": False,
        "month": "2026-11",
        "uptime_percent": "99.939",
        "coverage_percent": "100.000",
        "target_percent": "99.5",
        "met": True,
        "verdict": "met_so_far",
        "incident": "major",
    }


def test_the_summary_has_what_is_open_and_the_lists_have_all() -> None:
    found = documents(replace(sites.one_down(), maintenance=sites.maintenance().maintenance))

    def ids(path: str, name: str) -> list[str]:
        return [one["id"] for one in msgspec.json.decode(found[path])[name]]

    assert ids("summary", "incidents") == ids("incidents/unresolved", "incidents") == ["i-2"]
    assert ids("incidents", "incidents") == ["i-2", "i-1"]
    windows = "scheduled_maintenances"
    assert ids("summary", windows) == ["m4", "m3"]
    assert ids("scheduled-maintenances", windows) == ["m4", "m3", "m2", "m1"]
    assert ids("scheduled-maintenances/upcoming", windows) == ["m4"]
    assert ids("scheduled-maintenances/active", windows) == ["m3"]


def test_maintenance_links_to_its_place_in_the_history() -> None:
    site = sites.maintenance()
    for one in summary(site).scheduled_maintenances:
        page, _, anchor = one.shortlink.removeprefix(f"{site.url}/").partition("#")
        assert f'id="{anchor}"' in render(site, f"{page}index.html")


@pytest.mark.parametrize(
    ("name", "badge", "text"),
    [
        ("all-up", "overall", "status: up"),
        ("one-down", "overall", "status: 1 down"),
        ("one-down", "api", "API: down"),
        ("unmeasured", "mail", "Outgoing mail: not measured"),
        ("silent", "overall", "status: no data"),
        ("maintenance", "base", "Database: maintenance"),
    ],
)
def test_a_badge_shows_the_status_in_words(name: str, badge: str, text: str) -> None:
    assert f'aria-label="{text}"' in render(sites.ALL[name](), f"badge/{badge}.svg")
