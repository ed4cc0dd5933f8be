"""Adds random exclusions and withdrawals to any random history."""

from random import Random

from tests.system.oracle.clock import DAY, HOUR, parse, show
from tests.system.oracle.history import START_EVENTS
from tests.system.oracle.random_histories import DELAYS, MINUTE, NEAR, history
from tests.system.oracle.random_plan_histories import plan_history
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v4_histories import v4_history

LENGTHS = (-1, 0, MINUTE, 20 * MINUTE, HOUR, HOUR, 5 * HOUR, 5 * HOUR, DAY, 3 * DAY, 40 * DAY)


def exclusion_history(seed):
    """A history of any form with exclusions. One subscription has a twin, with which it shares results."""
    lines = (history, plan_history, v3_history, v4_history)[seed % 4](seed // 4)
    first = next(one["event"]["subscription"] for one in lines if one["event"]["type"] in START_EVENTS)
    twins = [
        {**one, "event": {**one["event"], "subscription": "twin"}}
        for one in lines
        if one["event"]["type"].startswith("Subscription") and one["event"].get("subscription") == first
    ]
    return add_exclusions([*lines, *twins], Random(f"exclusions {seed}"))


def add_exclusions(lines, rng):
    """Most exclusions lie near downtime. Some reuse an id, come in advance, or are invalid."""
    events, end = [one["event"] for one in lines], max(parse(one["recorded_at"]) for one in lines)
    subscriptions = [one["subscription"] for one in events if one["type"] in START_EVENTS] + ["elsewhere"]
    down = [one for one in events if one.get("state") == "down" or one.get("failed") or "announced_at" in one]
    added = []
    for near in rng.choices(down, k=rng.choice((2, 4, 8))) if down else ():
        starts = parse(near.get("starts_at") or near.get("from") or near["at"]) + rng.choice(NEAR)
        at = min(end, starts + rng.choice((-DAY, *DELAYS)))
        ids = {"exclusion": f"X-{rng.randrange(6)}", "target": near["target"], "author": "staff-7"}
        event = {"type": "DowntimeExcluded", **ids, "cause": "The provider failed"}
        event |= {"starts_at": show(starts), "ends_at": show(starts + rng.choice(LENGTHS))}
        if rng.random() < 0.5:
            event["subscriptions"] = rng.choices(subscriptions, k=rng.choice((0, 1, 1, 1, 2, 2)))
        added.append((at, event))
        for _ in range(rng.choice((0, 0, 0, 1, 2))):
            added.append((min(end, at + rng.choice((-1, *DELAYS))), {"type": "ExclusionWithdrawn", **ids}))
    new = [{"recorded_at": show(at), "event": {**event, "at": show(at)}} for at, event in added]
    return sorted([*new, *lines], key=lambda line: line["recorded_at"])
