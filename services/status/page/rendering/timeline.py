"""The timeline that customers read: one entry for each outage, together with the incident about it.

Components that fail together share an entry, and so do all outages that one incident is about. An incident
without an outage is an entry by itself.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import accumulate
from typing import Literal

from msgspec import Struct

from garant.client.status.targets import UptimeStatus
from garant.time import MINUTE
from services.sla.projections.measures.timeline import NEVER
from services.status.page.content.model import Component, ComponentOutage, Incident, Site
from services.status.page.incidents.outage_rule import NEAR_MS, belongs_to
from services.status.page.rendering.locale import Locale

_TOGETHER_MS = 5 * MINUTE
"""Outages that overlap and begin within this time are taken to have one cause."""
_NAMES_MOST = 3
_State = Literal["down", "maintenance", "silent", "up"]
_LASTING = ("down", "maintenance")
_WORST_FIRST: tuple[_State, ...] = ("down", "maintenance", "silent", "up")


class TimelineEntry(Struct, frozen=True):
    """Related outages, an incident, or both, lasting from `at` to `until` (NEVER if ongoing). `outages` are
    the oldest first. `state` is "down" or "maintenance" while an outage lasts, "silent" if monitoring stopped
    before it showed a recovery, and otherwise "up"."""

    at: int
    until: int
    state: _State
    outages: tuple[ComponentOutage, ...]
    incident: Incident | None

    @property
    def has_open_incident(self) -> bool:
        return self.incident is not None and self.incident.resolved_at is None


def list_entries(components: Collection[Component], incidents: Sequence[Incident]) -> list[TimelineEntry]:
    """The entries for the outages of `components` and for `incidents`, the newest first."""
    outages = sorted((one for each in components for one in each.outages), key=lambda one: one.starts_at)
    incident_of = _match_incidents(outages, incidents)
    outages_of: dict[str, list[ComponentOutage]] = {incident.id: [] for incident in incidents}
    for index, incident in sorted(incident_of.items()):
        outages_of[incident.id].append(outages[index])
    groups = _group_outages([one for index, one in enumerate(outages) if index not in incident_of])
    by_id = {component.id: component for component in components}
    entries = [_entry(outages_of[incident.id], incident, by_id) for incident in incidents]
    entries += [_entry(group, None, by_id) for group in groups]
    return sorted(entries, key=lambda entry: -entry.at)


def list_own_entries(component: Component, incidents: Sequence[Incident]) -> list[TimelineEntry]:
    """The entries of a component's page: its outages, and the incidents that name it."""
    entries = list_entries([component], incidents)
    return [one for one in entries if one.outages or (one.incident and one.incident.all_components)]


def last_edit(incident: Incident) -> int:
    """When staff last edited the title, an update or the post-mortem (ms); 0 if they never did."""
    return max(part.edited_at or 0 for part in (incident, *incident.updates, incident.post_mortem) if part)


def describe_outages(entry: TimelineEntry, site: Site, locale: Locale) -> str:
    """Summarises the entry's outages, such as "Shop was down for 7 minutes" or "Shop and API are down"."""
    lengths = Counter[str]()
    for outage in entry.outages:
        if entry.state not in _LASTING or outage.ends_at is None:
            lengths[outage.component] += outage.down_ms
    if len(lengths) > _NAMES_MOST:
        names = locale.count("components", len(lengths))
    else:
        names = locale.listing([locale.label(site.components[id].name, id) for id in lengths])
    number = "one" if len(lengths) == 1 else "many"
    if entry.state in _LASTING:
        return locale.text(f"is_{entry.state}_{number}", names=names)
    length = locale.length(max(lengths.values()))
    if entry.state == "silent":
        length = locale.text("at_least", length=length)
    elif length != locale.length(min(lengths.values())):
        length = locale.text("up_to", length=length)
    elif len(entry.outages) > len(lengths):
        length = locale.text("in_total", length=length)
    return locale.text(f"was_down_{number}", names=names, length=length)


def _group_outages(outages: list[ComponentOutage]) -> list[list[ComponentOutage]]:
    """Groups the outages that began together. `outages` must be sorted, the oldest first. Each is compared
    only with its group's first outage, or else a chain of outages could make one entry for a whole day."""
    groups: list[list[ComponentOutage]] = []
    joins_until = -NEVER
    for outage in outages:
        if outage.starts_at >= joins_until:
            groups.append([])
            joins_until = min(outage.starts_at + _TOGETHER_MS, outage.ends_at or NEVER)
        groups[-1].append(outage)
    return groups


def _match_incidents(outages: list[ComponentOutage], incidents: Sequence[Incident]) -> dict[int, Incident]:
    """Maps the index of each outage to its incident, if any. If several incidents match, those that name the
    component are preferred, and then the incident that was opened closest to the outage's start."""
    latest_ends = list(accumulate((one.ends_at or NEVER for one in outages), max))
    matches = [
        ((not incident.all_components, abs(incident.opened_at - outages[index].starts_at)), index, incident)
        for incident in incidents
        for index in _find_outages(incident, outages, latest_ends)
    ]
    worst_first = sorted(matches, key=lambda match: match[0], reverse=True)
    return {index: incident for _, index, incident in worst_first}


def _find_outages(
    incident: Incident, outages: list[ComponentOutage], latest_ends: list[int]
) -> Iterator[int]:
    """The indexes of the outages that an incident may be about."""
    choices = incident.outage_choices
    since = min([incident.opened_at - NEAR_MS, *(choice.starts_at for choice in choices)])
    until = max([incident.resolved_at or NEVER, *(choice.ends_at for choice in choices)])
    for index in range(bisect_left(latest_ends, since), len(outages)):
        if outages[index].starts_at > until:
            return
        if belongs_to(incident, incident.all_components or None, outages[index]):
            yield index


def _entry(
    outages: list[ComponentOutage], incident: Incident | None, components: dict[str, Component]
) -> TimelineEntry:
    times = [(one.starts_at, one.ends_at or NEVER) for one in outages]
    times += [(incident.opened_at, incident.resolved_at or NEVER)] if incident else []
    states = {_state(one, components[one.component]) for one in outages}
    state = next((one for one in _WORST_FIRST if one in states), _WORST_FIRST[-1])
    return TimelineEntry(min(times)[0], max(end for _, end in times), state, tuple(outages), incident)


def _state(outage: ComponentOutage, component: Component) -> _State:
    if component.status is UptimeStatus.UP:
        return "up"
    if component.status is UptimeStatus.DOWN:
        return "up" if outage.ends_at is not None else "maintenance" if component.planned else "down"
    return "silent" if outage.ends_at in (None, component.since) else "up"
