"""Maintenance windows that need no announcement, and a weekly limit."""

from __future__ import annotations

from datetime import date

from garant.events import terms_event
from garant.terms import WEEKDAYS, Maintenance, MaintenanceLimit, OutageTerms, StartedDay, Week
from garant.time import HOUR
from tests.services.sla.kit.other_terms import promise, run_quarter, subscribed, uptime
from tests.services.sla.kit.story import changed, granted, lasting, months, observed

NIGHTS = Week(**dict.fromkeys(WEEKDAYS, (("00:00", "04:00"), ("22:00", "24:00"))))


def nightly(limit=None, **sections):
    return promise(uptime(maintenance=Maintenance(True, 48, limit=limit, windows=NIGHTS)), **sections)


def test_a_window_is_excluded_by_the_local_clock():
    october, november, _ = months(run_quarter(nightly(), lasting("2026-11-10 03:00", 3 * HOUR)).emitted)
    assert october.excluded_ms == (31 * 6 + 1) * HOUR  # summer time ends
    assert (november.excluded_ms, november.down_ms) == (30 * 6 * HOUR, 2 * HOUR)


def test_a_weekly_limit_runs_from_monday_across_the_end_of_a_year():
    story = subscribed(nightly(MaintenanceLimit(3, "week")), "2026-12-01")
    outages = [lasting(f"{day} 01:00", 2 * HOUR) for day in ("2026-12-28", "2027-01-03", "2027-01-04")]
    story.observe("2026-12-01 00:00", "2027-02-01 00:00", *outages)
    assert months(story.pass_time("2027-02-02 00:00"))[0].down_ms == HOUR


def test_an_outage_that_ends_in_a_window_is_credited_once_something_is_seen_after_it():
    story = subscribed(nightly(outage=OutageTerms(1, StartedDay())))
    story.observe("2026-11-01 00:00", "2026-11-11 01:00", ("2026-11-10 18:00", "2026-11-10 23:00"))
    counts = [len(story.at(f"2026-11-11 0{hour}:00").record(observed(story.now))) for hour in (2, 3, 4, 5)]
    assert counts == [0, 0, 0, 1]


def test_seeing_another_target_after_the_window_ends_such_an_outage_too():
    story = subscribed(nightly(outage=OutageTerms(1, StartedDay())))
    story.record(changed("2026-11-01", targets=("app", "db")))
    story.observe("2026-11-01 00:00", "2026-11-10 17:00", target="db")
    story.observe("2026-11-01 00:00", "2026-11-11 01:00", ("2026-11-10 18:00", "2026-11-10 23:00"))
    assert len(granted(story.at("2026-11-11 05:00").record(observed(story.now, "db")))) == 1


def test_a_yearly_limit_counts_only_what_a_weekly_one_excluded_before_it():
    story = subscribed(nightly(MaintenanceLimit(2, "week")), "2026-12-01")
    story.record(terms_event("yearly", date(2027, 2, 1), False, nightly(MaintenanceLimit(2, "year"))))
    outages = [lasting(f"{day} 01:00", 2 * HOUR) for day in ("2026-12-28", "2027-01-03", "2027-02-10")]
    story.observe("2026-12-01 00:00", "2027-03-01 00:00", *outages)
    assert months(story.pass_time("2027-03-02 00:00"))[0].down_ms == 0
