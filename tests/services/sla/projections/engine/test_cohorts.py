"""Subscriptions on one server share the work, and each still gets its own months and credits."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from garant import events
from garant.events.codec import encode_state
from garant.time import HOUR
from services.sla.projections.engine import findings, sla_projection
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.measures.availability import SubscriptionView, availability_between
from services.sla.projections.promises import uptime
from services.sla.projections.promises.uptime import month_shortfall, shortfall_credit
from services.sla.runtime.sla_snapshots import Snapshot, decode_snapshot
from tests.services.sla.kit.story import (
    Story,
    announced,
    cancelled,
    changed,
    close_month,
    corrected,
    instant,
    lasting,
    months,
    november,
    observed,
    published,
    started,
    state,
    terms_with,
)


def totals(emitted):
    return {each.credit: each.total for each in emitted if isinstance(each, events.CreditGranted)}


def watched_since_november(*subscriptions):
    story = Story().at("2026-11-01 00:00")
    story.record(state("2026-11-01 00:00", "up"), *subscriptions)
    return story


@pytest.mark.parametrize("remembered", [0, 4_096])
def test_each_subscription_is_credited_at_its_own_price_from_its_own_first_day(remembered, monkeypatch):
    monkeypatch.setattr(sla_projection, "_MAX_SHARED", remembered)
    story = watched_since_november(
        started("S-1", price="365.00"),
        started("S-2", price="730.00"),
        started("S-3", price="365.00", starts_on="2026-11-11"),
        started("S-4", price="365.00", starts_on="2026-11-12"),
    )
    emitted = story.observe("2026-11-01 00:00", "2026-11-20 00:00", ("2026-11-10 00:00", "2026-11-12 06:00"))
    assert totals(emitted) == {
        "S-1/outage/2026-11-09T23:00:00.000Z": 300,
        "S-2/outage/2026-11-09T23:00:00.000Z": 600,
        "S-3/outage/2026-11-10T23:00:00.000Z": 200,
    }


def test_a_month_is_judged_once_for_all_servers_that_fared_alike(monkeypatch):
    hours_down = {"a": 5, "b": 5, "c": 5, "d": 1}
    story = watched_since_november(*[started(name, targets=(name,)) for name in hours_down])
    for name, hours in hours_down.items():
        outage = lasting("2026-11-10 00:00", hours * HOUR)
        story.observe("2026-11-01 00:00", "2026-12-01 00:00", outage, target=name)
    monkeypatch.setattr(findings, "month_figures", judged := Mock(wraps=findings.month_figures))
    monkeypatch.setattr(uptime, "_find_next_close", searched := Mock(wraps=uptime._find_next_close))
    assert totals(close_month(story)) == {f"{name}/uptime/2026-11": 329 for name in "abc"}
    assert (judged.call_count, searched.call_count) == (2, 2)


def test_a_credit_is_withdrawn_when_a_correction_makes_its_outage_short():
    story = watched_since_november(started("S-1"), started("S-2", starts_on="2026-11-15"))
    story.observe("2026-11-01 00:00", "2026-11-20 00:00", lasting("2026-11-10 00:00", 25 * HOUR))
    emitted = story.record(corrected("2026-11-10 01:00", "2026-11-11 01:00", "up", "2026-11-20 00:00"))
    assert totals(emitted) == {"S-1/outage/2026-11-09T23:00:00.000Z": 0}


def test_short_outages_of_two_servers_together_earn_a_credit():
    story = watched_since_november(started("S-1"), started("S-2", targets=("app", "db")))
    story.record(state("2026-11-01 00:00", "up", "db"))
    story.at("2026-11-10 20:00").record(state("2026-11-10 00:00", "down"), state("2026-11-10 20:00", "up"))
    story.at("2026-11-11 06:00").record(observed("2026-11-11 06:00"), state("2026-11-10 19:00", "down", "db"))
    assert totals(story.record(state("2026-11-11 05:00", "up", "db"))) == {
        "S-2/outage/2026-11-09T23:00:00.000Z": 658
    }


def test_a_first_month_is_judged_by_the_terms_of_its_own_first_day():
    story = watched_since_november(
        published(terms_with(excluded=True), "excluding", "2026-11-05"),
        started("S-1"),
        started("S-2", starts_on="2026-11-06"),
        announced("2026-11-20 00:00", "2026-11-20 05:00"),
    )
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", ("2026-11-20 00:00", "2026-11-20 05:00"))
    closed = {each.subscription: (each.down_ms, each.excluded_ms) for each in months(close_month(story))}
    assert closed == {"S-1": (5 * HOUR, 0), "S-2": (0, 5 * HOUR)}


def test_a_subscription_that_moved_follows_its_new_server():
    story = watched_since_november(
        started("S-1"), started("S-2"), changed("2026-11-05", "S-2", targets=("new",))
    )
    story.observe("2026-11-01 00:00", "2026-11-09 00:00", target="new")
    emitted = story.observe("2026-11-09 00:00", "2026-11-20 00:00", lasting("2026-11-10 00:00", 25 * HOUR))
    assert totals(emitted) == {"S-1/outage/2026-11-09T23:00:00.000Z": 658}


def test_a_restored_state_has_equal_figures_once():
    story = watched_since_november(started("S-1"), started("S-2"))
    close_month(story)
    restored = decode_snapshot(encode_state(Snapshot(story.projection.history))).history
    [one], [other] = (each.months.values() for each in restored.subscriptions.values())
    assert one.figures is other.figures


def test_the_uptime_credit_of_one_subscription_can_be_asked_for():
    story = november(lasting("2026-11-10 00:00", 4 * HOUR))
    close_month(story)
    history = story.projection.history
    view = SubscriptionView(history.subscriptions["S-1"], history.targets, history.terms)
    [(month, closed)] = view.subscription.months.items()
    spans = availability_between(view, instant("2026-11-01 00:00"), instant("2026-12-01 00:00"))
    shortfall = month_shortfall(view, month, closed.figures, spans, [], ())
    assert shortfall_credit(view, month, shortfall).total == 329


def test_a_correction_after_one_member_s_last_day_counts_for_the_others_alone() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(started("S-1"), started("S-2"), cancelled("2026-12-10", "S-1"))
    story.record(state("2026-11-01 00:00", "up"), observed("2026-12-31 00:00"))
    emitted = story.record(corrected("2026-12-15 00:00", "2026-12-17 00:00", "down"))
    assert [(one.subscription, one.cause) for one in emitted] == [("S-2", "outage")]


def test_findings_are_shared_by_subscriptions_that_differ_only_in_their_price():
    story = watched_since_november(started("S-1", price="365.00"), started("S-2", price="730.00"))
    history, cache = story.projection.history, {}
    first, second = (
        findings_since(SubscriptionView(each, history.targets, history.terms, cache), 0, history.recorded_at)
        for each in history.subscriptions.values()
    )
    assert first is second
