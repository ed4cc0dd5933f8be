"""Support's gauges say what waits: emails, tickets, quotas and events."""

from __future__ import annotations

import httpx2 as httpx
from sqlalchemy import Engine

from garant.time import SECOND, Instant, parse_instant
from services.support import metrics
from services.support.gauges import update_gauges
from tests.kit.databases import SetClock
from tests.services.support.kit.basics import add_quota, add_subscription, set_deadline, store_email


def gauge(name: str, **labels: str) -> float:
    value = metrics.REGISTRY.get_sample_value(f"garant_support_{name}", labels)
    assert value is not None, f"{name} {labels}"
    return value


def test_tickets_are_counted_by_response_with_the_next_deadline(
    engine: Engine, clock: SetClock, http: httpx.Client
) -> None:
    add_subscription(engine)
    body = {"account": "A-1", "subscription": "S-1", "severity": "serious"}
    for ticket in ("T-1", "T-2", "T-3"):
        assert http.post("/tickets", json={**body, "ticket": ticket}).status_code == 201
    set_deadline(engine, "T-1", "2026-11-27T10:00:00.000Z", None, response="missed")
    set_deadline(engine, "T-2", "2026-11-27T12:00:00.000Z", None, response="at-risk")
    set_deadline(engine, "T-3", "2026-11-27T11:00:00.000Z", None, response="met", responded_at=clock())
    update_gauges(engine, Instant(clock() + 90 * SECOND))
    counts = {response: gauge("tickets", response=response) for response in metrics.RESPONSES}
    assert counts == {"waiting": 0, "at-risk": 1, "missed": 1, "met": 1, "late": 0}
    assert gauge("next_deadline_timestamp_seconds") == parse_instant("2026-11-27T12:00:00.000Z") / 1_000
    assert gauge("events_unpublished_oldest_seconds") == 90


def test_a_ticket_of_the_highest_severity_counts_until_it_is_answered(
    engine: Engine, clock: SetClock, http: httpx.Client
) -> None:
    add_subscription(engine)
    for ticket, severity in (("T-1", "down"), ("T-2", "down"), ("T-3", "serious")):
        body = {"account": "A-1", "subscription": "S-1", "severity": severity, "ticket": ticket}
        assert http.post("/tickets", json=body).status_code == 201
    set_deadline(engine, "T-2", "2026-11-27T11:00:00.000Z", None, response="met", responded_at=clock())
    update_gauges(engine, clock())
    assert gauge("tickets_highest_severity_waiting") == 1


def test_quarantined_emails_and_used_quotas_are_counted(engine: Engine, clock: SetClock) -> None:
    store_email(engine)
    for name, used, warned in (("S-1", 10, None), ("S-2", 95, 90), ("S-3", 120, 100), ("S-4", 120, 100)):
        add_subscription(engine, name)
        add_quota(engine, name, used, 100, warned)
    update_gauges(engine, clock())
    assert gauge("quarantined") == 1
    assert [gauge("quotas", used=used) for used in metrics.QUOTA_USED] == [1, 1, 2]
