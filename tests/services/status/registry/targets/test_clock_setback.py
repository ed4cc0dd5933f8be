"""A target that was measured ahead of the clock has no known state until the clock has caught up."""

from __future__ import annotations

from garant.client.status.targets import UptimeStatus
from garant.time import HOUR, MINUTE
from services.status.page.rendering.overall_state import overall_state
from services.status.registry.targets.latest_results import LatestResults, find_ahead
from services.status.registry.targets.target_view import TargetViews
from shared.settings import KafkaSettings
from tests.services.status.kit.gauges import NOON, changed
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage


def test_a_target_is_ahead_from_more_than_ten_minutes_until_the_clock_has_reached_its_slot() -> None:
    slots = {"shop": NOON + 2 * HOUR, "fast-agent": NOON + 10 * MINUTE, "new": NOON}
    ahead = find_ahead(slots, {}, NOON)
    assert ahead == {"shop": NOON + 2 * HOUR}
    assert find_ahead(slots, ahead, NOON + 2 * HOUR - 1) == ahead
    slots["shop"] += 5 * MINUTE  # its agent is a little fast
    assert find_ahead(slots, ahead, NOON + 2 * HOUR) == {}


def test_the_page_and_staff_see_no_state_of_a_target_that_is_ahead() -> None:
    page = ProjectedPage({"shop": ["shop", "new"], "other": ["new"]})
    projection = page.record(changed("shop", "up"), changed("new", "up")).projection
    results = LatestResults(KafkaSettings(), lambda: NOON, projection.note_declaration)
    views = TargetViews(projection, results, SILENT_AFTER)
    assert overall_state(projection.site(NOON)) == "up"

    assert projection.note_ahead({"shop"}, NOON)
    assert not projection.note_ahead({"shop"}, NOON + 1)
    site = projection.site(NOON + 1)
    assert [one.status for one in site.components.values()] == [UptimeStatus.SILENT, UptimeStatus.UP]
    assert (overall_state(site), site.components["shop"].since) == ("unmeasured", NOON)
    view = views.find("shop", NOON)
    assert view is not None
    assert (view.status, view.since) == (UptimeStatus.SILENT, NOON)
    assert "shop" in views.perhaps_not_up(NOON)
    assert "shop" in views.perhaps_unmeasured(NOON)
    assert "shop" not in views.surely_measured(NOON)

    assert projection.note_ahead((), NOON + 2)
    assert overall_state(projection.site(NOON + 2)) == "up"
