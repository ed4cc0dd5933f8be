"""Which downtime rests on a monitor alone, and which credits rest on that. The credits are those of the real
projection, for CHF 3,000 a month."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.structs import replace

from garant.events import Check, Evidence, LocationConfigured, TargetConfigured
from garant.terms import Exact
from garant.time import DAY, MINUTE
from services.audit.figures.unconfirmed_credits import rest_on_monitors
from services.status.page.history.snapshot import decode_snapshot, encode_snapshot, open_projection
from services.status.page.history.target_history import forget_before, staff_corrections
from services.status.registry.targets.latest_results import LatestResult, LatestResults
from services.status.registry.unconfirmed.api import unconfirmed_routes
from services.status.registry.unconfirmed.downtime import find_reported_spans
from services.status.registry.unconfirmed.watch import MonitorWatch, judge_votes
from shared.locations.monitors import NO_SIGN_OF_LIFE, REPEATS_STOPPED
from shared.pages.credits.explanation import _list_reporters
from shared.requests.status.locations import CreditTotal
from shared.settings import KafkaSettings
from tests.services.audit.kit.explanations import explain
from tests.services.sla.kit.other_terms import promise, subscribed, tiers, uptime
from tests.services.sla.kit.story import Story, corrected, granted, observed, started, state
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage, page_config
from tests.services.status.kit.unconfirmed import AGENT, KUMA, START, at, down, page_of, unconfirmed, up

GATUS = Evidence("monitor", "gatus", "reported by Gatus")
TIERS = promise(uptime(credit=tiers(("99.9", "10"), ("99", "25"), ("95", "100"))))


def gap(hour):
    return state(at(hour), "unmeasured")


def trust(location, trusted=True):
    return LocationConfigured(location, "digest", START, "anna", "uptime-kuma", trusted)


@pytest.mark.parametrize(
    ("events", "hours"),
    [
        ([down(1, KUMA), up(2)], [(1, 2)]),
        ([down(1, KUMA, AGENT), up(2)], []),
        ([down(1), up(2)], []),
        ([down(1, KUMA), down(1, AGENT), up(2)], []),
        ([down(1, KUMA), up(2), down(3), up(4)], [(1, 2)]),
        ([down(1, KUMA), observed(at(3))], [(1, 3)]),
        ([down(1, KUMA, GATUS), up(2), trust("gatus")], []),
        ([trust("kuma"), down(1, KUMA), up(2), trust("kuma", trusted=False)], [(1, 2)]),
        (
            [down(1, KUMA), up(5), corrected(at(0), at(2), "down"), corrected(at(3), at(4), "up")],
            [(2, 3), (4, 5)],
        ),
        (
            [
                down(1, KUMA),
                up(2),
                down(3, KUMA),
                up(5),
                down(6, KUMA),
                up(7),
                corrected(at(2), at(4), "down"),
            ],
            [(1, 2), (4, 5), (6, 7)],
        ),
        ([down(1, KUMA), gap(2), up(2.5)], [(1, 2)]),
        ([down(1, KUMA), gap(2), down(2.5), up(3)], [(1, 3)]),
        ([down(1, KUMA), gap(2), down(2.5, AGENT), up(3)], [(1, 2.5)]),
        ([down(1, AGENT), gap(2), down(2.5, KUMA), up(3)], [(2, 3)]),
        ([down(1, KUMA), gap(2), down(100, KUMA), up(101)], [(1, 2), (100, 101)]),
    ],
)
def test_downtime_is_unconfirmed_if_only_untrusted_monitors_voted_for_it(events, hours):
    assert unconfirmed(page_of(*events)) == hours


def test_the_rest_of_an_outage_is_unconfirmed_once_only_a_monitor_votes_down():
    page = page_of(down(1, KUMA, AGENT), gap(5), down(5.5), up(6))
    lone = {("app", at(1)): (at(2), ["kuma"])}
    assert unconfirmed(page, lone) == [(2, 6)]
    assert unconfirmed(page.record(trust("kuma")), lone) == []


def test_neither_age_nor_a_snapshot_confirms_an_outage(tmp_path):
    page = page_of(down(1, KUMA), up(2), down(3, AGENT), up(4))
    forget_before(page.projection.state.targets["app"], START + 900 * DAY)
    saved = decode_snapshot(encode_snapshot(page.projection.state))
    assert unconfirmed(ProjectedPage({"shop": ["app"]}, state=saved)) == [(1, 2)]


def test_a_snapshot_that_an_earlier_release_wrote_of_such_an_outage_is_not_used(tmp_path):
    saved = page_of(down(1, KUMA)).projection.state
    saved.targets["app"].monitors.clear()
    (tmp_path / "snapshot").write_bytes(encode_snapshot(saved))
    assert not open_projection(
        page_config({"shop": ["app"]}), tmp_path / "snapshot", 0, SILENT_AFTER
    ).positions


@pytest.mark.parametrize(
    ("agent", "check", "minutes", "expected"),
    [
        ((60, "down"), "tcp:443", 60, (60, [], False)),
        ((60, "up"), "tcp:443", 60, (10, ["kuma"], True)),
        ((15, "up"), "tcp:443", 15, (10, [], False)),  # the monitor may still be about to notice
        ((20, "down"), "tcp:443", 60, (20, ["kuma"], False)),  # the agent has died
        ((60, "down"), "icmp", 60, (10, ["kuma"], False)),  # that check decides nothing
    ],
)
def test_a_monitor_is_alone_some_minutes_after_the_last_vote_of_an_agent(agent, check, minutes, expected):
    checks = Check("tcp:443", True), Check("icmp", False)
    target = TargetConfigured("app", "App", "app.example", 60, checks, ("kuma", "zurich"), 2, 2, "anna")
    results = {
        ("kuma", "tcp:443"): LatestResult(minutes * MINUTE, "down", None, KUMA.error),
        ("zurich", check): LatestResult(agent[0] * MINUTE, agent[1], None, None),
    }
    since, *votes = judge_votes(target, results, 10 * MINUTE, minutes * MINUTE)
    assert (since / MINUTE, *votes) == expected


@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
async def test_a_tie_is_urgent_and_its_time_stays_unconfirmed_after_a_restart(engine):
    checks = (Check("tcp:443", True),)
    target = TargetConfigured("app", "App", "app.example", 60, checks, ("kuma", "zurich"), 2, 2, "anna")
    page, votes = page_of(target, down(1, KUMA, AGENT)), {}

    def new_watch():
        return MonitorWatch(engine, page.projection, SimpleNamespace(of=lambda _: votes), lambda: page.now)

    async def vote(watch, hour, outcome):
        page.record(observed(at(hour))).now = at(hour)
        votes["kuma", "tcp:443"] = LatestResult(at(hour), "down", None, KUMA.error)
        votes["zurich", "tcp:443"] = LatestResult(at(hour), outcome, None, None)
        return [(name, case.subject) for name, case in await watch.find_conditions()]

    watch = new_watch()
    assert await vote(watch, 2, "down") == []
    assert await vote(watch, 3, "up") == [("monitor_stuck", "kuma")]
    watch = new_watch()
    assert await vote(watch, 4, "down") == []
    page.record(up(5))
    assert await vote(watch, 6, "up") == [("outages_unconfirmed", "app")]
    assert [one[1:3] for one in await watch.read_unconfirmed()] == [(at(2), at(5))]

    page.record(trust("gatus", trusted=False))  # and billing has never asked
    assert ("billing_not_asking", "") in await vote(watch, 7, "up")
    watch.asked_at = at(8)
    assert await vote(watch, 8, "up") == [("outages_unconfirmed", "app")]


def test_the_status_page_calls_a_confirmation_no_correction_unless_it_changes_something():
    def shown(*corrections):
        events = (corrected(at(start), at(end), to) for start, end, to in corrections)
        page = page_of(down(1, KUMA), up(3), down(5, AGENT), up(6), *events)
        return len(staff_corrections(page.projection.state.targets["app"]))

    assert shown((1, 3, "down")) == shown((1.5, 2, "down")) == 0
    assert shown((1, 4, "down")) == shown((1, 3, "up")) == shown((5, 6, "down")) == 1
    assert shown((1, 2, "up"), (1, 3, "down")) == 2


class November:
    """The same events in the journal and in the status service."""

    def __init__(self, story, *events):
        self.story, self.page = story, page_of()
        self.record(
            "2026-12-01 00:00", state("2026-11-01 00:00", "up"), *events, observed("2026-12-01 00:00")
        )
        story.pass_time("2026-12-01 06:00")
        self.credits = granted(story.emitted)

    def record(self, when, *events):
        self.page.record(*events)
        return granted(self.story.at(when).record(*events))

    def rests(self, *credits):
        totals = [
            CreditTotal(
                subscription=one.subscription,
                credit=one.credit,
                total=one.total,
                partition=0,
                offset=one.journal.offset,
            )
            for one in credits or self.credits
        ]
        spans = find_reported_spans(self.page.projection.state, {})
        return list(rest_on_monitors({0: self.story.projection.history}, spans, totals))


@pytest.mark.parametrize(
    ("terms", "seen_hours", "rests"),
    [(TIERS, 0.1, True), (TIERS, 2, False), (TIERS, 7, True), (promise(uptime(credit=Exact())), 8, True)],
)
def test_a_credit_rests_on_a_monitor_only_if_it_would_be_smaller_without(terms, seen_hours, rests):
    month = November(subscribed(terms), down(1, AGENT), up(1 + seen_hours), down(20, KUMA), up(21))
    before = month.story.projection.history.subscriptions["S-1"].uptime_credits.copy()
    assert month.rests() == [rests]
    assert month.story.projection.history.subscriptions["S-1"].uptime_credits == before
    assert month.record("2026-12-10 09:00", corrected(at(20), at(21), "down")) == []
    assert month.rests() == [False]


def test_only_the_outage_that_the_monitor_alone_saw_has_its_credit_held():
    story = Story().at("2026-11-01 00:00")
    story.record(started(starts_on="2026-11-01"))
    month = November(story, down(1, AGENT), up(31), down(100, KUMA), up(130))
    assert ([one.cause for one in month.credits], month.rests()) == (["outage"] * 2, [False, True])


def test_a_total_stays_held_after_its_outage_was_corrected_away():
    month = November(subscribed(TIERS), down(1, AGENT), up(3), down(20, KUMA), up(30))
    denial = corrected(at(20), at(30), "up")
    month.page.record(denial)
    assert month.rests() == [True]  # the journal lacks the correction
    (lower,) = month.record("2026-12-10 09:00", denial)
    assert (lower.total, month.rests(*month.credits, lower)) == (300_00, [True, False])


def test_a_correction_that_brings_no_revision_does_not_confirm_the_other_outages():
    month = November(subscribed(TIERS), down(1, KUMA), up(5), down(20, KUMA), up(22))
    assert month.record("2026-12-10 09:00", corrected(at(1), at(5), "up")) == []
    assert month.rests() == [True]


def test_a_credit_that_the_replica_has_not_reached_is_in_doubt_unless_no_monitor_concerns_it():
    month = November(subscribed(TIERS), down(1, AGENT), up(3), down(20, KUMA), up(21))
    (credit,) = month.credits
    ahead = replace(credit, journal=replace(credit.journal, offset=1_000))
    assert month.rests(credit, ahead) == [False, True]
    month.page.record(trust("kuma"), replace(down(1, GATUS), target="db"), observed(at(2), "db"))
    assert month.rests(ahead) == [False]


def test_the_explanation_names_the_monitor_of_an_outage_that_was_confirmed_in_time():
    confirmed = corrected(at(1), at(3), "down", at=at(4))
    found, _ = explain(November(subscribed(TIERS), down(1, KUMA), up(3), confirmed).story)
    assert _list_reporters(found) == [("kuma", "Uptime Kuma")]


def test_an_outage_keeps_its_votes_when_an_ending_is_taken_back():
    page = page_of(down(1, KUMA), gap(2), down(2), up(3))
    assert unconfirmed(page) == [(1, 3)]
    assert page.projection.state.targets["app"].last_failure.because == (KUMA,)


def test_the_explanation_names_the_monitor_although_an_ending_was_taken_back_in_the_month_before():
    story = subscribed(TIERS).at("2026-12-01 05:00")
    story.record(up(0), down(690, KUMA), gap(691), down(691), up(700))
    story.at("2027-01-01 00:00").record(observed("2027-01-01 00:00"))
    story.pass_time("2027-01-01 07:00")
    found, _ = explain(story, "S-1/uptime/2026-12")
    assert _list_reporters(found) == [("kuma", "Uptime Kuma")]


@pytest.mark.parametrize(("now", "end"), [(3, 3), (500, 2)])
def test_an_outage_lasts_until_now_only_while_its_target_is_reported(now, end):
    """Staff can confirm only the observed time, so the review of any later time would never end."""
    page = page_of(down(1, KUMA), observed(at(2)))
    (span,) = find_reported_spans(page.projection.state, {}, at(now))
    assert span.ends_at == at(end)


@pytest.mark.parametrize(
    ("events", "hours"),
    [
        ([down(1, KUMA), gap(2), observed(at(9))], [(1, 9)]),
        ([down(1, KUMA), gap(2), up(30), down(31, KUMA), gap(32), up(33)], [(1, 30)]),
        ([down(1, KUMA), gap(2), down(3, KUMA), up(4)], [(1, 3)]),
        ([down(1, KUMA), up(2)], [(1, 2)]),  # the expiry has ended a tie
        ([down(0.5, KUMA), gap(0.75), down(1), gap(2), up(3)], [(0.75, 3)]),
        ([down(1, KUMA, AGENT), up(2)], []),
        ([down(1, KUMA), gap(2), up(3), corrected(at(1.5), at(3), "up")], [(1, 1.5)]),
    ],
)
def test_an_expired_outage_and_the_gap_after_it_are_unconfirmed_despite_trust(events, hours):
    assert unconfirmed(page_of(trust("kuma"), *events), expired={("app", at(1), "kuma")}) == hours


@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
async def test_staff_are_asked_about_a_trusted_monitors_outage_until_they_have_decided(engine):
    target = TargetConfigured("app", "App", "app", 60, (Check("monitor", True),), ("kuma",), 2, 2, "anna")
    page = page_of(target, replace(trust("kuma"), repeats_every_s=300), down(1, KUMA))

    async def after_restart(hour, outcome, error=None):
        page.record(observed(at(hour)))
        votes = SimpleNamespace(
            of=lambda _: {("kuma", "monitor"): LatestResult(at(hour), outcome, None, error)}
        )
        watch = MonitorWatch(engine, page.projection, votes, lambda: at(hour))
        assert watch.has_monitors
        spans = [(one.ends_at, watch.has_expired(one)) for one in await watch.read_unconfirmed()]
        return [(name, case.stage) for name, case in await watch.find_conditions()], spans

    assert await after_restart(1.05, "down", KUMA.error) == ([], [])
    assert await after_restart(2, "down", KUMA.error) == ([("monitor_alone", 1)], [])
    assert await after_restart(25, "down", KUMA.error) == ([("monitor_alone", 2)], [])
    page.record(gap(26))
    assert await after_restart(27, "unknown", REPEATS_STOPPED) == ([("outage_expired", 2)], [(at(27), True)])
    page.record(up(28), corrected(at(1), at(27), "down"))
    assert await after_restart(29, "up") == ([("outages_unconfirmed", 0)], [(at(28), True)])
    page.record(corrected(at(27), at(28), "up"))
    assert await after_restart(30, "up") == ([], [])


@pytest.mark.parametrize(("error", "spans"), [(REPEATS_STOPPED, [(at(1), at(5))]), (NO_SIGN_OF_LIFE, [])])
async def test_an_expiry_is_found_in_the_history_when_its_votes_were_not_seen(engine, error, spans):
    """The status service was stopped from before the expiry until after the monitor's next call."""
    unknown = replace(gap(2), because=(replace(KUMA, error=error),))
    page = page_of(trust("kuma"), down(1, KUMA), unknown, up(5), down(6, KUMA), up(7))
    saved = SimpleNamespace(state=decode_snapshot(encode_snapshot(page.projection.state)))
    watch = MonitorWatch(engine, saved, SimpleNamespace(of=lambda _: {}), lambda: at(8))
    found = await watch.read_unconfirmed()
    assert [(one.starts_at, one.ends_at) for one in found] == spans
    assert all(map(watch.has_expired, found))


async def test_after_a_restart_no_credit_is_cleared_before_the_latest_votes_are_read(engine):
    page = page_of(replace(trust("kuma"), repeats_every_s=300), down(1, KUMA), gap(2))
    results = LatestResults(KafkaSettings(), lambda: at(2), print)
    watch = MonitorWatch(engine, page.projection, results, lambda: at(2))
    check = unconfirmed_routes(Mock(read_to_end=AsyncMock()), None, watch, lambda: at(2)).routes[-1].endpoint
    credit = CreditTotal(subscription="S-1", credit="S-1/outage/1", total=100, partition=0, offset=0)
    assert (await check([credit])).unconfirmed is None
    results.is_read = True
    assert (await check([credit])).unconfirmed == [False]
