"""The report: its figures are those of the events, by month and by customer alike."""

from __future__ import annotations

from collections import Counter
from datetime import date
from decimal import Decimal
from fractions import Fraction
from random import Random
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from garant import events
from garant.errors import InvalidRequest, NotFound, Unavailable
from garant.money import parse_amount
from garant.terms import BUILT_IN
from garant.time import DAY
from services.audit.figures.period_figures import month_of_credit
from services.audit.figures.responses import counted_severity
from services.audit.reports import report_store
from services.sla.checkpoints.event_index import EventIndex
from services.sla.checkpoints.saved_facts import SavedPartition
from services.sla.late_facts.facts import Facts
from services.sla.projections.measures.subscriptions import daily_rate
from shared import calendar
from tests.services.audit.kit.reported_story import Reported
from tests.services.sla.kit import other_terms
from tests.services.sla.kit.random_histories import lines_of
from tests.services.sla.kit.story import (
    Story,
    cancelled,
    changed,
    close_month,
    corrected,
    november,
    started,
    terms_with,
)
from tests.services.sla.kit.support_story import answered, logged, opened, subscribed, withdrawn
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_histories import history
from tests.system.oracle.random_plan_histories import plan_history, plan_support_history
from tests.system.oracle.random_support_histories import support_history
from tests.system.oracle.random_v4_histories import v4_history

FIVE_HOURS = ("2026-11-10 10:00", "2026-11-10 15:00")


def november_under(terms):
    story = Story().at("2026-11-01 00:00")
    story.record(events.TermsPublishedV2("t", date(2026, 1, 1), False, terms), started())
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", FIVE_HOURS)
    return story


def counts_of(figures):
    """What can be added of a row."""
    uptime, quota = figures.uptime, figures.quota
    counts = Counter(down=uptime.down_ms, met=uptime.periods_met, missed=uptime.periods_missed)
    counts.update(measured=uptime.measured_ms, used=quota.used_minutes, included=quota.included_minutes)
    for one in figures.credits:
        counts[f"credits {one.currency}"] = parse_amount(one.credits)
        counts[f"fees {one.currency}"] = parse_amount(one.fees)
    for severity, responses in figures.responses_by_severity.items():
        for outcome in ("in_time", "late", "unanswered"):
            counts[f"{severity} {outcome}"] = getattr(responses, outcome)
    return +counts


def counts_of_events(story):
    """The same by account and month, from the last revision of every event. Used quota has no month."""
    zone, last, severities, received = story.projection.history.terms.zone, {}, {}, {}
    for name, ticket in story.projection.history.tickets.items():
        received[name] = f"{calendar.local_date(ticket.received_at, zone):%Y-%m}"
        severities[name] = counted_severity(ticket)
    outcomes = {
        events.ResponseMet: "in_time",
        events.ResponseLate: "late",
        events.ResponseMissed: "unanswered",
    }
    for one in story.emitted:
        if isinstance(one, events.MonthClosed):
            met = (one.year or one.quarter or one).met
            counts = {"down": one.down_ms, "met": met is True, "missed": met is False}
            last[one.subscription, one.month] = one.account, one.month, counts
        elif isinstance(one, events.CreditGranted):
            month = month_of_credit(
                one, zone, story.projection.history.subscriptions[one.subscription].ends_on
            )
            last[one.credit] = one.account, month, {f"credits {one.currency}": one.total}
        elif isinstance(one, events.DeadlineLifted) and one.deadline == "response":
            last.pop(one.ticket, None)
        elif type(one) in outcomes:
            last[one.ticket] = one.account, received[one.ticket], {outcomes[type(one)]: 1}
        elif isinstance(one, events.QuotaOpened | events.QuotaUsed):
            last[one.subscription, one.year_starts_on] = one.account, None, {"used": one.used_minutes}
    found = Counter()
    for key, (account, month, counts) in last.items():
        for name, count in counts.items():
            found[account, month, f"{severities[key]} {name}" if key in severities else name] += count
    return +found


@pytest.mark.slow
@pytest.mark.parametrize(
    "make_history",
    [history, support_history, plan_history, plan_support_history, v4_history, corrected_history],
)
def test_months_customers_and_events_agree_in_random_histories(make_history):
    seen = Counter()
    for seed in range(12):
        story, rng = Story(), Random(seed)
        reported = Reported(story)
        for at, event in lines_of(make_history(seed)):
            # The report leaves out the events of built-in terms that never applied.
            story.at(at).record(event.replace(b'"built_in_applied":false', b'"built_in_applied":true'))
            if rng.random() < 0.3:
                reported.follow()
        assert reported.report() == Reported(story).report(), seed  # kept up to date, and made at once
        story.pass_time(story.now + 400 * DAY)  # some work and tickets are dated ahead
        period = reported.report().earliest_month, "2099-12"
        report = reported.report(*period)

        by_month, by_customer = (
            sum(map(counts_of, rows), Counter()) for rows in (report.months, report.customers)
        )
        assert by_month == by_customer == counts_of(report.total), seed
        found = Counter()
        for customer in report.customers:
            own = reported.report(*period, customer.account)
            assert counts_of(own.total) == counts_of(customer), seed
            for month in own.months:
                for name, count in counts_of(month).items():
                    if not name.startswith(("measured", "included", "fees")):
                        found[customer.account, None if name == "used" else month.month, name] += count
        assert found == counts_of_events(story), seed
        percents = {
            (one.subscription, one.month): one.uptime_percent
            for one in story.emitted
            if hasattr(one, "month")
        }
        lowest = min(filter(None, percents.values()), key=Decimal, default=None)
        assert report.total.uptime.lowest_percent == lowest, seed
        assert_fees_are_the_daily_rates(story, report)
        seen += by_month
    has_work = make_history in (support_history, plan_support_history, corrected_history)
    assert seen["used"] if has_work else seen["missed"] and seen["credits CHF"]


def assert_fees_are_the_daily_rates(story, report):
    end = calendar.next_month(date.fromisoformat(f"{report.last_month}-01"))
    subscriptions = story.projection.history.subscriptions.values()
    for one in report.total.credits:
        exact = [
            sum(
                daily_rate(each, day) for day in calendar.dates(each.starts_on, min(each.ends_on or end, end))
            )
            for each in subscriptions
            if each.currency == one.currency
        ]
        assert abs(parse_amount(one.fees) - sum(exact)) <= Fraction(len(exact), 2)


def test_a_breach_is_reported_once_its_month_closes_and_restated_by_a_correction():
    story = november(FIVE_HOURS)
    reported = Reported(story)
    before = reported.report()
    assert (before.first_month, before.last_month) == ("2025-12", "2026-11")
    assert (before.months[-1].is_provisional, before.total.uptime.uptime_percent) == (True, None)

    close_month(story)
    report = reported.report()
    uptime, (credits,) = report.total.uptime, report.total.credits
    assert (uptime.uptime_percent, uptime.promised_percent, uptime.periods_missed) == ("99.305", "99.500", 1)
    assert (credits.fees, credits.credits, credits.percent_of_fees) == ("98.63", "3.29", "3.34")
    assert not report.months[-1].is_provisional

    story.at("2026-12-10 09:00").record(corrected(*FIVE_HOURS, "up"))
    total = reported.report().total
    assert (total.uptime.lowest_percent, total.uptime.periods_met, total.credits[0].credits) == (
        "100.000",
        1,
        "0.00",
    )


def test_uptime_is_weighted_by_time_and_currencies_stay_apart():
    story = november(FIVE_HOURS)
    story.record(replace(started("S-2", "A-2", price="365.00", starts_on="2026-11-21"), currency="EUR"))
    close_month(story)
    report = Reported(story).report()
    assert (report.total.uptime.uptime_percent, report.total.uptime.lowest_percent) == ("99.479", "99.305")
    amounts = [(one.currency, one.fees, one.credits) for one in report.total.credits]
    assert amounts == [("CHF", "98.63", "3.29"), ("EUR", "10.00", "0.00")]


def test_a_quarter_is_one_period_and_its_credit_counts_in_its_last_month():
    terms = terms_with(target_percent="99.9")
    story = november_under(replace(terms, uptime=replace(terms.uptime, period="quarter")))
    story.observe("2026-12-01 00:00", "2027-01-02 00:00")
    months = Reported(story).report("2026-11").months
    assert [
        (one.uptime.uptime_percent, one.uptime.periods_missed, one.credits[0].credits) for one in months
    ] == [
        ("99.305", 0, "0.00"),
        ("100.000", 1, "3.29"),
    ]


def test_without_promises_there_are_fees_alone():
    story = november_under(replace(BUILT_IN, uptime=None, outage=None, support=None, quota=None))
    story.record(opened("2026-11-30 10:00"))
    close_month(story)
    month = Reported(story).report().months[-1]
    assert (counts_of(month), month.is_provisional) == ({"fees CHF": 9863}, False)


def test_a_years_months_add_up_to_its_price_and_its_quota():
    story = subscribed("5000.00")
    story.record(changed("2027-11-01", price="9000.00"))
    story.pass_time("2027-11-02 00:00")
    total = Reported(story).report().total
    assert (total.credits[0].fees, total.quota.included_minutes) == ("5000.00", 300)


def test_responses_count_in_the_month_of_receipt_and_work_in_that_in_which_it_was_done():
    story = subscribed()
    story.at("2026-11-30 09:00").record(*(opened("2026-11-30 09:00", ticket=f"T-{n}") for n in range(1, 6)))
    story.record(answered("2026-11-30 09:00"), answered("2026-11-30 09:00", "T-2"), logged(300, story.now))
    story.record(withdrawn(story.now, "T-3"))
    story.at("2026-12-15 09:00").record(answered(story.now, "T-4"), logged(1, story.now, "E-2"))
    story.record(opened(story.now, "limited", "T-6"))
    first, second = Reported(story).report("2026-11", "2026-12").months
    down = first.responses_by_severity["down"]
    assert (down.in_time, down.late, down.unanswered, down.in_time_percent) == (2, 1, 1, "50.0")
    assert (second.responses.waiting, second.responses.in_time_percent, second.is_provisional) == (
        1,
        None,
        True,
    )
    assert [(one.quota.used_minutes, one.quota.years_exceeded) for one in (first, second)] == [
        (300, 0),
        (1, 1),
    ]


def four_customers():
    story = november(FIVE_HOURS)
    story.record(*(started(f"S-{name}", name, ()) for name in ("late", "Calm", "gone")))
    story.record(cancelled("2026-11-01", "S-gone", "gone"))
    story.record(
        *(opened("2026-11-02 09:00", ticket=name, subscription="S-late", account="late") for name in "ab")
    )
    close_month(story)
    return Reported(story)


def test_customers_who_need_attention_come_first_and_a_search_leaves_the_total_alone():
    reported = four_customers()

    def listed(*period, **page):
        return [one.account for one in reported.report(*period, **page).customers]

    assert listed() == ["A-1", "late", "Calm"]
    assert listed("2026-12") == ["A-1", "Calm", "late"]
    assert listed("2026-01", "2026-10") == []
    reported.story.record(cancelled("2026-12-01", "S-late", "late"))
    assert listed("2026-12") == ["A-1", "Calm"]
    assert listed(offset=1, limit=1) == ["late"]
    assert listed(search="cAL", also=frozenset({"late"})) == ["late", "Calm"]
    assert reported.report(search="calm").total == reported.report().total


def test_only_the_customer_of_an_entry_is_read_again():
    reported = four_customers().follow()
    reported.story.observe("2026-12-01 06:00", "2026-12-02 00:00", ("2026-12-01 10:00", "2026-12-01 10:05"))
    reported.story.record(answered(reported.story.now, "a", "late"))
    with patch.object(report_store, "tally_account", wraps=report_store.tally_account) as tally:
        assert reported.report().total.responses.late == 1
    assert [call.args[1] for call in tally.call_args_list] == ["late"]
    assert not reported.store.has_work(reported.story.now)
    assert reported.store.has_work(reported.story.now + 31 * DAY)


def test_a_replica_that_begins_anew_voids_the_report_until_it_is_whole_again():
    reported = four_customers().follow()
    kept = november().projection.history
    kept.subscriptions |= subscribed().projection.history.subscriptions
    kept.subscriptions["S-2"] = replace(kept.subscriptions["S-1"], account="A-2", subscription="S-2")
    reported.replica.restart([SavedPartition(kept, Facts(), EventIndex(kept))])
    reported.store.refresh(reported.story.now, 0)
    with pytest.raises(Unavailable, match="being prepared"):
        reported.store.read()
    reported.store.refresh(reported.story.now, 600)
    assert set(reported.store.read().accounts) == {"A-1", "A-2"}


@pytest.mark.parametrize(
    ("asked", "error", "message"),
    [
        (("2026-11", "2026-10"), InvalidRequest, "swap"),
        (("2027-01",), InvalidRequest, "has not begun"),
        (("1999-01",), InvalidRequest, "at most 120 months"),
        ((None, None, "nobody"), NotFound, "spelling"),
    ],
)
def test_what_cannot_be_reported_is_refused(asked, error, message):
    with pytest.raises(error, match=message):
        four_customers().report(*asked)


def test_a_leavers_yearly_credit_counts_in_the_month_of_its_verdict():
    terms = other_terms.promise(other_terms.uptime(period="year"))
    story = other_terms.run_year(terms, ("2026-03-10 06:00", "2026-03-10 18:00"))
    story.record(cancelled("2026-06-16"))
    months = Reported(story).report("2026-01", "2026-12").months
    assert [one.month for one in months if counts_of(one).keys() & {"missed", "credits CHF"}] == ["2026-06"]
