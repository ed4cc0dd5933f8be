"""The journal: its order, what is rejected, the digest that proves it, repeats, and time."""

from __future__ import annotations

import json
from hashlib import sha256
from typing import Any

import pytest
from msgspec.structs import replace

from garant import events
from garant.events import EmittedEvent, EventRejected, Source
from garant.events.codec import encode, encode_entry
from garant.terms import BUILT_IN, WEEKDAYS, Week
from garant.time import Instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import JournalCorrupted, SlaProjection
from tests.services.sla.kit.story import (
    HOUR,
    Story,
    announced,
    cancelled,
    close_month,
    corrected,
    credits,
    instant,
    lasting,
    maintenance_cancelled,
    months,
    november,
    observed,
    published,
    reasons,
    started,
    state,
    terms_with,
    totals,
)
from tests.services.sla.kit.support_story import opened


def rejected(event: events.Event | bytes) -> str:
    story = Story().at("2026-11-01 00:00")
    (reason,) = reasons(story.record(event, source=Source("subscription.events", 2, 41)))
    assert story.emitted[0].source == Source("subscription.events", 2, 41)  # type: ignore[union-attr]
    assert story.projection.history.targets == {}
    return reason


@pytest.mark.parametrize(
    ("event", "reason"),
    [
        (corrected(2, 1, "up"), "a correction cannot end before it starts"),
        (announced(2, 1), "a maintenance cannot end before it starts"),
        (maintenance_cancelled(1), "maintenance M-1 of target app was never announced"),
        (
            events.ProbeResult("app", "icmp", "zrh", Instant(0), "up", 1, None),
            "ProbeResult belongs on probe.results, not in the journal",
        ),
        (
            events.TargetDeclared("app", "App", 60, (), (), 2, 2, Instant(0)),
            "TargetDeclared belongs on probe.results, not in the journal",
        ),
        (b'{"type":"SomethingNew","account":"A-1"}', "Invalid value 'SomethingNew' - at `$.type`"),
        (b'{"account":"A-1"}', "Object missing required field `type`"),
        (b"[]", "Expected `object`, got `array`"),
        (b"7", "Expected `object`, got `int`"),
        (
            b'{"type":"TargetObserved","target":"app","through":"tomorrow"}',
            "'tomorrow' is not an instant; write it as 2026-11-01T00:00:00.000Z (UTC) - at `$.through`",
        ),
        (
            b'{"type":"TargetObserved","target":"app","through":["2026"]}',
            "Expected `str`, got `list` - at `$.through`",
        ),
        (
            b'{"type":"TargetObserved","target":"app"}',
            "Object missing required field `through`",
        ),
    ],
)
def test_an_event_that_is_invalid_is_rejected_with_a_reason_and_where_it_came_from(
    event: events.Event | bytes, reason: str
) -> None:
    assert rejected(event) == reason


def test_everything_due_is_decided_in_time_order_then_by_account() -> None:
    """The end of a window on 20 November, then the months, each for all accounts before the next."""
    story = Story().at("2026-11-01 00:00")
    story.record(started("S-1", "A-2"), started("S-2", "A-1"), started("S-3", "A-3"))
    story.record(cancelled("2026-11-20", "S-3", "A-3"), state("2026-11-01 00:00", "down"))
    story.record(observed("2026-11-19 00:00"))
    emitted = story.pass_time("2027-01-01 06:00")
    assert [(one.account, type(one).__name__) for one in emitted] == [  # type: ignore[union-attr]
        ("A-3", "CreditGranted"),
        ("A-1", "MonthClosed"),
        ("A-1", "CreditGranted"),
        ("A-2", "MonthClosed"),
        ("A-2", "CreditGranted"),
        ("A-3", "MonthClosed"),
        ("A-1", "MonthClosed"),
        ("A-2", "MonthClosed"),
    ]


def test_of_one_instant_an_account_s_months_come_before_deadlines_and_quota() -> None:
    """At the end of October a month closes, tickets are at risk and a subscription year begins."""
    always = Week(**dict.fromkeys(WEEKDAYS, (("00:00", "24:00"),)))
    support = replace(BUILT_IN.support, week=always, at_risk_percent=100)
    terms = replace(terms_with(close_after_hours=0), support=support)
    story = Story().at("2025-11-01 00:00")
    story.record(published(terms), started("S-2", starts_on="2025-11-01"))
    story.record(started("S-1", starts_on="2025-11-01"))
    story.pass_time("2026-10-31 23:00")
    for ticket, subscription in (("T-3", "S-1"), ("T-2", "S-2"), ("T-1", "S-1")):
        story.record(opened("2026-10-31 23:00", ticket=ticket, subscription=subscription))
    emitted: list[Any] = story.pass_time("2026-11-01 00:00")
    assert [(one.subscription, type(one).__name__, getattr(one, "ticket", "")) for one in emitted] == [
        ("S-1", "MonthClosed", ""),
        ("S-1", "ResponseAtRisk", "T-1"),
        ("S-1", "ResponseAtRisk", "T-3"),
        ("S-1", "QuotaOpened", ""),
        ("S-2", "MonthClosed", ""),
        ("S-2", "ResponseAtRisk", "T-2"),
        ("S-2", "QuotaOpened", ""),
    ]


def test_the_next_due_instant_is_when_the_journal_needs_an_entry() -> None:
    story = Story().at("2026-11-01 00:00")
    assert story.projection.next_due is None
    story.record(started())
    assert story.projection.next_due == instant("2026-12-01 06:00")
    story.record(cancelled("2026-11-20"))
    assert story.projection.next_due == instant("2026-11-20 00:00")
    story.pass_time("2026-11-20 00:00")
    assert story.projection.next_due == instant("2026-12-01 06:00")
    assert SlaProjection(story.projection.history).next_due == instant("2026-12-01 06:00")
    close_month(story)
    assert story.projection.next_due is None
    assert SlaProjection(story.projection.history).next_due is None


def test_an_event_with_a_known_source_changes_nothing() -> None:
    """Repeats by a retry, a rebalance or a stale twin: even with another content."""
    story = november(lasting("2026-11-10 10:00", 5 * HOUR))
    down = corrected("2026-11-12 00:00", "2026-11-14 00:00", "down")
    source = Source("uptime.changes", 3, 7)
    assert len(credits(story.record(down, source=source))) == 1
    again = corrected("2026-11-12 00:00", "2026-11-14 00:00", "up", at="2026-12-11 00:00")
    assert story.record(down, source=source) == []
    assert story.record(again, source=Source("uptime.changes", 3, 6)) == []
    assert story.record(b"[]", source=source) == []
    assert len(credits(story.record(again, source=Source("uptime.changes", 2, 6)))) == 1
    assert story.projection.history.sources == {"uptime.changes/3": 7, "uptime.changes/2": 6}


def test_a_skipped_event_that_a_repair_adds_counts_once() -> None:
    story = november(lasting("2026-11-10 10:00", 5 * HOUR))
    story.record(events.ClockAdvanced(), source=Source("uptime.changes", 3, 7))
    down = corrected("2026-11-12 00:00", "2026-11-14 00:00", "down")
    up = corrected("2026-11-12 00:00", "2026-11-14 00:00", "up", at="2026-12-11 00:00")
    assert len(credits(story.record(down, source=Source("uptime.changes", 3, 5, repair=1)))) == 1
    assert story.record(up, source=Source("uptime.changes", 3, 5, repair=1)) == []
    assert len(credits(story.record(up, source=Source("uptime.changes", 3, 4, repair=2)))) == 1


def test_a_repeat_still_moves_time() -> None:
    story = november()
    source = Source("uptime.changes", 0, 0)
    story.record(observed("2026-12-01 00:00"), source=source)
    emitted = story.at("2026-12-01 06:00").record(observed("2026-12-01 00:00"), source=source)
    assert len(months(emitted)) == 1


def test_a_record_that_was_applied_before_causes_no_event() -> None:
    story = november(("2026-11-10 00:00", "2026-11-12 00:00"))
    digest = story.projection.history.digest
    for offset, data in enumerate(story.entries):
        assert story.projection.apply(offset, data) == []
    assert (story.projection.history.digest, story.projection.history.position) == (
        digest,
        len(story.entries) - 1,
    )


def test_offset_gaps_are_normal() -> None:
    """Control records and retries take offsets in a real journal."""
    story = november(("2026-11-10 00:00", "2026-11-12 00:00"))
    projection, emitted = SlaProjection(History()), list[EmittedEvent]()
    for offset, data in enumerate(story.entries):
        emitted += [event for event, _ in projection.apply(offset * 3, data)]
    assert totals(emitted) == totals(story.emitted)
    assert {event.journal.offset % 3 for event in emitted} == {0}


def test_time_never_goes_back() -> None:
    """An entry stamped earlier than the one before it is taken at the time of that one."""
    story = november()
    close_month(story, "2027-01-01 06:00")
    early = encode_entry(instant("2026-10-01 00:00"), encode(started("S-2", starts_on="2026-12-01")))
    emitted = [each[0] for each in story.projection.apply(len(story.entries), early)]
    assert [month.month for month in months(emitted)] == ["2026-12"]
    assert story.projection.history.recorded_at == instant("2027-01-01 06:00")


@pytest.mark.parametrize("data", [b"", b"no JSON", b"{}", b'{"recorded_at":"2026-11-01T00:00:00.000Z"}'])
def test_a_record_that_is_no_entry_stops_the_projection(data: bytes) -> None:
    """Skipping is how money gets lost."""
    with pytest.raises(
        JournalCorrupted, match=r"sla\.journal/4 offset 9 is not a journal entry .* restore the topic"
    ):
        SlaProjection(History(partition=4)).apply(9, data)


def test_the_digest_proves_every_entry_and_event() -> None:
    """Ten lines anyone can write: SHA-256 over the digest so far and the next record, entries and events
    in their order; each event has the digest before it."""
    story = november(("2026-11-10 00:00", "2026-11-12 00:00"), lasting("2026-11-20 10:00", 5 * HOUR))
    close_month(story)
    story.record(corrected("2026-11-20 00:00", "2026-11-20 23:00", "down"), started())
    digest, events = sha256(b"").digest(), list(story.emitted_bytes)
    for offset, recorded in enumerate(story.entries):
        digest = sha256(digest + recorded).digest()
        while events and json.loads(events[0])["journal"]["offset"] == offset:
            assert json.loads(events[0])["journal"]["digest"] == digest.hex()
            digest = sha256(digest + events.pop(0)).digest()
    assert events == []
    assert story.projection.history.digest == digest
    assert isinstance(story.emitted[-1], EventRejected)


def test_an_entry_keeps_the_event_as_it_was_published() -> None:
    """Unknown fields too, in their order; only the blanks around them go."""
    emitted = b' { "type" : "ClockAdvanced" ,  "later" : "a  b" } '
    assert encode_entry(0, emitted, Source("t", 1, 2)) == (
        b'{"recorded_at":"1970-01-01T00:00:00.000Z","source":{"topic":"t","partition":1,"offset":2},'
        b'"event":{"type":"ClockAdvanced","later":"a  b"}}'
    )
