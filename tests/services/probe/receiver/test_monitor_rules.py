"""Which of a monitor's reports holds, how the monitor votes, and what it reported too late."""

from __future__ import annotations

import json
import random

import pytest

from garant.events import MAX_CHANGES, LocationHeard
from garant.events.probe import PRESUMED_UP, STILL_UP
from garant.time import HOUR, MINUTE, SECOND, Instant
from shared.locations import monitors
from shared.locations.formats import read_call
from shared.locations.monitors import Report
from tests.services.probe.kit.receiver import alert_call, location, target
from tests.services.sla.kit.probe_story import T0, UptimeStory, declared, result

KUMA = location("kuma", "json")
DAY_S = 1_793_491_200


def alert_after(*calls, monitor=KUMA):
    """Each call is a state, its time or None, and when it arrives; times are in minutes."""
    alert = None
    for state, at, arrival, *is_reminder in calls:
        report = Report("shop", state, at and at * MINUTE, "", *is_reminder)
        alert = monitors.add_report(alert, monitor, report, arrival * MINUTE)
    return alert


def missed(*calls):
    spans = monitors.find_missed_spans(alert_after(*calls), 0, MINUTE)
    return [(one.state, one.starts_at and one.starts_at // MINUTE, one.ends_at // MINUTE) for one in spans]


def test_the_newest_change_holds_in_whatever_order_and_however_often_calls_arrive():
    chance = random.Random(62)
    for count in (1, 2, 3, 10, MAX_CHANGES + 7):
        changes = [("up" if number % 2 else "down", number + 1) for number in range(count)]
        calls = changes + chance.choices(changes, k=count)
        chance.shuffle(calls)
        alert = alert_after(*((state, at, 100 + number) for number, (state, at) in enumerate(calls)))
        assert [(one.state, one.at // MINUTE) for one in alert.changes] == changes[-MAX_CHANGES:]


@pytest.mark.parametrize(
    ("calls", "spans"),
    [
        ([("down", 10, 10), ("up", 20, 20)], []),
        ([("down", 10, 15)], [("down", 10, 16)]),  # up to the first slot that has its vote
        ([("down", 10, 10), ("up", 20, 25)], [("up", 20, 26)]),
        ([("down", 10, 30), ("up", 20, 30)], [("down", 10, 20), ("up", 20, 31)]),
        ([("up", 20, 20)], [("down", None, 20)]),
        ([("up", 20, 20), ("down", 10, 21)], [("down", 10, 20)]),
        ([("down", 10, 10), ("down", 40, 40)], [("up", None, 40)]),
        ([("down", 10, 10), ("down", 40, 40, True)], []),
        ([("down", 10, 10), ("down", 40, 40), ("up", 40, 40)], []),  # as 0.4.0 stored Grafana's calls
        ([("down", None, 10), ("down", None, 40), ("up", None, 50), ("up", None, 51)], []),
        ([("down", None, 10), ("up", None, 20), ("up", None, 90)], [("down", None, 90)]),
    ],
)
def test_late_and_lost_calls_leave_spans_for_staff_to_correct(calls, spans):
    assert missed(*calls) == spans


def better_stack(*calls):
    """Each call is about the incident that began at some minute: its state, that minute, and its arrival."""
    alert = None
    for state, start, arrival in calls:
        body = {"name": "shop", "state": state, "at" if state == "down" else "since": DAY_S + start * 60}
        for report in read_call("better-stack", json.dumps(body).encode()):
            alert = monitors.add_report(alert, KUMA, report, DAY_S * SECOND + arrival * MINUTE)
    return [one.state for one in alert.changes]


def test_the_repeated_end_of_an_earlier_outage_does_not_end_the_present_one():
    first = ("down", 10, 10), ("up", 10, 20)
    assert better_stack(*first, ("down", 30, 30), ("up", 10, 31)) == ["down", "up", "down"]
    assert better_stack(*first, ("up", 10, 60)) == ["down", "up"]
    assert better_stack(first[0], ("down", 30, 30), ("up", 10, 31)) == ["down", "down"]
    assert better_stack(first[0], ("down", 30, 30), ("up", 30, 31)) == ["down", "down", "up"]


def test_a_call_without_a_time_is_the_newest_whatever_the_clocks_say():
    assert better_stack(("down", 18, 10), ("up", 18, 15)) == ["down", "up"]  # the monitor's clock is ahead
    set_back = alert_after(("down", None, 60), ("up", None, 5))
    assert not monitors.is_down(set_back, KUMA)


def test_an_outage_that_staff_have_cleared_stays_over_until_the_next_one():
    cleared = location("kuma", "json", cleared={"shop": Instant(15 * MINUTE)})
    assert monitors.is_down(alert_after(("down", 10, 10)), KUMA)
    for call, is_down in {
        ("down", 10, 20): False,
        ("down", 20, 20): True,
        ("down", None, 20): True,
        ("down", 20, 20, True): True,
    }.items():
        assert monitors.is_down(alert_after(("down", 10, 10), call, monitor=cleared), cleared) is is_down


def test_a_name_belongs_to_the_chosen_target_or_to_an_assigned_one_that_is_called_so():
    chosen = location("kuma", "json", names={"api": "shop", "Old": "removed"})
    targets = {one: target(one, "kuma") for one in ("shop", "api")}
    found = monitors.match_names(["api", "API", "SHOP", "Old", "blog"], chosen, targets)
    assert found == {"api": "shop", "API": "api", "SHOP": "shop"}


@pytest.mark.parametrize(
    ("silent_after_s", "heard_ago", "has_outage", "has_agents", "vote"),
    [
        (600, 600 * SECOND, False, True, ("unknown", STILL_UP)),
        (600, 601 * SECOND, False, False, ("unknown", monitors.NO_SIGN_OF_LIFE)),
        (600, 601 * SECOND, True, False, ("unknown", monitors.NO_SIGN_OF_LIFE)),
        (None, None, False, False, ("unknown", monitors.NEVER_CALLED)),
        (None, 999 * HOUR, False, False, ("up", None)),
        (None, 0, False, True, ("unknown", monitors.NO_OUTAGE_REPORTED)),
        (None, 999 * HOUR, True, True, ("down", "reported by Gatus")),
    ],
)
def test_a_monitor_that_may_be_dead_cannot_outvote_agents(
    silent_after_s, heard_ago, has_outage, has_agents, vote
):
    monitor, now = location("kuma", "json", silent_after_s=silent_after_s), 1_000 * HOUR
    heard = None if heard_ago is None else LocationHeard("kuma", Instant(now - heard_ago))
    silence = monitors.explain_silence(monitor, heard, now)
    options = {"has_outage": has_outage, "has_agents": has_agents, "is_alone": not has_agents}
    assert monitors.vote(monitor, "Gatus", silence, **options) == vote


@pytest.mark.parametrize(
    ("locations", "state"),
    [
        ("down quiet", "down"),
        ("down lively", "down"),
        ("down lively lively", "down"),
        ("alerting quiet", "down"),
        ("alerting lively lively", "down"),
        ("alerting up lively", "up"),
        ("quiet", "up"),
        ("quiet quiet", "up"),
        ("unknown lively", "up"),
        ("unknown quiet", "unmeasured"),
    ],
)
def test_a_monitor_that_reports_no_outage_decides_only_if_nobody_has_measured(locations, state):
    """Agents are named after their result. A lively monitor sends heartbeats, and a quiet one does not."""
    kinds = {f"at-{number}": kind for number, kind in enumerate(locations.split())}
    agents = {name for name, kind in kinds.items() if kind in ("up", "down", "unknown")}
    story = UptimeStory(declared(locations=list(kinds), confirm_down=1, confirm_up=1))
    story.vote(0, "u" * len(kinds), locations=list(kinds))
    for name, kind in kinds.items():
        monitor = location(name, "json", silent_after_s=600 if kind == "lively" else None)
        options = {"has_outage": kind == "alerting", "has_agents": bool(agents), "is_alone": len(kinds) == 1}
        outcome, error = (kind, None) if name in agents else monitors.vote(monitor, "Gatus", None, **options)
        story.record(result(T0 + MINUTE, outcome, name, error=error), T0 + MINUTE + SECOND)
    assert story.changes()[-1][1] == state


ALERTMANAGER = location("main", "alertmanager", repeats_every_s=300)


def minute(number):
    return number and Instant(DAY_S * SECOND + number * MINUTE)


def alertmanager(*calls, monitor=ALERTMANAGER):
    """Each call is the minute of an alert's start, of its end or None, and of its arrival."""
    alert = None
    for start, end, arrival in calls:
        for report in read_call("alertmanager", json.dumps(alert_call(minute(start), minute(end))).encode()):
            alert = monitors.add_report(alert, monitor, report, minute(arrival))
    return alert


RESOLVED = (10, None, 10), (10, 20, 20)


@pytest.mark.parametrize(
    ("calls", "changes"),
    [
        ([(10, 20, 21)], []),
        ([(10, None, 22), (10, None, 27)], [("down", 22)]),
        ([(10, None, 22), (10, 40, 40)], [("down", 22), ("up", 40)]),
        ([(12, None, 22), (12, 40, 40)], [("down", 22), ("up", 40)]),  # the other server began later
        ([(10, None, 22), (10, 21, 23)], [("down", 22), ("up", 23)]),
        ([(10, None, 22), (10, 20, 23), (10, None, 24)], [("down", 22), ("up", 23), ("down", 24)]),
        ([(30, None, 30), (10, 20, 31), (10, None, 32)], [("down", 30)]),
        ([(30, None, 30), (40, 40, 40)], [("down", 30), ("up", 40)]),  # Grafana 12
    ],
)
def test_an_alert_that_fires_again_is_down_from_its_arrival_and_needs_no_correction(calls, changes):
    alert = alertmanager(*RESOLVED, *calls)
    assert [(one.state, one.at) for one in alert.changes[2:]] == [
        (state, minute(at)) for state, at in changes
    ]
    assert not list(monitors.find_missed_spans(alert, 0, MINUTE))


def test_only_its_own_end_resolves_an_alert_that_fires_again():
    assert monitors.is_down(alertmanager(*RESOLVED, (10, None, 22), (1, 5, 23)), ALERTMANAGER)


def test_an_outage_that_staff_ended_during_a_silence_returns_when_its_alert_does():
    cleared = location("main", "alertmanager", cleared={"shop": minute(30)})
    alert = alertmanager((10, None, 10), (10, None, 50), monitor=cleared)
    assert (monitors.is_down(alert, cleared), alert.changes[-1].at) == (True, minute(50))


@pytest.mark.parametrize(
    ("every_s", "calls", "last_minute"),
    [
        (300, [(10, None, 10)], 25),
        (300, [(10, None, 10), (10, None, 90)], 105),
        (300, [(10, None, 10), (10, None, 15), (1, 2, 20), (1, 2, 21)], 30),  # those are about another outage
        (300, [*RESOLVED, (10, None, 22), (10, None, 27)], 42),
        (None, [*RESOLVED, (10, None, 22)], 202),  # a stray copy, at a location of an earlier release
    ],
)
def test_an_outage_expires_three_intervals_after_its_last_repeat(every_s, calls, last_minute):
    monitor = location("main", "alertmanager", repeats_every_s=every_s)
    alert = alertmanager(*calls, monitor=monitor)
    assert [monitors.has_expired(alert, monitor, minute(last_minute) + ms) for ms in (0, 1)] == [False, True]


@pytest.mark.parametrize("repeat", [("down", 20, 20, True), ("down", None, 20), ("down", 10, 20)])
def test_every_kind_of_repeat_renews_an_outage_and_only_a_monitor_that_repeats_needs_one(repeat):
    monitor = location("kuma", "json", repeats_every_s=300)
    alert = alert_after(("down", 10, 10), repeat, monitor=monitor)
    assert [monitors.has_expired(alert, monitor, at * MINUTE) for at in (35, 36)] == [False, True]
    assert not monitors.has_expired(alert, KUMA, 999 * HOUR)


@pytest.mark.parametrize(("is_reported", "error"), [(False, PRESUMED_UP), (True, STILL_UP)])
def test_a_monitor_ends_no_outage_that_another_one_has_not_ended(is_reported, error):
    options = {"has_outage": False, "has_agents": False, "is_alone": False, "is_reported": is_reported}
    assert monitors.vote(location("gatus", "json"), "Gatus", None, **options) == ("unknown", error)
