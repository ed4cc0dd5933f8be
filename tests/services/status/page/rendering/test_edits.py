"""What readers see of edits, withdrawals and post-mortems, and what they never see."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from msgspec.structs import replace
from sqlalchemy import Engine

from garant.time import DAY, MINUTE, format_instant
from services.status.page.content.model import Incident, PostMortem, Site, Update
from services.status.page.rendering.page_folder import PageFolder
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.webhooks.store import add_webhook
from services.status.page.text_watcher import _read
from shared.database import write_transaction
from shared.web.markdown import render_markdown
from tests.services.status.kit import basics, sites
from tests.services.status.kit.incidents import StaffApi
from tests.services.status.kit.pages import search
from tests.services.status.kit.sites import NOW, PAST_INCIDENT, render, same


def showing(*incidents: Incident) -> Site:
    return replace(sites.all_up(), incidents=incidents)


def say(text: str, edited_at: int | None = None) -> Incident:
    """An incident that has `text` in its title, its updates and its post-mortem."""
    updates = tuple(replace(one, text=same(text), edited_at=edited_at) for one in PAST_INCIDENT.updates)
    post_mortem = PostMortem(same(f"# {text}"), NOW - DAY, edited_at)
    return replace(
        PAST_INCIDENT, title=same(text), edited_at=edited_at, updates=updates, post_mortem=post_mortem
    )


@pytest.mark.parametrize("is_restarted", [False, True])
def test_no_file_keeps_what_was_edited_or_withdrawn(tmp_path: Path, is_restarted: bool) -> None:
    folder = PageFolder(tmp_path)
    folder.write(showing(say("Nordlicht")))
    assert {"en/feed.atom", "api/v2/incidents.json", "en/components/web/index.html"} < {
        *search(tmp_path, "Nordlicht")
    }
    (PageFolder(tmp_path) if is_restarted else folder).write(showing(say("Somebody", NOW)))
    assert search(tmp_path, "Nordlicht") == []
    (PageFolder(tmp_path) if is_restarted else folder).write(showing())
    assert search(tmp_path, "Somebody") == search(tmp_path, "incidents/i-1") == []
    assert "was down for" in (tmp_path / "en/components/web/index.html").read_text()


def test_each_edited_part_says_so_with_the_time() -> None:
    path, mark = (
        "en/incidents/i-1/index.html",
        f'edited <time datetime="{format_instant(NOW - NOW % MINUTE)}"',
    )
    assert "edited" not in render(showing(say("a")), path)
    assert render(showing(say("b", NOW)), path).count(mark) == 4


def test_feeds_keep_the_ids_of_edited_entries() -> None:
    def list_updates(incident: Incident) -> list[tuple[str, ...]]:
        items = json.loads(render(showing(incident), "en/feed.json"))["items"]
        keys = ("id", "date_published", "date_modified", "content_text")
        return [tuple(item[key] for key in keys) for item in items if item["tags"] == ["update"]]

    before = list_updates(say("a"))
    assert len(before) == 2
    assert list_updates(say("b", NOW)) == [(id, at, format_instant(NOW), "b") for id, at, _, _ in before]


def test_the_statuspage_api_has_the_post_mortem_as_an_update_with_a_known_status() -> None:
    (incident,) = json.loads(render(showing(say("b", NOW)), "api/v2/incidents.json"))["incidents"]
    assert (incident["name"], incident["status"], incident["updated_at"]) == (
        "b",
        "resolved",
        format_instant(NOW),
    )
    updates = incident["incident_updates"]
    assert [(one["id"], one["status"], one["body"]) for one in updates] == [
        ("i-1-postmortem", "resolved", "# b"),
        ("u1", "resolved", "b"),
        ("u0", "investigating", "b"),
    ]
    assert {one["updated_at"] for one in updates} == {format_instant(NOW)}


def test_only_the_update_that_resolves_an_incident_looks_like_its_end() -> None:
    news = Update("u3", NOW - DAY, "resolved", same("We have published it."))
    later = Update("u2", NOW - 2 * DAY, "resolved", same("We have added disks."))
    incident = replace(say("a"), updates=(news, later, *PAST_INCIDENT.updates))
    kinds = [incident.classify_update(one) for one in incident.updates]
    assert kinds == ["post_mortem", "follow_up", "resolved", "investigating"]
    at_once = replace(PAST_INCIDENT, post_mortem=PostMortem(same("a"), PAST_INCIDENT.updates[0].at))
    assert at_once.reports == PAST_INCIDENT.updates

    site = showing(incident)
    for path in ("en/", "en/components/web/", "en/history/2026-11/", "en/incidents/i-1/"):
        page = render(site, f"{path}index.html")
        dates = re.findall(r'<strong>Resolved</strong> · <time datetime="(.{10})', page)
        assert set(dates) <= {"2026-11-09"}, path
        assert re.search(r'Post-mortem.*\s?.*datetime="2026-11-27', page), path
    items = json.loads(render(site, "en/feed.json"))["items"]
    titles = [item["title"] for item in items if item["tags"] == ["update"]]
    assert titles == ["a: Post-mortem", "a: Follow-up", "a: Resolved", "a: Investigating"]
    (listed,) = json.loads(render(site, "api/v2/incidents.json"))["incidents"]
    assert listed["resolved_at"] == format_instant(PAST_INCIDENT.updates[0].at)
    assert [one["id"] for one in listed["incident_updates"]] == ["i-1-postmortem", "u2", "u1", "u0"]


def test_only_the_post_mortem_is_markdown_and_the_history_links_to_it() -> None:
    site = showing(say("*a* <b>"))
    page = render(site, "en/incidents/i-1/index.html")
    assert page.index("<h3><em>a</em> &lt;b&gt;</h3>") < page.index('dir="auto">*a* &lt;b&gt;</p>')
    history = f"en/history/{site.month_at(PAST_INCIDENT.opened_at):%Y-%m}/index.html"
    assert "incidents/i-1/#post-mortem" in render(site, history)
    assert "post-mortem" not in render(showing(PAST_INCIDENT), history)


def test_no_file_and_no_webhook_names_a_target_or_a_private_incident(engine: Engine, tmp_path: Path) -> None:
    api, dispatcher, app = StaffApi(engine), Dispatcher(engine, basics.clock()), basics.component("app")
    dispatcher.dispatch(basics.site(app))
    with write_transaction(engine) as connection:
        add_webhook(connection, "https://hooks.example/", None, None, basics.clock(basics.NOW - MINUTE))
    outages = [{"target": "hidden-outage", "starts_at": "2026-11-24T11:00:00.000Z"}]
    api.opened(targets=["hidden-target"], outages=outages)
    private = api.opened(
        title={"en": "hidden-title"}, text={"en": "hidden-text"}, components=[], targets=["a"]
    )
    api.ask("PUT", f"/incidents/{private['incident']}/post-mortem", {"text": {"en": "hidden-cause"}})
    site, folder = basics.site(app, incidents=_read(engine, 0).incidents), tmp_path / "pages"
    PageFolder(folder).write(site)
    dispatcher.dispatch(site)
    (call,) = basics.queued_calls(engine)
    assert "Slow logins" in str(call)
    assert search(folder, "Slow logins")
    for secret in ("hidden-t", "hidden-outage", "hidden-cause", private["incident"]):
        assert search(folder, secret) == []
        assert secret not in str(call)


def test_a_start_rewrites_stored_post_mortems_and_a_change_does_not_render_them_again(tmp_path: Path) -> None:
    texts = {**same("09:02 alarm\n09:41 fixed"), "de": ">" * 50}
    incident = replace(PAST_INCIDENT, post_mortem=PostMortem(texts, NOW - DAY))
    PageFolder(tmp_path).write(showing(incident))
    (page := tmp_path / "fr/incidents/i-1/index.html").write_text("from an earlier release")
    render_markdown.cache_clear()
    (folder := PageFolder(tmp_path)).write(showing(incident))
    assert "09:02 alarm<br>" in page.read_text()
    assert search(tmp_path, "<pre>&gt;") == ["de/incidents/i-1/index.html"]
    folder.write(showing(replace(incident, title=same("Renamed"))))
    assert render_markdown.cache_info().misses == 2


@pytest.mark.parametrize("left", [["api"], []])
def test_a_recovered_component_keeps_the_incident(left):
    incident = basics.incident(basics.update(), components=("api", "web")).with_components(left)
    page = basics.site(*map(basics.component, ("api", "web", "db")), incidents=(incident,))
    for path in ("en/", "en/components/web/", "en/incidents/i1/"):
        assert "WEB</bdi></a> (recovered)" in render(page, f"{path}index.html")
    assert "Slow answers" not in render(page, "en/components/db/index.html")
    [listed] = json.loads(render(page, "api/v2/incidents.json"))["incidents"]
    assert {one["name"] for one in listed["components"]} == {"API", "WEB"}
