"""Pure functions that find the news to announce to subscribers. An announcement's key never changes, so a
caller that stores the keys announces everything exactly once."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import timedelta

from msgspec import Struct

from garant.client.status.targets import UptimeStatus
from services.status.page.content.model import (
    DAYS,
    MONTHS,
    ComponentOutage,
    Correction,
    Incident,
    PostedUpdate,
    Site,
    StatusChange,
    Subject,
    Update,
)
from shared.calendar import add_months, dates, local_date, month_of

_KNOWN = (UptimeStatus.UP, UptimeStatus.DOWN)
_CURRENT = ("announced", "running")
UpsAndDowns = Mapping[str, Sequence[StatusChange]]


class Announcement(Struct, frozen=True):
    """A piece of news for subscribers. `at` is when it became known (ms), and None means now. `components`
    are the components that it concerns. If there are none, it concerns everybody."""

    key: str
    at: int | None
    components: tuple[str, ...]
    subject: Subject | Correction

    @property
    def kind(self) -> str:
        """The first part of the key: "change", "incident", "maintenance" or "corrected"."""
        return self.key.partition("/")[0]

    @property
    def is_post(self) -> bool:
        """Whether this is an incident or maintenance. Such news can go to customers, not only subscribers."""
        return self.kind in ("incident", "maintenance")

    def concerns(self, chosen: Sequence[str] | None, since: int) -> bool:
        """Whether a subscriber gets this news. `since` is when they subscribed (ms), and `chosen` is the
        components that they follow, or None for all."""
        return is_chosen(self.components, chosen) and (self.at is None or self.at > since)


def is_chosen(components: Sequence[str], chosen: Sequence[str] | None) -> bool:
    """Whether somebody who follows the `chosen` components gets news about `components`. If `chosen` is None,
    the person follows all of them. If `components` is empty, the news is for everybody."""
    return chosen is None or not components or not set(chosen).isdisjoint(components)


def announce_updates(incidents: Sequence[Incident]) -> Iterator[tuple[Announcement, Update]]:
    """Every update of the incidents with its announcement, the oldest first."""
    for incident in reversed(incidents):
        components = () if "subscribers" in incident.general_audiences else incident.all_components
        for update in reversed(incident.updates):
            key, subject = f"incident/{incident.id}/{update.id}", PostedUpdate(incident, update)
            yield Announcement(key, update.at, components, subject), update


def find_announcements(site: Site, since: int) -> Iterator[Announcement]:
    """Yields the announcements that became known after `since` (ms), the oldest first within each kind.
    Changes caused by a correction are announced as a correction, and imported history is not announced."""
    for month in sorted(site.changes):
        for change in reversed(site.changes[month]):
            is_measured = not change.corrected and not change.imported
            if change.confirmed_at > since and change.status in _KNOWN and is_measured:
                yield Announcement(f"change/{change.id}", change.confirmed_at, (change.component,), change)
    for news, update in announce_updates(site.incidents):
        if update.at > since and update.notify_subscribers:
            yield news
    for one in reversed(site.maintenance):
        phase, at = one.shown_phase, None
        if phase != "cancelled":  # a late announcement counts as the start
            at = max(one.phase_since, one.announced_at) if phase in _CURRENT else one.phase_since
        if at is None or at > since:
            # Moving a maintenance changes `announced_at`, so it gets a new key and is announced again.
            # A maintenance that was resumed can also end or be cancelled again.
            version = f"/{one.announced_at}" if phase in _CURRENT or one.resumed else ""
            version = f"/{one.ends_at}" if one.overrunning else version
            yield Announcement(f"maintenance/{one.id}/{phase}{version}", at, one.components, one)
    for component in site.components.values():
        for correction in component.corrections:
            if correction.at > since:
                period = f"{correction.starts_at}-{correction.ends_at}"
                key = f"corrected/{component.id}/{correction.at}/{period}"
                yield Announcement(key, correction.at, (component.id,), correction)


def find_ups_and_downs(site: Site) -> UpsAndDowns:
    """Each component's changes between up, down and maintenance, the oldest first. Unmeasured time is
    ignored, so "up, unmeasured, up" is no change."""
    changes: dict[str, list[StatusChange]] = {}
    for month in sorted(site.changes):
        for one in reversed(site.changes[month]):
            own = changes.setdefault(one.component, [])
            if one.status in _KNOWN and one.state != (own[-1].state if own else "up"):
                own.append(one)
    return changes


def differs_from_last_known(site: Site, change: StatusChange, changes: UpsAndDowns | None = None) -> bool:
    """Whether `change` differs from the component's last known state before it. When calling
    repeatedly, pass the result of `find_ups_and_downs` as `changes`."""
    own = (changes or find_ups_and_downs(site)).get(change.component, ())
    index = bisect_left(own, change.at, key=lambda one: one.at)
    if change.before is change.status and own and own[-1].at > change.at:
        return (
            False  # downtime was relabelled after it had ended, and a webhook would take it for a new outage
        )
    return (own[index - 1].state if index else "up") != change.state


def ended_outage(site: Site, change: StatusChange) -> ComponentOutage | None:
    """Returns the outage that `change` ends, or None if it ends no outage."""
    outages = site.components[change.component].outages if change.status is UptimeStatus.UP else ()
    return next((one for one in outages if one.ends_at == change.at), None)


def corrected_periods(site: Site, correction: Correction) -> list[str]:
    """Returns the corrected days ("2026-11-20"). Days over 90 days ago are given as months ("2026-06")."""
    today = local_date(site.written_at, site.zone)
    first_day, first_month = today - timedelta(days=DAYS - 1), add_months(month_of(today), 1 - MONTHS)
    start = max(local_date(correction.starts_at, site.zone), first_month)
    end = min(local_date(correction.ends_at - 1, site.zone), today) + timedelta(days=1)
    return list(dict.fromkeys(f"{day}" if day >= first_day else f"{day:%Y-%m}" for day in dates(start, end)))


def merge_corrections(site: Site, group: Iterable[Announcement]) -> tuple[list[str], list[str]]:
    """The components and the periods that the corrections in `group` have changed, both sorted."""
    corrections = [one.subject for one in group if isinstance(one.subject, Correction)]
    periods = {period for one in corrections for period in corrected_periods(site, one)}
    return sorted({one.component for one in corrections}), sorted(periods)


def group_for_email(announcements: Iterable[Announcement]) -> list[tuple[Announcement, ...]]:
    """Groups announcements into emails: one for the components that went down, one for those that came up,
    one for corrections, and one for each incident update or maintenance.

    Only a component's latest change is included, because emails may overtake each other and the "up" email
    says how long the outage lasted.
    """
    found = list(announcements)
    changes = [one.subject for one in found if isinstance(one.subject, StatusChange)]
    latest_changes = {change.component: change for change in sorted(changes, key=lambda change: change.at)}
    groups: dict[str, list[Announcement]] = {}
    for one in found:
        if isinstance(one.subject, Correction):
            groups.setdefault("corrected", []).append(one)
        elif not isinstance(one.subject, StatusChange):
            groups[one.key] = [one]
        elif one.subject is latest_changes[one.subject.component]:
            groups.setdefault(f"change {one.subject.status}", []).append(one)
    return [tuple(group) for group in groups.values()]
