"""Work on a ticket of a subscription that has ended counts for its successor."""

from __future__ import annotations

from itertools import permutations

import pytest
from msgspec.structs import replace

from garant.events.codec import encode_state, state_decoder
from garant.terms import BUILT_IN
from services.sla.runtime.sla_snapshots import Snapshot
from tests.services.sla.kit.other_terms import publish
from tests.services.sla.kit.story import Story, cancelled, changed, started
from tests.services.sla.kit.successors import AFTER, BEFORE, CHANGE, MARKER, superseded, used, working
from tests.services.sla.kit.support_story import (
    classified,
    logged,
    opened,
    recounted,
    summarize,
)


def start(name="S-2", day=CHANGE, **more):
    return started(name, price="2000.00", starts_on=day, **more)


@pytest.mark.parametrize("cancellation", [superseded(), cancelled(CHANGE)], ids=["named", "two steps"])
def test_the_order_of_work_cancellation_and_start_does_not_matter(cancellation):
    for steps in permutations([logged(20, AFTER), cancellation, start()]):
        story = working()
        story.record(*steps)
        assert used(story) == {"S-1": 10, "S-2": 20}


def test_the_successor_warns_and_follows_corrections_and_kinds():
    story = working()
    story.record(superseded(), start())
    assert summarize(story.record(logged(90, AFTER))) == ["2026 used 90 of 120 by T-1", "2026 warned 75 %"]
    story.record(classified("bug"))
    assert used(story) == {}
    story.record(classified("account"), recounted(30, AFTER, "before"))
    assert used(story) == {"S-2": 120}
    story.record(recounted(90, BEFORE))
    assert used(story) == {"S-1": 90, "S-2": 30}


def test_undoing_the_change_brings_the_work_back():
    story = working()
    story.record(superseded(), start(), logged(20, AFTER), cancelled(None))
    assert used(story) == {"S-1": 30}
    assert summarize(story.record(cancelled(CHANGE, "S-2"))) == []


def test_work_passes_along_a_chain():
    story = working()
    story.record(logged(20, AFTER), logged(40, "2026-12-08 10:00", "later"), superseded(), start())
    story.record(opened("2026-12-06 09:00", ticket="T-2", subscription="S-2"), logged(1, AFTER, ticket="T-2"))
    story.record(cancelled("2026-12-08", "S-2"), start("S-3", "2026-12-08"))
    assert used(story) == {"S-1": 10, "S-2": 21, "S-3": 40}


def test_a_successor_that_is_changed_on_its_first_day_passes_the_work_on():
    story = working()
    story.record(logged(20, AFTER), superseded(), start(), superseded("S-2", "S-3"), start("S-3", targets=()))
    assert used(story) == {"S-1": 10, "S-3": 20}


def test_a_named_successor_wins_until_it_is_cancelled_from_its_first_day():
    story = working()
    story.record(logged(20, AFTER), start("S-0"), superseded())
    assert used(story) == {"S-1": 10}
    story.record(start(targets=("other",)))
    assert used(story) == {"S-1": 10, "S-2": 20}
    story.record(cancelled(CHANGE, "S-2"))
    assert used(story) == {"S-1": 10, "S-0": 20}


def test_a_later_cancellation_without_the_name_ends_the_link():
    story = working()
    story.record(logged(20, AFTER), superseded(), start(targets=("other",)), cancelled(CHANGE))
    assert used(story) == {"S-1": 10}
    story.record(changed("2027-01-01", "S-2", targets=("app",)))
    assert used(story) == {"S-1": 10, "S-2": 20}


def test_another_account_gets_no_work():
    story = working()
    story.record(logged(20, AFTER), superseded(), start(account="A-2"))
    assert used(story) == {"S-1": 10}


def test_a_day_on_which_both_run_counts_once():
    story = working()
    story.record(logged(20, AFTER), cancelled(CHANGE), start(day="2026-12-04"))
    assert used(story) == {"S-1": 10, "S-2": 20}


def test_subscriptions_that_name_each_other_are_followed_once():
    story = working()
    story.record(start(), start("S-3"), superseded("S-2", "S-3"), superseded("S-3", "S-2"), superseded())
    assert summarize(story.record(logged(20, AFTER))) == []


def test_the_marker_lets_earlier_work_count_in_the_running_year():
    story = working(marked=False)
    story.record(cancelled(CHANGE), start(), logged(20, AFTER))
    assert used(story) == {"S-1": 10}
    assert summarize(story.record(MARKER)) == ["2026 used 20 of 120 by T-1"]


def test_a_name_from_before_the_marker_is_ignored():
    story = working(marked=False)
    story.record(superseded(), start(targets=("other",)), logged(20, AFTER), MARKER)
    assert used(story) == {"S-1": 10}


@pytest.mark.parametrize("ends_on", [None, "2027-06-01"])
def test_a_year_that_was_over_at_the_marker_keeps_its_figures(ends_on):
    story = working(marked=False)
    story.record(cancelled(CHANGE), start(), logged(20, AFTER), cancelled(ends_on, "S-2"))
    story.at("2027-12-05 09:00" if ends_on is None else "2027-06-01 09:00").record(MARKER)
    story.record(recounted(25, AFTER), classified("account"))
    assert used(story) == {"S-1": 10}


def test_a_new_time_zone_can_move_work_to_the_successor():
    story = working()
    story.record(superseded(), start(), publish(replace(BUILT_IN, zone="Asia/Tokyo")))
    assert used(story) == {"S-2": 10}


def test_the_links_survive_a_snapshot():
    story = working()
    story.record(logged(20, AFTER), cancelled(CHANGE))
    restored = Story(state_decoder(Snapshot).decode(encode_state(Snapshot(story.projection.history))).history)
    restored.entries = list(story.entries)
    restored.at(story.now).record(start())
    assert used(restored) == {"S-2": 20}


def test_an_open_ticket_keeps_its_deadline():
    story = working()
    story.record(opened("2026-12-10 09:00", ticket="T-2"), superseded(), start())
    assert summarize(story.pass_time("2026-12-10 11:00"))[-1] == "missed 2026-12-10 10:00"
