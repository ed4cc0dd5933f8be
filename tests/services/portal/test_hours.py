"""The portal lists the time entries behind a quota, and the quota warning leads there."""

import html
import re
from datetime import date
from unittest.mock import patch

import pytest

from garant import events
from garant.client import SUPPORT
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.portal.kit.pages import browsing
from tests.services.portal.kit.portal import new_portal, sign_in
from tests.services.portal.kit.portal_services import SUBJECT, portal_services
from tests.services.sla.kit.story import Story, cancelled, instant, started
from tests.services.sla.kit.support_story import logged, opened, recounted
from tests.services.support.kit.basics import ANNA, support_database
from tests.services.support.kit.notifications import ANNA as NOTIFIED
from tests.services.support.kit.notifications import Support, at

FIRST_YEAR, SECOND_YEAR = "/hours/2025-11-15/S-1", "/hours/2026-11-15/S-1"
DONE = "Restored <i>the export</i> & checked it"


def write_story():
    """S-1 has ten hours a year from 15 November on, and S-3 ended in the middle of its first year."""
    story = Story().at("2025-11-15 00:00")
    story.record(
        started(price="10000.00", starts_on="2025-11-15"),
        started("S-2", "B-1", starts_on="2025-11-15"),
        started("S-3", price="500.00", term="month", starts_on="2025-11-15"),
        cancelled("2026-03-15", "S-3"),
    )
    story.at("2026-02-02 10:00").record(
        opened("2026-02-02 10:00", ticket="T-9", subscription="S-3"),
        logged(40, "2026-02-02 10:00", ticket="T-9"),
    )
    story.at("2026-11-10 11:00").record(
        opened("2026-11-10 10:10", ticket="T-000001"),
        opened("2026-11-10 10:10", ticket="T-bug", kind="bug"),
        logged(500, "2026-11-10 11:00", ticket="T-bug"),
        *(logged(5, "2026-11-10 11:00", f"old-{n}", "T-000001") for n in range(60)),
    )
    story.at("2026-12-02 10:00").record(
        logged(7, "2026-11-14 23:30", "last", "T-000001"),
        logged(20, "2026-11-15 00:30", "first", "T-000001"),
        logged(99, "2026-12-01 10:00", "export", "T-000001"),
        recounted(90, "2026-12-01 10:00", "export", "T-000001"),
        logged(60, "2026-12-01 11:00", "mistake", "T-000001"),
        recounted(0, "2026-12-01 11:00", "mistake", "T-000001"),
        opened("2026-12-02 09:00", ticket="T-other"),
        logged(15, "2026-12-02 09:30", ticket="T-other"),
        events.TicketWithdrawn("A-1", "T-other", instant("2026-12-02 10:00")),
    )
    return story


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    folder = tmp_path_factory.mktemp("hours")
    with portal_services(folder, story=write_story(), portal_url="https://my.example") as running:
        SUPPORT.post("/tickets/T-000001/work", {"entry": "export", "minutes": 90, "description": DONE})
        yield running


@pytest.fixture
def portal(services):
    return new_portal("A-1", clock=services.clock)


def read_lines(answer):
    """The words of each time entry on a page, and of the total."""
    assert answer.status_code == 200
    lists = re.findall(r'<ul class="lines">(.*?)</ul>', answer.text, re.DOTALL)
    rows = re.findall(r"<li>(.*?)</li>", "".join(lists))
    return [" ".join(html.unescape(re.sub(r"<[^>]*>", " ", row)).split()) for row in rows]


def test_the_entries_add_up_to_what_the_sla_service_counts(services, portal):
    page = portal.get(SECOND_YEAR)

    assert read_lines(page) == [
        "Ticket T-other 2 Dec 2026 15 min",
        f"{SUBJECT} {DONE} 1 Dec 2026 1 h 30 min",
        f"{SUBJECT} 15 Nov 2026 20 min",
        "Total for the year 2 h 05 min",
    ]
    assert 'href="/tickets/T-000001"' in page.text
    years = services.story.projection.history.subscriptions["S-1"].quota_years
    assert years[date(2026, 11, 15)].used_minutes == 125


def test_the_overview_has_the_total_and_links_to_the_year(portal):
    page = portal.get("/")

    assert "2 h 05 min used of 10 h" in " ".join(page.text.split())
    assert f'href="{SECOND_YEAR}"' in page.text


def test_a_long_year_that_is_over_has_pages_with_its_total(portal):
    first = portal.get(FIRST_YEAR)
    second = portal.get(re.search(r'href="(/hours/[^"]*\?after=\d+)"', first.text)[1])

    early, total = f"{SUBJECT} 10 Nov 2026 5 min", "Total for the year 5 h 07 min"
    assert read_lines(first) == [f"{SUBJECT} 14 Nov 2026 7 min", *[early] * 49, total]
    assert read_lines(second) == [*[early] * 11, total]
    assert "?after=" not in second.text.partition('class="pages"')[2]


def test_a_subscription_that_has_ended_keeps_its_list(portal):
    lines = read_lines(portal.get("/hours/2025-11-15/S-3"))
    assert lines == ["Ticket T-9 2 Feb 2026 40 min", "Total for the year 40 min"]


@pytest.mark.parametrize(
    ("path", "status"),
    [
        ("2025-11-15/S-2", 404),
        ("2027-11-15/S-1", 404),
        ("0001-01-01/S-1", 404),
        ("soon/S-1", 404),
        ("2026-11-16/S-1", 303),
    ],
)
def test_only_a_year_of_an_own_subscription_has_a_list(portal, path, status):
    assert portal.get(f"/hours/{path}").status_code == status


def write_warning(folder, **settings):
    """The French warning about the first year of S-1, which is written shortly before that year ends."""
    now = "2026-11-12T15:00:00.000Z"
    with (
        support_database("sqlite", folder) as engine,
        patch("tests.services.support.kit.notifications.NOW", now),
    ):
        support = Support(engine, NOTIFIED, **settings)
        warned = events.QuotaWarned("A-1", "S-1", date(2025, 11, 15), 50, 307, 600, at(1))
        support.consume(warned, recorded_at=now)
        support.write()
        (email,) = support.emails().values()
    return email.text


def test_the_warning_leads_through_the_sign_in_to_its_own_year(services, tmp_path):
    text = write_warning(tmp_path, portal_url="https://my.example")
    assert f"dans votre espace client :\n\nhttps://my.example{FIRST_YEAR}\n" in text

    portal = new_portal(clock=services.clock)
    form = portal.get(portal.get(FIRST_YEAR).headers["location"])
    after = re.search(r'name="after" value="([^"]*)"', form.text)[1]
    arrived = portal.get(sign_in(portal, services.inbox.engine, ANNA, after).headers["location"])
    assert read_lines(arrived)[-1] == "Totale dell’anno 5 h 07 min"


def test_without_a_portal_the_warning_offers_the_list_by_email(tmp_path):
    text = write_warning(tmp_path)
    assert "/hours/" not in text
    assert "Pour le détail de ces heures" in text


def test_the_list_is_accessible_and_fits_a_phone(services, kafka, browser):
    with browsing(browser, services) as page:
        page.set_viewport_size({"width": 360, "height": 740})
        page.goto("/")
        page.get_by_role("link", name="See the entries").click()
        page.wait_for_url(f"**{SECOND_YEAR}")

        assert find_accessibility_problems(page) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= 360
