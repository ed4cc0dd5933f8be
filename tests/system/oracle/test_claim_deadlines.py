"""A further correction or exclusion never shortens the deadline of a claim."""

from datetime import date
from random import Random

import pytest

from tests.kit.effort import tries
from tests.system.oracle.compare import replay_with_product
from tests.system.oracle.periods import period_named
from tests.system.oracle.random_v5_histories import correction_of_downtime, v5_history


def last_outage_days(events, last_line):
    """The day from which each uptime credit's claim runs.

    All events are recorded in advance, so no deadline survives merely because it was published earlier.
    Only that memory protects the part of an outage that lies after the period, so days are cut off there.
    """
    lines = [{"recorded_at": "2019-12-01T00:00:00.000Z", "event": event} for event in events]
    days = {}
    for one in replay_with_product([*lines, last_line]):
        if one.get("cause") == "uptime" and (claim := one.get("calculation", {}).get("claim")):
            days[one["credit"]] = min(date.fromisoformat(claim["until"]), period_named(one["period"]).after)
    return days


def as_exclusion(correction, name):
    kept = {field: correction[field] for field in ("target", "starts_at", "ends_at", "author", "at")}
    return {"type": "DowntimeExcluded", **kept, "exclusion": name, "cause": "The provider failed"}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(tries(40)))
def test_a_further_correction_or_exclusion_never_shortens_a_deadline(seed):
    rng, lines = Random(seed), v5_history(seed)
    events = [line["event"] for line in lines if "ticket" not in line["event"]]
    for event in (one for one in events if "terms" in one):
        event["form"] = 5
        for sections in (event["terms"], *event["terms"].get("plans", {}).values()):
            sections["credits"] = {"claim": {"within_days": 0, "from": "outage"}}
    before = last_outage_days(events, lines[-1])
    for number in range(6):
        _, correction = correction_of_downtime(rng, events)
        events.append(as_exclusion(correction, f"further-{number}") if number % 2 else correction)
        after = last_outage_days(events, lines[-1])
        shortened = {name: (before[name], day) for name, day in after.items() if day < before.get(name, day)}
        assert shortened == {}, events[-1]
        before |= after
