"""The status page under uptime by requests, standing windows and whole periods."""

import random
from datetime import date
from types import SimpleNamespace

import pytest

from garant.events import RequestsCounted, terms_event
from garant.events.codec import encode
from garant.terms import BUILT_IN, Maintenance, MaintenanceLimit
from garant.time import DAY, HOUR, MINUTE, Instant
from services.status.page.content.model import Figure
from services.status.page.history.snapshot import encode_snapshot, open_projection
from services.status.registry.targets.target_view import TargetViews
from tests.services.sla.kit.story import Story, announced, instant, months, observed, started, state
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage, page_config
from tests.services.status.kit.promises import COMPONENT, NOW, outage, page_under, promising
from tests.services.status.kit.sites import render
from tests.services.status.kit.terms import by_requests

WINDOWS = Maintenance(True, 48, limit=MaintenanceLimit(2, "week"), windows=BUILT_IN.support.week)


def counted(start, minutes, failed, total=100):
    return RequestsCounted("app", instant(start), Instant(instant(start) + minutes * MINUTE), total, failed)


@pytest.mark.parametrize("period", ["month", "quarter"])
def test_months_are_those_of_the_sla_whenever_counts_arrive(period):
    chance, first, now = random.Random(period), instant("2026-07-01 00:00"), "2026-11-20 12:00"
    terms = by_requests(maintenance=WINDOWS, period=period)
    page, story = page_under(terms), Story().at(now)
    story.record(terms_event("t", date(2020, 1, 1), False, terms), state(first, "up"), observed(now))
    for number in range(15):
        at = first + chance.randrange(120 * DAY)
        events = [counted(at, chance.randrange(5_000), chance.randrange(110)), *outage(at - HOUR, 200)]
        events.append(announced(at, at + 5 * HOUR, at - 3 * DAY, f"M-{number}"))
        story.record(*events)
        page.record(*events).at(now)
    story.record(started(starts_on="2026-07-01"))
    story.pass_time("2026-11-21 00:00")
    shown = {f"{one.month:%Y-%m}": one for one in page.component(now).months}
    closed = {one.month: one for one in months(story.emitted)}
    assert len(closed) >= 3
    for name, one in closed.items():
        assert shown[name].figure == Figure(one.window_ms, one.excluded_ms, one.unmeasured_ms, one.down_ms)
        assert shown[name].met == one.met
        assert not one.quarter or shown[name].quarter.uptime_percent == one.quarter.uptime_percent


def test_failed_requests_are_downtime_but_neither_make_nor_hide_an_outage():
    events = counted("2026-11-20 09:00", 60, 10), *outage("2026-11-20 09:30", 20)
    page = page_under(by_requests(), *events)
    shop = page.component(NOW)
    assert shop.months[0].figure.down_ms == shop.days[-1].figure.down_ms == 6 * MINUTE
    assert [one.down_ms for one in shop.outages] == [20 * MINUTE]
    assert page.statuses(NOW) == ["up", "down", "up"]
    assert "Failed requests count as downtime" in render(page.at(NOW), COMPONENT)
    assert page_under(BUILT_IN, *events).component(NOW).months[0].figure.down_ms == 20 * MINUTE


def test_a_standing_window_is_not_shown_but_an_outage_in_it_is():
    site = page_under(promising(maintenance=WINDOWS), state("2026-11-20 11:00", "down")).at(NOW)
    shop = site.components["shop"]
    assert (shop.status, site.maintenance) == ("down", ())
    assert [(one.down_ms, one.ends_at) for one in shop.outages] == [(HOUR, None)]
    assert not any(one.figure.excluded_ms for one in shop.days)
    assert (shop.days[-1].figure.down_ms, shop.months[0].figure.down_ms) == (HOUR, 0)


@pytest.mark.parametrize("period", ["month", "quarter"])
def test_whole_period_changes_nothing_for_a_component(period):
    def shop(**uptime):
        terms = promising(period=period, **uptime)
        return page_under(terms, *outage("2026-10-31 10:00", 180), since="2026-10-30 00:00").component(NOW)

    assert shop(whole_period=True) == shop()


def test_staff_see_a_target_that_is_only_counted_and_each_new_count():
    page = ProjectedPage({"shop": ("other",)}, NOW).record(counted("2026-11-10 09:00", 60, 10))
    views = TargetViews(page.projection, SimpleNamespace(of=lambda _: {}), SILENT_AFTER)
    assert views.find("app", page.now).status == "silent"
    assert views.month("app", page.now).figure.down_ms == 0
    page.record(terms_event("t", date(2020, 1, 1), False, by_requests()))
    assert views.month("app", page.now).figure.down_ms == 6 * MINUTE
    page.record(counted("2026-11-02 09:00", 60, 50))
    assert views.month("app", page.now).figure.down_ms == 36 * MINUTE


def test_a_snapshot_keeps_counts_unless_a_release_without_the_third_form_skipped_terms(tmp_path):
    projection = page_under(by_requests(), counted("2026-11-10 09:00", 60, 10)).projection
    projection.note_terms(0, encode(terms_event("t", date(2020, 1, 1), False, by_requests())))
    saved, path = projection.state, tmp_path / "snapshot"
    saved.journal.terms.knows_v2 = True
    for read, targets in (1, saved.targets), (2, ProjectedPage({"shop": ("app",)}).projection.state.targets):
        saved.journal.positions["terms.events/0"] = read
        path.write_bytes(encode_snapshot(saved))
        opened = open_projection(page_config({"shop": ("app",)}), path, instant(NOW), SILENT_AFTER)
        assert opened.state.targets == targets
