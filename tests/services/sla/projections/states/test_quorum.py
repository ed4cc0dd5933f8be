"""Quorum, and how long a slot waits for a vote: dead, spooled, repeated, out of order, redeclared."""

from __future__ import annotations

import pytest

from garant.events.probe import PRESUMED_UP, STILL_UP
from garant.time import HOUR, MINUTE, SECOND
from services.sla.projections.states.target_state import MAX_UNDECIDED
from tests.services.sla.kit.probe_story import T0, WORDS, UptimeStory, declared, result, timeline

TWO = ("zrh", "gva")
THREE = ("zrh", "gva", "fra")
FOUR = ("zrh", "gva", "fra", "lon")


@pytest.mark.parametrize(
    ("votes", "state"),
    [
        ("uuu", "up"),
        ("duu", "up"),
        ("ddu", "down"),
        ("ddd", "down"),
        ("d??", "down"),
        ("u??", "up"),
        ("???", "unmeasured"),
    ],
)
def test_the_majority_of_locations_decides(votes: str, state: str) -> None:
    story = UptimeStory(declared(locations=THREE, confirm_down=1, confirm_up=1))
    story.vote(0, "uuu")
    story.vote(1, "ddd")
    story.vote(2, votes)
    assert timeline(story.emitted)[-1][1] == state


def test_a_presumed_up_counts_only_for_a_check_without_any_other_vote() -> None:
    story = UptimeStory(declared(("icmp", "tcp:443"), TWO, confirm_down=1, confirm_up=1))
    slots = [("u", STILL_UP), ("d", STILL_UP), ("?", STILL_UP), ("?", PRESUMED_UP)]
    slots += [("?", STILL_UP), ("?", "monitor: reports no outage")]
    for minute, (letter, error) in enumerate(slots):
        slot = T0 + minute * MINUTE
        for check, text in (("icmp", PRESUMED_UP), ("tcp:443", error)):
            story.vote(minute, letter, check=check)
            story.record(result(slot, "unknown", "gva", check, text), slot + SECOND)
    assert story.changes() == [(0, "up"), (1, "down"), (2, "unmeasured"), (3, "up"), (5, "unmeasured")]


def test_a_tie_is_up_at_first() -> None:
    story = UptimeStory(declared(locations=TWO, confirm_up=1))
    assert story.vote(0, "du") == [(0, "up")]


def test_a_tie_neither_opens_nor_ends_an_outage() -> None:
    story = UptimeStory(declared(locations=FOUR, confirm_down=1, confirm_up=1))
    assert story.vote(0, "uuuu") == [(0, "up")]
    assert story.vote(1, "dduu") == []
    assert story.vote(2, "dddu") == [(2, "down")]
    assert story.vote(3, "dduu") == []
    assert story.vote(4, "du??") == []
    assert story.vote(5, "duuu") == [(5, "up")]
    assert story.vote(6, "uudd") == []


def test_any_required_check_down_makes_the_target_down_even_beside_an_unmeasured_one() -> None:
    checks = ("icmp", "tcp:443", "tcp:5432")
    story = UptimeStory(declared(checks, THREE, confirm_down=1, confirm_up=1))
    for minute, rows in enumerate((("uuu", "uuu", "uuu"), ("uuu", "udd", "???"), ("uuu", "???", "uud"))):
        for check, row in zip(checks, rows, strict=True):
            story.vote(minute, row, check=check)
    assert story.changes() == [(0, "up"), (1, "down"), (2, "unmeasured")]


def test_a_slot_that_is_up_everywhere_decides_the_next_tie() -> None:
    story = UptimeStory(declared(locations=TWO, confirm_down=1, confirm_up=1))
    story.vote(0, "dd")
    assert story.vote(1, "uu") == [(1, "up")]
    assert story.vote(2, "du") == []


def test_results_that_are_nobodys_vote_change_nothing() -> None:
    story = UptimeStory(declared(("icmp",), TWO, optional=("tcp:22",)))
    story.vote(0, "uu")
    before = story.states["app"]
    for event in (
        result(T0 + MINUTE, "down", check="tcp:22"),
        result(T0 + MINUTE, "down", check="tcp:1"),
        result(T0 + MINUTE, "down", location="lon"),
        result(T0 + 2 * HOUR, "down"),
        result(T0 + MINUTE, "down", target="other"),
    ):
        assert story.record(event, T0 + HOUR) == []
    assert story.states == {"app": before}


def test_a_target_that_requires_no_check_requires_them_all() -> None:
    story = UptimeStory(declared((), ("zrh",), optional=("icmp", "tcp:443"), confirm_down=1))
    story.vote(0, "u", check="icmp")
    assert story.vote(0, "d", check="tcp:443") == [(0, "down")]


def test_a_target_without_checks_or_locations_has_no_state() -> None:
    for nothing in (declared((), ("zrh",)), declared(("icmp",), ())):
        story = UptimeStory(nothing)
        story.slots("dddd")
        assert story.emitted == []


def test_a_check_or_location_listed_twice_has_one_vote() -> None:
    story = UptimeStory(declared(("icmp", "icmp"), ("zrh", "gva", "zrh"), confirm_down=1))
    assert story.vote(0, "du") == []
    assert story.vote(1, "dd") == [(1, "down")]


def test_a_voter_that_has_reported_a_later_slot_is_waited_for_no_longer() -> None:
    story = UptimeStory(declared(locations=TWO, confirm_up=1))
    story.vote(0, "u.")
    assert story.vote(1, ".u") == [(0, "up")]


def test_slots_are_decided_in_the_order_of_slots() -> None:
    story = UptimeStory(declared(locations=TWO, confirm_down=1, confirm_up=1))
    for minute, letter in enumerate("udu"):
        assert story.vote(minute, letter + ".", at=2) == []
    assert story.vote(0, ".u", at=2) == [(0, "up")]
    assert story.vote(1, ".d", at=2) == [(1, "down")]
    assert story.vote(2, ".u", at=2) == [(2, "up")]


def test_the_first_report_of_a_voter_counts() -> None:
    story = UptimeStory(declared(locations=TWO, confirm_down=1, confirm_up=1))
    story.vote(0, "u.")
    story.vote(0, "d.")
    assert story.vote(0, ".u") == [(0, "up")]


def test_a_report_out_of_order_counts_while_its_slot_is_undecided() -> None:
    story = UptimeStory(declared(locations=THREE, confirm_down=1, confirm_up=1))
    story.vote(0, "uuu")
    story.vote(2, "u..")
    story.vote(1, "d..", at=2)
    story.vote(1, "d..", at=2)
    story.vote(1, ".d.", at=2)
    assert story.vote(1, "..u", at=2) == [(1, "down")]


def test_a_report_of_a_decided_slot_is_too_late() -> None:
    story = UptimeStory(declared(locations=("zrh",), confirm_down=1, confirm_up=1))
    story.slots("uuu")
    assert story.vote(1, "d", at=3) == []
    assert story.states["app"].undecided is None
    assert story.slots("u", start=3) == []


def test_a_slot_more_than_ten_minutes_ahead_of_its_record_is_not_believed() -> None:
    for ahead, state in ((10 * MINUTE, "up"), (10 * MINUTE + 1, None)):
        story = UptimeStory(declared(confirm_up=1))
        story.record(result(T0 + ahead, "up"), T0)
        assert story.states["app"].status.confirmed == state


def test_a_location_dead_for_weeks_is_waited_for_once() -> None:
    story = UptimeStory(declared(locations=THREE, confirm_down=1, confirm_up=1))
    for minute in range(3):
        story.vote(minute, "uuu")
    # fra was last heard at minute 2: its patience of three intervals ends after minute 5.
    assert story.vote(3, "dd.") == []
    assert story.vote(4, "uu.") == []
    assert story.vote(5, "dd.") == []
    assert story.vote(6, "u..") == [(3, "down"), (4, "up"), (5, "down")]
    assert story.vote(6, ".u.") == [(6, "up")]
    for minute in range(7, 300):
        assert story.vote(minute, "u..") == []
        assert story.vote(minute, ".d.") == []
        assert story.states["app"].status.last_decided_slot == T0 + minute * MINUTE


def test_the_patience_is_at_least_a_minute() -> None:
    story = UptimeStory(declared(locations=TWO, interval_s=5, confirm_up=1))
    for second in range(0, 61, 5):
        story.record(result(T0 + second * SECOND, "up"), T0 + second * SECOND)
    assert story.changes() == []
    story.record(result(T0 + 65 * SECOND, "up"), T0 + 65 * SECOND)
    assert story.changes() == [(0, "up")]


@pytest.mark.parametrize("order", [(0, 1, 2), (2, 0, 1), (1, 2, 0)])
def test_after_hours_without_a_broker_every_spool_counts(order: tuple[int, int, int]) -> None:
    """Whole spools, one after another: each slot is judged with all three votes."""
    story = UptimeStory(declared(locations=THREE))
    for minute in range(3):
        story.vote(minute, "uuu")
    spool = {minute: "udd" if 100 <= minute < 160 else "duu" for minute in range(3, 300)}
    for place, location in enumerate(order):
        for minute, votes in spool.items():
            row = "".join(vote if number == location else "." for number, vote in enumerate(votes))
            story.vote(minute, row, at=300 + place)
    assert timeline(story.emitted) == [(0, "up"), (100, "down"), (160, "up")]
    assert story.states["app"].undecided is None


def test_the_longer_everybody_was_silent_the_longer_nobody_is_given_up() -> None:
    """After four hours' silence zrh delivers at once and goes on; fra takes fourteen minutes to come back."""
    story = UptimeStory(declared(locations=THREE))
    for minute in range(3):
        story.vote(minute, "uuu")
    for minute in range(3, 240):
        story.vote(minute, "uu.", at=240)
    for minute in range(240, 254):
        story.vote(minute, "uu.")
    assert story.changes() == [(0, "up")]
    assert story.states["app"].status.last_decided_slot == T0 + 2 * MINUTE
    story.vote(254, "uu.")
    for minute in range(3, 255):
        story.vote(minute, "..d", at=254)
    assert story.states["app"].status.last_decided_slot == T0 + 254 * MINUTE
    assert story.changes() == [(0, "up")]


def test_a_location_that_catches_up_does_not_hold_up_todays_slots() -> None:
    """fra comes back with ten hours of old slots, one a minute: today's slots wait a quarter of an hour."""
    story = UptimeStory(declared(locations=THREE, confirm_down=1, confirm_up=1))
    for minute in range(3):
        story.vote(minute, "uuu")
    for minute in range(3, 600):
        story.vote(minute, "uu.")
    assert story.states["app"].status.last_decided_slot == T0 + 599 * MINUTE
    for behind in range(60):
        story.vote(3 + behind, "..d", at=600 + behind)
        story.vote(600 + behind, "uu.")
        lag = T0 + (600 + behind) * MINUTE - story.states["app"].status.last_decided_slot
        assert min(behind, 15) * MINUTE <= lag <= 16 * MINUTE
    assert story.changes() == [(0, "up")]


def test_a_long_interval_gives_a_slot_three_of_them_before_it_is_too_old() -> None:
    """Every half hour: gva is heard at minute 10 and then slow, fra is gone, zrh moves the time."""
    story = UptimeStory(declared(locations=THREE, interval_s=1800, confirm_down=1, confirm_up=1))
    story.vote(0, "u.u")
    story.vote(0, ".u.", at=10)
    story.vote(30, "d..")
    story.vote(60, "u..")
    story.vote(90, "u..", at=91)  # fra, last heard at minute 0, is given up here; gva is not
    assert story.states["app"].status.last_decided_slot == T0
    assert story.vote(30, ".u.", at=92) == []
    assert story.states["app"].status.last_decided_slot == T0 + 30 * MINUTE


def test_a_voter_that_returns_while_a_slot_waits_is_waited_for() -> None:
    story = UptimeStory(declared(locations=THREE, confirm_down=1, confirm_up=1))
    for minute in range(3):
        story.vote(minute, "uuu")
    for minute in range(3, 10):
        story.vote(minute, "uu.")
    story.vote(10, "d..")
    story.vote(9, "..u", at=10)
    assert story.vote(10, ".d.") == []
    assert story.vote(10, "..d") == [(10, "down")]


@pytest.mark.parametrize(("pace", "all_count"), [(25, True), (15, False)])
def test_a_slow_spool_counts_within_a_quarter_of_an_hour(pace: int, all_count: bool) -> None:
    """gva delivers five hours of slots in 12 or in 20 minutes; zrh delivered hers at once. A tie is up."""
    story = UptimeStory(declared(locations=TWO, confirm_down=1, confirm_up=1))
    story.vote(0, "uu")
    for minute in range(1, 301):
        story.vote(minute, "d.", at=301)
    for minute in range(1, 301):
        story.vote(minute, ".u", at=301 + minute // pace)
    assert story.states["app"].status.last_decided_slot == T0 + 300 * MINUTE
    assert (story.changes() == [(0, "up")]) is all_count


def test_no_more_than_ten_thousand_slots_stay_undecided() -> None:
    story = UptimeStory(declared(locations=TWO, interval_s=1, confirm_up=1))
    for number in range(MAX_UNDECIDED):
        assert story.record(result(T0 + number * SECOND, "up"), T0 + 4 * HOUR) == []
    emitted = story.record(result(T0 + MAX_UNDECIDED * SECOND, "up"), T0 + 4 * HOUR)
    assert [event.state for event in emitted if hasattr(event, "state")] == ["up"]
    assert story.states["app"].status.last_decided_slot == T0
    assert len(story.states["app"].undecided or ()) == MAX_UNDECIDED


def test_a_repeated_record_does_not_keep_a_dead_location_alive_nor_move_time() -> None:
    story = UptimeStory(declared(locations=TWO))
    story.vote(0, "uu")
    story.vote(1, "u.")
    for minute in range(2, 60):
        story.vote(0, ".u", at=minute)
        story.vote(1, "u.", at=minute)
    assert story.states["app"].timer == T0 + 1_000 + 3 * MINUTE
    story.vote(1, ".d", at=60)  # the target was silent for an hour: still welcome
    assert story.states["app"].status.last_decided_slot == T0 + MINUTE


def test_without_its_dead_location_a_target_is_decided_at_once() -> None:
    story = UptimeStory(declared(locations=THREE, confirm_down=1, confirm_up=1))
    story.vote(0, "dd.")
    emitted = story.record(declared(locations=TWO, confirm_down=1, confirm_up=1), T0 + 2 * MINUTE)
    assert [event.state for event in emitted if hasattr(event, "state")] == ["down"]


def test_a_new_declaration_applies_to_undecided_slots_with_the_votes_they_have() -> None:
    """icmp is no longer required, fra takes the place of lon; the votes of zrh and gva stay."""
    old = declared(("icmp", "tcp:443"), ("lon", "zrh", "gva"), confirm_down=1)
    story = UptimeStory(old)
    for location, icmp, tcp in (("zrh", "d", "d"), ("lon", "d", "u"), ("gva", "d", None)):
        story.record(result(T0, WORDS[icmp], location, "icmp", "no ping"), T0)
        if tcp:
            story.record(result(T0, WORDS[tcp], location, "tcp:443", f"tcp from {location}"), T0)
    story.record(declared(("tcp:443",), THREE, confirm_down=1), T0 + SECOND)
    assert story.record(result(T0, "up", "lon", "tcp:443"), T0 + 2 * SECOND) == []
    story.record(result(T0, "up", "gva", "tcp:443"), T0 + 2 * SECOND)
    story.record(result(T0, "down", "fra", "tcp:443", "refused"), T0 + 2 * SECOND)
    assert story.changes() == [(0, "down")]
    assert [(why.location, why.error) for why in story.last_change.because] == [
        ("fra", "refused"),
        ("zrh", "tcp from zrh"),
    ]


def test_a_new_location_is_given_time_to_start() -> None:
    story = UptimeStory(declared(locations=("zrh",)))
    story.slots("uuu")
    story.record(declared(locations=TWO), T0 + 3 * MINUTE)
    for minute in (3, 4, 5):
        story.vote(minute, "u.")
    assert story.states["app"].status.last_decided_slot == T0 + 2 * MINUTE
    story.vote(6, "u.")
    assert story.states["app"].status.last_decided_slot == T0 + 6 * MINUTE


def test_a_check_keeps_its_last_state_through_a_new_declaration() -> None:
    story = UptimeStory(declared(("icmp", "tcp:443"), TWO, confirm_down=1, confirm_up=1))
    story.vote(0, "uu", check="icmp")
    story.vote(0, "dd", check="tcp:443")
    story.record(declared(("tcp:443", "tcp:22"), TWO, confirm_down=1, confirm_up=1), T0 + 30 * SECOND)
    story.vote(1, "ud", check="tcp:443")
    story.vote(1, "ud", check="tcp:22")
    assert story.changes() == [(0, "down")]
    story.record(declared(("tcp:22",), TWO, confirm_down=1, confirm_up=1), T0 + 90 * SECOND)
    assert story.vote(2, "ud", check="tcp:22") == [(2, "up")]


def test_a_slot_that_only_voters_now_gone_reported_is_absent() -> None:
    story = UptimeStory(declared(locations=TWO, confirm_up=1))
    story.vote(0, "uu")
    story.vote(1, "d.")
    story.record(declared(locations=("gva",), confirm_up=1), T0 + 2 * MINUTE)
    assert story.vote(2, ".u") == []  # one absent slot: not unmeasured
    assert story.states["app"].undecided is None


@pytest.mark.parametrize(("old_s", "new_s"), [(3600, 60), (60, 3600)])
def test_no_slot_is_missed_by_a_change_of_the_interval(old_s: int, new_s: int) -> None:
    story = UptimeStory(declared(interval_s=old_s))
    for number in range(3):
        slot = T0 + number * old_s * SECOND
        story.record(result(slot, "up"), slot)
    start = T0 + 2 * old_s * SECOND
    story.record(declared(interval_s=new_s), start + SECOND)
    for number in (1, 2, 3):
        slot = start + 1800 * SECOND + number * new_s * SECOND
        story.record(result(slot, "up"), slot)
    assert story.changes() == [(0, "up")]
    story.record(result(slot + 3 * new_s * SECOND, "up"), slot + 3 * new_s * SECOND)
    assert [state for _, state in story.changes()] == ["up", "unmeasured", "up"]


def test_the_same_declaration_again_changes_nothing() -> None:
    story = UptimeStory(declared(locations=TWO, confirm_up=1))
    story.vote(0, "u.")
    wake = story.states["app"].timer
    assert story.record(declared(locations=TWO, confirm_up=1, at=T0 + HOUR), T0 + HOUR) == []
    assert story.states["app"].timer == wake
    assert story.vote(0, ".u", at=61) == [(0, "up")]
