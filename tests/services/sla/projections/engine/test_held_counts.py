"""The counts of a backfill take effect together, and end where they would have one by one."""

import json
from random import Random

import pytest
from msgspec.structs import replace

from garant.events import ClockAdvanced, SubscriptionStarted
from garant.events.codec import encode
from garant.events.count_batches import batch_counts
from garant.time import DAY, HOUR, MINUTE
from tests.kit.effort import tries
from tests.services.sla.kit.held_batches import (
    COUNTS,
    FIRST,
    SECOND,
    THIRD,
    closed_november,
    counted,
    random_import,
    restarted,
    wait,
)
from tests.services.sla.kit.random_histories import decoded_event, last_months, lines_of
from tests.services.sla.kit.story import Story, corrected, credits, in_batch, instant, months, reasons
from tests.system.oracle.compare import difference
from tests.system.oracle.random_v3_histories import v3_history

BATCH = batch_counts(COUNTS)


def down_hours(emitted):
    return [one.down_ms / HOUR for one in months(emitted)]


def test_a_batch_of_several_targets_revises_a_closed_month_and_its_credit_once():
    story = closed_november()
    assert story.record(*BATCH[:2]) == []
    assert story.projection.history.is_held(story.projection.history.position)
    emitted = restarted(story).record(BATCH[2])
    assert (down_hours(emitted), len(credits(emitted))) == ([15], 1)
    assert down_hours(closed_november().record(*COUNTS)) == [5, 10, 15]


def test_a_count_without_a_batch_keeps_its_bytes():
    assert encode(replace(FIRST, total=0, failed=0)).endswith(b'"total":0,"failed":0}')


def test_publishing_again_completes_an_interrupted_batch_and_then_changes_nothing():
    story = closed_november()
    story.record(*BATCH[:2])
    assert down_hours(story.record(*batch_counts(COUNTS))) == [15]
    assert story.record(*BATCH) == []
    assert story.projection.history.held is None


def test_of_equal_counts_in_a_file_the_last_decides_and_the_batch_is_complete():
    story = closed_november()
    assert down_hours(story.record(*batch_counts([FIRST, replace(FIRST, failed=1), FIRST]))) == [5]
    assert story.projection.history.held is None


def test_an_invalid_count_is_rejected_and_the_rest_of_its_batch_follows_after_the_wait():
    story = closed_november()
    emitted = story.record(*BATCH[:2], replace(BATCH[2], failed=11))
    assert (len(reasons(emitted)), down_hours(emitted), down_hours(wait(story))) == (1, [], [10])


@pytest.mark.parametrize(
    "later", [replace(FIRST, failed=0), corrected(FIRST.since, FIRST.until, "up", target="a")]
)
def test_a_later_count_or_correction_of_the_target_does_not_overtake_the_batch(later):
    story = closed_november()
    story.record(BATCH[0])
    story = restarted(story)
    assert story.record(later) == []
    assert story.projection.history.is_held(story.projection.history.position)
    assert down_hours(story.record(*BATCH[1:])) == [10]


def test_a_single_count_waits_neither_for_other_targets_nor_for_an_import():
    """Histories from before batches of counts have such imports, and keep their bytes."""
    outages = [
        corrected(f"2026-11-{day} 00:00", f"2026-11-{day} 01:00", "down", target="b") for day in (20, 21)
    ]
    story = closed_november()
    story.record(BATCH[0], in_batch(*outages)[0])
    assert down_hours(story.record(SECOND)) == [5]


def test_a_batch_every_minute_does_not_prolong_the_wait_for_an_interrupted_one():
    story = closed_november()
    story.record(BATCH[0])
    due = story.projection.next_due
    story.at(story.now + MINUTE).record(*batch_counts([SECOND, THIRD]))
    assert story.projection.next_due == due
    story.record(BATCH[1])
    assert story.projection.next_due == due + MINUTE


def test_a_count_that_ends_in_the_future_still_counts_in_a_history_until_it_is_withdrawn():
    story, forever = closed_november(), replace(FIRST, until=instant("2099-01-01 00:00"), failed=0)
    story.record(corrected(FIRST.since, FIRST.until, "down", target="b"), FIRST, THIRD)
    assert down_hours(story.record(forever)) == [10]
    assert not reasons(story.record(replace(forever, total=0)))
    assert story.projection.history.targets["a"].counts == []


def random_backfill(rng, lines):
    """Overlapping counts, whole, interrupted or repeated, and a single one, within three minutes."""
    events = [decoded_event(data) for _, data in lines]
    targets = sorted({name for one in events if isinstance(one, SubscriptionStarted) for name in one.targets})
    now = rng.choice(lines)[0]
    starts = [rng.randint(lines[0][0] - DAY, now) for _ in range(3)]
    counts = [
        counted(
            rng.choice(starts),
            rng.choice((5, 600, 3_000)),
            7,
            rng.randrange(9),
            rng.choice(targets or ["app"]),
        )
        for _ in range(rng.randint(3, 9))
    ]
    published = [counts[0], *batch_counts(counts[1:])[: rng.choice((None, None, -1))]]
    published += rng.sample(published, rng.randint(0, 1))
    return [(now + rng.randrange(3 * MINUTE), one) for one in published]


@pytest.mark.parametrize("seed", range(tries(12)))
@pytest.mark.slow
def test_batches_end_like_single_counts_and_the_model_agrees_on_each_event(seed):
    rng, lines = Random(seed), lines_of(v3_history(seed))
    some = rng.sample(lines, 2)  # so that backfills and imports meet
    near = [lines[0], *(one for one in lines if b"SubscriptionStarted" in one[1]), *some * 9]
    added = [line for _ in range(4) for line in random_backfill(rng, near)] + random_import(rng, near, "x")
    batched, single = Story(), Story()
    for at, event in sorted([*lines, *added, (lines[-1][0] + HOUR, ClockAdvanced())], key=lambda one: one[0]):
        while batched.projection.history.held and batched.projection.next_due <= at:
            batched.pass_time(batched.projection.next_due)
        batched.at(at).record(event)
        single.at(at).record(replace(event, batch=None) if hasattr(event, "batch") else event)
        if batched.projection.history.held and rng.random() < 0.2:
            batched = restarted(batched)
    assert batched.projection.history.held is None
    assert last_months(batched.emitted) == last_months(single.emitted)
    assert difference([json.loads(one) for one in batched.entries]) is None
