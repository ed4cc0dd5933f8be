"""A page made by the projection alone: a test records events and reads what the page shows.

Local times are written as in `tests/services/sla/kit/story.py`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from garant.choices import LANGUAGES
from garant.client.status.targets import UptimeStatus
from garant.events import TermsPublished
from garant.events.codec import encode
from garant.time import MINUTE
from services.status.page.content.config import ComponentConfig, GroupConfig, PageConfig
from services.status.page.content.model import Component, Site
from services.status.page.history.projection import PageProjection, ProjectionState
from shared.topics import TOPIC_OF
from tests.services.sla.kit.story import When, instant

SILENT_AFTER = 90 * MINUTE


def page_config(components: Mapping[str, Sequence[str]]) -> PageConfig:
    """A page of these components, each with its targets."""
    every = tuple(
        ComponentConfig(id=name, name=dict.fromkeys(LANGUAGES, name), targets=tuple(targets))
        for name, targets in components.items()
    )
    product = dict.fromkeys(LANGUAGES, "Shop")
    return PageConfig(vendor="Vendor", product=product, groups=(GroupConfig(id="all", components=every),))


class ProjectedPage:
    """All events are in partition 0."""

    def __init__(
        self,
        components: Mapping[str, Sequence[str]],
        now: When = "2026-11-01 00:00",
        state: ProjectionState | None = None,
    ) -> None:
        self.projection = PageProjection(page_config(components), instant(now), SILENT_AFTER, state)
        self.now = int(instant(now))

    def record(self, *events: Any, at: When | None = None) -> ProjectedPage:
        """Applies the events; terms are recorded `at`."""
        for event in events:
            topic = TOPIC_OF[type(event)]
            offset = self.projection.positions.get(f"{topic.name}/0", 0)
            recorded_at = instant(at) if at is not None and isinstance(event, TermsPublished) else self.now
            self.projection.apply(topic, 0, offset, encode(event), (), recorded_at)
        return self

    def at(self, now: When) -> Site:
        """The page at `now`."""
        self.now = int(instant(now))
        return self.projection.site(self.now)

    def component(self, now: When, name: str = "shop") -> Component:
        return self.at(now).components[name]

    def statuses(self, now: When, name: str = "shop") -> list[UptimeStatus]:
        """The statuses that the component changed to, the oldest first."""
        return [status for _, _, status in changes_of(self.at(now), name)]


def changes_of(site: Site, name: str = "shop") -> list[tuple[int, UptimeStatus, UptimeStatus]]:
    """The component's changes, the oldest first: when, from what, to what."""
    found = [one for month in site.changes.values() for one in month if one.component == name]
    return [(one.at, one.before, one.status) for one in reversed(found)]
