"""A ticket's figures say how its severity and deadlines changed, and count it once after a move."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from garant import events
from garant.choices import LANGUAGES
from garant.terms import BUILT_IN, Allowances, FirstResponseTerms
from services.audit.figures.account_month import read_account_month
from services.audit.replay.replica import JournalReplica
from services.audit.reports.report_store import ReportStore
from services.sla.checkpoints.event_index import EventIndex
from services.sla.checkpoints.saved_facts import SavedPartition
from shared.figures.month_wording import word_ticket_changes
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.other_terms import publish
from tests.services.sla.kit.story import Story, instant, started
from tests.services.sla.kit.support_story import answered, opened, severity, subscribed, withdrawn

TEN, NOON, LATER = "2026-11-02 10:00", "2026-11-02 12:00", "2026-11-04 09:00"


def read(replica, account="A-1"):
    return read_account_month(replica, account, None, instant("2026-11-20 12:00"))


def outcomes(replica, account="A-1"):
    return {one.ticket: one.outcome for one in read(replica, account).responses}


def lines(story, language="en"):
    (ticket,) = read(replica_of(story)).responses
    return [" ".join(one.split()) for one in word_ticket_changes(ticket.changes, language, BUILT_IN.zone)]


def test_a_deadline_that_was_raised_and_lowered_again_shows_at_its_change():
    story = subscribed().at(TEN)
    story.record(opened(TEN, "moderate"), severity("moderate", TEN))
    assert lines(story) == []
    story.at("2026-11-02 10:30").record(severity("down", "2026-11-02 10:30"))
    story.at("2026-11-02 11:32").record(severity("moderate", "2026-11-02 11:30"))
    assert lines(story) == [
        "2 Nov 2026, 10:30: severity changed from “moderate” to “down”. Response due 2 Nov 2026, 11:30.",
        "2 Nov 2026, 11:30: severity changed from “down” to “moderate”. Response due 3 Nov 2026, 10:00.",
    ]


def test_deadlines_that_were_lifted_or_moved_are_named_in_each_language():
    response, resolution = Allowances("1h", None, None, None), Allowances("4h", "6h", None, None)
    support = replace(
        BUILT_IN.support,
        first_response=FirstResponseTerms(response, response),
        resolution=FirstResponseTerms(resolution, resolution),
    )
    story = Story().at("2026-11-01 00:00")
    story.record(publish(replace(BUILT_IN, support=support)), started())
    story.at(TEN).record(opened(TEN))
    for at, lowered in (("2026-11-02 10:59", "serious"), (NOON, "limited")):
        story.at(at).record(severity(lowered, at))
    assert lines(story) == [
        "Response first due: 2 Nov 2026, 11:00",
        "Resolution first due: 2 Nov 2026, 14:00",
        "2 Nov 2026, 10:59: severity changed from “down” to “serious”. Response deadline lifted. "
        "Resolution due 2 Nov 2026, 16:00.",
        "2 Nov 2026, 12:00: severity changed from “serious” to “limited”. Resolution deadline lifted.",
    ]
    assert len({line for language in LANGUAGES for line in lines(story, language)}) == 16


def test_a_change_after_the_miss_or_without_a_subscription_names_no_deadline():
    for subscription in ("S-1", None):
        story = subscribed().at(TEN)
        story.record(
            severity("limited", TEN), opened(TEN, subscription=subscription)
        )  # the first is rejected
        story.at(NOON).record(severity("serious", "2026-11-02 10:30"))
        assert lines(story) == ["2 Nov 2026, 10:30: severity changed from “down” to “serious”."]


def two_partitions(withdrawn_at, opened_at=LATER, answered_at=NOON):
    """T-1 of A-1 was answered late, and is withdrawn `LATER`. A-2 gets T-2, with the same receipt."""
    old, new = subscribed().at(TEN), Story().at("2026-11-01 00:00")
    old.record(opened(TEN))
    old.at(NOON).record(answered(NOON))
    old.at(LATER).record(withdrawn(withdrawn_at))
    new.record(started("S-2", "A-2"))
    new.at(opened_at).record(
        opened(TEN, ticket="T-2", subscription="S-2", account="A-2"), answered(answered_at, "T-2", "A-2")
    )
    return old, new


@pytest.mark.parametrize(
    ("withdrawn_at", "opened_at"),
    [(TEN, LATER), (TEN, "2026-11-05 09:00"), (LATER, LATER)],
    ids=["now", "one partition lags", "by release 0.3.0"],
)
def test_a_moved_ticket_counts_once_whichever_half_of_the_move_comes_first(withdrawn_at, opened_at):
    stories = list(enumerate(two_partitions(withdrawn_at, opened_at)))
    for in_order in (stories, stories[::-1]):
        replica, now = JournalReplica(), instant("2026-11-20 12:00")
        replica.problem, store = None, ReportStore(replica)
        for partition, story in in_order:
            for offset, entry in enumerate(story.entries):
                replica.apply(partition, offset, entry)
                store.refresh(now, 60)
        assert [one.responses for one in store.read().totals.values()] == [{"down late": 1}]
        assert (outcomes(replica), outcomes(replica, "A-2")) == ({}, {"T-2": "late"})


def test_a_move_is_known_after_a_restart_from_checkpoints():
    replica = replica_of(*two_partitions(TEN))
    with replica.reading() as histories:
        replica.restart(
            [SavedPartition(one, replica._facts[n], EventIndex(one)) for n, one in histories.items()]
        )
    assert outcomes(replica) == {}


@pytest.mark.parametrize(
    "stories",
    [
        lambda: two_partitions(TEN)[:1],
        lambda: two_partitions(LATER, opened_at=NOON),
        lambda: two_partitions(LATER, opened_at="2026-11-05 09:00"),
        lambda: two_partitions(TEN, answered_at="2026-11-02 12:01"),
    ],
    ids=["no other ticket", "one was there before", "one is entered later", "one has another response"],
)
def test_a_withdrawal_that_is_no_move_leaves_the_verdict(stories):
    assert outcomes(replica_of(*stories())) == {"T-1": "late"}


def test_a_move_to_no_customer_leaves_the_verdict():
    story = subscribed().at(TEN)
    story.record(opened(TEN))
    story.at(NOON).record(opened(TEN, ticket="T-2", subscription=None, account="unknown"), withdrawn(TEN))
    assert outcomes(replica_of(story)) == {"T-1": "missed"}


def test_a_ticket_that_came_by_a_move_stays_missed_when_it_is_withdrawn():
    story = subscribed().at(TEN)
    story.record(opened(TEN, subscription=None))
    story.at(NOON).record(opened(TEN, ticket="T-2"), withdrawn(TEN))
    story.at("2026-11-02 12:01").record(withdrawn(TEN, "T-2"))
    assert outcomes(replica_of(story)) == {"T-2": "missed"}


def test_the_first_customer_sees_no_late_fact_about_the_verdict_of_a_moved_ticket():
    story = subscribed().at(TEN)
    story.record(opened(TEN))
    story.at(NOON).record(answered("2026-11-02 10:30"))
    assert [one.ticket for one in read(replica_of(story)).late_facts] == ["T-1"]
    story.record(
        opened(TEN, ticket="T-2", subscription=None, account="A-2"),
        answered("2026-11-02 10:30", "T-2", "A-2"),
        events.TicketWithdrawn("A-1", "T-1", instant(TEN)),
    )
    assert read(replica_of(story)).late_facts == []
