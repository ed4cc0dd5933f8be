"""An incident costs the credits with its outages, less the credits without them."""

import asyncio

import pytest

from garant.money import parse_amount
from services.status.impact import cost
from services.status.impact.cost import CostCache
from services.status.page.incidents.customers import find_affected
from tests.services.audit.kit.budgets import tight_november
from tests.services.audit.kit.exclusions import excluded
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import (
    Story,
    cancelled,
    changed,
    close_month,
    granted,
    instant,
    november,
    observed,
    started,
    state,
)
from tests.services.status.kit.incidents import cost_of, outage

SHORT, LONG = ("2026-11-03 10:00", "2026-11-03 12:00"), ("2026-11-20 08:00", "2026-11-21 14:00")
BREACH = ("2026-11-12 06:00", "2026-11-12 18:00")
ANOTHER = ("2026-11-10 10:00", "2026-11-10 12:00")


@pytest.mark.parametrize(
    ("own", "others", "is_free"),
    [([SHORT], [], True), ([SHORT], [ANOTHER], False), ([SHORT], [BREACH], True), ([SHORT, LONG], [], False)],
)
def test_the_cost_is_the_difference_to_a_history_without_the_outages(own, others, is_free):
    def close(*outages):
        story = november(*sorted(outages))
        close_month(story)
        return story, sum(credit.amount for credit in granted(story.emitted))

    (story, with_them), (_, without_them) = close(*own, *others), close(*others)
    shares = cost_of(story, *(outage(*times) for times in own)).values()
    assert sum(parse_amount(high) - parse_amount(low) for high, low, _ in shares) == with_them - without_them
    assert (with_them == without_them) is is_free


def test_an_excluded_outage_costs_nothing():
    story = november(LONG)
    close_month(story)
    assert cost_of(story, outage(*LONG))
    story.record(excluded(*LONG))
    assert cost_of(story, outage(*LONG)) == {}


def test_an_outage_that_lasts_counts_until_now_although_the_journal_has_not_heard_of_it_lately():
    story = tight_november()
    story.record(state("2026-11-20 12:00", "down"))
    ongoing = outage("2026-11-20 12:00", None)
    assert cost_of(story.at("2026-11-20 12:10"), ongoing) == {}
    costs = cost_of(story.at("2026-11-20 12:20"), ongoing)
    assert costs["S-1/uptime/2026-11"] == ("3.29", "0.00", True)
    assert len(costs) == 3


def test_a_long_outage_has_its_own_credit_before_it_ends():
    story = Story().at("2026-11-01 00:00")
    story.record(started(), state("2026-11-01 00:00", "up"))
    story.at("2026-11-04 12:00").record(state("2026-11-03 10:00", "down"), observed("2026-11-04 12:00"))
    assert any("/outage/" in credit for credit in cost_of(story, outage("2026-11-03 10:00", None)))


def test_customers_count_if_they_use_the_target_on_a_day_of_the_incident():
    story = Story().at("2026-11-01 00:00")
    story.record(*(started(f"S-{n}", f"A-{n}", ["app" if n < 3 else "db"]) for n in range(1, 5)))
    story.record(cancelled("2026-11-10", "S-2", "A-2"), changed("2026-11-11", "S-3", "A-3", targets=("app",)))

    def affected(targets, start, end):
        found = find_affected(replica_of(story), targets, instant(start), instant(end))
        return {one.account: set(one.targets) for one in found}

    assert affected({"app"}, "2026-11-10 08:00", "2026-11-10 09:00") == {"A-1": {"app"}}
    assert affected({"app"}, "2026-11-09 23:00", "2026-11-11 01:00").keys() == {"A-1", "A-2", "A-3"}
    assert affected(None, "2026-11-12 08:00", "2026-11-12 09:00").keys() == {"A-1", "A-3", "A-4"}


def test_pages_that_ask_together_share_one_calculation_and_a_failure_is_not_kept(monkeypatch):
    calls = []

    def compute(*_):
        calls.append(1)
        if len(calls) == 1:
            raise OSError
        return []

    async def ask():
        cache = CostCache(None, lambda: 0)
        with pytest.raises(OSError):  # noqa: PT011
            await cache.read([])
        return await asyncio.gather(cache.read([]), cache.read([]), cache.read([outage(*SHORT)]))

    monkeypatch.setattr(cost, "compute_cost", compute)
    monkeypatch.setattr(cost, "_REST_FACTOR", 0)
    assert (asyncio.run(ask()), len(calls)) == ([[], [], []], 3)
