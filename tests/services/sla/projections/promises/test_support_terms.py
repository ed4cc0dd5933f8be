"""Deadlines and quota under other terms: around the clock, by plan, in another zone, or not at all."""

from __future__ import annotations

from datetime import date
from decimal import Decimal

import pytest
from msgspec import msgpack
from msgspec.structs import replace

from garant.events.codec import encode_state, state_decoder
from garant.events.terms import terms_event
from garant.terms import (
    BUILT_IN,
    BUILT_IN_QUOTA,
    Allowances,
    ElapsedAllowances,
    FirstResponseTerms,
    OutOfHours,
    Plan,
    QuotaTerms,
    Week,
)
from garant.time import parse_instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.ticket_store import TicketStore
from services.sla.projections.promises import quota
from shared import calendar
from tests.services.sla.kit.story import Story, changed, instant, started
from tests.services.sla.kit.support_story import (
    answered,
    classified,
    hours,
    logged,
    opened,
    severity,
    subscribed,
    summarize,
)

FRIDAY, SATURDAY, MONDAY = "2026-11-20", "2026-11-21", "2026-11-23"


def allowing(down="1h", serious="4h", moderate="1bd", limited="2bd", **more):
    row = Allowances(down, serious, moderate, limited)
    return hours(first_response=FirstResponseTerms(row, row), **more)


def publish(version="t", effective_on="2026-01-01", **sections):
    return terms_event(version, date.fromisoformat(effective_on), False, replace(BUILT_IN, **sections))


def under(plan=None, **sections):
    story = Story().at("2026-11-01 00:00")
    story.record(publish(**sections), replace(started(price="5000.00"), plan=plan))
    return story


def tell(story, when, *recorded):
    story.pass_time(when)
    return summarize(story.record(*recorded))


def test_an_allowance_in_minutes_runs_in_open_time():
    story, at = under(support=allowing(down="30m")), f"{FRIDAY} 16:40"
    assert tell(story, at, opened(at)) == [f"down due {MONDAY} 08:10, at risk {MONDAY} 08:02:30 (1)"]


def test_an_always_open_severity_is_due_and_late_in_elapsed_time_on_a_holiday_too():
    story = under(support=hours(always_open=("down",), holidays=(date(2026, 11, 20),)))
    at = f"{FRIDAY} 23:30"
    assert tell(story, at, opened(at), opened(at, "serious", "T-2")) == [
        f"down due {SATURDAY} 00:30, at risk {SATURDAY} 00:15 (1)",
        f"serious due {MONDAY} 12:00, at risk {MONDAY} 11:00 (1)",
    ]
    assert tell(story, f"{SATURDAY} 02:00", answered(f"{SATURDAY} 02:00")) == [
        f"late for {SATURDAY} 00:30 at {SATURDAY} 02:00 by 90 min"
    ]


def test_support_that_is_always_open_needs_no_opening_hours():
    every = Allowances.__struct_fields__
    story = under(support=allowing("1h", "2h", "12h", "24h", week=Week(), always_open=every))
    at = "2027-03-27 12:00"  # the next night is an hour shorter
    assert tell(story, at, opened(at, "limited")) == [
        "limited due 2027-03-28 13:00, at risk 2027-03-28 07:00 (1)"
    ]


@pytest.mark.parametrize(
    ("down", "first", "then", "due", "late_minutes"),
    [
        ("1h", "serious", "down", f"{FRIDAY} 17:30", 67 * 60 + 30),
        ("1h", "down", "serious", f"{MONDAY} 11:00", 120),
        ("72h", "serious", "down", f"{MONDAY} 11:00", 120),
        ("68h", "down", "serious", f"{MONDAY} 12:00", 60),
    ],
)
def test_each_candidate_for_the_deadline_runs_on_its_own_clock(down, first, then, due, late_minutes):
    story = under(support=allowing(down, always_open=("down",)))
    tell(story, f"{FRIDAY} 16:00", opened(f"{FRIDAY} 16:00", first))
    assert tell(story, f"{FRIDAY} 16:30", severity(then, f"{FRIDAY} 16:30"))[0].startswith(
        f"{then} due {due}"
    )
    assert tell(story, f"{MONDAY} 13:00", answered(f"{MONDAY} 13:00")) == [
        f"late for {due} at {MONDAY} 13:00 by {late_minutes} min"
    ]


def test_a_severity_raised_after_the_deadline_leaves_its_clock():
    story = under(support=hours(always_open=("down",)))
    tell(story, f"{FRIDAY} 12:00", opened(f"{FRIDAY} 12:00", "serious"))
    tell(story, f"{FRIDAY} 18:00", severity("down", f"{FRIDAY} 18:00"))
    assert tell(story, f"{SATURDAY} 09:00", answered(f"{SATURDAY} 09:00"))[0].endswith("by 60 min")


def test_opening_hours_and_holidays_are_in_the_zone_of_support():
    story = under(support=hours(zone="Asia/Tokyo", holidays=(date(2026, 11, 23),)))
    at = f"{FRIDAY} 10:00"  # 18:00 in Tokyo
    assert tell(story, at, opened(at)) == ["down due 2026-11-24 01:00, at risk 2026-11-24 00:45 (1)"]


def test_a_ticket_keeps_the_plan_that_was_known_for_the_day_it_was_received():
    story = under("gold", plans={"gold": Plan(support=allowing("10m", "20m"))})
    at = f"{FRIDAY} 10:00"
    assert tell(story, at, opened(at))[0].startswith(f"down due {FRIDAY} 10:10")
    assert summarize(story.record(changed(FRIDAY, plan="unknown"))) == []
    assert summarize(story.record(severity("serious", at)))[0].startswith(f"serious due {FRIDAY} 10:20")
    assert summarize(story.record(opened(at, ticket="T-2")))[0].startswith(f"down due {FRIDAY} 11:00")
    the_day_before = summarize(story.record(opened("2026-11-19 18:00", ticket="T-3")))
    assert the_day_before[0].startswith(f"down due {FRIDAY} 08:10")


def test_without_support_a_ticket_has_no_deadline_and_its_work_counts():
    story, at = under("free", plans={"free": Plan(support=None)}), f"{FRIDAY} 10:00"
    assert (
        tell(story, at, opened(at, "limited"), changed("2026-11-01", plan=None), severity("down", at)) == []
    )
    assert not story.projection.history.tickets["T-1"].waiting
    assert summarize(story.pass_time("2026-11-30 10:00")) == []
    assert summarize(story.record(answered(at), logged(30, at))) == ["2026 used 30 of 300 by T-1"]


def test_a_ticket_keeps_its_zone_when_the_first_terms_choose_another():
    story, at = subscribed(), f"{FRIDAY} 10:00"
    tell(story, at, opened(at), publish(effective_on="2027-01-01", zone="Asia/Tokyo"))
    restored = Story(state_decoder(History).decode(encode_state(story.projection.history))).at(at)
    restored.entries = list(story.entries)
    for each in (story, restored):
        assert summarize(each.record(opened(at, ticket="T-2"), severity("serious", at))) == [
            f"down due {MONDAY} 01:00, at risk {MONDAY} 00:45 (1)",
            f"serious due {FRIDAY} 14:00, at risk {FRIDAY} 13:00 (2)",
        ]


def test_a_ticket_from_a_snapshot_without_plan_and_zone_has_the_base_in_zurich():
    saved = ["A-1", "S-1", True, "bug", "down", 5, "cloud", 0, 9, 8, 1, [], False, False, None, {}, 8]
    ticket = TicketStore((["T-1"], [msgpack.encode(saved)]))["T-1"]
    assert (ticket.plan, ticket.zone, ticket.around_the_clock) == (None, "Europe/Zurich", False)
    assert ticket.waiting


def test_without_a_quota_no_year_opens_and_work_causes_nothing():
    story, at = under(quota=None, support=None), f"{FRIDAY} 10:00"
    tell(story, at, opened(at), logged(600, at), classified("bug"), classified("account"))
    story.pass_time("2027-11-02 00:00")
    assert summarize(story.emitted) == []
    assert story.projection.history.subscriptions["S-1"].quota_due is None


def test_a_year_has_the_plan_of_its_first_day():
    story = under(quota=None, plans={"gold": Plan(quota=BUILT_IN_QUOTA)})
    story.record(changed("2026-11-02", plan="gold"), changed("2027-11-02", plan=None))
    story.record(changed("2029-11-01", plan="gold"))
    story.pass_time("2029-11-01 00:00")
    assert summarize(story.emitted) == ["2027 opens with 300, used 0", "2029 opens with 300, used 0"]


def test_a_year_opens_with_the_terms_that_bring_a_quota():
    story = under(quota=None)
    story.record(publish("u", "2027-12-01"))
    assert summarize(story.pass_time("2028-11-01 00:00")) == ["2028 opens with 300, used 0"]


def test_a_backdated_plan_opens_an_earlier_year_with_its_work():
    story, at = under(quota=None, plans={"gold": Plan(quota=BUILT_IN_QUOTA)}), f"{FRIDAY} 10:00"
    tell(story, at, opened(at), answered(at), logged(240, at), changed("2027-11-01", plan="gold"))
    assert tell(story, "2027-12-01 00:00", changed("2026-11-01", plan="gold")) == [
        "2026 opens with 300, used 240",
        "2026 warned 75 %",
    ]


def test_an_open_year_that_loses_its_quota_is_restated_with_zeros_until_it_gets_it_back():
    story, at = under(plans={"free": Plan(quota=None)}), f"{FRIDAY} 10:00"
    tell(story, at, opened(at), answered(at), logged(280, at))
    assert summarize(story.record(changed("2026-11-01", plan="free"))) == [
        "2026 quota 0, used 280",
        "2026 used 0 of 0 by T-1",
        "2026 restored 75 %",
        "2026 restored 90 %",
    ]
    assert summarize(story.record(logged(5, at, "E-2"), classified("bug"), classified("account"))) == []
    assert summarize(story.record(changed("2026-11-01", plan=None))) == [
        "2026 quota 300, used 0",
        "2026 used 285 of 300 by T-1",
        "2026 warned 75 %",
        "2026 warned 90 %",
    ]


def test_a_backdated_plan_with_other_thresholds_warns_at_once():
    story, at = under(plans={"early": Plan(quota=QuotaTerms(Decimal(1000), (50,)))}), f"{FRIDAY} 10:00"
    tell(story, at, opened(at), logged(150, at))
    assert summarize(story.record(changed("2026-11-01", plan="early"))) == ["2026 warned 50 %"]


def test_work_is_counted_again_by_its_date_in_the_zone_of_the_first_terms():
    story, at = subscribed(), "2027-10-31 20:00"  # 1 November in Tokyo
    tell(story, at, opened(at), answered(at), logged(60, at))
    assert tell(story, "2027-11-05 10:00", publish(effective_on="2028-01-01", zone="Asia/Tokyo")) == [
        "2026 used 0 of 300 by T-1",
        "2027 used 60 of 300 by T-1",
    ]


def test_a_year_opens_once_where_clocks_go_back_over_its_first_midnight():
    zone = "America/St_Johns"  # 00:01 on 7 November 2010 became 23:01 on the 6th
    story = Story().at(parse_instant("2010-11-07T03:00:00.000Z"))
    assert calendar.local_date(story.now, zone) == date(2010, 11, 6)
    story.record(publish(effective_on="2010-01-01", zone=zone))
    assert summarize(story.record(started(starts_on="2010-11-07"))) == ["2010 opens with 60, used 0"]


def test_the_next_year_is_found_under_the_built_in_terms_if_none_are_given():
    subscription = subscribed().projection.history.subscriptions["S-1"]
    assert quota.next_due(subscription, BUILT_IN.zone) == instant("2027-11-01 00:00")


def with_night_shift(**more):
    row = ElapsedAllowances("2h", "12h", None, None)
    return under(support=allowing(out_of_hours=OutOfHours(row, row), **more))


@pytest.mark.parametrize(
    ("at", "level", "due"),
    [
        (f"{FRIDAY} 16:59", "down", f"{MONDAY} 08:59"),
        (f"{FRIDAY} 17:00", "down", f"{FRIDAY} 19:00"),
        (f"{MONDAY} 07:59", "down", f"{MONDAY} 09:59"),
        (f"{MONDAY} 08:00", "down", f"{MONDAY} 09:00"),
        ("2026-11-19 10:00", "serious", "2026-11-19 22:00"),  # a holiday
        (f"{SATURDAY} 10:00", "moderate", f"{MONDAY} 17:00"),
    ],
)
def test_a_ticket_from_outside_support_hours_has_its_own_time_unless_that_is_null(at, level, due):
    story = with_night_shift(holidays=(date(2026, 11, 19),))
    assert tell(story, at, opened(at, level))[0].startswith(f"{level} due {due},")


def test_a_raise_outside_support_hours_is_due_and_late_around_the_clock():
    story = with_night_shift()
    tell(story, f"{FRIDAY} 16:00", opened(f"{FRIDAY} 16:00", "moderate"))
    assert tell(story, f"{SATURDAY} 10:00", severity("down", f"{SATURDAY} 10:00")) == [
        f"down due {SATURDAY} 12:00, at risk {SATURDAY} 11:30 (2)"
    ]
    assert tell(story, f"{SATURDAY} 13:00", answered(f"{SATURDAY} 13:00")) == [
        f"late for {SATURDAY} 12:00 at {SATURDAY} 13:00 by 60 min"
    ]


def test_the_times_outside_support_hours_do_not_apply_to_a_resolution():
    story = with_night_shift(resolution=allowing().first_response)
    story.pass_time(f"{SATURDAY} 10:00")
    due = [one.due_at for one in story.record(opened(f"{SATURDAY} 10:00"))]
    assert due == [instant(f"{SATURDAY} 12:00"), instant(f"{MONDAY} 09:00")]
