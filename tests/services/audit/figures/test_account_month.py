"""A customer's month shows what the projection's events say, and what no event has."""

from __future__ import annotations

from datetime import date
from decimal import Decimal

import pytest
from msgspec.structs import replace

from garant import events
from garant.client.status.account_month import AccountMonth
from garant.errors import NotFound, Unavailable
from garant.terms import BUILT_IN, Allowances, Cap, CreditTerms, FirstResponseTerms, Termination
from garant.time import MINUTE
from services.audit.figures.account_month import read_account_month
from services.audit.reports.report_months import tally_account
from tests.services.audit.kit.months import read, story_of
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit import other_terms, support_story
from tests.services.sla.kit.story import (
    HOUR,
    cancelled,
    close_month,
    corrected,
    instant,
    november,
    observed,
    started,
    state,
)
from tests.services.sla.kit.support_story import answered, logged, opened, withdrawn
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_exclusions import exclusion_history
from tests.system.oracle.random_plan_histories import plan_history, plan_support_history
from tests.system.oracle.random_successor_histories import successor_history
from tests.system.oracle.random_v4_histories import v4_history


def test_a_gap_that_is_not_bridged_is_named_in_one_outage():
    story = november(("2026-11-10 10:00", "2026-11-10 22:00"))
    story.record(state("2026-11-10 11:00", "unmeasured"), state("2026-11-10 21:00", "down"))
    close_month(story)
    (outage,) = read(story).subscriptions[0].outages
    assert (outage.starts_at, outage.ends_at) == (instant("2026-11-10 10:00"), instant("2026-11-10 22:00"))
    assert (outage.down_ms, outage.counted_ms, outage.gap_ms) == (2 * HOUR, 2 * HOUR, 10 * HOUR)


def test_a_closed_month_has_its_verdict_and_its_outages():
    story = november(("2026-11-10 10:00", "2026-11-10 16:00"))
    close_month(story)
    figures = read(story)
    (month,) = figures.subscriptions
    assert (month.revision, month.uptime.uptime_percent, month.uptime.met) == (1, "99.166", False)
    assert [(each.starts_at, each.down_ms, each.targets, each.is_corrected) for each in month.outages] == [
        (instant("2026-11-10 10:00"), 6 * HOUR, ["app"], False)
    ]
    assert figures.months == ["2026-11", "2026-12"]
    assert AccountMonth.model_validate_json(figures.model_dump_json()) == figures


def test_an_outage_goes_on_between_reports_until_these_are_overdue():
    story = support_story.subscribed()
    story.record(state("2026-11-01 00:00", "up"))
    story.at("2026-11-02 00:02").record(state("2026-11-02 00:00", "down"))
    (month,) = read(story, None, now="2026-11-02 01:00").subscriptions
    assert (month.uptime.down_ms, month.uptime.uptime_percent, month.uptime.met) == (HOUR, "96.000", None)
    assert (month.outages[0].is_ongoing, month.closes_at) == (True, instant("2026-12-01 06:00"))
    (month,) = read(story, None, now="2026-11-02 02:00").subscriptions
    assert (month.uptime.down_ms, month.uptime.unmeasured_ms) == (0, 2 * HOUR)


def test_an_outage_across_the_end_of_a_month_counts_its_part_in_each():
    story = support_story.subscribed()
    story.observe("2026-11-01 00:00", "2026-12-02 00:00", ("2026-11-30 23:00", "2026-12-01 02:00"))
    outages = [read(story, month).subscriptions[0].outages[0] for month in ("2026-11", "2026-12")]
    assert [(each.down_ms, each.counted_ms) for each in outages] == [(3 * HOUR, HOUR), (3 * HOUR, 2 * HOUR)]


def test_an_outage_below_the_minimum_is_listed_and_does_not_count():
    terms = other_terms.promise(other_terms.uptime(min_outage_minutes=10))
    story = other_terms.run_november(terms, ("2026-11-10 10:00", "2026-11-10 10:05"))
    (month,) = read(story).subscriptions
    assert [(each.down_ms, each.counted_ms) for each in month.outages] == [(5 * MINUTE, 0)]
    assert (month.uptime.down_ms, month.quotas) == (0, [])


def test_an_outage_that_a_person_has_shortened_is_marked():
    story = november(("2026-11-10 10:00", "2026-11-10 16:00"), ("2026-11-20 10:00", "2026-11-20 11:00"))
    story.record(corrected("2026-11-10 14:00", "2026-11-10 16:00", "up"))
    (month,) = read(story).subscriptions
    assert [(each.down_ms, each.is_corrected) for each in month.outages] == [(4 * HOUR, True), (HOUR, False)]
    assert [(each.starts_at, each.state) for each in month.corrections] == [
        (instant("2026-11-10 14:00"), "up")
    ]


def test_corrected_times_say_only_what_holds_in_the_end():
    story = november()
    story.record(corrected("2026-11-10 08:00", "2026-11-10 18:00", "up"))
    story.record(corrected("2026-11-10 10:00", "2026-11-10 12:00", "down"))
    story.record(corrected("2026-11-10 11:00", "2026-11-10 13:00", "unmeasured"))
    (month,) = read(story).subscriptions
    midnight = instant("2026-11-10 00:00")
    assert [
        ((each.starts_at - midnight) / HOUR, (each.ends_at - midnight) / HOUR, each.state)
        for each in month.corrections
    ] == [(8, 10, "up"), (10, 11, "down"), (11, 13, "unmeasured"), (13, 18, "up")]


def test_notable_corrections_leave_out_a_plain_import_and_keep_all_that_takes_downtime_away():
    story = november(("2026-11-02 10:00", "2026-11-02 11:00"))
    for starts_at, ends_at, stated, imported in (
        ("01 00:00", "30 00:00", "up", True),  # over an hour that was measured as down
        ("10 10:00", "10 13:00", "down", True),
        ("10 10:00", "10 11:00", "up", True),  # a second import shortens that outage
        ("20 10:00", "20 12:00", "up", False),
    ):
        event = corrected(f"2026-11-{starts_at}", f"2026-11-{ends_at}", stated)
        story.record(replace(event, imported=imported))
    (month,) = read(story).subscriptions
    assert month.is_imported
    assert [(each.starts_at, each.ends_at - each.starts_at) for each in month.notable_corrections] == [
        (instant("2026-11-02 10:00"), HOUR),
        (instant("2026-11-10 10:00"), HOUR),
        (instant("2026-11-20 10:00"), 2 * HOUR),
    ]


def test_a_quarter_is_shown_as_far_as_it_has_come_and_judged_with_its_last_month():
    terms = other_terms.promise(other_terms.uptime(period="quarter"))
    story = other_terms.run_quarter(terms, ("2026-11-10 10:00", "2026-11-10 16:00"))
    months = [read(story, month).subscriptions[0] for month in ("2026-10", "2026-11", "2026-12")]
    assert [(each.quarter.period, each.quarter.uptime_percent, each.quarter.met) for each in months] == [
        ("2026-Q4", "100.000", None),
        ("2026-Q4", "99.590", None),
        ("2026-Q4", "99.728", False),
    ]
    assert {each.uptime.met for each in months} == {None}


def test_only_days_out_of_service_count_as_up_in_a_quarter_so_far():
    terms = other_terms.promise(other_terms.uptime(period="quarter", whole_period=True))
    story = other_terms.run_quarter(terms, before=[cancelled("2026-12-22")], starts_on="2026-10-06")
    months = [read(story, month).subscriptions[0] for month in ("2026-10", "2026-11", "2026-12")]
    assert [each.quarter.window_ms // (24 * HOUR) for each in months] == [31, 61, 92]
    assert [each.quarter.out_of_service_ms / 24 / HOUR for each in months] == [5, 5, 15]
    assert [each.uptime.out_of_service_ms / 24 / HOUR for each in months] == [5, 0, 10]


def test_failed_requests_are_downtime_in_no_outage():
    story = other_terms.run_november(other_terms.promise(other_terms.uptime(measure="requests")))
    story.record(
        events.RequestsCounted("app", instant("2026-11-10 10:00"), instant("2026-11-10 14:00"), 8, 2)
    )
    (month,) = read(story).subscriptions
    assert (month.uptime.down_ms, month.uptime.failed_requests_ms, month.outages) == (HOUR, HOUR, [])


def test_the_month_that_completes_a_count_has_the_right_to_terminate():
    terms = other_terms.promise(other_terms.uptime(termination=(Termination(2, 3),)))
    story = other_terms.run_quarter(terms, *((f"2026-{n}-10 10:00", f"2026-{n}-10 16:00") for n in (10, 12)))
    *earlier, right = (read(story, f"2026-{n}").subscriptions[0].termination for n in (10, 11, 12))
    assert (earlier, right.missed, right.of, right.periods) == ([None, None], 2, 3, ["2026-10", "2026-12"])


@pytest.mark.parametrize(
    ("rules", "reasons"),
    [
        (CreditTerms(minimum=Decimal(25)), [["minimum"], ["minimum"]]),
        (CreditTerms(caps=(Cap("term", hours_of_fee=Decimal(1)),)), [[], ["cap"]]),
    ],
)
def test_a_missed_month_says_why_it_earned_nothing(rules, reasons):
    outages = ((f"2026-{n}-10 10:00", f"2026-{n}-10 16:00") for n in (10, 12))
    story = other_terms.run_quarter(other_terms.promise(credits=rules), *outages)
    months = [read(story, f"2026-{n}").subscriptions[0] for n in (10, 12)]
    assert [[each.reason for each in month.zero_credits] for month in months] == reasons


def test_a_ticket_has_its_resolution_and_no_deadline_where_it_was_lifted():
    table, at = FirstResponseTerms(*[Allowances("1h", "1h", "8h", None)] * 2), "2026-11-02 09:00"
    support = replace(BUILT_IN.support, first_response=table, resolution=table)
    story = other_terms.subscribed(other_terms.promise(support=support)).at(at)
    story.record(*(opened(at, ticket=f"T-{number}") for number in range(1, 5)))
    story.record(events.TicketClosed("A-1", "T-1", instant(at)), support_story.severity("limited", at, "T-4"))
    story.at("2026-11-02 12:00").record(events.TicketClosed("A-1", "T-2", instant("2026-11-02 12:00")))
    *others, lifted = read(story).responses
    assert [each.resolution.outcome for each in others] == ["met", "late", "missed"]
    assert (lifted.due_at, lifted.outcome, lifted.resolution) == (None, "no-deadline", None)


def test_the_quota_lists_the_work_that_counts_up_to_the_end_of_the_month():
    story = support_story.subscribed().at("2026-11-02 09:00")
    story.record(opened("2026-11-02 09:00"), opened("2026-11-02 09:00", ticket="T-2", kind="bug"))
    story.record(logged(30, "2026-11-02 10:00"), logged(45, "2026-11-02 11:00", ticket="T-2"))
    story.at("2026-12-03 09:00").record(logged(20, "2026-12-03 09:00", entry="E-2"))
    (in_november,), (in_december,) = (read(story, each).subscriptions[0].quotas for each in ("2026-11", None))
    assert [(each.ticket, each.done_on, each.minutes) for each in in_november.work] == [
        ("T-1", date(2026, 11, 2), 30)
    ]
    assert (in_november.used_minutes, in_december.used_minutes, in_december.quota_minutes) == (30, 50, 300)


def test_the_work_after_a_change_of_subscription_is_listed_under_the_successor():
    story = support_story.subscribed().at("2026-11-02 09:00")
    story.record(events.RulesCorrected(), opened("2026-11-02 09:00"), logged(30, "2026-11-02 10:00"))
    story.at("2026-11-09 09:00").record(logged(20, "2026-11-09 09:00", entry="E-2"))
    story.record(cancelled("2026-11-05"), started("S-2", starts_on="2026-11-05"))
    work = {
        one.subscription: [(each.ticket, each.minutes) for each in one.quotas[0].work]
        for one in read(story).subscriptions
    }
    assert work == {"S-1": [("T-1", 30)], "S-2": [("T-1", 20)]}
    assert tally_account(replica_of(story), "A-1", date(2026, 11, 1))[date(2026, 11, 1)].used_minutes == 50


def test_each_ticket_of_the_month_has_what_became_of_its_first_response():
    story, at = support_story.subscribed().at("2026-11-02 09:00"), "2026-11-02 09:00"
    story.record(*(opened(at, ticket=f"T-{number}") for number in range(1, 5)))
    story.record(opened(at, "limited", "T-5"), opened(at, ticket="T-6", subscription=None))
    story.record(answered("2026-11-02 09:30"), withdrawn(at, "T-4"))
    story.at("2026-11-02 12:00").record(answered("2026-11-02 12:00", "T-2"))
    outcomes = [each.outcome for each in read(story).responses]
    assert outcomes == ["met", "late", "missed", "withdrawn", "waiting", "no-deadline"]


def test_a_subscription_whose_id_was_taken_stays_its_first_owners():
    story = support_story.subscribed()
    story.record(started(account="A-2"), observed("2026-11-01 00:00"))
    with pytest.raises(NotFound, match="A-2"):
        read(story, account="A-2")


def test_nothing_is_answered_before_the_journal_is_read():
    replica = replica_of(support_story.subscribed())
    replica.problem = "the journal is still being read"
    with pytest.raises(Unavailable, match="still being read"):
        read_account_month(replica, "A-1", None, 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("random_history", "seed"),
    [
        *((plan_history, seed) for seed in (*range(8), 78)),
        *((v4_history, seed) for seed in (3, 11, 45, 84)),
        *((exclusion_history, seed) for seed in range(6)),
    ],
)
def test_the_outages_of_a_closed_month_add_up_to_its_downtime(random_history, seed):
    story = story_of(random_history(seed))
    replica = replica_of(story)
    closed = {
        (each.subscription, each.month): each for each in story.emitted if type(each) is events.MonthClosed
    }
    assert closed
    for event in closed.values():
        is_shown = event.window_ms and story.projection.history.terms.is_promised(event.terms)
        figures = read_account_month(
            replica, event.account, date.fromisoformat(f"{event.month}-01"), story.now
        )
        shown = [
            each for each in figures.subscriptions if each.subscription == event.subscription and each.uptime
        ]
        assert [(each.uptime.uptime_percent, each.uptime.met) for each in shown] == (
            [(event.uptime_percent, event.met)] if is_shown else []
        )
        in_outages = sum(outage.counted_ms for each in shown for outage in each.outages)
        failed_ms = sum(each.uptime.failed_requests_ms for each in shown)
        assert in_outages + failed_ms == (event.down_ms if is_shown else 0)


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(one, marks=pytest.mark.slow) for one in range(2, 8))])
@pytest.mark.parametrize("random_history", [plan_support_history, successor_history, corrected_history])
def test_the_work_that_is_listed_adds_up_to_the_quota_that_is_used(random_history, seed):
    story = story_of(random_history(seed))
    replica, years = replica_of(story), {}
    for subscription in story.projection.history.subscriptions.values():
        later = story.now + 400 * 24 * HOUR  # work can be dated ahead
        for month in read_account_month(replica, subscription.account, None, later).months:
            figures = read_account_month(
                replica, subscription.account, date.fromisoformat(f"{month}-01"), later
            )
            for each in figures.subscriptions:
                years |= {(each.subscription, year.starts_on): year.used_minutes for year in each.quotas}
    assert {year: minutes for year, minutes in years.items() if minutes} == {
        (name, starts_on): year.used_minutes
        for name, subscription in story.projection.history.subscriptions.items()
        for starts_on, year in subscription.quota_years.items()
        if year.used_minutes
    }
