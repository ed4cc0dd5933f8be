"""JSON for programs: the documents of Atlassian Statuspage's public API v2, which existing clients read, and
`api/uptime.json` with the figures for which that API has no field.

Some clients reject unknown fields and unexpected nulls, so each object has exactly the fields that Statuspage
sends. Statuspage has no status for "unknown", so a component without data is `degraded_performance`. A minor
incident also gives `degraded_performance`, a major one `partial_outage`, and a critical one `major_outage`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from garant.client.status.targets import UptimeStatus
from garant.time import format_instant
from services.status.page.content.model import (
    Component,
    Group,
    Incident,
    MaintenanceWindow,
    Month,
    Quarter,
    Scope,
    Site,
    Update,
)
from services.status.page.rendering.locale import Locale
from services.status.page.rendering.overall_state import component_state, count, open_impact, overall_state
from services.status.page.rendering.plain_text import clean
from services.status.page.rendering.timeline import last_edit
from shared.calendar import local_date

_STATUS = {
    "up": "operational",
    "down": "major_outage",
    "unmeasured": "degraded_performance",
    "silent": "degraded_performance",
    "maintenance": "under_maintenance",
    "incident": "degraded_performance",
    "critical": "major_outage",
}
_WORST_LAST = ("operational", "under_maintenance", "degraded_performance", "partial_outage", "major_outage")
_PHASES = {
    "announced": "scheduled",
    "running": "in_progress",
    "overrunning": "in_progress",
    "done": "completed",
    "cancelled": "completed",
}
_NO_URL = "http://localhost"
"""A placeholder for the page's URL if none is configured, because clients reject an empty URL."""


def statuspage_documents(site: Site, locale: Locale) -> Iterator[tuple[str, bytes]]:
    """Yields each Statuspage API document as its path below api/v2 and its JSON."""
    url = site.url or _NO_URL
    page = {
        "id": "garant",
        "name": clean(locale.pick(site.product) or site.vendor),
        "url": url,
        "time_zone": site.zone,
        "updated_at": format_instant(site.as_of),
    }
    status = _overall_status(site)
    components = list(_components(site, locale))
    by_id = {one["id"]: one for one in components}
    incidents = [_incident(one, locale, by_id, site, url) for one in site.incidents]
    unresolved = [one for one in incidents if one["resolved_at"] is None]
    works = [_maintenance(one, locale, by_id, site, url) for one in site.maintenance]
    by_status = {name: [one for one in works if one["status"] == name] for name in _PHASES.values()}
    documents: dict[str, dict[str, Any]] = {
        "summary": {
            "components": components,
            "incidents": unresolved,
            "scheduled_maintenances": [one for one in works if one["status"] != "completed"],
            "status": status,
        },
        "status": {"status": status},
        "components": {"components": components},
        "incidents": {"incidents": incidents},
        "incidents/unresolved": {"incidents": unresolved},
        "scheduled-maintenances": {"scheduled_maintenances": works},
        "scheduled-maintenances/upcoming": {"scheduled_maintenances": by_status["scheduled"]},
        "scheduled-maintenances/active": {"scheduled_maintenances": by_status["in_progress"]},
    }
    for path, document in documents.items():
        yield f"{path}.json", msgspec.json.encode({"page": page, **document})


def uptime_document(site: Site, locale: Locale) -> bytes:
    """Returns `api/uptime.json`: each component's status and its figures for this month so far."""
    components = []
    for one in site.components.values():
        month = one.months[0] if one.months else None
        components.append(
            {
                "id": one.id,
                "name": locale.label(one.name, one.id),
                "condition": one.status.value,
                "since": None if one.since is None else format_instant(one.since),
                "as_of": None if one.as_of is None else format_instant(one.as_of),
                "maintenance": one.maintenance_now,
                "month": None if month is None else f"{month.month:%Y-%m}",
                "uptime_percent": None if month is None else month.figure.uptime_percent,
                "coverage_percent": None if month is None else month.figure.coverage_percent,
                "target_percent": None if month is None else month.target_percent,
                "met": None if month is None else month.met,
                "verdict": None if month is None else _verdict(month.quarter or month),
                "incident": None if one.impact == "none" else one.impact,
            }
        )
    return msgspec.json.encode({"updated_at": format_instant(site.as_of), "components": components})


def _verdict(period: Month | Quarter) -> str | None:
    if period.met is None:
        return "below_so_far" if period.can_recover else None
    return "met_so_far" if period.met else "missed"


def _overall_status(site: Site) -> dict[str, str]:
    state, counts = overall_state(site), count(site.components.values())
    if state == "down":
        everything = counts.down == counts.total
        indicator = "critical" if everything or open_impact(site) == "critical" else "major"
        description = "Major System Outage" if everything else "Partial System Outage"
    elif state in ("unmeasured", "silent"):
        indicator, description = "minor", "Status Unknown"
    elif state in ("incident", "critical"):
        indicator, description = open_impact(site), "Incident in Progress"
    elif state == "maintenance":
        indicator, description = "maintenance", "Service Under Maintenance"
    else:
        indicator, description = "none", "All Systems Operational"
    return {"indicator": indicator, "description": description}


def _components(site: Site, locale: Locale) -> Iterator[dict[str, Any]]:
    """Yields the API's component objects in page order. Each named group comes before its components."""
    position = 0
    for group in site.groups:
        members = site.members(group)
        has_heading = bool(locale.pick(group.name)) and bool(members)
        if has_heading:
            position += 1
            yield _group(group, members, position, locale, site)
        for component in members:
            position += 1
            yield _component(component, position, group.id if has_heading else None, locale, site)


def _status(component: Component) -> str:
    status = _STATUS[component_state(component)]
    return max(status, "partial_outage", key=_WORST_LAST.index) if component.impact == "major" else status


def _times(component: Component, site: Site) -> tuple[int, int]:
    """Returns when monitoring of the component began and when it last changed (ms). Statuspage always sends
    both, so a component without any data gets the page's "as of" time."""
    created_at = site.as_of if component.known_since is None else component.known_since
    return created_at, max(created_at, component.since or 0)


def _group(
    group: Group, members: Sequence[Component], position: int, locale: Locale, site: Site
) -> dict[str, Any]:
    statuses = {_status(one) for one in members}
    worst = max(statuses, key=_WORST_LAST.index)
    return {
        "id": f"group-{group.id}",
        "name": clean(locale.pick(group.name)),
        "status": "partial_outage" if worst == "major_outage" and len(statuses) > 1 else worst,
        "created_at": format_instant(min(_times(one, site)[0] for one in members)),
        "updated_at": format_instant(max(_times(one, site)[1] for one in members)),
        "position": position,
        "description": None,
        "showcase": False,
        "start_date": None,
        "group_id": None,
        "page_id": "garant",
        "group": True,
        "only_show_if_degraded": False,
        "components": [one.id for one in members],
    }


def _component(
    component: Component, position: int, group: str | None, locale: Locale, site: Site
) -> dict[str, Any]:
    created_at, updated_at = _times(component, site)
    known_since = component.known_since
    return {
        "id": component.id,
        "name": locale.label(component.name, component.id),
        "status": _status(component),
        "created_at": format_instant(created_at),
        "updated_at": format_instant(updated_at),
        "position": position,
        "description": clean(locale.pick(component.description)) or None,
        "showcase": True,
        "start_date": None if known_since is None else str(local_date(known_since, site.zone)),
        "group_id": None if group is None else f"group-{group}",
        "page_id": "garant",
        "group": False,
        "only_show_if_degraded": False,
    }


def _affected(
    ids: Sequence[str], scope: Scope, components: Mapping[str, dict[str, Any]], locale: Locale, site: Site
) -> list[dict[str, Any]]:
    """A post's components under the names that it has kept. One that has left the page is "operational",
    because Statuspage has no status for "unknown"."""
    affected = []
    for id, name in site.name_components(ids, scope).items():
        gone = Component(id, name, {}, UptimeStatus.UP, None, None, (), (), ())
        affected.append(
            (components.get(id) or _component(gone, 0, None, locale, site)) | {"name": locale.label(name, id)}
        )
    return affected


def _incident(
    incident: Incident, locale: Locale, components: Mapping[str, dict[str, Any]], site: Site, url: str
) -> dict[str, Any]:
    monitoring = [update.at for update in incident.updates if update.status == "monitoring"]
    updates = list(incident.reports)
    if written := incident.post_mortem:
        # Statuspage gives this update and its incident the status "postmortem". Programs that know only our
        # four statuses would reject that, or treat the incident as open.
        status = next((update for update in updates if update.at <= written.at), updates[-1]).status
        post_mortem = Update(f"{incident.id}-postmortem", written.at, status, written.text, written.edited_at)
        updates = sorted([post_mortem, *updates], key=lambda update: -update.at)
    return {
        "id": incident.id,
        "name": clean(locale.pick(incident.title)),
        "status": incident.updates[0].status,
        "created_at": format_instant(incident.opened_at),
        "updated_at": format_instant(max(updates[0].at, last_edit(incident))),
        "monitoring_at": format_instant(min(monitoring)) if monitoring else None,
        "resolved_at": None if incident.resolved_at is None else format_instant(incident.resolved_at),
        "impact": incident.impact,
        "shortlink": f"{url}/{locale.language}/incidents/{incident.id}/",
        "started_at": format_instant(incident.opened_at),
        "page_id": "garant",
        "incident_updates": [
            _update(one.id, incident.id, one.status, clean(locale.pick(one.text)), one.at, one.edited_at)
            for one in updates
        ],
        "components": _affected(incident.all_components, incident.scope, components, locale, site),
        "reminder_intervals": None,
    }


def _update(
    id: str, incident: str, status: str, body: str, at: int, edited_at: int | None = None
) -> dict[str, Any]:
    """Builds the JSON for an update of an incident or of maintenance. Times are in ms."""
    time = format_instant(at)
    return {
        "id": id,
        "status": status,
        "body": body,
        "incident_id": incident,
        "created_at": time,
        "updated_at": format_instant(max(at, edited_at or 0)),
        "display_at": time,
        "affected_components": None,
        "deliver_notifications": True,
        "custom_tweet": None,
        "tweet_id": None,
    }


def _maintenance(
    work: MaintenanceWindow, locale: Locale, components: Mapping[str, dict[str, Any]], site: Site, url: str
) -> dict[str, Any]:
    status = _PHASES[work.shown_phase]
    announced_at = format_instant(work.announced_at)
    affected = _affected(work.components, work.scope, components, locale, site)
    body = clean(locale.pick(work.text)) or locale.text(f"phase_{work.shown_phase}")
    body = locale.text("overrun_note") if work.overrunning else body
    update = _update(f"{work.id}-{work.shown_phase}", work.id, status, body, work.changed_at)
    return {
        "id": work.id,
        "name": locale.label(work.title)
        or locale.text("maintenance_of", names=locale.listing([one["name"] for one in affected])),
        "status": status,
        "created_at": announced_at,
        "updated_at": format_instant(work.changed_at),
        "monitoring_at": None,
        "resolved_at": format_instant(max(work.ends_at, work.recovered_at))
        if status == "completed"
        else None,
        "impact": "maintenance",
        "shortlink": f"{url}/{locale.language}/history/{site.month_at(work.starts_at):%Y-%m}/#m-{work.id}",
        "started_at": announced_at,
        "page_id": "garant",
        "incident_updates": [update],
        "components": affected,
        "scheduled_for": format_instant(work.starts_at),
        "scheduled_until": format_instant(work.ends_at),
    }
