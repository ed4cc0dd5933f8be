"""An outage is over only when the target was seen up, and planned downtime is shown as maintenance."""

from __future__ import annotations

import json
from typing import Any
from unittest.mock import Mock

import pytest
from msgspec.structs import replace
from sqlalchemy import Engine

from garant.time import DAY, HOUR, MINUTE
from services.audit.figures.measured_outages import list_outages
from services.sla.projections.measures.timeline import Timeline
from services.sla.projections.states.state_confirmation import Effects, TargetStatus, apply_slot, end_status
from services.status.page.content.model import Site
from services.status.page.history.projection import PageProjection
from services.status.page.rendering.feeds import feed_entry, newest_subjects
from services.status.page.rendering.locale import LOCALES
from services.status.page.rendering.statuspage_api import statuspage_documents
from services.status.page.rendering.timeline import describe_outages, list_entries
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.webhooks.store import add_webhook
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.target_view import TargetView, TargetViews
from shared.database import write_transaction
from shared.topics import PROBE_TARGETS
from tests.services.sla.kit.story import announced, corrected, instant, maintenance_cancelled, state
from tests.services.status.kit.basics import ANNA, clock, queued_calls, queued_emails, subscribe
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage

EN = LOCALES["en"]


def on(time: str) -> str:
    return f"2026-11-20 {time}"


def shop(*recorded: Any, targets: tuple[str, ...] = ("app",)) -> ProjectedPage:
    page = ProjectedPage({"shop": targets}, on("09:00"))
    return page.record(*(state(on("09:00"), "up", target=one) for one in targets), *recorded)


def staff_view(projection: PageProjection, time: str) -> TargetView:
    view = TargetViews(projection, Mock(LatestResults, of=lambda _: {}), SILENT_AFTER).find(
        "app", instant(on(time))
    )
    assert view is not None
    return view


@pytest.mark.parametrize(
    ("states", "expected"),
    [
        ({0: "down", 10: "unmeasured"}, [(0, None, 10, 590)]),
        ({0: "down", 10: "unmeasured", 12: "down", 20: "up"}, [(0, 20, 20, 2)]),
        ({0: "down", 10: "unmeasured", 100: "down", 110: "up"}, [(0, 110, 20, 90)]),
        ({0: "down", 10: "unmeasured", 12: "up"}, [(0, 12, 10, 2)]),
        (
            {0: "up", 5: "unmeasured", 10: "down", 12: "up", 15: "down", 16: "up"},
            [(10, 12, 2, 0), (15, 16, 1, 0)],
        ),
    ],
)
def test_a_gap_is_part_of_the_outage_and_counts_only_if_it_is_bridged(states, expected) -> None:
    line = Timeline([at * MINUTE for at in states], list(states.values()), 600 * MINUTE)
    found = list_outages(line, 0, 600 * MINUTE, lambda _: HOUR)
    times = [(one.starts_at, one.ends_at, one.down_ms, one.gap_ms) for one in found]
    assert [tuple(ms and ms // MINUTE for ms in one) for one in times] == expected


def test_an_outage_ends_with_its_data_if_the_target_is_no_longer_monitored() -> None:
    line = Timeline([0, HOUR], ["down", "unmeasured"])
    (outage,) = list_outages(line, 0, 4 * DAY, lambda _: 0)
    assert (outage.ends_at, outage.gap_ms, outage.is_abandoned) == (HOUR, 0, True)


@pytest.mark.parametrize("first", ["down", "up", "unmeasured"])
def test_the_first_slot_after_a_restart_does_not_state_up_for_a_target_that_was_down(first) -> None:
    status, effects = TargetStatus(MINUTE), Effects()
    for minute in (0, 1):
        apply_slot(status, minute * MINUTE, "down", (), MINUTE, 2, 2, effects)
    end_status(status, effects.changes)
    apply_slot(status, 10 * MINUTE, first, (), MINUTE, 2, 2, effects)
    assert "up" not in [one.state for one in effects.changes]


def test_a_restart_neither_resolves_an_outage_nor_moves_its_start() -> None:
    page, start = shop(state(on("10:00"), "down"), state(on("10:10"), "unmeasured")), instant(on("10:00"))
    (entry,) = list_entries(page.at(on("10:11")).components.values(), [])
    assert (entry.state, entry.outages[0].ends_at) == ("silent", None)
    site = page.record(state(instant(on("10:12")) + 5_000, "down")).at(instant(on("10:12")) + 6_000)
    (entry,) = list_entries(site.components.values(), [])
    assert (entry.state, entry.at, site.components["shop"].since) == ("down", start, start)
    view, (outage,) = staff_view(page.projection, "10:20"), page.component(on("10:20")).outages
    assert view.outage is not None
    assert (view.since, view.outage.down_ms, view.outage.gap_ms) == (start, 20 * MINUTE, 125_000)
    assert (outage.starts_at, outage.down_ms, outage.gap_ms) == (start, 20 * MINUTE, 125_000)


def test_a_correction_moves_the_start_everywhere_and_states_its_own_end() -> None:
    page = shop(state(on("09:10"), "unmeasured"), state(on("09:40"), "up"), state(on("10:00"), "down"))
    page.record(corrected(on("09:15"), on("09:20"), "down"), corrected(on("09:50"), on("10:00"), "down"))
    times = [(one.starts_at, one.ends_at) for one in page.component(on("10:20")).outages]
    assert times == [(instant(on("09:50")), None), (instant(on("09:15")), instant(on("09:20")))]
    assert staff_view(page.projection, "10:20").since == instant(on("09:50"))


def test_an_outage_of_several_targets_waits_only_for_those_that_were_down() -> None:
    page = shop(state(on("09:30"), "unmeasured", target="mx"), targets=("app", "db", "mx"))
    page.record(state(on("10:00"), "down"), state(on("10:05"), "down", target="db"), state(on("10:10"), "up"))
    assert [one.ends_at for one in page.component(on("10:15")).outages] == [None]
    (outage,) = page.record(state(on("10:20"), "up", target="db")).component(on("10:25")).outages
    assert (outage.ends_at, outage.down_ms) == (instant(on("10:20")), 20 * MINUTE)


def test_a_removed_target_is_not_down_for_ever_and_keeps_no_maintenance_open() -> None:
    page = shop(announced(on("10:00"), on("10:05")), state(on("10:00"), "down"))
    page.projection.apply(PROBE_TARGETS, 0, 0, b"", (), instant(on("10:09")), b"app")
    site = page.record(state(on("10:10"), "unmeasured")).at(on("10:20"))
    assert [one.ends_at for one in site.components["shop"].outages] == [instant(on("10:10"))]
    assert site.maintenance[0].shown_phase == "done"


def public_states(site: Site) -> tuple[str, str, str]:
    documents = {path: json.loads(body) for path, body in statuspage_documents(site, EN)}
    summary, (work,) = (
        documents["summary.json"],
        documents["scheduled-maintenances.json"]["scheduled_maintenances"],
    )
    return summary["components"][0]["status"], summary["status"]["indicator"], work["status"]


def test_planned_downtime_is_maintenance_until_it_overruns() -> None:
    page = shop(announced(on("10:00"), on("11:00")), state(on("10:10"), "down"))
    for time in ("10:30", "11:04"):
        site = page.at(on(time))
        assert public_states(site) == ("under_maintenance", "maintenance", "in_progress")
        (entry,) = list_entries(site.components.values(), [])
        assert describe_outages(entry, site, EN) == "shop is under maintenance"
    site = page.at(on("11:05"))
    assert public_states(site) == ("major_outage", "critical", "in_progress")
    titles = [feed_entry(one, site, EN).title for one in newest_subjects(site)]
    assert titles[:3] == ["shop: down", "Maintenance: shop (Overrunning)", "shop: maintenance"]
    assert staff_view(page.projection, "11:05").maintenance.overrunning
    site = page.record(state(on("11:20"), "up")).at(on("11:21"))
    assert public_states(site) == ("operational", "none", "completed")
    assert [one.maintenance for one in site.components["shop"].outages] == ["overrun"]


def tell(engine: Engine, *steps: tuple[Any, ...], targets: tuple[str, ...] = ("app",)) -> list[str]:
    """What a subscriber is emailed about a maintenance of "app" from 10:00 to 11:00. A step is a time and the
    events that arrive by then. The dispatcher restarts before each look at the page."""
    page, told = shop(announced(on("10:00"), on("11:00"), on("08:00")), targets=targets), []
    subscribe(engine, ANNA, None, instant(on("09:01")))
    for time, *recorded in (("09:02",), *steps):
        site = replace(page.record(*recorded).at(on(time)), url="https://status.example")
        before = queued_emails(engine)
        for _ in range(2):
            Dispatcher(engine, clock(page.now)).dispatch(site)
        new = queued_emails(engine)
        for email in before:
            if email in new:  # a recovery withdraws the waiting email about its outage
                new.remove(email)
        told += sorted(about.get("phase") or about["condition"] for _, about in new)
    return told


DOWN = "10:11", state(on("10:10"), "down")


def up(at: str, seen: str, target: str = "app") -> tuple[Any, ...]:
    return seen, state(on(at), "up", target=target)


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([DOWN, up("10:30", "10:31"), ("11:00",)], "running done"),
        ([DOWN, ("11:00",), up("10:59", "11:01"), ("11:10",)], "running done"),
        ([DOWN, ("11:00",), ("11:05",), ("11:15",)], "running overrunning"),
        ([DOWN, ("11:05",), ("11:10", state(on("11:08"), "unmeasured"))], "running overrunning"),
        ([DOWN, ("11:05",), up("11:20", "11:21"), ("11:30",)], "running overrunning done"),
        ([DOWN, ("10:20", maintenance_cancelled(on("10:20"))), ("10:25",)], "running overrunning"),
        (
            [DOWN, ("11:05",), ("11:10", announced(on("10:00"), on("11:20"), on("11:10"))), ("11:25",)],
            "running overrunning running overrunning",
        ),
        ([("11:00",), ("11:06", DOWN[1]), up("11:20", "11:21")], "done overrunning done"),
    ],
    ids=["within", "just in time", "overrun", "gap", "recovery", "ended early", "extended", "reported late"],
)
def test_subscribers_hear_of_the_maintenance_and_of_no_outage(engine: Engine, steps, expected) -> None:
    assert tell(engine, *steps) == expected.split()


def test_an_outage_that_outlasts_the_overrun_of_another_target_is_told(engine: Engine) -> None:
    other = "11:11", state(on("11:10"), "down", target="db")
    steps = DOWN, ("11:05",), other, up("11:20", "11:21"), up("11:40", "11:41", "db")
    assert tell(engine, *steps, targets=("app", "db")) == ["running", "overrunning", "done", "down", "up"]


def test_an_overrun_that_was_never_announced_does_not_repeat_done(engine: Engine) -> None:
    assert tell(engine, ("11:00",), (*up("11:20", "11:21"), DOWN[1])) == ["done"]


def test_a_target_that_is_slow_to_confirm_gets_a_longer_grace_time() -> None:
    down = replace(state(on("10:10"), "down"), confirmed_at=instant(on("10:15")))
    page = shop(announced(on("10:00"), on("11:00")), down)
    for time, is_late in (("11:09", False), ("11:10", True)):
        site, view = page.at(on(time)), staff_view(page.projection, time)
        assert (site.maintenance[0].overrunning, view.maintenance.overrunning) == (is_late, is_late)
        assert public_states(site)[0] == ("major_outage" if is_late else "under_maintenance")


def test_an_outage_from_before_the_maintenance_still_gets_its_recovery_email(engine: Engine) -> None:
    told = tell(engine, ("09:31", state(on("09:30"), "down")), ("10:00",), up("10:30", "10:31"))
    assert told == ["down", "running", "up"]


def test_maintenance_of_one_target_does_not_hide_the_outage_of_another(engine: Engine) -> None:
    other = "10:21", state(on("10:20"), "down", target="db")
    assert tell(engine, DOWN, other, targets=("app", "db")) == ["running", "down"]


def test_a_webhook_still_gets_the_changes_and_learns_that_they_are_planned(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        add_webhook(connection, "https://a.example/", None, None, clock(instant(on("09:01"))))
    tell(engine, DOWN, ("11:05",), up("11:20", "11:21"))
    calls = queued_calls(engine)
    changes = [one["data"] for one in calls if one["type"] == "component.changed"]
    told = [(one["condition"], one["maintenance"]) for one in changes]
    assert told == [("down", True), ("down", False), ("up", False)]
    assert "maintenance.overrunning" in [one["type"] for one in calls]
