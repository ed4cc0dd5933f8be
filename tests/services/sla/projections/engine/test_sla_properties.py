"""What holds for every history: interrupted anywhere, with any repeats, recorded in any order."""

from __future__ import annotations

from random import Random
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from garant import events
from garant.events import POSITION_PENDING, EmittedEvent, Source
from garant.events.codec import encode_state, state_decoder
from garant.time import DAY, format_instant
from services.sla.runtime.sla_snapshots import Snapshot
from tests.kit.effort import tries
from tests.services.sla.kit.random_histories import (
    Line,
    decoded_event,
    last_months,
    last_totals,
    lines_of,
    record_all,
)
from tests.services.sla.kit.story import Story
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_histories import history
from tests.system.oracle.random_plan_histories import plan_history, plan_support_history
from tests.system.oracle.random_support_histories import support_history
from tests.system.oracle.random_v4_histories import v4_history

FEW = settings(max_examples=tries(25), deadline=None)


SEEDS = st.integers(0, 2_000)
RANDOM_HISTORIES = history, support_history, plan_history, plan_support_history, v4_history, corrected_history
any_history = st.one_of(*map(SEEDS.map, RANDOM_HISTORIES)).map(lines_of)
"""The histories that tests/system/oracle compares."""


@given(any_history, st.data())
@FEW
def test_a_prefix_saved_and_read_then_the_rest_is_the_whole(lines: list[Line], data: st.DataObject) -> None:
    """The same bytes, wherever the service was stopped."""
    whole = record_all(lines)
    stopped = data.draw(st.integers(0, len(lines)))
    story = record_all(lines[:stopped])
    read = state_decoder(Snapshot).decode(encode_state(Snapshot(story.projection.history)))
    rest = Story(read.history)
    rest.entries, rest.now = list(story.entries), story.now
    record_all(lines[stopped:], rest)
    assert story.emitted_bytes + rest.emitted_bytes == whole.emitted_bytes
    assert rest.projection.history.digest == whole.projection.history.digest
    assert rest.projection.next_due == whole.projection.next_due


@given(any_history, st.randoms(use_true_random=False))
@FEW
def test_repeated_events_change_nothing(lines: list[Line], random: Random) -> None:
    """Each entry may come again, later and under a new offset of the journal, from the same source."""
    once = record_all(lines, sourced=True)
    story = Story()
    for number, (at, event) in enumerate(lines):
        story.at(at).record(event, source=Source("events", 0, number))
        for repeated in random.sample(range(number + 1), k=min(number, random.choice((0, 0, 1, 3)))):
            assert story.record(lines[repeated][1], source=Source("events", 0, repeated)) == []
    assert [without_position(one) for one in story.emitted] == [without_position(one) for one in once.emitted]


def without_position(event: EmittedEvent) -> EmittedEvent:
    """The event without what depends on offsets."""
    event = replace(event, journal=POSITION_PENDING)
    return replace(event, source=None) if isinstance(event, events.EventRejected) else event


@given(SEEDS.map(history).map(lines_of), st.randoms(use_true_random=False))
@FEW
def test_events_in_any_order_give_the_same_totals(lines: list[Line], random: Random) -> None:
    """Recorded at once when all is over, or one after another as months close. Where "the later one" decides
    (two events for the same thing), there is nothing to compare: such histories keep their first event."""
    first, over = lines[0][0], lines[-1][0]
    decoded = [event for _, data in lines if (event := decoded_event(data)) is not None]
    start = [event for event in decoded if isinstance(event, events.SubscriptionStarted)]
    plain = _without_rivals(decoded)
    turned = list(plain)
    random.shuffle(turned)
    at_once = record_all([(over, event) for event in [*start, *plain]])
    meanwhile = sorted(random.randrange(first, over) for _ in turned)
    as_it_came = record_all(
        [
            *((first, event) for event in start),
            *zip(meanwhile, turned, strict=True),
            (over, events.ClockAdvanced()),
        ]
    )
    nonzero = [
        {credit: total for credit, total in last_totals(story.emitted).items() if total}
        for story in (at_once, as_it_came)
    ]
    assert nonzero[0] == nonzero[1]
    assert last_months(at_once.emitted) == last_months(as_it_came.emitted)


@given((SEEDS.map(plan_history) | SEEDS.map(v4_history)).map(lines_of), st.randoms(use_true_random=False))
@FEW
def test_events_in_any_order_give_the_same_totals_on_any_plan_in_any_zone(
    lines: list[Line], random: Random
) -> None:
    """The terms may come at any time, too: only the first are kept, which are accepted whenever they come."""
    first, over = lines[0][0], lines[-1][0]
    decoded = [event for _, data in lines if (event := decoded_event(data)) is not None]
    start = [event for event in decoded if isinstance(event, events.SubscriptionStarted)]
    terms = [event for event in decoded if isinstance(event, events.TermsPublishedV2)][:1]
    plain = [*terms, *_without_rivals(decoded)]
    meanwhile = sorted(random.randrange(first, over) for _ in plain)
    turned = zip(meanwhile, random.sample(plain, len(plain)), strict=True)
    # A month stays closed when terms come that close it later. By then all up to `over` are closed anyway.
    last = over + 100 * DAY, events.ClockAdvanced()
    outcomes = []
    for rest in ([(first, event) for event in plain], turned):
        emitted = record_all([*((first, event) for event in start), *rest, last]).emitted
        totals = {credit: total for credit, total in last_totals(emitted).items() if total}
        months = {key: month for key, month in last_months(emitted).items() if key[1] < format_instant(over)}
        outcomes.append((totals, months))
    assert outcomes[0] == outcomes[1]


def _without_rivals(news: list[events.Event]) -> list[events.Event]:
    """The events of which no two are about the same thing, so that their order does not matter."""
    kept: dict[Any, events.Event] = {}
    for event in news:
        match event:
            case events.TargetStateChanged():
                kept.setdefault((event.target, event.at), event)
            case events.DowntimeCorrected():
                kept.setdefault((event.target, "correction", event.at), event)
            case events.MaintenanceAnnounced():
                kept.setdefault((event.target, event.maintenance), event)
            case events.SubscriptionChanged():
                kept.setdefault((event.subscription, event.effective_on), event)
            case events.SubscriptionCancelled():
                kept.setdefault((event.subscription, "end"), event)
            case events.TargetObserved() | events.TargetsObserved():
                kept.setdefault(len(kept), event)
            case _:
                pass  # what a cancellation is about, and whether terms are accepted, depends on the order
    return list(kept.values())
