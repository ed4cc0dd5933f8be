"""What the pages show of each state, and that a page never shows more than is known."""

from __future__ import annotations

import gzip
import os
import re
from html import unescape
from pathlib import Path

import pytest
from msgspec.structs import replace

from garant.client.status.targets import UptimeStatus
from services.status.page.content.model import Figure, StatusChange
from services.status.page.rendering.plain_text import clean, displayable, one_line
from services.status.page.rendering.renderer import PageRenderer, asset, asset_name
from tests.services.status.kit import sites
from tests.services.status.kit.pages import text_of
from tests.services.status.kit.sites import DAY, HOUR, MINUTE, NOW, render


@pytest.mark.parametrize(
    ("name", "banner"),
    [
        ("all-up", "All components are up"),
        ("one-down", "API is down"),
        ("unmeasured", "No monitoring data for Outgoing mail"),
        ("silent", "Current status unknown"),
        ("maintenance", "Maintenance in progress"),
        ("nothing", "No components have been published yet"),
        ("many", "3 of 50 components are down"),
    ],
)
def test_the_banner_shows_the_overall_state(name: str, banner: str) -> None:
    heading = re.search(r"<h1[^>]*>(.*?)</h1>", render(sites.ALL[name](), "en/index.html"), re.DOTALL)
    assert heading
    assert banner in heading[1]


def test_an_open_incident_is_in_the_banner_although_all_components_are_up() -> None:
    site = replace(sites.all_up(), incidents=(sites.OUTAGE,))
    assert "We’re working on an incident" in text_of(site)


def test_without_reports_the_page_says_that_the_current_state_is_unknown() -> None:
    text = text_of(sites.silent())
    assert "No monitoring data has been received since 28 Nov 2026, 13:30:10" in text
    assert "All components are up" not in text
    assert text.count(" No data 90 days") == 5
    assert "This page shows the last known status" in text_of(sites.silent(), "en/history/2026-11")


def test_every_page_shows_as_of_when_it_is_true() -> None:
    files = sites.list_files(sites.one_down())
    pages = [path for path in files if path.startswith("de/") and path.endswith("index.html")]
    for one in pages:
        html = files[one]().decode()
        assert html.count('<time id="as-of" datetime="2026-11-28T17:30:10.000Z">') == 1, one
        assert html.count("<noscript>") == html.count('id="old" hidden') == 1
    assert len(pages) >= 20


def test_months_show_uptime_rounded_down_gaps_and_the_promise() -> None:
    every = sites.usual()
    every[0] = sites.component(
        "web",
        sites.WEB,
        special_months={
            0: Figure(window_ms=27 * DAY, down_ms=3 * HOUR),
            1: Figure(window_ms=31 * DAY, unmeasured_ms=31 * DAY),
            2: Figure(window_ms=30 * DAY, unmeasured_ms=3 * DAY, down_ms=1),
            3: Figure(window_ms=30 * DAY, down_ms=30 * DAY * 5 // 1_000 + 1),
        },
    )
    site = sites.site(every)
    text = text_of(site, "en/components/web")
    assert "November 2026 so far not final 99.537% 99.5% 3 h –" in text
    assert "October 2026 – – 99.5% – 31 days" in text
    assert "September 2026 met 99.999% 99.5% 1 s 3 days" in text
    assert "August 2026 breached 99.499% 99.5% 3 h 36 min" in text
    assert "99.537% uptime this month · 99.5% SLA API" in text_of(site)


def test_nothing_reassuring_stands_beside_a_component_that_is_down() -> None:
    site = sites.one_down()
    line = text_of(site).partition("API Down 90 days")[2].partition("90 days")[0]
    assert "Down since" in line
    assert "%" not in line
    assert 'class="kept"' not in render(site, "en/index.html")
    resolved = replace(site, incidents=(replace(sites.OUTAGE, resolved_at=NOW),))
    assert 'class="i up"' not in render(resolved, "en/incidents/i-2/index.html")
    unticked = replace(site, incidents=(sites.OUTAGE.with_components(["web"]),))
    assert "recovered" not in text_of(unticked) + text_of(unticked, "en/incidents/i-2")


def test_the_notes_on_the_figures_are_folded() -> None:
    notes = r"<details><summary>About these figures</summary>\s*<p>[^<]*rounded down"
    assert re.search(notes, render(sites.all_up(), "en/index.html"))


def test_outages_show_start_end_length_and_cause() -> None:
    text = text_of(sites.one_down(), "en/components/web")
    times = "9 Nov 2026, 18:30 – 19:17 9 Nov 2026, 17:30 – 18:17 UTC"
    assert f"Web application was down for 47 minutes {times} · Cause: timeout" in text
    assert 'id="o-k1"' in render(sites.one_down(), "en/components/web/index.html")
    lasting = text_of(sites.one_down(), "en/components/api")
    assert "17:05 UTC · Cause: connection refused and timeout" in lasting


def test_the_history_of_a_month_has_its_changes() -> None:
    text = text_of(sites.one_down(), "en/history/2026-11")
    assert "Saturday, 28 November 2026" in text
    assert "API : down 28 Nov 2026, 18:05:10" in text
    assert "previously up · confirmed 28 Nov 2026, 18:06:10" in text
    assert "Cause: connection refused and timeout" in text
    october = text_of(sites.one_down(), "en/history/2026-10")
    assert "Outgoing mail : not measured 26 Oct 2026, 18:30:10" in october
    assert "API : down" not in october


def test_unmeasured_time_has_a_bar_of_its_own() -> None:
    html = render(sites.unmeasured(), "en/components/mail/index.html").replace("\xa0", " ")
    for title, shapes in (
        ("26 Oct 2026: no data", ["n"]),
        ("24 Oct 2026: 73.333% uptime, down for 4 hours, no data for 9 hours", ["d", "n", "u"]),
    ):
        bar = re.search(rf"<g><title>{title}</title>(.*?)</g>", html)
        assert bar
        assert re.findall(r'class="(\w)"', bar[1]) == shapes


def test_the_parts_of_a_bar_fill_it_and_each_can_be_seen() -> None:
    figures = [
        Figure(DAY, 0, 0, 1),
        Figure(DAY, 1, 1, 1),
        Figure(DAY, 0, 0, DAY),
        Figure(DAY, 0, DAY - 1, 1),
        Figure(DAY, 8 * HOUR, 8 * HOUR, 8 * HOUR),
        Figure(DAY, DAY),
        Figure(DAY, 1, DAY - 2, 1),
    ]
    site = sites.site([sites.component("web", sites.WEB, special=dict(enumerate(figures, 1)))])
    bars = re.findall(r"<g>(.*?)</g>", render(site, "en/components/web/index.html"))[-len(figures) - 1 :]
    for bar in bars:
        heights = [int(height) for height in re.findall(r"v(\d+)h-", bar)]
        tops = [int(top) for top in re.findall(r"M[\d.]+ (\d+)", bar)]
        assert min(heights) >= 3, bar
        assert max(top + height for top, height in zip(tops, heights, strict=True)) in (31, 32), bar


def test_days_before_the_first_report_have_no_figure() -> None:
    html = render(sites.all_up(), "en/components/files/index.html")
    assert html.count("no data</title>") == 52
    assert html.count('<tr><th scope="row">') == 38 + 2


def test_corrections_are_marked_everywhere() -> None:
    text = text_of(sites.corrected(), "en/components/web")
    for marked in (
        "November 2026 so far corrected",
        "16 Nov 2026 corrected 87.500%",
        "9 Nov 2026 corrected 100.000%",
        "16 Nov 2026, 17:30 – 20:30 UTC · corrected",
        "our team corrected the monitoring data",
    ):
        assert marked in text
    history = text_of(sites.corrected(), "en/history/2026-11")
    assert "down corrected" in history
    assert "entered manually" in history


def test_maintenance_is_shown_in_each_phase() -> None:
    site = sites.maintenance()
    front = text_of(site)
    assert front.index("In progress: Database") < front.index("Scheduled: Web application , API")
    assert "Completed" not in front
    assert "Cancelled" not in front
    assert "Cancelled: Outgoing mail" in text_of(site, "en/history/2026-11")
    october = text_of(site, "en/history/2026-10")
    assert "Completed: Database" in october
    assert "Any downtime counts against the SLA." in october


def test_an_incident_has_all_its_updates_the_newest_first() -> None:
    site = sites.one_down()
    text = text_of(site, "en/incidents/i-2")
    assert text.index("a wrong firewall rule") < text.index("Since 18:05 the API")
    assert "Affects: API" in text
    assert "a wrong firewall rule" in text_of(site)
    assert "API is down" in text
    assert "Web application did not answer Resolved Web application was down for 47 minutes" in text_of(site)
    assert "Web application did not answer" in text_of(site, "en/history/2026-11")


def test_with_many_components_the_front_page_shows_groups_and_what_is_not_up() -> None:
    front = text_of(sites.many())
    assert front.count("10 components") == 5
    assert "1 down" in front
    assert "Service 003 Down" in front
    assert text_of(sites.many(), "en/groups/g3").count("Service ") == 10


@pytest.mark.parametrize(("components", "groups"), [(5, 1), (40, 4), (500, 20)])
def test_the_front_page_is_sent_in_less_than_30_kilobytes(components: int, groups: int) -> None:
    html = render(sites.many(components, groups), "fr/index.html").encode()
    assert len(gzip.compress(html, 6)) + len(gzip.compress(asset("style.css"), 6)) < 30_000
    if components > 40:
        assert len(html) + len(asset("style.css")) < 30 * 1_024


def test_a_month_with_very_many_changes_has_a_page_for_each_day() -> None:
    changes = tuple(
        StatusChange(f"e{n}", "web", NOW - n * 20 * MINUTE, UptimeStatus.UP, UptimeStatus.DOWN, NOW)
        for n in range(1_200)
    )
    site = sites.site(sites.usual(), changes=changes)
    month = render(site, "en/history/2026-11/index.html")
    days = re.findall(r'href="\.\./\.\./history/(2026-11/\d\d/)"', month)
    shown = [re.findall(r'id="c-(\w+)"', render(site, f"en/history/{day}index.html")) for day in days]
    assert sorted(one for day in shown for one in day) == sorted(one.id for one in changes)
    assert "Saturday, 28 November 2026 : 56 changes" in text_of(site, "en/history/2026-11")


def test_hostile_names_and_texts_stay_text() -> None:
    files = sites.list_files(sites.hostile())
    # All languages share their templates. A front page shows every name and text.
    paths = [path for path in files if path.endswith(".html") and not re.match("(fr|de|it)/.*/", path)]
    pages = {path: files[path]().decode() for path in paths}
    for one, html in pages.items():
        assert not re.search(r"<(script(?! src=\"[./]*refresh\.)|img)|onerror=\w+\(1\)>\s*<", html), one
        assert not re.search("[\x00-\x08\x0b\x0c\x0e-\x1f\u202a-\u202e\u2066-\u2069\ufffe\uffff]", html), one
    front = pages["en/index.html"]
    assert "&lt;script&gt;alert(1)&lt;/script&gt;" in front
    assert "A" * 701 not in front
    assert "A" * 10_000 in pages["en/components/h4/index.html"]
    assert "{{ 7 * 7 }}" in unescape(front)


def test_forbidden_characters_are_replaced_and_direction_marks_dropped() -> None:
    assert clean("a\x00b\ud800c\ufffe\U0001ffff\x85") == "a\ufffdb\ufffdc\ufffd\ufffd\ufffd"
    assert displayable("a\u202eb\u2066c\u2069") == "abc"
    assert one_line("a\n\n b" + "c" * 300, 10) == "a bcccccc…"


def test_links_lead_to_files_that_exist() -> None:
    checked = 0
    for site, beginnings in (
        (sites.one_down(), "en/"),
        (sites.maintenance(), "index.html"),
        (sites.many(), ("en/index.html", "en/groups/")),
    ):
        files = sites.list_files(site)
        for one in (path for path in files if path.startswith(beginnings) and path.endswith("index.html")):
            for link in re.findall(r'(?:href|src)="([^"#]+)', files[one]().decode()):
                if not re.match(r"https?:|mailto:", link):
                    target = Path(one).parent / link / ("index.html" if link.endswith("/") else "")
                    assert os.path.normpath(target) in files, (one, link)
                    checked += 1
    assert checked > 500


def test_an_answer_to_a_form_looks_like_the_other_pages() -> None:
    site = replace(sites.all_up(), url="https://fjord.example/s")
    html = PageRenderer().message(site, "fr", "Confirmer <vous>", ["Texte & suite"], "Oui", "./x").decode()
    assert f'href="/s/{asset_name("style.css")}"' in html
    assert '<form class="card" method="post" action="./x">' in html
    assert "Confirmer &lt;vous&gt;" in html
    assert "noindex" in html
