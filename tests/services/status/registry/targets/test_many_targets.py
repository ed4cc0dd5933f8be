"""The shortcuts that keep the service quick with thousands of targets change no answer."""

from __future__ import annotations

import gc
import weakref

from fastapi.testclient import TestClient

from garant.events import TargetDeclared
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.measuring import measuring_routes
from services.status.registry.targets.target_view import TargetViews
from services.status.runtime.short_collections import short_collections
from shared.settings import KafkaSettings
from shared.web.api import new_api
from tests.services.audit.kit.budgets import ServedBudgets, tight_november
from tests.services.sla.kit.story import state
from tests.services.status.kit.gauges import CHECKS, NOON, changed
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage


def test_targets_that_are_not_simply_up_get_a_closer_look():
    page = ProjectedPage({"shop": ["up", "never"]})
    page.record(changed("up", "up"), changed("gone", "up"), changed("old", "up", -600))
    page.record(changed("b", "down"), changed("a", "down"), changed("old-down", "down", -600))
    page.projection.state.removed["gone"] = NOON
    for name in ("a", "b", "up", "old-down"):
        page.projection.note_declaration(TargetDeclared(name, name, 60, CHECKS, ("zurich",), 2, 2, NOON))
    results = LatestResults(KafkaSettings(), lambda: NOON, page.projection.note_declaration)
    views, api = TargetViews(page.projection, results, SILENT_AFTER), new_api("status")
    api.include_router(measuring_routes(page.projection, views, lambda: NOON))
    assert [one.target for one in views.list_down(NOON)] == ["a", "b"]
    assert TestClient(api).get("/measuring").json() == {
        **dict.fromkeys(("up", "a", "b"), "measured"),
        **dict.fromkeys(("old", "old-down"), "silent"),
        "gone": "removed",
    }
    everything, names = (
        TestClient(api).get("/measuring").json(),
        ["up", "a", "old", "gone", "never", "nowhere"],
    )
    some = TestClient(api).get("/measuring", params={"target": names}).json()
    assert some == {name: everything[name] for name in names[:4]}
    listed = [one for one in views.list_targets(NOON) if one.target in names]
    assert views.list_among(names * 2, NOON) == listed != []


def test_budgets_that_the_collector_leaves_out_are_freed_all_the_same():
    served = ServedBudgets(tight_november())
    earlier = [weakref.ref(one) for group in served.book.groups() for one in (group, group.time_budget)]
    try:
        with short_collections(long_s=0):
            gc.collect()
        assert not any(one is served.book for one in gc.get_objects())
        served.story.at("2026-11-21 12:00").record(state("2026-11-21 12:00", "up", "db"))
        served.catch_up()
        present = [one for group in served.book.groups() for one in (group, group.time_budget)]
        replaced = [one() for one in earlier if one() not in present]
        assert set(replaced) == {None}
    finally:
        gc.unfreeze()
