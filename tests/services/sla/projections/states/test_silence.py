"""When a target's results stop, what was measured is published, and results that come later still count."""

from __future__ import annotations

import random

from garant.time import HOUR, MINUTE, SECOND
from services.sla.late_facts.facts import ProbeWatch
from services.sla.projections.states.silence import SilenceWatch, end_measuring
from services.sla.projections.states.state_codec import Endings, decode_endings, decode_states, encode_states
from tests.services.sla.kit.probe_story import T0, UptimeStory, changes, declared, timeline

TWO = ("zrh", "gva")


def end(story):
    events = end_measuring(story.states, ["app", "unknown"])
    story.emitted += events
    story.states, _ = decode_states(encode_states(story.states, {}))
    return changes(events)


def measured(letters):
    story = UptimeStory(declared())
    story.slots(letters)
    return story


def test_the_last_state_lasts_until_the_first_absent_slot():
    assert end(measured("uuddd")) == end(measured("uuuuu")) == [(5, "unmeasured")]
    assert end(measured("")) == end(measured("d")) == end(measured("uu?")) == []


def test_a_snapshot_keeps_its_endings_and_each_targets_newest_slot():
    states, endings = measured("uud").states, Endings(int(T0), 2, [b"{}"])
    saved = encode_states(states, {}, endings)
    assert decode_endings(saved) == endings
    assert decode_states(saved)[0]["app"].newest_slot == T0 + 2 * MINUTE
    assert decode_endings(encode_states(states, {})) is None


def test_another_target_with_the_same_state_goes_on():
    story = measured("uu")
    story.states["twin"] = story.states["app"]
    end(story)
    assert story.states["twin"].status.state == "up"


def test_an_ending_at_any_point_changes_nothing_once_results_come_again():
    """The results may have been spooled, or the target was added again after any pause."""
    for seed in range(500):
        chance = random.Random(seed)
        declaration = declared(confirm_down=chance.randint(1, 4), confirm_up=chance.randint(1, 4))
        plain, ended = UptimeStory(declaration), UptimeStory(declaration)
        letters = "".join(chance.choice("uudd?.") * chance.randint(1, 3) for _ in range(35)) + "u"
        for minute, letter in enumerate(letters):
            if chance.random() < 0.3:
                end(ended)
            plain.vote(minute, letter)
            ended.vote(minute, letter)
        assert (timeline(ended.emitted), ended.hours()) == (timeline(plain.emitted), plain.hours()), seed
        assert not any(map(ProbeWatch().is_stated, ended.emitted)), "none is a late fact"


def test_the_pause_stays_unmeasured_if_the_target_comes_back_with_a_longer_interval():
    story = measured("dd")
    end(story)
    story.record(declared(interval_s=3_600), T0 + 30 * MINUTE)
    story.vote(59, "d")
    assert timeline(story.emitted) == [(0, "down"), (2, "unmeasured"), (59, "down")]


def test_spooled_results_with_a_shorter_interval_count_from_the_ending_on():
    story = UptimeStory(declared(interval_s=300))
    story.slots("uu", step=5)
    end(story)
    story.record(declared(), T0 + 6 * MINUTE)
    story.slots("dddddd", start=6)
    assert timeline(story.emitted) == [(0, "up"), (10, "down")]


def test_waiting_slots_are_decided_but_the_newest_still_takes_spooled_votes():
    story = UptimeStory(declared(locations=TWO, confirm_up=1))
    for minute, votes in enumerate(["uu", "uu", "d.", "d.", "?."]):
        story.vote(minute, votes)
    assert end(story) == [(2, "down"), (4, "unmeasured")]
    story.vote(4, ".u", at=60)
    assert timeline(story.emitted) == [(0, "up"), (2, "down"), (4, "up")]


def seconds_until_silent(story, watch=None, *, start=T0, lag=0):
    watch = watch or SilenceWatch()
    looks = range(0, 1_000, 2)
    return next(
        (at for at in looks if watch.find_silent(story.states, 9, 10 + lag, start + at * SECOND)), None
    )


def test_a_target_is_silent_after_three_intervals_in_which_the_reader_has_kept_up():
    story, watch = measured("uu"), SilenceWatch()
    assert seconds_until_silent(story, lag=1) is None
    assert seconds_until_silent(story, watch) == 186
    assert seconds_until_silent(story, watch, start=T0 + HOUR) == 186, "the broker was away"
    story.vote(2, "u")
    assert seconds_until_silent(story, watch, start=T0 + HOUR + 192 * SECOND) == 186, "a result came"
    end(story)
    assert seconds_until_silent(story) is None


def test_after_a_long_silence_every_location_has_its_time_to_deliver():
    story = UptimeStory(declared(locations=TWO))
    story.vote(0, "uu")
    for minute in (1, 2, 3):
        story.vote(minute, "d.", at=60)
    assert seconds_until_silent(story) == 906


def test_a_shorter_interval_does_not_end_a_target_before_its_next_slot_was_due():
    """The ending would be dated an hour ahead, and all results until then would be dropped."""
    story = UptimeStory(declared(interval_s=3_600))
    story.slots("uu", step=60)
    story.record(declared(interval_s=10), T0 + 61 * MINUTE)
    assert seconds_until_silent(story) is None
