"""How a subscription starts, changes and ends, and which of its events are rejected."""

from __future__ import annotations

import json

import pytest

from garant.events.codec import encode
from tests.services.sla.kit.story import (
    HOUR,
    Story,
    cancelled,
    changed,
    close_month,
    credits,
    lasting,
    months,
    november,
    reasons,
    started,
    without_quota,
)


def rejections(*events: object) -> list[str]:
    """Why the last of the events is rejected."""
    story = Story().at("2026-11-01 00:00")
    *before, last = events
    assert without_quota(story.record(*before)) == []  # type: ignore[arg-type]
    return reasons(story.record(last))  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("events", "reason"),
    [
        ([started(), started()], "subscription S-1 has already started"),
        ([started(), started(account="A-2")], "subscription S-1 has already started"),
        ([started(price="-0.01")], "a price cannot be negative"),
        ([started(), changed("2026-12-01", price="-1.00")], "a price cannot be negative"),
        ([changed("2026-12-01", price="1.00")], "account A-1 has no subscription S-1"),
        ([cancelled("2026-12-01")], "account A-1 has no subscription S-1"),
        ([started(), changed("2026-12-01", account="A-2")], "account A-2 has no subscription S-1"),
        ([started(), cancelled("2026-12-01", account="A-2")], "account A-2 has no subscription S-1"),
        ([started(), cancelled("2026-10-31")], "subscription S-1 cannot end before it starts"),
    ],
)
def test_an_invalid_event_is_rejected_with_a_reason(events: list[object], reason: str) -> None:
    assert rejections(*events) == [reason]


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("deployment", "on premises"),
        ("term", "quarter"),
        ("currency", "francs"),
        ("price", "1200.005"),
        ("price", 1200),
        ("starts_on", "2026-02-30"),
        ("starts_on", "1899-12-31"),
        ("starts_on", "3000-01-01"),
        ("targets", "app"),
        ("account", ""),
        ("subscription", "S" * 201),
        ("language", None),
    ],
)
def test_a_field_out_of_its_form_is_rejected(field: str, value: object) -> None:
    event = json.loads(encode(started()))
    assert len(rejections(json.dumps({**event, field: value}).encode())) == 1
    event.pop(field)
    assert len(rejections(json.dumps(event).encode())) == 1


def test_a_rejected_event_changes_nothing() -> None:
    story, undisturbed = (
        november(lasting("2026-11-10 10:00", 5 * HOUR)),
        november(lasting("2026-11-10 10:00", 5 * HOUR)),
    )
    story.record(
        started(price="9.00"), changed("2026-11-01", account="A-2", price="9.00"), cancelled("2026-10-01")
    )
    emitted, expected = close_month(story), close_month(undisturbed)
    assert (credits(emitted), months(emitted)[0].window_ms) == (
        credits(expected),
        months(expected)[0].window_ms,
    )
    assert story.projection.history.subscriptions == undisturbed.projection.history.subscriptions


def test_of_several_cancellations_the_last_one_counts() -> None:
    story = november()
    story.record(cancelled("2026-11-20"), cancelled("2026-11-10"), cancelled("2026-11-15"))
    assert months(close_month(story))[0].window_ms == 14 * 24 * HOUR


def test_a_backdated_start_closes_the_months_it_made_overdue_with_its_own_entry() -> None:
    story = Story().at("2026-11-01 00:00")
    story.observe("2026-11-01 00:00", "2027-02-01 00:00", ("2026-11-10 00:00", "2026-11-12 00:00"))
    emitted = story.at("2027-02-10 00:00").record(started())
    assert [type(one).__name__ for one in emitted] == ["CreditGranted", "QuotaOpened", *["MonthClosed"] * 3]
    assert [month.month for month in months(emitted)] == ["2026-11", "2026-12", "2027-01"]
    assert {one.journal.offset for one in emitted} == {len(story.entries) - 1}
    assert [one.journal.index for one in emitted] == [0, 1, 2, 3, 4]


def test_a_long_backdated_window_closes_every_month() -> None:
    """Fifty years at once, and in reasonable time."""
    story = Story().at("2026-11-01 06:00")
    assert len(months(story.record(started(starts_on="1976-11-01")))) == 600


def test_a_backdated_price_restates_decided_credits() -> None:
    story = november(("2026-11-10 00:00", "2026-11-12 00:00"), lasting("2026-11-20 10:00", 5 * HOUR))
    close_month(story)
    emitted = story.record(changed("2026-11-01", price="3650.00"))
    assert credits(emitted) == [
        ("outage/2026-11-10 00:00", "13.42", "20.00"),
        ("uptime/2026-11", "6.71", "10.00"),
    ]
    assert months(emitted) == []
