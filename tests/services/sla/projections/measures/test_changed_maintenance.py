"""Maintenance that is changed keeps the notice of the time that was announced before."""

from __future__ import annotations

import pytest

from garant.events import RulesCorrected
from garant.terms import Maintenance
from garant.time import MINUTE
from services.sla.projections.measures.timeline import change_maintenance
from tests.services.sla.kit.other_terms import promise, subscribed, uptime
from tests.services.sla.kit.story import announced, instant, maintenance_cancelled, months, observed, state

MARKER = "marker"


def on_tenth(time):
    return time if "-" in time else f"2026-11-10 {time}"


def run(*steps, notice_hours=48, marked=True):
    """Minutes that are excluded and down in November. Maintenance from 10:00 to 12:00 on the tenth is
    announced in time, and the target is down from 10:00 to 12:20. A step is its time, followed by a new start
    and end, by `MARKER`, or by nothing for a cancellation."""
    story = subscribed(promise(uptime(maintenance=Maintenance(True, notice_hours))))
    story.record(*[RulesCorrected()] * marked)
    story.record(state("2026-11-01 00:00", "up"), announced(on_tenth("10:00"), on_tenth("12:00")))
    timed = [(on_tenth(at), state(on_tenth(at), now)) for at, now in (("10:00", "down"), ("12:20", "up"))]
    for at, *times in steps:
        if times == [MARKER]:
            event = RulesCorrected()
        else:
            event = announced(*map(on_tenth, (*times, at))) if times else maintenance_cancelled(on_tenth(at))
        timed.append((on_tenth(at), event))
    for at, event in sorted(timed, key=lambda one: one[0]):
        story.at(at).record(event)
    story.at("2026-12-01 00:00").record(observed("2026-12-01 00:00"))
    story.pass_time("2026-12-01 06:00")
    month = months(story.emitted)[-1]
    return month.excluded_ms // MINUTE, month.down_ms // MINUTE


@pytest.mark.parametrize(
    ("step", "minutes"),
    [
        (("11:50", "10:00", "12:20"), (120, 20)),
        (("11:00", "10:00", "11:30"), (90, 50)),
        (("08:00", "09:00", "12:00"), (120, 20)),
        (("08:00", "11:00", "13:00"), (60, 80)),
        (("11:00", "10:30", "12:00"), (120, 20)),
        (("2026-11-05 00:00", "10:00", "12:20"), (140, 0)),
        (("2026-11-08 11:00", "10:00", "12:20"), (140, 0)),
    ],
)
def test_only_added_time_needs_its_own_notice(step, minutes):
    assert run(step) == minutes


def test_time_that_is_added_after_it_has_begun_has_no_notice():
    assert run(("11:50", "10:00", "12:20"), notice_hours=0) == (140, 0)
    assert run(("12:10", "10:00", "12:20"), notice_hours=0) == (120, 20)


@pytest.mark.parametrize("times", [(), ("10:00", "11:10"), ("09:00", "14:00"), ("20:00", "22:00")])
@pytest.mark.parametrize("at", ["08:00", "11:00"])
def test_a_change_and_its_reversal_change_nothing(at, times):
    assert run((at, *times), ("11:30", "10:00", "12:00")) == run() == (120, 20)


def test_time_that_has_passed_stays_excluded_when_the_rest_is_postponed():
    postponed = "11:00", "20:00", "22:00"
    assert (
        run(postponed)
        == run(postponed, ("11:30",))
        == run(postponed, ("20:30", "20:00", "21:00"))
        == (60, 80)
    )
    assert run(("08:00", "20:00", "22:00")) == (0, 140)


def test_a_target_is_under_maintenance_in_the_passed_time_and_in_the_new_time():
    planned = None
    for times in (("10:00", "12:00", "08:00"), ("10:00", "13:00", "09:00"), ("20:00", "22:00", "12:30")):
        planned = change_maintenance(planned, announced(*map(on_tenth, times)))
    spans = ("10:00", "12:30"), ("20:00", "22:00")
    assert planned.spans == [(instant(on_tenth(start)), instant(on_tenth(end))) for start, end in spans]


def test_an_id_that_is_used_again_keeps_the_earlier_maintenance():
    assert run(("13:00", "2026-11-17 10:00", "2026-11-17 12:00")) == (240, 20)


def test_without_the_marker_the_last_announcement_replaces_the_others():
    assert run(("11:50", "10:00", "12:20"), marked=False) == (0, 140)


@pytest.mark.parametrize(("at", "minutes"), [("11:40", (120, 20)), ("12:19", (120, 20)), ("12:20", (0, 140))])
def test_maintenance_that_is_over_at_the_marker_stands(at, minutes):
    assert run(("11:50", "10:00", "12:20"), (at, MARKER), marked=False) == minutes


def test_maintenance_that_stood_follows_the_corrected_rule_once_it_is_announced_again():
    steps = ("11:50", "10:00", "12:20"), ("13:00", MARKER), ("14:00", "10:00", "12:20")
    assert run(*steps, marked=False) == (120, 20)
