"""What an event costs does not grow with the history before it: counted in lines executed, not in time."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from types import FrameType
from typing import Any

import pytest

from garant import events
from garant.events import Event, ProbeEvent
from garant.events.codec import encode, encode_entry
from garant.time import DAY, HOUR, MINUTE, Instant, format_instant
from services.sla.projections.engine import sla_projection
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.states.target_state import TargetState
from services.sla.projections.states.uptime_projection import apply_probe_event
from tests.services.sla.kit.probe_story import declared, result
from tests.services.sla.kit.story import (
    Story,
    announced,
    changed,
    corrected,
    instant,
    observed,
    published,
    started,
    state,
    terms_with,
)

CORE = str(Path(sla_projection.__file__).parents[1])
START = instant("2026-01-01 00:00")
MONTH = 30
SHORT, LONG = 4, 40
"""Months of history before the one that is counted."""


def lines_of(work: Callable[[], object]) -> int:
    """How many lines of the core `work` executes."""
    count = 0

    def line(frame: FrameType, event: str, argument: Any) -> Any:
        nonlocal count
        del frame, argument
        count += event == "line"
        return line

    def call(frame: FrameType, event: str, argument: Any) -> Any:
        del event, argument
        return line if frame.f_code.co_filename.startswith(CORE) else None

    before = sys.gettrace()
    sys.settrace(call)
    try:
        work()
    finally:
        sys.settrace(before)
    return count


def day(number: int) -> Iterator[tuple[int, Event]]:
    """An outage every other day, a correction a week, maintenance every fortnight, a ticket every day."""
    at = START + number * DAY
    if number % 7 == 3:
        yield at, corrected(at - 2 * DAY, at - 2 * DAY + HOUR, "down", at)
    if number % 14 == 5:
        yield at + 1, announced(at + 3 * DAY, at + 3 * DAY + HOUR, at, f"M-{number}")
    if number % 2:
        yield at + HOUR, state(at + HOUR, "down")
        yield at + 2 * HOUR, state(at + 2 * HOUR, "up")
    opened = at + 9 * HOUR
    yield opened, events.TicketOpened("A-1", "S-1", f"T-{number}", "serious", "account", Instant(opened))
    yield opened + HOUR, events.FirstResponseSent("A-1", f"T-{number}", Instant(opened + HOUR))
    yield opened + HOUR, events.WorkLogged("A-1", f"T-{number}", "1", 3, Instant(opened + HOUR))
    yield at + 23 * HOUR, observed(at + 23 * HOUR)


class Promises:
    """The SLA projection after `months` of such days."""

    def __init__(self, months: int) -> None:
        self.projection = SlaProjection(History())
        self.days = months * MONTH
        self.record((START, published(terms_with(excluded=True))))
        self.record((START, started(starts_on="2026-01-01")))
        self.record((START, state(START, "up")))
        for number in range(self.days):
            self.record(*day(number))

    def record(self, *lines: tuple[int, Event]) -> None:
        for at, event in lines:
            self.projection.apply(self.projection.history.position + 1, encode_entry(at, encode(event)))


def promises_after(months: int) -> int:
    """Lines for the events of a month of promises that have been kept for `months` before."""
    story = Promises(months)
    last = [one for number in range(story.days, story.days + MONTH) for one in day(number)]
    return lines_of(lambda: story.record(*last))


def new_price_after(months: int) -> int:
    """Lines for a new price, which can change the support quota, after `months` with a ticket every day."""
    story = Promises(months)
    now = START + story.days * DAY
    price = changed(format_instant(Instant(now))[:10], price="1300.00")
    return lines_of(lambda: story.record((now, price)))


def uptime_after(months: int) -> int:
    """Lines for a day's results of a target that has been watched for `months` before, a slot an hour."""
    states: dict[str, TargetState] = {}
    apply_probe_event(states, declared(("icmp",), ("zrh", "gva"), interval_s=3_600), START)

    def results(first: int, end: int) -> Iterator[tuple[ProbeEvent, int]]:
        for slot in range(START + first * DAY, START + end * DAY, HOUR):
            down = slot // HOUR % 50 < 3
            for place in ("zrh", "gva"):
                yield result(slot, "down" if down else "up", place), slot + MINUTE

    for event, at in results(0, months * MONTH):
        apply_probe_event(states, event, at)
    last = list(results(months * MONTH, months * MONTH + 10))
    return lines_of(lambda: [apply_probe_event(states, event, at) for event, at in last])


def on_one_server(subscriptions: int) -> Story:
    """Subscriptions with different prices and first days, on 20 February after an outage of two days."""
    story = Story().at(START)
    for number in range(subscriptions):
        story.record(
            started(f"S-{number}", price=f"{1_200 + number}", starts_on=f"2026-01-0{1 + number % 4}")
        )
    story.observe(START, "2026-02-20 00:00", ("2026-02-10 00:00", "2026-02-12 00:00"))
    return story


def short_outage_of(subscriptions: int) -> int:
    """Lines for an outage of 50 minutes, and the observations around it."""
    story, at = on_one_server(subscriptions), instant("2026-02-20 01:00")

    def record() -> None:
        story.at(at).record(observed(at), state(at, "down"))
        story.at(at + HOUR).record(state(at + 50 * MINUTE, "up"), observed(at + HOUR))
        story.at(at + 2 * HOUR).record(observed(at + 2 * HOUR))

    return lines_of(record)


def month_close_of(subscriptions: int) -> int:
    story = on_one_server(subscriptions)
    story.at("2026-03-01 00:00").record(observed("2026-03-01 00:00"))
    return lines_of(lambda: story.pass_time("2026-03-01 06:00"))


def test_a_short_outage_costs_the_same_however_many_subscriptions_share_the_server() -> None:
    assert 100 < short_outage_of(200) == short_outage_of(4)


def test_subscriptions_on_one_server_share_the_figures_of_a_month() -> None:
    """What is left for each is its own credit, its events and its next timer."""
    assert month_close_of(200) < 0.5 * 200 * month_close_of(1)


@pytest.mark.slow
def test_a_month_costs_the_same_however_long_the_history_before_it() -> None:
    """Ten times the history: what little more there is are the closed months that are passed over twice."""
    short, long = promises_after(SHORT), promises_after(LONG)
    assert short > 1_000
    assert long < 1.1 * short


def test_a_new_price_costs_the_same_however_many_tickets_there_were() -> None:
    """Both histories end four months after a subscription year began."""
    short, long = new_price_after(SHORT), new_price_after(LONG)
    assert short > 1_000
    assert long < 1.1 * short


@pytest.mark.slow
def test_a_target_s_results_cost_the_same_however_long_it_has_been_watched() -> None:
    short, long = uptime_after(SHORT), uptime_after(LONG)
    assert short > 1_000
    assert long < 1.1 * short


def takeover_of(years: int) -> int:
    """Lines for the start of a subscription that began so many years ago."""
    story = SlaProjection(History())
    story.apply(0, encode_entry(START, encode(events.ClockAdvanced())))
    start = started(starts_on=f"{2026 - years}-01-01")
    return lines_of(lambda: story.apply(1, encode_entry(START, encode(start))))


def test_a_month_of_an_old_subscription_costs_the_same_however_old_it_is() -> None:
    short, long = takeover_of(6), takeover_of(54)
    assert short > 1_000
    assert long < 1.2 * 9 * short
