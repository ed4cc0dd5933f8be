"""Credits for late first responses. The usual ticket is due on Friday, 27 November, at 16:00."""

from __future__ import annotations

from decimal import Decimal
from itertools import permutations

import pytest

from garant import events
from garant.events.codec import decode_emitted_event
from garant.terms import Claim, CreditTerms, LateCredit, RepeatedMisses
from tests.services.sla.kit.other_terms import promise, subscribed
from tests.services.sla.kit.story import cancelled, granted, instant, totals
from tests.services.sla.kit.support_story import answered, hours, opened, withdrawn

RECEIVED, MONDAY = "2026-11-27 15:00", "2026-11-30 09:30"
ONCE, HOURLY = LateCredit(Decimal(2)), LateCredit(Decimal(1), every_minutes=60)


def waiting(rule, claim=None, **support):
    story = subscribed(
        promise(uptime=None, support=hours(late_credit=rule, **support), credits=CreditTerms(claim=claim))
    )
    story.at(RECEIVED).record(opened(RECEIVED))
    return story


def paid(emitted):
    return [credit.total // 100 for credit in granted(emitted)]


def closed(at):
    return events.TicketClosed("A-1", "T-1", instant(at))


def test_the_credit_is_concluded_at_the_response_and_claimed_from_the_end_of_its_month():
    story = waiting(ONCE, Claim(7))
    assert paid(story.pass_time(MONDAY)) == []
    (credit,) = granted(story.record(answered(MONDAY)))
    assert (credit.credit, credit.cause, credit.period) == (
        "S-1/response/T-1",
        "response",
        "2026-11-27T15:00:00.000Z",
    )
    assert (credit.total, credit.calculation["claim"]) == (6_000, {"until": "2026-12-07"})


@pytest.mark.parametrize(("always_open", "full_hours"), [((), 2), (("down",), 65)])
def test_lateness_runs_on_the_clock_of_the_deadline(always_open, full_hours):
    assert paid(waiting(HOURLY, always_open=always_open).at(MONDAY).record(answered(MONDAY))) == [
        30 * full_hours
    ]


def test_a_response_at_the_deadline_earns_nothing():
    assert paid(waiting(ONCE).at("2026-11-27 16:01").record(answered("2026-11-27 16:00"))) == []


def test_an_unanswered_ticket_is_concluded_at_each_close_and_at_the_end_of_the_service():
    story = waiting(HOURLY)
    story.record(cancelled("2027-01-02"))
    assert paid(story.pass_time("2027-06-01 00:00")) == [30 * (1 + 9 * days) for days in (1, 24, 25)]
    assert story.projection.next_due is None


@pytest.mark.parametrize("news", [answered("2026-11-27 15:30"), withdrawn("2026-11-27 15:30")])
def test_news_that_the_wait_ended_in_time_takes_the_credit_back(news):
    story = waiting(ONCE)
    assert paid(story.pass_time("2026-12-05 00:00")) == [60]
    assert story.projection.next_due is None
    assert paid(story.record(news)) == [0]


@pytest.mark.parametrize(
    ("news", "total"),
    [
        ([withdrawn(MONDAY), answered("2026-11-30 15:00")], "60.00"),
        ([closed(MONDAY), answered("2026-11-30 15:00")], "60.00"),
        ([closed(MONDAY), events.TicketReopened("A-1", "T-1", instant("2026-11-30 12:00"))], "300.00"),
    ],
)
def test_lateness_ends_with_the_ticket_in_whichever_order_that_is_told(news, total):
    for order in permutations(news):
        story = waiting(HOURLY)
        story.at("2026-12-02 00:00").record(*order)
        assert totals(story.emitted) == {"S-1/response/T-1": total}


def test_the_miss_that_completes_a_count_earns_the_credit_and_counting_starts_again():
    rule = LateCredit(hours_of_fee=Decimal(24), after=RepeatedMisses(2, 7))
    story = subscribed(promise(support=hours(late_credit=rule)))
    for day in ("11-02", "11-09", "11-13", "11-16", "11-30", "12-01"):
        story.at(f"2026-{day} 12:00").record(
            opened(f"2026-{day} 08:00", ticket=day), answered(story.now, day)
        )
    assert totals(story.emitted) == {"S-1/response/11-13": "100.00", "S-1/response/12-01": "96.77"}
    story.record(answered("2026-11-09 08:30", "11-09"))
    assert totals(story.emitted) == {"S-1/response/11-16": "100.00", "S-1/response/12-01": "96.77"}


def test_a_ticket_that_is_told_months_late_is_credited_in_one_revision():
    story = subscribed(promise(uptime=None, support=hours(late_credit=HOURLY)))
    (credit,) = granted(story.at("2027-01-10 00:00").record(opened(RECEIVED)))
    assert credit.calculation["late_until"] == "2026-12-31T23:00:00.000Z"


def test_a_credit_for_every_minute_stays_an_amount_that_consumers_can_read():
    rule = LateCredit(Decimal(1_000), every_minutes=1)
    story = subscribed(promise(support=hours(late_credit=rule)), price="10000000000.00")
    story.at("2027-11-30 09:00").record(opened(RECEIVED), answered("2027-11-30 09:00"))
    assert paid(map(decode_emitted_event, story.emitted_bytes)) == [10**12]
