"""The figures of the status page are those that credits are computed from, whatever order events came in."""

from __future__ import annotations

from datetime import date
from typing import Any

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from garant import events
from garant.events import MonthClosed
from garant.events.codec import encode, encode_state, state_decoder
from garant.time import DAY, HOUR, MINUTE, Instant, format_instant
from services.status.page.content.model import Figure, Site
from services.status.page.history import component_history
from services.status.page.history.projection import ProjectionState
from shared.topics import TOPIC_OF
from tests.kit.effort import tries
from tests.services.sla.kit.story import (
    Story,
    announced,
    corrected,
    instant,
    maintenance_cancelled,
    observed,
    published,
    started,
    state,
    terms_with,
)
from tests.services.status.kit.projected_page import ProjectedPage

Recorded = list[tuple[int, events.Event]]
"""Events with the instants at which they were recorded."""

TARGETS = {"one": ("app",), "two": ("app", "db")}
FIRST, LAST, END = instant("2026-10-01 00:00"), instant("2027-02-01 00:00"), instant("2027-02-20 00:00")
TARGET: Any = st.sampled_from(["app", "db"])
STATES: Any = st.sampled_from(["up", "down", "down", "unmeasured"])
NAMES: Any = st.sampled_from(["M-1", "M-2", "M-3"])
INSTANTS = st.builds(
    lambda day, later: min(FIRST + day * DAY + later, LAST),
    st.integers(0, 122),
    st.sampled_from([0, 0, 1, HOUR, HOUR - 1, 6 * HOUR, 12 * HOUR, 23 * HOUR]),
)
LENGTHS = st.sampled_from([HOUR, 5 * HOUR, 23 * HOUR, DAY, DAY + 1, 30 * HOUR, 100 * HOUR, 40 * DAY])
STATE_CHANGES = st.builds(state, INSTANTS, STATES, TARGET)
EVENTS: Any = st.one_of(
    *(STATE_CHANGES, STATE_CHANGES, st.builds(observed, INSTANTS, TARGET)),
    st.builds(
        lambda start, length, now, at, target: corrected(start, start + length, now, at, target),
        *(INSTANTS, LENGTHS, STATES, INSTANTS, TARGET),
    ),
    st.builds(
        lambda start, length, notice, name, target: announced(
            start, start + length, start - notice * HOUR, name, target
        ),
        *(INSTANTS, LENGTHS, st.sampled_from([47, 48, 100]), NAMES, TARGET),
    ),
    st.builds(maintenance_cancelled, INSTANTS, NAMES, TARGET),
)


@st.composite
def histories(draw: st.DrawFn) -> Recorded:
    """The history of two targets that are known since the first instant of October 2026."""
    history: Recorded = [(FIRST, state(FIRST, "up", target)) for target in ("app", "db")]
    if draw(st.booleans()):
        terms = terms_with(excluded=True, bridge_hours=draw(st.integers(0, 48)))
        history.insert(0, (FIRST, published(terms, "t", "2026-01-01")))
    now = int(FIRST)
    for event in draw(st.lists(EVENTS, max_size=14)):
        now = min(now + draw(st.sampled_from([0, HOUR, DAY, 20 * DAY])), int(END) - DAY)
        history.append((now, event))
        if draw(st.integers(0, 3)) == 0:
            until = Instant(min(now, int(LAST)))
            targets = draw(st.sampled_from([("app",), ("db",), ("app", "db")]))
            history.append((now, events.TargetsObserved(targets, until)))
    return history


def page_of(history: Recorded) -> ProjectedPage:
    page = ProjectedPage(TARGETS, history[0][0])
    for recorded_at, event in history:
        page.record(event, at=recorded_at)
    return page


def closed_months(history: Recorded, targets: tuple[str, ...]) -> dict[str, MonthClosed]:
    """The last MonthClosed of each month, for a subscription to these targets."""
    story = Story()
    for recorded_at, event in history:
        story.at(recorded_at).record(event)
        if not story.projection.history.subscriptions:
            story.record(started(targets=targets, starts_on="2026-10-01"))
    story.pass_time(END)
    return {one.month: one for one in story.emitted if isinstance(one, MonthClosed)}


@pytest.mark.slow
@settings(max_examples=tries(100), deadline=None)
@given(histories(), st.integers(0, 100))
def test_months_have_the_figures_of_month_closed_and_are_the_sum_of_their_days(
    history: Recorded, days: int
) -> None:
    page = page_of(history)
    for component in page.at(instant("2026-11-10 00:30") + days * DAY).components.values():
        for month in component.months:
            of_month = [one.figure for one in component.days if one.day.replace(day=1) == month.month]
            if month.month >= component.days[0].day:
                parts = zip(*(msgspec.structs.astuple(figure) for figure in of_month), strict=True)
                assert month.figure == Figure(*(sum(part) for part in parts))
    site = page.at(END)
    for name, targets in TARGETS.items():
        closed = closed_months(history, targets)
        shown = {f"{one.month:%Y-%m}": one for one in site.components[name].months if one.over}
        assert shown.keys() == closed.keys() == {"2026-10", "2026-11", "2026-12", "2027-01"}
        for month_name, expected in closed.items():
            month = shown[month_name]
            figure = (expected.window_ms, expected.excluded_ms, expected.unmeasured_ms, expected.down_ms)
            assert month.figure == Figure(*figure)
            assert (month.figure.uptime_percent, month.met) == (expected.uptime_percent, expected.met)


@pytest.mark.slow
@settings(max_examples=tries(80), deadline=None)
@given(histories(), st.integers(0, 15), st.sampled_from([4, 13]))
def test_a_page_refreshed_after_each_event_equals_one_made_of_all_events(
    history: Recorded, restart: int, months: int
) -> None:
    """Also after a restart from a snapshot, after repeated records, and when months leave the page. What has
    not changed is the same object."""
    with pytest.MonkeyPatch.context() as patching:
        patching.setattr(component_history, "MONTHS", months)
        page, last = ProjectedPage(TARGETS, history[0][0]), None
        for number, (recorded_at, event) in enumerate(history):
            if number == restart:
                snapshot = state_decoder(ProjectionState).decode(encode_state(page.projection.state))
                page, last = ProjectedPage(TARGETS, recorded_at, snapshot), None
            page.record(event, at=recorded_at)
            topic = TOPIC_OF[type(event)]
            offset = page.projection.positions[f"{topic.name}/0"] - 1
            assert not page.projection.apply(topic, 0, offset, encode(event), (), recorded_at)
            site = page.at(recorded_at)
            assert site == page_of(history[: number + 1]).at(recorded_at)
            if last is not None:
                _check_same_objects(last, site)
            last = site


def _check_same_objects(last: Site, site: Site) -> None:
    for name, component in site.components.items():
        assert (component is last.components[name]) == (component == last.components[name])
    for month, changes in site.changes.items():
        assert (changes is last.changes.get(month)) == (changes == last.changes.get(month))


def test_the_days_on_which_clocks_change_have_25_and_23_hours() -> None:
    page = ProjectedPage({"shop": ("app",)}, "2026-10-24 00:00")
    page.record(state("2026-10-24 00:00", "up"), observed("2026-10-26 00:00"))
    days = {str(one.day): one.figure.window_ms / HOUR for one in page.component("2026-10-26 00:10").days}
    assert days["2026-10-25"] == 25
    page.record(observed("2027-03-29 00:00"))
    days = {str(one.day): one.figure.window_ms / HOUR for one in page.component("2027-03-29 00:10").days}
    assert (days["2027-03-28"], list(days)[-1], len(days)) == (23, "2027-03-29", 90)


def test_a_running_month_counts_up_to_now_and_not_to_the_last_report() -> None:
    """An outage of 16 minutes leaves 97.4 % of the day when it ends, and more with each minute after it."""
    page = ProjectedPage({"shop": ("app",)}, "2026-11-20 00:00")
    page.record(state("2026-11-20 00:00", "up"), state("2026-11-20 10:00", "down"))
    (outage,) = page.component("2026-11-20 10:15").outages
    assert (outage.down_ms, outage.ends_at) == (15 * MINUTE, None)
    page.record(state("2026-11-20 10:16", "up"))
    shown = {}
    for now in ("2026-11-20 10:16:30", "2026-11-20 10:46:59", "2026-11-20 11:46"):
        component = page.component(now)
        (today,), (month,) = component.days, component.months
        assert (today.figure, today.over, month.over) == (month.figure, False, False)
        shown[now[11:]] = (month.figure.window_ms // MINUTE, month.figure.uptime_percent)
    assert shown == {"10:16:30": (616, "97.402"), "10:46:59": (646, "97.523"), "11:46": (706, "97.733")}


def test_without_reports_a_figure_claims_no_more_than_was_observed() -> None:
    """Because the SLA service stands still; or Kafka is away, which is known at once."""
    page = ProjectedPage({"shop": ("app",)}, "2026-11-20 00:00")
    page.record(state("2026-11-20 00:00", "up"), observed("2026-11-20 10:00"))

    def counted(now: str) -> int:
        return page.component(f"2026-11-20 {now}").months[0].figure.window_ms // MINUTE

    assert [counted(now) for now in ("10:30", "11:30", "11:31")] == [630, 690, 600]
    page.record(observed("2026-11-20 12:00"))
    page.projection.consumed_until = int(instant("2026-11-20 12:30"))
    assert counted("13:00") == 12 * 60 + 30
    assert page.at("2026-11-20 13:00").as_of == instant("2026-11-20 12:30")
    page.projection.consumed_until = None
    assert counted("13:01") == 13 * 60 + 1
    assert page.at("2026-11-20 13:01").as_of == instant("2026-11-20 13:01")


def test_a_day_is_over_once_it_was_observed_to_its_end_or_no_report_is_awaited() -> None:
    """What was not observed of it is unmeasured, as in MonthClosed."""
    page = ProjectedPage({"shop": ("app",)}, "2026-11-20 00:00")
    page.record(state("2026-11-20 00:00", "up"), observed("2026-11-20 22:00"))
    yesterday, today = page.component("2026-11-21 01:29").days
    assert (yesterday.over, yesterday.figure, today.figure) == (False, Figure(22 * HOUR), Figure(0))
    yesterday, today = page.component("2026-11-21 01:30").days
    assert (yesterday.over, yesterday.figure) == (True, Figure(24 * HOUR, 0, 2 * HOUR))
    assert (today.over, today.figure) == (False, Figure(0))
    page.record(observed("2026-11-22 00:00"))
    assert [one.over for one in page.component("2026-11-22 00:01").days] == [True, True, False]


def test_a_component_has_no_days_before_it_was_first_observed() -> None:
    page = ProjectedPage({"shop": ("app",)}, "2026-11-20 00:00")
    assert page.component("2026-11-20 12:00").days == ()
    page.record(state("2026-11-20 12:00", "up"), observed("2026-11-20 13:00"))
    (today,) = page.component("2026-11-20 13:00").days
    assert today.figure == Figure(13 * HOUR, 0, 12 * HOUR, before_start_ms=12 * HOUR)
    assert [str(one.month) for one in page.component("2026-11-20 13:00").months] == ["2026-11-01"]


def test_corrected_days_and_months_are_shown_as_corrected() -> None:
    page = ProjectedPage({"shop": ("app",)}, "2026-11-20 00:00")
    page.record(state("2026-11-20 00:00", "up"), observed("2026-11-23 00:00"))
    page.record(corrected("2026-11-21 10:00", "2026-11-21 11:00", "down"))
    component = page.component("2026-11-23 00:10")
    assert [(one.day.day, one.corrected, one.figure.down_ms) for one in component.days] == [
        (20, False, 0),
        (21, True, HOUR),
        (22, False, 0),
        (23, False, 0),
    ]
    (outage,) = component.outages
    assert (component.months[0].corrected, outage.corrected, outage.down_ms) == (True, True, HOUR)
    (correction,) = component.corrections
    assert (correction.starts_at, correction.ends_at) == (outage.starts_at, outage.ends_at)


def test_maintenance_is_excluded_only_by_terms_that_say_so() -> None:
    page = ProjectedPage({"shop": ("app",)}, "2026-11-20 00:00")
    page.record(state("2026-11-20 00:00", "up"), state("2026-11-21 11:00", "down"))
    page.record(state("2026-11-21 11:30", "up"), observed("2026-11-22 00:00"))
    page.record(announced("2026-11-21 10:00", "2026-11-21 12:00", "2026-11-10 00:00"))
    assert page.component("2026-11-22 00:10").days[1].figure == Figure(24 * HOUR, 0, 0, 30 * MINUTE)
    page.record(published(terms_with(excluded=True), "t", "2026-01-01"), at="2026-11-22 00:10")
    component = page.component("2026-11-22 00:11")
    assert (component.days[1].figure, component.outages) == (Figure(24 * HOUR, 2 * HOUR), ())


def test_thirteen_months_are_shown_and_older_states_are_forgotten() -> None:
    page = ProjectedPage({"shop": ("app",)}, "2026-01-01 00:00")
    for month in range(1, 13):
        page.record(state(f"2026-{month:02d}-10 00:00", "down"), state(f"2026-{month:02d}-10 01:00", "up"))
    page.record(state("2027-06-10 00:00", "down"), state("2027-06-10 01:00", "up"))
    page.record(observed("2027-06-20 00:00"))
    component = page.component("2027-06-20 00:10")
    assert [one.month for one in component.months] == [
        *(date(2027, month, 1) for month in range(6, 0, -1)),
        *(date(2026, month, 1) for month in range(12, 5, -1)),
    ]
    assert str(list(page.at("2027-06-20 00:10").changes)[-1]) == "2026-06-01"
    assert len(component.outages) == 8
    page.at("2027-07-01 00:10")
    remembered = [
        str(format_instant(at))[:7] for at in page.projection.state.targets["app"].timeline.changed_at
    ]
    later = [f"2026-{month:02d}" for month in range(6, 13) for _ in ("down", "up")]
    assert remembered == ["2026-05", *later, "2027-06", "2027-06"]


@pytest.mark.slow
def test_memory_is_bounded_by_fourteen_months_of_changes() -> None:
    """After years with a change every four hours a page that followed them equals one that reads them all at
    once."""
    first, end = instant("2024-05-20 00:00"), instant("2026-11-20 00:00")
    following = ProjectedPage({"shop": ("app",)}, first)
    at_once = ProjectedPage({"shop": ("app",)}, end)
    for number, at in enumerate(range(first, end, 4 * HOUR)):
        event = state(at, ("up", "down", "unmeasured", "down")[number % 4])
        following.record(event)
        at_once.record(event)
        if number % 180 == 0:
            following.at(at)
    assert following.at(end) == at_once.at(end)
    for page in (following, at_once):
        target = page.projection.state.targets["app"]
        assert len(target.timeline.changed_at) == len(target.causes) <= 14 * 31 * 6 + 260
