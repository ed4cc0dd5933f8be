"""After the marker, a change of plan can raise the quota of a running year."""

from __future__ import annotations

from decimal import Decimal

import pytest
from msgspec.structs import replace

from garant import events
from garant.terms import BUILT_IN, Plan
from tests.services.sla.kit.other_terms import subscribed
from tests.services.sla.kit.story import changed
from tests.services.sla.kit.support_story import logged, opened, summarize

MARKER = events.RulesCorrected()
SILVER = BUILT_IN.quota
GOLD = replace(SILVER, chf_per_hour=Decimal(500))
TERMS = replace(
    BUILT_IN, support=None, quota=None, plans={"silver": Plan(quota=SILVER), "gold": Plan(quota=GOLD)}
)


def working(plan=None, *, marked=True):
    """A subscription for CHF 5,000 a year, with 30 minutes of work in November. It is now 10 January."""
    story = subscribed(TERMS, plan=plan, price="5000.00", term="year")
    story.record(*[MARKER] * marked, opened(story.now), logged(30, story.now))
    story.pass_time("2027-01-10 09:00")
    return story


def test_an_upgrade_brings_its_hours_on_its_day_and_earlier_work_uses_none_of_them():
    story = working()
    assert summarize(story.record(changed("2027-02-01", plan="silver"), logged(5, story.now, "E-2"))) == []
    assert summarize(story.pass_time("2027-02-01 00:00")) == ["2026 opens with 300, used 0"]
    assert summarize(story.record(logged(20, story.now, "E-3"))) == ["2026 used 20 of 300 by T-1"]


def test_a_better_plan_raises_the_quota_on_its_day_and_a_worse_one_does_not_lower_it():
    story = working("silver")
    assert summarize(story.record(changed("2027-02-01", plan="gold"), changed("2027-03-01", plan=None))) == []
    assert summarize(story.pass_time("2027-02-01 00:00")) == ["2026 quota 600, used 30"]
    assert summarize(story.pass_time("2027-12-01 00:00")) == []


def test_a_plan_does_not_get_the_price_from_before_its_day():
    story = working("silver")
    assert summarize(story.record(changed("2027-01-10", plan="gold", price="2000.00"))) == []


@pytest.mark.parametrize(
    ("plan", "after"), [("silver", "2026 quota 300, used 30"), (None, "2026 quota 0, used 0")]
)
def test_undoing_an_upgrade_takes_its_hours_back(plan, after):
    story = working(plan)
    story.record(changed("2027-01-10", plan="gold"))
    assert summarize(story.record(changed("2027-01-10", plan=plan))) == [after]


@pytest.mark.parametrize(
    ("marked_on", "lines"), [("2027-10-31", ["2026 opens with 600, used 0"]), ("2027-11-01", [])]
)
def test_the_marker_corrects_the_running_year_only(marked_on, lines):
    story = working(marked=False)
    assert summarize(story.record(changed("2027-01-10", plan="gold"))) == []
    story.pass_time(f"{marked_on} 09:00")
    assert summarize(story.record(MARKER)) == lines
