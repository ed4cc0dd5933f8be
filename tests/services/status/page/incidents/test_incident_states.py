"""An open incident shows on its components, though their checks pass, and changes no figure."""

import json

import pytest
from msgspec.structs import replace

from services.status.page.rendering.page_folder import PageFolder
from tests.services.sla.kit.story import instant, observed, state
from tests.services.status.kit.projected_page import ProjectedPage
from tests.services.status.kit.sites import OUTAGE, render

NOW = "2026-11-20 12:00"
GREEN = "#1a7346"


def site_with(*impacts, shop="up", resolved_at=None):
    page = ProjectedPage({"shop": ("app",), "blog": ("cms",)}, NOW)
    for target, status in ("app", shop), ("cms", "up"):
        page.record(state("2026-11-01 00:00", status, target), observed(NOW, target))
    incidents = tuple(
        replace(OUTAGE, id=impact, impact=impact, components=("shop",), resolved_at=resolved_at)
        for impact in impacts
    )
    site = page.projection.site(instant(NOW), incidents)
    return replace(site, groups=(replace(site.groups[0], name={"en": "All"}),))


def statuses(site):
    summary = json.loads(render(site, "api/v2/summary.json"))
    return summary["status"]["indicator"], *(one["status"] for one in summary["components"])


@pytest.mark.parametrize(
    ("impacts", "words", "expected"),
    [
        (["minor"], "Incident", ("minor", "degraded_performance", "degraded_performance")),
        (["major", "none"], "Incident", ("major", "partial_outage", "partial_outage")),
        (["critical", "minor"], "Critical incident", ("critical", "partial_outage", "major_outage")),
    ],
)
def test_a_component_with_an_open_incident_is_not_green_anywhere(impacts, words, expected):
    site = site_with(*impacts)
    assert statuses(site) == (*expected, "operational")
    assert f"</svg>{words}</span>" in render(site, "index.html")
    assert "Automated checks: Up since" in render(site, "en/components/shop/index.html")
    for path in ("badge/shop.svg", "badge/overall.svg", "favicon.svg"):
        assert GREEN not in render(site, path)
    assert f": {words.lower()}</title>" in render(site, "badge/overall.svg")
    assert GREEN in render(site, "badge/blog.svg")
    assert replace(site.components["shop"], impact="none") == site_with().components["shop"]


def test_an_incident_without_impact_or_that_is_resolved_leaves_all_green():
    for site in (site_with("none"), site_with("critical", resolved_at=instant(NOW))):
        assert statuses(site) == ("none", "operational", "operational", "operational")


def test_a_component_that_is_down_says_so_whatever_the_incident():
    site = site_with("critical", shop="down")
    assert "shop: down" in render(site, "badge/shop.svg")
    assert statuses(site) == ("critical", "partial_outage", "major_outage", "operational")


def test_the_files_of_a_component_follow_its_incident(tmp_path):
    folder = PageFolder(tmp_path)
    for site, is_green in (site_with(), True), (site_with("critical"), False), (site_with(), True):
        folder.write(site)
        assert (GREEN in (tmp_path / "badge/shop.svg").read_text()) == is_green
        assert ("Critical incident" in (tmp_path / "en/index.html").read_text()) != is_green
