"""The corrections of an import take effect together, and end where they would have one by one."""

from random import Random

import pytest
from msgspec.structs import replace

from garant.events import ClockAdvanced, CreditGranted, DowntimeCorrected, MonthClosed
from garant.events.codec import encode
from garant.time import DAY, HOUR, MINUTE, Instant
from tests.kit.effort import tries
from tests.services.sla.kit.held_batches import (
    DOWN_A,
    DOWN_B,
    NOW,
    UP_A,
    UP_B,
    customer,
    random_import,
    restarted,
    wait,
)
from tests.services.sla.kit.random_histories import (
    last_months,
    last_totals,
    lines_of,
)
from tests.services.sla.kit.story import (
    Story,
    changed,
    credits,
    in_batch,
    instant,
    months,
    started,
    totals,
)
from tests.system.oracle.random_histories import history
from tests.system.oracle.random_plan_histories import plan_history
from tests.system.oracle.random_v3_histories import v3_history

BATCH = in_batch(UP_A, UP_B, DOWN_A, DOWN_B)
"""Each outage alone breaks November. Together they are one long outage, which has its own credit instead."""
LONG_OUTAGE = [("outage/2026-11-10 00:00", "6.58", "6.58")]


def test_a_batch_restates_a_month_once_and_takes_nothing_back():
    story = customer()
    assert story.record(*BATCH[:-1]) == []
    assert [story.projection.history.is_held(offset) for offset in (0, 1)] == [False, True]
    emitted = story.record(BATCH[-1])
    assert (len(months(emitted)), credits(emitted)) == (1, LONG_OUTAGE)
    one_by_one = customer().record(UP_A, UP_B, DOWN_A, DOWN_B)
    assert [amount for _, amount, _ in credits(one_by_one)] == ["3.29", "6.58", "-3.29"]


def test_a_correction_that_is_published_twice_counts_once():
    story = customer()
    assert story.record(*BATCH[:3], replace(BATCH[2], at=Instant(BATCH[2].at + 1))) == []
    assert credits(story.record(BATCH[3])) == LONG_OUTAGE


def test_two_batches_at_once_wait_for_each_other():
    first, second = in_batch(UP_A, DOWN_A), in_batch(UP_B, DOWN_B, name="B-2")
    story = customer()
    assert story.record(first[0], second[0], first[1]) == []
    assert credits(story.record(second[1])) == LONG_OUTAGE


def test_a_month_that_closes_and_a_change_in_the_middle_see_nothing_of_the_batch():
    story = customer("2026-12-01 05:59")
    story.record(*BATCH[:3])
    assert story.projection.next_due == instant("2026-12-01 06:00")
    emitted = story.at("2026-12-01 06:00").record(changed("2026-11-20", targets=("a", "b", "a")))
    assert ([one.uptime_percent for one in months(emitted)], credits(emitted)) == ([None], [])
    assert credits(restarted(story).record(BATCH[3])) == LONG_OUTAGE


def test_an_interrupted_batch_takes_effect_after_five_minutes():
    story = customer()
    story.record(*BATCH[:3])
    assert story.pass_time(story.now + MINUTE) == []
    assert credits(wait(restarted(story))) == [("uptime/2026-11", "3.29", "3.29")]
    assert story.entries[-1].startswith(b'{"recorded_at":"2026-12-10T08:05:00.000Z"')


def test_a_batch_is_waited_for_without_any_subscription():
    story = Story().at(NOW)
    story.record(BATCH[0])
    assert story.projection.next_due == instant(NOW) + 4 * MINUTE


def test_after_a_long_stop_of_the_service_the_rest_of_a_batch_is_still_in_time():
    story = customer()
    story.record(*BATCH[:3])
    assert story.pass_time(story.now + DAY) == []
    assert credits(story.record(BATCH[3])) == LONG_OUTAGE


def test_only_corrections_of_the_same_targets_wait_with_a_batch():
    story = customer()
    story.record(started("S-2", "A-2", ("c",)), *BATCH[:3])
    assert months(story.record(replace(UP_A, target="c")))
    assert story.record(replace(DOWN_A, state="up")) == []  # it is as new as the outage, and comes later
    story.record(BATCH[3])
    assert totals(story.emitted) == {"S-1/uptime/2026-11": "3.29"}


def test_a_correction_without_a_batch_keeps_its_bytes():
    assert b"batch" not in encode(replace(UP_A, imported=True))


def history_with_uptime(seed):
    """A random history that has months to compare: some have no subscription to which uptime is promised."""
    lines = lines_of((history, plan_history, v3_history)[seed % 3](seed))
    story = Story()
    closes_a_month = any(months(story.at(at).record(data)) for at, data in lines)
    return lines if closes_a_month else history_with_uptime(seed + 999)


@pytest.mark.parametrize("seed", range(tries(30)))
def test_batches_end_with_the_same_months_and_credits_as_single_corrections(seed):
    """Whole, interrupted or repeated, among other events, and with restarts."""
    rng, lines = Random(seed), history_with_uptime(seed)
    imports = [line for name in "xyz" for line in random_import(rng, lines, name)]
    batched, single = Story(), Story()
    end = lines[-1][0] + HOUR, ClockAdvanced()
    for at, event in sorted([*lines, *imports, end], key=lambda line: line[0]):
        while batched.projection.history.held and batched.projection.next_due <= at:
            batched.pass_time(batched.projection.next_due)
        batched.at(at).record(event)
        single.at(at).record(replace(event, batch=None) if isinstance(event, DowntimeCorrected) else event)
        if batched.projection.history.held and rng.random() < 0.2:
            batched = restarted(batched)
    assert batched.projection.history.held is None
    assert any(isinstance(one, MonthClosed | CreditGranted) for one in single.emitted)
    assert last_months(batched.emitted) == last_months(single.emitted)
    credited = [
        {id: total for id, total in last_totals(one.emitted).items() if total} for one in (batched, single)
    ]
    assert credited[0] == credited[1]
