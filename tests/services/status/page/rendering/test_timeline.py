"""Outages as customers read them: one entry each, with its length and its incident."""

from __future__ import annotations

import re
from typing import Any

import pytest
from msgspec.structs import replace

from garant.client.status.incidents import Impact
from garant.events import TargetsObserved
from services.status.page.content.model import Incident, OutageChoice, Site, Update
from services.status.page.rendering.locale import LOCALES
from services.status.page.rendering.timeline import describe_outages, list_entries
from shared.locales.locale import format_for_country
from tests.services.sla.kit.story import instant, state
from tests.services.status.kit.pages import text_of
from tests.services.status.kit.projected_page import ProjectedPage
from tests.services.status.kit.sites import DAY, HOUR, MINUTE, render, same

NAMES = ("shop", "api", "mail", "files")


def outage(name: str, start: str, end: str | None) -> list[Any]:
    """Times without a date are on 30 November."""
    changes = ((start, "down"), (end, "up"))
    return [state(at if "-" in at else f"2026-11-30 {at}", to, name) for at, to in changes if at]


def incident(opened: str, resolved: str | None, *names: str, impact: Impact = "major") -> Incident:
    at, until = instant(f"2026-11-30 {opened}"), resolved and instant(f"2026-11-30 {resolved}")
    update = Update("u", until or at, "resolved" if until else "identified", same("A disk was full."))
    return Incident(opened.replace(":", ""), same(f"Posted {opened}"), impact, names, at, until, (update,))


def young_site(*events: Any, now: str = "2026-11-30 18:00", incidents: tuple[Incident, ...] = ()) -> Site:
    """Monitoring began on 30 November at 09:00."""
    page = ProjectedPage({name: (name,) for name in NAMES}, "2026-11-30 09:00")
    page.record(*(state("2026-11-30 09:00", "up", name) for name in NAMES), *events)
    return replace(page.record(TargetsObserved(NAMES, instant(now))).at(now), incidents=incidents)


def summarise(site: Site) -> list[tuple[str | None, str | None]]:
    """Each entry's incident and sentence."""
    return [
        (
            entry.incident and entry.incident.id,
            describe_outages(entry, site, LOCALES["en"]).replace("\xa0", " ") if entry.outages else None,
        )
        for entry in list_entries(site.components.values(), site.incidents)
    ]


def test_a_young_page_shows_its_outage_once_and_nothing_of_the_probes() -> None:
    site = young_site(*outage("shop", "14:45", "14:52"))
    for path in ("en", "en/components/shop"):
        text, html = text_of(site, path), render(site, f"{path}/index.html")
        assert text.count("shop was down for 7 minutes Resolved 30 Nov 2026, 14:45 – 14:52") == 1
        assert not re.search('previously|confirmed|measured|coverage|no data for|col">No data', html)
        assert 'href="history/2026-11/#changes"' in html.replace("../", "")
    assert "previously up" in text_of(site, "en/history/2026-11").partition("Every status change")[2]


def test_a_real_gap_is_stated_without_the_time_before_the_first_report() -> None:
    site = young_site(
        state("2026-11-30 10:00", "unmeasured", "shop"), state("2026-11-30 12:00", "up", "shop")
    )
    assert "100.000% uptime this month · no data for 2 hours" in text_of(site)
    text = text_of(site, "en/components/shop")
    assert re.search("No data November 2026 so far [^A-Z]* 2 h ", text)
    assert "counts as neither uptime nor downtime" in text


@pytest.mark.parametrize(
    ("outages", "sentences"),
    [
        ([("shop", "14:45", None)], ["shop is down"]),
        ([(one, "14:45", "14:52") for one in NAMES[:2]], ["shop and api were down for 7 minutes"]),
        ([(one, "14:45", "14:52") for one in NAMES], ["4 components were down for 7 minutes"]),
        (
            [("shop", "14:45", "14:52"), ("api", "14:46", "14:48")],
            ["shop and api were down for up to 7 minutes"],
        ),
        ([("shop", "14:45", "14:52"), ("api", "14:46", None)], ["api is down"]),
        (
            [("shop", "10:00", "16:00"), ("api", "14:46", "14:47")],
            ["api was down for 1 minute", "shop was down for 6 hours"],
        ),
    ],
)
def test_components_that_fail_together_share_an_entry(outages: list[Any], sentences: list[str]) -> None:
    site = young_site(*(event for one in outages for event in outage(*one)))
    assert summarise(site) == [(None, sentence) for sentence in sentences]


@pytest.mark.parametrize(
    ("posted", "is_about_it"),
    [
        (incident("14:47", None, "shop"), True),
        (incident("15:20", "15:20", "shop"), True),
        (incident("14:47", "15:00"), True),
        (incident("14:47", "15:00", impact="none"), False),
        (incident("14:47", "15:00", "api"), False),
        (incident("10:00", "14:00", "shop"), False),
        (incident("17:00", None, "shop"), False),
        (incident("10:00", None, "shop"), True),
        (incident("10:00", None, "shop", impact="none"), False),
        (incident("10:00", None), False),
    ],
)
def test_an_outage_and_the_incident_about_it_are_one_entry(posted: Incident, is_about_it: bool) -> None:
    site = young_site(*outage("shop", "14:45", "14:52"), incidents=(posted,))
    sentence = "shop was down for 7 minutes"
    apart = {(posted.id, None), (None, sentence)}
    assert set(summarise(site)) == ({(posted.id, sentence)} if is_about_it else apart)
    assert text_of(site).count(sentence) == 1


def test_an_outage_belongs_to_the_nearest_incident_which_may_have_several() -> None:
    times = (("10:00", "10:05"), ("11:00", "11:02"), ("16:00", "16:01"))
    posted = (incident("16:02", "16:30", "shop"), incident("10:01", None, "shop"))
    site = young_site(*(event for one in times for event in outage("shop", *one)), incidents=posted)
    assert summarise(site) == [
        ("1602", "shop was down for 1 minute"),
        ("1001", "shop was down for 7 minutes in total"),
    ]


def test_outages_that_begin_together_each_go_to_their_own_incident() -> None:
    posted = (incident("10:02", "10:10", "shop"), incident("10:30", "16:00", "api"))
    site = young_site(*outage("api", "10:00", "16:00"), *outage("shop", "10:02", "10:03"), incidents=posted)
    assert summarise(site) == [("1002", "shop was down for 1 minute"), ("1030", "api was down for 6 hours")]


def test_an_outage_across_months_is_whole_in_both() -> None:
    site = young_site(*outage("shop", "23:50", "2026-12-01 00:20"), now="2026-12-01 08:00")
    whole = "shop was down for 30 minutes Resolved 30 Nov 2026, 23:50 – 1 Dec 2026, 00:20"
    for path in ("en", "en/history/2026-11", "en/history/2026-12"):
        assert text_of(site, path).count(whole) == 1


def test_dates_and_times_follow_a_change_of_the_vendors_country() -> None:
    site = young_site(*outage("shop", "14:45", "14:52"), now="2026-12-02 08:00")
    render(site, "index.html")
    format_for_country("US")
    try:
        assert "Nov 30, 2026, 2:45 PM – 2:52 PM" in text_of(site)
        assert "<title>Dec\xa01,\xa02026" in render(site, "index.html")
    finally:
        format_for_country("")


def test_an_outage_is_not_called_resolved_while_nothing_is_known() -> None:
    site = young_site(*outage("shop", "14:45", None), state("2026-11-30 14:52", "unmeasured", "shop"))
    assert "shop was down for at least 7 minutes No data since" in text_of(site)
    assert "Resolved" not in text_of(site)


@pytest.mark.parametrize(
    ("ms", "words"),
    [
        (40_000, "40 Sekunden"),
        (7 * MINUTE - 10_000, "7 Minuten"),
        (HOUR - 1, "1 Stunde"),
        (2 * DAY + MINUTE, "2 Tage 1 Minute"),
    ],
)
def test_a_length_is_in_words_to_the_nearest_minute(ms: int, words: str) -> None:
    assert LOCALES["de"].length(ms).replace("\xa0", " ") == words


def test_a_running_outage_has_no_length_and_its_entry_begins_with_an_earlier_incident() -> None:
    site = young_site(*outage("shop", "17:18", None), incidents=(incident("17:17", None, "shop"),))
    text = text_of(site)
    assert "shop is down Began 30 Nov 2026, 17:17" in text
    assert "Down since 30 Nov 2026, 17:18" in text
    assert "42 minutes" not in text
    assert "Time zone Central European Time" in text


def test_the_page_follows_the_outages_that_staff_have_added_and_removed() -> None:
    def choose(name: str, start: str, end: str, included: bool) -> OutageChoice:
        return OutageChoice(
            f"{name}-1", instant(f"2026-11-30 {start}"), instant(f"2026-11-30 {end}"), included
        )

    page = ProjectedPage({name: (f"{name}-1",) for name in NAMES}, "2026-11-30 09:00")
    page.record(*(state("2026-11-30 09:00", "up", f"{name}-1") for name in NAMES))
    page.record(*outage("api-1", "10:00", "10:05"), *outage("shop-1", "14:00", "14:07"))
    page.record(TargetsObserved(tuple(f"{name}-1" for name in NAMES), instant("2026-11-30 18:00")))
    choices = [choose("api", "10:00", "10:05", False), choose("api", "10:01", "10:02", True)]
    posted = replace(
        incident("14:02", "14:30", "shop"), outage_choices=(*choices, choose("shop", "14:00", "14:07", False))
    )
    site = page.projection.site(instant("2026-11-30 18:00"), (posted,))
    assert set(summarise(site)) == {
        (None, "shop was down for 7 minutes"),
        ("1402", "api was down for 5 minutes"),
    }
