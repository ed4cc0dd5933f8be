"""The model on its own: the states of targets, and what holds for the random histories. The examples in
tests/services/sla/projections are about it, too."""

from collections.abc import Callable
from datetime import date
from typing import Any

import pytest

from tests.system.oracle.clock import HOUR, day_start, parse, show
from tests.system.oracle.model import emitted_events
from tests.system.oracle.random_histories import history, probe_history
from tests.system.oracle.random_support_histories import support_history
from tests.system.oracle.target_states import WEAK_VOTES, judge_slot, state_changes, uptime_events

Line = dict[str, Any]
ALWAYS = {"MonthClosed", "CreditGranted", "CreditAdjusted", "TermsNoticeDue", "EventRejected"}
QUOTA = {"QuotaOpened", "QuotaChanged"}
SUPPORT = {
    *("ResponseDue", "ResponseAtRisk", "ResponseMet", "ResponseMissed", "ResponseLate", "TicketUncovered"),
    *("QuotaUsed", "QuotaWarned", "QuotaRestored"),
}


def recorded(**event: Any) -> Line:
    return {"recorded_at": "", "event": event}


def changes_of(script: str, locations: int = 1, confirm: int = 2) -> list[tuple[str, str]]:
    """Changes of state by hourly slots from midnight: a letter for each location, `-` for an absent slot."""
    names = ["bern", "genf", "zug"][:locations]
    checks = [{"check": "icmp", "required": True}]
    about = {"target": "T-1", "interval_s": 3600, "checks": checks, "locations": names}
    lines = [recorded(type="TargetDeclared", **about, confirm_down=confirm, confirm_up=confirm)]
    outcome = {"u": "up", "d": "down", "?": "unknown"}
    for number, votes in enumerate(script.split()):
        slot = show(day_start(date(2026, 11, 1)) + number * HOUR)
        for name, letter in zip(names, votes, strict=False):
            if votes != "-":
                result = {"target": "T-1", "check": "icmp", "location": name, "slot": slot}
                lines.append(recorded(type="ProbeResult", **result, outcome=outcome[letter]))
    first = day_start(date(2026, 11, 1))
    line: dict[int, str] = {}
    for _, event in uptime_events(lines):
        if event["type"] == "TargetStateChanged":
            line[(parse(event["at"]) - first) // HOUR] = event["state"]
    return [(str(at), line[at]) for at in sorted(line)]


@pytest.mark.parametrize(
    ("script", "line"),
    [
        ("u", []),
        ("u u u d u d", [("0", "up")]),
        ("u u d d u d u u", [("0", "up"), ("2", "down"), ("6", "up")]),
        # An unmeasured slot shows, and does not break the run it lies in.
        ("u u d ? d", [("0", "up"), ("2", "down"), ("3", "unmeasured"), ("4", "down")]),
        ("u u ? u", [("0", "up"), ("2", "unmeasured"), ("3", "up")]),
        ("u u ? d d", [("0", "up"), ("2", "unmeasured"), ("3", "down")]),
        ("u u ? d u", [("0", "up"), ("2", "unmeasured"), ("3", "up")]),
        # One absent slot is two intervals; two absent ones are more.
        ("u u - u", [("0", "up")]),
        ("u u - - u", [("0", "up"), ("2", "unmeasured"), ("4", "up")]),
        # Six hours from the first absent slot to the next measured one keep the run, seven do not.
        ("u u d - - - - - - d", [("0", "up"), ("2", "down"), ("3", "unmeasured"), ("9", "down")]),
        ("u u d - - - - - - - d", [("0", "up"), ("3", "unmeasured"), ("10", "up")]),
        ("u u d - - - - - - - d d", [("0", "up"), ("3", "unmeasured"), ("10", "down")]),
    ],
)
def test_runs_of_slots(script: str, line: list[tuple[str, str]]) -> None:
    assert changes_of(script) == line


@pytest.mark.parametrize(
    ("script", "line"),
    [
        ("uu uu ud ud", [("0", "up")]),
        ("uu uu dd dd ud ud", [("0", "up"), ("2", "down")]),
        ("uu uu d? d?", [("0", "up"), ("2", "down")]),
        ("uu uu ?? uu", [("0", "up"), ("2", "unmeasured"), ("3", "up")]),
    ],
)
def test_votes_of_two_locations(script: str, line: list[tuple[str, str]]) -> None:
    """A tie keeps the last verdict; `unknown` is no vote."""
    assert changes_of(script, locations=2) == line


@pytest.mark.slow
@pytest.mark.parametrize(
    ("history", "seeds", "kinds"),
    [
        (history, range(30), ALWAYS | QUOTA),
        # 72 is the first in which a credit is adjusted.
        (support_history, (*range(40), 72), ALWAYS | QUOTA | SUPPORT),
    ],
)
def test_random_histories_are_valid_and_the_same_every_time(
    history: Callable[[int], list[Line]], seeds: range, kinds: set[str]
) -> None:
    """Recorded times never go back, and the histories reach every kind of event."""
    found = set()
    for seed in seeds:
        lines = history(seed)
        assert lines == history(seed)
        times = [line["recorded_at"] for line in lines]
        assert times == sorted(times)
        found |= {event["type"] for event in emitted_events(lines)}
    assert found == kinds


def test_later_entries_change_no_earlier_event() -> None:
    for seed in range(12):
        lines = support_history(seed)
        part = emitted_events(lines[: len(lines) // 2])
        assert emitted_events(lines)[: len(part)] == part


def test_the_changes_of_state_add_up_to_the_timeline() -> None:
    """No event must be withdrawn later: the events of every prefix give the states of that prefix."""
    lines = probe_history(3)
    about = next(line["event"] for line in lines if line["event"]["type"] == "TargetDeclared")
    published: dict[int, str] = {}
    for _, event in uptime_events(lines):
        if event["type"] == "TargetStateChanged":
            published[parse(event["at"])] = event["state"]
    votes: dict[int, dict[tuple[str, str], str]] = {}
    for line in lines:
        if (event := line["event"])["type"] == "ProbeResult":
            outcome = WEAK_VOTES.get(event["error"], event["outcome"])
            votes.setdefault(parse(event["slot"]), {})[event["check"], event["location"]] = outcome
    merged: list[tuple[int, str]] = []
    for at in sorted(published):
        if not merged or merged[-1][1] != published[at]:
            merged.append((at, published[at]))
    assert len(merged) > 5
    assert merged == state_changes(about, {slot: judge_slot(about, votes, slot) for slot in votes})
