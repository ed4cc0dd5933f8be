"""Exclusions: downtime that stays measured, but does not count. November has 720 hours."""

import pytest
from msgspec.structs import replace

from garant import events
from garant.terms import Exact, Maintenance, MaintenanceLimit
from garant.time import HOUR, MINUTE
from tests.services.sla.kit.story import (
    announced,
    changed,
    close_month,
    granted,
    instant,
    months,
    november,
    reasons,
    started,
    terms_with,
)

OUTAGE = "2026-11-10 00:00", "2026-11-10 10:00"
AT = instant("2026-12-01 00:00")
WITHDRAWN = events.ExclusionWithdrawn("X-1", "app", "staff-7", AT)


def excluded(start, end, subscriptions=None):
    return events.DowntimeExcluded(
        "X-1", "app", instant(start), instant(end), "Flood", "staff-7", AT, subscriptions
    )


def terms_of(**uptime):
    terms = terms_with()
    return replace(terms, outage=None, uptime=replace(terms.uptime, **uptime))


def story_under(*outages, **uptime):
    story = november(*outages)
    story.record(events.TermsPublishedV3("t", started().starts_on, False, terms_of(**uptime)))
    return story


def hours(emitted):
    return {one.subscription: (one.down_ms / HOUR, one.excluded_ms / HOUR) for one in months(emitted)}


@pytest.mark.parametrize(
    ("maintenance", "percent"),
    [
        (Maintenance(False, 48), "99.444"),  # 716 of 720 hours
        (Maintenance(True, 48, counts_as_up=True), "99.444"),
        (Maintenance(True, 48), "99.439"),  # 710 of 714 hours
    ],
)
def test_only_downtime_is_excluded_and_it_counts_as_up_unless_maintenance_is_subtracted(maintenance, percent):
    story = story_under(OUTAGE, maintenance=maintenance)
    story.record(excluded("2026-11-05 00:00", "2026-11-10 06:00"))
    emitted = close_month(story)
    assert (hours(emitted), months(emitted)[0].uptime_percent) == ({"S-1": (4, 6)}, percent)


def test_an_exclusion_for_one_subscription_leaves_its_twin_alone_and_can_be_withdrawn():
    story = november(OUTAGE)
    story.record(started(subscription="S-2"))
    close_month(story)
    emitted = story.record(excluded(*OUTAGE, ("S-2",)))
    assert (hours(emitted), [one.total for one in granted(emitted)]) == ({"S-2": (0, 10)}, [0])
    emitted = story.record(WITHDRAWN)
    assert (hours(emitted), [one.total for one in granted(emitted)]) == ({"S-2": (10, 0)}, [329])
    assert story.record(WITHDRAWN) == []


def test_an_exclusion_with_the_same_id_replaces_the_first():
    story = november(OUTAGE)
    story.record(excluded(*OUTAGE))
    close_month(story)
    assert hours(story.record(excluded("2026-12-01 01:00", "2026-12-01 02:00"))) == {"S-1": (10, 0)}


def test_a_long_outage_goes_on_through_an_exclusion():
    story = november(("2026-11-10 00:00", "2026-11-12 02:00"))
    (credit,) = story.record(excluded("2026-11-10 20:00", "2026-11-11 06:00"))
    assert (credit.revision, credit.calculation["down_ms"], credit.total) == (2, 40 * HOUR, 658)


def test_the_outage_of_another_target_still_counts():
    story = november(OUTAGE)
    story.record(changed("2026-11-01", targets=("app", "db")), excluded(*OUTAGE))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", (OUTAGE[0], "2026-11-10 03:00"), target="db")
    assert hours(close_month(story)) == {"S-1": (3, 7)}


def test_an_exclusion_uses_up_no_limit_of_maintenance():
    story = story_under(OUTAGE, maintenance=Maintenance(True, 48, limit=MaintenanceLimit(2, "month")))
    story.record(announced(*OUTAGE), excluded(OUTAGE[0], "2026-11-10 05:00"))
    assert hours(close_month(story)) == {"S-1": (3, 7)}


def test_failed_requests_do_not_count_within_the_interval():
    story = story_under(measure="requests", credit=Exact())
    story.record(events.RequestsCounted("app", *map(instant, OUTAGE), 1_000, 100))
    story.record(changed("2026-11-01", targets=("app", "db")))
    story.record(excluded("2026-11-10 06:00", "2026-11-11 00:00"))
    (month,) = months(close_month(story))
    assert (month.down_ms, month.excluded_ms) == (36 * MINUTE, 24 * MINUTE)


@pytest.mark.parametrize(
    ("event", "reason"),
    [
        (excluded(*OUTAGE[::-1]), "cannot end before it starts"),
        (excluded(*OUTAGE, ()), "subscriptions"),
        (WITHDRAWN, "target app has no exclusion X-1"),
    ],
)
def test_an_invalid_event_is_rejected_and_changes_nothing(event, reason):
    story = november(OUTAGE)
    assert reason in reasons(story.record(event))[0]
    assert hours(close_month(story)) == {"S-1": (10, 0)}
