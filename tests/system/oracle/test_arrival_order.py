"""Orders of arrival that give the same deadlines give the same totals and months, under caps too."""

from random import Random

import pytest

from tests.kit.effort import tries
from tests.system.oracle.clock import DAY, parse, show
from tests.system.oracle.compare import replay_with_product
from tests.system.oracle.random_exclusions import add_exclusions
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v4_histories import v4_history
from tests.system.oracle.random_v5_histories import v5_history


def decides_deadline(event, following):
    if event["type"].startswith(("Terms", "SubscriptionStarted", "TicketOpened", "SeverityChanged")):
        return True
    if event["type"].startswith("Subscription"):
        return any(one["type"] == "TicketOpened" for one in following)
    return any(one["type"] == "SeverityChanged" and one["ticket"] == event.get("ticket") for one in following)


def delay_news(lines, rng):
    """Events about the same thing keep their order, because the later one wins."""
    events, end = [line["event"] for line in lines], parse(lines[-1]["recorded_at"])
    delayed, latest = [], {}
    for number, event in enumerate(events):
        at = parse(lines[number]["recorded_at"])
        if not decides_deadline(event, events[number + 1 :]):
            names = ("target", "ticket", "subscription", "at", "through")
            subject = event.get("maintenance") or event.get("exclusion") or tuple(map(event.get, names))
            at = latest[subject] = max(latest.get(subject, 0), rng.choice((at, rng.randint(at, end))))
        delayed.append({"recorded_at": show(at), "event": event})
    return sorted(delayed, key=lambda line: line["recorded_at"])


def history_with_exclusions(seed):
    return add_exclusions(v3_history(seed), Random(seed))


def outcome(lines):
    emitted = replay_with_product(lines)
    totals = {one["credit"]: one["total"] for one in emitted if "credit" in one}
    months = {(one["subscription"], one["month"]): one for one in emitted if "month" in one}
    return (
        {one["ticket"]: one["due_at"] for one in emitted if one["type"] == "ResponseDue"},
        {credit: total for credit, total in totals.items() if total != "0.00"},
        {key: {**one, "revision": 0, "journal": None} for key, one in months.items() if one["window_ms"]},
    )


@pytest.mark.parametrize("random_history", [v3_history, v4_history, v5_history, history_with_exclusions])
@pytest.mark.parametrize("seed", range(tries(40)))
def test_delayed_news_gives_the_same_totals(random_history, seed):
    lines = random_history(seed)
    # A month stays closed when news comes that would close it later. All terms close it within 40 days.
    last = {**lines[-1], "recorded_at": show(parse(lines[-1]["recorded_at"]) + 40 * DAY)}
    assert outcome([*delay_news(lines, Random(seed)), last]) == outcome([*lines, last])
