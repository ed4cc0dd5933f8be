"""How changes of a target's state are confirmed, and when it is unmeasured."""

from __future__ import annotations

import pytest

from garant.events import TargetStateChanged
from garant.time import MINUTE, Instant, parse_instant
from tests.services.sla.kit.probe_story import T0, WORDS, UptimeStory, declared, evidence, result, timeline


def test_nothing_is_emitted_before_the_first_confirmed_state() -> None:
    story = UptimeStory(declared())
    assert story.slots("u?d") == []
    assert story.emitted == []


def test_the_first_state_is_dated_at_the_first_slot_of_its_run() -> None:
    story = UptimeStory(declared())
    assert story.slots("u") == []
    assert story.slots("u", start=1) == [(0, "up")]
    assert story.emitted == [
        TargetStateChanged("app", Instant(T0), "up", Instant(T0 + MINUTE), ()),
    ]


def test_an_outage_is_dated_at_the_first_failing_slot_and_ends_at_the_first_good_one() -> None:
    story = UptimeStory(declared(confirm_down=3, confirm_up=2))
    story.slots("uu")
    assert story.slots("dd", start=2) == []
    assert story.slots("d", start=4) == [(2, "down")]
    assert story.last_change.confirmed_at == T0 + 4 * MINUTE
    assert story.slots("u", start=5) == []
    assert story.slots("u", start=6) == [(5, "up")]


@pytest.mark.parametrize(
    ("slots", "state"), [("u", "unmeasured"), ("uud", "up"), ("uudd", "down"), ("uu?", "unmeasured")]
)
def test_a_target_is_unmeasured_unless_its_confirmed_state_is_being_measured(slots, state) -> None:
    story = UptimeStory(declared())
    story.slots(slots)
    assert story.states["app"].status.state == state


def test_flapping_is_confirmed_neither_way() -> None:
    story = UptimeStory(declared())
    story.slots("uu")
    assert story.slots("dududududu", start=2) == []


def test_one_unmeasured_slot_makes_the_target_unmeasured_until_the_next_measured_one() -> None:
    story = UptimeStory(declared())
    story.slots("uu")
    assert story.slots("?", start=2) == [(2, "unmeasured")]
    assert story.slots("?", start=3) == []
    assert story.slots("u", start=4) == [(4, "up")]
    assert story.last_change.because == ()


def test_unmeasured_slots_name_the_voters_that_had_no_network() -> None:
    story = UptimeStory(declared(["icmp", "tcp:443"], ["zrh"], confirm_up=1))
    for minute in (0, 1):
        story.record(result(T0 + minute * MINUTE, "up", check="icmp"), T0 + minute * MINUTE)
        story.record(
            result(T0 + minute * MINUTE, WORDS["u?"[minute]], check="tcp:443", error="no route"),
            T0 + minute * MINUTE,
        )
    assert story.last_change.state == "unmeasured"
    assert story.last_change.because == evidence(("tcp:443", "zrh", "no route"))


def test_after_unmeasured_time_the_other_state_can_be_confirmed_from_the_first_measured_slot() -> None:
    story = UptimeStory(declared())
    story.slots("uu??")
    assert story.slots("dd", start=4) == [(4, "up"), (4, "down")]
    assert timeline(story.emitted) == [(0, "up"), (2, "unmeasured"), (4, "down")]


def test_the_state_returns_to_down_with_the_votes_for_it() -> None:
    story = UptimeStory(declared())
    story.slots("dd?")
    story.record(result(T0 + 3 * MINUTE, "down", error="refused"), T0 + 3 * MINUTE)
    assert story.changes() == [(0, "down"), (2, "unmeasured"), (3, "down")]
    assert story.last_change.because == evidence(("icmp", "zrh", "refused"))


def test_unmeasured_slots_neither_count_nor_break_a_run() -> None:
    story = UptimeStory(declared())
    story.slots("uu")
    assert story.slots("d?", start=2) == [(3, "unmeasured")]
    assert story.slots("d", start=4) == [(2, "down"), (4, "down")]
    assert timeline(story.emitted) == [(0, "up"), (2, "down"), (3, "unmeasured"), (4, "down")]


def test_every_state_restored_inside_a_run_is_overruled_when_it_is_confirmed() -> None:
    story = UptimeStory(declared(confirm_down=4))
    story.slots("uud?d??dd")
    assert story.changes() == [
        (0, "up"),
        (3, "unmeasured"),
        (4, "up"),
        (5, "unmeasured"),
        (7, "up"),
        (2, "down"),
        (4, "down"),
        (7, "down"),
    ]
    assert timeline(story.emitted) == [
        (0, "up"),
        (2, "down"),
        (3, "unmeasured"),
        (4, "down"),
        (5, "unmeasured"),
        (7, "down"),
    ]


def test_a_run_that_was_broken_overrules_nothing() -> None:
    story = UptimeStory(declared(confirm_down=3))
    story.slots("uud?dudd")
    assert timeline(story.emitted) == [(0, "up"), (3, "unmeasured"), (4, "up")]


def test_unmeasured_time_inside_the_first_run_is_emitted_on_confirmation() -> None:
    story = UptimeStory(declared(confirm_up=3))
    story.record(result(T0, "up"), T0)
    story.record(result(T0 + MINUTE, "unknown", error="no network"), T0 + MINUTE)
    assert story.slots("u", start=2) == []
    assert story.slots("u", start=6) == [
        (0, "up"),
        (1, "unmeasured"),
        (2, "up"),
        (3, "unmeasured"),
        (6, "up"),
    ]
    by_minute = {
        (event.at - T0) // MINUTE: event for event in story.emitted if isinstance(event, TargetStateChanged)
    }
    assert by_minute[1].because == evidence(("icmp", "zrh", "no network"))
    assert by_minute[3].because == ()
    assert by_minute[1].confirmed_at == T0 + 6 * MINUTE


@pytest.mark.parametrize(("minute", "emitted"), [(3, []), (4, [(2, "unmeasured"), (4, "up")])])
def test_absent_slots_are_unmeasured_when_more_than_two_intervals_lie_between(
    minute: int, emitted: list[tuple[int, str]]
) -> None:
    story = UptimeStory(declared())
    story.slots("uu")
    assert story.slots("u", start=minute) == emitted


@pytest.mark.parametrize(
    ("slots", "since"),
    [
        ([(2, "?"), (9, "u")], 2),  # unmeasured, then absent
        ([(9, "?"), (10, "u")], 2),  # absent, then unmeasured
        ([(3, "?"), (4, "u")], 3),  # one absent slot is not unmeasured by itself
        ([(2, "?"), (9, "?"), (20, "?"), (30, "u")], 2),
    ],
)
def test_unmeasured_and_absent_slots_make_one_stretch(slots: list[tuple[int, str]], since: int) -> None:
    story = UptimeStory(declared())
    story.slots("uu")
    for minute, letter in slots:
        story.slots(letter, start=minute)
    assert story.changes()[1:] == [(since, "unmeasured"), (slots[-1][0], "up")]


@pytest.mark.parametrize(
    ("pause", "down"),
    [(6 * 60, True), (6 * 60 + 1, False)],
)
@pytest.mark.parametrize("filled", [True, False])
def test_a_run_starts_anew_after_more_than_six_hours_unmeasured_or_absent(
    pause: int, down: bool, filled: bool
) -> None:
    story = UptimeStory(declared())
    story.slots("uud")
    if filled:
        story.slots("?" * pause, start=3)
    after = 3 + pause
    assert ((2, "down") in story.slots("d", start=after)) is down
    story.slots("d", start=after + 1)
    assert timeline(story.emitted)[-1] == (after, "down")
    assert ((2, "down") in timeline(story.emitted)) is down


@pytest.mark.parametrize(("minute", "down"), [(3 + 6 * 60, True), (3 + 6 * 60 + 1, False)])
def test_the_six_hours_run_from_a_single_absent_slot_too(minute: int, down: bool) -> None:
    """One absent slot (3) is not unmeasured, but it is the first of the stretch that a run has to bridge."""
    story = UptimeStory(declared())
    story.slots("uud")
    assert story.slots("?", start=4) == [(4, "unmeasured")]
    assert ((2, "down") in story.slots("d", start=minute)) is down


def test_because_names_the_distinct_down_votes_of_the_run_in_order() -> None:
    story = UptimeStory(declared(["icmp", "tcp:443"], ["zrh", "gva"], confirm_down=2))
    votes = [
        (0, "tcp:443", "zrh", "d", "timeout"),
        (0, "tcp:443", "gva", "d", "refused"),
        (0, "icmp", "zrh", "u", None),
        (0, "icmp", "gva", "?", "no network"),
        (1, "tcp:443", "zrh", "d", "refused"),
        (1, "tcp:443", "gva", "d", "refused"),
        (1, "icmp", "zrh", "d", None),
        (1, "icmp", "gva", "u", None),
    ]
    for minute, check, location, outcome, error in votes:
        story.record(
            result(T0 + minute * MINUTE, WORDS[outcome], location, check, error),
            T0 + minute * MINUTE,
        )
    assert story.last_change.because == evidence(
        ("icmp", "zrh", None),
        ("tcp:443", "gva", "refused"),
        ("tcp:443", "zrh", "refused"),
        ("tcp:443", "zrh", "timeout"),
    )


def test_a_vote_without_an_error_is_named_before_the_same_vote_with_an_empty_one() -> None:
    story = UptimeStory(declared())
    story.record(result(T0, "down", error=""), T0)
    story.record(result(T0 + MINUTE, "down", error=None), T0 + MINUTE)
    assert story.last_change.because == evidence(("icmp", "zrh", None), ("icmp", "zrh", ""))


def test_because_is_bounded_whatever_the_errors_are() -> None:
    story = UptimeStory(declared(locations=[f"l{number:02d}" for number in range(60)], confirm_down=3))
    for minute in range(3):
        for number in range(60):
            event = result(T0 + minute * MINUTE, "down", f"l{number:02d}", error=f"error {minute}")
            story.record(event, T0 + minute * MINUTE)
    reasons = story.last_change.because
    assert len(reasons) == 50
    assert reasons[:4] == evidence(
        ("icmp", "l00", "error 0"),
        ("icmp", "l00", "error 1"),
        ("icmp", "l00", "error 2"),
        ("icmp", "l01", "error 0"),
    )


def test_each_full_hour_that_slots_reach_or_pass_is_emitted_once() -> None:
    story = UptimeStory(declared())
    story.slots("u" * 59)  # 10:01 to 10:59
    assert story.hours() == []
    story.slots("u", start=59)  # 11:00
    assert story.hours() == [parse_instant("2026-11-02T11:00:00.000Z")]
    story.slots("u" * 59, start=60)
    assert len(story.hours()) == 1
    story.slots("u", start=120)  # 12:01, 12:00 itself is absent
    assert story.hours()[1:] == [parse_instant("2026-11-02T12:00:00.000Z")]


@pytest.mark.parametrize(("minute", "hours"), [(-1, 1), (0, 0)])
def test_the_first_slot_emits_an_hour_only_when_it_lies_on_it(minute: int, hours: int) -> None:
    story = UptimeStory(declared())
    story.slots("u", start=minute)
    assert len(story.hours()) == hours
