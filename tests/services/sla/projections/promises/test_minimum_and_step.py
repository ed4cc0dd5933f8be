"""An outage below the minimum is up time, and so is what is left of one after its whole steps."""

from __future__ import annotations

import pytest

from garant.terms import Maintenance, OutageTerms, StartedDay
from garant.time import MINUTE
from tests.services.sla.kit.other_terms import promise, publish, run_november, subscribed, uptime
from tests.services.sla.kit.story import announced, lasting, months, observed, state, totals


def down_minutes(emitted):
    return [(month.month, month.down_ms / MINUTE) for month in months(emitted)]


@pytest.mark.parametrize(
    ("minimum", "step", "ms", "counted"),
    [
        (5, 0, 5 * MINUTE - 1, 0),
        (5, 0, 5 * MINUTE, 5),
        (0, 5, 15 * MINUTE - 1, 10),
        (0, 5, 15 * MINUTE, 15),
        (0, 5, 4 * MINUTE, 0),
        (7, 5, 8 * MINUTE, 5),  # the minimum comes first
    ],
)
def test_how_much_of_an_outage_counts(minimum, step, ms, counted):
    terms = promise(uptime(min_outage_minutes=minimum, step_minutes=step))
    story = run_november(terms, lasting("2026-11-10 10:00", ms))
    assert down_minutes(story.emitted) == [("2026-11", counted)]


def test_an_outage_is_judged_whole_although_maintenance_interrupts_it():
    section = uptime(min_outage_minutes=20, step_minutes=15, maintenance=Maintenance(True, 0))
    breaks = (
        announced("2026-11-10 10:10", "2026-11-10 11:00"),
        announced("2026-11-10 11:10", "2026-11-10 12:00", name="M-2"),
    )
    story = run_november(promise(section), ("2026-11-10 10:00", "2026-11-10 12:04"), before=breaks)
    assert down_minutes(story.emitted) == [("2026-11", 15)]


def test_an_outage_open_at_the_close_counts_as_ended_and_is_restated():
    story = subscribed(promise(uptime(min_outage_minutes=5, step_minutes=60)))
    story.observe("2026-11-01 00:00", "2026-12-01 05:00", ("2026-11-30 23:57", "2026-12-02 00:00"))
    assert down_minutes(story.pass_time("2026-12-01 06:00")) == [("2026-11", 0)]
    assert down_minutes(story.at("2026-12-01 07:10").record(state("2026-12-01 07:00", "up"))) == [
        ("2026-11", 3)
    ]
    story.at("2027-01-01 00:00").record(observed("2027-01-01 00:00"))
    assert down_minutes(story.pass_time("2027-01-01 06:00")) == [("2026-12", 417)]


def test_the_step_comes_before_the_length_that_earns_an_outage_credit():
    terms = promise(uptime(step_minutes=60), outage=OutageTerms(4, StartedDay()))
    story = run_november(terms, ("2026-11-10 06:00", "2026-11-10 10:59"))
    assert totals(story.emitted) == {"S-1/uptime/2026-11": "16.67"}


def test_the_minimum_is_that_of_the_day_on_which_the_outage_began():
    later = publish(promise(uptime(min_outage_minutes=10)), "later", "2026-11-15")
    outages = ("2026-11-14 23:58", "2026-11-15 00:04"), ("2026-11-20 10:00", "2026-11-20 10:09")
    assert down_minutes(run_november(promise(), *outages, before=[later]).emitted) == [("2026-11", 6)]
