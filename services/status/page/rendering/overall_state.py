"""Summarises the state of several components in a word or a sentence. Unknown states never count as up."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct

from garant.client.status.incidents import Impact
from garant.client.status.targets import UptimeStatus
from services.status.page.content.model import IMPACTS, Component, Site
from services.status.page.rendering.locale import Locale

State = Literal["up", "down", "unmeasured", "silent", "maintenance", "incident", "critical", "nothing"]


class Counts(Struct, frozen=True):
    """The number of components in each state."""

    total: int
    down: int
    unmeasured: int
    silent: int
    maintenance: int
    critical: int = 0
    incident: int = 0
    """The number of components shown with a non-critical incident. `critical` counts the critical ones."""

    @property
    def worst(self) -> State:
        """The worst state among the counted components, or "nothing" if there are none."""
        if not self.total:
            return "nothing"
        if self.down:
            return "down"
        if self.critical:
            return "critical"
        if self.unmeasured or self.silent:
            return "silent" if self.silent == self.total else "unmeasured"
        if self.incident:
            return "incident"
        return "maintenance" if self.maintenance else "up"

    def describe(self, locale: Locale) -> str:
        """Returns the counts in words, such as "1 down, 2 with no data" or "all up"."""
        numbers = [(kind, getattr(self, kind)) for kind in ("down", "critical", "incident")]
        numbers += [("silent", self.unmeasured + self.silent), ("maintenance", self.maintenance)]
        return ", ".join(locale.text(f"n_{kind}", n=n) for kind, n in numbers if n) or locale.text("all_up")


def count(components: Iterable[Component]) -> Counts:
    every = list(components)
    statuses = [component.shown_status for component in every]
    states = [component_state(component) for component in every if component.impact != "none"]
    return Counts(
        total=len(every),
        down=statuses.count(UptimeStatus.DOWN),
        unmeasured=statuses.count(UptimeStatus.UNMEASURED),
        silent=statuses.count(UptimeStatus.SILENT),
        maintenance=sum(component.maintenance_now for component in every),
        critical=states.count("critical"),
        incident=states.count("incident"),
    )


def component_state(component: Component) -> State:
    """Returns the state to display. Maintenance and non-critical incidents do not hide an outage."""
    if component.impact == "critical" and component.shown_status is not UptimeStatus.DOWN:
        return "critical"
    if component.shown_status is UptimeStatus.UP and component.impact != "none":
        return "incident"
    if component.shown_status is UptimeStatus.UP and component.maintenance_now:
        return "maintenance"
    return component.status.value


def open_impact(site: Site) -> Impact:
    """Returns the impact of the worst open incident, including incidents that name no component."""
    impacts = (one.impact for one in site.incidents if one.resolved_at is None)
    return max(impacts, key=IMPACTS.index, default="none")


def overall_state(site: Site) -> State:
    """Returns the state of the whole page. It is "silent" if reports have stopped. Otherwise it is the state
    of the worst component, which an open incident can make worse."""
    counts = count(site.components.values())
    if site.silent and counts.total:
        return "silent"
    impact = open_impact(site)
    if impact == "critical" and counts.worst != "down":
        return "critical"
    return "incident" if impact != "none" and counts.worst in ("up", "maintenance") else counts.worst


def overall_sentence(site: Site, locale: Locale) -> str:
    """Describes the page's state in a sentence. A sentence about just one component names that component."""
    state, counts = overall_state(site), count(site.components.values())
    if state not in ("down", "unmeasured"):
        return locale.text(f"overall_{state}")
    if state == "down" and counts.total == counts.down > 1:
        return locale.text("overall_all_down")
    statuses = (UptimeStatus.DOWN,) if state == "down" else (UptimeStatus.UNMEASURED, UptimeStatus.SILENT)
    affected = [component for component in site.components.values() if component.shown_status in statuses]
    if len(affected) == 1:
        name = locale.label(affected[0].name, affected[0].id)
        return locale.text(f"overall_{state}_one", name=name)
    return locale.text(f"overall_{state}", n=len(affected), total=counts.total)
