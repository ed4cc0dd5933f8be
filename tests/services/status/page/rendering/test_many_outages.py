"""However many outages there are, pages stay small, and links lead to every outage."""

from __future__ import annotations

import json
import re
from urllib.parse import urljoin

import pytest

from garant.events import TargetStateChanged
from garant.time import SECOND
from services.status.page.rendering.page_files import PageFile, SiteFiles
from services.status.page.rendering.renderer import PageRenderer
from tests.services.sla.kit.story import instant, state
from tests.services.status.kit.projected_page import ProjectedPage

DAY = "en/history/2026-11/20/"


def files_after(outages: int, *earlier: TargetStateChanged) -> dict[str, PageFile]:
    """The files of a page whose only component had so many outages today."""
    page = ProjectedPage({"shop": ("app",)}).record(*earlier)
    for number in range(2 * outages):
        at = instant(instant("2026-11-20 10:00") + number * 5 * SECOND)
        page.record(TargetStateChanged("app", at, "up" if number % 2 else "down", at, ()))
    files = SiteFiles(page.at("2026-11-20 12:00"), "en", PageRenderer()).all()
    return {file.path.removesuffix("index.html"): file for file in files}


def test_links_lead_from_a_component_to_each_outage_on_small_pages(monkeypatch) -> None:
    monkeypatch.setattr("services.status.page.rendering.page_files._PART_LINKS", 2, raising=False)
    files, waiting, seen = files_after(420), {"en/components/shop/"}, dict[str, str]()
    while waiting:
        path = waiting.pop()
        seen[path] = files[path].render().decode()
        links = re.findall(r'<a href="([./]*history/[^"#]*)"', seen[path])
        waiting |= {urljoin(path, link) for link in links} - seen.keys()

    assert max(len(html.encode()) for html in seen.values()) < 200_000
    assert "and 370 more" in seen.pop("en/components/shop/")
    history = "".join(seen.values())
    changes = re.findall(r'id="c-(\w+)"', history)
    assert (history.count("<article"), len(changes), len(set(changes))) == (420, 840, 840)


def test_further_outages_leave_the_earlier_parts_of_a_day_as_they_are() -> None:
    before, after = files_after(420), files_after(460)
    of_day = [path for path in after if path.startswith(DAY)]
    changed = [path for path in of_day if path not in before or before[path].shows != after[path].shows]
    assert changed == [f"{DAY}8/", DAY]


@pytest.mark.parametrize("outages", [250, 251, 300])
def test_a_feed_links_each_change_to_the_page_that_has_its_anchor(outages: int) -> None:
    files = files_after(outages)
    links = [one["url"].split("#") for one in json.loads(files["en/feed.json"].render())["items"]]
    (path,) = {path for path, _ in links}
    anchors = re.findall(r'id="(c-\w+)"', files[f"en/{path}"].render().decode())
    assert {anchor for _, anchor in links} <= set(anchors)


def test_a_component_links_to_the_month_of_the_first_outage_that_it_leaves_out() -> None:
    files = files_after(50, state("2026-09-10 10:00", "down"), state("2026-09-10 10:05", "up"))
    html = files["en/components/shop/"].render().decode()
    assert re.findall(r'and 1 more: <a href="[./]*(.*?)"', html) == ["history/2026-09/"]
