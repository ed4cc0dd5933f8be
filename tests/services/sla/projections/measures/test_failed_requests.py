"""Uptime by the share of requests that failed."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace

from garant.terms import Maintenance, MaintenanceLimit
from garant.time import HOUR, MINUTE, parse_instant
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.spans import by_date
from tests.services.sla.kit.held_batches import counted
from tests.services.sla.kit.other_terms import promise, run_november, subscribed, tiers, uptime
from tests.services.sla.kit.story import Story, announced, corrected, lasting, months, reasons, totals

AT = "2026-11-10 16:00"


def down_ms(*recorded, outages=(), targets=("app",), measure="requests", **fields):
    story = run_november(promise(uptime(measure=measure, **fields)), *outages, targets=targets)
    story.record(*recorded)
    return months(story.emitted)[-1].down_ms


def test_intervals_weigh_the_same_whatever_their_volume_and_earn_the_credit():
    story = run_november(promise(uptime(measure="requests", credit=tiers(("99.9", "10")))))
    story.record(counted(AT, 300, 1_000, 300), counted("2026-11-12 16:00", 300, 900_000, 90_000))
    assert months(story.emitted)[-1].uptime_percent == "99.722"
    assert totals(story.emitted) == {"S-1/uptime/2026-11": "300.00"}


@pytest.mark.parametrize(
    ("recorded", "minutes"),
    [
        ([counted(AT, 40, 10, 1)], 4 + 20),
        ([counted(AT, 60, 10, 0)], 0),
        ([counted(AT, 60, 0, 0), counted(AT, 0, 1, 0)], 60),
        ([counted(AT, 60, 10, 1), counted("2026-11-10 16:20", 20, 2, 1)], 2 + 10 + 2),
        ([counted("2026-11-10 16:20", 20, 2, 1), counted(AT, 60, 10, 1)], 6),
        ([corrected(*lasting(AT, 30 * MINUTE), "up"), counted(AT, 60, 10, 1)], 3),
    ],
)
def test_corrections_beat_the_last_count_which_beats_the_probes(recorded, minutes):
    assert down_ms(*recorded, outages=[lasting(AT, HOUR)]) == minutes * MINUTE


@pytest.mark.parametrize(("state", "minutes"), [("up", 4), ("down", 4 + 20)])
def test_counts_beat_imported_history_in_either_order(state, minutes):
    both = replace(corrected(*lasting(AT, HOUR), state), imported=True), counted(AT, 40, 10, 1)
    assert down_ms(*both) == down_ms(*reversed(both)) == minutes * MINUTE


def test_terms_that_measure_time_ignore_counts():
    assert down_ms(counted(AT, 60, 1, 1), measure="time") == 0


def test_the_worst_target_counts():
    both = counted(AT, 60, 10, 1), counted("2026-11-10 16:30", 60, 2, 1, "db")
    assert down_ms(*both, targets=("app", "db")) == (3 + 30) * MINUTE


@pytest.mark.parametrize(("at", "ms"), [("10 12:00", 1), ("10 23:59", 2), ("30 23:59", 1)])
def test_each_date_is_rounded_by_itself(at, ms):
    assert down_ms(counted(f"2026-11-{at}", 2, 120_000, 1)) == ms


@pytest.mark.parametrize(("limit", "minutes"), [(None, 30), (MaintenanceLimit(1, "month"), 90)])
def test_failures_in_maintenance_use_its_limit(limit, minutes):
    recorded = announced(*lasting(AT, 4 * HOUR)), counted(AT, 300, 2, 1)
    assert down_ms(*recorded, maintenance=Maintenance(True, 0, limit=limit)) == minutes * MINUTE


def test_a_target_that_nobody_probes_is_measured_only_where_it_was_counted():
    story = subscribed(promise(uptime(measure="requests")))
    assert story.at("2026-11-11 00:00").record(counted(AT, 60, 10, 1)) == []
    (month,) = months(story.pass_time("2026-12-02 00:00"))
    assert (month.unmeasured_ms, month.uptime_percent) == (719 * HOUR, "90.000")


def test_impossible_counts_are_rejected():
    assert reasons(Story().record(counted(AT, 5, 1, 2), counted(AT, -5, 2, 1))) == [
        "2 of 1 requests cannot have failed",
        "a count of requests cannot end before it starts",
    ]


def test_a_count_can_begin_in_an_hour_that_clocks_repeat_before_midnight():
    start = parse_instant("2010-11-07T03:00:00Z")  # 23:30 on the 6th, for the second time
    assert [*by_date(start, start + HOUR, "America/St_Johns")] == [(date(2010, 11, 7), start, start + HOUR)]


def test_a_mistyped_year_brings_no_years_of_pieces():
    story = run_november(promise(uptime(measure="requests")))
    story.record(counted(AT, 900 * 1_440, 100, 1), corrected("2029-01-01 00:00", "2029-01-02 00:00", "up"))
    history = story.projection.history
    view = SubscriptionView(history.subscriptions["S-1"], history.targets, history.terms)
    assert len(findings_since(view, story.now, story.now)[2].spans) < 1_000
