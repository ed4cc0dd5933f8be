"""The feeds: an entry for each change, incident update and maintenance."""

from __future__ import annotations

import re
import uuid
from pathlib import Path
from typing import Any

import feedparser  # type: ignore[import-untyped]
import msgspec
import pytest
from msgspec.structs import replace
from sqlalchemy import insert

from garant.client.status.maintenance import Phase
from garant.client.status.targets import UptimeStatus
from services.status.page import text_watcher
from services.status.page.content.model import Site, StatusChange
from services.status.settings import DATABASE
from services.status.tables import announced
from shared.database import migrate, open_engine
from shared.database.schema import apply_migrations
from tests.kit.databases import empty_url
from tests.services.status.kit import sites
from tests.services.status.kit.basics import ON_BOTH
from tests.services.status.kit.sites import HOUR, MINUTE, NOW, render

FORBIDDEN = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]")


def atom_feed(site: Site, language: str = "en") -> Any:
    return feedparser.parse(render(site, f"{language}/feed.atom").encode())


def json_feed(site: Site) -> Any:
    return msgspec.json.decode(render(site, "en/feed.json"))


@pytest.mark.parametrize("name", ["one-down", "corrected", "nothing", "hostile"])
def test_every_feed_is_well_formed_and_has_the_same_entries(name: str) -> None:
    site = sites.ALL[name]()
    rss = feedparser.parse(render(site, "de/feed.rss").encode())
    atom, json = atom_feed(site, "de"), json_feed(site)
    assert not atom.bozo, atom.get("bozo_exception")
    assert not rss.bozo, rss.get("bozo_exception")
    assert (atom.version, rss.version) == ("atom10", "rss20")
    assert json["version"] == "https://jsonfeed.org/version/1.1"
    assert all(atom.feed[field] for field in ("id", "title", "updated", "author"))
    assert all(field in rss.feed for field in ("title", "link", "description"))
    assert all(entry.id and entry.updated and entry.published and entry.link for entry in atom.entries)
    assert all(entry.published and entry.link for entry in rss.entries)
    assert all(item["url"] and item["date_published"] for item in json["items"])
    ids = [entry.id for entry in atom.entries]
    assert ids == [entry.id for entry in rss.entries] == [item["id"] for item in json["items"]]
    assert len(set(ids)) == len(ids)
    assert not FORBIDDEN.search(render(site, "en/feed.atom") + render(site, "en/feed.rss"))


def test_each_change_update_and_maintenance_is_an_entry() -> None:
    items = json_feed(replace(sites.one_down(), maintenance=sites.maintenance().maintenance))["items"]
    kinds = [item["tags"][0] for item in items]
    assert {kind: kinds.count(kind) for kind in kinds} == {"change": 5, "update": 4, "maintenance": 4}
    assert items[0]["title"] == "The API refuses connections: Identified"
    assert items[0]["content_text"] == (
        "We have found the cause: a wrong firewall rule. We are correcting it."
    )


def test_an_entry_says_what_happened_when_and_why() -> None:
    entry = next(entry for entry in atom_feed(sites.one_down()).entries if entry.title == "API: down")
    assert re.sub("<.*?>", "", entry.content[0].value).replace("\xa0", " ").splitlines() == [
        "API: down, 28 Nov 2026, 18:05:10 (Europe/Zurich; 28 Nov 2026, 17:05:10 UTC)",
        "previously up",
        "Cause: connection refused and timeout",
        "confirmed 28 Nov 2026, 18:06:10 (Europe/Zurich; 28 Nov 2026, 17:06:10 UTC)",
    ]
    assert entry.link == "https://status.fjord.example/en/history/2026-11/#c-b1"
    assert entry.published == "2026-11-28T17:05:10.000Z"
    newest = atom_feed(sites.corrected()).entries[0]
    assert newest.title == "Web application: up (corrected)"
    assert "entered manually" in newest.content[0].value


def test_ids_do_not_depend_on_address_vendor_or_language() -> None:
    moved = replace(sites.one_down(), url="https://elsewhere.example/s", vendor="Other")
    before, after = atom_feed(sites.one_down(), "de"), atom_feed(moved, "fr")
    assert [entry.id for entry in before.entries] == [entry.id for entry in after.entries]


def test_a_feed_has_the_newest_hundred_entries() -> None:
    changes = tuple(
        StatusChange(
            f"e{n}", "web", NOW - n * HOUR, UptimeStatus.UP, UptimeStatus.DOWN, NOW - n * HOUR + MINUTE
        )
        for n in range(250)
    )
    times = [one["date_published"] for one in json_feed(sites.site(sites.usual(), changes=changes))["items"]]
    assert (len(times), times[0]) == (100, "2026-11-28T17:30:10.000Z")
    assert times == sorted(times, reverse=True)


def test_a_feed_stays_the_same_until_something_happens() -> None:
    later = replace(sites.one_down(), written_at=NOW + 5 * MINUTE)
    assert render(later, "en/feed.atom") == render(sites.one_down(), "en/feed.atom")


@pytest.mark.parametrize("root", ["https://vendor.example/status/", ""])
@pytest.mark.parametrize("name", ["history.atom", "history.rss"])
def test_the_addresses_of_statuspage_have_the_feed_in_the_default_language(name: str, root: str) -> None:
    site = replace(sites.one_down(), url=root.rstrip("/"))
    found = feedparser.parse(render(site, name).encode())
    assert [(one.id, one.title) for one in found.entries] == [
        (one.id, one.title) for one in atom_feed(site).entries
    ]
    assert {one.rel: one.href for one in found.feed.links} == {"self": root + name, "alternate": f"{root}en/"}
    assert f"{root}en/history/2026-11/#c-b1" in [one.link for one in found.entries]


@ON_BOTH
def test_after_an_upgrade_only_later_changes_of_maintenance_are_news(kind: str, tmp_path: Path) -> None:
    with empty_url(kind, tmp_path) as url:
        engine = open_engine(url, DATABASE)
        with engine.begin() as connection:
            apply_migrations(connection, DATABASE, "20261230_alerts")
            connection.execute(insert(announced), [{"key": "began", "at": 1}, {"key": "change/1", "at": NOW}])
        migrate(engine, DATABASE)
        since = text_watcher._read(engine, 0).feed_revisions_since
        engine.dispose()
    site = replace(sites.maintenance(), changes={}, incidents=(), feed_revisions_since=since)

    def ids(**changes: Any) -> set[str]:
        return {one["id"] for one in json_feed(replace(site, **changes))["items"]}

    namespace = uuid.UUID("5b1f3c52-9a1e-5f0e-8d0c-6f1d6a1c2b7e")
    seen = {uuid.uuid5(namespace, f"maintenance/{one.id}").urn for one in site.maintenance}
    assert ids() == seen
    assert ids(feed_revisions_since=None) == set()
    for phase in Phase:
        (new,) = ids(maintenance=(replace(site.maintenance[0], phase=phase, edited_at=NOW + 1),))
        assert new not in seen
        seen.add(new)
