"""Lists the files of a `Site`, the most urgent first.

Each file has a render function and a tuple of all the values that it shows. If that tuple is the same as at
the last write, the file is still up to date.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterator, Sequence
from datetime import date
from functools import cache, partial
from heapq import nsmallest
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from garant.choices import LANGUAGES, Language
from garant.time import DAY, MINUTE
from services.status.page.content.model import Component, Group, MaintenanceWindow, Site, StatusChange
from services.status.page.rendering.badges import component_badge, favicon, overall_badge
from services.status.page.rendering.feeds import (
    CHANGES_MOST,
    FEEDS,
    ROOT_FEEDS,
    make_feed,
    newest_subjects,
    render_feed,
    render_root_feed,
)
from services.status.page.rendering.locale import LOCALES
from services.status.page.rendering.overall_state import component_state
from services.status.page.rendering.renderer import PageRenderer, asset, asset_name
from services.status.page.rendering.statuspage_api import statuspage_documents, uptime_document
from services.status.page.rendering.timeline import TimelineEntry, last_edit, list_entries
from shared.calendar import add_months, day_start, local_date
from shared.profile.brand_files import brand_files
from shared.terms.wording.locale import terms_locale

GROUPED_OVER = 40
"""With more components than this, the front page shows groups, to load quickly on slow connections."""
BARS_MOST = 100
"""A larger group of components is shown without uptime bars. Each component's own page still has them."""
LATEST = 5
"""How many outages and past incidents the front page shows."""
_PART_CHANGES, _PART_LINKS = 100, 50
"""A busy day's history is split into pages of 100 changes. Each page links to the 50 pages before it."""
_MAINTENANCE_MOST = 20


class PageFile(Struct, frozen=True):
    """One file of the status page. `shows` has the values that it displays, so the content changes only if
    they do. `language` is set only for HTML pages with an "as of" time. `urgent` marks the files that people
    and programs look at first. `component` is the component's id if this is a component's own page."""

    path: str
    shows: tuple[object, ...]
    render: Callable[[], bytes]
    language: Language | None = None
    urgent: bool = True
    component: str | None = None


class SiteFiles:
    """Lists the files of `site`. `default` is the language of files whose path names no language. `changed`
    has the ids of the components whose status has just changed, which makes their pages urgent."""

    def __init__(
        self, site: Site, default: Language, renderer: PageRenderer, changed: Collection[str] = ()
    ) -> None:
        self._changed = frozenset(changed)
        self._site, self._default, self._renderer = site, default, renderer
        silence = site.last_report_at if site.silent else None
        self._names = tuple((one.id, one.name) for one in site.components.values())
        self._components = tuple(renderer.shown_values(one) for one in site.components.values())
        self._entries = list_entries(site.components.values(), site.incidents)
        self._head = (site.vendor, site.product, site.url, site.contact, site.zone, site.brand)
        self._frame = (
            *(*self._head, site.silent, silence, site.decides_credits, bool(site.sla), bool(site.keys)),
            site.targets_note,
            *(asset_name("style.css"), site.month_at(site.written_at)),
        )
        """The values that every page shows. If one changes, all pages are rendered again."""

    def all(self) -> Iterator[PageFile]:
        site, default, locale = self._site, self._default, LOCALES[self._default]
        for name in ("style.css", "refresh.js"):
            yield PageFile(asset_name(name), (), partial(asset, name))
        for file in brand_files(site.brand).values():
            yield PageFile(file.name, (), partial(bytes, file.content))
        yield from self._front_pages()
        for path, document in statuspage_documents(site, locale):
            yield PageFile(f"api/v2/{path}", (site,), partial(bytes, document))
        yield PageFile("api/uptime.json", (site,), partial(uptime_document, site, locale))
        shows: tuple[object, ...] = (self._frame, default, self._components, site.incidents)
        yield PageFile("badge/overall.svg", shows, partial(overall_badge, site, locale))
        yield PageFile("favicon.svg", shows, partial(favicon, site))
        for component in site.components.values():
            yield from self._component_files(component)
        yield from self._feeds()
        if len(site.components) > GROUPED_OVER:
            for group in site.groups:
                yield from self._group_pages(group)
        yield from self._history_pages()
        yield from self._sla_pages()
        yield from self._key_files()
        for entry in self._entries:
            if incident := entry.incident:
                folder, shows = f"incidents/{incident.id}/", (entry, self._names)
                changed_at = max(incident.updates[0].at, last_edit(incident))
                # the emails about the incident link to its page
                is_new = site.written_at - changed_at < MINUTE
                yield from self._pages(folder, "incident.html", shows, is_new, incident=incident, entry=entry)
        yield from self._pages(
            "subscribe/", "subscribe.html", (self._names, site.groups), urgent=False, refused_email=""
        )
        missing = (locale.text("missing_title"), [locale.text("missing_text")])
        render = partial(self._renderer.message, site, default, *missing)
        yield PageFile("404.html", (self._frame, default), render, default)

    def _page(
        self,
        path: str,
        language: Language,
        template: str,
        shows: tuple[object, ...],
        urgent: bool = True,
        **values: object,
    ) -> PageFile:
        render = partial(self._renderer.page, self._site, language, template, path, **values)
        return PageFile(path, (self._frame, *shows), render, language, urgent)

    def _pages(
        self, folder: str, template: str, shows: tuple[object, ...], urgent: bool = True, **values: object
    ) -> Iterator[PageFile]:
        """Yields the folder's index.html in each language. `values` are extra template variables."""
        for language in LANGUAGES:
            yield self._page(f"{language}/{folder}index.html", language, template, shows, urgent, **values)

    def _front_pages(self) -> Iterator[PageFile]:
        """Yields the front page in each language, and in the default language at the root of the site."""
        site, every = self._site, list(self._site.components.values())
        not_up = [one for one in every if (one.status != "up" or one.impact != "none") and not site.silent]
        others = (one for one in self._entries if not one.has_open_incident)
        latest = nsmallest(LATEST, others, key=lambda one: one.state != "down")
        values: dict[str, Any] = {
            "grouped": len(every) > GROUPED_OVER,
            "groups": [(group, members) for group in site.groups if (members := site.members(group))],
            "not_up": sorted(not_up, key=lambda one: (one.shown_status != "down", one.impact != "critical")),
            "works": _current_maintenance(site)[::-1][:_MAINTENANCE_MOST],
            "active": [one for one in self._entries if one.has_open_incident],
            "latest": latest,
        }
        shows = (self._components, site.groups, site.incidents, site.maintenance)
        yield from self._pages("", "front.html", shows, **values)
        yield self._page("index.html", self._default, "front.html", (*shows, self._default), **values)

    def _component_files(self, component: Component) -> Iterator[PageFile]:
        site, id = self._site, component.id
        incidents = [one for one in site.incidents if id in one.all_components or not one.all_components]
        works = [one for one in _current_maintenance(site) if id in one.components]
        group = next((one for one in site.groups if id in one.components), None)
        pages = self._pages(
            f"components/{id}/",
            "component.html",
            (self._renderer.shown_values(component), group, *incidents, *works),
            urgent=id in self._changed,
            component=component,
            group=group,
            incidents=incidents,
            works=works,
        )
        yield from (replace(page, component=id) for page in pages)
        state = (component.name, component_state(component))
        badge = partial(component_badge, component, LOCALES[self._default])
        yield PageFile(f"badge/{id}.svg", (self._frame, self._default, *state), badge)

    def _feeds(self) -> Iterator[PageFile]:
        site = self._site
        subjects = newest_subjects(site)
        split = {month for month, changes in site.changes.items() if len(changes) > CHANGES_MOST}
        shows = (self._head, self._names, split, subjects, None if subjects else site.written_at // DAY)
        for language, locale in LOCALES.items():
            feed = cache(partial(make_feed, site, locale, subjects))
            for name in FEEDS:
                render = partial(render_feed, name, feed, locale)
                yield PageFile(f"{language}/{name}", shows, render, urgent=False)
            for name in ROOT_FEEDS if language == self._default else ():
                yield PageFile(name, shows, partial(render_root_feed, name, feed, locale), urgent=False)

    def _group_pages(self, group: Group) -> Iterator[PageFile]:
        members = self._site.members(group)
        shows = (group, *(self._renderer.shown_values(component) for component in members))
        values = {"group": group, "members": members, "with_bars": len(members) <= BARS_MOST}
        urgent = not self._changed.isdisjoint(group.components)
        yield from self._pages(f"groups/{group.id}/", "group.html", shows, urgent, **values)

    def _history_pages(self) -> Iterator[PageFile]:
        """A page for each month, and one for each day of a month with very many changes."""
        site, months = self._site, _months(self._site)
        today = local_date(site.written_at, site.zone)
        for month in months:
            changes = site.changes.get(month, ())
            start, end = day_start(month, site.zone), day_start(add_months(month, 1), site.zone)
            entries = [one for one in self._entries if one.at < end and start <= min(one.until, site.as_of)]
            works = tuple(one for one in site.maintenance if site.month_at(one.starts_at) == month)
            days, is_split = _by_day(changes, site.zone), len(changes) > CHANGES_MOST
            begun_on = dict(_by_day([one for one in entries if is_split and one.at >= start], site.zone))
            # An outage that outlasts a maintenance can begin on a day without any change.
            days = sorted({**dict.fromkeys(begun_on, ()), **dict(days)}.items(), reverse=True)
            folder, shows = f"history/{month:%Y-%m}/", (months, self._names, entries, works, changes)
            values = {
                "months": months,
                "month": month,
                "day": None,
                "entries": [one for one in entries if one.incident or not is_split],
                "works": works,
                "changes_by_day": days,
                "by_day_pages": is_split,
            }
            yield from self._pages(folder, "history.html", shows, month == months[0], **values)
            for day, of_day in days if is_split else ():
                values |= {"day": day, "works": (), "by_day_pages": False}
                parts, urgent = list[tuple[str, int]](), day == today and bool(self._changed)
                for subfolder, own_changes, own_entries in _split_day(of_day, begun_on.get(day, ())):
                    path, earlier = f"{folder}{day:%d}/{subfolder}", parts[-_PART_LINKS:]
                    values |= {"entries": own_entries, "changes_by_day": [(day, own_changes)]}
                    shows_day = (months, self._names, own_changes, own_entries, earlier)
                    yield from self._pages(path, "history.html", shows_day, urgent, earlier=earlier, **values)
                    parts += [(path, oldest.at) for oldest in own_changes[-1:]]

    def _key_files(self) -> Iterator[PageFile]:
        """Yields a file with all signing keys and one file per key, as openssl reads only the first key."""
        if keys := self._site.keys:
            yield PageFile("keys.pem", keys, "".join(one.pem for one in keys).encode)
            yield from (PageFile(f"keys/{one.key}.pem", (), one.pem.encode) for one in keys)
            yield from self._pages("keys/", "keys.html", keys, has_times=False, local_date=local_date)

    def _sla_pages(self) -> Iterator[PageFile]:
        """Yields the SLA pages of the base terms and each public plan: the current and all dated versions."""
        site = self._site
        today = local_date(site.written_at, site.zone)
        offered = [one for one in site.sla if one.version_on(today).state_on(today) != "past"]
        shows = (self._frame, site.sla, today)
        for document in site.sla:
            dated = {one.folder: one for one in document.versions}
            for folder, version in {"": document.version_on(today), **dated}.items():
                values = {"document": document, "version": version, "offered": offered, "today": today}
                for language in LANGUAGES:
                    path = f"{language}/{document.folder}{folder}index.html"
                    page = partial(self._renderer.page, site, language, "sla.html", path, has_times=False)
                    render = partial(page, wording=terms_locale(language), is_dated=bool(folder), **values)
                    yield PageFile(path, shows, render, urgent=not folder)


def _current_maintenance(site: Site) -> list[MaintenanceWindow]:
    """Maintenance that is announced or under way, the newest first."""
    return [one for one in site.maintenance if one.shown_phase not in ("done", "cancelled")]


def _by_day[Dated: (StatusChange, TimelineEntry)](
    changes: Sequence[Dated], zone: str
) -> list[tuple[date, Sequence[Dated]]]:
    """Groups changes or timeline entries, given the newest first, by local date. It uses binary search,
    because a month may have a hundred thousand of them."""
    found = []
    start = 0
    while start < len(changes):
        day = local_date(changes[start].at, zone)
        end = bisect_right(changes, -day_start(day, zone), lo=start + 1, key=lambda change: -change.at)
        found.append((day, changes[start:end]))
        start = end
    return found


def _split_day(
    changes: Sequence[StatusChange], entries: Sequence[TimelineEntry]
) -> Iterator[tuple[str, Sequence[StatusChange], Sequence[TimelineEntry]]]:
    """Splits a busy day's changes and entries (newest first) into pages, and yields each with its folder.
    "1/" is the oldest page and "" is the newest, so a new change leaves the numbered pages as they are."""
    end, entries_end = len(changes), len(entries)
    for number in range(1, len(changes) // _PART_CHANGES):
        start = end - _PART_CHANGES
        entries_start = bisect_right(entries, -changes[start - 1].at, key=lambda entry: -entry.at)
        yield f"{number}/", changes[start:end], entries[entries_start:entries_end]
        end, entries_end = start, entries_start
    yield "", changes[:end], entries[:entries_end]


def _months(site: Site) -> tuple[date, ...]:
    """Returns the months that have a history page, from the latest back to the first with any content."""
    months = [
        site.month_at(site.written_at),
        *site.changes,
        *(site.month_at(incident.opened_at) for incident in site.incidents),
        *(site.month_at(work.starts_at) for work in site.maintenance),
        *(component.months[-1].month for component in site.components.values() if component.months),
    ]
    found = [max(months)]
    while found[-1] > min(months):
        found.append(add_months(found[-1], -1))
    return tuple(found)
