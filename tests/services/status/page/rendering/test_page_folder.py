"""Files are written when their content is new, whole or not at all, the most urgent first."""

from __future__ import annotations

import os
import re
import threading
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from garant.choices import LANGUAGES
from garant.client.status.targets import UptimeStatus
from garant.time import parse_instant
from services.status.page.content.model import Component, Site
from services.status.page.rendering.page_folder import FILES_AT_LEAST, PageFolder
from services.status.page.server import served_files
from tests.kit.waiting import until
from tests.services.status.kit import basics, sites
from tests.services.status.kit.sites import NOW

SECOND = 1_000


def with_component(site: Site, component: Component, written_at: int = NOW) -> Site:
    return msgspec.structs.replace(
        site, written_at=written_at, components={**site.components, component.id: component}
    )


def gone_down(site: Site, name: str) -> Component:
    return msgspec.structs.replace(site.components[name], status=UptimeStatus.DOWN, since=NOW - SECOND)


def test_nothing_is_written_where_nothing_has_changed(tmp_path: Path) -> None:
    pages = PageFolder(tmp_path)
    pages.write(sites.one_down())

    assert pages.write(sites.one_down()) == []


@pytest.mark.slow
def test_a_change_of_one_component_writes_its_pages_and_those_that_show_it_only(tmp_path: Path) -> None:
    site = sites.many()
    pages = PageFolder(tmp_path)
    pages.write(site)

    paths = pages.write(with_component(site, gone_down(site, "c25")))

    html = {path for path in paths if path.endswith(".html")}
    assert html == {"index.html"} | {
        f"{language}/{rest}index.html"
        for language in LANGUAGES
        for rest in ("", "components/c25/", "groups/g0/")
    }
    assert "badge/c25.svg" in paths
    assert "badge/c26.svg" not in paths
    assert "api/v2/summary.json" in paths


@pytest.mark.slow
def test_the_most_urgent_files_are_written_first_and_the_rest_waits_where_there_is_something_newer(
    tmp_path: Path,
) -> None:
    site = sites.many()
    pages = PageFolder(tmp_path)
    pages.write(site)
    anew = {
        name: msgspec.structs.replace(component, description=sites.same("Described anew"))
        for name, component in site.components.items()
    }
    anew["c25"] = gone_down(site, "c25")
    changed = msgspec.structs.replace(site, components=anew, written_at=NOW + 30 * SECOND)

    first = pages.write(changed, is_outdated=lambda: True)
    rest = pages.write(changed)

    assert first[0] == "fr/index.html"
    assert first.index("fr/components/c25/index.html") < 25
    assert len(first) < len(rest)
    of_components = [path for path in (*first, *rest) if "/components/" in path]
    assert len(of_components) == len(set(of_components)) == 4 * 50
    assert rest.index(of_components[-1]) < rest.index("fr/subscribe/index.html")  # only its time is old


def test_old_pages_get_a_new_time_and_stay_the_same_otherwise(tmp_path: Path) -> None:
    pages = PageFolder(tmp_path / "a")
    pages.write(sites.one_down())
    later = msgspec.structs.replace(sites.one_down(), written_at=NOW + 30 * SECOND)

    paths = pages.write(later)

    fresh = PageFolder(tmp_path / "b")
    fresh.write(later)
    assert {path for path in paths if path.endswith(".html")} == {
        str(path.relative_to(tmp_path / "b")) for path in (tmp_path / "b").rglob("*.html")
    }
    for path in (tmp_path / "b").rglob("*.*"):
        assert (tmp_path / "a" / path.relative_to(tmp_path / "b")).read_bytes() == path.read_bytes()


def test_no_page_is_older_than_a_minute_however_fast_things_change(tmp_path: Path) -> None:
    pages = PageFolder(tmp_path)
    for turn in range(0, 91, 5):
        now = NOW + turn * SECOND
        pages.write(msgspec.structs.replace(sites.one_down(), written_at=now), lambda: True)
    for page in tmp_path.rglob("*.html"):
        as_of = re.search(r'id="as-of" datetime="([^"]+)"', page.read_text())
        assert as_of is None or parse_instant(as_of[1]) > now - 60 * SECOND, page


def test_while_many_components_change_their_pages_come_first_in_the_order_of_the_changes(
    tmp_path, monkeypatch
):
    monkeypatch.setattr("services.status.page.rendering.page_folder._TURN_S", 0)
    site = sites.site([basics.component(f"c{number}", "Shop", as_of=NOW) for number in range(26)])
    pages = PageFolder(tmp_path)
    pages.write(site)

    def write_at(second, *failing):
        nonlocal site
        site = msgspec.structs.replace(site, written_at=NOW + second * SECOND)
        for name in failing:
            site = with_component(site, gone_down(site, name), site.written_at)
        return pages.write(site, lambda: True)

    def components_in(paths):
        return [path.split("/")[2] for path in paths if "/components/" in path]

    failing = [f"c{number}" for number in range(2, 26)]
    site = with_component(site, msgspec.structs.replace(site.components["c1"], description=sites.same("New")))
    writes = [write_at(1, *failing), write_at(2, "c0"), write_at(3), write_at(59)]
    assert all("index.html" in paths for paths in writes[:2])
    assert max(len(components_in(paths)) for paths in writes) == FILES_AT_LEAST
    in_other_languages = [name for name in failing for _ in LANGUAGES[1:]]
    in_order = [*failing, *in_other_languages, *["c0"] * len(LANGUAGES)]
    assert [name for paths in writes for name in components_in(paths)] == in_order

    assert components_in(write_at(60)) == ["c1"] * len(LANGUAGES)  # it has had no new status
    calm = write_at(71, "c1")
    assert calm.index("it/components/c1/index.html") < calm.index("badge/c1.svg")


def test_while_many_components_flap_every_other_page_gets_its_turn(tmp_path, monkeypatch):
    monkeypatch.setattr("services.status.page.rendering.page_folder._TURN_S", 0)
    site = sites.site([basics.component(f"c{number}", "Shop", as_of=NOW) for number in range(21)])
    pages = PageFolder(tmp_path)
    waiting = {path for path in pages.write(site) if path.endswith(".html")}
    for now in range(NOW + 60 * SECOND, NOW + 64 * SECOND, SECOND):
        for component in site.components.values():
            site = with_component(site, msgspec.structs.replace(component, since=now), now)
        paths = pages.write(site, lambda: True)
        assert "index.html" in paths
        waiting -= set(paths)
    assert not waiting


def test_an_outdated_write_of_a_busy_page_goes_on_until_its_turn_is_over(tmp_path, monkeypatch):
    site = sites.site([basics.component(f"c{number}", "Shop", as_of=NOW) for number in range(26)])
    pages, written = PageFolder(tmp_path), []
    pages.write(site)
    for name in site.components:
        site = with_component(site, gone_down(site, name))

    def count_own_pages():
        return sum("/components/" in path for path in written)

    clock = SimpleNamespace(monotonic=lambda: count_own_pages() / 50)  # each takes 20 ms
    monkeypatch.setattr("services.status.page.rendering.page_folder.time", clock)
    pages.write(site, lambda: True, lambda paths: written.append(paths[-1]))

    assert count_own_pages() == 70  # of 104, in 1.4 s


def test_a_deleted_page_is_written_again(tmp_path: Path) -> None:
    pages = PageFolder(tmp_path)
    pages.write(sites.one_down())
    (tmp_path / "en/components/api/index.html").unlink()

    pages.write(msgspec.structs.replace(sites.one_down(), written_at=NOW + 30 * SECOND))

    assert (tmp_path / "en/components/api/index.html").exists()


def test_pages_that_no_longer_belong_are_removed(tmp_path: Path) -> None:
    PageFolder(tmp_path).write(sites.one_down())
    kept = tmp_path / "notes.txt"
    kept.write_text("of somebody else")
    pages = PageFolder(tmp_path)
    site = sites.one_down()
    fewer = msgspec.structs.replace(
        site,
        components={name: one for name, one in site.components.items() if name != "mail"},
        incidents=(sites.OUTAGE,),
    )

    pages.write(fewer)
    assert not (tmp_path / "en/components/mail").exists()
    assert not (tmp_path / "badge/mail.svg").exists()
    assert not (tmp_path / "de/incidents/i-1").exists()
    assert kept.exists()

    paths = pages.write(msgspec.structs.replace(fewer, incidents=()))
    assert "de/incidents/i-2/index.html" in paths
    assert not (tmp_path / "de/incidents/i-2").exists()


def test_old_stylesheets_stay_for_cached_pages(tmp_path: Path) -> None:
    old = tmp_path / "style.0123456789.css"
    old.write_text("body {}")

    PageFolder(tmp_path).write(sites.all_up())

    assert old.exists()
    assert len(list(tmp_path.glob("style.*.css"))) == 2


@pytest.mark.slow
def test_readers_never_see_half_a_page(tmp_path: Path) -> None:
    pages = PageFolder(tmp_path)
    site = sites.all_up()
    pages.write(site)
    stop = threading.Event()
    torn: list[int] = []
    reads = [0]

    def read() -> None:
        while not stop.is_set():
            data = (tmp_path / "en/index.html").read_bytes()
            reads[0] += 1
            if not (data.startswith(b"<!doctype html>") and data.endswith(b"</html>")):
                torn.append(len(data))

    thread = threading.Thread(target=read)
    thread.start()
    for turn in range(8):
        state = sites.one_down() if turn % 2 else site
        pages.write(msgspec.structs.replace(state, written_at=NOW + turn))
    stop.set()
    thread.join()

    assert torn == []
    assert reads[0] > 0
    assert [path for path in tmp_path.rglob("*") if path.name.startswith(".")] == []


async def test_replaced_files_are_closed_also_when_the_disk_falls_behind(tmp_path, monkeypatch):
    closed, disk, close = [], threading.Event(), os.close
    test_thread = threading.current_thread()

    def close_slowly(descriptor):
        if threading.current_thread() is not test_thread:
            disk.wait()
        closed.append(os.read(descriptor, 10))
        close(descriptor)

    monkeypatch.setattr(served_files, "os", SimpleNamespace(open=os.open, O_RDONLY=0, close=close_slowly))
    try:
        for number in range(41):
            served_files.write_whole(tmp_path / "page", b"%d" % number)
        assert len(closed) >= 8  # only 32 may stay open
    finally:
        disk.set()
    await until(lambda: len(closed) == 40)
    assert sorted(map(int, closed)) == list(range(40))
    assert (tmp_path / "page").read_bytes() == b"40"
