"""Maintenance that counts as up, and how much downtime can be excluded as maintenance."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from garant.terms import Maintenance, MaintenanceLimit, OutageTerms, StartedDay
from garant.time import HOUR
from tests.services.sla.kit.other_terms import promise, publish, run_november, run_quarter, subscribed, uptime
from tests.services.sla.kit.story import announced, corrected, months, started, state, totals


def limited(hours, per="month", **sections):
    return promise(uptime(maintenance=Maintenance(True, 0, limit=MaintenanceLimit(hours, per))), **sections)


def planned(*outages):
    return [announced(*one, "2026-01-01 00:00", f"M-{one[0]}") for one in outages]


def hours(emitted):
    """Excluded and down."""
    return [(month.excluded_ms / HOUR, month.down_ms / HOUR) for month in months(emitted)]


@pytest.mark.parametrize(("counts_as_up", "percent"), [(False, "98.000"), (True, "99.000")])
def test_excluded_time_can_stay_in_the_denominator(counts_as_up, percent):
    terms = promise(uptime(maintenance=Maintenance(True, 0, counts_as_up)))
    half = planned(("2026-11-16 00:00", "2026-12-01 00:00"))
    (month,) = months(run_november(terms, ("2026-11-10 00:00", "2026-11-10 07:12"), before=half).emitted)
    assert (month.excluded_ms, month.uptime_percent) == (360 * HOUR, percent)


def test_only_downtime_uses_the_limit_and_beyond_it_down_is_down():
    outages = ("2026-11-10 01:00", "2026-11-10 02:00"), ("2026-11-10 05:00", "2026-11-10 08:00")
    story = run_november(limited(2), *outages, before=planned(("2026-11-10 00:00", "2026-11-10 10:00")))
    assert hours(story.emitted) == [(8, 2)]


@pytest.mark.parametrize(("per", "down"), [("month", [0, 0, 0]), ("quarter", [0, 2, 3]), ("year", [0, 2, 3])])
def test_the_limit_is_of_a_calendar_period(per, down):
    outages = [(f"2026-{month}-10 00:00", f"2026-{month}-10 03:00") for month in (10, 11, 12)]
    story = run_quarter(limited(4, per), *outages, before=planned(*outages))
    assert [down for _, down in hours(story.emitted)] == down


def test_what_earlier_terms_excluded_without_a_limit_has_used_the_later_one():
    outages = ("2026-10-10 00:00", "2026-10-10 03:00"), ("2026-12-10 00:00", "2026-12-10 03:00")
    later = publish(limited(4, "year"), "later", "2026-12-01")
    unlimited = promise(uptime(maintenance=Maintenance(True, 0)))
    story = run_quarter(unlimited, *outages, before=[later, *planned(*outages)])
    assert hours(story.emitted) == [(3, 0), (0, 0), (1, 2)]


def test_a_new_month_has_a_new_limit_and_nothing_is_carried_over():
    outage = "2026-11-30 21:00", "2026-12-01 04:00"
    assert hours(run_quarter(limited(2), outage, before=planned(outage)).emitted) == [(0, 0), (2, 1), (2, 2)]


def test_two_targets_in_maintenance_at_once_use_the_limit_once():
    outage = "2026-11-10 00:00", "2026-11-10 03:00"
    database = [
        announced(*outage, target="db"),
        state("2026-11-01 00:00", "up", "db"),
        corrected(*outage, "down", target="db"),
    ]
    story = run_november(limited(3), outage, before=[*planned(outage), *database], targets=("app", "db"))
    assert hours(story.emitted) == [(3, 0)]


def test_each_subscription_has_a_limit_of_its_own():
    outages = ("2026-10-10 00:00", "2026-10-10 03:00"), ("2026-12-10 00:00", "2026-12-10 03:00")
    newer = replace(started("S-2"), account="A-2")
    story = run_quarter(limited(3, "year"), *outages, before=[*planned(*outages), newer])
    december = {one.subscription: one.down_ms for one in months(story.emitted) if one.month == "2026-12"}
    assert december == {"S-1": 3 * HOUR, "S-2": 0}


def test_a_correction_that_frees_the_limit_restates_later_months():
    outages = ("2026-10-10 00:00", "2026-10-10 03:00"), ("2026-12-10 00:00", "2026-12-10 03:00")
    story = run_quarter(limited(3, "year"), *outages, before=planned(*outages))
    assert totals(story.emitted) == {"S-1/uptime/2026-12": "12.50"}
    assert hours(story.record(corrected(*outages[0], "up"))) == [(3, 0)]
    assert totals(story.emitted) == {}


def test_an_outage_begins_where_the_limit_ends():
    outage = "2026-11-10 01:00", "2026-11-10 09:00"
    story = subscribed(limited(2, outage=OutageTerms(4, StartedDay())))
    story.record(*planned(outage))
    story.observe("2026-11-01 00:00", "2026-11-11 00:00", outage)
    assert totals(story.emitted) == {"S-1/outage/2026-11-10T02:00:00.000Z": "100.00"}
