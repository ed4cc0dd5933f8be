"""The status page's Atom, RSS 2.0 and JSON Feed 1.1 feeds. They list the newest 100 state changes, incident
updates and maintenances. Entry ids do not depend on the page's URL."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterator, Sequence
from heapq import nlargest
from itertools import islice

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.maintenance import Phase
from garant.client.status.targets import UptimeStatus
from garant.time import DAY, format_instant
from services.status.page.content.model import MaintenanceWindow, PostedUpdate, Site, StatusChange, Subject
from services.status.page.rendering.locale import Locale
from services.status.page.rendering.plain_text import displayable, one_line
from services.status.page.rendering.renderer import fill_template
from shared.calendar import local_date

FEEDS = ("feed.atom", "feed.rss", "feed.json")
ROOT_FEEDS = {"history.atom": "feed.atom", "history.rss": "feed.rss"}
"""Maps the paths of Atlassian Statuspage's feeds to the feeds that we serve there. Feed readers keep using
those paths after a vendor has moved to Garant."""
NEWEST = 100
CHANGES_MOST = 500
"""A month with more changes than this has a page for each day."""
_NAMESPACE = uuid.UUID("5b1f3c52-9a1e-5f0e-8d0c-6f1d6a1c2b7e")


class FeedEntry(Struct, frozen=True):
    """A feed entry in one language. `kind` is "change", "update" or "maintenance". `link` is the path of the
    entry's page, relative to the language's folder."""

    id: str
    kind: str
    at: int
    updated_at: int
    title: str
    text: str
    link: str


class Feed(Struct, frozen=True):
    """A feed in one language. `folder` is the URL of the language's folder. It is "" if the page's URL is
    unknown, and links are then relative. An empty feed's `updated_at` is the start of the day (UTC)."""

    id: str
    title: str
    description: str
    author: str
    folder: str
    updated_at: int
    entries: list[FeedEntry]


def newest_subjects(site: Site) -> list[Subject]:
    """Returns the changes, incident updates and maintenances that the feeds list, the newest first."""
    return [subject for _, subject in nlargest(NEWEST, _subjects(site), key=lambda one: one[0])]


def newest_changes(site: Site, most: int) -> list[StatusChange]:
    """Returns up to `most` of the newest state changes, skipping components that are not on the page."""
    every = (change for month in sorted(site.changes, reverse=True) for change in site.changes[month])
    return list(islice((change for change in every if change.component in site.components), most))


def make_feed(site: Site, locale: Locale, subjects: Sequence[Subject]) -> Feed:
    entries = [feed_entry(subject, site, locale) for subject in subjects]
    product = locale.label(site.product, one_line(site.vendor))
    return Feed(
        id=_urn(f"change/feed/{site.url}/{locale.language}"),
        title=locale.text("feed_title", product=product),
        description=locale.text("feed_description", product=product),
        author=one_line(site.vendor),
        folder=f"{site.url}/{locale.language}/" if site.url else "",
        updated_at=max((one.updated_at for one in entries), default=site.written_at // DAY * DAY),
        entries=entries,
    )


def render_feed(name: str, make: Callable[[], Feed], locale: Locale) -> bytes:
    """Renders the feed `name`, which is one of `FEEDS`. `make` returns the feed's content."""
    feed = make()
    if name == "feed.json":
        return _json_feed(feed, locale)
    return fill_template(name, feed=feed, locale=locale, address=feed.folder + name)


def render_root_feed(name: str, make: Callable[[], Feed], locale: Locale) -> bytes:
    """Renders one of `ROOT_FEEDS`. It is a file rather than a redirect, so any web server can serve it."""
    feed, language_folder = make(), f"{locale.language}/"
    root = feed.folder.removesuffix(language_folder)
    feed = replace(feed, folder=root + language_folder)
    return fill_template(ROOT_FEEDS[name], feed=feed, locale=locale, address=root + name)


def _json_feed(feed: Feed, locale: Locale) -> bytes:
    content = {
        "version": "https://jsonfeed.org/version/1.1",
        "title": feed.title,
        "description": feed.description,
        "language": locale.tag,
        "home_page_url": feed.folder or "./",
        "feed_url": f"{feed.folder}feed.json",
        "authors": [{"name": feed.author}],
        "items": [
            {
                "id": entry.id,
                "url": f"{feed.folder}{entry.link}",
                "title": entry.title,
                "content_text": entry.text,
                "date_published": format_instant(entry.at),
                "date_modified": format_instant(entry.updated_at),
                "tags": [entry.kind],
            }
            for entry in feed.entries
        ],
    }
    return msgspec.json.encode(content) + b"\n"


def _subjects(site: Site) -> Iterator[tuple[int, Subject]]:
    """Yields each candidate for a feed entry with its time (ms). Imported history is left out, because it is
    not news."""
    yield from ((change.at, change) for change in newest_changes(site, NEWEST) if not change.imported)
    for incident in site.incidents:
        yield from ((update.at, PostedUpdate(incident, update)) for update in incident.updates)
    # Without `feed_revisions_since` the ids are unknown, and readers would show wrong ids as new.
    if site.feed_revisions_since is not None:
        yield from ((_revision(window, site)[1], window) for window in site.maintenance)


def _revision(work: MaintenanceWindow, site: Site) -> tuple[str, int]:
    """Returns the id and time (ms) of a maintenance's feed entry. Both change whenever the maintenance does,
    because some feed readers detect new entries by the id and others by the date."""
    if work.changed_at <= (site.feed_revisions_since or 0):
        return _urn(f"maintenance/{work.id}"), work.announced_at
    return _urn(f"maintenance/{work.id}/{work.shown_phase}/{work.changed_at:d}"), work.changed_at


def _urn(name: str) -> str:
    return f"urn:uuid:{uuid.uuid5(_NAMESPACE, name)}"


def feed_entry(subject: Subject, site: Site, locale: Locale) -> FeedEntry:
    """Builds the entry that feeds and chat messages show for a change, incident update or maintenance."""
    match subject:
        case StatusChange():
            return _change_entry(subject, site, locale)
        case PostedUpdate():
            return _update_entry(subject, locale)
        case MaintenanceWindow():
            return _maintenance_entry(subject, site, locale)


def _change_entry(change: StatusChange, site: Site, locale: Locale) -> FeedEntry:
    component = site.components[change.component]
    title = f"{locale.label(component.name, component.id)}{locale.text('colon')}"
    title += locale.text(f"state_{change.state}")
    lines = [f"{title}, {_local_and_utc(change.at, site, locale)}"]
    if change.before is not UptimeStatus.SILENT:
        before = locale.text(f"state_{change.state_before}")
        lines.append(locale.text("change_before", status=before))
    if change.state == "down":
        lines.append(locale.text("cause", causes=locale.causes(change.causes)))
    if change.corrected:
        lines.append(locale.text("change_stated"))
        title += f" ({locale.text('corrected')})"
    elif change.confirmed_at != change.at:
        confirmed_at = _local_and_utc(change.confirmed_at, site, locale)
        lines.append(locale.text("change_confirmed", time=confirmed_at))
    has_day_pages = len(site.changes.get(site.month_at(change.at), ())) > CHANGES_MOST
    day = f"{local_date(change.at, site.zone):%d}/" if has_day_pages else ""
    return FeedEntry(
        id=_urn(f"change/{change.id}"),
        kind="change",
        at=change.at,
        updated_at=max(change.at, change.confirmed_at),
        title=title,
        text="\n".join(lines),
        link=f"{_history(change.at, site)}{day}#c-{change.id}",
    )


def _update_entry(posted: PostedUpdate, locale: Locale) -> FeedEntry:
    incident, update = posted.incident, posted.update
    title, kind = locale.label(incident.title, locale.text("incident")), incident.classify_update(update)
    return FeedEntry(
        id=_urn(f"update/{incident.id}/{update.id}"),
        kind="update",
        at=update.at,
        updated_at=max(update.at, update.edited_at or 0, incident.edited_at or 0),
        title=f"{title}{locale.text('colon')}{locale.text(f'status_{kind}')}",
        text=displayable(locale.pick(update.text)),
        link=f"incidents/{incident.id}/#{'post-mortem' if kind == 'post_mortem' else f'u-{update.id}'}",
    )


def _maintenance_entry(work: MaintenanceWindow, site: Site, locale: Locale) -> FeedEntry:
    names = [locale.label(name, id) for id, name in site.name_components(work.components, work.scope).items()]
    if len(names) > 8:
        names = [*names[:8], locale.text("others_more", n=len(names) - 8)]
    phase = locale.text(f"phase_{work.shown_phase}")
    when, *counted = (
        locale.text(
            "from_to", start=_local_and_utc(start, site, locale), end=_local_and_utc(end, site, locale)
        )
        for start, end in ((work.starts_at, work.ends_at), *work.counted)
    )
    title = locale.label(work.title)
    lines = [phase, when]
    if title:
        lines.append(locale.text("affected", names=locale.listing(names)))
    if work.phase is not Phase.CANCELLED and work.text:
        lines += ["", displayable(locale.pick(work.text)), ""]
    if work.phase is not Phase.CANCELLED and (note := locale.maintenance_note(work)):
        lines += [note, *counted]
    id, at = _revision(work, site)
    return FeedEntry(
        id=id,
        kind="maintenance",
        at=at,
        updated_at=work.changed_at,
        title=f"{title or locale.text('maintenance_of', names=locale.listing(names))} ({phase})",
        text="\n".join(lines),
        link=f"{_history(work.starts_at, site)}#m-{work.id}",
    )


def _history(at: int, site: Site) -> str:
    return f"history/{local_date(at, site.zone):%Y-%m}/"


def _local_and_utc(ms: int, site: Site, locale: Locale) -> str:
    return f"{locale.instant(ms, site.zone)} ({site.zone}; {locale.instant(ms, 'UTC')} UTC)"
